//! Evaluates moving hot values to dedicated nodes.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use super::advice::MAX_IMBALANCE;
use super::jump;

const MAX_HOT_VALUES: usize = 3;
/// Isolating another value must cut the peak load below this fraction.
const REQUIRED_LOAD_RATIO: f64 = 0.9;

#[derive(Clone, Debug, PartialEq)]
pub struct HotValue {
    pub value: String,
    /// Fraction of all rows.
    pub share: f64,
    pub nodes: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub struct HotValueIsolation {
    /// Largest first.
    pub hot_values: Vec<HotValue>,
    /// Max/mean load after isolation.
    pub imbalance: f64,
}

/// Isolates the largest values if one exceeds the mean node load or the key is skewed. Returns
/// `None` if that does not help. `rows` holds sorted (hash, row index) pairs.
pub(super) fn isolate_hot_values(
    rows: &[(u64, u32)],
    nodes: u32,
    imbalance: f64,
    format_value: impl Fn(u32) -> String,
) -> Option<HotValueIsolation> {
    let mean = rows.len() as f64 / f64::from(nodes);
    let groups = || rows.chunk_by(|row, next| row.0 == next.0);
    let mut hot_values: Vec<&[(u64, u32)]> =
        groups().filter(|group| 2.0 * group.len() as f64 >= mean).collect();
    hot_values.sort_by_key(|group| (usize::MAX - group.len(), group[0].0));
    if hot_values.first().is_none_or(|top| imbalance <= MAX_IMBALANCE && (top.len() as f64) < mean)
    {
        return None;
    }
    hot_values.truncate(MAX_HOT_VALUES);
    let (mut best, mut dedicated_nodes, mut max_dedicated_load) = (None, 0, 0.0_f64);
    for (index, group) in hot_values.iter().enumerate() {
        let nodes_needed = ((group.len() as f64 / mean + 0.5) as u32).max(1);
        dedicated_nodes += nodes_needed;
        let Some(shared_nodes) =
            nodes.checked_sub(dedicated_nodes).filter(|remaining| *remaining > 0)
        else {
            break;
        };
        max_dedicated_load = max_dedicated_load.max(group.len() as f64 / f64::from(nodes_needed));
        let mut loads = vec![0_u32; shared_nodes as usize];
        for other in
            groups().filter(|other| !hot_values[..=index].iter().any(|it| it[0].0 == other[0].0))
        {
            loads[jump(other[0].0, shared_nodes) as usize] += other.len() as u32;
        }
        let max_shared_load = f64::from(loads.iter().copied().max().unwrap_or_default());
        let new_imbalance = max_dedicated_load.max(max_shared_load) / mean;
        if new_imbalance < REQUIRED_LOAD_RATIO * best.map_or(imbalance, |(_, best)| best) {
            best = Some((index + 1, new_imbalance));
        }
    }
    let (count, imbalance) = best?;
    let to_hot_value = |group: &&[(u64, u32)]| HotValue {
        value: format_value(group[0].1),
        share: group.len() as f64 / rows.len() as f64,
        nodes: ((group.len() as f64 / mean + 0.5) as u32).max(1),
    };
    Some(HotValueIsolation {
        hot_values: hot_values[..count].iter().map(to_hot_value).collect(),
        imbalance,
    })
}
