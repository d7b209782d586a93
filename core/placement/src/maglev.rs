//! Maglev hashing (Eisenbud et al., NSDI 2016).
//!
//! Nodes take turns claiming the next free slot in their own permutation of a lookup table:
//! `offset`, `offset + skip` and so on, modulo the size, which is prime so that every slot is
//! visited. Equally weighted nodes differ by at most one slot; a node of half the weight misses
//! every other turn. A membership change rebuilds the table and moves slightly more slots than
//! necessary; the larger the table, the smaller the fraction that moves needlessly.

use super::{HashedKey, NodeSpec, Owners, Placement};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::HashFunction;

const FREE: u32 = u32::MAX;

/// Builds a table of node indexes from each node's (offset, skip) and weight. `size` must be prime.
#[must_use]
pub fn populate(size: u32, permutations: &[(u32, u32)], weights: &[u32]) -> Vec<u32> {
    let mut builder = TableBuilder::new(size, permutations, weights);
    let mut work_budget = u64::MAX;
    while !builder.step(&mut work_budget) {}
    builder.table
}

/// Tables with more slots do not fit in the CPU cache and are built with an occupancy bitmap.
const BITMAP_THRESHOLD: u32 = 1 << 18;

/// Populates a table incrementally; five million slots take about a second.
#[derive(Clone, Debug, PartialEq, Eq)]
struct TableBuilder {
    table: Vec<u32>,
    /// Occupancy bitmap, which stays in cache when the table does not. Empty for small tables.
    occupied: Vec<u64>,
    skips: Vec<u32>,
    weights: Vec<u32>,
    max_weight: u32,
    equal_weights: bool,
    /// Each node's next slot to probe.
    next_slots: Vec<u32>,
    /// Accumulated weight of each node; claiming a slot costs `max_weight`.
    credit: Vec<u32>,
    /// The node whose turn is next.
    next_node_index: usize,
    free_slots: u32,
}

impl TableBuilder {
    fn new(size: u32, permutations: &[(u32, u32)], weights: &[u32]) -> Self {
        let max_weight = weights.iter().copied().max().unwrap_or(0);
        let empty = permutations.is_empty() || max_weight == 0;
        Self {
            table: alloc::vec![FREE; size as usize],
            occupied: alloc::vec![0; if size > BITMAP_THRESHOLD { (size as usize).div_ceil(64) } else { 0 }],
            skips: permutations.iter().map(|(_, skip)| *skip).collect(),
            weights: weights.to_vec(),
            max_weight,
            equal_weights: weights.iter().all(|weight| *weight == max_weight),
            next_slots: permutations.iter().map(|(offset, _)| offset % size.max(1)).collect(),
            credit: alloc::vec![0; permutations.len()],
            next_node_index: 0,
            free_slots: if empty { 0 } else { size },
        }
    }

    /// Spends one unit of `work_budget` per turn or probe. Returns true when the table is full.
    fn step(&mut self, work_budget: &mut u64) -> bool {
        match self.occupied.is_empty() {
            true => self.fill_slots::<false>(work_budget),
            false => self.fill_slots::<true>(work_budget),
        }
    }

    /// With `USE_BITMAP`, probes read `occupied` instead of `table`. Loop state is copied to locals
    /// to keep it in registers.
    fn fill_slots<const USE_BITMAP: bool>(&mut self, work_budget: &mut u64) -> bool {
        let Self { table, occupied, skips, weights, next_slots, credit, .. } = self;
        let (size, max_weight, equal_weights) =
            (table.len() as u32, self.max_weight, self.equal_weights);
        let (mut next_node, mut free_slots, mut budget) =
            (self.next_node_index, self.free_slots, *work_budget);
        while free_slots > 0 && budget > 0 {
            budget -= 1;
            let node = next_node;
            next_node = if node + 1 == skips.len() { 0 } else { node + 1 };
            if !equal_weights {
                credit[node] += weights.get(node).copied().unwrap_or(max_weight);
                if credit[node] < max_weight {
                    continue;
                }
                credit[node] -= max_weight;
            }
            let (skip, mut slot, mut probes) = (skips[node], next_slots[node], 0);
            while if USE_BITMAP {
                occupied[slot as usize / 64] >> (slot % 64) & 1 == 1
            } else {
                table[slot as usize] != FREE
            } {
                probes += 1;
                slot += skip;
                if slot >= size {
                    slot -= size;
                }
            }
            budget = budget.saturating_sub(probes);
            if USE_BITMAP {
                occupied[slot as usize / 64] |= 1 << (slot % 64);
            }
            table[slot as usize] = node as u32;
            slot += skip;
            next_slots[node] = if slot >= size { slot - size } else { slot };
            free_slots -= 1;
        }
        (self.next_node_index, self.free_slots, *work_budget) = (next_node, free_slots, budget);
        free_slots == 0
    }
}

/// The smallest prime that is not below a number.
#[must_use]
pub fn next_prime(number: u32) -> u32 {
    let is_prime = |n: u32| n > 1 && (2..).take_while(|d| d * d <= n).all(|d| !n.is_multiple_of(d));
    (number.max(2)..).find(|n| is_prime(*n)).unwrap_or(2)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Maglev {
    size: u32,
    /// (ID, name, weight) of each node, sorted by name so that join order does not matter.
    nodes: Vec<(NodeId, String, u32)>,
    table: Vec<NodeId>,
    builder: Option<TableBuilder>,
}

impl Maglev {
    pub const DEFAULT_SIZE: u32 = 65_537;

    /// Rounds `size` up to a prime.
    #[must_use]
    pub fn new(size: u32) -> Self {
        Self { size: next_prime(size), nodes: Vec::new(), table: Vec::new(), builder: None }
    }

    #[must_use]
    pub fn table(&self) -> &[NodeId] {
        &self.table
    }

    /// Adds nodes with a single rebuild.
    pub fn join_all(&mut self, specs: &[NodeSpec<'_>]) {
        self.join_deferred(specs);
        self.finish();
    }

    /// The old table stays in use until `advance_rebuild` finishes.
    pub fn join_deferred(&mut self, specs: &[NodeSpec<'_>]) {
        for spec in specs {
            self.nodes.retain(|(node, ..)| *node != spec.node);
            self.nodes.push((spec.node, spec.name.into(), spec.weight.max(1)));
        }
        self.begin_rebuild();
    }

    /// The old table stays in use until `advance_rebuild` finishes.
    pub fn leave_deferred(&mut self, node: NodeId) {
        self.nodes.retain(|(other, ..)| *other != node);
        self.begin_rebuild();
    }

    /// Continues the rebuild until `work_budget` is spent. Returns true when finished.
    pub fn advance_rebuild(&mut self, work_budget: &mut u64) -> bool {
        let Some(builder) = &mut self.builder else { return true };
        if !builder.step(work_budget) {
            return false;
        }
        let nodes = &self.nodes;
        self.table = builder.table.iter().map(|node| nodes[*node as usize].0).collect();
        self.builder = None;
        true
    }

    fn finish(&mut self) {
        let mut work_budget = u64::MAX;
        while !self.advance_rebuild(&mut work_budget) {}
    }

    fn begin_rebuild(&mut self) {
        self.nodes.sort_by(|(_, left_name, _), (_, right_name, _)| left_name.cmp(right_name));
        let permutations: Vec<(u32, u32)> = self
            .nodes
            .iter()
            .map(|(_, name, _)| {
                let (offset_hash, skip_hash) = (
                    HashFunction::Xxh3.hash_bytes(name.as_bytes()),
                    HashFunction::Fnv1a.hash_bytes(name.as_bytes()),
                );
                let size = u64::from(self.size);
                ((offset_hash % size) as u32, (skip_hash % (size - 1) + 1) as u32)
            })
            .collect();
        let weights: Vec<u32> = self.nodes.iter().map(|(.., weight)| *weight).collect();
        self.builder = None;
        if self.nodes.is_empty() {
            self.table = Vec::new();
        } else {
            self.builder = Some(TableBuilder::new(self.size, &permutations, &weights));
        }
    }
}

impl Placement for Maglev {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        if !self.table.is_empty() {
            // `position` is the key's hash.
            let first = (key.position % u64::from(self.size)) as usize;
            // Further replicas go to the next distinct nodes in the table.
            owners.fill(&self.table, first, count.min(self.nodes.len()));
        }
        owners
    }

    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        self.table.get((key.position % u64::from(self.size)) as usize).copied()
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        let slots = self.table.iter().filter(|owner| **owner == node).count() as u64;
        (slots * 1_000_000 / u64::from(self.size)) as u32
    }

    fn memory_bytes(&self) -> u64 {
        // A modelled size, not this struct's: one node ID per slot and one per node.
        let node_id_bytes = 4;
        node_id_bytes * (self.table.len() + self.nodes.len()) as u64
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        self.join_all(core::slice::from_ref(spec));
    }

    fn leave(&mut self, node: NodeId) {
        self.leave_deferred(node);
        self.finish();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_paper_example() {
        // The (offset, skip) of three nodes. The second assertion removes the middle node.
        let permutations = [(3, 4), (0, 2), (3, 1)];
        assert_eq!(populate(7, &permutations, &[100; 3]), [1, 0, 1, 0, 2, 2, 0]);
        assert_eq!(
            populate(7, &[permutations[0], permutations[2]], &[100; 2]),
            [0, 0, 0, 0, 1, 1, 1]
        );
    }

    #[test]
    fn incremental_build_matches_full_build() {
        let names: Vec<String> = (1..60).map(|number| alloc::format!("n{number}")).collect();
        let specs: Vec<NodeSpec<'_>> = (0..)
            .zip(&names)
            .map(|(index, name)| NodeSpec { node: NodeId(index), name, weight: 100 + index % 3 })
            .collect();
        let (mut full, mut incremental) = (Maglev::new(5_000), Maglev::new(5_000));
        full.join_all(&specs);
        incremental.join_deferred(&specs);
        let mut steps = 0;
        while !incremental.advance_rebuild(&mut 1_000) {
            assert!(incremental.table().is_empty());
            steps += 1;
        }
        assert!(steps > 5 && incremental == full);
        full.leave(NodeId(3));
        incremental.leave_deferred(NodeId(3));
        while !incremental.advance_rebuild(&mut 1_000) {}
        assert_eq!(incremental, full);
    }

    #[test]
    fn slot_counts_follow_weights() {
        // Arbitrary, distinct (offset, skip) pairs.
        let permutations: Vec<(u32, u32)> = (0..100).map(|n| (n * 613, n * 71 + 1)).collect();
        let table = populate(65_537, &permutations, &[100; 100]);
        for node in 0..100 {
            let slots = table.iter().filter(|owner| **owner == node).count();
            assert!((655..=656).contains(&slots), "{node}: {slots}");
        }
        let table = populate(65_537, &permutations[..2], &[100, 50]);
        let half_weight_slots = table.iter().filter(|owner| **owner == 1).count();
        assert!(half_weight_slots.abs_diff(65_537 / 3) < 3, "{half_weight_slots}");
        assert!(populate(7, &[], &[]).iter().all(|owner| *owner == FREE));
        assert_eq!(next_prime(65_536), 65_537);
    }
}
