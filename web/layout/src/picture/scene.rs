//! Turns a cluster model into positioned, labelled shapes, which `web/ui` renders as they are.
//!
//! [`Scene::new`] puts the front nodes at the top, leaves a gap for the ribbons, and fits the matrix
//! into the rest. It then adds a card for each replica, or a cell if the grid has no room for text.
//! The parent module defines these terms.

use crate::palette::hue_class;
use std::collections::BTreeMap;

use super::card::{Replica, Role};
use super::columns::arrowhead;
use super::front::Front;
use super::grid::{Demand, Grid, ZONE_LABEL_HEIGHT};
use super::headline::{self, Headline};
use super::model::{ClusterModel, Emphasis, Node, Tone, Transfer};
use super::route::{Port, Route};
use super::shape::{Shape, inset, push_rect};
use super::{MARGIN, machine, ribbon, row};
use crate::point::{Point, Rect, Size};

/// The least height of a row that can serve as a button (WCAG 2.2, criterion 2.5.8).
const MIN_TARGET_SIZE: f64 = 24.0;

/// The room for a picture.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Bounds {
    pub size: Size,
    /// Whether the picture should use all of the height, instead of treating it as a limit.
    pub fills_height: bool,
}

/// Everything in a cluster picture except single messages, from back to front.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Scene {
    pub width: f64,
    pub height: f64,
    /// Zones, and labels that belong to no row or node.
    pub backdrop: Vec<Shape>,
    pub ribbons: Vec<Shape>,
    /// Empty in a grid of cells.
    pub rows: Vec<Row>,
    pub nodes: Vec<NodeBox>,
    /// Path data of the replicas that are too small to label, combined by their CSS classes.
    pub cells: BTreeMap<String, String>,
    /// The cells to outline, since their shard is evidence and has no row of its own.
    pub evidence_cells: Vec<Rect>,
    pub streams: Vec<Stream>,
    /// Whether the rows are too low to be buttons, so that a menu must select shards.
    pub is_dense: bool,
}

/// The band and label of a shard.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Row {
    /// The names that scenarios use, such as `s0` and `g1`.
    pub shard: String,
    pub group: String,
    pub class: String,
    /// The tooltip.
    pub description: String,
    pub shapes: Vec<Shape>,
}

/// The box of a front node or the column of a machine.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NodeBox {
    pub node: Node,
    pub port: Port,
    pub role: &'static str,
    /// A lab's own name for the node's state, such as `candidate`, for style sheets and tests.
    pub state: Option<&'static str>,
    pub led_shards: Vec<String>,
    /// The tooltip.
    pub description: String,
    /// False for all machines but the first in a grid of cells. Arrow keys reach the others.
    pub is_tab_stop: bool,
    pub shapes: Vec<Shape>,
    pub cards: Vec<Card>,
}

impl NodeBox {
    /// An empty outline, with a fence if the node is cut off.
    pub(crate) fn new(node: &Node, role: &'static str, port: Port, radius: f64) -> Self {
        let mut shapes = vec![Shape::rect("picture-box", port.frame, radius)];
        if node.is_cut_off {
            shapes.push(Shape::rect("picture-fence", inset(port.frame, -2.0, -2.0), radius + 2.0));
        }
        let description = format!("{}, {role}", node.title());
        Self {
            node: node.clone(),
            port,
            role,
            description,
            is_tab_stop: true,
            shapes,
            ..Self::default()
        }
    }

    /// Adds a clause to the tooltip, unless the tooltip already has it.
    pub(super) fn describe(&mut self, clause: &str) {
        if !clause.is_empty() && !self.description.split(", ").any(|known| known == clause) {
            self.description.extend([", ", clause]);
        }
    }
}

/// A labelled replica of a shard.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Card {
    pub shard: String,
    pub class: String,
    /// The tooltip.
    pub description: String,
    pub shapes: Vec<Shape>,
}

/// The line along which copied data travels.
#[derive(Clone, Debug, PartialEq)]
pub struct Stream {
    /// The IDs of the source and the target.
    pub ends: [u32; 2],
    pub route: Route,
    pub label: String,
    pub is_flowing: bool,
}

impl Scene {
    /// Drops detail as needed to stay within `bounds`.
    #[must_use]
    pub fn new(model: &ClusterModel, nodes: &[Node], bounds: Bounds, emphasis: &Emphasis) -> Self {
        let Size { width, height } = bounds.size;
        let top = headline::height(bounds.size, model.shards.len());
        let front = Front::new(model, nodes, width, top);
        let mut machines: Vec<&Node> = nodes.iter().filter(|node| model.is_machine(node)).collect();
        machine::sort(&mut machines, model);

        let demand = demand(model, &machines, bounds.fills_height);
        let ribbon_height = (height * 0.13).min(width * 0.1) - top * 0.45;
        let y = front.bottom + ribbon_height.clamp(24.0, 80.0).floor();
        let area = Rect { x: MARGIN, y, width: width - 2.0 * MARGIN, height: height - y };
        let grid = Grid::fit(&demand, area);
        let footer_height = if demand.has_zones { ZONE_LABEL_HEIGHT } else { 0.0 };
        let mut scene = Self {
            width,
            height: (y + grid.frame.height + footer_height + MARGIN).round(),
            is_dense: !grid.has_cards || grid.row(0).height < MIN_TARGET_SIZE,
            ..Self::default()
        };
        let selected_shard = emphasis.selected_shard.as_deref();
        let selected = selected_shard.and_then(|name| model.shard(name)).map(|shard| shard.id);
        Matrix { model, machines, grid, selected, emphasis }.draw(&mut scene);

        let headline = Headline::new(model, nodes, emphasis);
        scene.backdrop.extend(headline.shapes(Size { width, height: top }));
        scene.backdrop.extend(front.controller_status);
        scene.nodes.splice(0..0, front.nodes);
        scene.ribbons = ribbon::ribbons(model, &scene.nodes);
        let transfers = model.transfers.iter();
        scene.streams.extend(transfers.filter_map(|transfer| job_stream(transfer, &scene.nodes)));
        scene
    }
}

fn demand(model: &ClusterModel, machines: &[&Node], fills_height: bool) -> Demand {
    let owners = model.shards.iter().filter_map(|shard| model.owner(shard));
    Demand {
        machines: machines.len(),
        shards: model.shards.len(),
        replicas: owners.map(|group| group.members.len()).sum(),
        details: model.shards.iter().map(|shard| shard.details.len()).max().unwrap_or(0),
        has_load: machines.iter().any(|machine| machine.load.is_some()),
        has_zones: machines.iter().any(|machine| !machine.zone.is_empty()),
        fills_height,
    }
}

fn job_stream(transfer: &Transfer, nodes: &[NodeBox]) -> Option<Stream> {
    let find = |name: &str| nodes.iter().find(|node_box| node_box.node.name == name);
    let (from, to) = (find(&transfer.from)?, find(&transfer.to)?);
    Some(Stream {
        ends: [from.node.id, to.node.id],
        route: Route::between(from.port, to.port),
        label: transfer.label.clone(),
        is_flowing: !from.node.is_down && !to.node.is_down,
    })
}

/// The machines and shards, with their positions.
struct Matrix<'m> {
    model: &'m ClusterModel,
    /// In the order of the columns.
    machines: Vec<&'m Node>,
    grid: Grid,
    /// The ID of the selected shard.
    selected: Option<usize>,
    emphasis: &'m Emphasis,
}

impl Matrix<'_> {
    /// The scene must have no nodes yet, so that a column's index is also that of its node.
    fn draw(&self, scene: &mut Scene) {
        let Self { model, machines, grid, .. } = self;
        scene.backdrop = machine::zones(machines, grid);
        scene.backdrop.extend(self.legend());
        if model.shards.is_empty() {
            let band = grid.row(0);
            scene.backdrop.push(Shape::text("faint", band.x, band.center().y, "Starting…"));
        }
        if !grid.has_cards {
            scene.backdrop.extend(row::axis(&model.shards, grid));
        }
        for (index, node) in machines.iter().enumerate() {
            let column = machine::column(model, node, grid.column(index));
            scene.nodes.push(NodeBox { is_tab_stop: grid.has_cards || index == 0, ..column });
        }
        for index in 0..model.shards.len() {
            self.draw_shard(index, scene);
        }
    }

    fn draw_shard(&self, index: usize, scene: &mut Scene) {
        let Self { model, machines, grid, selected, emphasis } = self;
        let shard = &model.shards[index];
        let status = row::status(model, shard, machines);
        let remark = status.as_ref().and_then(|status| row::overflow(status, grid));
        if grid.has_cards {
            scene.rows.push(row::row(model, index, status.as_ref(), grid));
        }
        for (column, node) in machines.iter().enumerate() {
            let Some(mut replica) = Replica::find(model, shard, node) else { continue };
            replica.was_leader = emphasis.old_leaders.get(&shard.id) == Some(&node.id);
            // A successor that has had an outage of its own must not appear to succeed itself.
            replica.has_taken_over =
                !replica.was_leader && emphasis.new_leaders.get(&shard.id) == Some(&node.id);
            let frame = grid.replica(column, index);
            if replica.role == Role::Incoming {
                scene.streams.extend(self.migration_stream(index, column));
            }
            if grid.has_cards {
                if replica.has_taken_over && replica.role == Role::Leader {
                    scene.backdrop.extend(self.takeover_arrow(index, frame).into_iter().flatten());
                }
                scene.nodes[column].cards.push(replica.card(frame, remark));
                continue;
            }
            if emphasis.evidence.contains(&shard.id) {
                scene.evidence_cells.push(frame);
            }
            // A cell has no label, so a state that needs attention replaces the shard's color.
            let tone = status.iter().chain(&shard.details).map(|note| note.tone).max();
            let color = match tone.unwrap_or_default() {
                _ if *selected == Some(shard.id) => "selected".to_owned(),
                Tone::Neutral => hue_class(shard.id),
                tone => tone.class().to_owned(),
            };
            let class = format!("picture-cells {} {color}", replica.role.name());
            push_rect(scene.cells.entry(class).or_default(), frame);
        }
    }

    /// An arrow from the shard's former leader to the card of its successor, below their row.
    fn takeover_arrow(&self, index: usize, card: Rect) -> Option<[Shape; 2]> {
        let old_leader = *self.emphasis.old_leaders.get(&self.model.shards[index].id)?;
        let source = self.machines.iter().position(|node| node.id == old_leader)?;
        let (from, to) = (self.grid.column(source).center().x, card.center().x);
        let (y, depth) = (card.y + card.height, (self.grid.row_pitch - card.height) * 0.72);
        let data = format!("M{from:.1} {y:.1}v{depth:.1}H{to:.1}V{:.1}", y + 4.0);
        let line = Shape::Path { class: "picture-succession".to_owned(), data };
        let head = arrowhead("picture-succession-head", Point::new(to, y), -6.0);
        (depth >= 7.0).then_some([line, head])
    }

    /// A line from the shard's leader to its copy in column `target`, below the cards between them.
    fn migration_stream(&self, index: usize, target: usize) -> Option<Stream> {
        let shard = &self.model.shards[index];
        let sender = self.model.owner(shard)?.representative()?;
        let source = self.machines.iter().position(|node| node.name == *sender)?;
        let [from, to] = [source, target].map(|column| self.grid.replica(column, index));
        let bottom = |card: Rect| Point::new(card.center().x, card.y + card.height);
        Some(Stream {
            ends: [source, target].map(|column| self.machines[column].id),
            route: Route::arch(bottom(from), bottom(to), (self.grid.row_pitch - from.height) * 0.8),
            label: String::new(),
            is_flowing: shard.incoming.as_ref()?.is_flowing && !self.machines[source].is_down,
        })
    }

    /// Explains the two styles of replica in the empty corner, unless the cards name their roles.
    fn legend(&self) -> Vec<Shape> {
        let (grid, card) = (&self.grid, self.grid.replica(0, 0));
        let names_roles = grid.has_cards && card.width >= 54.0 && card.height >= 32.0;
        if names_roles || self.model.groups.iter().all(|group| group.members.len() <= 1) {
            return Vec::new();
        }
        let (x, bottom) = (grid.frame.x + 3.0, grid.frame.y + grid.header_height);
        let entry = |role: Role, y: f64| {
            let swatch = Rect { x, y: y - 4.5, width: 9.0, height: 9.0 };
            [
                Shape::rect(format!("picture-key {}", role.name()), swatch, 2.0),
                Shape::text("faint", x + 14.0, y, role.name()),
            ]
        };
        [entry(Role::Leader, bottom - 27.0), entry(Role::Follower, bottom - 11.0)].concat()
    }
}
