//! Turns a cluster model into positioned, labelled shapes.

use std::collections::BTreeMap;

use super::CHAR_WIDTH;
use super::grid::{Demand, Detail, Grid, HEADER_HEIGHT, MARGIN, front_rows};
use super::model::{ClusterModel, Group, Node, Shard, Tone};
use super::route::Port;
use crate::point::{Rect, format_px};
use crate::unit;

const HUE_COUNT: usize = 8;
const LOAD_BAR_HEIGHT: f64 = 3.0;
/// The least request rate that fills a load bar, so that a single request does not look like a peak.
const MIN_FULL_LOAD: u64 = 20;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Scene {
    pub width: f64,
    pub height: f64,
    pub zones: Vec<(String, Rect)>,
    pub nodes: Vec<NodeBox>,
    pub tiles: Vec<Tile>,
    /// Path data of the replicas that are too small to label, combined by style.
    pub dots: BTreeMap<ReplicaStyle, String>,
    /// Path data of all load bars.
    pub load_bars: String,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct NodeBox {
    pub node: Node,
    pub port: Port,
    pub role: &'static str,
    pub is_leader: bool,
    /// The node's fault, or else its role or groups.
    pub note: (Tone, String),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplicaStyle {
    /// One-based index into the node palette.
    pub hue: usize,
    /// `leader`, `follower`, `incoming` or `offline`.
    pub role: &'static str,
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
    pub heading: String,
    pub load: String,
    pub details: Vec<(Tone, String)>,
    pub description: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TileKey {
    pub node: u32,
    pub group: String,
    pub shard: String,
    pub is_incoming: bool,
}

struct Machine<'m> {
    node: &'m Node,
    groups: Vec<&'m str>,
    replicas: Vec<(&'m Shard, &'m Group)>,
}

impl<'m> Machine<'m> {
    fn new(model: &'m ClusterModel, node: &'m Node) -> Self {
        let mut machine = Self { node, groups: Vec::new(), replicas: Vec::new() };
        for (index, group) in model.groups.iter().enumerate() {
            if group.members.contains(&node.name) {
                machine.groups.push(&group.name);
                let shards = model.shards.iter().filter(|it| it.group == index);
                machine.replicas.extend(shards.map(|shard| (shard, group)));
            }
        }
        machine
    }

    fn leads(&self, group: &Group) -> bool {
        !self.node.is_down && group.leader.as_ref() == Some(&self.node.name)
    }

    fn load(&self) -> u64 {
        let led = self.replicas.iter().filter(|(_, group)| self.leads(group));
        led.map(|(shard, _)| shard.requests_per_second).sum()
    }

    fn style(&self, shard: &Shard, group: &Group, selected: Option<&str>) -> ReplicaStyle {
        let role = match () {
            () if self.node.is_down => "offline",
            () if shard.is_incoming => "incoming",
            () if self.leads(group) => "leader",
            () => "follower",
        };
        let tones = shard.details.iter().map(|(tone, _)| *tone);
        let tone = tones.chain(group.leader.is_none().then_some(Tone::Waiting)).max();
        ReplicaStyle {
            hue: shard.group % HUE_COUNT + 1,
            role,
            tone: tone.unwrap_or_default(),
            is_selected: selected == Some(shard.name.as_str()),
        }
    }

    fn tile(&self, shard: &Shard, group: &Group, frame: Rect, style: ReplicaStyle) -> Tile {
        let star = if style.role == "leader" && group.members.len() > 1 { "★" } else { "" };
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
                style.role,
                shard.summary()
            ),
            ..Tile::default()
        }
    }
}

impl Tile {
    fn add_details(&mut self, shard: &Shard, group: &Group) {
        let max_chars = (self.frame.width - 6.0) / CHAR_WIDTH;
        let details = shard.details.iter().cloned();
        self.details =
            details.map(|(tone, text)| (tone, unit::truncate(text, max_chars))).collect();
        if let (None, "follower", Some(line)) =
            (&group.leader, self.style.role, self.details.first_mut())
        {
            *line = (Tone::Waiting, "no leader".to_owned());
        }
        let load = format!("{}/s", shard.requests_per_second);
        let fits = (load.len() + self.heading.len()) as f64 <= max_chars;
        if self.style.role == "leader" && shard.requests_per_second > 0 && fits {
            self.load = load;
        }
    }
}

impl Scene {
    /// Drops detail as needed to stay within `max_height`.
    #[must_use]
    pub fn new(
        model: &ClusterModel,
        nodes: &[Node],
        (width, max_height): (f64, f64),
        selected_shard: Option<&str>,
    ) -> Self {
        let mut scene = Self { width, nodes: front_boxes(model, nodes, width), ..Self::default() };
        let storage =
            nodes.iter().filter(|node| scene.nodes.iter().all(|it| it.node.id != node.id));
        let mut machines: Vec<_> = storage.map(|node| Machine::new(model, node)).collect();
        machines.sort_by_key(|machine| nodes.iter().position(|it| it.zone == machine.node.zone));
        let zones: Vec<_> = machines.chunk_by(|a, b| a.node.zone == b.node.zone).collect();
        let demand = demand(model, &zones);
        let front = scene.nodes.last().map(|it| it.port.frame).unwrap_or_default();
        let y = front.y + front.height + (max_height / 5.0).min(88.0).min(width / 7.0).floor();
        let area = Rect { x: MARGIN, y, width: width - 2.0 * MARGIN, height: max_height - y };
        let grid = Grid::fit(&demand, area);
        scene.height = grid.bottom.max(y) + MARGIN;
        let names = zones.iter().map(|zone| zone[0].node.zone.clone());
        scene.zones = names.zip(grid.zones.clone()).filter(|(name, _)| !name.is_empty()).collect();
        let peak_load = match grid.detail {
            Detail::Dots => machines.iter().map(Machine::load).max(),
            _ => model.shards.iter().map(|it| it.requests_per_second).max(),
        };
        let full_load = peak_load.unwrap_or(0).max(MIN_FULL_LOAD) as f64;
        for (machine, &frame) in machines.iter().zip(&grid.machines) {
            scene.nodes.push(machine_box(model, machine, frame));
            scene.add_replicas(machine, frame, &grid, full_load, selected_shard);
        }
        scene
    }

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
        for (index, (shard, group)) in machine.replicas.iter().enumerate() {
            let (frame, style) = (grid.tile(frame, index), machine.style(shard, group, selected));
            if grid.detail == Detail::Dots {
                push_rect(self.dots.entry(style).or_default(), frame);
                continue;
            }
            let mut tile = machine.tile(shard, group, frame, style);
            if grid.detail == Detail::Full {
                tile.add_details(shard, group);
            }
            if style.role == "leader" {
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
    let tile_counts = || zones.iter().copied().flatten().map(|it| it.replicas.len());
    Demand {
        zones: zones.iter().map(|zone| zone.len()).collect(),
        has_zone_frames: zones.iter().any(|zone| !zone[0].node.zone.is_empty()),
        max_tiles_per_machine: tile_counts().max().unwrap_or(0),
        tile_count: tile_counts().sum(),
        detail_lines: model.shards.iter().map(|it| it.details.len()).max().unwrap_or(0),
        detail_chars: model.detail_chars,
    }
}

fn fault_note(node: &Node) -> Option<(Tone, String)> {
    match node {
        Node { is_down: true, .. } => Some((Tone::Fault, "down".to_owned())),
        Node { is_cut_off: true, .. } => Some((Tone::Fault, "cut off".to_owned())),
        _ => Some((Tone::Waiting, node.warning.clone()?)),
    }
}

fn front_boxes(model: &ClusterModel, nodes: &[Node], width: f64) -> Vec<NodeBox> {
    let clients = nodes.iter().filter(|it| it.is_client).map(|node| (node, "client", false));
    let services = model.services.iter().filter_map(|service| {
        Some((nodes.iter().find(|it| it.name == service.node)?, service.role, service.is_leader))
    });
    let front: Vec<_> = clients.chain(services).collect();
    let roles: Vec<_> = front.iter().map(|(_, role, _)| *role).collect();
    let placed = front.into_iter().zip(front_rows(&roles, width));
    let boxes = placed.map(|((node, role, is_leader), frame)| {
        let caption = if node.name.contains(role) { node.zone.as_str() } else { role };
        NodeBox {
            node: node.clone(),
            port: Port { frame, is_front: true },
            role,
            is_leader: is_leader && roles.iter().filter(|it| **it == role).count() > 1,
            note: fault_note(node).unwrap_or((Tone::Neutral, caption.to_owned())),
        }
    });
    boxes.collect()
}

fn machine_box(model: &ClusterModel, machine: &Machine<'_>, frame: Rect) -> NodeBox {
    let note = match model.draining_nodes.contains(&machine.node.name) {
        true => (Tone::Waiting, "drain".to_owned()),
        false => (Tone::Neutral, machine.groups.join(" ")),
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
        let members = nodes.iter().map(|it| it.name.clone()).collect();
        let shard = |index| Shard { name: format!("s{index}"), ..Shard::default() };
        let model = ClusterModel {
            groups: vec![Group { name: "g1".into(), members, leader: Some("n2".into()) }],
            shards: (0..shard_count).map(shard).collect(),
            ..ClusterModel::default()
        };
        Scene::new(&model, &nodes, (700.0, 300.0), None)
    }

    #[test]
    fn each_member_shows_its_replica() {
        let roles: Vec<_> = scene(1).tiles.iter().map(|it| it.style.role).collect();
        assert_eq!(roles, ["offline", "leader", "follower"]);
    }

    #[test]
    fn many_replicas_share_a_few_paths() {
        let Scene { tiles, dots, .. } = scene(256);
        assert_eq!((tiles.len(), dots.len()), (0, 3));
        assert!(dots.values().all(|path| path.matches('M').count() == 256));
    }
}
