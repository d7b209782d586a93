//! Lays out a column with a bar of data for each machine, the clients with their ribbons of requests
//! above the columns, and the moved data below.
//!
//! The columns lose their text as they get narrower. Beyond [`MAX_SEPARATE_MACHINES`], the bars of
//! one color share a path, which keeps the document small.

use std::collections::BTreeMap;

use shardlab_base::NodeId;

use super::texts::LINE_HEIGHT;
use super::{Areas, Machine, Overview};
use crate::key_map::PlacedKey;
use crate::palette::hue_class;
use crate::picture::columns::{
    MIN_PITCH, arrowhead, client_row, columns, fan, plain_caption, underpass,
};
use crate::picture::model::{Flow, Node, Note, Tone};
use crate::picture::route::{Port, Route};
use crate::picture::scene::{NodeBox, Scene, Stream};
use crate::picture::shape::{Shape, first_fitting, inset, push_rect};
use crate::picture::{client_pill, machine_card};
use crate::point::Rect;
use crate::unit;

pub const MAX_SEPARATE_MACHINES: usize = 128;
const MAX_TRANSFERS: usize = 40;
const MIN_CARD_HEIGHT: f64 = 90.0;

/// Outlines the owners of the `followed` key, if there is one.
pub(super) fn lay_out(
    overview: &Overview,
    nodes: &[Node],
    flows: &[Flow],
    followed: Option<&PlacedKey>,
    areas: &Areas,
) -> Scene {
    let mut scene = Scene { width: areas.heading.x + areas.heading.width, ..Scene::default() };
    let frames = columns(areas.machines, overview.machines.len());
    let bars = Bars::new(overview, nodes);
    let has_cards = !areas.is_compact
        && areas.machines.width >= MIN_PITCH * frames.len() as f64
        && areas.machines.height >= MIN_CARD_HEIGHT;
    let placed = || overview.machines.iter().zip(frames.iter().copied());
    let machines: Vec<NodeBox> = if frames.len() > MAX_SEPARATE_MACHINES {
        scene.backdrop = bars.merged(placed());
        Vec::new()
    } else if has_cards {
        placed().map(|(machine, frame)| bars.card(machine, frame)).collect()
    } else {
        placed().map(|(machine, frame)| bars.bare(machine, frame)).collect()
    };
    let frame_of =
        |index: usize| placed().find(|(machine, _)| machine.index == index).map(|(_, frame)| frame);
    let owners = followed.iter().flat_map(|key| &key.owners);
    for frame in owners.filter_map(|owner| frame_of(overview.map.node_index(*owner)?)) {
        scene.backdrop.push(Shape::rect("key-owner", inset(frame, -2.0, -2.0), 8.0));
    }
    if areas.front.height > 0.0 {
        scene.nodes = front(overview, nodes, flows, areas.front);
        for client in scene.nodes.iter().filter(|front| front.node.is_client && has_cards) {
            scene.ribbons.extend(ribbons(client, &machines, flows));
        }
    }
    if areas.transfer_depth > 0.0 {
        add_transfers(&mut scene, &bars, frame_of, areas.transfer_depth);
    }
    scene.nodes.extend(machines);
    scene
}

/// The clients, and in the right corner the controller, which serves no requests.
fn front(overview: &Overview, nodes: &[Node], flows: &[Flow], area: Rect) -> Vec<NodeBox> {
    let is_machine = |node: &Node| overview.map.node_index(NodeId(node.id)).is_some();
    // A narrow picture shows the controller only when it has a fault.
    let controller = nodes
        .iter()
        .find(|node| !node.is_client && !is_machine(node))
        .filter(|node| area.width >= 220.0 || node.fault().is_some());
    let width = if controller.is_some() { (area.width * 0.4).min(88.0) } else { 0.0 };
    let clients_area = if area.width > 4.0 * width {
        inset(area, width + 4.0, 0.0)
    } else {
        Rect { width: area.width - width, ..area }
    };
    let mut boxes = client_row(nodes, clients_area, |client| {
        let is_busy = flows_from(client, flows).next().is_some();
        Note::new(Tone::Neutral, if is_busy { "route by key" } else { "idle" }.to_owned())
    });
    if let Some(node) = controller {
        let frame = Rect { x: area.x + area.width - width, width, ..area };
        let state = node.fault().unwrap_or_else(|| Note::new(Tone::Neutral, "healthy".to_owned()));
        let description = format!("{}, {}", node.label(), state.text);
        boxes.push(NodeBox { role: "controller", description, ..client_pill(node, frame, &state) });
    }
    boxes
}

fn flows_from<'f>(client: &'f Node, flows: &'f [Flow]) -> impl Iterator<Item = &'f Flow> {
    flows.iter().filter(move |flow| client.ids().any(|id| id == flow.from))
}

/// A ribbon from the client to each machine that it uses, with a width proportional to the rate.
/// The other running machines get a hairline, so that they do not look disconnected.
fn ribbons(client: &NodeBox, machines: &[NodeBox], flows: &[Flow]) -> Vec<Shape> {
    let rate_to = |machine: &NodeBox| {
        let arriving = flows_from(&client.node, flows).filter(|flow| flow.to == machine.node.id);
        arriving.map(|flow| flow.requests_per_second as f64).sum::<f64>()
    };
    let rates: Vec<f64> = machines.iter().map(rate_to).collect();
    let peak = rates.iter().copied().fold(1.0, f64::max);
    let frames: Vec<Rect> = machines.iter().map(|machine| machine.port.frame).collect();
    let slot_width = client.port.frame.width * 0.45 / machines.len() as f64;
    let peak_width = (peak.sqrt() * 2.0).min(slot_width / 2.0).min(5.0);
    let routes = fan(client.port.frame, &frames).into_iter().enumerate();
    let link = |(index, route): (usize, Route)| {
        let data = route.path();
        if rates[index] > 0.0 {
            let class = format!("picture-ribbon {}", hue_class(index));
            let width = (rates[index] / peak * peak_width).round().max(1.0);
            return Some(Shape::Line { class, data, width });
        }
        // A slow machine or a client that retries is still connected.
        let ends = [&client.node, &machines[index].node];
        let is_reachable = ends.iter().all(|node| !node.is_down && !node.is_cut_off);
        is_reachable.then(|| Shape::Path { class: "key-idle-link".to_owned(), data })
    };
    routes.filter_map(link).collect()
}

/// Draws each transfer as an arrow below the columns, with a width proportional to its copies. With
/// consistent hashing, all arrows of a join end at the new machine. With modulo hashing, the old
/// machines also exchange keys.
fn add_transfers(
    scene: &mut Scene,
    bars: &Bars<'_>,
    frame_of: impl Fn(usize) -> Option<Rect>,
    depth: f64,
) {
    let Overview { transfers, machines, .. } = bars.overview;
    let most = transfers.iter().map(|transfer| transfer.moved_copies).fold(1, u64::max);
    // When all machines exchange data, wide lines would merge into one shape.
    let is_crowded = transfers.len() > machines.len().min(12);
    let max_width = if is_crowded { 1.0 } else { 5.0 };
    for transfer in transfers.iter().take(MAX_TRANSFERS) {
        let [Some(from), Some(to)] = transfer.ends.map(&frame_of) else { continue };
        let route = underpass(from, to, depth);
        let width = (depth / 8.0).min(max_width) * transfer.moved_copies as f64 / most as f64;
        scene.ribbons.push(Shape::Line {
            class: "key-volume".to_owned(),
            data: route.path(),
            width,
        });
        let arrow = arrowhead("key-arrow", route.at(1.0), -8.0);
        if !scene.ribbons.contains(&arrow) {
            scene.ribbons.push(arrow);
        }
        if bars.overview.is_simulated {
            let ends = transfer.ends.map(|index| bars.overview.map.nodes[index].id.0);
            scene.streams.push(Stream {
                ends,
                route,
                label: String::new(),
                is_flowing: transfer.is_flowing,
            });
        }
    }
}

/// The totals that all bars of one picture share.
struct Bars<'a> {
    overview: &'a Overview,
    /// The simulated nodes, by ID.
    nodes: BTreeMap<u32, &'a Node>,
    total_copies: u64,
    /// The copies that a machine would hold for each hundredth of weight, if all were even.
    copies_per_weight: f64,
    /// The copies that fill a bar.
    full_scale: f64,
}

impl<'a> Bars<'a> {
    fn new(overview: &'a Overview, nodes: &'a [Node]) -> Self {
        let total_copies: u64 = overview.map.nodes.iter().map(|node| node.copies).sum();
        let weights = || overview.machines.iter().map(|machine| f64::from(machine.weight));
        let copies_per_weight = total_copies as f64 / weights().sum::<f64>().max(1.0);
        let fair_shares = weights().map(|weight| weight * copies_per_weight);
        let full_scale = fair_shares.fold(overview.max_copies.max(1) as f64, f64::max);
        let nodes =
            nodes.iter().filter(|_| overview.is_simulated).map(|node| (node.id, node)).collect();
        Self { overview, nodes, total_copies, copies_per_weight, full_scale }
    }

    fn copies(&self, machine: &Machine) -> u64 {
        self.overview.map.nodes[machine.index].copies
    }

    /// A node that is not simulated gets an ID that no action or message can refer to.
    fn node(&self, machine: &Machine) -> Node {
        let load = &self.overview.map.nodes[machine.index];
        let simulated = self.nodes.get(&load.id.0).map(|node| (*node).clone());
        simulated.unwrap_or_else(|| Node {
            id: u32::MAX - load.id.0,
            name: load.full_name.clone(),
            ..Node::default()
        })
    }

    fn describe(&self, machine: &Machine) -> String {
        let fair_share = f64::from(machine.weight) * self.copies_per_weight;
        let amount = unit::quantity(self.copies(machine), self.overview.noun());
        format!(", {amount}, fair share {}", unit::count(fair_share.round()))
    }

    fn card(&self, machine: &Machine, frame: Rect) -> NodeBox {
        let mut node = self.node(machine);
        let caption = machine.status.clone().unwrap_or_else(|| plain_caption(&node));
        // A low column gives up its CPU bar, so that the bar of data remains.
        let shows_load =
            frame.height >= 130.0 && self.nodes.values().any(|node| node.load.is_some());
        node.load = node.load.filter(|_| shows_load);
        let mut card = machine_card(&node, frame, &caption);
        let top = if shows_load { 62.0 } else { 44.0 };
        let mut area = Rect { y: frame.y + top, height: frame.height - top - 6.0, ..frame };
        let figures = self.figures(machine, area);
        area.height -= figures.len() as f64 * LINE_HEIGHT + 2.0;
        card.shapes.extend(figures);
        card.shapes.extend(self.bar(machine, inset(area, area.width * 0.16, 2.0)));
        card.description += &self.describe(machine);
        card
    }

    /// A bar with at most a name below it. The arrow keys lead from the first to the others.
    fn bare(&self, machine: &Machine, frame: Rect) -> NodeBox {
        let node = self.node(machine);
        let mut bare = NodeBox::new(&node, "machine", Port { frame, is_front: false }, 3.0);
        let has_name = frame.width >= 22.0 && frame.height >= 3.0 * LINE_HEIGHT;
        let area =
            Rect { height: frame.height - if has_name { LINE_HEIGHT } else { 0.0 }, ..frame };
        bare.shapes.extend(self.bar(machine, area));
        let (name, y) = (first_fitting(&[node.label()], frame.width), area.y + area.height + 9.0);
        bare.shapes.extend(has_name.then(|| Shape::text("centered", frame.center().x, y, name)));
        bare.description += &self.describe(machine);
        let is_tab_stop = self.overview.machines.first() == Some(machine);
        NodeBox { is_tab_stop, state: Some("bare"), ..bare }
    }

    /// A machine with a fault gets a bar of full height, so that it stands out among a thousand.
    fn merged(&self, placed: impl Iterator<Item = (&'a Machine, Rect)>) -> Vec<Shape> {
        let mut paths: BTreeMap<String, String> = BTreeMap::new();
        for (machine, frame) in placed {
            let node = self.nodes.get(&self.overview.map.nodes[machine.index].id.0);
            let (class, bar) = if node.is_some_and(|node| node.is_down || node.is_cut_off) {
                ("key-fault".to_owned(), frame)
            } else {
                (
                    format!("key-box {}", hue_class(machine.index)),
                    self.filled(frame, self.copies(machine) as f64),
                )
            };
            push_rect(paths.entry(class).or_default(), bar);
        }
        paths.into_iter().map(|(class, data)| Shape::Path { class, data }).collect()
    }

    /// The machine's count of copies and, given room, its part in the latest change or else its
    /// share of all copies, at the bottom of `area`.
    fn figures(&self, machine: &Machine, area: Rect) -> Vec<Shape> {
        let (copies, noun) = (self.copies(machine) as f64, self.overview.noun());
        let (x, bottom) = (area.center().x, area.y + area.height - 8.0);
        let with_unit =
            if area.width >= 80.0 { unit::format_value(copies, noun) } else { unit::count(copies) };
        let count = first_fitting(&[&with_unit, &unit::count(copies)], area.width / 1.15);
        if area.height < 68.0 || area.width < 44.0 || self.total_copies == 0 {
            return vec![Shape::text("centered strong", x, bottom, count)];
        }
        let outgoing =
            self.overview.transfers.iter().filter(|transfer| transfer.ends[0] == machine.index);
        let sent: u64 = outgoing.map(|transfer| transfer.moved_copies).sum();
        let (class, detail) = match (sent, self.overview.received_copies(machine.index)) {
            // The count had no room for its unit.
            (0, 0) if area.width < 80.0 => ("centered faint", noun.to_owned()),
            (0, 0) => ("centered faint", unit::percent(copies / self.total_copies as f64)),
            // Writes during the move also reach a new machine, so the two counts can differ slightly.
            (0, _) if machine.is_new => ("centered moved", "all new".to_owned()),
            (0, received) => ("centered moved", format!("got {}", unit::count(received as f64))),
            (sent, _) => ("centered moved", format!("sent {}", unit::count(sent as f64))),
        };
        vec![
            Shape::text("centered strong", x, bottom - LINE_HEIGHT, count),
            Shape::text(class, x, bottom, first_fitting(&[&detail], area.width)),
        ]
    }

    /// The lower part of `area` that stands for `copies`.
    fn filled(&self, area: Rect, copies: f64) -> Rect {
        let height = (area.height * copies / self.full_scale).round();
        Rect { y: area.y + area.height - height, height, ..area }
    }

    /// A bar of the machine's copies, with a line at its fair share. After a change, the copies that
    /// stayed are pale, and those that arrived are on top of them in full color.
    fn bar(&self, machine: &Machine, area: Rect) -> Vec<Shape> {
        let whole = self.filled(area, self.copies(machine) as f64);
        let shade = if self.overview.moved_copies() > 0 { "faint" } else { "" };
        let (hue, radius) = (hue_class(machine.index), (area.width / 8.0).min(5.0));
        let mut shapes = vec![Shape::rect(format!("key-bar {hue} {shade}"), whole, radius)];
        let received = self.overview.received_copies(machine.index).min(self.copies(machine));
        if received > 0 {
            let top = Rect { height: self.filled(area, received as f64).height, ..whole };
            shapes.push(Shape::rect(format!("key-bar key-received {hue}"), top, radius));
            // All copies of a new machine have just arrived, so its count says enough.
            if top.height >= 16.0 && !machine.is_new {
                let label = format!("+{}", unit::count(received as f64));
                let label = first_fitting(&[&label], top.width / 1.3);
                shapes.push(Shape::text("centered inverse", top.center().x, top.center().y, label));
            }
        }
        let fair =
            self.filled(inset(area, -1.0, 0.0), f64::from(machine.weight) * self.copies_per_weight);
        let line = Rect { y: fair.y - 0.75, height: 1.5, ..fair };
        shapes.extend((fair.height > 0.0).then(|| Shape::rect("key-fair-share", line, 0.0)));
        shapes
    }
}
