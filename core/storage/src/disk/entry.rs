//! What the engines on a disk keep: keys and values by their numbers, with the size that they take.

/// A key, by its number. Keys are in the order of their numbers.
pub type Key = u64;

/// How many bytes a key takes, with what stands beside it: the number of its write and the length of its value.
pub const KEY_BYTES: u32 = 24;

/// What a write has left: a value, or that the key is deleted (a tombstone).
///
/// What a value says is the number of the write that made it. Nobody here looks further into it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    /// The key.
    pub key: Key,
    /// The number of the write. Later writes have larger numbers.
    pub seq: u32,
    /// How long the value is; nothing if the key is deleted.
    pub len: Option<u32>,
}

impl Entry {
    /// How many bytes it takes on a disk.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        u64::from(KEY_BYTES) + u64::from(self.len.unwrap_or(0))
    }
}

/// How many bytes entries take together.
#[must_use]
pub fn bytes(entries: &[Entry]) -> u64 {
    entries.iter().map(Entry::bytes).sum()
}

/// Puts entries from several places into the order of their keys, and keeps the newest one of each.
pub fn newest(entries: &mut alloc::vec::Vec<Entry>) {
    entries.sort_by_key(|entry| (entry.key, u32::MAX - entry.seq));
    entries.dedup_by_key(|entry| entry.key);
}
