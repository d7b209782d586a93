//! Packs a user's key and a version's timestamp into one key of the disk engine.
//!
//! ```text
//! | user key (32 bits) | MAX_TIMESTAMP - timestamp (31 bits) | is tombstone (1 bit) |
//! ```
//!
//! The timestamp is inverted so that the versions of a key sort newest first. A snapshot read is
//! then one seek. For example, if a key has versions at 9, 5 and 2, a seek for timestamp 7 passes
//! over the first and lands on the one at 5.
//!
//! A user's delete must be stored as an ordinary entry, since older snapshots still need the
//! versions before it. The last bit tells it apart.

use crate::disk::{Entry, Key};

/// The position of a write in the order of all writes, starting at 1.
pub type Timestamp = u32;

pub(super) const MAX_TIMESTAMP: Timestamp = u32::MAX >> 1;
/// The highest user key; `KEY_MAX + 1` must still be encodable as the resume key of a scan.
pub(super) const KEY_MAX: Key = u32::MAX as Key - 1;

const USER_KEY_SHIFT: u32 = 32;
const TIMESTAMP_SHIFT: u32 = 1;
const TOMBSTONE_BIT: Key = 1;

/// The engine key to seek to for the newest version of `key` at or below `read_ts`.
pub(super) fn seek_key(key: Key, read_ts: Timestamp) -> Key {
    (key << USER_KEY_SHIFT) | (Key::from(MAX_TIMESTAMP - read_ts) << TIMESTAMP_SHIFT)
}

/// The engine's key for a version, whose `seq` is its timestamp.
pub(super) fn encode(version: &Entry) -> Key {
    let tombstone_bit = if version.is_tombstone() { TOMBSTONE_BIT } else { 0 };
    seek_key(version.key, version.seq) | tombstone_bit
}

/// Converts an engine entry to a version: the user key, with the timestamp in `seq`.
pub(super) fn decode(entry: &Entry) -> Entry {
    let inverted_timestamp = (entry.key as u32) >> TIMESTAMP_SHIFT;
    let is_tombstone = entry.key & TOMBSTONE_BIT != 0;
    Entry {
        key: entry.key >> USER_KEY_SHIFT,
        seq: MAX_TIMESTAMP - inverted_timestamp,
        value_len: if is_tombstone { None } else { entry.value_len },
    }
}
