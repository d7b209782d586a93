//! Version key encoding: key (32 bits), inverted timestamp (31 bits), tombstone flag (1 bit).
//! Versions sort by key, newest first.
//!
//! An `Entry` stores only the length of its value; a `value_len` of `None` marks a tombstone.

use crate::disk::{Entry, Key};

/// Version timestamps start at 1.
pub type Timestamp = u32;

pub(super) const MAX_TIMESTAMP: Timestamp = u32::MAX >> 1;
/// The highest user key; `KEY_MAX + 1` must still be encodable as the resume key of a scan.
pub(super) const KEY_MAX: Key = u32::MAX as Key - 1;

/// The engine key to seek to for the newest version of `key` at or below `read_ts`.
pub(super) fn seek_key(key: Key, read_ts: Timestamp) -> Key {
    key << 32 | Key::from(MAX_TIMESTAMP - read_ts) << 1
}

/// The engine's key for a version, whose `seq` is its timestamp.
pub(super) fn encode(version: &Entry) -> Key {
    seek_key(version.key, version.seq) | Key::from(version.value_len.is_none())
}

/// Converts an engine entry to a version: the user key, with the timestamp in `seq`.
pub(super) fn decode(entry: &Entry) -> Entry {
    let value_len = entry.value_len.filter(|_| entry.key & 1 == 0);
    Entry { key: entry.key >> 32, seq: MAX_TIMESTAMP - (entry.key as u32 >> 1), value_len }
}
