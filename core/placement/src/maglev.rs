//! Maglev hashing (Eisenbud et al., NSDI 2016).
//!
//! Nodes take turns claiming the next free slot in their own permutation of a lookup table. Equally
//! weighted nodes differ by at most one slot; a node of half the weight skips every other turn. A
//! membership change rebuilds the table and moves slightly more slots than necessary, fewer in
//! larger tables.

use super::{Owners, Place, Placement, Spot};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::Family;

const FREE: u32 = u32::MAX;

/// Builds a table of node indexes from each node's (offset, skip) and weight. `size` must be prime.
#[must_use]
pub fn fill(size: u32, orders: &[(u32, u32)], weights: &[u32]) -> Vec<u32> {
    let mut filling = Filling::new(size, orders, weights);
    let mut work = u64::MAX;
    while !filling.step(&mut work) {}
    filling.table
}

/// Larger tables do not fit in the CPU cache.
const SMALL: u32 = 1 << 18;

/// Populates a table incrementally; five million slots take about a second.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Filling {
    table: Vec<u32>,
    /// Occupancy bitmap, which stays in cache when the table does not. Empty for small tables.
    taken: Vec<u64>,
    skips: Vec<u32>,
    weights: Vec<u32>,
    heaviest: u32,
    even: bool,
    /// Each node's next slot to probe.
    next: Vec<u32>,
    credit: Vec<u32>,
    /// The node whose turn is next.
    node: usize,
    left: u32,
}

impl Filling {
    fn new(size: u32, orders: &[(u32, u32)], weights: &[u32]) -> Self {
        let heaviest = weights.iter().copied().max().unwrap_or(0);
        let empty = orders.is_empty() || heaviest == 0;
        Self {
            table: alloc::vec![FREE; size as usize],
            taken: alloc::vec![0; if size > SMALL { (size as usize).div_ceil(64) } else { 0 }],
            skips: orders.iter().map(|(_, skip)| *skip).collect(),
            weights: weights.to_vec(),
            heaviest,
            even: weights.iter().all(|weight| *weight == heaviest),
            next: orders.iter().map(|(offset, _)| offset % size.max(1)).collect(),
            credit: alloc::vec![0; orders.len()],
            node: 0,
            left: if empty { 0 } else { size },
        }
    }

    /// Spends one unit of `work` per turn or probe. Returns true when the table is full.
    fn step(&mut self, work: &mut u64) -> bool {
        match self.taken.is_empty() {
            true => self.turns::<false>(work),
            false => self.turns::<true>(work),
        }
    }

    /// `BITS` selects the bitmap. Loop state is copied to locals to keep it in registers.
    fn turns<const BITS: bool>(&mut self, work: &mut u64) -> bool {
        let Self { table, taken, skips, weights, next, credit, .. } = self;
        let (size, heaviest, even) = (table.len() as u32, self.heaviest, self.even);
        let (mut turn, mut left, mut budget) = (self.node, self.left, *work);
        while left > 0 && budget > 0 {
            budget -= 1;
            let node = turn;
            turn = if node + 1 == skips.len() { 0 } else { node + 1 };
            if !even {
                credit[node] += weights.get(node).copied().unwrap_or(heaviest);
                if credit[node] < heaviest {
                    continue;
                }
                credit[node] -= heaviest;
            }
            let (skip, mut at, mut looks) = (skips[node], next[node], 0);
            while if BITS {
                taken[at as usize / 64] >> (at % 64) & 1 == 1
            } else {
                table[at as usize] != FREE
            } {
                looks += 1;
                at += skip;
                if at >= size {
                    at -= size;
                }
            }
            budget = budget.saturating_sub(looks);
            if BITS {
                taken[at as usize / 64] |= 1 << (at % 64);
            }
            table[at as usize] = node as u32;
            at += skip;
            next[node] = if at >= size { at - size } else { at };
            left -= 1;
        }
        (self.node, self.left, *work) = (turn, left, budget);
        left == 0
    }
}

/// The smallest prime that is not below a number.
#[must_use]
pub fn prime_from(number: u32) -> u32 {
    let is_prime = |n: u32| n > 1 && (2..).take_while(|d| d * d <= n).all(|d| !n.is_multiple_of(d));
    (number.max(2)..).find(|n| is_prime(*n)).unwrap_or(2)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Maglev {
    size: u32,
    nodes: Vec<(NodeId, String, u32)>,
    table: Vec<NodeId>,
    filling: Option<Filling>,
}

impl Maglev {
    pub const SIZE: u32 = 65_537;

    /// Rounds `size` up to a prime.
    #[must_use]
    pub fn new(size: u32) -> Self {
        Self { size: prime_from(size), nodes: Vec::new(), table: Vec::new(), filling: None }
    }

    #[must_use]
    pub fn table(&self) -> &[NodeId] {
        &self.table
    }

    /// Adds nodes with a single rebuild.
    pub fn join_all(&mut self, places: &[Place<'_>]) {
        self.join_later(places);
        self.finish();
    }

    /// The old table stays in use until `advance` finishes.
    pub fn join_later(&mut self, places: &[Place<'_>]) {
        for place in places {
            self.nodes.retain(|(node, ..)| *node != place.node);
            self.nodes.push((place.node, place.name.into(), place.weight.max(1)));
        }
        self.begin();
    }

    /// The old table stays in use until `advance` finishes.
    pub fn leave_later(&mut self, node: NodeId) {
        self.nodes.retain(|(other, ..)| *other != node);
        self.begin();
    }

    /// Continues the rebuild until `work` is spent. Returns true when finished.
    pub fn advance(&mut self, work: &mut u64) -> bool {
        let Some(filling) = &mut self.filling else { return true };
        if !filling.step(work) {
            return false;
        }
        let nodes = &self.nodes;
        self.table = filling.table.iter().map(|node| nodes[*node as usize].0).collect();
        self.filling = None;
        true
    }

    fn finish(&mut self) {
        let mut work = u64::MAX;
        while !self.advance(&mut work) {}
    }

    fn begin(&mut self) {
        self.nodes.sort_by(|one, two| one.1.cmp(&two.1));
        let orders: Vec<(u32, u32)> = self
            .nodes
            .iter()
            .map(|(_, name, _)| {
                let (one, two) =
                    (Family::Xxh3.of(name.as_bytes()), Family::Fnv1a.of(name.as_bytes()));
                let size = u64::from(self.size);
                ((one % size) as u32, (two % (size - 1) + 1) as u32)
            })
            .collect();
        let weights: Vec<u32> = self.nodes.iter().map(|(.., weight)| *weight).collect();
        self.filling = None;
        if self.nodes.is_empty() {
            self.table = Vec::new();
        } else {
            self.filling = Some(Filling::new(self.size, &orders, &weights));
        }
    }
}

impl Placement for Maglev {
    fn owners(&self, spot: Spot<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        if !self.table.is_empty() {
            let first = (spot.position % u64::from(self.size)) as usize;
            owners.fill(&self.table, first, count.min(self.nodes.len()));
        }
        owners
    }

    fn owner(&self, spot: Spot<'_>) -> Option<NodeId> {
        self.table.get((spot.position % u64::from(self.size)) as usize).copied()
    }

    fn share(&self, node: NodeId) -> u32 {
        let slots = self.table.iter().filter(|owner| **owner == node).count() as u64;
        (slots * 1_000_000 / u64::from(self.size)) as u32
    }

    fn bytes(&self) -> u64 {
        4 * self.table.len() as u64 + 4 * self.nodes.len() as u64
    }

    fn join(&mut self, place: &Place<'_>) {
        self.join_all(core::slice::from_ref(place));
    }

    fn leave(&mut self, node: NodeId) {
        self.leave_later(node);
        self.finish();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_of_the_paper() {
        let orders = [(3, 4), (0, 2), (3, 1)];
        assert_eq!(fill(7, &orders, &[100; 3]), [1, 0, 1, 0, 2, 2, 0]);
        assert_eq!(fill(7, &[orders[0], orders[2]], &[100; 2]), [0, 0, 0, 0, 1, 1, 1]);
    }

    #[test]
    fn a_table_filled_in_parts_is_the_same() {
        let names: Vec<String> = (1..60).map(|number| alloc::format!("n{number}")).collect();
        let places: Vec<Place<'_>> = (0..)
            .zip(&names)
            .map(|(at, name)| Place { node: NodeId(at), name, weight: 100 + at % 3 })
            .collect();
        let (mut whole, mut parts) = (Maglev::new(5_000), Maglev::new(5_000));
        whole.join_all(&places);
        parts.join_later(&places);
        let mut steps = 0;
        while !parts.advance(&mut 1_000) {
            assert!(parts.table().is_empty());
            steps += 1;
        }
        assert!(steps > 5 && parts == whole);
        whole.leave(NodeId(3));
        parts.leave_later(NodeId(3));
        while !parts.advance(&mut 1_000) {}
        assert_eq!(parts, whole);
    }

    #[test]
    fn nodes_differ_by_one_slot_and_weights_are_turns() {
        let orders: Vec<(u32, u32)> = (0..100).map(|n| (n * 613, n * 71 + 1)).collect();
        let table = fill(65_537, &orders, &[100; 100]);
        for node in 0..100 {
            let slots = table.iter().filter(|owner| **owner == node).count();
            assert!((655..=656).contains(&slots), "{node}: {slots}");
        }
        let table = fill(65_537, &orders[..2], &[100, 50]);
        let light = table.iter().filter(|owner| **owner == 1).count();
        assert!(light.abs_diff(65_537 / 3) < 3, "{light}");
        assert!(fill(7, &[], &[]).iter().all(|owner| *owner == FREE));
        assert_eq!(prime_from(65_536), 65_537);
    }
}
