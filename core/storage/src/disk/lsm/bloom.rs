//! Bloom filters (Bloom, 1970), which let a read skip the SSTables that lack its key.
//!
//! A filter is an array of bits. Each key of the table sets a few bits, chosen by hashing. If any
//! of a key's bits is clear, the table cannot contain it. If all are set, it probably does,
//! although other keys may have set them. For example, with 10 bits per key, about 1 % of the
//! absent keys pass the filter and cost a needless read.

use super::super::entry::Key;
use alloc::vec::Vec;
use shardlab_base::hash::mix;

const WORD_BITS: u64 = 64;
/// The number of bits to set per key is best at ln 2 times the bits available per key.
const LN_2_PERCENT: u32 = 69;
const MAX_HASH_COUNT: u32 = 16;

/// An approximate set of keys, without false negatives.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BloomFilter {
    words: Vec<u64>,
    /// The number of bits that each key sets.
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
        let words = (keys.len() as u64 * u64::from(bits_per_key)).div_ceil(WORD_BITS).max(1);
        // As in LevelDB, the count is rounded down, from 6.9 to 6 at 10 bits per key. That saves a
        // probe and barely raises the false positive rate.
        let hash_count = (bits_per_key * LN_2_PERCENT / 100).clamp(1, MAX_HASH_COUNT);
        let mut bloom = Self { words: alloc::vec![0; words as usize], hash_count };
        for key in keys {
            for bit in bloom.bit_positions(key) {
                bloom.words[(bit / WORD_BITS) as usize] |= 1 << (bit % WORD_BITS);
            }
        }
        bloom
    }

    /// The key's bits. The two halves of one hash give a start and a step, which is as good as
    /// independent hashes (double hashing; Kirsch and Mitzenmacher, 2006).
    fn bit_positions(&self, key: Key) -> impl Iterator<Item = u64> + use<> {
        let hash = hash_key(key);
        let bit_count = self.words.len() as u64 * WORD_BITS;
        // The step is made odd so that it is never zero.
        let (first, step) = (hash & 0xffff_ffff, (hash >> 32) | 1);
        (0..u64::from(self.hash_count)).map(move |probe| (first + probe * step) % bit_count.max(1))
    }

    /// False only if the key is certainly absent.
    #[must_use]
    pub fn may_contain(&self, key: Key) -> bool {
        let is_set = |bit: u64| {
            self.words
                .get((bit / WORD_BITS) as usize)
                .is_none_or(|word| (word >> (bit % WORD_BITS)) & 1 == 1)
        };
        self.bit_positions(key).all(is_set)
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        (self.words.len() * size_of::<u64>()) as u64
    }
}
