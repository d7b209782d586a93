//! Slot assignment as by `valkey-cli --cluster`, which inherited it from `redis-cli`.
//!
//! Nodes are (ID, weight) pairs. Ties are broken by join order, whereas the real tool uses the
//! arbitrary order of `CLUSTER NODES`. Its 2% threshold for skipping a rebalance is not modelled.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;

pub(crate) const SLOT_COUNT: u32 = 16_384;

/// `create`: one contiguous range per node, regardless of weight.
pub(crate) fn create(owners: &mut [NodeId], nodes: &[(NodeId, u32)]) {
    // Single precision, as in the tool, whose rounding errors decide some boundaries.
    let slots_per_node = owners.len() as f32 / nodes.len() as f32;
    let (mut start, mut cursor) = (0, 0.0);
    for (index, (node, _)) in nodes.iter().enumerate() {
        cursor += slots_per_node;
        let end = if index + 1 == nodes.len() { owners.len() } else { (cursor + 0.5) as usize };
        let end = end.max(start + 1).min(owners.len());
        owners[start..end].fill(*node);
        start = end;
    }
}

/// `rebalance --cluster-use-empty-primaries`: the node with the largest surplus gives its lowest
/// slots to the node with the largest deficit. An owner that is not in `nodes` has weight zero.
pub(crate) fn rebalance(owners: &mut [NodeId], nodes: &[(NodeId, u32)]) {
    let mut slots: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
    for (slot, owner) in owners.iter().enumerate() {
        slots.entry(*owner).or_default().push(slot);
    }
    let total_weight: i64 = nodes.iter().map(|(_, weight)| i64::from(*weight)).sum();
    let mut balances = Vec::new();
    for (node, weight) in nodes {
        let quota = owners.len() as i64 * i64::from(*weight) / total_weight;
        balances.push(Balance::new(*node, slots.remove(node).unwrap_or_default(), quota));
    }
    balances.extend(slots.into_iter().map(|(node, slots)| Balance::new(node, slots, 0)));
    distribute_remainder(&mut balances, nodes.len());
    balances.sort_by_key(|it| it.surplus);
    let donated = balances.iter().rev().flat_map(|it| &it.slots[..it.surplus.max(0) as usize]);
    let recipients = balances.iter().flat_map(|it| (it.surplus..0).map(|_| it.node));
    for (slot, node) in donated.zip(recipients) {
        owners[*slot] = node;
    }
}

struct Balance {
    node: NodeId,
    slots: Vec<usize>,
    /// Negative for a deficit.
    surplus: i64,
}

impl Balance {
    fn new(node: NodeId, slots: Vec<usize>, quota: i64) -> Self {
        Self { node, surplus: slots.len() as i64 - quota, slots }
    }
}

/// Quotas are rounded down. The remaining slots go in turn to the members without a surplus.
fn distribute_remainder(balances: &mut [Balance], member_count: usize) {
    let remainder: i64 = balances.iter().map(|it| it.surplus).sum();
    // The remainder is less than the member count, so at least one member qualifies.
    let recipients: Vec<usize> =
        (0..member_count).filter(|it| balances[*it].surplus <= 0).collect();
    for index in recipients.iter().cycle().take(remainder as usize) {
        balances[*index].surplus -= 1;
    }
}
