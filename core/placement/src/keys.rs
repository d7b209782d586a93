//! Compact storage for many keys and their hashes.
//!
//! A placement analysis places the same million keys again after every change. A [`KeySet`]
//! therefore hashes each key once, keeps all keys in one buffer, and computes the statistics that
//! do not depend on the placement when it is built. The crate's root defines *position* and *row*.

use super::{HashedKey, scale_hash};
use alloc::vec::Vec;
use shardlab_base::hash::{HashFunction, mix};

/// Keys in insertion order; duplicates are allowed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeySet {
    /// All keys, concatenated.
    bytes: Vec<u8>,
    /// End offset of each key in `bytes`.
    ends: Vec<u32>,
    /// The hash of each key.
    positions: Vec<u64>,
    sorted_sample_indexes: Vec<u32>,
    distinct_count: u64,
    max_frequency: u64,
    repeated_keys: Vec<KeyRows>,
    is_truncated: bool,
}

/// A distinct key, identified by its hash, and the number of rows that have it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyRows {
    pub position: u64,
    pub rows: u32,
}

/// The most keys in the sorted sample, from which range queries are drawn.
const SAMPLE_SIZE: usize = 4_096;

/// Limit on the total size of all keys.
pub const MAX_TOTAL_KEY_BYTES: usize = 256 << 20;

/// Collects keys one at a time, so that the caller can generate them over several steps.
#[derive(Clone, Debug, Default)]
pub struct KeySetBuilder {
    set: KeySet,
}

impl KeySetBuilder {
    #[must_use]
    pub fn len(&self) -> usize {
        self.set.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.set.is_empty()
    }

    /// Returns false, adding nothing, if the total size would exceed `MAX_TOTAL_KEY_BYTES`.
    pub fn push(&mut self, key: &[u8]) -> bool {
        let set = &mut self.set;
        if set.bytes.len() + key.len() > MAX_TOTAL_KEY_BYTES {
            set.is_truncated = true;
            return false;
        }
        let position = HashFunction::Xxh3.hash_bytes(key);
        set.bytes.extend_from_slice(key);
        set.ends.push(set.bytes.len() as u32);
        set.positions.push(position);
        true
    }

    /// Records that the caller has left keys out because of a limit of its own.
    pub fn mark_truncated(&mut self) {
        self.set.is_truncated = true;
    }

    /// Draws the sorted sample and counts the repeated keys.
    #[must_use]
    pub fn finish(self) -> KeySet {
        let mut set = self.set;
        let step = set.len().div_ceil(SAMPLE_SIZE).max(1);
        // Each run of `step` keys contributes a pseudorandom one, because a fixed stride could fall
        // in step with periodic keys, and so see only some of the tenants.
        let pick_from_run = |start: usize| {
            let run_length = step.min(set.len() - start);
            (start + scale_hash(mix(start as u64), run_length)) as u32
        };
        let mut sorted_sample: Vec<u32> = (0..set.len()).step_by(step).map(pick_from_run).collect();
        sorted_sample
            .sort_unstable_by(|left, right| set.key(*left as usize).cmp(set.key(*right as usize)));
        set.sorted_sample_indexes = sorted_sample;
        // Count duplicates by hash, ignoring the rare 64-bit collisions.
        let mut positions = set.positions.clone();
        positions.sort_unstable();
        for duplicates in positions.chunk_by(|left, right| left == right) {
            set.distinct_count += 1;
            set.max_frequency = set.max_frequency.max(duplicates.len() as u64);
            if duplicates.len() > 1 {
                set.repeated_keys
                    .push(KeyRows { position: duplicates[0], rows: duplicates.len() as u32 });
            }
        }
        set
    }
}

impl KeySet {
    /// Whether a size limit kept some keys out of the set.
    #[must_use]
    pub fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// The number of distinct keys.
    #[must_use]
    pub fn distinct(&self) -> u64 {
        self.distinct_count
    }

    /// The number of rows of the most frequent key.
    #[must_use]
    pub fn max_frequency(&self) -> u64 {
        self.max_frequency
    }

    /// The keys with more than one row, sorted by position.
    #[must_use]
    pub fn repeated_keys(&self) -> &[KeyRows] {
        &self.repeated_keys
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
    pub fn key(&self, index: usize) -> &[u8] {
        let from =
            index.checked_sub(1).and_then(|before| self.ends.get(before)).map_or(0, |end| *end);
        let to = self.ends.get(index).map_or(from, |end| *end);
        &self.bytes[from as usize..to as usize]
    }

    #[must_use]
    pub fn hashed_key(&self, index: usize) -> HashedKey<'_> {
        HashedKey { position: self.positions[index], key: self.key(index) }
    }

    /// Key hashes in insertion order.
    #[must_use]
    pub fn positions(&self) -> &[u64] {
        &self.positions
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        (0..self.len()).map(|index| self.key(index))
    }

    /// Indexes of a sample of keys, in key order.
    #[must_use]
    pub fn sorted_sample_indexes(&self) -> &[u32] {
        &self.sorted_sample_indexes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sample_does_not_fall_in_step_with_periodic_keys() {
        let mut builder = KeySetBuilder::default();
        for _ in 0..SAMPLE_SIZE {
            builder.push(b"a");
            builder.push(b"b");
        }
        let keys = builder.finish();
        let sample = keys.sorted_sample_indexes().iter();
        let count = sample.filter(|index| keys.key(**index as usize) == b"a").count();
        assert!(count.abs_diff(SAMPLE_SIZE / 2) < SAMPLE_SIZE / 10, "{count}");
    }
}
