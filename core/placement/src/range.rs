//! Range partitioning: the ordered key space is cut at split points, and each range has one owner.
//!
//! Scans touch few nodes, but monotonic keys all hit the last range. Splits and merges change only
//! the map.

use super::keys::KeySet;
use super::{Owners, Place, Placement, Spot};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece {
    /// Inclusive lower bound; empty for the first range.
    pub start: Rc<[u8]>,
    pub node: NodeId,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Range {
    pieces: Vec<Piece>,
    nodes: Vec<(NodeId, u32)>,
    /// Sorted key sample for estimating range sizes.
    sample: Rc<Vec<Rc<[u8]>>>,
    /// Used for the initial split.
    each: usize,
}

const SAMPLE_MAX: usize = 4_096;

const LEARNED: usize = 50_000;

impl Range {
    /// Creates unassigned ranges split at `splits`.
    #[must_use]
    pub fn new(splits: &[Rc<str>], each: u32) -> Self {
        let mut starts: Vec<Rc<[u8]>> = alloc::vec![Rc::from(&b""[..])];
        starts.extend(splits.iter().map(|split| Rc::from(split.as_bytes())));
        starts.sort();
        starts.dedup();
        let pieces = starts.into_iter().map(|start| Piece { start, node: NodeId::WORLD });
        Self { pieces: pieces.collect(), each: each.max(1) as usize, ..Self::default() }
    }

    #[must_use]
    pub fn pieces(&self) -> &[Piece] {
        &self.pieces
    }

    /// The range that a key belongs to.
    #[must_use]
    pub fn find(&self, key: &[u8]) -> usize {
        self.pieces.partition_point(|piece| &*piece.start <= key).saturating_sub(1)
    }

    /// Bulk `find`. Compares 8-byte prefixes, and full keys only on ties.
    fn found<'k>(
        &'k self,
        keys: &'k KeySet,
        range: core::ops::Range<usize>,
    ) -> impl Iterator<Item = usize> + 'k {
        let heads: Vec<u64> = self.pieces.iter().map(|piece| head(&piece.start)).collect();
        range.map(move |at| {
            let key = keys.key(at);
            let own = head(key);
            let from = heads.partition_point(|head| *head < own);
            let alike = heads[from..].iter().take_while(|head| **head == own).count();
            let alike = &self.pieces[from..from + alike];
            (from + alike.partition_point(|piece| &*piece.start <= key)).saturating_sub(1)
        })
    }

    /// How many keys lie in each range.
    #[must_use]
    pub fn counts(&self, keys: &KeySet) -> Vec<u32> {
        let mut counts = alloc::vec![0; self.pieces.len()];
        for at in self.found(keys, 0..keys.len()) {
            counts[at] += 1;
        }
        counts
    }

    /// Indexes of the ranges overlapping `from..to`.
    #[must_use]
    pub fn between(&self, from: &[u8], to: &[u8]) -> core::ops::Range<usize> {
        let first = self.find(from);
        let behind = self.pieces.partition_point(|piece| &*piece.start < to);
        first..behind.max(first + 1).min(self.pieces.len())
    }

    /// Starts a new range at `at` on the same node. Returns false if one already starts there.
    pub fn split(&mut self, at: &[u8]) -> bool {
        let found = self.find(at);
        match self.pieces.get(found) {
            Some(piece) if &*piece.start != at => {
                let node = piece.node;
                self.pieces.insert(found + 1, Piece { start: at.into(), node });
                true
            }
            _ => false,
        }
    }

    /// Joins the range that begins with a key to the one before it. False if there is none.
    pub fn merge(&mut self, at: &[u8]) -> bool {
        let found = self.find(at);
        let there = found > 0 && self.pieces.get(found).is_some_and(|piece| &*piece.start == at);
        if there {
            self.pieces.remove(found);
        }
        there
    }

    pub fn give(&mut self, key: &[u8], node: NodeId) {
        let found = self.find(key);
        if let Some(piece) = self.pieces.get_mut(found) {
            piece.node = node;
        }
    }

    /// The node with the fewest ranges for its weight.
    #[must_use]
    pub fn lightest(&self) -> Option<NodeId> {
        let load = |node: NodeId, weight: u32| {
            let own = self.pieces.iter().filter(|piece| piece.node == node).count() as u64;
            own * 100_000 / u64::from(weight)
        };
        let least = self.nodes.iter().min_by_key(|(node, weight)| load(*node, *weight));
        least.map(|(node, _)| *node)
    }

    /// Samples `keys` and, if there are no splits yet, splits at their quantiles.
    pub fn learn<'k>(&mut self, keys: impl ExactSizeIterator<Item = &'k [u8]>) {
        let apart = (keys.len() / LEARNED).max(1);
        // Inline prefixes decide most comparisons without a cache miss.
        let mut seen: Vec<(u64, &[u8])> = keys.step_by(apart).map(|key| (head(key), key)).collect();
        seen.sort();
        let seen: Vec<&[u8]> = seen.into_iter().map(|(_, key)| key).collect();
        let step = seen.len().div_ceil(SAMPLE_MAX).max(1);
        self.sample = Rc::new(seen.iter().step_by(step).map(|key| Rc::from(*key)).collect());
        if self.pieces.len() > 1 || self.nodes.is_empty() || seen.is_empty() {
            return;
        }
        let wanted = self.nodes.len() * self.each;
        for cut in 1..wanted {
            self.split(seen[seen.len() * cut / wanted]);
        }
        let (pieces, nodes) = (self.pieces.len(), &self.nodes);
        for (at, piece) in self.pieces.iter_mut().enumerate() {
            piece.node = nodes[at * nodes.len() / pieces].0;
        }
    }

    /// How many keys of the sample lie in each range.
    fn sizes(&self) -> Vec<usize> {
        let ends = self
            .pieces
            .iter()
            .skip(1)
            .map(|piece| self.sample.partition_point(|key| **key < *piece.start));
        let mut before = 0;
        let mut sizes = Vec::new();
        for end in ends.chain([self.sample.len()]) {
            sizes.push(end.saturating_sub(before));
            before = end;
        }
        sizes
    }

    /// Moves ranges or their tails from the fullest nodes until `node` has its share.
    fn preload(&mut self, node: NodeId) {
        if self.sample.is_empty() {
            return;
        }
        let all: u64 = self.nodes.iter().map(|(_, weight)| u64::from(*weight)).sum();
        let own = self.nodes.iter().find(|(other, _)| *other == node).map_or(0, |(_, w)| *w);
        let wanted = (self.sample.len() as u64 * u64::from(own) / all.max(1)) as usize;
        // Ranges whose tail is a single hot key.
        let mut whole: Vec<Rc<[u8]>> = Vec::new();
        for _ in 0..4 * self.nodes.len() + self.pieces.len() {
            let sizes = self.sizes();
            let load = |node: NodeId| -> usize {
                self.pieces.iter().zip(&sizes).filter(|(p, _)| p.node == node).map(|(_, s)| s).sum()
            };
            let missing = wanted.saturating_sub(load(node));
            let others = self.nodes.iter().map(|(other, _)| *other).filter(|other| *other != node);
            let gives = |piece: &Piece, of| piece.node == of && !whole.contains(&piece.start);
            let others = others.filter(|other| self.pieces.iter().any(|it| gives(it, *other)));
            let Some(fullest) = others.max_by_key(|other| load(*other)) else { return };
            let largest = (0..self.pieces.len())
                .filter(|at| gives(&self.pieces[*at], fullest))
                .max_by_key(|at| sizes[*at]);
            let Some(at) = largest else { return };
            if missing == 0 || sizes[at] == 0 || load(fullest) <= load(node) + 1 {
                return;
            }
            let surplus = (load(fullest) - load(node)).div_ceil(2).min(missing).max(1);
            if sizes[at] > surplus {
                // Only the end of the range moves.
                let end: usize = sizes[..=at].iter().sum();
                let stays = self.sample[end - surplus - 1].clone();
                let cut =
                    self.sample[end - surplus..end].iter().find(|key| **key != stays).cloned();
                if cut.is_some_and(|cut| self.split(&cut)) {
                    self.pieces[at + 1].node = node;
                } else if missing * 2 < wanted
                    || self.sample[end - sizes[at]] == stays
                    || !self.split(&stays)
                {
                    // If the split succeeded instead, the hot key is isolated and the keys before
                    // it can move.
                    whole.push(self.pieces[at].start.clone());
                }
            } else {
                self.pieces[at].node = node;
            }
        }
    }
}

impl Placement for Range {
    fn owners(&self, spot: Spot<'_>, count: usize) -> Owners {
        let mut owners = Owners::NONE;
        let Some(first) = self.owner(spot) else { return owners };
        owners.add(first);
        let row: Vec<NodeId> = self.nodes.iter().map(|(node, _)| *node).collect();
        let at = row.iter().position(|node| *node == first).unwrap_or(0);
        owners.fill(&row, at, count.min(row.len()));
        owners
    }

    fn owner(&self, spot: Spot<'_>) -> Option<NodeId> {
        let piece = self.pieces.get(self.find(spot.key))?;
        (piece.node != NodeId::WORLD).then_some(piece.node)
    }

    fn reads_keys(&self) -> bool {
        true
    }

    fn place(&self, keys: &KeySet, range: core::ops::Range<usize>, held: &mut Vec<NodeId>) {
        let node = |at: usize| self.pieces.get(at).map_or(NodeId::WORLD, |piece| piece.node);
        held.extend(self.found(keys, range).map(node));
    }

    fn share(&self, node: NodeId) -> u32 {
        let own = self.pieces.iter().filter(|piece| piece.node == node).count() as u64;
        (own * 1_000_000 / self.pieces.len().max(1) as u64) as u32
    }

    fn bytes(&self) -> u64 {
        self.pieces.iter().map(|piece| 12 + piece.start.len() as u64).sum()
    }

    fn join(&mut self, place: &Place<'_>) {
        let fresh = !self.nodes.iter().any(|(node, _)| *node == place.node);
        self.nodes.retain(|(node, _)| *node != place.node);
        self.nodes.push((place.node, place.weight.max(1)));
        self.nodes.sort();
        let homeless = self.pieces.iter().any(|piece| piece.node == NodeId::WORLD);
        if homeless || (fresh && self.sample.is_empty()) {
            // Without a sample, assign ranges evenly in order.
            let (pieces, nodes) = (self.pieces.len(), &self.nodes);
            for (at, piece) in self.pieces.iter_mut().enumerate() {
                piece.node = nodes[at * nodes.len() / pieces].0;
            }
        } else {
            self.preload(place.node);
        }
    }

    fn leave(&mut self, node: NodeId) {
        self.nodes.retain(|(other, _)| *other != node);
        for at in 0..self.pieces.len() {
            if self.pieces[at].node == node {
                let heir = self.lightest().unwrap_or(NodeId::WORLD);
                self.pieces[at].node = heir;
            }
        }
    }
}

/// The first 8 bytes as an order-preserving integer.
fn head(key: &[u8]) -> u64 {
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

    fn place(number: u32) -> Place<'static> {
        Place { node: NodeId(number), name: "", weight: 100 }
    }

    #[test]
    fn every_key_has_one_range_whatever_is_split_and_merged() {
        let keys: Vec<String> = (0..1_000).map(|n| format!("key:{n:04}")).collect();
        let mut ranges = Range::new(&[], 2);
        for number in 0..4 {
            ranges.join(&place(number));
        }
        ranges.learn(keys.iter().map(String::as_bytes));
        assert_eq!(ranges.pieces().len(), 8);
        let load = |ranges: &Range, node| {
            let owner =
                |key: &&String| ranges.owner(Spot::of(key.as_bytes())) == Some(NodeId(node));
            keys.iter().filter(owner).count()
        };
        for node in 0..4 {
            assert!((245..=255).contains(&load(&ranges, node)));
        }
        assert!(ranges.split(b"key:0100") && !ranges.split(b"key:0100"));
        assert!(ranges.merge(b"key:0100") && !ranges.merge(b"key:0100") && !ranges.merge(b""));
        ranges.join(&place(4));
        let loads: Vec<usize> = (0..5).map(|node| load(&ranges, node)).collect();
        assert_eq!(loads.iter().sum::<usize>(), 1_000);
        assert!((190..=210).contains(&loads[4]), "{loads:?}");
        ranges.leave(NodeId(2));
        assert_eq!(load(&ranges, 2), 0);
        assert_eq!((0..5).map(|node| load(&ranges, node)).sum::<usize>(), 1_000);
        assert_eq!(ranges.between(b"", b"key:0001").len(), 1);
        assert_eq!(ranges.between(b"", b"z").len(), ranges.pieces().len());
        assert_eq!(ranges.between(b"z", b"a").len(), 1);
    }

    #[test]
    fn ranges_without_nodes_or_keys_have_no_owner() {
        let mut ranges = Range::new(&["m".into()], 1);
        assert_eq!(ranges.owner(Spot::of(b"a")), None);
        ranges.learn(core::iter::empty());
        ranges.join(&place(0));
        ranges.join(&place(1));
        assert_eq!(ranges.owner(Spot::of(b"a")), Some(NodeId(0)));
        assert_eq!(ranges.owner(Spot::of(b"m")), Some(NodeId(1)));
        ranges.leave(NodeId(0));
        ranges.leave(NodeId(1));
        assert_eq!(ranges.owner(Spot::of(b"a")), None);
    }
}
