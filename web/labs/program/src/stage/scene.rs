//! Lays out the picture of a cluster, without touching the page. Lengths are in pixels.
//!
//! ```text
//!          (c1)  (c2)  [oracle]          clients and services
//!
//!    [n1 ★] [n2] [n3]  [n4] [n5 ★] [n6]  nodes
//!    ──── Group g1 ──  ──── Group g2 ──
//!    n4 halted: TypeError: …             notes on halts and partitions
//! ```
//!
//! Nodes that do not fit side by side continue in further rows, with whole groups in each. If the
//! rows then do not fit the height, the picture is scaled down. The cards never shrink while a run
//! plays, so the picture holds still although the nodes show more or fewer variables.

use shardlab_lab_program::system::config::ProgramRole as Role;
use shardlab_lab_program::view::view_model::MemberView;
use shardlab_layout::picture::columns::{PILL_HEIGHT, columns, wrap};
use shardlab_layout::picture::model::Node;
use shardlab_layout::picture::scene::Scene;
use shardlab_layout::picture::shape::{Shape, first_fitting, shortened};
use shardlab_layout::point::{Rect, Size};

use super::card::{self, HEADER_HEIGHT, LINE_HEIGHT, MIN_LISTING_WIDTH};

const MARGIN: f64 = 10.0;
const MIN_NODE_PITCH: f64 = 56.0;
/// More clients than fit at this pitch share one pill.
const MIN_FRONT_PITCH: f64 = 62.0;
const MIN_CARD_HEIGHT: f64 = HEADER_HEIGHT + LINE_HEIGHT + 3.0;
/// The inspector lists the variables that do not fit on a card.
const MAX_CARD_LINES: usize = 7;
/// The room above a row for the messages between its nodes.
const ARCH_HEIGHT: f64 = 36.0;
/// The further room that the clients' messages get, if the frame has it.
const MAX_EXTRA_GAP: f64 = 110.0;
const GROUP_LABEL_HEIGHT: f64 = 22.0;
const NOTE_LINES: usize = 3;
/// The width of bold text relative to that of ordinary text.
const BOLD_SCALE: f64 = 1.12;

/// Everything that the picture of one cluster depends on.
#[derive(PartialEq)]
pub(super) struct Cluster {
    /// `None` if the scenario has no other cluster.
    pub(super) name: Option<String>,
    pub(super) members: Vec<MemberView>,
    /// The members' faults. Clients in the same state are folded into one entry.
    pub(super) nodes: Vec<Node>,
    /// A sentence for each network partition.
    pub(super) partitions: Vec<String>,
    /// The most lines that a node has had to show so far.
    pub(super) card_lines: usize,
}

/// A member with its faults.
struct Member<'c> {
    view: &'c MemberView,
    node: Node,
}

impl Cluster {
    /// The members of one role. Each client is listed by itself, unless `folds_clients`.
    fn members_of(&self, role: Role, folds_clients: bool) -> Vec<Member<'_>> {
        let views = self.members.iter().filter(|view| view.role == role);
        let members = views.filter_map(|view| {
            let shared = self.nodes.iter().find(|node| node.ids().any(|id| id == view.id.0))?;
            if folds_clients {
                return (shared.id == view.id.0).then(|| Member { view, node: shared.clone() });
            }
            let (id, name) = (view.id.0, view.name.clone());
            Some(Member {
                view,
                node: Node { id, name, folded_clients: Vec::new(), ..shared.clone() },
            })
        });
        members.collect()
    }

    /// The clients and the services.
    fn front_row(&self, width: f64) -> Vec<Member<'_>> {
        let count = self.members.iter().filter(|member| member.role != Role::Node).count();
        let folds_clients = count as f64 * MIN_FRONT_PITCH > width;
        let mut row = self.members_of(Role::Client, folds_clients);
        row.extend(self.members_of(Role::Service, /* folds_clients */ false));
        row
    }

    /// Members that halted for the same reason share a sentence, since they usually run the same code.
    fn notes(&self) -> Vec<String> {
        let mut halts: Vec<(&str, Vec<&str>)> = Vec::new();
        for member in &self.members {
            let Some(reason) = member.halt.as_deref() else { continue };
            match halts.iter_mut().find(|(known, _)| *known == reason) {
                Some((_, names)) => names.push(&member.name),
                None => halts.push((reason, vec![&member.name])),
            }
        }
        let sentences = halts.into_iter().map(|(reason, names)| match &names[..] {
            [first, _, _, _, ..] => {
                format!("{first} and {} more halted: {reason}.", names.len() - 1)
            }
            _ => format!("{} halted: {reason}.", names.join(", ")),
        });
        sentences.chain(self.partitions.iter().cloned()).collect()
    }
}

/// A scene, and the factor from its coordinates to those of the stage.
#[derive(PartialEq)]
pub(super) struct ScaledScene {
    pub(super) scene: Scene,
    pub(super) scale: f64,
}

impl ScaledScene {
    pub(super) fn new(cluster: &Cluster, size: Size) -> Self {
        let nodes = cluster.members_of(Role::Node, /* folds_clients */ false);
        let grid = Grid::fit(cluster, &nodes, size);
        let mut scene = Scene { width: grid.area.width + 2.0 * MARGIN, ..Scene::default() };
        if let Some(name) = &cluster.name {
            scene.backdrop.push(Shape::text("heading", MARGIN, MARGIN + 4.0, name));
        }
        add_front_row(&mut scene, &cluster.front_row(grid.area.width), grid.area);
        let mut y = grid.area.y + grid.front_height;
        for row in nodes.chunks(grid.nodes_per_row) {
            y += ARCH_HEIGHT;
            add_node_row(&mut scene, row, Rect { y, height: grid.card_height, ..grid.area }, &grid);
            y += grid.card_height + grid.label_height;
        }
        scene.backdrop.extend(note_lines(&cluster.notes(), Rect { y: y + 6.0, ..grid.area }));
        Self { scene, scale: grid.scale }
    }
}

/// The sizes that the rows share.
struct Grid {
    scale: f64,
    /// Begins at the top row. Its height has no meaning.
    area: Rect,
    /// The top row with the gap below it; zero without clients and services.
    front_height: f64,
    nodes_per_row: usize,
    card_height: f64,
    /// Zero unless there are several groups to tell apart.
    label_height: f64,
}

impl Grid {
    fn fit(cluster: &Cluster, nodes: &[Member<'_>], size: Size) -> Self {
        let first_group = nodes.first().and_then(|member| member.view.group);
        let group_size = nodes.iter().filter(|member| member.view.group == first_group).count();
        let capacity = ((size.width - 2.0 * MARGIN) / MIN_NODE_PITCH) as usize;
        let nodes_per_row = nodes_per_row(nodes.len(), group_size, capacity);
        let rows = nodes.len().div_ceil(nodes_per_row).max(1) as f64;
        let label_height = if group_size < nodes.len() { GROUP_LABEL_HEIGHT } else { 0.0 };
        let has_front = nodes.len() < cluster.members.len();
        let min_front_height = if has_front { HEADER_HEIGHT + 16.0 } else { 0.0 };
        let top = if cluster.name.is_some() { MARGIN + LINE_HEIGHT } else { MARGIN };
        let rows_height = rows * (ARCH_HEIGHT + MIN_CARD_HEIGHT + label_height);
        let min_height =
            top + min_front_height + rows_height + NOTE_LINES as f64 * LINE_HEIGHT + 8.0;
        // A picture would look sparse on a large monitor at its normal size.
        let zoom = (size.width / 900.0).min(size.height / 480.0).clamp(1.0, 1.6);
        let scale = zoom.min(size.height / min_height).max(0.01);

        // The spare height goes to the variables and to the messages, and the rest is a margin.
        let spare = (size.height / scale - min_height).max(0.0);
        let extra_gap = if has_front { (spare * 0.4).min(MAX_EXTRA_GAP) } else { 0.0 };
        let area = Rect { x: MARGIN, width: size.width / scale - 2.0 * MARGIN, ..Rect::default() };
        let lists_variables = columns(area, nodes_per_row)[0].width >= MIN_LISTING_WIDTH;
        let max_lines = if lists_variables { MAX_CARD_LINES } else { 1 };
        let extra_lines = cluster.card_lines.clamp(1, max_lines) - 1;
        let extra_height = ((spare - extra_gap) / rows).min(extra_lines as f64 * LINE_HEIGHT);
        let y = (top + (spare - extra_gap - rows * extra_height) / 2.0).round();
        Self {
            scale,
            area: Rect { y, ..area },
            front_height: (min_front_height + extra_gap).floor(),
            nodes_per_row,
            card_height: (MIN_CARD_HEIGHT + extra_height).floor(),
            label_height,
        }
    }
}

/// Fills the rows evenly with at most `capacity` nodes each, and divides no group that fits in one.
fn nodes_per_row(count: usize, group_size: usize, capacity: usize) -> usize {
    let unit = if (1..=capacity).contains(&group_size) { group_size } else { 1 };
    let units = count.div_ceil(unit).max(1);
    let rows = units.div_ceil((capacity / unit).max(1));
    units.div_ceil(rows) * unit
}

fn add_front_row(scene: &mut Scene, row: &[Member<'_>], area: Rect) {
    // Boxes as wide as a node's card would draw the eye away from the nodes.
    let width = area.width.min(row.len() as f64 * 140.0);
    let area = Rect { x: area.center().x - width / 2.0, width, height: HEADER_HEIGHT, ..area };
    for (Member { view, node }, frame) in row.iter().zip(columns(area, row.len())) {
        let pill = Rect { y: frame.y + HEADER_HEIGHT - PILL_HEIGHT, height: PILL_HEIGHT, ..frame };
        scene.nodes.push(match view.role {
            Role::Client => card::client_box(node, view, pill),
            Role::Service | Role::Node => card::service_box(node, view, frame),
        });
    }
}

fn add_node_row(scene: &mut Scene, row: &[Member<'_>], area: Rect, grid: &Grid) {
    let placed = Vec::from_iter(row.iter().zip(columns(area, grid.nodes_per_row)));
    for (Member { view, node }, frame) in &placed {
        scene.nodes.push(card::node_box(node, view, *frame));
    }
    if grid.label_height == 0.0 {
        return;
    }
    for group in placed.chunk_by(|(left, _), (right, _)| left.view.group == right.view.group) {
        let ((member, first), (_, last)) = (group[0], group[group.len() - 1]);
        let Some(index) = member.view.group else { continue };
        let (width, y) = (last.x + last.width - first.x, first.y + first.height + 4.0);
        let band = Rect { x: first.x, y, width, height: GROUP_LABEL_HEIGHT - 4.0 };
        let name = format!("g{}", index + 1);
        let label = first_fitting(&[&format!("Raft group {name}"), &name], width / BOLD_SCALE);
        scene.backdrop.push(Shape::rect("picture-zone", band, 5.0));
        scene.backdrop.push(Shape::text(
            "centered strong",
            band.center().x,
            band.center().y,
            label,
        ));
    }
}

/// The notes, of which the last line ends in an ellipsis if they do not all fit.
fn note_lines(notes: &[String], area: Rect) -> Vec<Shape> {
    let width = area.width / BOLD_SCALE;
    let mut lines = Vec::from_iter(notes.iter().flat_map(|note| wrap(note, width)));
    if lines.len() > NOTE_LINES {
        lines.truncate(NOTE_LINES);
        lines[NOTE_LINES - 1].push_str(" …");
    }
    let shapes = lines.iter().enumerate().map(|(row, line)| {
        let y = area.y + (row as f64 + 0.5) * LINE_HEIGHT;
        Shape::text("centered fault", area.center().x, y, shortened(line, width))
    });
    shapes.collect()
}

#[cfg(test)]
mod tests {
    use super::nodes_per_row;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn rows_are_even_and_hold_whole_groups() {
        assert_eq!(nodes_per_row(9, 3, 12), 9);
        assert_eq!(nodes_per_row(12, 3, 10), 6);
        assert_eq!(nodes_per_row(7, 7, 6), 4);
        assert_eq!(nodes_per_row(0, 0, 0), 1);
    }
}
