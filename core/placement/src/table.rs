//! Assigns a fixed number of partitions to weighted nodes, moving few of them on a change.
//!
//! Hash slots and composite partitioning both map a key to a partition that never changes, and use
//! this table to find the partition's node. After a membership change, each node gets a *quota* of
//! partitions in proportion to its weight. It keeps the partitions that it has, up to that quota,
//! and the others go to the nodes that have room.
//!
//! For example, three nodes own four of 12 partitions each. When a fourth joins, all quotas become
//! 3, so each old node hands over its last partition and nothing else moves.
//!
//! A table of Redis Cluster's slots is the exception. It must predict a real cluster, so the
//! `valkey` module chooses its quotas and moves exactly as the tool `valkey-cli` does.

use super::{NO_OWNER, NodeSpec, Owners, WeightedNode, total_weight, update_weights, valkey};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;
use shardlab_base::NodeId;

/// The owner of each of a fixed number of partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionTable {
    /// All `NO_OWNER` while there are no nodes.
    partition_owners: Vec<NodeId>,
    /// In join order.
    nodes: Vec<WeightedNode>,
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

    /// A table of the slots of a Valkey or Redis cluster.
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
        self.nodes = specs.iter().map(|spec| WeightedNode::new(spec.node, spec.weight)).collect();
        valkey::create(&mut self.partition_owners, &self.nodes);
        // The tool ignores weights when it creates a cluster, so unequal ones need a second step.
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
        let index = self.nodes.iter().position(|member| member.node == first).unwrap_or(0);
        let nodes = self.nodes.iter().map(|member| member.node);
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

    /// Adds a node or updates its weight, and rebalances.
    pub fn join(&mut self, node: NodeId, weight: u32) {
        let joining = WeightedNode::new(node, weight);
        match self.nodes.iter_mut().find(|member| member.node == node) {
            Some(member) => *member = joining,
            None => self.nodes.push(joining),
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
        update_weights(&mut self.nodes, specs);
        if !have_same_proportions(&old_nodes, &self.nodes) {
            self.rebalance();
        }
    }

    pub fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|member| member.node != node);
        self.rebalance();
    }

    /// Brings each node to its weighted quota. Only surplus and ownerless partitions move.
    fn rebalance(&mut self) {
        if self.nodes.is_empty() {
            self.partition_owners.fill(NO_OWNER);
            return;
        }
        if self.emulates_valkey {
            return valkey::rebalance(&mut self.partition_owners, &self.nodes);
        }
        let mut unfilled_quotas = self.quotas();
        let node_indexes: BTreeMap<NodeId, usize> =
            self.nodes.iter().enumerate().map(|(index, member)| (member.node, index)).collect();

        // Each member keeps its lowest partitions. A run with one owner needs only one lookup.
        let mut unassigned: Vec<usize> = Vec::new();
        let mut run_start = 0;
        for run in self.partition_owners.chunk_by(|left, right| left == right) {
            let mut kept = 0;
            if let Some(&index) = node_indexes.get(&run[0]) {
                kept = run.len().min(unfilled_quotas[index]);
                unfilled_quotas[index] -= kept;
            }
            unassigned.extend(run_start + kept..run_start + run.len());
            run_start += run.len();
        }

        // The other partitions fill the open quotas, in join order.
        let quotas_by_member = self.nodes.iter().zip(unfilled_quotas);
        let vacancies =
            quotas_by_member.flat_map(|(member, count)| core::iter::repeat_n(member.node, count));
        for (partition, node) in unassigned.into_iter().zip(vacancies) {
            self.partition_owners[partition] = node;
        }
    }

    /// The number of partitions due to each of `nodes`, by the largest remainder method: all shares
    /// are rounded down, and the leftover partitions go to the nodes that lost most by it.
    fn quotas(&self) -> Vec<usize> {
        let partition_count = self.partition_owners.len();
        let denominator = total_weight(&self.nodes);
        let numerator = |index: usize| partition_count as u64 * u64::from(self.nodes[index].weight);
        let mut quotas: Vec<usize> =
            (0..self.nodes.len()).map(|index| (numerator(index) / denominator) as usize).collect();
        // The sort is stable, so ties go to the earlier node.
        let mut by_remainder: Vec<usize> = (0..self.nodes.len()).collect();
        by_remainder.sort_by_key(|index| Reverse(numerator(*index) % denominator));
        let leftover = partition_count - quotas.iter().sum::<usize>();
        for index in by_remainder.into_iter().take(leftover) {
            quotas[index] += 1;
        }
        quotas
    }
}

/// Whether each node has the same share of the total weight in both lists, which name the same
/// nodes in the same order.
pub(crate) fn have_same_proportions(before: &[WeightedNode], after: &[WeightedNode]) -> bool {
    let (old_total, new_total) = (total_weight(before), total_weight(after));
    before
        .iter()
        .zip(after)
        .all(|(old, new)| u64::from(old.weight) * new_total == u64::from(new.weight) * old_total)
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
        assert_eq!(
            [0, 1, 2].map(|number| table.share_ppm(NodeId(number))),
            [250_000, 250_000, 500_000]
        );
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
