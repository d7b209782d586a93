//! The picture of a Raft group: a [board](shardlab_ui::replica_board) whose columns are log
//! indexes, followed by the applied state. If the group reads with leases, a time axis with the
//! lease and the followers' promises takes the place of the log. On request, the columns of an
//! `election` do. The stage has only the log, and marks the entries that differ from the leader's.
//!
//! Color means a term. An entry has the color of the term in which it was created, and a
//! node that of its current term, so a leader that has missed an election stands out. A lesson in
//! which terms play no part may hide them, and color then means a value.

mod columns;
mod election;
mod leases;
mod overlap;
mod window;

use shardlab_layout::palette::hue_color;
use shardlab_layout::unit;
use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_lab_raft::view::closeup::{
    self as model, GroupCloseup, LabelledEntry, ReplicaDetails, Topic,
};
use shardlab_lab_raft::view::view_model::{self, ReplicaView};
use shardlab_ui::player::session::NodeId;
use shardlab_ui::player::{Player, SelectedItem, Target};
use shardlab_ui::replica_board::{
    Board, BoardContext, Card, Tile, Timer, lost_messages, replica_board,
};

use crate::appearance::{ReplicaState, vote_tally};
use crate::majority;
use columns::Column;

/// A healthy follower often lacks an entry or two, which is not worth a note.
const MAX_USUAL_LAG: u64 = 2;
/// The looks of an entry that the leader will overwrite.
const DIFFERS: &str = "value outline differs";
const COMMITTED_BUT_DIFFERS: &str = "value filled differs";

pub(crate) fn closeup(player: Player, cluster: usize) -> AnyView {
    replica_board(player, cluster, board, ().into_any())
}

/// Builds the rows with their logs and extra columns. An election or an overlap then amends them.
pub(crate) fn board(context: BoardContext<'_>) -> Board {
    let mut replicas = view_model::replicas(context.session);
    replicas.retain(|replica| replica.cluster as usize == context.cluster);
    let is_closeup = context.on_stage.is_none();
    let has_voters = is_closeup && shows_voters(context, &replicas);
    let indexes = window::indexes(context, &replicas, has_voters);
    let shows_election = context.has_part("election") || context.always_shows("election");
    let listed = Vec::from_iter(indexes.iter().flatten().copied());
    let mut group =
        model::group(context.session, context.cluster, &listed, topic(context, shows_election));
    if context.is_busy() {
        group.message_labels.values_mut().for_each(String::clear);
    }
    let axis = leases::axis(context, &group).filter(|_| is_closeup);
    let columns =
        if is_closeup { extra_columns(context, &group, &replicas, has_voters) } else { Vec::new() };
    let leader = crate::newest_leader(&replicas, context.cluster).filter(|_| !is_closeup);
    let has_log = !context.hides("log");
    let has_terms = !context.hides("terms");
    let has_sessions = columns.contains(&Column::Sessions);
    let members = Vec::from_iter(replicas.iter().filter_map(|replica| {
        let state = ReplicaState::of(context.node(replica.id)?, replica);
        let details = group.replicas.get(&replica.id)?;
        Some(Row {
            context,
            group: &group,
            replica,
            leader,
            state,
            details,
            has_terms,
            has_sessions,
        })
    }));
    let rows = members.iter().map(|row| {
        let mut card = row.card(&replicas);
        if let Some(axis) = &axis {
            card.cells.push(leases::track(axis, *row, &members));
        } else if has_log {
            card.cells.extend(row.log(&indexes));
        }
        card.cells.extend(columns.iter().map(|column| column.cell(*row)));
        card
    });
    let rows: Vec<_> = rows.collect();
    let (corner, mut headings) = match &axis {
        Some(axis) => ("True time", vec![axis.scale()]),
        None if !has_log => ("", Vec::new()),
        None => (
            "Log index",
            indexes
                .iter()
                .map(|index| {
                    index.map_or_else(gap, |index| index_heading(context, &members, index))
                })
                .collect(),
        ),
    };
    headings.extend(columns.iter().map(|column| column.heading()));
    let mut board = Board {
        corner: corner.to_owned(),
        headings,
        footer: verdict(context, &group, &replicas, &members)
            .map_or_else(|| legend(context, &rows, &group), |tile| vec![tile]),
        rows,
        colors: name_colors(&group, has_terms),
        lost_messages: lost_messages(context, |seq| {
            let known = group.message_labels.get(&seq).cloned();
            known.or_else(|| model::sent_label(context.session, context.cluster, seq))
        }),
        client_notes: client_notes(context, &group, has_sessions),
        requests: group.requests.clone(),
        message_labels: group.message_labels.clone(),
        clock_drift_ppm: group.clock_drift_ppm.clone(),
        ..Board::default()
    };
    if shows_election {
        election::draw(&mut board, &members, &replicas);
    }
    if let Some(index) =
        context.parts().find_map(|part| part.strip_prefix("overlap ")?.parse().ok())
    {
        overlap::draw(&mut board, &members, index);
    }
    board
}

/// On request, the heading of a column counts the voters' disks that hold the newest leader's entry.
fn index_heading(context: BoardContext<'_>, rows: &[Row<'_>], index: u64) -> Tile {
    let leader = newest_leader(rows).filter(|_| context.has_part(&format!("copies {index}")));
    let entry = leader.and_then(|leader| leader.details.entries.get(&index));
    let (Some(leader), Some(entry)) = (leader, entry) else {
        return Tile::new("", index.to_string());
    };
    let voters = &leader.replica.voters;
    let voting_rows = rows.iter().filter(|row| voters.contains(&row.replica.id));
    let copies = voting_rows.filter_map(|row| row.details.entries.get(&index));
    let synced = copies.filter(|copy| copy.term == entry.term && copy.is_synced).count();
    let look = if synced > voters.len() / 2 { "count good" } else { "count waiting" };
    Tile::new(look, index.to_string()).caption(format!("on {synced} of {} disks", voters.len()))
}

/// The colors that the narration shares with the picture: those of the terms, or else of the values.
fn name_colors(group: &GroupCloseup, has_terms: bool) -> BTreeMap<String, String> {
    if has_terms {
        (1..=16).filter_map(|term| Some((format!("term {term}"), term_hue(term)?))).collect()
    } else {
        group.written_values.iter().cloned().zip((0..).map(hue_color)).collect()
    }
}

/// The number of each client's request, or else the entry that its reads need.
fn client_notes(
    context: BoardContext<'_>,
    group: &GroupCloseup,
    has_sessions: bool,
) -> BTreeMap<NodeId, Tile> {
    let notes = group.clients.iter().filter_map(|(id, client)| {
        let text = match client.request_number {
            Some(number) if has_sessions => format!("request #{number}"),
            _ if client.min_index > 0 => format!("needs entry {}", client.min_index),
            _ => return None,
        };
        Some((*id, Tile::new("line moved", text).highlight(context.has_part_on("stamp", *id))))
    });
    notes.collect()
}

/// Chooses the wording of the messages, so that they mention only what the board shows.
fn topic(context: BoardContext<'_>, shows_election: bool) -> Topic {
    if shows_election {
        if context.hides("votes") { Topic::Terms } else { Topic::Election }
    } else if context.has_part("checks") {
        Topic::LogChecks
    } else if context.has_part("commit index") {
        Topic::Commits
    } else {
        Topic::Log
    }
}

/// The voters take the room of five log entries, so a lab shows them only during joint consensus.
/// A lesson that is going to change them shows them from its start, so that its picture holds still.
fn shows_voters(context: BoardContext<'_>, replicas: &[ReplicaView]) -> bool {
    let has_other_members =
        |replica: &ReplicaView| replica.role.is_some() && replica.voters.len() != replicas.len();
    let is_highlighted = context.parts().any(|part| part.starts_with("voters"));
    let is_joint = replicas.iter().any(|replica| !replica.outgoing_voters.is_empty());
    let is_taught = context.is_in_course
        && (model::changes_members(context.session) || replicas.iter().any(has_other_members));
    is_highlighted || is_joint || is_taught
}

/// The columns after the log. Each appears once it has content or is highlighted.
fn extra_columns(
    context: BoardContext<'_>,
    group: &GroupCloseup,
    replicas: &[ReplicaView],
    has_voters: bool,
) -> Vec<Column> {
    let is_data_highlighted = context.keys().next().is_some() || context.has_part("state");
    let has_keys = replicas.iter().any(|replica| replica.key_count > 0);
    let has_data = is_data_highlighted || (has_keys && !context.hides("data"));
    let has_sessions =
        context.has_part("sessions") || (group.has_appends && !context.hides("sessions"));
    let age_limit = group.clients.values().find_map(|client| client.max_age_micros);
    let columns = [
        has_data.then_some(Column::Data),
        has_voters.then_some(Column::Voters),
        has_sessions.then_some(Column::Sessions),
        age_limit.map(|limit_micros| Column::Age { limit_micros }),
    ];
    columns.into_iter().flatten().collect()
}

/// The column that stands for the entries between the focus and the newest ones.
fn gap() -> Tile {
    Tile::new("gap", "…")
}

/// Term 0 precedes the first election and has no color.
fn term_hue(term: u32) -> Option<String> {
    Some(hue_color(term.checked_sub(1)? as usize))
}

/// The sentence that replaces the legend: a violated guarantee or, on request, whether the group
/// has a majority.
fn verdict(
    context: BoardContext<'_>,
    group: &GroupCloseup,
    replicas: &[ReplicaView],
    rows: &[Row<'_>],
) -> Option<Tile> {
    let violation = match group.lost_entry {
        Some(index) => {
            let entry = name_lost_entry(rows, index).unwrap_or_else(|| format!("Entry {index}"));
            Some(format!("{entry} was committed, but the new leader does not have it."))
        }
        None => group.has_lost_write.then(|| "An acknowledged write has been lost.".to_owned()),
    };
    if let Some(violation) = violation {
        return Some(Tile::new("fault", violation).highlight(context.has_part("violation")));
    }
    // This sentence would give away a prediction, so it appears only on request.
    context.has_part("majority").then(|| {
        let status =
            majority::explain(context.session, context.snapshot, replicas, context.cluster);
        Tile::new(status.class, format!("{}. {}", status.headline, status.count)).highlight(true)
    })
}

/// Names the latest visible entry, from `first_lost` on, that a replica has committed and the newest
/// leader lacks. The leader may hold another entry at that index, so the name includes the command.
fn name_lost_entry(rows: &[Row<'_>], first_lost: u64) -> Option<String> {
    let leader = newest_leader(rows)?;
    let committed = rows.iter().flat_map(|row| {
        let commit_index = row.replica.commit_index;
        row.details.entries.range(first_lost..).filter(move |(index, _)| **index <= commit_index)
    });
    let lost = committed.filter(|(index, entry)| {
        leader.details.entries.get(*index).is_none_or(|own| own.term != entry.term)
    });
    let (index, entry) = lost.max_by_key(|(index, _)| **index)?;
    Some(format!("Entry {index}, “{}”,", entry.label))
}

/// A deposed leader may not know that it has been replaced, so the highest term decides.
fn newest_leader<'a>(rows: &[Row<'a>]) -> Option<Row<'a>> {
    rows.iter().copied().filter(|row| row.replica.is_leader()).max_by_key(|row| row.replica.term)
}

/// Explains only the marks that are on screen.
fn legend(context: BoardContext<'_>, rows: &[Card], group: &GroupCloseup) -> Vec<Tile> {
    let has_cell =
        |look: &str| rows.iter().flat_map(|row| &row.cells).any(|cell| cell.look == look);
    let has_mark = |look: &str| {
        rows.iter()
            .flat_map(|row| &row.cells)
            .flat_map(|cell| &cell.parts)
            .any(|part| part.look == look)
    };
    let has_heartbeats =
        group.message_labels.values().any(String::is_empty) && !context.hides("traffic");
    let marks = [
        (rows.iter().any(|row| row.timer.is_some()), "legend ring", "election timer"),
        // Under traffic, these marks come and go too quickly for their legend to follow.
        (has_cell("value filled") || context.is_busy(), "legend filled", "committed"),
        (
            has_cell("value outline") || context.is_busy(),
            "legend outline",
            "not known to be committed",
        ),
        (
            has_cell(DIFFERS) || has_cell(COMMITTED_BUT_DIFFERS),
            "legend differs",
            "differs from the leader's",
        ),
        (has_cell("value"), "legend stored", "on a crashed node's disk"),
        (has_mark("mark memory"), "legend memory", "only in memory"),
        (has_mark("mark disk"), "legend disk", "on disk"),
        (has_cell("covered"), "legend covered", "in the snapshot"),
        (has_mark("badge"), "legend badge", "t1 = term 1"),
        (has_heartbeats && !context.is_busy(), "legend dot", "heartbeat"),
    ];
    let shown = marks.into_iter().filter(|(is_shown, ..)| *is_shown);
    shown.map(|(_, look, text)| Tile::new(look, text)).collect()
}

/// Everything that is known about one replica.
#[derive(Clone, Copy)]
struct Row<'a> {
    context: BoardContext<'a>,
    group: &'a GroupCloseup,
    replica: &'a ReplicaView,
    /// The leader with whose log this one is compared. A lesson leaves that to its reader.
    leader: Option<&'a ReplicaView>,
    details: &'a ReplicaDetails,
    state: ReplicaState,
    /// False if the lesson hides terms, so that color means a value.
    has_terms: bool,
    /// The session table is shown, so each entry names its request.
    has_sessions: bool,
}

impl Row<'_> {
    fn has_part(self, part: &str) -> bool {
        self.context.has_part_on(part, self.replica.id)
    }

    /// `None` if color means a term, or if no client wrote this very value.
    fn value_hue(self, value: &str) -> Option<String> {
        let position = self.group.written_values.iter().position(|written| written == value);
        position.filter(|_| !self.has_terms).map(hue_color)
    }

    fn card(self, group: &[ReplicaView]) -> Card {
        let term =
            Tile::new("", format!("term {}", self.replica.term)).highlight(self.has_part("term"));
        let notes = [
            self.role(),
            self.has_terms.then_some(term),
            self.vote(group),
            if self.context.is_busy() { None } else { self.read().or_else(|| self.confirmation()) },
            self.progress(),
            self.lease(),
        ];
        Card {
            id: self.replica.id,
            hue: term_hue(self.replica.term).filter(|_| self.has_terms),
            is_in_charge: self.replica.is_leader(),
            state: Some(self.state.dom_name()),
            notes: notes.into_iter().flatten().collect(),
            timer: self
                .timer()
                .filter(|timer| timer.is_highlighted || !self.context.hides("timers")),
            cells: Vec::new(),
        }
    }

    fn log(self, indexes: &[Option<u64>]) -> Vec<Tile> {
        let first = indexes.first().copied().flatten().unwrap_or(1);
        let cell = |index| self.cell(index, first).highlight(self.is_highlighted(index));
        indexes.iter().map(|index| index.map_or_else(gap, cell)).collect()
    }

    /// On the stage, a handover that is under way, or how far the replica is behind the leader.
    fn progress(self) -> Option<Tile> {
        let lag = self.leader?.last_index.saturating_sub(self.replica.last_index);
        match (self.replica.transferee, self.replica.snapshot_bytes_received) {
            (Some(successor), _) => {
                Some(Tile::new("moved", format!("yields to {}", self.context.name(successor))))
            }
            (_, Some(bytes)) => {
                Some(Tile::new("moved", format!("snapshot: {}", unit::bytes(bytes as f64))))
            }
            _ => (lag > MAX_USUAL_LAG)
                .then(|| Tile::new("", format!("{} behind", unit::count(lag as f64)))),
        }
    }

    /// The stage has no time axis, so a leader says how long its lease still lasts, in true time.
    fn lease(self) -> Option<Tile> {
        let periods = self.group.lease_periods.as_ref();
        let period = periods?.get(&self.replica.id)?;
        let remaining = period.micros.end.checked_sub(self.context.snapshot.now.0)?;
        (self.context.on_stage.is_some() && self.replica.is_leader())
            .then(|| Tile::new("good", format!("lease: {}", unit::time(remaining as f64))))
    }

    fn role(self) -> Option<Tile> {
        let label = match self.state {
            _ if self.replica.is_leader() => "leader",
            ReplicaState::Crashed | ReplicaState::Paused => self.replica.role?.name(),
            state => state.label(),
        };
        Some(Tile::new("strong", label).highlight(self.has_part("role")))
    }

    /// Once an election is over, its votes are shown only on request.
    fn vote(self, group: &[ReplicaView]) -> Option<Tile> {
        let (replica, is_highlighted) = (self.replica, self.has_part("votes"));
        let is_undecided = replica.role.is_some() && replica.leader.is_none();
        let refused = group.iter().find(|candidate| {
            let mut responses = candidate.vote_responses.iter();
            candidate.term == replica.term
                && responses.any(|vote| vote.voter == replica.id && !vote.is_granted)
        });
        let tile = match self.state {
            ReplicaState::Crashed => return None,
            ReplicaState::Candidate => {
                Tile::new("waiting", format!("{} votes", vote_tally(replica)))
            }
            ReplicaState::PreCandidate => {
                Tile::new("waiting", format!("{} would vote", vote_tally(replica)))
            }
            _ if !is_highlighted && (!is_undecided || self.context.hides("votes")) => return None,
            ReplicaState::Leader => Tile::new("good", self.winning_tally()?),
            // A leader that has stepped down still remembers its own vote, which explains nothing.
            _ if !is_highlighted && replica.voted_for == Some(replica.id) => return None,
            _ => match (replica.voted_for, refused) {
                (Some(chosen), _) => {
                    Tile::new("", format!("voted for {}", self.context.name(chosen)))
                }
                (None, Some(candidate)) => {
                    Tile::new("fault", format!("refused {}", self.context.name(candidate.id)))
                }
                (None, None) if is_highlighted => Tile::new("", "gave no vote"),
                (None, None) => return None,
            },
        };
        Some(tile.highlight(is_highlighted))
    }

    /// `None` if the election lies so far back that the scanned events lack some of its votes.
    fn winning_tally(self) -> Option<String> {
        let voters = &self.replica.voters;
        let votes = voters.iter().filter(|voter| self.has_vote_of(**voter)).count();
        (votes > voters.len() / 2).then(|| format!("{votes} of {} votes", voters.len()))
    }

    /// Whether the vote of `voter` has reached this replica in its latest election.
    fn has_vote_of(self, voter: NodeId) -> bool {
        voter == self.replica.id || self.details.received_votes.contains(&voter)
    }

    /// Marks a follower whose confirmation of a highlighted read has reached the leader.
    fn confirmation(self) -> Option<Tile> {
        let has_confirmed = self.group.replicas.iter().any(|(leader, details)| {
            let mut voters = details.read.iter().flat_map(|read| &read.confirmed_by);
            self.context.has_part_on("read", *leader)
                && voters.any(|voter| *voter == self.replica.id)
        });
        has_confirmed.then(|| Tile::new("good", "✓ confirmed"))
    }

    /// A read that has been answered is shown only on request.
    fn read(self) -> Option<Tile> {
        let read =
            self.details.read.as_ref().filter(|read| read.is_waiting || self.has_part("read"))?;
        let look = if read.is_waiting { "waiting" } else { "good" };
        Some(Tile::new(look, &read.text).highlight(self.has_part("read")))
    }

    /// A leader starts no election, so it has no timer to show.
    fn timer(self) -> Option<Timer> {
        let span = self.replica.election_timer.filter(|_| !self.replica.is_leader())?;
        Some(Timer { micros: span.start.0..span.end.0, is_highlighted: self.has_part("timer") })
    }

    fn is_highlighted(self, index: u64) -> bool {
        let is_named = self.context.highlights.iter().any(|target| {
            matches!(target, Target::Entries { node, indexes }
                if indexes.contains(&index) && self.context.is_name_of(node, self.replica.id))
        });
        is_named
            || self.has_part(&format!("index {index}"))
            || (self.has_part("log") && index <= self.replica.last_index)
            || (self.has_part("committed") && index <= self.replica.commit_index)
            || (self.has_part("snapshot") && index <= self.details.snapshot_end)
    }

    /// An entry is filled once this very replica knows it to be committed, so the news can be seen
    /// to spread from the leader to the followers.
    fn cell(self, index: u64, first_visible: u64) -> Tile {
        let Some(entry) = self.details.entries.get(&index) else {
            return self.missing_entry(index, first_visible);
        };
        let compared = self.replica.entry(index).zip(self.leader);
        let differs =
            compared.is_some_and(|(own, leader)| window::differs_from_leader(own, leader));
        let is_committed = index <= self.replica.commit_index;
        let (look, status) = match self.state {
            _ if differs && is_committed => {
                (COMMITTED_BUT_DIFFERS, "committed, yet differs from the leader's")
            }
            _ if differs => (DIFFERS, "differs from the leader's"),
            // A crash erases the commit index, but not the log.
            ReplicaState::Crashed => ("value", "on disk"),
            _ if is_committed => ("value filled", "committed"),
            _ => ("value outline", "not known to be committed"),
        };
        let mut names_term = false;
        let (look, caption) = match entry.request.filter(|_| self.has_sessions) {
            Some(request) => {
                let name =
                    format!("{} #{}", self.context.display_name(request.client), request.number);
                if entry.is_duplicate {
                    ("value skipped", format!("{name}, skipped"))
                } else {
                    (look, name)
                }
            }
            None if entry.is_duplicate => ("value skipped", "duplicate".to_owned()),
            None if index <= self.details.snapshot_end => ("covered", "in snapshot".to_owned()),
            None if self.has_terms => {
                names_term = true;
                (look, format!("term {}", entry.term))
            }
            None => (look, String::new()),
        };
        let hue = if self.has_terms {
            term_hue(entry.term)
        } else {
            entry
                .value
                .as_ref()
                .and_then(|value| self.value_hue(value))
                .or_else(|| Some("var(--line-strong)".to_owned()))
        };
        let description = Some(format!("Entry {index}: {}, {caption}, {status}", entry.label));
        // The style sheet shows this short form in a cell that is too small for the caption.
        let badge = names_term.then(|| Tile::new("badge", format!("t{}", entry.term)));
        let parts = Vec::from_iter(badge.into_iter().chain(self.mark(index, entry)));
        let node = self.replica.name.clone();
        let selects = self.context.on_stage.map(|_| SelectedItem::LogEntry { node, index });
        let text = if self.context.is_busy() { entry.kind } else { &entry.label };
        Tile { hue, description, caption, parts, selects, ..Tile::new(look, text) }
    }

    /// A remark within an entry, for the lessons that ask for it. There is room for only one.
    fn mark(self, index: u64, entry: &LabelledEntry) -> Option<Tile> {
        let shows_copies = self.context.always_shows("copies");
        let erased = self.details.erased_entries.get(&index);
        let read = self.details.read.as_ref().filter(|_| self.has_part("read index"));
        if let Some(label) = erased.filter(|_| shows_copies || self.has_part("erased")) {
            Some(Tile::new("mark erased fault", label))
        } else if read.is_some_and(|read| read.read_index == Some(index)) {
            Some(Tile::new("mark pointer", "read index"))
        } else if !shows_copies {
            None
        } else if entry.is_synced {
            Some(Tile::new("mark disk", "on disk"))
        } else {
            Some(Tile::new("mark memory", "in memory"))
        }
    }

    /// The cell at an index for which the log has no entry, because a snapshot has replaced it or
    /// the log is shorter. A log that ends before the first column says where.
    fn missing_entry(self, index: u64, first_visible: u64) -> Tile {
        let ReplicaView { snapshot_index, last_index, .. } = *self.replica;
        if index == snapshot_index {
            Tile::new("snapshot", "snap\u{ad}shot")
                .caption(format!("1 to {}", self.details.snapshot_end.max(index)))
        } else if index < snapshot_index {
            Tile::new("snapshot continued", "")
        } else if index == first_visible && last_index > 0 {
            Tile::new("empty", "").caption(format!("ends at {last_index}"))
        } else {
            Tile::new("empty", "")
        }
    }
}
