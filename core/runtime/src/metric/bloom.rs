//! A set of constant size, in which checkers remember the writes that timed out long ago.
//!
//! A Bloom filter sets a few bits for each entry, chosen by its hash. If one of an entry's bits is
//! clear, the entry was certainly never inserted. If all are set, other entries may have set them.
//! A checker may therefore use a match to refrain from reporting a violation, but never to grant a
//! pass.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::Hash;
use shardlab_base::Rng;
use shardlab_base::hash::StableHasher;

/// With 32 KB and six hash functions, 25,000 entries give less than 1 % of false positives.
const WORD_COUNT: usize = 4_096;
const HASH_COUNT: usize = 6;

/// A copy-on-write Bloom filter, which is allocated on first use.
#[derive(Clone, Debug, Default)]
pub(crate) struct BloomFilter {
    words: Option<Rc<Vec<u64>>>,
}

impl BloomFilter {
    pub(crate) fn insert(&mut self, entry: &impl Hash) {
        let words =
            Rc::make_mut(self.words.get_or_insert_with(|| Rc::new(alloc::vec![0; WORD_COUNT])));
        for bit in bits(StableHasher::of(entry)) {
            words[bit / 64] |= 1 << (bit % 64);
        }
    }

    pub(crate) fn may_contain(&self, entry: &impl Hash) -> bool {
        let Some(words) = &self.words else { return false };
        bits(StableHasher::of(entry)).all(|bit| words[bit / 64] & (1 << (bit % 64)) != 0)
    }
}

/// The bit positions for an entry with this hash. Successive draws from a generator that the hash
/// seeds take the place of independent hash functions.
fn bits(hash: u64) -> impl Iterator<Item = usize> {
    let mut rng = Rng::derive(hash, /* stream */ 0);
    (0..HASH_COUNT).map(move |_| rng.below(WORD_COUNT as u64 * 64) as usize)
}
