//! A Bloom filter: it knows of a key that it is surely not in a table, so that nobody looks there for nothing.

use super::super::entry::Key;
use alloc::vec::Vec;

/// The bits of a filter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bloom {
    words: Vec<u64>,
    probes: u32,
}

/// Spreads a key over 64 bits.
fn spread(key: Key) -> u64 {
    let mut bits = key.wrapping_add(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

impl Bloom {
    /// A filter of keys with so many bits for each of them; with none it says nothing.
    #[must_use]
    pub fn new(keys: impl ExactSizeIterator<Item = Key>, bits: u32) -> Self {
        if bits == 0 {
            return Self::default();
        }
        let words = (keys.len() as u64 * u64::from(bits)).div_ceil(64).max(1);
        // The best number of probes is ln 2 of the bits for a key.
        let probes = (bits * 69 / 100).clamp(1, 16);
        let mut bloom = Self { words: alloc::vec![0; words as usize], probes };
        for key in keys {
            for bit in bloom.places(key) {
                bloom.words[(bit / 64) as usize] |= 1 << (bit % 64);
            }
        }
        bloom
    }

    /// The bits of a key: two hashes make them all (Kirsch and Mitzenmacher).
    fn places(&self, key: Key) -> impl Iterator<Item = u64> + use<> {
        let (hash, all) = (spread(key), self.words.len() as u64 * 64);
        let (first, step) = (hash & 0xffff_ffff, hash >> 32 | 1);
        (0..u64::from(self.probes)).map(move |probe| (first + probe * step) % all.max(1))
    }

    /// False if the key is surely not there.
    #[must_use]
    pub fn may_have(&self, key: Key) -> bool {
        let has = |bit: u64| {
            self.words.get((bit / 64) as usize).is_none_or(|it| it >> (bit % 64) & 1 == 1)
        };
        self.places(key).all(has)
    }

    /// How many bytes it takes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.words.len() as u64 * 8
    }
}
