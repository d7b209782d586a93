//! Consistent hashing (Karger et al., STOC 1997): a key belongs to the next point clockwise.
//!
//! With `hash % N`, adding a node moves almost every key. A ring instead hashes both keys and nodes
//! to positions on a circle, and each node owns the arc that ends at its point. A joining node
//! splits one arc and takes only the keys in that part. For example, with points at 0, 25, 50 and
//! 75 % of the ring, a new node at 60 % takes the keys between 50 and 60 %, and no others move.
//!
//! Random arcs differ widely in length, so each node gets V points, its virtual nodes, in
//! proportion to its weight. The deviation of the loads falls as 1/√V. A key's replicas are the
//! next distinct nodes clockwise.
//!
//! The points are kept sorted. Instead of searching them, a lookup uses the top bits of the
//! position as a *bucket* in an index that says where to start scanning, which takes expected
//! constant time. A join merges its points in without sorting again.
//!
//! The crate's root defines *position*, *point* and *weight*.

use super::{HashedKey, NO_OWNER, NodeSpec, Owners, Placement};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;
use shardlab_base::hash::{HashFunction, md5, random_partitioner_token};

/// A position on a ring and the node to which it belongs. Points are ordered by position and then
/// by node, so that the winner of a hash collision does not depend on join order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Point {
    pub position: u64,
    pub node: NodeId,
}

/// The most points that can be hashed and sorted within one frame of the page.
const MAX_POINTS_PER_UI_FRAME: u64 = 10_000;
const MAX_POINTS_PER_NODE: u64 = 100_000;
/// The index has at most `2^MAX_INDEX_BITS` buckets.
const MAX_INDEX_BITS: u32 = 24;

/// How keys and virtual nodes are hashed onto the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HashSpace {
    /// 64-bit hashes; points are named `n1#0`, `n1#1`, …
    Hash64(HashFunction),
    /// The upper 32 bits of the hash.
    Hash32(HashFunction),
    /// `md5(key) % 2^32`; a node's points are `n1:0`, `n1:1` …
    Md5,
    /// The first four MD5 bytes, little-endian, as in libketama.
    Ketama,
    /// Cassandra's `Murmur3Partitioner`. Only keys are hashed; `PresetRing` assigns node tokens.
    Cassandra,
    /// Cassandra's older, MD5-based `RandomPartitioner`.
    CassandraRandom,
}

// Implements `Hash` with a fixed tag per variant, which keeps trace hashes stable.
tagged!(HashSpace {
    0 Hash64(function),
    1 Hash32(function),
    2 Md5,
    3 Ketama,
    4 Cassandra,
    5 CassandraRandom,
});

impl HashSpace {
    /// The key's ring position, scaled to 64 bits.
    #[must_use]
    pub fn position(self, hashed: HashedKey<'_>) -> u64 {
        match self {
            Self::Hash64(HashFunction::Xxh3) => hashed.position,
            Self::Hash64(function) => function.hash_bytes(hashed.key),
            Self::Hash32(function) => function.hash_bytes(hashed.key) & !0xffff_ffff,
            Self::Md5 => {
                let [.., a, b, c, d] = md5(hashed.key);
                u64::from(u32::from_be_bytes([a, b, c, d])) << 32
            }
            Self::Ketama => {
                let [a, b, c, d, ..] = md5(hashed.key);
                u64::from(u32::from_le_bytes([a, b, c, d])) << 32
            }
            // Murmur3 tokens are signed; flipping the sign bit preserves their order.
            Self::Cassandra => HashFunction::Cassandra.hash_bytes(hashed.key) ^ (1 << 63),
            Self::CassandraRandom => {
                // Tokens range from 0 to 2^127 inclusive.
                (random_partitioner_token(hashed.key) >> 63).min(u128::from(u64::MAX)) as u64
            }
        }
    }

    /// The point of a node's virtual node number `vnode`.
    fn point(self, spec: &NodeSpec<'_>, vnode: u32) -> Point {
        let name = spec.name;
        let text = match self {
            Self::Md5 => format!("{name}:{vnode}"),
            _ => format!("{name}#{vnode}"),
        };
        Point { position: self.position(HashedKey::new(text.as_bytes())), node: spec.node }
    }
}

/// A hash ring with an index for constant-time lookups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ring {
    space: HashSpace,
    /// The number of points of a node with the default weight.
    vnodes: u32,
    /// The sorted points, followed by a *sentinel* at `u64::MAX` that belongs to the first point's
    /// node. The sentinel ends every scan, and wraps positions beyond the last point around.
    entries: Vec<Point>,
    /// For each bucket of positions, the first entry at or after its start.
    index: Vec<u32>,
    /// Right shift that turns a position into its index bucket.
    shift: u32,
    /// The index has at least `2^min_index_bits` buckets.
    min_index_bits: u32,
    nodes: Vec<NodeId>,
}

impl Ring {
    #[must_use]
    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// Whether a ring of `count` default-weight nodes has few enough points to build in one UI
    /// frame.
    pub(super) fn builds_within_ui_frame(&self, count: usize) -> bool {
        count as u64 * u64::from(self.vnodes) <= MAX_POINTS_PER_UI_FRAME
    }

    /// An empty XXH3 ring with `vnodes` points per node of weight 100.
    #[must_use]
    pub fn new(vnodes: u32) -> Self {
        Self::in_space(HashSpace::Hash64(HashFunction::Xxh3), vnodes)
    }

    /// Like `new`, with another way of hashing.
    #[must_use]
    pub fn in_space(space: HashSpace, vnodes: u32) -> Self {
        let mut ring = Self {
            space,
            vnodes,
            entries: Vec::new(),
            index: Vec::new(),
            shift: 0,
            min_index_bits: 1,
            nodes: Vec::new(),
        };
        ring.rebuild_index();
        ring
    }

    /// Uses at least `2^bits` index buckets, which speeds up lookups on rings with few points.
    #[must_use]
    pub fn with_index_bits(mut self, bits: u32) -> Self {
        self.min_index_bits = bits;
        self.entries.pop();
        self.rebuild_index();
        self
    }

    /// A ring with exactly these points, which may be in any order.
    #[must_use]
    pub fn from_points(space: HashSpace, mut points: Vec<Point>) -> Self {
        points.sort_unstable();
        let mut nodes: Vec<NodeId> = points.iter().map(|point| point.node).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let mut ring = Self {
            space,
            vnodes: 1,
            entries: points,
            index: Vec::new(),
            shift: 0,
            min_index_bits: 1,
            nodes,
        };
        ring.rebuild_index();
        ring
    }

    #[must_use]
    pub fn space(&self) -> HashSpace {
        self.space
    }

    /// The points, by position.
    #[must_use]
    pub fn points(&self) -> &[Point] {
        &self.entries[..self.len()]
    }

    /// The number of points, without the sentinel.
    #[must_use]
    fn len(&self) -> usize {
        self.entries.len().saturating_sub(1)
    }

    #[inline(always)]
    fn bucket(&self, position: u64) -> usize {
        (position >> self.shift) as usize
    }

    /// Index of the first point at or after `position`, or of the sentinel.
    #[must_use]
    #[inline(always)]
    pub(super) fn successor_index(&self, position: u64) -> usize {
        let (index, entries) = (self.index.as_slice(), self.entries.as_slice());
        let mut entry_index = index[self.bucket(position)] as usize;
        loop {
            if entries[entry_index].position >= position {
                return entry_index;
            }
            entry_index += 1;
        }
    }

    /// The node with a point exactly at `position`.
    #[must_use]
    pub fn node_at_point(&self, position: u64) -> Option<NodeId> {
        let entry_index = self.successor_index(position);
        let point = self.points().get(entry_index)?;
        (point.position == position).then_some(point.node)
    }

    /// The node of the next point clockwise from `position`; `None` on an empty ring.
    #[must_use]
    #[inline(always)]
    pub fn owner_at(&self, position: u64) -> Option<NodeId> {
        // The sentinel handles wraparound.
        let node = self.entries.as_slice()[self.successor_index(position)].node;
        (node != NO_OWNER).then_some(node)
    }

    /// Clockwise distance from `position` to the next point.
    #[must_use]
    #[inline(always)]
    pub fn distance_to_successor(&self, position: u64) -> u64 {
        let entry_index = self.successor_index(position);
        let entries = self.entries.as_slice();
        let is_sentinel = entry_index + 1 == entries.len();
        let successor = entries[if is_sentinel { 0 } else { entry_index }];
        successor.position.wrapping_sub(position)
    }

    /// Up to `count` distinct nodes clockwise from `position`.
    #[must_use]
    pub fn owners_from(&self, position: u64, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let wanted = count.min(self.nodes.len()).min(Owners::MAX);
        let first = self.successor_index(position);
        let points = self.points();
        for Point { node, .. } in points[first.min(points.len())..].iter().chain(points) {
            if owners.len() == wanted {
                break;
            }
            owners.add(*node);
        }
        owners
    }

    /// Adds nodes. On an empty ring this sorts once instead of merging per node.
    pub fn join_all(&mut self, specs: &[NodeSpec<'_>]) {
        let is_duplicate =
            |index: usize| specs[..index].iter().any(|other| other.node == specs[index].node);
        if !self.nodes.is_empty() || (0..specs.len()).any(is_duplicate) {
            return specs.iter().for_each(|spec| self.join(spec));
        }
        let space = self.space;
        self.entries.clear();
        for spec in specs {
            let numbers = 0..point_count(self.vnodes, spec.weight);
            self.entries.extend(numbers.map(|number| space.point(spec, number)));
        }
        self.entries.sort_unstable();
        self.nodes.extend(specs.iter().map(|spec| spec.node));
        self.rebuild_index();
    }

    /// Rebuilds the index and appends the sentinel. The caller must have popped the old sentinel.
    fn rebuild_index(&mut self) {
        let len = self.entries.len();
        // With two to four buckets per point, most lookups need no scan.
        let len_bits = len.bit_width();
        let bits = (len_bits + 1).clamp(self.min_index_bits, MAX_INDEX_BITS);
        self.shift = 64 - bits;
        self.index = Vec::with_capacity(1 << bits);
        for (entry_index, point) in self.entries.iter().enumerate() {
            let bucket = self.bucket(point.position);
            if self.index.len() <= bucket {
                self.index.resize(bucket + 1, entry_index as u32);
            }
        }
        self.index.resize(1 << bits, len as u32);
        self.push_sentinel();
    }

    fn push_sentinel(&mut self) {
        let first_owner = self.entries.first().map_or(NO_OWNER, |first| first.node);
        self.entries.push(Point { position: u64::MAX, node: first_owner });
    }

    /// Adds one node's sorted points to the ring.
    fn merge(&mut self, points: &[Point]) {
        if points.is_empty() {
            return;
        }
        let has_two_buckets_per_point = (self.len() + points.len()) * 2 <= self.index.len();
        self.entries.pop();
        if has_two_buckets_per_point {
            self.merge_using_index(points);
            self.patch_index(points);
            self.push_sentinel();
        } else {
            self.merge_linearly(points);
            self.rebuild_index();
        }
    }

    /// Merges sorted points into entries without a sentinel. Working from back to front needs no
    /// second buffer.
    fn merge_linearly(&mut self, points: &[Point]) {
        let (mut old_remaining, mut new_remaining) = (self.entries.len(), points.len());
        self.entries.extend_from_slice(points);
        while new_remaining > 0 {
            let destination = old_remaining + new_remaining - 1;
            if old_remaining > 0 && self.entries[old_remaining - 1] > points[new_remaining - 1] {
                self.entries[destination] = self.entries[old_remaining - 1];
                old_remaining -= 1;
            } else {
                self.entries[destination] = points[new_remaining - 1];
                new_remaining -= 1;
            }
        }
    }

    /// Like `merge_linearly`, but finds each insertion position through the index, and moves the
    /// old entries between two insertions as one block.
    fn merge_using_index(&mut self, points: &[Point]) {
        // The old entries from `end` on have already been moved to their final places.
        let mut end = self.entries.len();
        self.entries.extend_from_slice(points);
        for (points_before, point) in points.iter().enumerate().rev() {
            let mut start = self.index[self.bucket(point.position)] as usize;
            while start < end && self.entries[start] < *point {
                start += 1;
            }
            // The block moves past this point and the new points before it, which follow later.
            self.entries.copy_within(start..end, start + points_before + 1);
            self.entries[start + points_before] = *point;
            end = start;
        }
    }

    /// Advances each bucket's entry index by the number of new `points` in earlier buckets.
    fn patch_index(&mut self, points: &[Point]) {
        for (point_index, point) in points.iter().enumerate() {
            // The buckets after this point's, up to and including the next point's, all have the
            // same `point_index + 1` new points before them.
            let from = self.bucket(point.position) + 1;
            let to = match points.get(point_index + 1) {
                Some(next) => self.bucket(next.position) + 1,
                None => self.index.len(),
            };
            for entry in &mut self.index[from..to] {
                *entry += point_index as u32 + 1;
            }
        }
    }
}

/// `vnodes` scaled by `weight`, which is a percentage, and rounded to the nearest integer.
/// Every node gets at least one point and at most `MAX_POINTS_PER_NODE`.
#[must_use]
pub fn point_count(vnodes: u32, weight: u32) -> u32 {
    ((u64::from(vnodes) * u64::from(weight) + 50) / 100).clamp(1, MAX_POINTS_PER_NODE) as u32
}

/// Each node's share of the ring, in millionths.
#[must_use]
pub fn shares_ppm(points: &[Point], nodes: &[NodeId]) -> Vec<u32> {
    let mut arcs: BTreeMap<NodeId, u128> = BTreeMap::new();
    // The first arc begins at the last point, one turn earlier. Its length needs more than 64 bits
    // if all points coincide.
    let mut previous = points.last().map_or(0, |last| i128::from(last.position) - (1 << 64));
    for Point { position, node } in points {
        let position = i128::from(*position);
        *arcs.entry(*node).or_default() += position.abs_diff(previous);
        previous = position;
    }
    let share = |node| arcs.get(node).map_or(0, |arcs| ((arcs * 1_000_000) >> 64) as u32);
    nodes.iter().map(share).collect()
}

impl Placement for Ring {
    fn owners(&self, hashed: HashedKey<'_>, count: usize) -> Owners {
        self.owners_from(self.space.position(hashed), count)
    }

    fn owner(&self, hashed: HashedKey<'_>) -> Option<NodeId> {
        self.owner_at(self.space.position(hashed))
    }

    fn needs_key_bytes(&self) -> bool {
        self.space != HashSpace::Hash64(HashFunction::Xxh3)
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        shares_ppm(self.points(), &[node])[0]
    }

    fn memory_bytes(&self) -> u64 {
        // 12 bytes per point (position and node ID), 4 per index bucket.
        12 * self.len() as u64 + 4 * self.index.len() as u64
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        if self.nodes.contains(&spec.node) {
            self.leave(spec.node);
        }
        let numbers = 0..point_count(self.vnodes, spec.weight);
        let space = self.space;
        let mut points: Vec<Point> = numbers.map(|number| space.point(spec, number)).collect();
        points.sort_unstable();
        self.nodes.push(spec.node);
        self.merge(&points);
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|other| *other != node);
        self.entries.pop();
        self.entries.retain(|point| point.node != node);
        self.rebuild_index();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::String;
    use shardlab_base::hash::mix;

    pub(super) fn hashed(position: u64) -> HashedKey<'static> {
        HashedKey { position, key: &[] }
    }

    fn ring(count: u32, vnodes: u32) -> Ring {
        let mut ring = Ring::new(vnodes);
        for number in 0..count {
            let name = format!("n{}", number + 1);
            ring.join(&NodeSpec { node: NodeId(number), name: &name, weight: 100 });
        }
        ring
    }

    #[test]
    fn batch_join_matches_single_joins() {
        for count in [0, 1, 2, 7, 60] {
            let names: Vec<String> = (1..=count).map(|number| format!("n{number}")).collect();
            let spec = |(number, name)| NodeSpec { node: NodeId(number), name, weight: 100 };
            let specs: Vec<NodeSpec<'_>> =
                (0..).zip(names.iter().map(String::as_str)).map(spec).collect();
            let mut batched = Ring::new(20);
            batched.join_all(&specs);
            let single = ring(count, 20);
            assert_eq!(batched.points(), single.points());
            for key in 0..500_u64 {
                assert_eq!(batched.owners_from(mix(key), 3), single.owners_from(mix(key), 3));
            }
        }
    }

    #[test]
    fn replicas_are_distinct_and_capped_at_node_count() {
        let ring = ring(3, 8);
        for key in 0..1_000 {
            let owners = ring.owners(hashed(mix(key)), 5);
            let mut nodes = owners.as_slice().to_vec();
            nodes.sort_unstable();
            assert_eq!(nodes, [NodeId(0), NodeId(1), NodeId(2)]);
        }
    }

    #[test]
    fn owner_is_clockwise_successor_with_wraparound() {
        // Points at 0, 25, 50 and 75% of the ring; a fifth at 60% takes over only 50-60%.
        let space = HashSpace::Hash64(HashFunction::Xxh3);
        let quarter = 1_u64 << 62;
        let points: Vec<Point> = (0..4)
            .map(|number| Point {
                position: quarter.wrapping_mul(number),
                node: NodeId(number as u32),
            })
            .collect();
        let before = Ring::from_points(space, points.clone());
        let mut with_fifth = points;
        with_fifth.insert(3, Point { position: u64::MAX / 100 * 60, node: NodeId(9) });
        let after = Ring::from_points(space, with_fifth);
        assert_eq!(before.owner_at(quarter * 3 + 1), Some(NodeId(0)));
        for percent in 0..100 {
            let position = u64::MAX / 100 * percent + u64::MAX / 200;
            let moved = before.owner_at(position) != after.owner_at(position);
            assert_eq!(moved, (50..60).contains(&percent), "{percent}");
        }
        // A tenth of the ring, rounded down.
        assert_eq!(after.share_ppm(NodeId(9)), 99_999);
        assert_eq!((0..4).map(|number| before.share_ppm(NodeId(number))).sum::<u32>(), 1_000_000);
    }

    #[test]
    fn first_of_coinciding_points_owns_the_whole_ring() {
        let nodes = [NodeId(0), NodeId(1)];
        let points = nodes.map(|node| Point { position: 7, node });
        assert_eq!(shares_ppm(&points, &nodes), [1_000_000, 0]);
    }

    #[test]
    fn incremental_changes_match_rebuild() {
        let mut ring = ring(40, 37);
        for number in [3, 17, 0, 39] {
            ring.leave(NodeId(number));
        }
        let name = |number: u32| -> String { format!("n{}", number + 1) };
        for (number, weight) in [(3, 50), (0, 100), (5, 250)] {
            ring.join(&NodeSpec { node: NodeId(number), name: &name(number), weight });
        }
        let mut points = Vec::new();
        for number in (0..40).filter(|number| ![17, 39].contains(number)) {
            let weight = [(3, 50), (5, 250)].iter().find(|(node, _)| *node == number);
            let weight = weight.map_or(100, |(_, weight)| *weight);
            let node_name = name(number);
            let spec = NodeSpec { node: NodeId(number), name: &node_name, weight };
            for vnode in 0..point_count(37, weight) {
                points.push(ring.space.point(&spec, vnode));
            }
        }
        points.sort_unstable();
        assert_eq!(ring.points(), points);
        for key in 0..20_000 {
            let position = mix(key);
            let linear_scan_owner =
                points.iter().find(|point| point.position >= position).unwrap_or(&points[0]).node;
            assert_eq!(ring.owner_at(position), Some(linear_scan_owner));
        }
        for Point { position, node } in points {
            assert_eq!(ring.owner_at(position), Some(node));
        }
        assert!(ring.owner_at(u64::MAX).is_some() && ring.owner_at(0).is_some());
    }

    #[test]
    fn a_ring_without_nodes_has_no_owner() {
        let mut ring = Ring::new(150);
        assert_eq!(ring.owners(hashed(5), 3), Owners::NONE);
        assert_eq!((ring.owner_at(5), ring.share_ppm(NodeId(0))), (None, 0));
        ring.join(&NodeSpec { node: NodeId(0), name: "n1", weight: 100 });
        ring.leave(NodeId(0));
        assert_eq!(ring.owner_at(u64::MAX), None);
    }
}
