//! Slot assignment as by `valkey-cli --cluster`, which inherited it from `redis-cli`.
//!
//! A `PartitionTable` with Redis Cluster's parameters uses these functions, so that it predicts the
//! node of every key in a real cluster. The tool creates a cluster with one contiguous range of
//! slots per node. To rebalance, it compares each node's slot count with its weighted quota, and
//! the nodes with the largest surplus give their lowest slots to those with the largest deficit.
//!
//! For example, three nodes start at slots 0, 5461 and 10923. A fourth takes the first quarter of
//! each range: 0 to 1364, 5461 to 6826 and 10923 to 12287.
//!
//! Ties are broken by join order, whereas the real tool uses the arbitrary order of `CLUSTER
//! NODES`. Its 2 % threshold for skipping a rebalance is not modelled.

use super::{WeightedNode, total_weight};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;

pub(crate) const SLOT_COUNT: u32 = 16_384;

/// Emulates `create`, which ignores weights. `owners` has one entry per slot.
pub(crate) fn create(owners: &mut [NodeId], nodes: &[WeightedNode]) {
    // Single precision, as in the tool, whose rounding errors decide some boundaries.
    let slots_per_node = owners.len() as f32 / nodes.len() as f32;
    let (mut start, mut cursor) = (0, 0.0);
    for (index, member) in nodes.iter().enumerate() {
        cursor += slots_per_node;
        let is_last = index + 1 == nodes.len();
        let rounded_end = if is_last { owners.len() } else { (cursor + 0.5) as usize };
        // Every node gets at least one slot, as long as any remain.
        let end = rounded_end.max(start + 1).min(owners.len());
        owners[start..end].fill(member.node);
        start = end;
    }
}

/// Emulates `rebalance --cluster-use-empty-primaries`. An owner that is not among `nodes` has left,
/// and gives up all its slots.
pub(crate) fn rebalance(owners: &mut [NodeId], nodes: &[WeightedNode]) {
    let mut slots: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
    for (slot, owner) in owners.iter().enumerate() {
        slots.entry(*owner).or_default().push(slot);
    }
    let denominator = total_weight(nodes) as i64;
    let mut balances = Vec::new();
    for WeightedNode { node, weight } in nodes {
        let quota = owners.len() as i64 * i64::from(*weight) / denominator;
        balances.push(Balance::new(*node, slots.remove(node).unwrap_or_default(), quota));
    }
    for (departed, owned_slots) in slots {
        balances.push(Balance::new(departed, owned_slots, /* quota */ 0));
    }
    distribute_remainder(&mut balances, nodes.len());

    // Pair the slots of the largest surpluses with the vacancies of the largest deficits.
    balances.sort_by_key(|balance| balance.surplus);
    let donated = balances.iter().rev().flat_map(Balance::donated_slots);
    let recipients =
        balances.iter().flat_map(|balance| core::iter::repeat_n(balance.node, balance.deficit()));
    for (slot, node) in donated.zip(recipients) {
        owners[*slot] = node;
    }
}

/// A node's slots, and how far their number is from its quota.
struct Balance {
    node: NodeId,
    /// In ascending order.
    slots: Vec<usize>,
    /// Negative for a deficit.
    surplus: i64,
}

impl Balance {
    fn new(node: NodeId, slots: Vec<usize>, quota: i64) -> Self {
        Self { node, surplus: slots.len() as i64 - quota, slots }
    }

    fn donated_slots(&self) -> &[usize] {
        &self.slots[..self.surplus.max(0) as usize]
    }

    fn deficit(&self) -> usize {
        (-self.surplus).max(0) as usize
    }
}

/// Quotas are rounded down. The remaining slots go in turn to the members without a surplus.
fn distribute_remainder(balances: &mut [Balance], member_count: usize) {
    let remainder: i64 = balances.iter().map(|balance| balance.surplus).sum();
    // The remainder is less than the member count, so at least one member qualifies.
    let recipients: Vec<usize> =
        (0..member_count).filter(|index| balances[*index].surplus <= 0).collect();
    for index in recipients.iter().cycle().take(remainder as usize) {
        balances[*index].surplus -= 1;
    }
}
