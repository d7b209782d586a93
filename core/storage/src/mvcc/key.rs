//! The key of a version: versions lie in the order of their keys, and of each key the newest comes first.
//!
//! ```text
//! key: 32 bits │ timestamp, inverted: 31 bits │ deleted: 1 bit
//! ```

use crate::disk::{Entry, Key};

/// The number of a version, from one.
pub type Timestamp = u32;

/// The highest timestamp.
pub(super) const LAST: Timestamp = u32::MAX >> 1;
/// The highest key. One is left above it, so that a scan can always step to the next.
pub(super) const KEY_MAX: Key = u32::MAX as Key - 1;

/// Where a read begins: the first entry from here on is the version that it sees, if that has its key.
pub(super) fn seek(key: Key, at: Timestamp) -> Key {
    key << 32 | Key::from(LAST - at) << 1
}

/// The engine's key for a version, whose `seq` is its timestamp.
pub(super) fn encode(version: &Entry) -> Key {
    seek(version.key, version.seq) | Key::from(version.len.is_none())
}

/// The version that an entry of the engine holds.
pub(super) fn decode(entry: &Entry) -> Entry {
    let len = entry.len.filter(|_| entry.key & 1 == 0);
    Entry { key: entry.key >> 32, seq: LAST - (entry.key as u32 >> 1), len }
}
