//! Remembers indeterminate writes in constant space.
//!
//! A write that timed out may take effect at any later time, but a long run cannot retain them all.
//! Such a write therefore *expires* into a Bloom filter. The strict history assumes that it takes
//! no further effect, and the relaxed history ignores every read that may have seen it. A false
//! positive of the filter can thus turn a violation into an undecided window, but not into a pass.
//! The writes of an outage can still return to the strict history (see `dormant`).
//!
//! For example, `append x ab` expires, so the filter gets the text `ab` and the key notes the
//! length 2. For a later `get x = cab`, the checker looks up `ca` and `ab`, and finds the second.

use crate::metric::bloom::BloomFilter;
use crate::session::history::record::{KeyAccess, Request, text_of};
use alloc::vec::Vec;
use shardlab_storage::Key;

/// Limits the bytes hashed in looking up all substrings of one value. A value that would need more
/// is assumed to contain an expired text, which cannot cause a false alarm.
const MAX_HASHED_BYTES: usize = 1 << 18;

/// The distinct lengths of one key's expired texts, which tell which substrings to look up.
#[derive(Clone, Debug, Default)]
pub(super) struct ExpiredLengths {
    /// The lengths of the values that replace the stored one.
    pub(super) values: Vec<usize>,
    /// The lengths of appended texts.
    pub(super) suffixes: Vec<usize>,
}

impl ExpiredLengths {
    pub(super) fn is_empty(&self) -> bool {
        self.values.is_empty() && self.suffixes.is_empty()
    }
}

/// The texts that the expired writes of one cluster would store.
#[derive(Clone, Debug, Default)]
pub(super) struct ExpiredWrites {
    texts: BloomFilter,
}

impl ExpiredWrites {
    pub(super) fn insert(&mut self, access: &KeyAccess, lengths: &mut ExpiredLengths) {
        let (value, lengths) = match (access.replacement(), &access.request) {
            (Some(value), _) => (value, &mut lengths.values),
            (None, Request::Append(suffix)) => (suffix.clone(), &mut lengths.suffixes),
            (None, _) => return,
        };
        let text = text_of(&value);
        if !lengths.contains(&text.len()) {
            lengths.push(text.len());
        }
        self.texts.insert(&(access.key.position(), text.as_bytes()));
    }

    pub(super) fn may_contain(&self, key: &Key, text: &[u8]) -> bool {
        self.texts.may_contain(&(key.position(), text))
    }

    /// Whether some `len` consecutive bytes of `text` may be an expired text.
    pub(super) fn may_occur_in(&self, key: &Key, text: &[u8], len: usize) -> bool {
        len == 0
            || text.len().saturating_sub(len).saturating_mul(len) > MAX_HASHED_BYTES
            || text.windows(len).any(|part| self.may_contain(key, part))
    }
}
