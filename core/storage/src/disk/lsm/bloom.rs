//! Per-SSTable Bloom filters (Bloom, 1970).

use super::super::entry::Key;
use alloc::vec::Vec;
use shardlab_base::hash::mix;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BloomFilter {
    words: Vec<u64>,
    hash_count: u32,
}

/// One step of SplitMix64.
fn hash_key(key: Key) -> u64 {
    mix(key.wrapping_add(0x9e37_79b9_7f4a_7c15))
}

impl BloomFilter {
    /// With 0 bits per key the filter matches everything.
    #[must_use]
    pub fn new(keys: impl ExactSizeIterator<Item = Key>, bits_per_key: u32) -> Self {
        if bits_per_key == 0 {
            return Self::default();
        }
        let words = (keys.len() as u64 * u64::from(bits_per_key)).div_ceil(64).max(1);
        // The optimal probe count is ln 2 times the bits per key.
        let hash_count = (bits_per_key * 69 / 100).clamp(1, 16);
        let mut bloom = Self { words: alloc::vec![0; words as usize], hash_count };
        for key in keys {
            for bit in bloom.bit_positions(key) {
                bloom.words[(bit / 64) as usize] |= 1 << (bit % 64);
            }
        }
        bloom
    }

    /// Double hashing (Kirsch and Mitzenmacher, 2006).
    fn bit_positions(&self, key: Key) -> impl Iterator<Item = u64> + use<> {
        let (hash, bit_count) = (hash_key(key), self.words.len() as u64 * 64);
        let (first, step) = (hash & 0xffff_ffff, hash >> 32 | 1);
        (0..u64::from(self.hash_count)).map(move |probe| (first + probe * step) % bit_count.max(1))
    }

    #[must_use]
    pub fn may_contain(&self, key: Key) -> bool {
        let is_set = |bit: u64| {
            self.words.get((bit / 64) as usize).is_none_or(|word| word >> (bit % 64) & 1 == 1)
        };
        self.bit_positions(key).all(is_set)
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.words.len() as u64 * 8
    }
}
