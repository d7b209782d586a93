//! Maglev hashing (Eisenbud et al., NSDI 2016): an evenly divided table that is read in one step.
//!
//! A key belongs to the node in slot `hash % size` of a lookup table. The difficulty is to fill
//! that table so that most slots keep their node when the membership changes. Each node derives
//! from its name a fixed order of preference over all slots, and the nodes take turns claiming
//! their most preferred free slot. Equally weighted nodes thus differ by at most one slot, and a
//! node of half the weight misses every other turn.
//!
//! In the paper's example, three nodes fill seven slots:
//!
//! ```text
//! A prefers 3 0 4 1 5 2 6     slot        0 1 2 3 4 5 6
//! B prefers 0 2 4 6 1 3 5     table       B A B A C C A
//! C prefers 3 4 5 6 0 1 2     without B   A A A A C C C
//! ```
//!
//! A membership change rebuilds the table and moves slightly more slots than necessary, like slot 6
//! here. The larger the table, the smaller the fraction that moves needlessly.

use super::{HashedKey, NodeSpec, OwnedNodeSpec, Owners, Placement};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::HashFunction;

/// Marks a slot that no node has claimed yet.
const FREE: u32 = u32::MAX;

/// A node's order of preference: `offset`, `offset + skip` and so on, modulo the table size. The
/// size is prime, so that this sequence visits every slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permutation {
    pub offset: u32,
    /// At least 1, and less than the table size.
    pub skip: u32,
}

impl Permutation {
    /// Derives the offset and the skip from two independent hashes of a node's name.
    fn from_name(name: &str, size: u32) -> Self {
        let offset_hash = HashFunction::Xxh3.hash_bytes(name.as_bytes());
        let skip_hash = HashFunction::Fnv1a.hash_bytes(name.as_bytes());
        let size = u64::from(size);
        Self { offset: (offset_hash % size) as u32, skip: (skip_hash % (size - 1) + 1) as u32 }
    }
}

/// Builds a table of node indexes from each node's permutation and weight. `size` must be prime.
#[must_use]
pub fn populate(size: u32, permutations: &[Permutation], weights: &[u32]) -> Vec<u32> {
    let mut builder = TableBuilder::new(size, permutations, weights);
    let mut work_budget = u64::MAX;
    while !builder.step(&mut work_budget) {}
    builder.table
}

/// Tables with more slots do not fit in the CPU cache and are built with an occupancy bitmap.
const BITMAP_THRESHOLD: u32 = 1 << 18;

/// Populates a table incrementally, because filling a large one at once would freeze the page.
#[derive(Clone, Debug, PartialEq, Eq)]
struct TableBuilder {
    /// For each slot, `FREE` or the index of its node in `skips` and the other lists of nodes.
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
    fn new(size: u32, permutations: &[Permutation], weights: &[u32]) -> Self {
        let max_weight = weights.iter().copied().max().unwrap_or(0);
        let has_no_claimant = permutations.is_empty() || max_weight == 0;
        let bitmap_words = if size > BITMAP_THRESHOLD { (size as usize).div_ceil(64) } else { 0 };
        let first_slot = |permutation: &Permutation| permutation.offset % size.max(1);
        Self {
            table: alloc::vec![FREE; size as usize],
            occupied: alloc::vec![0; bitmap_words],
            skips: permutations.iter().map(|permutation| permutation.skip).collect(),
            weights: weights.to_vec(),
            max_weight,
            equal_weights: weights.iter().all(|weight| *weight == max_weight),
            next_slots: permutations.iter().map(first_slot).collect(),
            credit: alloc::vec![0; permutations.len()],
            next_node_index: 0,
            free_slots: if has_no_claimant { 0 } else { size },
        }
    }

    /// Spends one unit of `work_budget` per turn or probe. Returns true when the table is full.
    fn step(&mut self, work_budget: &mut u64) -> bool {
        if self.occupied.is_empty() {
            self.fill_slots::<false>(work_budget)
        } else {
            self.fill_slots::<true>(work_budget)
        }
    }

    /// With `USE_BITMAP`, probes read `occupied` instead of `table`. Loop state is copied to locals
    /// to keep it in registers.
    fn fill_slots<const USE_BITMAP: bool>(&mut self, work_budget: &mut u64) -> bool {
        let Self { table, occupied, skips, weights, next_slots, credit, .. } = self;
        let size = table.len() as u32;
        let max_weight = self.max_weight;
        let equal_weights = self.equal_weights;
        let mut next_node = self.next_node_index;
        let mut free_slots = self.free_slots;
        let mut budget = *work_budget;
        while free_slots > 0 && budget > 0 {
            budget -= 1;
            let node = next_node;
            next_node = if node + 1 == skips.len() { 0 } else { node + 1 };
            // A lighter node skips turns until it has saved up the weight of the heaviest.
            if !equal_weights {
                credit[node] += weights.get(node).copied().unwrap_or(max_weight);
                if credit[node] < max_weight {
                    continue;
                }
                credit[node] -= max_weight;
            }
            // Follow the node's permutation to a free slot. Subtracting is faster than `%`.
            let skip = skips[node];
            let advance =
                |slot: u32| if slot + skip >= size { slot + skip - size } else { slot + skip };
            let is_claimed = |slot: u32| {
                if USE_BITMAP {
                    (occupied[slot as usize / 64] >> (slot % 64)) & 1 == 1
                } else {
                    table[slot as usize] != FREE
                }
            };
            let (mut slot, mut probes) = (next_slots[node], 0);
            while is_claimed(slot) {
                probes += 1;
                slot = advance(slot);
            }
            budget = budget.saturating_sub(probes);
            // The node claims that slot, and resumes after it on its next turn.
            if USE_BITMAP {
                occupied[slot as usize / 64] |= 1 << (slot % 64);
            }
            table[slot as usize] = node as u32;
            next_slots[node] = advance(slot);
            free_slots -= 1;
        }
        self.next_node_index = next_node;
        self.free_slots = free_slots;
        *work_budget = budget;
        free_slots == 0
    }
}

/// The smallest prime that is not below a number.
#[must_use]
pub fn next_prime(number: u32) -> u32 {
    let is_prime = |candidate: &u32| {
        let mut divisors = (2_u32..).take_while(|divisor| divisor * divisor <= *candidate);
        divisors.all(|divisor| !candidate.is_multiple_of(divisor))
    };
    (number.max(2)..).find(is_prime).unwrap_or(2)
}

/// A Maglev lookup table and the nodes from which it is built.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Maglev {
    size: u32,
    /// Sorted by name, so that join order does not matter.
    nodes: Vec<OwnedNodeSpec>,
    /// The owner of each slot; empty without nodes.
    table: Vec<NodeId>,
    /// The next table, while a rebuild is in progress.
    builder: Option<TableBuilder>,
}

impl Maglev {
    /// The prime that the paper uses for its smaller table.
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
            self.nodes.retain(|member| member.node != spec.node);
            self.nodes.push(OwnedNodeSpec::new(spec));
        }
        self.begin_rebuild();
    }

    /// The old table stays in use until `advance_rebuild` finishes.
    pub fn leave_deferred(&mut self, node: NodeId) {
        self.nodes.retain(|member| member.node != node);
        self.begin_rebuild();
    }

    /// Continues the rebuild until `work_budget` is spent. Returns true when finished.
    pub fn advance_rebuild(&mut self, work_budget: &mut u64) -> bool {
        let Some(builder) = &mut self.builder else { return true };
        if !builder.step(work_budget) {
            return false;
        }
        let nodes = &self.nodes;
        self.table = builder.table.iter().map(|index| nodes[*index as usize].node).collect();
        self.builder = None;
        true
    }

    fn finish(&mut self) {
        let mut work_budget = u64::MAX;
        while !self.advance_rebuild(&mut work_budget) {}
    }

    fn begin_rebuild(&mut self) {
        self.nodes.sort_by(|left, right| left.name.cmp(&right.name));
        let permutation = |member: &OwnedNodeSpec| Permutation::from_name(&member.name, self.size);
        let permutations: Vec<Permutation> = self.nodes.iter().map(permutation).collect();
        let weights: Vec<u32> = self.nodes.iter().map(|member| member.weight.max(1)).collect();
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
    use alloc::string::String;

    #[test]
    fn matches_paper_example() {
        // The second assertion removes the middle node.
        let permutations =
            [(3, 4), (0, 2), (3, 1)].map(|(offset, skip)| Permutation { offset, skip });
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
        // The permutations are arbitrary, but distinct.
        let permutations: Vec<Permutation> =
            (0..100).map(|node| Permutation { offset: node * 613, skip: node * 71 + 1 }).collect();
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
