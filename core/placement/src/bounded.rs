//! Consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam, SODA 2018).
//!
//! A plain ring can give one node far more than the mean load. This variant sets a *bound* of
//! ⌈(1+ε)·m/n⌉ for m keys on n nodes, and a key goes to the first node clockwise that is still
//! below it. For example, with 100 keys, 4 nodes and ε = 20 %, the bound is 30. Once n1 holds 30
//! keys, the next key that hashes to it walks on to the following node.
//!
//! A key's owner thus depends on the keys that arrived before it, so the caller stores each key's
//! owner. After a membership change, a key moves only if its node left, a new node precedes its
//! owner, or it is among the newest on an overloaded node.
//!
//! The paper assumes distinct keys. Here several rows may have the same key, so loads count rows,
//! and the rows of a key stay together. If no node has room for them all, the least loaded node
//! takes them and exceeds the bound.
//!
//! The crate's root defines *position*, *point*, *row* and *budget*.

use super::keys::{KeyRows, KeySet};
use super::ring::{Point, Ring};
use super::{DEFAULT_WEIGHT, HashedKey, NodeSpec, Owners, Placement};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// Work units charged for assigning one row; each skipped ring point costs one more.
pub(crate) const ASSIGN_COST: u64 = 16;
/// Work units charged for checking whether one row must leave an overloaded node.
const SHED_COST: u64 = 8;

/// A hash ring together with the load that has been assigned to each of its nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BoundedLoadRing {
    ring: Ring,
    slack_percent: u32,
    /// The number of rows on each member.
    loads: BTreeMap<NodeId, u32>,
    skipped_points: u64,
}

impl BoundedLoadRing {
    /// `slack_percent` is ε: how far a node may exceed the mean load.
    #[must_use]
    pub fn new(vnodes: u32, slack_percent: u32) -> Self {
        Self { ring: Ring::new(vnodes), slack_percent, loads: BTreeMap::new(), skipped_points: 0 }
    }

    #[must_use]
    pub fn ring(&self) -> &Ring {
        &self.ring
    }

    /// The most rows that one node may hold when there are `total_rows` in all.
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
        for Point { node, .. } in points[from..].iter().chain(&points[..from]) {
            if fits(*node, self.loads.get(node).copied().unwrap_or(0)) {
                return Some(*node);
            }
            self.skipped_points += 1;
        }
        None
    }

    /// Assigns a key that has a single row. Returns `None` if every node has reached `bound`.
    pub fn assign_key(&mut self, position: u64, bound: u32) -> Option<NodeId> {
        let node = self.first_fit(position, |_, load| load < bound)?;
        *self.loads.entry(node).or_default() += 1;
        Some(node)
    }

    /// Assigns one row. The first row of a key reserves capacity for all rows with that key.
    pub fn assign_row(
        &mut self,
        position: u64,
        bound: u32,
        groups: &mut KeyGroups<'_>,
    ) -> Option<NodeId> {
        let key = match groups.occurrence(position) {
            Occurrence::Later(node) => return Some(node),
            Occurrence::First(key) if key.rows == 1 => return self.assign_key(position, bound),
            Occurrence::First(key) => key,
        };
        let node = self.choose_node(key, bound)?;
        *self.loads.entry(node).or_default() += key.rows;
        groups.record(position, node);
        Some(node)
    }

    /// The first node clockwise with room for the key's rows, or else the least loaded node.
    fn choose_node(&mut self, key: KeyRows, bound: u32) -> Option<NodeId> {
        self.first_fit(key.position, |_, load| load + key.rows <= bound)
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
        if !progress.loads_recounted {
            progress.loads_recounted = true;
            self.recount_loads(assignments);
            *budget = budget.saturating_sub(assignments.len() as u64);
        }
        self.run_forward_pass(progress, keys, assignments, budget)
            && self.run_backward_pass(progress, keys, assignments, budget)
    }

    /// Moves keys off departed nodes and onto new ones. Returns false if the budget runs out.
    fn run_forward_pass(
        &mut self,
        progress: &mut RebalanceProgress,
        keys: &KeySet,
        assignments: &mut [NodeId],
        budget: &mut u64,
    ) -> bool {
        let positions = keys.positions();
        while progress.reassign_cursor < assignments.len() {
            if *budget == 0 {
                return false;
            }
            let (index, skipped_before) = (progress.reassign_cursor, self.skipped_points);
            let owner = &mut assignments[index];
            let mut groups = KeyGroups::new(keys, &mut progress.group_owners);
            match groups.occurrence(positions[index]) {
                Occurrence::Later(node) => *owner = node,
                Occurrence::First(key) => {
                    self.reassign_if_needed(key, owner, progress.bound, &progress.new_nodes);
                    groups.record(key.position, *owner);
                }
            }
            progress.reassign_cursor += 1;
            *budget = budget.saturating_sub(ASSIGN_COST + self.skipped_points - skipped_before);
        }
        true
    }

    /// Makes overloaded nodes shed their newest keys, which is necessary because a join lowers the
    /// bound. Returns false if the budget runs out.
    fn run_backward_pass(
        &mut self,
        progress: &mut RebalanceProgress,
        keys: &KeySet,
        assignments: &mut [NodeId],
        budget: &mut u64,
    ) -> bool {
        let positions = keys.positions();
        while progress.shed_cursor > 0 {
            if *budget == 0 {
                return false;
            }
            if progress.shed_cursor == assignments.len() {
                // This pass may move a key again, so it begins with every key not yet visited.
                progress.group_owners.clear();
            }
            progress.shed_cursor -= 1;
            let (index, skipped_before) = (progress.shed_cursor, self.skipped_points);
            let owner = &mut assignments[index];
            let mut groups = KeyGroups::new(keys, &mut progress.group_owners);
            match groups.occurrence(positions[index]) {
                Occurrence::Later(node) => *owner = node,
                Occurrence::First(key) => {
                    self.shed(key, owner, progress.bound);
                    groups.record(key.position, *owner);
                }
            }
            *budget = budget.saturating_sub(SHED_COST + self.skipped_points - skipped_before);
        }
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
        key: KeyRows,
        owner: &mut NodeId,
        bound: u32,
        new_nodes: &[NodeId],
    ) {
        let current = *owner;
        let has_owner_left = !self.loads.contains_key(&current);
        let target = if has_owner_left {
            self.choose_node(key, bound)
        } else if new_nodes.is_empty() {
            return;
        } else {
            // Reaching the current owner ends the walk, and the key stays. Old nodes are passed
            // over even if they have room by now, so that no key moves between two of them here.
            self.first_fit(key.position, |node, load| {
                let has_room = load + key.rows <= bound;
                node == current || (has_room && new_nodes.binary_search(&node).is_ok())
            })
        };
        self.move_rows(key.rows, owner, target);
    }

    /// Moves a key off an owner that is above the bound, if another node has room for it.
    fn shed(&mut self, key: KeyRows, owner: &mut NodeId, bound: u32) {
        let is_overloaded = self.loads.get(owner).is_some_and(|load| *load > bound);
        // A key with more rows than the bound fits nowhere, so the walk would be wasted.
        if is_overloaded && key.rows <= bound {
            let target = self.first_fit(key.position, |_, load| load + key.rows <= bound);
            self.move_rows(key.rows, owner, target);
        }
    }

    /// Makes `target`, if any, the owner of `rows` rows, and updates the loads of both nodes.
    fn move_rows(&mut self, rows: u32, owner: &mut NodeId, target: Option<NodeId>) {
        if let Some(target) = target.filter(|target| *target != *owner) {
            if let Some(load) = self.loads.get_mut(owner) {
                *load -= rows;
            }
            *self.loads.entry(target).or_default() += rows;
            *owner = target;
        }
    }
}

/// Keeps the rows of a key together during one pass over all rows.
#[derive(Debug)]
pub struct KeyGroups<'a> {
    /// The keys with more than one row, sorted by position.
    repeated: &'a [KeyRows],
    /// Owner of each key in `repeated`, once this pass has assigned it.
    group_owners: &'a mut Vec<Option<NodeId>>,
}

/// Whether a pass has already seen another row with the same key.
enum Occurrence {
    First(KeyRows),
    /// A later occurrence of a key that is already assigned to this node.
    Later(NodeId),
}

impl<'a> KeyGroups<'a> {
    /// Resumes a pass; `group_owners` is empty at its start.
    pub fn new(keys: &'a KeySet, group_owners: &'a mut Vec<Option<NodeId>>) -> Self {
        group_owners.resize(keys.repeated_keys().len(), None);
        Self { repeated: keys.repeated_keys(), group_owners }
    }

    fn find(&self, position: u64) -> Option<usize> {
        self.repeated.binary_search_by_key(&position, |key| key.position).ok()
    }

    fn occurrence(&self, position: u64) -> Occurrence {
        let Some(index) = self.find(position) else {
            return Occurrence::First(KeyRows { position, rows: 1 });
        };
        self.group_owners[index].map_or(Occurrence::First(self.repeated[index]), Occurrence::Later)
    }

    fn record(&mut self, position: u64, node: NodeId) {
        if let Some(index) = self.find(position) {
            self.group_owners[index] = Some(node);
        }
    }
}

/// The state of an unfinished [`BoundedLoadRing::rebalance`], which the caller keeps between steps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RebalanceProgress {
    bound: u32,
    /// Nodes that held no keys, sorted.
    new_nodes: Vec<NodeId>,
    loads_recounted: bool,
    /// Index of the next row in the forward pass over the rows.
    reassign_cursor: usize,
    /// The number of rows that the backward pass has yet to visit.
    shed_cursor: usize,
    /// The state of the current pass's [`KeyGroups`].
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
impl Placement for BoundedLoadRing {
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
        // All nodes share one bound, so weights are ignored.
        self.ring.join(&NodeSpec { weight: DEFAULT_WEIGHT, ..spec.clone() });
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
    fn rebalance(ring: &mut BoundedLoadRing, keys: &KeySet, assignments: &mut [NodeId]) {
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
            let mut ring = BoundedLoadRing::new(/* vnodes */ 1, slack_percent);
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
            let check = |ring: &BoundedLoadRing, assignments: &[NodeId]| {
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
        let mut without_nodes = BoundedLoadRing::new(1, 25);
        assert_eq!(without_nodes.assign_key(/* position */ 5, /* bound */ 1), None);
    }
}
