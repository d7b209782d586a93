//! The close-up of a quorum cluster: a [board](shardlab_ui::replica_board) with a column for each
//! key, one for the latest write set and one for the read set. The sets overlap where a row is
//! marked in both.
//!
//! Color always means a value, so replicas that disagree differ in color. On request, the columns
//! show gossip instead, or a Merkle `tree` or a diagram of `causality` replaces the board.

mod causality;
mod tree;

use shardlab_layout::palette::hue_color;
use std::collections::BTreeSet;

use leptos::prelude::*;
use shardlab_lab_quorum::view::closeup::{
    self as model, ClearedBy, ClusterCloseup, KeyCopies, MAX_KEYS, NodeDetails, PeerBelief,
    StoredCopy, Tally, TallyState, VersionedValue,
};
use shardlab_lab_quorum::view::quorum_sets::ValueView;
use shardlab_layout::precision::Precision;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::NodeId;
use shardlab_ui::replica_board::{
    Board, BoardContext, Card, MAX_ROWS, Tile, lost_messages, replica_board,
};

/// A version vector with more writers shows only the first ones.
const MAX_COUNTERS: usize = 4;
/// Further siblings of a copy are only counted.
const MAX_SIBLINGS: usize = 3;
const GOSSIP_LABEL: &str = "my counters";

pub(crate) fn closeup(player: Player, cluster: usize) -> AnyView {
    let insets = (tree::merkle_inset(player, cluster), causality::causality_inset(player, cluster));
    replica_board(player, cluster, board, insets.into_any())
}

/// The values in the order in which they take their colors. Those of a `color` option come first,
/// so that they keep their colors when a task lets the learner reorder the writes.
fn color_order(context: BoardContext<'_>, written_values: &[String]) -> Vec<String> {
    let listed = &context.options.color_columns;
    let others = written_values.iter().map(String::as_str).filter(|value| !listed.contains(value));
    listed.iter().copied().chain(others).map(str::to_owned).collect()
}

/// Starts with a bare row for each node, and adds the columns that the step asks for.
fn board(context: BoardContext<'_>) -> Board {
    let keys = Vec::from_iter(context.keys());
    let cleared_by =
        if context.is_in_course { ClearedBy::AnyClient } else { ClearedBy::SameClient };
    let mut cluster =
        model::cluster(context.session, context.cluster, &keys, cleared_by).unwrap_or_default();
    cluster.written_values = color_order(context, &cluster.written_values);
    let timestamps = shown_values(&cluster).map(|value| value.timestamp);
    let table = Table {
        context,
        cluster: &cluster,
        writers: &writers(&cluster),
        timestamp_precision: Precision::HUNDREDTHS_OF_SECONDS.distinguishing(timestamps),
    };
    let mut board = Board {
        rows: cluster.nodes.iter().map(|node| table.card(node)).collect(),
        colors: cluster.written_values.iter().cloned().zip((0..).map(hue_color)).collect(),
        requests: cluster.requests.clone(),
        lost_messages: lost_messages(context, |seq| {
            let label = model::sent_label(context.session, context.cluster, seq)?;
            // Lost gossip is routine, unless the narration points to a loss.
            let shows_losses = context.parts().any(|part| part.starts_with("lost "));
            Some(if label.is_empty() && shows_losses { GOSSIP_LABEL.to_owned() } else { label })
        }),
        message_labels: cluster.message_labels.clone(),
        clock_drift_ppm: cluster.clock_drift_ppm.clone(),
        ..Board::default()
    };
    if table.shows("gossip") {
        table.add_gossip(&mut board);
    } else {
        table.add_keys(&mut board);
        if table.has_hint_column() {
            table.add_hints(&mut board);
        }
        if table.has_set_columns() {
            table.add_sets(&mut board);
        }
        table.add_client_versions(&mut board);
        table.add_backward_read(&mut board);
    }
    let violation = cluster.lost_write.map(|sentence| Tile::new("fault", sentence));
    board.footer.extend(violation.map(|tile| tile.highlight(context.has_part("violation"))));
    board
}

/// The values that the drawn copies hold, and those that clients are writing.
fn shown_values(cluster: &ClusterCloseup) -> impl Iterator<Item = &VersionedValue> {
    let copies = cluster.keys.iter().flat_map(|key| key.copies.values());
    let stored = copies.flat_map(|copy| copy.siblings.iter().take(MAX_SIBLINGS));
    stored.chain(cluster.latest_writes.values().take(MAX_ROWS))
}

/// The first clients that have a counter in any vector on screen. Every vector lists them all, so
/// that two can be compared entry by entry.
fn writers(cluster: &ClusterCloseup) -> Vec<NodeId> {
    let writers = shown_values(cluster).flat_map(|value| value.vector.keys().copied());
    BTreeSet::from_iter(writers).into_iter().take(MAX_COUNTERS).collect()
}

/// The words that distinguish the column of the write set from that of the read set.
struct SetWording {
    /// The name by which a lesson highlights the column, which is also its heading.
    part: &'static str,
    quorum: char,
    response: &'static str,
}

const WRITE_SET: SetWording = SetWording { part: "write set", quorum: 'W', response: "stored" };
const READ_SET: SetWording = SetWording { part: "read set", quorum: 'R', response: "answered" };

/// Builds the rows and columns of one cluster.
#[derive(Clone, Copy)]
struct Table<'a> {
    context: BoardContext<'a>,
    cluster: &'a ClusterCloseup,
    /// The clients whose counters a version vector shows.
    writers: &'a [NodeId],
    timestamp_precision: Precision,
}

impl Table<'_> {
    /// Whether the name of a highlighted part begins with `word`. The scenario may also ask for the
    /// part for the whole run.
    fn shows(self, word: &str) -> bool {
        self.context.parts().any(|part| part.split(' ').next() == Some(word))
            || self.context.always_shows(word)
    }

    fn has_hint_column(self) -> bool {
        let holds_hints = self.cluster.nodes.iter().any(|node| node.hint_count > 0);
        self.shows("hints") || (self.shows("copies") && holds_hints)
    }

    fn has_set_columns(self) -> bool {
        !["gossip", "hints", "copies"].iter().any(|word| self.shows(word))
    }

    /// The sets and the coordinator of a set-up request appear only if they are highlighted.
    fn shows_sets(self) -> bool {
        let mut requests = self.cluster.requests.values();
        let is_setup = requests.all(|latest| self.context.is_finished_setup(latest));
        let parts = [WRITE_SET.part, READ_SET.part, "overlap", "coordinator"];
        let is_highlighted = parts.iter().any(|part| self.context.has_part(part));
        self.has_set_columns() && (!is_setup || is_highlighted)
    }

    /// A value's color follows the order in which clients first wrote it. `None` if it is not
    /// listed.
    fn value_hue(self, value: &str) -> Option<String> {
        self.cluster.written_values.iter().position(|written| written == value).map(hue_color)
    }

    /// A node's row without its cells. Hints appear as notes unless they have a column.
    fn card(self, node: &NodeDetails) -> Card {
        let latest = self.cluster.read.as_ref().or(self.cluster.write.as_ref());
        let is_in_charge = (self.shows_sets() || self.context.has_part("coordinator"))
            && latest.is_some_and(|tally| tally.coordinator == node.id);
        let mut notes = Vec::new();
        if is_in_charge {
            notes.push(
                Tile::new("strong coordinator", "coordinator")
                    .highlight(self.context.has_part("coordinator")),
            );
        }
        if !self.has_hint_column() {
            notes.extend(node.hints.iter().map(|hint| Tile::new("moved", hint)));
            notes.extend(unlisted_hints(node).map(|text| Tile::new("", text)));
        }
        Card {
            id: node.id,
            hue: None,
            is_in_charge,
            state: None,
            notes,
            timer: None,
            cells: Vec::new(),
        }
    }

    fn add_column(self, board: &mut Board, heading: Tile, cell: impl Fn(&NodeDetails) -> Tile) {
        board.headings.push(heading);
        for (row, node) in board.rows.iter_mut().zip(&self.cluster.nodes) {
            row.cells.push(cell(node));
        }
    }

    fn add_keys(self, board: &mut Board) {
        if self.cluster.keys.is_empty() {
            self.add_column(board, Tile::new("strong key", "Data"), |_| {
                Tile::new("empty", "").caption("nothing yet")
            });
        }
        for key in &self.cluster.keys {
            self.add_column(board, Tile::new("strong key", &key.key), |node| {
                self.copy_cell(key, node.id)
            });
        }
        if self.cluster.has_more_keys {
            board.footer.push(Tile::new("", format!("Only {MAX_KEYS} of the keys are shown.")));
        }
    }

    fn add_hints(self, board: &mut Board) {
        let heading = Tile::new("strong hints", "Hints").caption("on disk, for others");
        self.add_column(board, heading, |node| {
            if node.hints.is_empty() && !node.awaited_replicas.is_empty() {
                let names = node.awaited_replicas.iter().map(|replica| self.context.name(*replica));
                let text = format!("waiting for {}", Vec::from_iter(names).join(", "));
                return Tile::new("hints waiting", text)
                    .caption("in memory only")
                    .highlight(self.context.has_part_on("hints", node.id));
            }
            if node.hints.is_empty() {
                return Tile::new("hints absent", "");
            }
            Tile::new("hints moved", node.hints.join("\n").replace(": ", ":\n"))
                .caption(unlisted_hints(node).unwrap_or_default())
                .highlight(self.context.has_part_on("hints", node.id))
        });
    }

    /// Siblings stand side by side, each with its own color and version.
    fn copy_cell(self, KeyCopies { key, copies }: &KeyCopies, node: NodeId) -> Tile {
        let Some(copy) = copies.get(&node) else {
            return Tile::new("", "").caption("not a replica");
        };
        let values = Vec::from_iter(copy.siblings.iter().map(|sibling| sibling.value.as_str()));
        let tile = match &copy.siblings[..] {
            [] => Tile::new("empty", "").caption("no value"),
            [only] => self.value_tile(only, copy),
            siblings => {
                let (drawn, omitted) = siblings.split_at(siblings.len().min(MAX_SIBLINGS));
                let parts = drawn.iter().map(|sibling| self.value_tile(sibling, copy));
                let more = (!omitted.is_empty())
                    .then(|| Tile::new("", format!("+ {} more", omitted.len())));
                Tile { parts: parts.chain(more).collect(), ..Tile::new("siblings", "") }
            }
        };
        let description = Some(format!("{key}: {} {}", values.join(" and "), tile.caption));
        let is_highlighted = self.context.keys().any(|highlighted| highlighted == key)
            || self.context.has_part_on(&format!("copy {key}"), node);
        Tile { description, is_highlighted, ..tile }
    }

    /// A value is filled unless its copy is behind.
    fn value_tile(self, value: &VersionedValue, copy: &StoredCopy) -> Tile {
        let (look, status) = if copy.is_behind {
            ("copy value outline", Some("behind"))
        } else {
            ("copy value filled", copy.origin)
        };
        Tile {
            hue: self.value_hue(&value.value),
            parts: Vec::from_iter(self.version(value, &copy.siblings)),
            ..Tile::new(look, &value.value).caption(status.unwrap_or_default())
        }
    }

    /// The version by which replicas choose between values: a timestamp under last-write-wins, and
    /// otherwise a vector. A counter that exceeds that of one of the `siblings` is marked.
    fn version(self, value: &VersionedValue, siblings: &[VersionedValue]) -> Option<Tile> {
        let parts = if self.cluster.is_last_write_wins && !self.context.hides("timestamps") {
            let seconds = self.timestamp_precision.format(value.timestamp);
            vec![Tile::new("counter", seconds).caption("timestamp")]
        } else if self.shows("versions") {
            let counter = |writer: &NodeId| {
                let count = value.counter(*writer);
                let mut rivals = siblings.iter().filter_map(|sibling| sibling.counter(*writer));
                let is_ahead = count.is_some_and(|count| rivals.any(|rival| rival < count));
                let text = count.map_or_else(|| "?".to_owned(), |count| count.to_string());
                Tile::new(if is_ahead { "counter ahead" } else { "counter" }, text)
                    .caption(self.context.display_name(*writer))
            };
            self.writers.iter().map(counter).collect()
        } else {
            return None;
        };
        Some(Tile { parts, ..Tile::new("version", "") })
    }

    /// Shows in each writer's speech bubble the version that its write carries.
    fn add_client_versions(self, board: &mut Board) {
        for (client, write) in self.cluster.latest_writes.iter().take(MAX_ROWS) {
            let is_highlighted = self.context.has_part_on("stamp", *client);
            let is_setup = self
                .cluster
                .requests
                .get(client)
                .is_some_and(|latest| self.context.is_finished_setup(latest));
            if let Some(version) = self.version(write, &[]).filter(|_| is_highlighted || !is_setup)
            {
                board.client_notes.insert(*client, version.highlight(is_highlighted));
            }
        }
    }

    /// Marks a read that went back in time, unless it is already marked as stale.
    fn add_backward_read(self, board: &mut Board) {
        let Some(read) = self.cluster.backward_read else { return };
        let Some(request) = board.requests.get_mut(&read.client).filter(|latest| !latest.is_stale)
        else {
            return;
        };
        request.has_failed = true;
        let [later, earlier] =
            [read.client, read.earlier_client].map(|client| self.context.display_name(client));
        let sentence =
            format!("{later} asked after {earlier} had an answer, but got an older value.");
        board.footer.push(Tile::new("fault", sentence));
    }

    /// The nodes in both sets. `None` unless a read has succeeded after the write did.
    fn overlap(self) -> Option<Vec<NodeId>> {
        let (write, read) = (self.cluster.write.as_ref()?, self.cluster.read.as_ref()?);
        let shared = write.answers.keys().filter(|node| read.answers.contains_key(node));
        (self.cluster.read_follows_write && read.state == TallyState::Reached)
            .then(|| shared.copied().collect())
    }

    /// Adds the columns of the write set and the read set, and a sentence about their overlap.
    fn add_sets(self, board: &mut Board) {
        let (overlap, marks_overlap) = (self.overlap(), self.context.has_part("overlap"));
        for (tally, wording) in [(&self.cluster.write, WRITE_SET), (&self.cluster.read, READ_SET)] {
            let is_highlighted = self.context.has_part(wording.part);
            if !is_highlighted && (tally.is_none() || !self.shows_sets()) {
                // The column keeps its place, so that the copies do not move when it appears.
                self.add_column(board, Tile::new("set", ""), |_| Tile::new("", ""));
                continue;
            }
            let heading =
                set_heading(self.context, tally.as_ref(), &wording).highlight(is_highlighted);
            self.add_column(board, heading, |node| {
                let Some(answer) = tally.as_ref().and_then(|tally| tally.answers.get(&node.id))
                else {
                    return Tile::new("absent", "");
                };
                let hue = match answer {
                    Some(ValueView::Text(value)) => self.value_hue(value),
                    _ => tally.as_ref().and_then(|tally| self.value_hue(tally.value.as_ref()?)),
                };
                let is_shared = overlap.iter().flatten().any(|shared| *shared == node.id);
                Tile { hue, ..member_cell(answer.as_ref(), &wording, is_shared) }
                    .highlight(is_highlighted || (is_shared && marks_overlap))
            });
        }
        let Some(overlap) = overlap.filter(|_| marks_overlap || !self.context.is_in_course) else {
            return;
        };
        let names = Vec::from_iter(overlap.iter().map(|node| self.context.name(*node))).join(", ");
        board.footer.push(if overlap.is_empty() {
            Tile::new("waiting", "The write set and the read set share no node.")
                .highlight(marks_overlap)
        } else {
            Tile::new("good", format!("The write set and the read set overlap in {names}."))
        });
    }

    /// Adds a matrix in which the cell in row A and column B is A's belief about B. A highlight
    /// such as `gossip only n3` keeps a single column.
    fn add_gossip(self, board: &mut Board) {
        let only_peer = self.context.parts().find_map(|part| part.strip_prefix("gossip only "));
        for (column, peer) in self.cluster.nodes.iter().enumerate().take(MAX_ROWS) {
            let name = self.context.name(peer.id);
            if only_peer.is_some_and(|only| only != name) {
                continue;
            }
            let about = format!("about {name}");
            let heading = Tile::new("strong gossip", name).caption("heartbeat");
            self.add_column(board, heading, |node| {
                let Some(belief) = node.beliefs.get(column) else { return Tile::new("empty", "") };
                let tile = belief_cell(*belief, node.id == peer.id);
                let description =
                    Some(format!("{about}: heartbeat {}, {}", tile.text, tile.caption));
                let is_highlighted = self.context.has_part_on(&format!("gossip {about}"), node.id);
                Tile { description, is_highlighted, ..tile }
            });
        }
        for label in board.message_labels.values_mut().filter(|label| label.is_empty()) {
            GOSSIP_LABEL.clone_into(label);
        }
        let legend = "Each row shows the highest heartbeat counters that its node has heard of.";
        board.footer.extend(only_peer.is_none().then(|| Tile::new("", legend)));
    }
}

fn unlisted_hints(node: &NodeDetails) -> Option<String> {
    let count = node.hint_count.saturating_sub(node.hints.len());
    (count > 0).then(|| format!("+ {count} more"))
}

/// A heading with the progress toward the quorum, such as `✓ 2 stored, W = 2`.
fn set_heading(context: BoardContext<'_>, tally: Option<&Tally>, wording: &SetWording) -> Tile {
    let Some(tally) = tally else { return Tile::new("set", wording.part).caption("none yet") };
    let (look, symbol) = match tally.state {
        TallyState::Waiting => ("set waiting", "…"),
        TallyState::Reached => ("set good", "✓"),
        TallyState::Failed => ("set fault", "✕"),
    };
    let count = format!(
        "{symbol} {} {}, {}\u{a0}=\u{a0}{}",
        tally.answers.len(),
        wording.response,
        wording.quorum,
        tally.needed
    );
    let description = Some(format!("{} of “{}”: {count}", wording.part, tally.request));
    let title = format!("{}'s {}", context.display_name(tally.client), wording.part);
    Tile { description, ..Tile::new(look, title).caption(count) }
}

/// The cell of a node that counted toward a quorum. `is_shared` says that it is in both sets.
fn member_cell(answer: Option<&ValueView>, wording: &SetWording, is_shared: bool) -> Tile {
    let text = match answer {
        Some(ValueView::Text(value)) => format!("said {value}"),
        Some(ValueView::Absent) => "had none".to_owned(),
        Some(ValueView::Deleted) => "said deleted".to_owned(),
        Some(ValueView::Generated { .. }) | None => format!("✓ {}", wording.response),
    };
    if is_shared {
        Tile::new("member shared", text).caption("in both sets")
    } else {
        Tile::new("member", text)
    }
}

/// A counter needs a few rounds to spread, so its age is pointed out only from the third round.
fn belief_cell(belief: PeerBelief, is_own: bool) -> Tile {
    let counter = belief.heartbeat.to_string();
    match belief.silent_rounds {
        _ if is_own => Tile::new("value filled", counter).caption("own"),
        _ if belief.is_suspected => Tile::new("fault", counter).caption("seems down"),
        0..=2 => Tile::new("good", counter).caption("up"),
        rounds => Tile::new("waiting", counter)
            .caption(format!("{} old", unit::quantity(u64::from(rounds), "rounds"))),
    }
}
