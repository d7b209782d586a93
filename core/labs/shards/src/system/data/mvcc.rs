//! Snapshot reads within one shard: timestamps, old versions and their garbage collection.
//!
//! A read at a timestamp must return the same value every time, but a leader with a slow clock
//! could later write below that timestamp. Each read therefore raises `max_read_ts`, and later
//! writes are pushed above it. This is CockroachDB's timestamp cache, with one entry per region. It
//! survives splits, merges and migrations.
//!
//! For example, after a read at 90 ms, a write by a leader whose clock shows 40 ms gets the
//! timestamp 91 ms. Its version is that timestamp times `LOGICAL_RANGE`, plus a counter of the
//! shard's writes.
//!
//! `ShardData` keeps each key's newest item in `items`, and the superseded ones in `mvcc`. The
//! [crate documentation](crate) defines items and the GC horizon.
//!
//! **Invariant:** of a key's versions at or below the GC horizon, only the newest is retained.

mod cow_chains;

use super::ShardData;
use crate::system::chunk::checksum;
use alloc::rc::Rc;
use alloc::vec::Vec;
use cow_chains::CowChains;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;
use shardlab_base::{Duration, Time};
use shardlab_mvcc::{OldVersion, VersionHistory};
use shardlab_runtime::client::Outcome;
use shardlab_storage::{Item, Key, Value, Version};

/// Modulus of the write counter within a version.
const LOGICAL_RANGE: u64 = 1_000_000;

/// A wall-clock time in milliseconds, at which data is read or written.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct MvccTimestamp(pub u64);

impl MvccTimestamp {
    /// The timestamp `offset` before `wall`, capped so that versions cannot overflow.
    #[must_use]
    pub fn before(wall: Time, offset: Duration) -> Self {
        Self((wall.0.saturating_sub(offset.0) / 1_000).min(u64::MAX / LOGICAL_RANGE / 2))
    }

    #[must_use]
    pub fn from_version(version: Version) -> Self {
        Self(version.0 / LOGICAL_RANGE)
    }

    /// The highest version with this timestamp.
    pub(super) fn last_version(self) -> Version {
        Version((self.0 + 1) * LOGICAL_RANGE - 1)
    }

    #[must_use]
    pub fn to_duration(self) -> Duration {
        Duration(self.0 * 1_000)
    }
}

/// Whether no write lies between `from`, which is some write's version plus one, and `version`.
/// Each write increments the counter but may also advance the timestamp, so the very next write has
/// the counter of `from` and the same or a later timestamp.
#[must_use]
pub fn is_next_version(from: u64, version: u64) -> bool {
    version.checked_sub(from).is_some_and(|gap| gap.is_multiple_of(LOGICAL_RANGE))
}

/// The bounds that keep a region's snapshot reads repeatable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadWindow {
    /// Reads below this timestamp are rejected.
    pub gc_horizon: MvccTimestamp,
    /// No new write gets a version at or below this timestamp.
    pub max_read_ts: MvccTimestamp,
}

/// The number and simulated size of a shard's superseded versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HistorySize {
    pub versions: u64,
    pub bytes: u64,
}

/// The superseded versions of a shard's keys.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct MvccState {
    /// Each item is recorded under the version of its successor.
    superseded: VersionHistory<Key, Version, Rc<Item>, CowChains<Rc<Item>>>,
    /// The number of superseded versions.
    count: u64,
    /// Simulated size of the superseded versions.
    bytes: u64,
}

impl MvccState {
    fn record(&mut self, item: Rc<Item>, successor: Version) {
        self.count += 1;
        self.bytes += item.bytes();
        if let Some(replaced) = self.superseded.record(item.key.clone(), successor, item) {
            self.count -= 1;
            self.bytes -= replaced.bytes();
        }
    }

    /// Links `item` between its neighbors, because a migration delivers versions in any order.
    fn insert(&mut self, item: Rc<Item>, newest: Version) {
        // The first entry that is superseded after `item` was written, with its successor's
        // version.
        match self.superseded.versions_after(&item.key, item.version).first().cloned() {
            // `item` directly precedes the key's newest version.
            None => self.record(item, newest),
            // `item` is older than all recorded versions.
            Some(OldVersion { version: newer, .. }) if newer.version > item.version => {
                self.record(item, newer.version);
            }
            // `item` lies between a recorded version and its successor.
            Some(OldVersion { superseded_at: successor, version: older })
                if older.version < item.version =>
            {
                self.record(older, item.version);
                self.record(item, successor);
            }
            Some(_duplicate) => {}
        }
    }
}

impl ShardData {
    /// Superseded versions, oldest first.
    pub fn old_versions<'d>(
        &'d self,
        key: &Key,
    ) -> impl Iterator<Item = &'d Item> + Clone + use<'d> {
        let chain = self.mvcc.as_ref().map_or(&[][..], |mvcc| mvcc.superseded.versions(key));
        chain.iter().map(|old| &*old.version)
    }

    /// All versions of the key whose newest item is given, oldest first.
    pub fn versions<'d>(&'d self, newest: &'d Item) -> impl Iterator<Item = &'d Item> + Clone {
        self.old_versions(&newest.key).chain([newest])
    }

    pub fn all_versions(&self) -> impl Iterator<Item = &Item> {
        self.items().flat_map(|newest| self.versions(newest))
    }

    /// A checksum of all versions.
    #[must_use]
    pub fn versions_checksum(&self) -> u64 {
        checksum(self.all_versions())
    }

    #[must_use]
    pub fn history_size(&self) -> HistorySize {
        let Some(mvcc) = &self.mvcc else { return HistorySize::default() };
        HistorySize { versions: mvcc.count, bytes: mvcc.bytes }
    }

    #[must_use]
    pub fn window(&self) -> ReadWindow {
        self.read_window
    }

    /// A copy that has lost its old versions, to simulate a bug that the checkers must detect.
    #[must_use]
    pub fn without_history(&self) -> Self {
        Self { mvcc: None, ..self.clone() }
    }

    /// A copy that has forgotten its highest read timestamp, likewise to simulate bugs.
    #[must_use]
    pub fn without_read_ts(&self) -> Self {
        Self {
            read_window: ReadWindow {
                max_read_ts: self.read_window.gc_horizon,
                ..self.read_window
            },
            ..self.clone()
        }
    }

    /// The version for a write at `now`: above the last write (`self.version`) and every read.
    ///
    /// The counter always advances by one, on which `is_next_version` relies. For example, after
    /// version `5_000_007`, a write at 9 ms gets `9_000_008`, and one at 3 ms gets `5_000_008`.
    pub(super) fn next_version(&self, now: MvccTimestamp) -> u64 {
        let next = self.version + 1;
        let timestamp_ms = now.0.max(self.read_window.max_read_ts.0 + 1);
        let write_counter = next % LOGICAL_RANGE;
        next.max(timestamp_ms * LOGICAL_RANGE + write_counter)
    }

    /// Keeps a superseded version. The key's newest version must already be stored.
    pub(super) fn retain_version(&mut self, item: Rc<Item>) {
        let Some(newest) = self.item(&item.key).map(|stored| stored.version) else { return };
        Rc::make_mut(self.mvcc.get_or_insert_default()).insert(item, newest);
    }

    /// Returns the number of versions dropped.
    pub(super) fn collect_garbage(&mut self) -> u64 {
        let Some(mvcc) = self.mvcc.as_mut().map(Rc::make_mut) else { return 0 };
        let (horizon, mut dropped) = (self.read_window.gc_horizon.last_version(), 0);
        mvcc.superseded.collect_garbage(horizon, |item| {
            dropped += 1;
            mvcc.bytes -= item.bytes();
        });
        mvcc.count -= dropped;
        if mvcc.bytes == 0 {
            self.mvcc = None;
        }
        dropped
    }

    /// Raises the window to at least `other` and collects garbage. Returns the number of versions
    /// dropped.
    pub fn advance_read_window(&mut self, other: ReadWindow) -> u64 {
        let horizon = self.read_window.gc_horizon.max(other.gc_horizon);
        let window = ReadWindow {
            gc_horizon: horizon,
            max_read_ts: self.read_window.max_read_ts.max(other.max_read_ts).max(horizon),
        };
        if self.read_window != window {
            self.read_window = window;
            // `digest` is a running hash of the applied changes, by which replicas are compared.
            self.digest = StableHasher::of(&(self.digest, horizon));
        }
        self.collect_garbage()
    }

    /// Raises `max_read_ts` to `read_ts`, or returns false if `read_ts` is below the GC horizon.
    fn admit_read(&mut self, read_ts: MvccTimestamp) -> bool {
        if read_ts < self.read_window.gc_horizon {
            return false;
        }
        self.read_window.max_read_ts = self.read_window.max_read_ts.max(read_ts);
        true
    }

    /// Reads `key` as of `read_ts` and raises `max_read_ts`. `None` if `read_ts` is below the GC
    /// horizon.
    pub fn get_at(&mut self, key: &Key, read_ts: MvccTimestamp) -> Option<Outcome> {
        if !self.admit_read(read_ts) {
            return None;
        }
        let found = self
            .item(key)
            .and_then(|newest| visible_version(self.mvcc.as_deref(), newest, read_ts));
        Some(found.map_or(Outcome::Absent, |item| Outcome::Found(Rc::new(item.clone()))))
    }

    /// Like `get_at`, for up to `count` keys in lexicographic order, starting at `from`.
    pub fn scan_at(&mut self, from: &Key, count: u16, read_ts: MvccTimestamp) -> Option<Vec<Item>> {
        if !self.admit_read(read_ts) {
            return None;
        }
        let newest_items = self.items.iter_in_text_order(from.text());
        let found = newest_items
            .filter_map(|newest| visible_version(self.mvcc.as_deref(), newest, read_ts));
        Some(found.take(count.into()).cloned().collect())
    }
}

/// The version that a read at `read_ts` sees; `None` if the key was absent or deleted then.
fn visible_version<'i>(
    mvcc: Option<&'i MvccState>,
    newest: &'i Item,
    read_ts: MvccTimestamp,
) -> Option<&'i Item> {
    let snapshot = read_ts.last_version();
    let superseded = mvcc.and_then(|mvcc| mvcc.superseded.visible_at(&newest.key, snapshot));
    let item = superseded.map_or(newest, |item| item);
    // The history has no entry for the absence that precedes a key's first version.
    (item.version <= snapshot && item.value != Value::Tombstone).then_some(item)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::chunk::{CopyCursor, NextItems};
    use crate::system::data::{ClientRequest, SplitHalves};
    use shardlab_runtime::client::{Incarnation, Op};

    fn put(data: &mut ShardData, key: &str, value: &str, write_ts: u64) {
        let operation = Op::put(Key::new(key), Value::Text(value.into()));
        data.apply(&ClientRequest {
            // A new client ID for each write avoids deduplication.
            client: data.version,
            incarnation: Incarnation::default(),
            // The client's request number.
            op: 1,
            operation,
            region: None,
            timestamp: Some(MvccTimestamp(write_ts)),
        });
    }

    fn get(data: &mut ShardData, key: &str, read_ts: u64) -> Option<alloc::string::String> {
        data.get_at(&Key::new(key), MvccTimestamp(read_ts)).map(|outcome| match outcome {
            Outcome::Found(item) => item.value.format(),
            _ => "nothing".into(),
        })
    }

    fn three_versions() -> ShardData {
        let mut data = ShardData::default();
        for (value, write_ts) in [("a", 10), ("b", 20), ("c", 30)] {
            put(&mut data, "x", value, write_ts);
            put(&mut data, "y", value, write_ts + 1);
        }
        data
    }

    #[test]
    fn snapshot_is_readable_until_gc() {
        let mut data = three_versions();
        let found = [9, 10, 29, 30].map(|read_ts| get(&mut data, "x", read_ts));
        assert_eq!(found, ["nothing", "a", "b", "c"].map(|value| Some(value.into())));
        // GC drops version "a" of both keys; "b" is still visible at the horizon.
        assert_eq!(
            data.advance_read_window(ReadWindow {
                gc_horizon: MvccTimestamp(25),
                ..ReadWindow::default()
            }),
            2
        );
        assert_eq!((get(&mut data, "x", 24), get(&mut data, "x", 25)), (None, Some("b".into())));
    }

    #[test]
    fn write_is_pushed_above_read_timestamp() {
        let mut data = three_versions();
        let read = get(&mut data, "x", 90);
        let mut left = data.split_at("y").left;
        put(&mut left, "x", "late", 40);
        assert_eq!((get(&mut left, "x", 90), get(&mut left, "x", 91)), (read, Some("late".into())));
        assert!(is_next_version(data.version() + 1, left.version()));
    }

    #[test]
    fn ingest_tolerates_reordered_and_duplicate_versions() {
        let data = three_versions();
        let items: Vec<_> = data.all_versions().filter(|item| item.key.text() == "x").collect();
        for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            let mut copy = ShardData::default();
            for _ in 0..2 {
                copy.ingest(
                    &order.map(|index| items[index].clone()),
                    /* keep_versions */ true,
                );
                let found = [9, 19, 20, 30].map(|read_ts| get(&mut copy, "x", read_ts));
                assert_eq!(found, ["nothing", "a", "b", "c"].map(|value| Some(value.into())));
                let bytes = items[0].bytes() + items[1].bytes();
                assert_eq!(copy.history_size(), HistorySize { versions: 2, bytes });
            }
        }
    }

    #[test]
    fn versions_survive_split_merge_and_copy() {
        let data = three_versions();
        let SplitHalves { mut left, right } = data.split_at("y");
        assert_eq!([left.history_size().versions, right.history_size().versions], [2, 2]);
        left.absorb(&right);
        let (mut copy, mut cursor) = (ShardData::default(), CopyCursor::default());
        while !cursor.is_caught_up_with(&left) {
            let NextItems { mut items, end: next_cursor } = left
                .next_batch(&cursor, /* max_bytes */ 1)
                .expect("cursor should not be ahead of the data");
            // The copy must not depend on the order in which versions arrive.
            items.reverse();
            // Retain superseded MVCC versions in the copy.
            let keep_versions = true;
            copy.ingest(&items, keep_versions);
            cursor = next_cursor;
        }
        assert_eq!(
            (checksum(copy.all_versions()), copy.history_size()),
            (checksum(data.all_versions()), data.history_size())
        );
    }
}
