//! Entries, the unit that the disk engines log, store and return.
//!
//! The engines' behaviour depends on the size of a value but not on its bytes, so only the size is
//! kept.

/// A key of a disk engine. It is unrelated to the text keys of the in-memory stores.
pub type Key = u64;

/// On-disk size of a key with its sequence number and value length.
pub const ENTRY_HEADER_BYTES: u32 = 24;

/// A value or tombstone. The sequence number stands in for the value's contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    pub key: Key,
    /// Write sequence number.
    pub seq: u32,
    /// Value length in bytes; `None` for a tombstone.
    pub value_len: Option<u32>,
}

impl Entry {
    #[must_use]
    pub fn is_tombstone(&self) -> bool {
        self.value_len.is_none()
    }

    /// The size on disk.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        u64::from(ENTRY_HEADER_BYTES) + u64::from(self.value_len.unwrap_or(0))
    }
}

/// The total size of the entries on disk.
#[must_use]
pub fn bytes(entries: &[Entry]) -> u64 {
    entries.iter().map(Entry::bytes).sum()
}

/// Sorts by key, and keeps only the entry with the highest sequence number for each key.
pub fn sort_and_keep_newest(entries: &mut alloc::vec::Vec<Entry>) {
    entries.sort_by_key(|entry| (entry.key, core::cmp::Reverse(entry.seq)));
    entries.dedup_by_key(|entry| entry.key);
}
