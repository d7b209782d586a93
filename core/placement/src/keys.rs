//! Compact storage for many keys and their hashes.

use super::Spot;
use alloc::vec::Vec;
use shardlab_base::hash::Family;

/// Keys in insertion order; duplicates are allowed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeySet {
    bytes: Vec<u8>,
    ends: Vec<u32>,
    positions: Vec<u64>,
    ordered: Vec<u32>,
    density: Vec<u32>,
    distinct: u64,
    hottest: u64,
    repeated: Vec<(u64, u32)>,
}

const SAMPLE: usize = 4_096;

/// Limit on the total size of all keys.
pub const BYTES_MAX: usize = 256 << 20;

pub const STRETCHES: usize = 360;

#[must_use]
pub fn stretch(position: u64) -> usize {
    ((u128::from(position) * STRETCHES as u128) >> 64) as usize
}

#[derive(Clone, Debug, Default)]
pub struct Filling {
    set: KeySet,
}

impl Filling {
    #[must_use]
    pub fn len(&self) -> usize {
        self.set.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.set.is_empty()
    }

    /// Returns false if the key would exceed `MAX_KEY_BYTES`.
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

    #[must_use]
    pub fn finish(self) -> KeySet {
        let mut set = self.set;
        let step = set.len().div_ceil(SAMPLE).max(1);
        let mut ordered: Vec<u32> = (0..set.len() as u32).step_by(step).collect();
        ordered.sort_unstable_by(|one, two| set.key(*one as usize).cmp(set.key(*two as usize)));
        set.ordered = ordered;
        // Equal keys have equal hashes.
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
    /// Histogram of hashes over `DENSITY_BUCKETS` equal buckets; empty without keys.
    #[must_use]
    pub fn density(&self) -> &[u32] {
        &self.density
    }

    #[must_use]
    pub fn distinct(&self) -> u64 {
        self.distinct
    }

    #[must_use]
    pub fn hottest(&self) -> u64 {
        self.hottest
    }

    /// Sorted (hash, count) pairs of duplicated keys.
    #[must_use]
    pub fn repeated(&self) -> &[(u64, u32)] {
        &self.repeated
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Empty if `index` is out of range.
    #[must_use]
    pub fn key(&self, at: usize) -> &[u8] {
        let from = at.checked_sub(1).and_then(|before| self.ends.get(before)).map_or(0, |end| *end);
        let to = self.ends.get(at).map_or(from, |end| *end);
        &self.bytes[from as usize..to as usize]
    }

    #[must_use]
    pub fn spot(&self, at: usize) -> Spot<'_> {
        Spot { position: self.positions[at], key: self.key(at) }
    }

    /// Key hashes in insertion order.
    #[must_use]
    pub fn positions(&self) -> &[u64] {
        &self.positions
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        (0..self.len()).map(|at| self.key(at))
    }

    /// Indexes of a sample of keys, in key order.
    #[must_use]
    pub fn ordered(&self) -> &[u32] {
        &self.ordered
    }
}
