//! Entries of the disk engines. Values are modelled by their size only.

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
    pub fn bytes(&self) -> u64 {
        u64::from(ENTRY_HEADER_BYTES) + u64::from(self.value_len.unwrap_or(0))
    }
}

#[must_use]
pub fn bytes(entries: &[Entry]) -> u64 {
    entries.iter().map(Entry::bytes).sum()
}

pub fn sort_and_keep_newest(entries: &mut alloc::vec::Vec<Entry>) {
    entries.sort_by_key(|entry| (entry.key, u32::MAX - entry.seq));
    entries.dedup_by_key(|entry| entry.key);
}
