//! Very many keys in little room: their bytes behind each other, and where each lies.

use super::Spot;
use alloc::vec::Vec;
use shardlab_base::hash::Family;

/// A row of keys, in the order in which they came; a key may come more than once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeySet {
    bytes: Vec<u8>,
    ends: Vec<u32>,
    positions: Vec<u64>,
    /// Some of them in their own order.
    ordered: Vec<u32>,
    /// How many lie in each of even stretches of all places.
    density: Vec<u32>,
    /// How many different ones there are, and how often the most frequent one comes.
    distinct: u64,
    hottest: u64,
    /// The positions of keys that come more than once, in order, each with how often.
    repeated: Vec<(u64, u32)>,
}

/// So many keys stand for all when order matters.
const SAMPLE: usize = 4_096;

/// All keys together have at most so many bytes.
pub const BYTES_MAX: usize = 256 << 20;

/// Stretches in which keys are counted.
pub const STRETCHES: usize = 360;

/// The stretch of a position.
#[must_use]
pub fn stretch(position: u64) -> usize {
    ((u128::from(position) * STRETCHES as u128) >> 64) as usize
}

/// Keys as they come, one by one.
#[derive(Clone, Debug, Default)]
pub struct Filling {
    set: KeySet,
}

impl Filling {
    /// How many keys there are so far.
    #[must_use]
    pub fn len(&self) -> usize {
        self.set.len()
    }

    /// True if there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.set.is_empty()
    }

    /// Adds a key. False if there is no room for it.
    pub fn push(&mut self, key: &[u8]) -> bool {
        let set = &mut self.set;
        if set.bytes.len() + key.len() > BYTES_MAX {
            return false;
        }
        let position = Family::Xxh3.of(key);
        set.bytes.extend_from_slice(key);
        set.ends.push(set.bytes.len() as u32);
        set.positions.push(position);
        if set.density.is_empty() {
            set.density.resize(STRETCHES, 0);
        }
        set.density[stretch(position)] += 1;
        true
    }

    /// The set, a sample of it put in order.
    #[must_use]
    pub fn finish(self) -> KeySet {
        let mut set = self.set;
        let step = set.len().div_ceil(SAMPLE).max(1);
        let mut ordered: Vec<u32> = (0..set.len() as u32).step_by(step).collect();
        ordered.sort_unstable_by(|one, two| set.key(*one as usize).cmp(set.key(*two as usize)));
        set.ordered = ordered;
        // Keys that are equal lie at the same place.
        let mut positions = set.positions.clone();
        positions.sort_unstable();
        for same in positions.chunk_by(|one, other| one == other) {
            set.distinct += 1;
            set.hottest = set.hottest.max(same.len() as u64);
            if same.len() > 1 {
                set.repeated.push((same[0], same.len() as u32));
            }
        }
        set
    }
}

impl KeySet {
    /// How many keys lie in each of [`STRETCHES`] even stretches of all places; nothing without keys.
    #[must_use]
    pub fn density(&self) -> &[u32] {
        &self.density
    }

    /// How many different keys there are.
    #[must_use]
    pub fn distinct(&self) -> u64 {
        self.distinct
    }

    /// How often the most frequent key comes.
    #[must_use]
    pub fn hottest(&self) -> u64 {
        self.hottest
    }

    /// The positions of keys that come more than once, in order, each with how often.
    #[must_use]
    pub fn repeated(&self) -> &[(u64, u32)] {
        &self.repeated
    }

    /// How many there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// True if there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// The bytes of a key; none behind the last one.
    #[must_use]
    pub fn key(&self, at: usize) -> &[u8] {
        let from = at.checked_sub(1).and_then(|before| self.ends.get(before)).map_or(0, |end| *end);
        let to = self.ends.get(at).map_or(from, |end| *end);
        &self.bytes[from as usize..to as usize]
    }

    /// A key as a strategy sees it.
    #[must_use]
    pub fn spot(&self, at: usize) -> Spot<'_> {
        Spot { position: self.positions[at], key: self.key(at) }
    }

    /// Where the keys lie, in the order in which they came.
    #[must_use]
    pub fn positions(&self) -> &[u64] {
        &self.positions
    }

    /// All keys.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        (0..self.len()).map(|at| self.key(at))
    }

    /// Some of the keys, in their own order.
    #[must_use]
    pub fn ordered(&self) -> &[u32] {
        &self.ordered
    }
}
