//! Lays out the picture of a Raft group, without touching the page. Lengths are in pixels.
//!
//! Clients and replicas are stacked in one column. Messages travel in the *gutter* on its left, and
//! the logs extend to its right. A partition that splits the group in two sorts the rows into two
//! *sides* with a *wall* between them, so that one sees who can still talk to whom:
//!
//! ```text
//!   ╭─ (4 clients)   6 retries
//!   ╰▶ [n2 ★]  [31] [32]┃[33]
//!   ╌╌╌╌╌╌╌╌ network partition ╌╌╌╌╌╌╌╌
//!   ╭─ [n1 ★]  [31] [32] [33] [34]┃
//!   ╰▶ [n3  ]  [31] [32] [33] [34]┃
//! ```
//!
//! The rows share the frame's height. If they would become too low, the whole picture is scaled down.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use shardlab_lab_raft::view::view_model::{ClientView, ReplicaView};
use shardlab_layout::picture::client_pill;
use shardlab_layout::picture::columns::PILL_HEIGHT;
use shardlab_layout::picture::model::{Node, Note, Tone};
use shardlab_layout::picture::scene::NodeBox;
use shardlab_layout::picture::shape::{Shape, shortened};
use shardlab_layout::point::{Rect, Size};
use shardlab_ui::player::session::{NodeId, Snapshot};
use shardlab_ui::player::{SelectedItem, Target};
use shardlab_ui::views::display::short_name;

use crate::appearance::{Countdown, Machine};
use crate::cell::differs_from_leader;
use crate::columns::{Columns, Extent};
use crate::log_row::LogRow;
use crate::{banner, leader_or_most_recent_replica, links, newest_leader};

const MARGIN: f64 = 10.0;
const MIN_WIDTH: f64 = 350.0;
const PILL_PITCH: f64 = 50.0;
const WALL_HEIGHT: f64 = 22.0;
/// The room below the rows for the label of the commit point.
const FOOTER_HEIGHT: f64 = 22.0;
const MIN_ROW_PITCH: f64 = 55.0;
const MAX_ROW_PITCH: f64 = 112.0;

/// Everything that the picture of one group depends on.
pub(crate) struct Group<'g> {
    pub cluster: usize,
    pub snapshot: &'g Snapshot,
    /// The replicas and clients of all groups.
    pub replicas: &'g [ReplicaView],
    pub clients: &'g [ClientView],
    /// The machines and clients of this group.
    pub nodes: &'g [Node],
    /// The replica that led before the present leader or election, if it is down.
    pub crashed_leader: Option<NodeId>,
    pub highlights: &'g [Target],
    pub selection: &'g [SelectedItem],
}

impl Group<'_> {
    pub(crate) fn members(&self) -> impl Iterator<Item = &ReplicaView> {
        self.replicas.iter().filter(|replica| replica.cluster as usize == self.cluster)
    }

    pub(crate) fn leader(&self) -> Option<&ReplicaView> {
        newest_leader(self.replicas, self.cluster)
    }

    pub(crate) fn name_of(&self, id: NodeId) -> &str {
        self.members()
            .find(|replica| replica.id == id)
            .map_or("", |replica| short_name(&replica.name))
    }

    /// A removed replica may never learn of its removal, so the most recent replica decides.
    pub(crate) fn has_member(&self, id: NodeId) -> bool {
        leader_or_most_recent_replica(self.replicas, self.cluster).is_none_or(|source| {
            [&source.voters, &source.outgoing_voters, &source.learners]
                .iter()
                .any(|set| set.contains(&id))
        })
    }

    pub(crate) fn separates(&self, first: &Node, second: &Node) -> bool {
        let ends = [first.id, second.id].map(NodeId);
        self.snapshot.partitions.iter().any(|partition| partition.separates(ends))
    }

    /// The replicas to which the clients of one pill send their next requests. Clients that a
    /// partition keeps from the leader try every replica in turn, including those on their own side.
    pub(crate) fn targets_of(&self, pill: &Node) -> BTreeSet<NodeId> {
        let clients = self.clients.iter().filter(|client| pill.ids().any(|id| id == client.id.0));
        let is_unreachable = |target: NodeId| {
            self.nodes.iter().any(|node| node.id == target.0 && self.separates(pill, node))
        };
        // A drawn pill has no warning of its own, because its trouble is written beside it.
        let is_in_trouble =
            self.nodes.iter().any(|node| node.id == pill.id && node.warning.is_some());
        if is_in_trouble && self.leader().is_some_and(|leader| is_unreachable(leader.id)) {
            return self.members().map(|replica| replica.id).collect();
        }
        clients.filter_map(|client| client.target).collect()
    }

    pub(crate) fn highlighted_entries(
        &self,
        replica: &ReplicaView,
    ) -> Option<&RangeInclusive<u64>> {
        self.highlights.iter().find_map(|target| match target {
            Target::Entries { node, indexes } if *node == replica.name => Some(indexes),
            _ => None,
        })
    }

    pub(crate) fn is_selected(&self, replica: &ReplicaView, entry_index: u64) -> bool {
        self.selection.iter().any(|item| match item {
            SelectedItem::LogEntry { node, index } => {
                *node == replica.name && *index == entry_index
            }
            _ => false,
        })
    }

    /// The highest commit index that a running replica knows.
    fn commit_index(&self) -> u64 {
        self.members().map(|replica| replica.commit_index).max().unwrap_or(0)
    }

    fn extent(&self) -> Extent {
        let highlighted = self.members().filter_map(|replica| self.highlighted_entries(replica));
        let highlighted = highlighted.map(|indexes| *indexes.start()).min();
        let last = self.members().map(|replica| replica.last_index).chain(highlighted).max();
        // The prefix that every replica has compacted needs only one column.
        let compacted = self.members().map(|replica| replica.snapshot_index).min();
        let focus = highlighted.unwrap_or_else(|| self.focus());
        Extent { first: compacted.unwrap_or(0).max(1), last: last.unwrap_or(0), focus }
    }

    /// The first entry that differs from the leader's, or else that is missing or not committed.
    fn focus(&self) -> u64 {
        let members = || self.members().filter(|replica| self.has_member(replica.id));
        let divergence = self.leader().and_then(|leader| {
            let entries = members().flat_map(ReplicaView::listed_entries);
            entries
                .filter(|entry| differs_from_leader(entry, leader))
                .map(|entry| entry.index)
                .min()
        });
        let ends = members().map(|replica| replica.last_index).chain([self.commit_index()]);
        divergence.unwrap_or(ends.filter(|end| *end > 0).min().unwrap_or(0).saturating_add(1))
    }

    /// Whether partitions block both directions between all machines that are cut off and all
    /// others, and nothing else. A wall would misrepresent any other partition.
    pub(crate) fn has_wall(&self) -> bool {
        let machines = || self.nodes.iter().filter(|node| !node.is_client);
        let matches_wall = |node: &Node| {
            machines()
                .all(|other| self.separates(node, other) == (node.is_cut_off != other.is_cut_off))
        };
        let has_side = |is_cut_off| self.nodes.iter().any(|node| node.is_cut_off == is_cut_off);
        has_side(true)
            && has_side(false)
            && self.snapshot.partitions.iter().all(|partition| !partition.one_way)
            && machines().all(matches_wall)
    }

    /// The nodes from top to bottom. The first client's side comes first, so its pill stays in place.
    fn rows(&self, has_wall: bool) -> Vec<&Node> {
        let first_client = self.nodes.iter().find(|node| node.is_client);
        let is_top_cut_off = first_client.is_some_and(|client| client.is_cut_off);
        let mut rows = Vec::from_iter(self.nodes);
        rows.sort_by_key(|node| (has_wall && node.is_cut_off != is_top_cut_off, !node.is_client));
        rows
    }
}

/// The picture of a group, except for its banner's text and its messages.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Scene {
    /// The factor from the scene's coordinates to those of the stage.
    pub scale: f64,
    pub banner: Rect,
    pub backdrop: Vec<Shape>,
    /// The clients' recent retries and timeouts.
    pub client_trouble: Vec<Shape>,
    pub nodes: Vec<NodeBox>,
    pub logs: Vec<LogRow>,
    pub countdowns: Vec<Countdown>,
}

/// The sizes that all rows share.
struct Grid {
    scale: f64,
    width: f64,
    row_pitch: f64,
    /// The first row's card, if that row were a replica.
    card: Rect,
}

impl Grid {
    fn fit(nodes: &[Node], has_wall: bool, size: Size) -> Self {
        let pills = nodes.iter().filter(|node| node.is_client).count();
        let machines = (nodes.len() - pills).max(1) as f64;
        let wall_height = if has_wall { WALL_HEIGHT } else { 0.0 };
        let top = banner::HEIGHT + MARGIN + 2.0;
        let fixed_height = top + pills as f64 * PILL_PITCH + wall_height + FOOTER_HEIGHT;
        // A picture would look sparse on a large monitor at its normal size.
        let zoom = (size.width / 1_100.0).min(size.height / 540.0).clamp(1.0, 1.6);
        let min_height = fixed_height + machines * MIN_ROW_PITCH;
        let scale = zoom.min(size.width / MIN_WIDTH).min(size.height / min_height).max(0.01);
        let width = (size.width / scale).max(MIN_WIDTH);
        let room = size.height / scale - fixed_height;
        let row_pitch = (room / machines).clamp(MIN_ROW_PITCH, MAX_ROW_PITCH).floor();
        let card = Rect {
            x: (width * 0.16 - 32.0).clamp(26.0, 116.0).round(),
            y: top + ((room - machines * row_pitch) / 2.0).clamp(0.0, 16.0).round(),
            width: (width * 0.2).clamp(106.0, 172.0).round(),
            height: (row_pitch * 0.88).round().clamp(50.0, 88.0),
        };
        Self { scale, width, row_pitch, card }
    }

    /// The area to the right of a card or pill.
    fn beside(&self, card: Rect) -> Rect {
        let x = card.x + card.width + MARGIN;
        Rect { x, width: self.width - MARGIN - 4.0 - x, ..card }
    }
}

impl Scene {
    pub(crate) fn new(group: &Group<'_>, size: Size) -> Self {
        let has_wall = group.has_wall();
        let grid = Grid::fit(group.nodes, has_wall, size);
        let log_area = grid.beside(grid.card);
        let columns = Columns::new(group.extent(), log_area.x, log_area.width);
        let banner =
            Rect { x: MARGIN, y: 5.0, width: grid.width - 2.0 * MARGIN, height: banner::HEIGHT };
        let scene = Self { scale: grid.scale, banner, ..Self::default() };
        let mut builder = Builder { group, y: grid.card.y, grid, columns, scene };
        let rows = group.rows(has_wall);
        for (position, node) in rows.iter().enumerate() {
            if has_wall && position > 0 && rows[position - 1].is_cut_off != node.is_cut_off {
                builder.add_wall();
            }
            if node.is_client {
                builder.add_client(node);
            } else {
                builder.add_replica(node);
            }
        }
        builder.add_commit_label();

        let mut scene = builder.scene;
        scene.backdrop.extend(links::shapes(group, &scene.nodes, has_wall));
        if let Some(cell) = scene.logs.iter_mut().find_map(|log| log.cells.last_mut()) {
            cell.is_tab_stop = true;
        }
        scene
    }
}

/// Adds rows to a scene from top to bottom.
struct Builder<'g> {
    group: &'g Group<'g>,
    grid: Grid,
    columns: Columns,
    /// The top of the next row.
    y: f64,
    scene: Scene,
}

impl Builder<'_> {
    fn add_client(&mut self, node: &Node) {
        let frame = Rect { y: self.y, height: PILL_HEIGHT, ..self.grid.card };
        let caption = match Vec::from_iter(self.group.targets_of(node))[..] {
            [] => String::new(),
            [target] => format!("routes to {}", self.group.name_of(target)),
            _ => "trying several".to_owned(),
        };
        // The wall or a crossed-out arrow shows a partition, and the trouble has more room outside.
        let untroubled = Node { warning: None, is_cut_off: false, ..node.clone() };
        self.scene.nodes.push(client_pill(&untroubled, frame, &Note::new(Tone::Neutral, caption)));
        // A partition that names only machines leaves the clients in touch with all of them.
        let spans_wall = self.group.has_wall()
            && !self.group.nodes.iter().any(|other| self.group.separates(node, other));
        let remarks =
            node.warning.as_deref().into_iter().chain(spans_wall.then_some("can reach both sides"));
        let remarks = Vec::from_iter(remarks).join("; ");
        if !remarks.is_empty() {
            let area = self.grid.beside(frame);
            let label = shortened(&remarks, area.width);
            self.scene.client_trouble.push(Shape::text("waiting", area.x, area.center().y, label));
        }
        self.y += PILL_PITCH;
    }

    fn add_replica(&mut self, node: &Node) {
        let Self { group, grid, columns, y, scene } = self;
        // The nodes are sampled less often than the replicas, so one may be gone after a seek.
        let Some(replica) = group.members().find(|replica| replica.id.0 == node.id) else { return };
        let Some(snapshot) = group.snapshot.nodes.iter().find(|state| state.id == replica.id)
        else {
            return;
        };
        let machine = Machine { replica, node, snapshot };
        let card =
            Rect { y: *y + ((grid.row_pitch - grid.card.height) / 2.0).floor(), ..grid.card };
        let band = Rect { width: grid.width - MARGIN - card.x, ..card };
        let is_unreachable = replica.role.is_none() || node.is_cut_off;
        let class = if is_unreachable { "log-band fault" } else { "log-band" };
        scene.backdrop.push(Shape::rect(class, band, 10.0));
        scene.nodes.push(machine.card(group, card));
        scene.countdowns.extend(machine.countdown(card));
        scene.logs.push(LogRow::new(group, replica, columns, grid.beside(card)));
        *y += grid.row_pitch;
    }

    fn add_wall(&mut self) {
        const HALF_LABEL_WIDTH: f64 = 70.0;
        let (x, y) = (self.grid.width / 2.0, self.y + WALL_HEIGHT / 2.0);
        let length = x - HALF_LABEL_WIDTH - MARGIN;
        let data = format!("M{MARGIN} {y}h{length}m{} 0h{length}", 2.0 * HALF_LABEL_WIDTH);
        self.scene.backdrop.push(Shape::Path { class: "partition-wall".to_owned(), data });
        self.scene.backdrop.push(Shape::text("centered fault", x, y, "network partition"));
        self.y += WALL_HEIGHT;
    }

    fn add_commit_label(&mut self) {
        // A crashed replica may have committed more, so the label says whose index this is.
        let leader = self.group.leader().map(|leader| leader.id);
        let replicas = self.group.members();
        let furthest =
            replicas.max_by_key(|replica| (replica.commit_index, Some(replica.id) == leader));
        let Some(furthest) = furthest else { return };
        let index = furthest.commit_index;
        let Some(x) = self.columns.boundary_after(index) else { return };
        let label = format!("committed up to {index} on {}", short_name(&furthest.name));
        let pointer = format!("M{x:.1} {:.1}l5 9h-10z", self.y + 1.0);
        self.scene.backdrop.push(Shape::Path { class: "commit-point".to_owned(), data: pointer });
        self.scene.backdrop.push(Shape::text(
            "trailing commit-point",
            x - 10.0,
            self.y + 7.0,
            label,
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use shardlab_lab_raft::view::view_model::{self, RaftRole};
    use shardlab_ui::picture::cluster_nodes;
    use shardlab_ui::player::session::Session;
    use wasm_bindgen_test::wasm_bindgen_test;

    const PHONE: Size = Size { width: 374.0, height: 360.0 };
    const ISOLATED_WRITE: &str = "at 1s c1: put x 1\nat 2s partition leader c1\nat 2s c1: put x 2";

    fn final_scene(statements: &str, edit: fn(&mut ReplicaView)) -> Scene {
        let mut session = Session::open(LABS, &format!("raft 3 nodes\nend 5s\n{statements}\n"));
        session.seek(session.end());
        let (snapshot, mut replicas) = (session.snapshot(), view_model::replicas(&session));
        replicas.iter_mut().for_each(edit);
        let group = Group {
            cluster: 0,
            snapshot: &snapshot,
            replicas: &replicas,
            clients: &view_model::clients(&session),
            nodes: &cluster_nodes(&session, &snapshot, 0),
            crashed_leader: None,
            highlights: &[],
            selection: &[],
        };
        Scene::new(&group, PHONE)
    }

    fn diverges(log: &LogRow) -> bool {
        log.cells.iter().any(|cell| cell.state.differs)
    }

    fn shows_wall(scene: &Scene) -> bool {
        let is_wall =
            |shape: &Shape| matches!(shape, Shape::Path { class, .. } if class == "partition-wall");
        scene.backdrop.iter().any(is_wall)
    }

    #[wasm_bindgen_test]
    fn isolated_leader_is_drawn_on_its_clients_side() {
        let scene = final_scene(ISOLATED_WRITE, |_| {});
        assert!(shows_wall(&scene) && scene.nodes[0].node.is_client);
        assert_eq!(Vec::from_iter(scene.logs.iter().map(diverges)), [true, false, false]);
    }

    #[wasm_bindgen_test]
    fn partial_partition_has_no_wall() {
        let scene = final_scene("at 2s partition n1 | n2", |_| {});
        assert!(scene.nodes.iter().any(|card| card.node.is_cut_off) && !shows_wall(&scene));
    }

    #[wasm_bindgen_test]
    fn divergence_stays_in_view_after_it_leaves_the_leaders_tail() {
        let traffic = "traffic web: 50/s, 100% put, keys uniform of 10, 4 clients";
        let scene = final_scene(&format!("{traffic}\n{ISOLATED_WRITE}"), |_| {});
        let cells = || scene.logs.iter().flat_map(|log| &log.cells);
        let stranded = cells().find(|cell| cell.state.differs).expect("an entry is stranded");
        assert!(cells().any(|cell| cell.index > stranded.index + 64));
    }

    #[wasm_bindgen_test]
    fn no_entry_differs_from_the_leader_while_there_is_none() {
        let scene = final_scene(ISOLATED_WRITE, |replica| replica.role = Some(RaftRole::Follower));
        assert_eq!(Vec::from_iter(scene.logs.iter().map(diverges)), [false; 3]);
    }

    #[wasm_bindgen_test]
    fn stranded_clients_keep_an_arrow_to_the_replica_on_their_side() {
        let is_client_arrow = |shape: &Shape| matches!(shape, Shape::Path { class, .. } if class.trim() == "raft-link");
        for millis in [2000, 2100, 2200] {
            let traffic = "traffic web: 50/s, 100% put, 2 clients";
            let statements = format!("{traffic}\nat {millis}ms partition leader web1 web2");
            assert!(final_scene(&statements, |_| {}).backdrop.iter().any(is_client_arrow));
        }
    }

    #[wasm_bindgen_test]
    fn votes_are_not_listed_once_a_voter_may_have_forgotten_its_own() {
        let lists_votes = |scene: Scene| {
            let mut shapes = scene.nodes.iter().flat_map(|card| &card.shapes);
            shapes.any(
                |shape| matches!(shape, Shape::Text { content, .. } if content.contains("votes")),
            )
        };
        let campaign = "at 100ms campaign n1";
        assert!(lists_votes(final_scene(campaign, |_| {})));
        let later_term =
            final_scene(campaign, |replica| replica.term += u32::from(replica.name == "n3"));
        assert!(!lists_votes(later_term));
    }

    #[wasm_bindgen_test]
    fn commit_label_names_its_replica() {
        let scene = final_scene("at 100ms campaign n1", |_| {});
        let expected = "committed up to 1 on n1";
        let is_label =
            |shape: &Shape| matches!(shape, Shape::Text { content, .. } if content == expected);
        assert!(scene.backdrop.iter().any(is_label));
    }
}
