//! Consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam, SODA 2018).
//!
//! With m keys on n nodes, a key goes to the first node clockwise that holds fewer than ⌈(1+ε)·m/n⌉
//! keys. Placement depends on arrival order, so the caller stores each key's owner. After a
//! membership change, a key moves only if its node left, a new node precedes its owner, or it is
//! among the newest on an overloaded node.
//!
//! The paper assumes distinct keys. Here rows with the same shard key stay together. If no node has
//! room for them all, the least loaded node takes them and exceeds the bound.
//!
//! Loads and bounds therefore count rows. A key's `position` is its hash, which locates it on the
//! ring, and a ring *point* is a virtual node.

use super::keys::KeySet;
use super::ring::Ring;
use super::{HashedKey, NodeSpec, Owners, Placement};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// Work units charged for assigning one row; each skipped ring point costs one more. Callers pass a
/// `budget` of these units to split a long computation into short steps.
pub(crate) const ASSIGN_COST: u64 = 16;
/// Work units charged for checking whether one row must leave an overloaded node.
const SHED_COST: u64 = 8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bounded {
    ring: Ring,
    slack_percent: u32,
    loads: BTreeMap<NodeId, u32>,
    placed_rows: u32,
    skipped_points: u64,
}

impl Bounded {
    /// `slack_percent` is ε: how far a node may exceed the mean load.
    #[must_use]
    pub fn new(vnodes: u32, slack_percent: u32) -> Self {
        Self {
            ring: Ring::new(vnodes),
            slack_percent,
            loads: BTreeMap::new(),
            placed_rows: 0,
            skipped_points: 0,
        }
    }

    #[must_use]
    pub fn ring(&self) -> &Ring {
        &self.ring
    }

    /// The most rows that one node may hold when there are `keys` rows in all.
    #[must_use]
    pub fn load_bound(&self, total_rows: u32) -> u32 {
        let nodes = self.loads.len().max(1) as u64;
        (u64::from(total_rows) * u64::from(100 + self.slack_percent)).div_ceil(100 * nodes) as u32
    }

    #[must_use]
    pub fn loads(&self) -> &BTreeMap<NodeId, u32> {
        &self.loads
    }

    /// Number of ring points passed over so far because their node could not take a key.
    #[must_use]
    pub fn skipped_points(&self) -> u64 {
        self.skipped_points
    }

    /// The first node clockwise from `position` for which `fits(node, load)` holds.
    fn first_fit(
        &mut self,
        position: u64,
        mut fits: impl FnMut(NodeId, u32) -> bool,
    ) -> Option<NodeId> {
        let points = self.ring.points();
        let from = self.ring.successor_index(position).min(points.len());
        for (_, node) in points[from..].iter().chain(&points[..from]) {
            if fits(*node, self.loads.get(node).copied().unwrap_or(0)) {
                return Some(*node);
            }
            self.skipped_points += 1;
        }
        None
    }

    /// Assigns a key that has a single row. Returns `None` if every node has reached `bound`.
    pub fn assign_key(&mut self, position: u64, bound: u32) -> Option<NodeId> {
        let points = self.ring.points();
        let from = self.ring.successor_index(position).min(points.len());
        for (_, node) in points[from..].iter().chain(&points[..from]) {
            if let Some(load) = self.loads.get_mut(node).filter(|load| **load < bound) {
                *load += 1;
                self.placed_rows += 1;
                return Some(*node);
            }
            self.skipped_points += 1;
        }
        None
    }

    /// Assigns one row. The first row of a key reserves capacity for all rows with that key.
    pub fn assign_row(
        &mut self,
        position: u64,
        bound: u32,
        groups: &mut KeyGroups<'_>,
    ) -> Option<NodeId> {
        let count = match groups.occurrence(position) {
            Occurrence::Later(node) => return Some(node),
            Occurrence::First { row_count: 1 } => return self.assign_key(position, bound),
            Occurrence::First { row_count: count } => count,
        };
        let node = self.node_with_capacity(position, count, bound)?;
        *self.loads.entry(node).or_default() += count;
        self.placed_rows += count;
        groups.record(position, node);
        Some(node)
    }

    /// Falls back to the least loaded node if none has room.
    fn node_with_capacity(&mut self, position: u64, rows: u32, bound: u32) -> Option<NodeId> {
        self.first_fit(position, |_, load| load + rows <= bound)
            .or_else(|| self.loads.iter().min_by_key(|(_, load)| **load).map(|(node, _)| *node))
    }

    /// Starts rebalancing after a membership change. `assignments` holds each row's owner in
    /// arrival order.
    #[must_use]
    pub fn begin_rebalance(&self, assignments: &[NodeId]) -> RebalanceProgress {
        let empty = self.loads.iter().filter(|(_, load)| **load == 0);
        let mut new_nodes: Vec<NodeId> = empty.map(|(node, _)| *node).collect();
        new_nodes.sort();
        let bound = self.load_bound(assignments.len() as u32);
        RebalanceProgress {
            bound,
            new_nodes,
            loads_recounted: false,
            reassign_cursor: 0,
            shed_cursor: assignments.len(),
            group_owners: Vec::new(),
        }
    }

    /// Rebalances until `budget` is spent. Returns true when finished. A forward pass over the rows
    /// moves keys off departed nodes and onto new ones; a backward pass relieves overloaded nodes.
    pub fn rebalance(
        &mut self,
        progress: &mut RebalanceProgress,
        keys: &KeySet,
        assignments: &mut [NodeId],
        budget: &mut u64,
    ) -> bool {
        let positions = keys.positions();
        if !progress.loads_recounted {
            progress.loads_recounted = true;
            self.recount_loads(assignments);
            *budget = budget.saturating_sub(assignments.len() as u64);
        }
        let bound = progress.bound;
        while progress.reassign_cursor < assignments.len() {
            if *budget == 0 {
                return false;
            }
            let (index, skipped_before) = (progress.reassign_cursor, self.skipped_points);
            let mut groups = KeyGroups::new(keys, &mut progress.group_owners);
            match groups.occurrence(positions[index]) {
                Occurrence::Later(node) => assignments[index] = node,
                Occurrence::First { row_count: count } => {
                    self.reassign_if_needed(
                        (bound, &progress.new_nodes),
                        (positions[index], count),
                        &mut assignments[index],
                    );
                    groups.record(positions[index], assignments[index]);
                }
            }
            progress.reassign_cursor += 1;
            *budget = budget.saturating_sub(ASSIGN_COST + self.skipped_points - skipped_before);
        }
        // More nodes lower the bound, so overloaded nodes shed their newest keys.
        while progress.shed_cursor > 0 {
            if *budget == 0 {
                return false;
            }
            progress.shed_cursor -= 1;
            let (index, skipped_before) = (progress.shed_cursor, self.skipped_points);
            if progress.shed_cursor + 1 == assignments.len() {
                // The backward pass may move a key again, so mark every key as not yet visited.
                progress.group_owners.clear();
            }
            let mut groups = KeyGroups::new(keys, &mut progress.group_owners);
            match groups.occurrence(positions[index]) {
                Occurrence::Later(node) => assignments[index] = node,
                Occurrence::First { row_count: count } => {
                    self.shed(bound, (positions[index], count), &mut assignments[index]);
                    groups.record(positions[index], assignments[index]);
                }
            }
            *budget = budget.saturating_sub(SHED_COST + self.skipped_points - skipped_before);
        }
        self.placed_rows = positions.len() as u32;
        true
    }

    fn recount_loads(&mut self, assignments: &[NodeId]) {
        let mut loads: BTreeMap<NodeId, u32> = BTreeMap::new();
        for node in self.loads.keys() {
            loads.insert(*node, 0);
        }
        for node in assignments {
            if let Some(load) = loads.get_mut(node) {
                *load += 1;
            }
        }
        self.loads = loads;
    }

    /// Moves a key if its owner left or a new node with room precedes its owner.
    fn reassign_if_needed(
        &mut self,
        (bound, new_nodes): (u32, &[NodeId]),
        (position, rows): (u64, u32),
        node: &mut NodeId,
    ) {
        let current = *node;
        let target = if !self.loads.contains_key(node) {
            self.node_with_capacity(position, rows, bound)
        } else if new_nodes.is_empty() {
            return;
        } else {
            self.first_fit(position, |other, load| {
                other == current
                    || (load + rows <= bound && new_nodes.binary_search(&other).is_ok())
            })
        };
        self.move_rows(rows, node, target);
    }

    /// A key leaves a node that is above the bound, if another one has room for it.
    fn shed(&mut self, bound: u32, (position, rows): (u64, u32), node: &mut NodeId) {
        if rows <= bound && self.loads.get(node).is_some_and(|load| *load > bound) {
            let target = self.first_fit(position, |_, load| load + rows <= bound);
            self.move_rows(rows, node, target);
        }
    }

    fn move_rows(&mut self, rows: u32, node: &mut NodeId, to: Option<NodeId>) {
        if let Some(to) = to.filter(|to| to != node) {
            if let Some(load) = self.loads.get_mut(node) {
                *load -= rows;
            }
            *self.loads.entry(to).or_default() += rows;
            *node = to;
        }
    }
}

/// Keeps the rows of a key together during one pass over all rows.
#[derive(Debug)]
pub struct KeyGroups<'a> {
    /// Sorted (hash, row count) pairs of the keys with more than one row.
    repeated: &'a [(u64, u32)],
    /// Owner of each key in `repeated`, once this pass has assigned it.
    group_owners: &'a mut Vec<Option<NodeId>>,
}

enum Occurrence {
    /// First occurrence, with the key's total row count.
    First { row_count: u32 },
    /// A later occurrence of a key that is already assigned to this node.
    Later(NodeId),
}

impl<'a> KeyGroups<'a> {
    /// Resumes a pass; `group_owners` is empty at its start.
    pub fn new(keys: &'a KeySet, group_owners: &'a mut Vec<Option<NodeId>>) -> Self {
        group_owners.resize(keys.duplicate_counts().len(), None);
        Self { repeated: keys.duplicate_counts(), group_owners }
    }

    fn find(&self, position: u64) -> Option<usize> {
        self.repeated.binary_search_by_key(&position, |(hash, _)| *hash).ok()
    }

    fn occurrence(&self, position: u64) -> Occurrence {
        let Some(index) = self.find(position) else { return Occurrence::First { row_count: 1 } };
        self.group_owners[index]
            .map_or(Occurrence::First { row_count: self.repeated[index].1 }, Occurrence::Later)
    }

    fn record(&mut self, position: u64, node: NodeId) {
        if let Some(index) = self.find(position) {
            self.group_owners[index] = Some(node);
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RebalanceProgress {
    bound: u32,
    /// Nodes that held no keys, sorted.
    new_nodes: Vec<NodeId>,
    loads_recounted: bool,
    /// Index of the next row in the forward pass over the rows.
    reassign_cursor: usize,
    /// Position in the backward pass, which follows the forward one.
    shed_cursor: usize,
    group_owners: Vec<Option<NodeId>>,
}

impl RebalanceProgress {
    /// Number of rows visited by the forward pass.
    #[must_use]
    pub fn rows_visited(&self) -> usize {
        self.reassign_cursor
    }
}

/// These lookups use the plain ring and ignore loads; `assign_row` gives the bounded placement.
impl Placement for Bounded {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        self.ring.owners(key, count)
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        self.ring.share_ppm(node)
    }

    fn memory_bytes(&self) -> u64 {
        self.ring.memory_bytes() + (size_of::<u32>() * self.loads.len()) as u64
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        // All nodes share one bound, so weights are ignored: each gets 100, which means 1.0.
        self.ring.join(&NodeSpec { weight: 100, ..spec.clone() });
        self.loads.entry(spec.node).or_default();
    }

    fn leave(&mut self, node: NodeId) {
        self.ring.leave(node);
        self.loads.remove(&node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::KeySetBuilder;
    use alloc::format;

    /// Rebalances in small budgeted steps, and checks the result against one unlimited step.
    fn rebalance(ring: &mut Bounded, keys: &KeySet, assignments: &mut [NodeId]) {
        let (mut unbudgeted, mut expected) = (ring.clone(), assignments.to_vec());
        let mut progress = unbudgeted.begin_rebalance(&expected);
        assert!(unbudgeted.rebalance(&mut progress, keys, &mut expected, &mut u64::MAX.clone()));
        let mut progress = ring.begin_rebalance(assignments);
        let mut steps = 0;
        while !ring.rebalance(&mut progress, keys, assignments, &mut 5_000) {
            steps += 1;
        }
        assert!(steps > 10 && *assignments == expected && *ring == unbudgeted);
    }

    #[test]
    fn loads_are_within_bound_after_assignment_and_rebalancing() {
        for slack_percent in [10, 25, 50, 100] {
            let mut ring = Bounded::new(/* vnodes */ 1, slack_percent);
            for number in 0..50 {
                let name = format!("n{number}");
                ring.join(&NodeSpec { node: NodeId(number), name: &name, weight: 100 });
            }
            let mut keys = KeySetBuilder::default();
            assert!((0..20_000).all(|number| keys.push(format!("k{number}").as_bytes())));
            let keys = keys.finish();
            let positions = keys.positions();
            let bound = ring.load_bound(20_000);
            let mut assignments: Vec<NodeId> =
                positions.iter().filter_map(|position| ring.assign_key(*position, bound)).collect();
            assert_eq!(assignments.len(), positions.len());
            let check = |ring: &Bounded, assignments: &[NodeId]| {
                let bound = ring.load_bound(20_000);
                let mut counts = BTreeMap::new();
                for node in assignments {
                    *counts.entry(*node).or_insert(0) += 1;
                }
                assert!(counts.values().all(|count| *count <= bound), "{bound}: {counts:?}");
                assert!(counts.iter().all(|(node, count)| ring.loads().get(node) == Some(count)));
            };
            check(&ring, &assignments);
            ring.leave(NodeId(7));
            rebalance(&mut ring, &keys, &mut assignments);
            check(&ring, &assignments);
            assert!(!assignments.contains(&NodeId(7)));
            ring.join(&NodeSpec { node: NodeId(99), name: "n99", weight: 100 });
            rebalance(&mut ring, &keys, &mut assignments);
            check(&ring, &assignments);
        }
        let mut without_nodes = Bounded::new(1, 25);
        assert_eq!(without_nodes.assign_key(/* position */ 5, /* bound */ 1), None);
    }
}
