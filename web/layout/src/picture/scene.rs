//! Turns a cluster model into positioned, labelled shapes, which `web/ui` renders as they are.
//!
//! [`Scene::new`] puts the front nodes in rows at the top, groups the machines by zone, and lets
//! the [`Grid`] arrange them in the remaining area. It then adds a tile for each replica, or a dot
//! if the grid has no room for text. The parent module defines these terms.

use std::collections::BTreeMap;

use super::CHAR_WIDTH;
use super::grid::{Demand, Detail, Grid, HEADER_HEIGHT, MARGIN, front_rows};
use super::model::{ClusterModel, Group, Node, Note, Shard, Tone};
use super::route::Port;
use crate::point::{Rect, Size, format_px};
use crate::unit;

/// The number of colors that distinguish groups.
const HUE_COUNT: usize = 8;
const LOAD_BAR_HEIGHT: f64 = 3.0;
/// The least request rate that fills a load bar, so that one request does not look like a peak.
const MIN_FULL_LOAD: u64 = 20;

/// Everything in a cluster picture except the traffic.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Scene {
    pub width: f64,
    pub height: f64,
    /// Empty if the scenario declares no locations.
    pub zones: Vec<Zone>,
    pub nodes: Vec<NodeBox>,
    pub tiles: Vec<Tile>,
    /// Path data of the replicas that are too small to label, combined by style.
    pub dots: BTreeMap<ReplicaStyle, String>,
    /// Path data of all load bars.
    pub load_bars: String,
}

/// The labelled frame around the machines that share a region and rack.
#[derive(Clone, Debug, PartialEq)]
pub struct Zone {
    pub name: String,
    pub frame: Rect,
}

/// The box of a front node or machine.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NodeBox {
    pub node: Node,
    pub port: Port,
    pub role: &'static str,
    /// Whether the node leads several services of the same role.
    pub is_leader: bool,
    /// The node's fault, or else its status, role or groups.
    pub note: Note,
}

/// The part that a replica plays in its shard. Dots are drawn in the order of the variants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplicaRole {
    #[default]
    Follower,
    /// A copy that a migration is still filling.
    Incoming,
    Leader,
    /// The machine is down, whatever role the replica had.
    Offline,
}

impl ReplicaRole {
    /// The word in tooltips, which is also the CSS class.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Follower => "follower",
            Self::Incoming => "incoming",
            Self::Leader => "leader",
            Self::Offline => "offline",
        }
    }
}

/// Determines the CSS classes of a tile or dot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplicaStyle {
    /// One-based index into the node palette.
    pub hue: usize,
    pub role: ReplicaRole,
    pub tone: Tone,
    pub is_selected: bool,
}

/// A labelled replica of a shard.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Tile {
    pub key: TileKey,
    pub frame: Rect,
    pub style: ReplicaStyle,
    /// Whether this replica stands for its shard in the tab order.
    pub is_representative: bool,
    /// The shard's name, with a star if this replica leads others.
    pub heading: String,
    /// The request rate; empty on a follower or if it does not fit.
    pub load: String,
    pub details: Vec<Note>,
    /// The tooltip.
    pub description: String,
}

/// Identifies a tile across redraws, so that its DOM element keeps the keyboard focus.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TileKey {
    pub node: u32,
    pub group: String,
    pub shard: String,
    pub is_incoming: bool,
}

/// One group's copy of a shard.
#[derive(Clone, Copy)]
struct Replica<'m> {
    shard: &'m Shard,
    group: &'m Group,
}

/// A storage node with the groups that it belongs to and their shards.
struct Machine<'m> {
    node: &'m Node,
    groups: Vec<&'m str>,
    replicas: Vec<Replica<'m>>,
}

impl<'m> Machine<'m> {
    fn new(model: &'m ClusterModel, node: &'m Node) -> Self {
        let mut machine = Self { node, groups: Vec::new(), replicas: Vec::new() };
        for (index, group) in model.groups.iter().enumerate() {
            if group.members.contains(&node.name) {
                machine.groups.push(&group.name);
                let shards = model.shards.iter().filter(|shard| shard.group == index);
                machine.replicas.extend(shards.map(|shard| Replica { shard, group }));
            }
        }
        machine
    }

    fn leads(&self, group: &Group) -> bool {
        !self.node.is_down && group.leader.as_ref() == Some(&self.node.name)
    }

    /// The request rate of the shards that this machine leads.
    fn load(&self) -> u64 {
        let led = self.replicas.iter().filter(|replica| self.leads(replica.group));
        led.map(|replica| replica.shard.requests_per_second).sum()
    }

    fn style(&self, shard: &Shard, group: &Group, selected: Option<&str>) -> ReplicaStyle {
        let role = if self.node.is_down {
            ReplicaRole::Offline
        } else if shard.is_incoming {
            ReplicaRole::Incoming
        } else if self.leads(group) {
            ReplicaRole::Leader
        } else {
            ReplicaRole::Follower
        };
        // The replica takes its most severe tone. A group without a leader is waiting.
        let tones = shard.details.iter().map(|note| note.tone);
        let tone = tones.chain(group.leader.is_none().then_some(Tone::Waiting)).max();
        ReplicaStyle {
            hue: shard.group % HUE_COUNT + 1,
            role,
            tone: tone.unwrap_or_default(),
            is_selected: selected == Some(shard.name.as_str()),
        }
    }

    fn tile(&self, shard: &Shard, group: &Group, frame: Rect, style: ReplicaStyle) -> Tile {
        let star =
            if style.role == ReplicaRole::Leader && group.members.len() > 1 { "★" } else { "" };
        let leaderless = if group.leader.is_none() { ", no leader" } else { "" };
        let (name, node) = (&shard.name, &self.node.name);
        Tile {
            key: TileKey {
                node: self.node.id,
                group: group.name.clone(),
                shard: name.clone(),
                is_incoming: shard.is_incoming,
            },
            frame,
            style,
            is_representative: !shard.is_incoming && group.representative() == Some(node),
            heading: format!("{name}{star}"),
            description: format!(
                "{name} on {node}, {}{leaderless}: {}",
                style.role.name(),
                shard.summary()
            ),
            ..Tile::default()
        }
    }
}

impl Tile {
    /// Adds the text that only a tile at `Detail::Full` has room for.
    fn add_details(&mut self, shard: &Shard, group: &Group) {
        let max_chars = (self.frame.width - 6.0) / CHAR_WIDTH;
        let details = shard.details.iter().cloned();
        self.details = details
            .map(|note| Note::new(note.tone, unit::truncate(note.text, max_chars)))
            .collect();
        // The tile has no line to spare, so this notice replaces the first detail.
        let awaits_leader = group.leader.is_none() && self.style.role == ReplicaRole::Follower;
        if awaits_leader && let Some(line) = self.details.first_mut() {
            *line = Note::new(Tone::Waiting, "no leader".to_owned());
        }
        // The rate shares the heading's line. Only the leader shows it, so that it appears once.
        let load = format!("{}/s", shard.requests_per_second);
        let fits = (load.len() + self.heading.len()) as f64 <= max_chars;
        if self.style.role == ReplicaRole::Leader && shard.requests_per_second > 0 && fits {
            self.load = load;
        }
    }
}

impl Scene {
    /// Fills the width of `bounds`, and drops detail as needed to stay within its height.
    #[must_use]
    pub fn new(
        model: &ClusterModel,
        nodes: &[Node],
        bounds: Size,
        selected_shard: Option<&str>,
    ) -> Self {
        let Size { width, height: max_height } = bounds;
        let mut scene = Self { width, nodes: front_boxes(model, nodes, width), ..Self::default() };

        // All other nodes are machines. Zones appear in the order of their first nodes.
        let is_front = |node: &Node| scene.nodes.iter().any(|front| front.node.id == node.id);
        let storage = nodes.iter().filter(|node| !is_front(node));
        let mut machines: Vec<_> = storage.map(|node| Machine::new(model, node)).collect();
        machines
            .sort_by_key(|machine| nodes.iter().position(|node| node.zone == machine.node.zone));
        let zones: Vec<_> =
            machines.chunk_by(|left, right| left.node.zone == right.node.zone).collect();

        // Arrange the machines below the front nodes, leaving a gap for the messages.
        let demand = demand(model, &zones);
        let last_front = scene.nodes.last().map(|front| front.port.frame).unwrap_or_default();
        let gap = (max_height / 5.0).min(88.0).min(width / 7.0).floor();
        let y = last_front.y + last_front.height + gap;
        let area = Rect { x: MARGIN, y, width: width - 2.0 * MARGIN, height: max_height - y };
        let grid = Grid::fit(&demand, area);
        scene.height = grid.bottom.max(y) + MARGIN;
        let names = zones.iter().map(|zone| zone[0].node.zone.clone());
        let placed = names.zip(&grid.zones).map(|(name, &frame)| Zone { name, frame });
        scene.zones = placed.filter(|zone| !zone.name.is_empty()).collect();
        // Dots are too small for load bars, so each machine then gets one for its total.
        let peak_load = match grid.detail {
            Detail::Dots => machines.iter().map(Machine::load).max(),
            _ => model.shards.iter().map(|shard| shard.requests_per_second).max(),
        };
        let full_load = peak_load.unwrap_or(0).max(MIN_FULL_LOAD) as f64;
        for (machine, &frame) in machines.iter().zip(&grid.machines) {
            scene.nodes.push(machine_box(model, machine, frame));
            scene.add_replicas(machine, frame, &grid, full_load, selected_shard);
        }
        scene
    }

    /// `full_load` is the request rate that fills a load bar.
    fn add_replicas(
        &mut self,
        machine: &Machine<'_>,
        frame: Rect,
        grid: &Grid,
        full_load: f64,
        selected: Option<&str>,
    ) {
        if grid.detail == Detail::Dots {
            self.add_load_bar(
                Rect { height: HEADER_HEIGHT, ..frame },
                machine.load() as f64 / full_load,
            );
        }
        for (index, &Replica { shard, group }) in machine.replicas.iter().enumerate() {
            let (frame, style) = (grid.tile(frame, index), machine.style(shard, group, selected));
            if grid.detail == Detail::Dots {
                push_rect(self.dots.entry(style).or_default(), frame);
                continue;
            }
            let mut tile = machine.tile(shard, group, frame, style);
            if grid.detail == Detail::Full {
                tile.add_details(shard, group);
            }
            if style.role == ReplicaRole::Leader {
                self.add_load_bar(frame, shard.requests_per_second as f64 / full_load);
            }
            self.tiles.push(tile);
        }
    }

    /// Draws a bar along the bottom of `frame`.
    fn add_load_bar(&mut self, frame: Rect, fraction: f64) {
        if fraction > 0.0 {
            let (x, y) = (frame.x + 5.0, frame.y + frame.height - LOAD_BAR_HEIGHT - 2.0);
            let width = (frame.width - 10.0) * fraction;
            push_rect(&mut self.load_bars, Rect { x, y, width, height: LOAD_BAR_HEIGHT });
        }
    }
}

fn push_rect(path: &mut String, rect: Rect) {
    let [x, y, width, height] = [rect.x, rect.y, rect.width, rect.height].map(format_px);
    path.extend(["M", &x, " ", &y, "h", &width, "v", &height, "h-", &width, "z"]);
}

fn demand(model: &ClusterModel, zones: &[&[Machine<'_>]]) -> Demand {
    let tile_counts = || zones.iter().copied().flatten().map(|machine| machine.replicas.len());
    Demand {
        zones: zones.iter().map(|zone| zone.len()).collect(),
        has_zone_frames: zones.iter().any(|zone| !zone[0].node.zone.is_empty()),
        max_tiles_per_machine: tile_counts().max().unwrap_or(0),
        tile_count: tile_counts().sum(),
        detail_lines: model.shards.iter().map(|shard| shard.details.len()).max().unwrap_or(0),
        detail_chars: model.detail_chars,
    }
}

/// The node's most severe fault, if it has any.
fn fault_note(node: &Node) -> Option<Note> {
    if node.is_down {
        Some(Note::new(Tone::Fault, "down".to_owned()))
    } else if node.is_cut_off {
        Some(Note::new(Tone::Fault, "cut off".to_owned()))
    } else {
        node.warning.clone().map(|text| Note::new(Tone::Waiting, text))
    }
}

/// The boxes of the clients, followed by those of the services.
fn front_boxes(model: &ClusterModel, nodes: &[Node], width: f64) -> Vec<NodeBox> {
    let clients = nodes.iter().filter(|node| node.is_client);
    let mut boxes: Vec<NodeBox> =
        clients.map(|node| front_box(node, "client", /* status */ None)).collect();
    for service in &model.services {
        if let Some(node) = nodes.iter().find(|node| node.name == service.node) {
            boxes.push(NodeBox {
                is_leader: service.is_leader,
                ..front_box(node, service.role, service.status.clone())
            });
        }
    }
    let roles: Vec<&str> = boxes.iter().map(|front| front.role).collect();
    let statuses = model.services.iter().filter_map(|service| service.status.as_ref());
    let status_chars = statuses.map(|status| status.text.len()).max().unwrap_or(0);
    for (front, frame) in boxes.iter_mut().zip(front_rows(&roles, status_chars, width)) {
        front.port = Port { frame, is_front: true };
        // A service without peers has nobody to lead.
        let has_peers = roles.iter().filter(|role| **role == front.role).count() > 1;
        front.is_leader &= has_peers;
    }
    boxes
}

/// A box that has no position yet.
fn front_box(node: &Node, role: &'static str, status: Option<Note>) -> NodeBox {
    // A name such as `gateway2` already tells the role.
    let caption = if node.name.contains(role) { node.zone.as_str() } else { role };
    let note = fault_note(node).or(status).unwrap_or(Note::new(Tone::Neutral, caption.to_owned()));
    NodeBox { node: node.clone(), role, note, ..NodeBox::default() }
}

fn machine_box(model: &ClusterModel, machine: &Machine<'_>, frame: Rect) -> NodeBox {
    let note = if model.draining_nodes.contains(&machine.node.name) {
        Note::new(Tone::Waiting, "drain".to_owned())
    } else {
        Note::new(Tone::Neutral, machine.groups.join(" "))
    };
    NodeBox {
        node: machine.node.clone(),
        port: Port { frame, is_front: false },
        role: "machine",
        is_leader: false,
        note: fault_note(machine.node).unwrap_or(note),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One group on three machines, of which the first is down and the second leads.
    fn scene(shard_count: usize) -> Scene {
        let node = |id| Node { id, name: format!("n{id}"), is_down: id == 1, ..Node::default() };
        let nodes = [1, 2, 3].map(node);
        let members = nodes.iter().map(|node| node.name.clone()).collect();
        let shard = |index| Shard { name: format!("s{index}"), ..Shard::default() };
        let model = ClusterModel {
            groups: vec![Group { name: "g1".into(), members, leader: Some("n2".into()) }],
            shards: (0..shard_count).map(shard).collect(),
            ..ClusterModel::default()
        };
        Scene::new(&model, &nodes, Size { width: 700.0, height: 300.0 }, None)
    }

    #[test]
    fn each_member_shows_its_replica() {
        let roles: Vec<_> = scene(1).tiles.iter().map(|tile| tile.style.role.name()).collect();
        assert_eq!(roles, ["offline", "leader", "follower"]);
    }

    #[test]
    fn many_replicas_share_a_few_paths() {
        let Scene { tiles, dots, .. } = scene(256);
        assert_eq!((tiles.len(), dots.len()), (0, 3));
        assert!(dots.values().all(|path| path.matches('M').count() == 256));
    }
}
