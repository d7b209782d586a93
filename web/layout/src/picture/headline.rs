//! The headline above the matrix, which names the worst trouble and its cause.
//!
//! The matrix shows every fact but not how they are connected. For example, a red column, a new star
//! and a full CPU bar become "n4 crashed; n1 took Shard 2 and is now saturated". A healthy cluster
//! gets a description instead, so that the picture does not jump when trouble begins.

use super::MARGIN;
use super::model::{ClusterModel, Emphasis, Node, Shard, Tone};
use super::shape::{Shape, first_fitting};
use crate::point::Size;
use crate::unit;

const TITLE_HEIGHT: f64 = 24.0;
const EXPLAINED_HEIGHT: f64 = 48.0;

/// The height to reserve. A low picture needs all of its room for the rows.
pub(super) fn height(size: Size, shard_count: usize) -> f64 {
    if size.height < 200.0 + 15.0 * shard_count.clamp(7, 12) as f64 {
        0.0
    } else if size.width >= 600.0 && size.height >= 400.0 {
        EXPLAINED_HEIGHT
    } else {
        TITLE_HEIGHT
    }
}

/// A title that states what has happened, and a sentence that explains its cause or consequence.
pub(super) struct Headline {
    /// Wordings of the title, from the longest to the shortest.
    titles: Vec<String>,
    explanation: String,
}

impl Headline {
    /// Tries the kinds of trouble from the most serious to the least.
    pub(super) fn new(model: &ClusterModel, nodes: &[Node], emphasis: &Emphasis) -> Self {
        Self::stall(model, nodes, emphasis)
            .or_else(|| Self::takeover(model, nodes, emphasis))
            .or_else(|| Self::saturation(model, nodes))
            .or_else(|| Self::unreachable_nodes(model, nodes))
            .unwrap_or_else(|| Self::overview(model, nodes))
    }

    /// A leader has crashed, and some shard has no new one yet.
    fn stall(model: &ClusterModel, nodes: &[Node], emphasis: &Emphasis) -> Option<Self> {
        let stalled: Vec<&Shard> =
            model.shards.iter().filter(|shard| model.is_leaderless(shard)).collect();
        let old = stalled.iter().find_map(|shard| crashed_leader(shard, nodes, emphasis))?;
        let verb = if stalled.len() == 1 { "stalls" } else { "stall" };
        let effect = format!("{} {verb}", name_or_count(&stalled));
        Some(Self {
            titles: vec![format!("{} crashed; {effect}", old.label()), effect],
            explanation: "A shard takes no writes until it has a leader again.".to_owned(),
        })
    }

    /// A crashed leader has been replaced. Its successor now serves those shards as well as its
    /// own, which is how one crash can overload a machine that is healthy.
    fn takeover(model: &ClusterModel, nodes: &[Node], emphasis: &Emphasis) -> Option<Self> {
        let old = model.shards.iter().find_map(|shard| crashed_leader(shard, nodes, emphasis))?;
        let is_inherited = |shard: &Shard| emphasis.old_leaders.get(&shard.id) == Some(&old.id);
        let inherited: Vec<&Shard> =
            model.shards.iter().filter(|shard| is_inherited(shard)).collect();
        let successors: Vec<&Node> = nodes
            .iter()
            .filter(|node| !node.is_down && model.shards_led_by(node).any(is_inherited))
            .collect();
        let (cause, shards) = (format!("{} crashed", old.label()), name_or_count(&inherited));
        let mut explanation = remaining_copies(model, nodes);
        let mut titles = match successors[..] {
            [] => return None,
            [successor] if is_saturated(successor) => {
                explanation = explain_saturation(model, successor);
                vec![
                    format!("{cause}; {} took {shards} and is now saturated", successor.label()),
                    format!("{cause}; {} took over, saturated", successor.label()),
                ]
            }
            [successor] => vec![format!("{cause}; {} took over {shards}", successor.label())],
            _ => vec![format!("{cause}; {shards} have new leaders")],
        };
        titles.push(cause);
        Some(Self { titles, explanation })
    }

    /// If several nodes are saturated, the placement of leaders is not the cause.
    fn saturation(model: &ClusterModel, nodes: &[Node]) -> Option<Self> {
        let saturated: Vec<&Node> = nodes.iter().filter(|node| is_saturated(node)).collect();
        let title = format!("{} saturated", subject(&saturated)?);
        let explanation = match saturated[..] {
            [only] => explain_saturation(model, only),
            _ => "Requests queue for their CPUs, which raises latency.".to_owned(),
        };
        Some(Self { titles: vec![title], explanation })
    }

    fn unreachable_nodes(model: &ClusterModel, nodes: &[Node]) -> Option<Self> {
        let absent: Vec<&Node> =
            nodes.iter().filter(|node| !node.is_client && !is_reachable(node)).collect();
        let state = if absent.iter().all(|node| node.is_down) { "down" } else { "unreachable" };
        let title = format!("{} {state}", subject(&absent)?);
        Some(Self { titles: vec![title], explanation: remaining_copies(model, nodes) })
    }

    fn overview(model: &ClusterModel, nodes: &[Node]) -> Self {
        let machine_count = nodes.iter().filter(|node| model.is_machine(node)).count();
        let machines = unit::quantity(machine_count as u64, "machines");
        let title = match model.owned_shards().count() {
            0 => machines,
            count => format!("{} on {machines}", unit::quantity(count as u64, "shards")),
        };
        let explanation = "Each column is a machine, with its copies of the shards.".to_owned();
        Self { titles: vec![title], explanation }
    }

    /// As many lines as fit `room`. Titles are bold and larger than the labels that are measured.
    pub(super) fn shapes(&self, room: Size) -> Vec<Shape> {
        let titles: Vec<&str> = self.titles.iter().map(String::as_str).collect();
        let width = room.width - 2.0 * MARGIN;
        if room.height >= EXPLAINED_HEIGHT {
            vec![
                Shape::text("heading large", MARGIN, 13.0, first_fitting(&titles, width / 1.7)),
                Shape::text("", MARGIN, 34.0, first_fitting(&[&self.explanation], width)),
            ]
        } else if room.height >= TITLE_HEIGHT {
            vec![Shape::text("heading medium", MARGIN, 12.0, first_fitting(&titles, width / 1.45))]
        } else {
            Vec::new()
        }
    }
}

fn crashed_leader<'n>(shard: &Shard, nodes: &'n [Node], emphasis: &Emphasis) -> Option<&'n Node> {
    let id = *emphasis.old_leaders.get(&shard.id)?;
    nodes.iter().find(|node| node.id == id && node.is_down)
}

fn is_saturated(node: &Node) -> bool {
    !node.is_down && node.load.is_some_and(|load| load.tone() == Tone::Fault)
}

fn is_reachable(node: &Node) -> bool {
    !node.is_down && !node.is_cut_off
}

fn name_or_count(shards: &[&Shard]) -> String {
    match shards {
        [only] => format!("Shard {}", only.id),
        _ => format!("{} shards", shards.len()),
    }
}

/// The start of a sentence, such as `n1 is` or `3 machines are`.
fn subject(nodes: &[&Node]) -> Option<String> {
    match nodes {
        [] => None,
        [only] => Some(format!("{} is", only.label())),
        _ => Some(format!("{} machines are", nodes.len())),
    }
}

/// Blames the node's fault if it has one, and otherwise the share of requests that it leads.
fn explain_saturation(model: &ClusterModel, node: &Node) -> String {
    let rate: u64 = model.shards_led_by(node).map(|shard| shard.requests_per_second).sum();
    let total: u64 = model.shards.iter().map(|shard| shard.requests_per_second).sum();
    let (led, shards) = (model.shards_led_by(node).count(), model.owned_shards().count());
    match &node.warning {
        Some(warning) => format!("It has a fault: {warning}."),
        None if rate == 0 || shards == 1 => "Requests queue for its CPU.".to_owned(),
        None => format!(
            "It leads {led} of {shards} shards, with {} % of requests. They queue, so latency rises.",
            rate * 100 / total
        ),
    }
}

/// Describes the shard that has the fewest copies left.
fn remaining_copies(model: &ClusterModel, nodes: &[Node]) -> String {
    let groups = model.shards.iter().filter_map(|shard| model.owner(shard));
    let counts = groups.map(|group| {
        let left =
            nodes.iter().filter(|node| is_reachable(node) && group.members.contains(&node.name));
        [left.count(), group.members.len()]
    });
    match counts.min() {
        None => String::new(),
        Some([0, _]) => "At least one shard has no reachable copy.".to_owned(),
        Some([left, all]) if left == all => "Every shard still has a reachable copy.".to_owned(),
        Some([left, all]) if 2 * left > all => {
            format!("Every shard still has at least {left} of {all} copies.")
        }
        Some([left, all]) => format!("At least one shard is down to {left} of {all} copies."),
    }
}
