//! The headline in the corner beside the clients, which names the worst trouble and its cause.
//!
//! The matrix shows every fact but not how they are connected. For example, a full CPU bar above
//! three stars becomes "n1 is saturated. It leads 3 of 5 shards." A healthy cluster has no headline.

use super::model::{ClusterModel, Emphasis, Node, Shard, Tone};
use super::shape::{Shape, text_width};
use super::{LINE_HEIGHT, MARGIN};

/// The width of a heading relative to that of a plain label.
const HEADING_SCALE: f64 = 1.35;

pub(super) struct Headline {
    outcome: String,
    /// One clause for each line.
    cause: Vec<String>,
}

impl Headline {
    pub(super) fn find(model: &ClusterModel, nodes: &[Node], emphasis: &Emphasis) -> Option<Self> {
        Self::lost_leader(model, nodes, emphasis).or_else(|| Self::saturation(model, nodes))
    }

    fn lost_leader(model: &ClusterModel, nodes: &[Node], emphasis: &Emphasis) -> Option<Self> {
        let stalled: Vec<&Shard> =
            model.shards.iter().filter(|shard| model.is_leaderless(shard)).collect();
        let leader_of = |shard: &Shard| emphasis.old_leaders.get(&shard.id).copied();
        let id = stalled.iter().find_map(|shard| leader_of(shard))?;
        let name = nodes.iter().find(|node| node.id == id && node.is_down)?.label();
        if let [only] = stalled[..] {
            let cause = vec![format!("Its leader {name} is down.")];
            return Some(Self { outcome: format!("Shard {} stalls", only.id), cause });
        }
        let led = stalled.iter().filter(|shard| leader_of(shard) == Some(id)).count();
        let cause = vec![format!("{name} led {led} of them"), "and is down.".to_owned()];
        Some(Self { outcome: format!("{} shards stall", stalled.len()), cause })
    }

    /// If several nodes are saturated, the placement of leaders is not the cause.
    fn saturation(model: &ClusterModel, nodes: &[Node]) -> Option<Self> {
        let is_saturated = |node: &&Node| {
            !node.is_down && node.load.is_some_and(|load| load.tone() == Tone::Fault)
        };
        let saturated: Vec<&Node> = nodes.iter().filter(is_saturated).collect();
        let [node] = saturated[..] else { return None };
        let rate: u64 = model.shards_led_by(node).map(|shard| shard.requests_per_second).sum();
        let total: u64 = model.shards.iter().map(|shard| shard.requests_per_second).sum();
        let (led, shards) = (model.shards_led_by(node).count(), model.owned_shards().count());
        let cause = match &node.warning {
            Some(warning) => vec![warning.clone()],
            None if rate == 0 || shards == 1 => Vec::new(),
            None => vec![
                format!("It leads {led} of {shards} shards,"),
                format!("with {} % of requests.", rate * 100 / total),
            ],
        };
        Some(Self { outcome: format!("{} is saturated", node.label()), cause })
    }

    /// Empty unless every line fits to the left of `right`.
    pub(super) fn shapes(self, right: f64) -> Vec<Shape> {
        let widths = self.cause.iter().map(|line| text_width(line));
        if widths.fold(HEADING_SCALE * text_width(&self.outcome), f64::max) > right - 4.0 * MARGIN {
            return Vec::new();
        }
        let mut shapes = vec![Shape::text("heading fault", MARGIN, 12.0, self.outcome)];
        for (index, line) in self.cause.into_iter().enumerate() {
            shapes.push(Shape::text("", MARGIN, 31.0 + index as f64 * LINE_HEIGHT, line));
        }
        shapes
    }
}
