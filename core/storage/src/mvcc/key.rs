//! Version key encoding: key (32 bits), inverted timestamp (31 bits), tombstone flag (1 bit).
//! Versions sort by key, newest first.

use crate::disk::{Entry, Key};

/// Version timestamps start at 1.
pub type Timestamp = u32;

pub(super) const MAX_TIMESTAMP: Timestamp = u32::MAX >> 1;
/// The highest key. One is left above it, so that a scan can always step to the next.
pub(super) const KEY_MAX: Key = u32::MAX as Key - 1;

/// The first entry from this engine key on is the version visible at `at`, if it belongs to `key`.
pub(super) fn seek_key(key: Key, at: Timestamp) -> Key {
    key << 32 | Key::from(MAX_TIMESTAMP - at) << 1
}

/// The engine's key for a version, whose `seq` is its timestamp.
pub(super) fn encode(version: &Entry) -> Key {
    seek_key(version.key, version.seq) | Key::from(version.len.is_none())
}

/// The version that an entry of the engine holds.
pub(super) fn decode(entry: &Entry) -> Entry {
    let len = entry.len.filter(|_| entry.key & 1 == 0);
    Entry { key: entry.key >> 32, seq: MAX_TIMESTAMP - (entry.key as u32 >> 1), len }
}
