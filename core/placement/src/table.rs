//! Maps fixed partitions to weighted nodes with minimal movement.

use super::{NO_OWNER, NodeSpec, Owners, valkey};
use alloc::vec::Vec;
use shardlab_base::NodeId;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionTable {
    partition_owners: Vec<NodeId>,
    /// (node, weight) pairs, in join order. Weights are relative to each other.
    nodes: Vec<(NodeId, u32)>,
    /// Whether partitions are assigned as by `valkey-cli`.
    emulates_valkey: bool,
}

impl PartitionTable {
    #[must_use]
    pub fn new(partitions: u32) -> Self {
        Self {
            partition_owners: alloc::vec![NO_OWNER; partitions.max(1) as usize],
            nodes: Vec::new(),
            emulates_valkey: false,
        }
    }

    pub(crate) fn valkey() -> Self {
        Self { emulates_valkey: true, ..Self::new(valkey::SLOT_COUNT) }
    }

    /// Whether `join_all` would create a Valkey cluster, which differs from joining one by one.
    pub(crate) fn prefers_batch_join(&self) -> bool {
        self.emulates_valkey && self.nodes.is_empty()
    }

    pub(crate) fn join_all(&mut self, specs: &[NodeSpec<'_>]) {
        if !self.prefers_batch_join() {
            return specs.iter().for_each(|spec| self.join(spec.node, spec.weight));
        }
        self.nodes = specs.iter().map(|spec| (spec.node, spec.weight.max(1))).collect();
        valkey::create(&mut self.partition_owners, &self.nodes);
        if specs.windows(2).any(|pair| pair[0].weight != pair[1].weight) {
            self.rebalance();
        }
    }

    /// The owner of each partition.
    #[must_use]
    pub fn partition_owners(&self) -> &[NodeId] {
        &self.partition_owners
    }

    #[must_use]
    pub fn owner_of(&self, partition: usize) -> Option<NodeId> {
        self.partition_owners.get(partition).copied().filter(|node| *node != NO_OWNER)
    }

    /// The partition's owner, followed by the next nodes in join order as replicas.
    #[must_use]
    pub fn owners(&self, partition: usize, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let Some(first) = self.owner_of(partition) else { return owners };
        owners.add(first);
        let index = self.nodes.iter().position(|(node, _)| *node == first).unwrap_or(0);
        let nodes = self.nodes.iter().map(|(node, _)| *node);
        for node in nodes.clone().skip(index + 1).chain(nodes) {
            if owners.len() >= count.min(self.nodes.len()) {
                break;
            }
            owners.add(node);
        }
        owners
    }

    /// The node's share of partitions, in millionths.
    #[must_use]
    pub fn share_ppm(&self, node: NodeId) -> u32 {
        let owned = self.partition_owners.iter().filter(|owner| **owner == node).count() as u64;
        (owned * 1_000_000 / self.partition_owners.len() as u64) as u32
    }

    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        // Assumes 2 bytes per partition owner and 8 per (node, weight) pair.
        2 * self.partition_owners.len() as u64 + 8 * self.nodes.len() as u64
    }

    pub fn assign(&mut self, partition: usize, node: NodeId) {
        if let Some(owner) = self.partition_owners.get_mut(partition) {
            *owner = node;
        }
    }

    pub fn join(&mut self, node: NodeId, weight: u32) {
        match self.nodes.iter_mut().find(|(other, _)| *other == node) {
            Some((_, existing_weight)) => *existing_weight = weight.max(1),
            None => self.nodes.push((node, weight.max(1))),
        }
        self.rebalance();
    }

    /// Changes the weights of several members and then rebalances once. Rebalancing after each one
    /// would move partitions for the sake of quotas that the next change overturns.
    ///
    /// Nothing moves if the weights keep their proportions. A rebalance would not ensure that,
    /// because `valkey-cli` rounds its quotas differently when it creates a cluster.
    pub(crate) fn set_weights(&mut self, specs: &[NodeSpec<'_>]) {
        let old_nodes = self.nodes.clone();
        for (node, weight) in &mut self.nodes {
            if let Some(spec) = specs.iter().find(|spec| spec.node == *node) {
                *weight = spec.weight.max(1);
            }
        }
        if !have_same_proportions(&old_nodes, &self.nodes) {
            self.rebalance();
        }
    }

    pub fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|(other, _)| *other != node);
        self.rebalance();
    }

    /// Brings each node to its weighted quota. Only surplus and ownerless partitions move.
    fn rebalance(&mut self) {
        let len = self.partition_owners.len() as u64;
        let total_weight: u64 = self.nodes.iter().map(|(_, weight)| u64::from(*weight)).sum();
        if total_weight == 0 {
            self.partition_owners.fill(NO_OWNER);
            return;
        }
        if self.emulates_valkey {
            return valkey::rebalance(&mut self.partition_owners, &self.nodes);
        }
        // Largest remainder method; ties go to the earlier node.
        let quota = |weight: u32| len * u64::from(weight) / total_weight;
        let mut remaining_quotas: Vec<u64> =
            self.nodes.iter().map(|(_, weight)| quota(*weight)).collect();
        let mut order: Vec<usize> = (0..remaining_quotas.len()).collect();
        let remainder = |index: usize| {
            let (_, weight) = self.nodes[index];
            len * u64::from(weight) % total_weight
        };
        order.sort_by(|a, b| (remainder(*b), *a).cmp(&(remainder(*a), *b)));
        let leftover = len - remaining_quotas.iter().sum::<u64>();
        for index in order.into_iter().take(leftover as usize) {
            remaining_quotas[index] += 1;
        }
        // Sorted for binary search, since every partition needs a lookup.
        let mut node_indexes: Vec<(NodeId, usize)> =
            self.nodes.iter().enumerate().map(|(index, (node, _))| (*node, index)).collect();
        node_indexes.sort();
        let mut unassigned = Vec::new();
        let mut cached_lookup: Option<(NodeId, usize)> = None;
        for (partition, owner) in self.partition_owners.iter().enumerate() {
            if cached_lookup.is_none_or(|(node, _)| node != *owner) {
                let position = node_indexes.binary_search_by_key(owner, |(node, _)| *node);
                cached_lookup = position.ok().map(|row| node_indexes[row]);
            }
            match cached_lookup {
                Some((_, index)) if remaining_quotas[index] > 0 => remaining_quotas[index] -= 1,
                _ => unassigned.push(partition),
            }
        }
        let mut index = 0;
        for partition in unassigned {
            while index + 1 < remaining_quotas.len() && remaining_quotas[index] == 0 {
                index += 1;
            }
            self.partition_owners[partition] = self.nodes[index].0;
            remaining_quotas[index] = remaining_quotas[index].saturating_sub(1);
        }
    }
}

/// Whether each node has the same share of the total weight in both lists, which name the same nodes
/// in the same order.
fn have_same_proportions(before: &[(NodeId, u32)], after: &[(NodeId, u32)]) -> bool {
    let total_weight = |nodes: &[(NodeId, u32)]| -> u64 {
        nodes.iter().map(|(_, weight)| u64::from(*weight)).sum()
    };
    let (old_total, new_total) = (total_weight(before), total_weight(after));
    before.iter().zip(after).all(|((_, old_weight), (_, new_weight))| {
        u64::from(*old_weight) * new_total == u64::from(*new_weight) * old_total
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_node_takes_evenly_from_others() {
        let mut table = PartitionTable::new(1_000);
        for node in 0..3 {
            table.join(NodeId(node), 100);
        }
        let before = table.clone();
        table.join(NodeId(3), 100);
        let mut donated = [0; 3];
        for (old, new) in before.partition_owners().iter().zip(table.partition_owners()) {
            if old != new {
                assert_eq!(*new, NodeId(3));
                donated[old.0 as usize] += 1;
            }
        }
        assert_eq!(donated.iter().sum::<i32>(), 250);
        assert!(donated.iter().all(|donated| (83..=84).contains(donated)), "{donated:?}");
    }

    #[test]
    fn leave_moves_only_departed_partitions() {
        let mut table = PartitionTable::new(100);
        for (node, weight) in [(0, 100), (1, 100), (2, 200)] {
            table.join(NodeId(node), weight);
        }
        assert_eq!([0, 1, 2].map(|n| table.share_ppm(NodeId(n))), [250_000, 250_000, 500_000]);
        let before = table.clone();
        table.leave(NodeId(0));
        let moved = before
            .partition_owners()
            .iter()
            .zip(table.partition_owners())
            .filter(|(old, new)| old != new);
        // Quotas become 33 and 67: node 1 gains 8, node 2 gains 17, and nothing else moves.
        assert_eq!(moved.count(), 25);
        table.leave(NodeId(1));
        table.leave(NodeId(2));
        assert_eq!(table.owner_of(5), None);
        assert!(PartitionTable::new(0).owners(/* partition */ 0, /* count */ 3).is_empty());
    }
}
