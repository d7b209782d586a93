//! Ribbons, whose widths show where the requests go.
//!
//! Widths are proportional to rates, so a shard with twice the requests has a ribbon twice as wide.
//! Rates span several orders of magnitude, so the scale adapts: the widest ribbon grows only with
//! the square root of its rate. Ribbons that share a node get evenly spaced slots on its edge, in
//! the order of their other ends, which keeps them still and apart while the rates change.

use crate::palette::hue_class;
use std::collections::BTreeMap;

use super::model::{ClusterModel, Flow, Node};
use super::route::{Port, Route};
use super::scene::NodeBox;
use super::shape::Shape;
use crate::point::Rect;

const MIN_WIDTH: f64 = 1.25;
const MAX_WIDTH: f64 = 16.0;
/// With more flows, those of one link merge into a ribbon without a shard's color.
const MAX_COLORED: usize = 18;
/// A follower that gets more requests per second is taken to be serving reads.
const MAX_STRAY_RATE: u64 = 4;
const MAX_RIBBONS: usize = 64;

/// A flow between two nodes of the picture.
#[derive(Clone, Copy)]
struct Ribbon<'s> {
    from: &'s NodeBox,
    to: &'s NodeBox,
    shard: Option<usize>,
    rate: u64,
}

/// Draws the requests that front nodes send. Traffic between machines is left out, because
/// replication would connect nearly every pair of columns.
pub(super) fn ribbons(model: &ClusterModel, nodes: &[NodeBox]) -> Vec<Shape> {
    let find = |id: u32| {
        nodes.iter().find(|end| end.node.ids().any(|own| own == id) && end.role != "controller")
    };
    let resolve = |flow: &Flow| {
        let (from, to) = (find(flow.from)?, find(flow.to)?);
        let is_drawn =
            from.port.is_front && from.node.id != to.node.id && !is_stray(model, flow, &to.node);
        is_drawn.then_some(Ribbon { from, to, shard: flow.shard, rate: flow.requests_per_second })
    };
    let mut ribbons = merged(model.flows.iter().filter_map(resolve));
    if ribbons.is_empty() {
        ribbons = idle_links(nodes);
    }
    ribbons = ribbons.iter().flat_map(|ribbon| by_shard(*ribbon, &ribbons, model)).collect();
    if ribbons.len() > MAX_COLORED {
        ribbons = merged(ribbons.into_iter().map(|ribbon| Ribbon { shard: None, ..ribbon }));
        // Only whole links are dropped. Dropping single shards would understate their machines.
        ribbons.sort_by_key(|ribbon| std::cmp::Reverse(ribbon.rate));
        ribbons.truncate(MAX_RIBBONS);
    }
    ribbons.sort_by_key(|ribbon| {
        (ribbon.from.port.frame.x as i64, ribbon.to.port.frame.x as i64, ribbon.shard)
    });

    let to_machines = ribbons.iter().filter(|ribbon| !ribbon.to.port.is_front);
    let peak = to_machines.map(|ribbon| ribbon.rate).max().unwrap_or(0).max(1) as f64;
    let peak_width = (peak.sqrt() * 2.2).min(MAX_WIDTH).min(70.0 / ribbons.len() as f64 + 1.0);
    // The election with which every run begins is no fault.
    let has_crash = nodes.iter().any(|end| end.node.is_down);
    let shape = |(index, ribbon): (usize, &Ribbon<'_>)| {
        let hue = ribbon.shard.map_or_default(hue_class);
        let shard = model.shards.iter().find(|shard| Some(shard.id) == ribbon.shard);
        let is_stalled = has_crash && shard.is_some_and(|shard| model.is_leaderless(shard));
        let is_lost = ribbon.rate > 0 && (ribbon.to.node.is_down || is_stalled);
        Shape::Line {
            class: format!("picture-ribbon {}", if is_lost { "fault" } else { &hue }),
            data: route(&ribbons, index).path(),
            width: (ribbon.rate as f64 / peak * peak_width).min(peak_width + 2.0).max(MIN_WIDTH),
        }
    };
    ribbons.iter().enumerate().map(shape).collect()
}

/// Whether a flow is the trickle of hedged or misdirected requests that any follower gets. It comes
/// and goes, so showing it would make a healthy cluster look restless.
pub(super) fn is_stray(model: &ClusterModel, flow: &Flow, target: &Node) -> bool {
    let Some(shard) = model.shards.iter().find(|shard| Some(shard.id) == flow.shard) else {
        return false;
    };
    let leader = model.owner(shard).and_then(|group| group.leader.as_ref());
    let is_follower = leader.is_some_and(|leader| *leader != target.name);
    let is_trickle = flow.requests_per_second <= MAX_STRAY_RATE
        && 2 * flow.requests_per_second < shard.requests_per_second;
    is_follower && is_trickle
}

/// Hairlines along which the requests of an idle cluster would go.
fn idle_links(nodes: &[NodeBox]) -> Vec<Ribbon<'_>> {
    let link = |from, to| Ribbon { from, to, shard: None, rate: 0 };
    let with_role = |role: &str| nodes.iter().find(|end| end.role == role);
    let router = ["gateway", "coordinator", "sequencer", "client"].into_iter().find_map(with_role);
    let Some(router) = router else { return Vec::new() };
    let client = with_role("client").filter(|_| !router.node.is_client);
    let leaders = nodes.iter().filter(|end| !end.led_shards.is_empty());
    leaders
        .map(|leader| link(router, leader))
        .chain(client.map(|client| link(client, router)))
        .collect()
}

/// Attributes a ribbon to the shards that its machine leads. That is possible if there is only one
/// such shard, or if the ribbon carries all of the machine's requests.
fn by_shard<'s>(ribbon: Ribbon<'s>, all: &[Ribbon<'s>], model: &ClusterModel) -> Vec<Ribbon<'s>> {
    if ribbon.shard.is_some() {
        return vec![ribbon];
    }
    let led: Vec<_> = model.shards_led_by(&ribbon.to.node).collect();
    let senders = all.iter().filter(|other| other.to.node.id == ribbon.to.node.id).count();
    let busy = led.iter().filter(|shard| shard.requests_per_second > 0);
    let parts: Vec<_> = busy
        .map(|shard| Ribbon { shard: Some(shard.id), rate: shard.requests_per_second, ..ribbon })
        .collect();
    // The shards' own rates come first, so that the ribbons agree with the cards.
    if senders == 1 && !parts.is_empty() {
        return parts;
    }
    let shard = if let [only] = led[..] { Some(only.id) } else { None };
    vec![Ribbon { shard, ..ribbon }]
}

/// Adds up the ribbons with the same ends and shard.
fn merged<'s>(ribbons: impl Iterator<Item = Ribbon<'s>>) -> Vec<Ribbon<'s>> {
    let mut links = BTreeMap::new();
    for ribbon in ribbons {
        let link = links.entry((ribbon.from.node.id, ribbon.to.node.id, ribbon.shard));
        link.or_insert(Ribbon { rate: 0, ..ribbon }).rate += ribbon.rate;
    }
    links.into_values().collect()
}

/// The route of the ribbon at `index`, between its slots on both nodes.
fn route(ribbons: &[Ribbon<'_>], index: usize) -> Route {
    let Ribbon { from, to, .. } = ribbons[index];
    if to.port.is_front {
        return Route::between(from.port, to.port);
    }
    let slot = |end: &NodeBox| {
        let shares_edge = |other: &&Ribbon<'_>| {
            !other.to.port.is_front && [other.from.node.id, other.to.node.id].contains(&end.node.id)
        };
        let count = ribbons.iter().filter(shares_edge).count() as f64;
        let position = ribbons[..index].iter().filter(shares_edge).count() as f64;
        let frame = end.port.frame;
        let pitch = (frame.width * 0.75 / count).min(MAX_WIDTH + 3.0);
        let x = frame.x + (position - (count - 1.0) / 2.0) * pitch;
        Port { frame: Rect { x, ..frame }, ..end.port }
    };
    let (start, end) = (slot(from), slot(to));
    // Ribbons that turn the same way would merge halfway down. The further out one starts, the
    // earlier it therefore turns, which keeps them side by side.
    let direction = (end.frame.center().x - start.frame.center().x).signum();
    let outwardness = direction * (start.frame.x - from.port.frame.x) / from.port.frame.width;
    Route::between(start, end).lowered((0.2 - 1.9 * outwardness).clamp(-0.45, 0.45))
}
