//! Evaluates moving hot values to dedicated nodes.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use super::advice::MAX_IMBALANCE;
use super::jump;

const MAX_HOT_VALUES: usize = 3;
/// Isolating more values must cut the peak load below this fraction of the best peak so far.
const REQUIRED_LOAD_RATIO: f64 = 0.9;

#[derive(Clone, Debug, PartialEq)]
pub struct HotValue {
    pub value: String,
    /// Fraction of all rows.
    pub share: f64,
    /// Number of dedicated nodes, over which the value's rows are assumed to spread evenly.
    pub dedicated_nodes: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub struct HotValueIsolation {
    /// Largest first.
    pub hot_values: Vec<HotValue>,
    /// The busiest node's load divided by the mean load, once the hot values have their own nodes.
    pub imbalance: f64,
}

/// Gives the most frequent shard key values dedicated nodes if one exceeds the mean node load or
/// `imbalance` (max/mean load) is too high. Returns `None` if that does not help.
///
/// `rows` holds sorted (value hash, row index) pairs, and `format_value` takes a row index. The
/// remaining values are placed by jump consistent hashing.
pub(super) fn isolate_hot_values(
    rows: &[(u64, u32)],
    nodes: u32,
    imbalance: f64,
    format_value: impl Fn(u32) -> String,
) -> Option<HotValueIsolation> {
    let mean_node_load = rows.len() as f64 / f64::from(nodes);
    // A group consists of the rows with one value. It is hot if it fills at least half a node.
    let groups = || rows.chunk_by(|(hash, _), (next_hash, _)| hash == next_hash);
    let value_hash = |group: &[(u64, u32)]| group[0].0;
    let mut hot_values: Vec<&[(u64, u32)]> =
        groups().filter(|group| 2.0 * group.len() as f64 >= mean_node_load).collect();
    hot_values.sort_by_key(|group| (core::cmp::Reverse(group.len()), value_hash(group)));
    if hot_values
        .first()
        .is_none_or(|top| imbalance <= MAX_IMBALANCE && (top.len() as f64) < mean_node_load)
    {
        return None;
    }
    hot_values.truncate(MAX_HOT_VALUES);
    // `best` holds the number of values to isolate and the resulting imbalance.
    let (mut best, mut dedicated_nodes, mut max_dedicated_load) = (None, 0, 0.0_f64);
    for (index, group) in hot_values.iter().enumerate() {
        let nodes_needed = ((group.len() as f64 / mean_node_load + 0.5) as u32).max(1);
        dedicated_nodes += nodes_needed;
        let Some(shared_nodes) =
            nodes.checked_sub(dedicated_nodes).filter(|remaining| *remaining > 0)
        else {
            break;
        };
        max_dedicated_load = max_dedicated_load.max(group.len() as f64 / f64::from(nodes_needed));
        let mut loads = vec![0_u32; shared_nodes as usize];
        for other in groups().filter(|other| {
            !hot_values[..=index].iter().any(|it| value_hash(it) == value_hash(other))
        }) {
            loads[jump(value_hash(other), shared_nodes) as usize] += other.len() as u32;
        }
        let max_shared_load = f64::from(loads.iter().copied().max().unwrap_or_default());
        let new_imbalance = max_dedicated_load.max(max_shared_load) / mean_node_load;
        if new_imbalance < REQUIRED_LOAD_RATIO * best.map_or(imbalance, |(_, best)| best) {
            best = Some((index + 1, new_imbalance));
        }
    }
    let (count, imbalance) = best?;
    let first_row_index = |group: &[(u64, u32)]| group[0].1;
    let to_hot_value = |group: &&[(u64, u32)]| HotValue {
        value: format_value(first_row_index(group)),
        share: group.len() as f64 / rows.len() as f64,
        dedicated_nodes: ((group.len() as f64 / mean_node_load + 0.5) as u32).max(1),
    };
    Some(HotValueIsolation {
        hot_values: hot_values[..count].iter().map(to_hot_value).collect(),
        imbalance,
    })
}
