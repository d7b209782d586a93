//! Range partitioning: the ordered key space is cut at split points, and each range has one owner.
//!
//! Scans touch few nodes, but monotonic keys all hit the last range. This module maintains only the
//! map from ranges to nodes and moves no data. `Range` is that whole map, and a `RangePartition` is
//! one range in it.

use super::keys::KeySet;
use super::{HashedKey, NO_OWNER, NodeSpec, Owners, Placement};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangePartition {
    /// Inclusive lower bound; empty for the first range.
    pub start: Rc<[u8]>,
    pub node: NodeId,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Range {
    partitions: Vec<RangePartition>,
    /// (node, weight) pairs, sorted by node.
    nodes: Vec<(NodeId, u32)>,
    /// Sorted key sample for estimating range sizes.
    sample: Rc<Vec<Rc<[u8]>>>,
    /// Number of ranges that `fit_to_keys` creates for each node.
    ranges_per_node: usize,
}

/// Most keys retained in `sample`.
const MAX_RETAINED_SAMPLE_KEYS: usize = 4_096;
/// Approximate number of keys that are sorted to choose the initial split points.
const SPLIT_SAMPLE_SIZE: usize = 50_000;

impl Range {
    /// Creates unassigned ranges split at `splits`.
    #[must_use]
    pub fn new(splits: &[Rc<str>], ranges_per_node: u32) -> Self {
        let mut starts: Vec<Rc<[u8]>> = alloc::vec![Rc::from(&b""[..])];
        starts.extend(splits.iter().map(|split| Rc::from(split.as_bytes())));
        starts.sort();
        starts.dedup();
        let partitions = starts.into_iter().map(|start| RangePartition { start, node: NO_OWNER });
        Self {
            partitions: partitions.collect(),
            ranges_per_node: ranges_per_node.max(1) as usize,
            ..Self::default()
        }
    }

    #[must_use]
    pub fn partitions(&self) -> &[RangePartition] {
        &self.partitions
    }

    /// Index of the range that a key belongs to.
    #[must_use]
    pub fn find(&self, key: &[u8]) -> usize {
        self.partitions.partition_point(|partition| &*partition.start <= key).saturating_sub(1)
    }

    /// `find` for the keys with the given indexes. Compares 8-byte prefixes, and full keys on ties.
    fn find_all<'k>(
        &'k self,
        keys: &'k KeySet,
        key_indexes: core::ops::Range<usize>,
    ) -> impl Iterator<Item = usize> + 'k {
        let prefixes: Vec<u64> =
            self.partitions.iter().map(|partition| key_prefix(&partition.start)).collect();
        key_indexes.map(move |index| {
            let key = keys.key(index);
            let target = key_prefix(key);
            let from = prefixes.partition_point(|prefix| *prefix < target);
            let ties = prefixes[from..].iter().take_while(|prefix| **prefix == target).count();
            let ties = &self.partitions[from..from + ties];
            (from + ties.partition_point(|partition| &*partition.start <= key)).saturating_sub(1)
        })
    }

    /// How many keys lie in each range.
    #[must_use]
    pub fn keys_per_range(&self, keys: &KeySet) -> Vec<u32> {
        let mut counts = alloc::vec![0; self.partitions.len()];
        for index in self.find_all(keys, 0..keys.len()) {
            counts[index] += 1;
        }
        counts
    }

    /// Indexes of the ranges overlapping `from..to`.
    #[must_use]
    pub fn overlapping(&self, from: &[u8], to: &[u8]) -> core::ops::Range<usize> {
        let first = self.find(from);
        let end = self.partitions.partition_point(|partition| &*partition.start < to);
        first..end.max(first + 1).min(self.partitions.len())
    }

    /// Starts a new range at `split_key` on the same node. Returns false if one starts there.
    pub fn split(&mut self, split_key: &[u8]) -> bool {
        let index = self.find(split_key);
        match self.partitions.get(index) {
            Some(partition) if &*partition.start != split_key => {
                let node = partition.node;
                self.partitions.insert(index + 1, RangePartition { start: split_key.into(), node });
                true
            }
            _ => false,
        }
    }

    /// Merges the range starting at `split_key` into its predecessor. Returns false if none does.
    pub fn merge(&mut self, split_key: &[u8]) -> bool {
        let index = self.find(split_key);
        let exists = index > 0
            && self.partitions.get(index).is_some_and(|partition| &*partition.start == split_key);
        if exists {
            self.partitions.remove(index);
        }
        exists
    }

    pub fn assign(&mut self, key: &[u8], node: NodeId) {
        let index = self.find(key);
        if let Some(partition) = self.partitions.get_mut(index) {
            partition.node = node;
        }
    }

    /// The node with the fewest ranges for its weight.
    #[must_use]
    pub fn least_loaded(&self) -> Option<NodeId> {
        let load = |node: NodeId, weight: u32| {
            let owned =
                self.partitions.iter().filter(|partition| partition.node == node).count() as u64;
            // Scaling preserves precision in the integer division.
            owned * 100_000 / u64::from(weight)
        };
        let least_loaded = self.nodes.iter().min_by_key(|(node, weight)| load(*node, *weight));
        least_loaded.map(|(node, _)| *node)
    }

    /// Samples `keys` and, if there are no splits yet, splits at their quantiles.
    pub fn fit_to_keys<'k>(&mut self, keys: impl ExactSizeIterator<Item = &'k [u8]>) {
        let stride = (keys.len() / SPLIT_SAMPLE_SIZE).max(1);
        // Sorting by an integer prefix first avoids dereferencing the keys in most comparisons.
        let mut sorted: Vec<(u64, &[u8])> =
            keys.step_by(stride).map(|key| (key_prefix(key), key)).collect();
        sorted.sort();
        let sorted: Vec<&[u8]> = sorted.into_iter().map(|(_, key)| key).collect();
        let step = sorted.len().div_ceil(MAX_RETAINED_SAMPLE_KEYS).max(1);
        self.sample = Rc::new(sorted.iter().step_by(step).map(|key| Rc::from(*key)).collect());
        if self.partitions.len() > 1 || self.nodes.is_empty() || sorted.is_empty() {
            return;
        }
        let range_count = self.nodes.len() * self.ranges_per_node;
        for boundary in 1..range_count {
            self.split(sorted[sorted.len() * boundary / range_count]);
        }
        let (partitions, nodes) = (self.partitions.len(), &self.nodes);
        for (index, partition) in self.partitions.iter_mut().enumerate() {
            let (node, _weight) = nodes[index * nodes.len() / partitions];
            partition.node = node;
        }
    }

    /// How many keys of the sample lie in each range.
    fn sample_counts_per_range(&self) -> Vec<usize> {
        let ends = self
            .partitions
            .iter()
            .skip(1)
            .map(|partition| self.sample.partition_point(|key| **key < *partition.start));
        let mut start = 0;
        let mut sizes = Vec::new();
        for end in ends.chain([self.sample.len()]) {
            sizes.push(end.saturating_sub(start));
            start = end;
        }
        sizes
    }

    /// Moves ranges or their tails from the fullest nodes until `node` has its quota, which is
    /// proportional to its weight. Sizes, loads and quotas count sample keys.
    fn rebalance_onto(&mut self, node: NodeId) {
        if self.sample.is_empty() {
            return;
        }
        let total_weight: u64 = self.nodes.iter().map(|(_, weight)| u64::from(*weight)).sum();
        let node_weight =
            self.nodes.iter().find(|(other, _)| *other == node).map_or(0, |(_, weight)| *weight);
        let quota =
            (self.sample.len() as u64 * u64::from(node_weight) / total_weight.max(1)) as usize;
        // Start keys of ranges given up on, because their sample ends in repeats of one (hot) key.
        let mut unsplittable: Vec<Rc<[u8]>> = Vec::new();
        // The iteration limit only guarantees termination.
        for _ in 0..4 * self.nodes.len() + self.partitions.len() {
            let sizes = self.sample_counts_per_range();
            let load = |node: NodeId| -> usize {
                self.partitions
                    .iter()
                    .zip(&sizes)
                    .filter(|(partition, _)| partition.node == node)
                    .map(|(_, size)| size)
                    .sum()
            };
            let deficit = quota.saturating_sub(load(node));
            let others = self.nodes.iter().map(|(other, _)| *other).filter(|other| *other != node);
            let can_donate = |partition: &RangePartition, donor| {
                partition.node == donor && !unsplittable.contains(&partition.start)
            };
            let others =
                others.filter(|other| self.partitions.iter().any(|it| can_donate(it, *other)));
            let Some(fullest) = others.max_by_key(|other| load(*other)) else { return };
            let largest = (0..self.partitions.len())
                .filter(|index| can_donate(&self.partitions[*index], fullest))
                .max_by_key(|index| sizes[*index]);
            let Some(index) = largest else { return };
            if deficit == 0 || sizes[index] == 0 || load(fullest) <= load(node) + 1 {
                return;
            }
            let keys_to_move = (load(fullest) - load(node)).div_ceil(2).min(deficit).max(1);
            if sizes[index] > keys_to_move {
                // Only the end of the range moves.
                let end: usize = sizes[..=index].iter().sum();
                let last_retained = self.sample[end - keys_to_move - 1].clone();
                let split_key = self.sample[end - keys_to_move..end]
                    .iter()
                    .find(|key| **key != last_retained)
                    .cloned();
                // If there is no split key, the tail is one repeated hot key. Split that key off,
                // so that the keys before it can move in a later iteration. Give up on the range if
                // `node` already has over half of its quota or no key precedes the hot one.
                if split_key.is_some_and(|key| self.split(&key)) {
                    self.partitions[index + 1].node = node;
                } else if deficit * 2 < quota
                    || self.sample[end - sizes[index]] == last_retained
                    || !self.split(&last_retained)
                {
                    unsplittable.push(self.partitions[index].start.clone());
                }
            } else {
                self.partitions[index].node = node;
            }
        }
    }
}

impl Placement for Range {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let Some(first) = self.owner(key) else { return owners };
        owners.add(first);
        let nodes: Vec<NodeId> = self.nodes.iter().map(|(node, _)| *node).collect();
        let index = nodes.iter().position(|node| *node == first).unwrap_or(0);
        // Further replicas go on the nodes that follow the owner, wrapping around.
        owners.fill(&nodes, index, count.min(nodes.len()));
        owners
    }

    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        let partition = self.partitions.get(self.find(key.key))?;
        (partition.node != NO_OWNER).then_some(partition.node)
    }

    fn needs_key_bytes(&self) -> bool {
        true
    }

    fn place_keys(
        &self,
        keys: &KeySet,
        key_indexes: core::ops::Range<usize>,
        assignments: &mut Vec<NodeId>,
    ) {
        let node =
            |index: usize| self.partitions.get(index).map_or(NO_OWNER, |partition| partition.node);
        assignments.extend(self.find_all(keys, key_indexes).map(node));
    }

    /// The node's share of the number of ranges, whatever their sizes, in parts per million.
    fn share_ppm(&self, node: NodeId) -> u32 {
        let owned =
            self.partitions.iter().filter(|partition| partition.node == node).count() as u64;
        (owned * 1_000_000 / self.partitions.len().max(1) as u64) as u32
    }

    fn memory_bytes(&self) -> u64 {
        // A modelled size, not a measured one: 12 bytes per range plus its start key.
        self.partitions.iter().map(|partition| 12 + partition.start.len() as u64).sum()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        let is_new = !self.nodes.iter().any(|(node, _)| *node == spec.node);
        self.nodes.retain(|(node, _)| *node != spec.node);
        self.nodes.push((spec.node, spec.weight.max(1)));
        self.nodes.sort();
        let has_unassigned = self.partitions.iter().any(|partition| partition.node == NO_OWNER);
        if has_unassigned || (is_new && self.sample.is_empty()) {
            // Without a sample, assign ranges evenly in order.
            let (partitions, nodes) = (self.partitions.len(), &self.nodes);
            for (index, partition) in self.partitions.iter_mut().enumerate() {
                let (node, _weight) = nodes[index * nodes.len() / partitions];
                partition.node = node;
            }
        } else {
            self.rebalance_onto(spec.node);
        }
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|(other, _)| *other != node);
        for index in 0..self.partitions.len() {
            if self.partitions[index].node == node {
                let successor = self.least_loaded().unwrap_or(NO_OWNER);
                self.partitions[index].node = successor;
            }
        }
    }
}

/// The first 8 bytes as an order-preserving integer.
fn key_prefix(key: &[u8]) -> u64 {
    let mut bytes = [0; 8];
    let len = key.len().min(8);
    bytes[..len].copy_from_slice(&key[..len]);
    u64::from_be_bytes(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use alloc::string::String;

    fn spec(number: u32) -> NodeSpec<'static> {
        NodeSpec { node: NodeId(number), name: "", weight: 100 }
    }

    #[test]
    fn ranges_cover_all_keys_across_splits_merges_and_membership_changes() {
        let keys: Vec<String> = (0..1_000).map(|n| format!("key:{n:04}")).collect();
        let mut ranges = Range::new(&[], 2);
        for number in 0..4 {
            ranges.join(&spec(number));
        }
        ranges.fit_to_keys(keys.iter().map(String::as_bytes));
        assert_eq!(ranges.partitions().len(), 8);
        let load = |ranges: &Range, node| {
            let owner =
                |key: &&String| ranges.owner(HashedKey::new(key.as_bytes())) == Some(NodeId(node));
            keys.iter().filter(owner).count()
        };
        for node in 0..4 {
            assert!((245..=255).contains(&load(&ranges, node)));
        }
        assert!(ranges.split(b"key:0100") && !ranges.split(b"key:0100"));
        assert!(ranges.merge(b"key:0100") && !ranges.merge(b"key:0100") && !ranges.merge(b""));
        ranges.join(&spec(4));
        let loads: Vec<usize> = (0..5).map(|node| load(&ranges, node)).collect();
        assert_eq!(loads.iter().sum::<usize>(), 1_000);
        assert!((190..=210).contains(&loads[4]), "{loads:?}");
        ranges.leave(NodeId(2));
        assert_eq!(load(&ranges, 2), 0);
        assert_eq!((0..5).map(|node| load(&ranges, node)).sum::<usize>(), 1_000);
        assert_eq!(ranges.overlapping(b"", b"key:0001").len(), 1);
        assert_eq!(ranges.overlapping(b"", b"z").len(), ranges.partitions().len());
        assert_eq!(ranges.overlapping(b"z", b"a").len(), 1);
    }

    #[test]
    fn ranges_have_owners_only_while_nodes_exist() {
        let mut ranges = Range::new(&["m".into()], 1);
        assert_eq!(ranges.owner(HashedKey::new(b"a")), None);
        ranges.fit_to_keys(core::iter::empty());
        ranges.join(&spec(0));
        ranges.join(&spec(1));
        assert_eq!(ranges.owner(HashedKey::new(b"a")), Some(NodeId(0)));
        assert_eq!(ranges.owner(HashedKey::new(b"m")), Some(NodeId(1)));
        ranges.leave(NodeId(0));
        ranges.leave(NodeId(1));
        assert_eq!(ranges.owner(HashedKey::new(b"a")), None);
    }
}
