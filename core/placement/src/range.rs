//! Range partitioning: the ordered key space is cut at split points, and each range has one owner.
//!
//! Hashing scatters neighboring keys, so a scan must ask every node. Ranges keep them together, but
//! are balanced only if the split points suit the data, and ascending keys all hit the last range.
//! This module therefore keeps a sorted sample of the keys. The initial split points are the
//! quantiles of the keys, and a joining node takes ranges, or their upper ends, from the fullest
//! nodes until it has its share of the sample. So does a node whose share of the weight grows.
//!
//! For example, two nodes divide the keys 0 to 599 at 300. A third node's quota is 200 keys, so it
//! takes the upper 150 of one range and then the upper 50 of the other.
//!
//! Split points that the scenario gives are kept, and their ranges are dealt out by count alone.
//! The module maintains only the map from ranges to nodes, and moves no data.

use super::keys::KeySet;
use super::{
    HashedKey, NO_OWNER, NodeSpec, Owners, Placement, WeightedNode, load_per_weight, total_weight,
    update_weights,
};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::mix;

/// One range of keys, which ends where the next one starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangePartition {
    /// Inclusive lower bound; empty for the first range.
    pub start: Rc<[u8]>,
    /// `NO_OWNER` while there are no nodes.
    pub node: NodeId,
}

/// The map from all ranges to their nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Range {
    /// Sorted by start key.
    partitions: Vec<RangePartition>,
    /// Sorted by node ID.
    nodes: Vec<WeightedNode>,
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
            let below = prefixes.partition_point(|prefix| *prefix < target);
            let tie_count =
                prefixes[below..].iter().take_while(|prefix| **prefix == target).count();
            let ties = &self.partitions[below..below + tie_count];
            let ties_not_above = ties.partition_point(|partition| &*partition.start <= key);
            // The key's range is the last of those that do not start above it.
            (below + ties_not_above).saturating_sub(1)
        })
    }

    /// Indexes of the ranges overlapping `from..to`, which always include the range of `from`.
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

    /// Gives the range that contains `key` to `node`.
    pub fn assign(&mut self, key: &[u8], node: NodeId) {
        let index = self.find(key);
        if let Some(partition) = self.partitions.get_mut(index) {
            partition.node = node;
        }
    }

    /// The node with the fewest ranges for its weight.
    #[must_use]
    pub fn least_loaded(&self) -> Option<NodeId> {
        let load =
            |member: &&WeightedNode| load_per_weight(self.range_count(member.node), member.weight);
        self.nodes.iter().min_by_key(load).map(|member| member.node)
    }

    fn range_count(&self, node: NodeId) -> u64 {
        self.partitions.iter().filter(|partition| partition.node == node).count() as u64
    }

    /// Samples `keys` and, if there are no splits yet, splits them by the nodes' weights.
    pub fn fit_to_keys<'k>(&mut self, keys: impl ExactSizeIterator<Item = &'k [u8]>) {
        let stride = (keys.len() / SPLIT_SAMPLE_SIZE).max(1);
        // One key of every `stride` is sampled. Its offset is hashed, because a fixed one could
        // fall in step with periodic keys.
        let offset = |block: usize| (mix(block as u64) % stride as u64) as usize;
        let sampled =
            keys.enumerate().filter(|(index, _)| index % stride == offset(index / stride));
        // Sorting by an integer prefix first avoids dereferencing the keys in most comparisons.
        let mut sorted: Vec<(u64, &[u8])> =
            sampled.map(|(_, key)| (key_prefix(key), key)).collect();
        sorted.sort();
        let sorted: Vec<&[u8]> = sorted.into_iter().map(|(_, key)| key).collect();
        let step = sorted.len().div_ceil(MAX_RETAINED_SAMPLE_KEYS).max(1);
        self.sample = Rc::new(sorted.iter().step_by(step).map(|key| Rc::from(*key)).collect());
        if self.partitions.len() > 1 || self.nodes.is_empty() || sorted.is_empty() {
            return;
        }
        for index in self.initial_split_indexes(sorted.len()) {
            self.split(sorted[index]);
        }
        self.assign_evenly();
    }

    /// The indexes among `key_count` sorted keys at which the ranges after the first start. Each
    /// node's part of the keys follows its weight, and is divided into `ranges_per_node` ranges.
    fn initial_split_indexes(&self, key_count: usize) -> Vec<usize> {
        // A range weighs as much as its node.
        let range_weights = self
            .nodes
            .iter()
            .flat_map(|member| core::iter::repeat_n(member.weight, self.ranges_per_node));
        let total = total_weight(&self.nodes) * self.ranges_per_node as u64;
        let mut indexes = Vec::new();
        let mut weight_before = 0;
        for weight in range_weights {
            if weight_before > 0 {
                indexes.push((key_count as u64 * weight_before / total) as usize);
            }
            weight_before += u64::from(weight);
        }
        indexes
    }

    /// Gives each node an equally long run of consecutive ranges, regardless of weights and sizes.
    fn assign_evenly(&mut self) {
        let range_count = self.partitions.len();
        for (index, partition) in self.partitions.iter_mut().enumerate() {
            partition.node = self.nodes[index * self.nodes.len() / range_count].node;
        }
    }

    /// How many keys of the sample lie in each range.
    fn sample_counts_per_range(&self) -> Vec<usize> {
        // Each range but the last ends where the next one starts.
        let keys_before =
            |next: &RangePartition| self.sample.partition_point(|key| **key < *next.start);
        let ends = self.partitions.iter().skip(1).map(keys_before);
        let mut start = 0;
        let mut sizes = Vec::new();
        for end in ends.chain([self.sample.len()]) {
            sizes.push(end.saturating_sub(start));
            start = end;
        }
        sizes
    }

    /// Changes the weights of members, and then moves keys to each node whose quota has grown.
    pub(crate) fn set_weights(&mut self, specs: &[NodeSpec<'_>]) {
        let old_quotas: BTreeMap<NodeId, usize> =
            self.nodes.iter().map(|member| (member.node, self.quota(member.node))).collect();
        update_weights(&mut self.nodes, specs);
        for (node, old_quota) in old_quotas {
            if self.quota(node) > old_quota {
                self.rebalance_onto(node);
            }
        }
    }

    /// Moves ranges or their tails from the fullest nodes until `node` has its quota, which is
    /// proportional to its weight. Sizes, loads and quotas count sample keys.
    fn rebalance_onto(&mut self, node: NodeId) {
        if self.sample.is_empty() {
            return;
        }
        let quota = self.quota(node);
        // The start keys of the ranges that cannot be divided, because they end in one hot key.
        let mut unsplittable: Vec<Rc<[u8]>> = Vec::new();
        // The iteration limit only guarantees termination.
        for _ in 0..4 * self.nodes.len() + self.partitions.len() {
            let sizes = self.sample_counts_per_range();
            let Some(index) = self.range_to_take(node, &sizes, &unsplittable) else { return };
            let deficit = quota.saturating_sub(self.load(node, &sizes));
            let donor = self.partitions[index].node;
            let keys_to_move = self.keys_to_equalize(donor, node, &sizes).min(deficit);
            if keys_to_move == 0 || sizes[index] == 0 {
                return;
            }
            if sizes[index] <= keys_to_move {
                self.partitions[index].node = node;
                continue;
            }

            let end: usize = sizes[..=index].iter().sum();
            let (start, tail_start) = (end - sizes[index], end - keys_to_move);
            if self.move_tail(index, tail_start..end, node) {
                continue;
            }

            // The tail is one repeated hot key, as in `a b b b b`. Splitting at `b` lets `a` move
            // in a later iteration, which is worthwhile while `node` lacks half of its quota.
            let hot_key = self.sample[tail_start - 1].clone();
            let is_far_below_quota = deficit * 2 >= quota;
            let has_earlier_keys = self.sample[start] != hot_key;
            let is_split_off = is_far_below_quota && has_earlier_keys && self.split(&hot_key);
            if !is_split_off {
                unsplittable.push(self.partitions[index].start.clone());
            }
        }
    }

    /// Gives the end of the range `index` to `node`. `tail` holds the indexes of that end's keys in
    /// the sample. Equal keys must stay on one side of the split, so taking the last three of
    /// `a b b b c` splits at `c`. Returns false if that rule leaves nothing to move.
    fn move_tail(&mut self, index: usize, tail: core::ops::Range<usize>, node: NodeId) -> bool {
        let last_retained = &self.sample[tail.start - 1];
        let split_key = self.sample[tail].iter().find(|key| *key != last_retained).cloned();
        let is_split = split_key.is_some_and(|split_key| self.split(&split_key));
        if is_split {
            self.partitions[index + 1].node = node;
        }
        is_split
    }

    /// The number of sample keys that `recipient` must take from `donor` to make their two loads
    /// proportional to their weights. Taking more would only reverse the imbalance.
    fn keys_to_equalize(&self, donor: NodeId, recipient: NodeId, sizes: &[usize]) -> usize {
        let weight = |node| self.weight(node).map_or(0, u64::from);
        let load = |node| self.load(node, sizes) as u64;
        let pair_weight = weight(donor) + weight(recipient);
        // The donor's surplus, multiplied by `pair_weight` to keep it an integer.
        let surplus =
            (load(donor) * weight(recipient)).saturating_sub(load(recipient) * weight(donor));
        // Moving a whole key does not improve on a surplus of half a key.
        if 2 * surplus <= pair_weight { 0 } else { surplus.div_ceil(pair_weight) as usize }
    }

    /// The weight of `node`, if it is a member.
    fn weight(&self, node: NodeId) -> Option<u32> {
        let index = self.nodes.binary_search_by_key(&node, |member| member.node).ok()?;
        Some(self.nodes[index].weight)
    }

    /// The number of sample keys that `node` should own.
    fn quota(&self, node: NodeId) -> usize {
        let weight = self.weight(node).map_or(0, u64::from);
        (self.sample.len() as u64 * weight / total_weight(&self.nodes).max(1)) as usize
    }

    /// The number of sample keys that `node` owns, given the `sizes` of all ranges.
    fn load(&self, node: NodeId, sizes: &[usize]) -> usize {
        let ranges = self.partitions.iter().zip(sizes);
        ranges.filter(|(partition, _)| partition.node == node).map(|(_, size)| size).sum()
    }

    /// The index of the largest range of the node that is fullest for its weight. The ranges of
    /// `recipient` are passed over, as are those that start at an `unsplittable` key.
    fn range_to_take(
        &self,
        recipient: NodeId,
        sizes: &[usize],
        unsplittable: &[Rc<[u8]>],
    ) -> Option<usize> {
        let mut loads: BTreeMap<NodeId, u64> = BTreeMap::new();
        for (partition, size) in self.partitions.iter().zip(sizes) {
            *loads.entry(partition.node).or_default() += *size as u64;
        }
        let candidates = (0..self.partitions.len()).filter(|index| {
            let RangePartition { start, node } = &self.partitions[*index];
            *node != recipient && !unsplittable.contains(start)
        });
        candidates.max_by_key(|index| {
            let donor = self.partitions[*index].node;
            let fullness = self.weight(donor).map(|weight| load_per_weight(loads[&donor], weight));
            (fullness, donor, sizes[*index])
        })
    }
}

impl Placement for Range {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let Some(first) = self.owner(key) else { return owners };
        owners.add(first);
        let nodes: Vec<NodeId> = self.nodes.iter().map(|member| member.node).collect();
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
        (self.range_count(node) * 1_000_000 / self.partitions.len().max(1) as u64) as u32
    }

    fn memory_bytes(&self) -> u64 {
        // A modelled size, not a measured one: 12 bytes per range plus its start key.
        self.partitions.iter().map(|partition| 12 + partition.start.len() as u64).sum()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        if self.weight(spec.node).is_some_and(|weight| weight != spec.weight) {
            return self.set_weights(core::slice::from_ref(spec));
        }
        let is_new = !self.nodes.iter().any(|member| member.node == spec.node);
        self.nodes.retain(|member| member.node != spec.node);
        self.nodes.push(WeightedNode::new(spec.node, spec.weight));
        self.nodes.sort();
        let has_unassigned = self.partitions.iter().any(|partition| partition.node == NO_OWNER);
        if has_unassigned || (is_new && self.sample.is_empty()) {
            // Without a sample, the sizes of the ranges are unknown.
            self.assign_evenly();
        } else {
            self.rebalance_onto(spec.node);
        }
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|member| member.node != node);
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
        let keys: Vec<String> = (0..1_000).map(|number| format!("key:{number:04}")).collect();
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
    fn initial_ranges_follow_weights() {
        let keys: Vec<String> = (0..1_000).map(|number| format!("key:{number:04}")).collect();
        let mut ranges = Range::new(&[], 2);
        ranges.join(&NodeSpec { weight: 300, ..spec(0) });
        ranges.join(&spec(1));
        ranges.fit_to_keys(keys.iter().map(String::as_bytes));
        let is_on_heavy_node =
            |key: &&String| ranges.owner(HashedKey::new(key.as_bytes())) == Some(NodeId(0));
        assert_eq!(keys.iter().filter(is_on_heavy_node).count(), 750);
    }

    /// Two nodes of equal weight that have divided `keys`.
    fn fitted_pair(keys: &[String]) -> Range {
        let mut ranges = Range::new(&[], 1);
        (0..2).for_each(|number| ranges.join(&spec(number)));
        ranges.fit_to_keys(keys.iter().map(String::as_bytes));
        ranges
    }

    #[test]
    fn loads_follow_changed_weights() {
        let keys: Vec<String> = (0..1_000).map(|number| format!("key:{number:04}")).collect();
        for (weight, expected_load) in [(300, 750), (25, 200)] {
            let mut ranges = fitted_pair(&keys);
            ranges.join(&NodeSpec { weight, ..spec(0) });
            assert_eq!(ranges.load(NodeId(0), &ranges.sample_counts_per_range()), expected_load);
        }
        let mut ranges = fitted_pair(&keys);
        ranges.set_weights(&[0, 1].map(|number| NodeSpec { weight: 200, ..spec(number) }));
        assert_eq!(ranges.partitions(), fitted_pair(&keys).partitions());
    }

    #[test]
    fn periodic_keys_are_split_evenly() {
        let keys: Vec<String> =
            (0..100_000).map(|number| format!("{}:{number}", number % 2)).collect();
        let ranges = fitted_pair(&keys);
        let in_first_range = keys.iter().filter(|key| ranges.find(key.as_bytes()) == 0).count();
        assert!((48_000..52_000).contains(&in_first_range), "{in_first_range}");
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
