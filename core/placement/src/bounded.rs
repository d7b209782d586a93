//! Consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam, SODA 2018).
//!
//! A key goes to the first node clockwise that holds fewer than ⌈(1+ε)·m/n⌉ keys. Placement depends
//! on arrival order, so the caller stores each key's owner. After a membership change, a key moves
//! only if its node left, a new node precedes its owner, or it is among the newest on an overloaded
//! node.
//!
//! The paper assumes distinct keys. Here rows with the same shard key stay together. If no node has
//! room for them all, the least loaded node takes them and exceeds the bound.

use super::keys::KeySet;
use super::ring::Ring;
use super::{Owners, Place, Placement, Spot};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bounded {
    ring: Ring,
    over: u32,
    loads: BTreeMap<NodeId, u32>,
    placed: u32,
    steps: u64,
}

impl Bounded {
    /// `slack_percent` is ε: how far a node may exceed the mean load.
    #[must_use]
    pub fn new(vnodes: u32, over: u32) -> Self {
        Self { ring: Ring::new(vnodes), over, loads: BTreeMap::new(), placed: 0, steps: 0 }
    }

    #[must_use]
    pub fn ring(&self) -> &Ring {
        &self.ring
    }

    /// Per-node capacity for a total of `keys` keys.
    #[must_use]
    pub fn bound(&self, keys: u32) -> u32 {
        let nodes = self.loads.len().max(1) as u64;
        (u64::from(keys) * u64::from(100 + self.over)).div_ceil(100 * nodes) as u32
    }

    #[must_use]
    pub fn loads(&self) -> &BTreeMap<NodeId, u32> {
        &self.loads
    }

    /// Number of ring points skipped so far.
    #[must_use]
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// The first node clockwise from `position` that satisfies `fits`.
    fn first(
        &mut self,
        position: u64,
        mut fits: impl FnMut(NodeId, u32) -> bool,
    ) -> Option<NodeId> {
        let points = self.ring.points();
        let from = self.ring.first(position).min(points.len());
        for (_, node) in points[from..].iter().chain(&points[..from]) {
            if fits(*node, self.loads.get(node).copied().unwrap_or(0)) {
                return Some(*node);
            }
            self.steps += 1;
        }
        None
    }

    pub fn take(&mut self, position: u64, bound: u32) -> Option<NodeId> {
        let points = self.ring.points();
        let from = self.ring.first(position).min(points.len());
        for (_, node) in points[from..].iter().chain(&points[..from]) {
            if let Some(load) = self.loads.get_mut(node).filter(|load| **load < bound) {
                *load += 1;
                self.placed += 1;
                return Some(*node);
            }
            self.steps += 1;
        }
        None
    }

    /// The first row of a key reserves capacity for all its rows.
    pub fn deal(&mut self, position: u64, bound: u32, rows: &mut Rows<'_>) -> Option<NodeId> {
        let count = match rows.of(position) {
            Row::Later(node) => return Some(node),
            Row::First(1) => return self.take(position, bound),
            Row::First(count) => count,
        };
        let node = self.with_room(position, count, bound)?;
        *self.loads.entry(node).or_default() += count;
        self.placed += count;
        rows.note(position, node);
        Some(node)
    }

    /// Falls back to the least loaded node if none has room.
    fn with_room(&mut self, position: u64, rows: u32, bound: u32) -> Option<NodeId> {
        self.first(position, |_, load| load + rows <= bound)
            .or_else(|| self.loads.iter().min_by_key(|(_, load)| **load).map(|(node, _)| *node))
    }

    /// Starts rebalancing after a membership change. `assignments` holds each key's owner in
    /// arrival order.
    #[must_use]
    pub fn settling(&self, held: &[NodeId]) -> Settling {
        let empty = self.loads.iter().filter(|(_, load)| **load == 0);
        let mut fresh: Vec<NodeId> = empty.map(|(node, _)| *node).collect();
        fresh.sort();
        let bound = self.bound(held.len() as u32);
        Settling { bound, fresh, counted: false, next: 0, newest: held.len(), homes: Vec::new() }
    }

    /// Rebalances until `budget` is spent. Returns true when finished.
    pub fn settle(
        &mut self,
        settling: &mut Settling,
        keys: &KeySet,
        held: &mut [NodeId],
        work: &mut u64,
    ) -> bool {
        let positions = keys.positions();
        if !settling.counted {
            settling.counted = true;
            self.count(held);
            *work = work.saturating_sub(held.len() as u64);
        }
        let bound = settling.bound;
        while settling.next < held.len() {
            if *work == 0 {
                return false;
            }
            let (at, before) = (settling.next, self.steps);
            let mut rows = Rows::new(keys, &mut settling.homes);
            match rows.of(positions[at]) {
                Row::Later(node) => held[at] = node,
                Row::First(count) => {
                    self.reconsider(
                        (bound, &settling.fresh),
                        (positions[at], count),
                        &mut held[at],
                    );
                    rows.note(positions[at], held[at]);
                }
            }
            settling.next += 1;
            *work = work.saturating_sub(16 + self.steps - before);
        }
        // More nodes lower the bound, so overloaded nodes shed their newest keys.
        while settling.newest > 0 {
            if *work == 0 {
                return false;
            }
            settling.newest -= 1;
            let (at, before) = (settling.newest, self.steps);
            if settling.newest + 1 == held.len() {
                settling.homes.clear();
            }
            let mut rows = Rows::new(keys, &mut settling.homes);
            match rows.of(positions[at]) {
                Row::Later(node) => held[at] = node,
                Row::First(count) => {
                    self.shed(bound, (positions[at], count), &mut held[at]);
                    rows.note(positions[at], held[at]);
                }
            }
            *work = work.saturating_sub(8 + self.steps - before);
        }
        self.placed = positions.len() as u32;
        true
    }

    fn count(&mut self, held: &[NodeId]) {
        let mut loads: BTreeMap<NodeId, u32> = BTreeMap::new();
        for node in self.loads.keys() {
            loads.insert(*node, 0);
        }
        for node in held {
            if let Some(load) = loads.get_mut(node) {
                *load += 1;
            }
        }
        self.loads = loads;
    }

    /// Moves a key if its owner left or a new node with room precedes its owner.
    fn reconsider(
        &mut self,
        (bound, fresh): (u32, &[NodeId]),
        (position, rows): (u64, u32),
        node: &mut NodeId,
    ) {
        let own = *node;
        let found = if !self.loads.contains_key(node) {
            self.with_room(position, rows, bound)
        } else if fresh.is_empty() {
            return;
        } else {
            self.first(position, |other, load| {
                other == own || (load + rows <= bound && fresh.binary_search(&other).is_ok())
            })
        };
        self.shift(rows, node, found);
    }

    /// A key leaves a node that is above the bound, if another one has room for it.
    fn shed(&mut self, bound: u32, (position, rows): (u64, u32), node: &mut NodeId) {
        if rows <= bound && self.loads.get(node).is_some_and(|load| *load > bound) {
            let found = self.first(position, |_, load| load + rows <= bound);
            self.shift(rows, node, found);
        }
    }

    fn shift(&mut self, rows: u32, node: &mut NodeId, to: Option<NodeId>) {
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
pub struct Rows<'a> {
    repeated: &'a [(u64, u32)],
    /// The node of each repeated key that the pass has met.
    homes: &'a mut Vec<Option<NodeId>>,
}

enum Row {
    /// First occurrence, with the key's total row count.
    First(u32),
    /// Its key was placed here.
    Later(NodeId),
}

impl<'a> Rows<'a> {
    /// Resumes a pass; `group_owners` is empty at its start.
    pub fn new(keys: &'a KeySet, homes: &'a mut Vec<Option<NodeId>>) -> Self {
        homes.resize(keys.repeated().len(), None);
        Self { repeated: keys.repeated(), homes }
    }

    fn find(&self, position: u64) -> Option<usize> {
        self.repeated.binary_search_by_key(&position, |(at, _)| *at).ok()
    }

    fn of(&self, position: u64) -> Row {
        let Some(at) = self.find(position) else { return Row::First(1) };
        self.homes[at].map_or(Row::First(self.repeated[at].1), Row::Later)
    }

    fn note(&mut self, position: u64, node: NodeId) {
        if let Some(at) = self.find(position) {
            self.homes[at] = Some(node);
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settling {
    bound: u32,
    /// Nodes that held no keys, sorted.
    fresh: Vec<NodeId>,
    counted: bool,
    /// Cursor of the forward pass; `shed_cursor` then runs backwards.
    next: usize,
    newest: usize,
    homes: Vec<Option<NodeId>>,
}

impl Settling {
    /// How many keys have been reconsidered.
    #[must_use]
    pub fn done(&self) -> usize {
        self.next
    }
}

impl Placement for Bounded {
    fn owners(&self, spot: Spot<'_>, count: usize) -> Owners {
        self.ring.owners(spot, count)
    }

    fn share(&self, node: NodeId) -> u32 {
        self.ring.share(node)
    }

    fn bytes(&self) -> u64 {
        self.ring.bytes() + 4 * self.loads.len() as u64
    }

    fn join(&mut self, place: &Place<'_>) {
        // Weights are ignored: all nodes share one bound.
        self.ring.join(&Place { weight: 100, ..place.clone() });
        self.loads.entry(place.node).or_default();
    }

    fn leave(&mut self, node: NodeId) {
        self.ring.leave(node);
        self.loads.remove(&node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::Filling;
    use alloc::format;

    fn settle(ring: &mut Bounded, keys: &KeySet, held: &mut [NodeId]) {
        let (mut at_once, mut kept) = (ring.clone(), held.to_vec());
        let mut settling = at_once.settling(&kept);
        assert!(at_once.settle(&mut settling, keys, &mut kept, &mut u64::MAX.clone()));
        let mut settling = ring.settling(held);
        let mut parts = 0;
        while !ring.settle(&mut settling, keys, held, &mut 5_000) {
            parts += 1;
        }
        assert!(parts > 10 && *held == kept && *ring == at_once);
    }

    #[test]
    fn no_node_is_ever_above_the_bound() {
        for over in [10, 25, 50, 100] {
            let mut ring = Bounded::new(1, over);
            for number in 0..50 {
                let name = format!("n{number}");
                ring.join(&Place { node: NodeId(number), name: &name, weight: 100 });
            }
            let mut keys = Filling::default();
            assert!((0..20_000).all(|number| keys.push(format!("k{number}").as_bytes())));
            let keys = keys.finish();
            let positions = keys.positions();
            let bound = ring.bound(20_000);
            let mut held: Vec<NodeId> =
                positions.iter().filter_map(|at| ring.take(*at, bound)).collect();
            assert_eq!(held.len(), positions.len());
            let check = |ring: &Bounded, held: &[NodeId]| {
                let bound = ring.bound(20_000);
                let mut counts = BTreeMap::new();
                for node in held {
                    *counts.entry(*node).or_insert(0) += 1;
                }
                assert!(counts.values().all(|count| *count <= bound), "{bound}: {counts:?}");
                assert!(counts.iter().all(|(node, count)| ring.loads().get(node) == Some(count)));
            };
            check(&ring, &held);
            ring.leave(NodeId(7));
            settle(&mut ring, &keys, &mut held);
            check(&ring, &held);
            assert!(!held.contains(&NodeId(7)));
            ring.join(&Place { node: NodeId(99), name: "n99", weight: 100 });
            settle(&mut ring, &keys, &mut held);
            check(&ring, &held);
        }
        assert_eq!(Bounded::new(1, 25).take(5, 1), None);
    }
}
