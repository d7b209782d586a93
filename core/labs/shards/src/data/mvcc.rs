//! Timestamps, snapshot reads and garbage collection on a `shardlab_mvcc::VersionHistory`.
//!
//! A version is the leader's clock in milliseconds times `LOGICAL_RANGE`, plus a per-region write
//! counter. A read raises `max_read_ts`, and later writes are pushed above it regardless of clock
//! skew. This is CockroachDB's timestamp cache with one entry per region. The `ReadWindow` survives
//! splits, merges and migrations.
//!
//! A region is a shard that holds a key range. An `Item` is one version of a key. `ShardData` keeps
//! each key's newest item in `items`, and the superseded ones in `mvcc`.
//!
//! **Invariant:** of a key's versions at or below the GC horizon, only the newest is retained.

mod cow_chains;

use super::ShardData;
use crate::chunk::checksum;
use alloc::rc::Rc;
use alloc::vec::Vec;
use cow_chains::CowChains;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;
use shardlab_base::{Duration, Time};
use shardlab_mvcc::VersionHistory;
use shardlab_runtime::client::Outcome;
use shardlab_storage::{Item, Key, Value, Version};

/// Modulus of the write counter within a version.
const LOGICAL_RANGE: u64 = 1_000_000;

/// Wall-clock time in milliseconds.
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
        (self.count, self.bytes) = (self.count + 1, self.bytes + item.bytes());
        if let Some(replaced) = self.superseded.record(item.key.clone(), successor, item) {
            (self.count, self.bytes) = (self.count - 1, self.bytes - replaced.bytes());
        }
    }

    /// Links `item` between its neighbors, because a migration delivers versions in any order.
    fn insert(&mut self, item: Rc<Item>, newest: Version) {
        match self.superseded.versions_after(&item.key, item.version).first().cloned() {
            None => self.record(item, newest),
            Some((_, newer)) if newer.version > item.version => self.record(item, newer.version),
            Some((successor, older)) if older.version < item.version => {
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
        chain.iter().map(|(_, item)| &**item)
    }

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

    /// The number of superseded versions, and their size in bytes.
    #[must_use]
    pub fn history_size(&self) -> (u64, u64) {
        self.mvcc.as_ref().map_or((0, 0), |history| (history.count, history.bytes))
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
    pub(super) fn next_version(&self, now: MvccTimestamp) -> u64 {
        let (next, timestamp_ms) =
            (self.version + 1, now.0.max(self.read_window.max_read_ts.0 + 1));
        next.max(timestamp_ms * LOGICAL_RANGE + next % LOGICAL_RANGE)
    }

    /// Keeps a superseded version. The key's newest version must already be stored.
    pub(super) fn retain_version(&mut self, item: Rc<Item>) {
        let Some(newest) = self.item(&item.key).map(|it| it.version) else { return };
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
        self.mvcc.take_if(|mvcc| mvcc.bytes == 0);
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
        if core::mem::replace(&mut self.read_window, window) != window {
            // `digest` is a running hash of the applied changes, by which replicas are compared.
            self.digest = StableHasher::of(&(self.digest, horizon));
        }
        self.collect_garbage()
    }

    /// Raises `max_read_ts` to `at`, or returns `None` if `at` is below the GC horizon.
    fn record_read(&mut self, at: MvccTimestamp) -> Option<()> {
        (at >= self.read_window.gc_horizon)
            .then(|| self.read_window.max_read_ts = self.read_window.max_read_ts.max(at))
    }

    /// Reads `key` as of `at` and raises `max_read_ts`. `None` if `at` is below the GC horizon.
    pub fn get_at(&mut self, key: &Key, at: MvccTimestamp) -> Option<Outcome> {
        self.record_read(at)?;
        let found =
            self.item(key).and_then(|newest| visible_version(self.mvcc.as_deref(), newest, at));
        Some(found.map_or(Outcome::Absent, |item| Outcome::Found(Rc::new(item.clone()))))
    }

    /// Like `get_at`, for up to `count` keys in lexicographic order, starting at `from`.
    pub fn scan_at(&mut self, from: &Key, count: u16, at: MvccTimestamp) -> Option<Vec<Item>> {
        self.record_read(at)?;
        let newest_items = self.items.iter_in_text_order(from.text());
        let found =
            newest_items.filter_map(|newest| visible_version(self.mvcc.as_deref(), newest, at));
        Some(found.take(count.into()).cloned().collect())
    }
}

/// The version that a read at `at` sees; `None` if the key was absent or deleted then.
fn visible_version<'i>(
    mvcc: Option<&'i MvccState>,
    newest: &'i Item,
    at: MvccTimestamp,
) -> Option<&'i Item> {
    let snapshot = at.last_version();
    let superseded = mvcc.and_then(|mvcc| mvcc.superseded.visible_at(&newest.key, snapshot));
    let item = superseded.map_or(newest, |item| item);
    // The history has no entry for the absence that precedes a key's first version.
    (item.version <= snapshot && item.value != Value::Tombstone).then_some(item)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chunk::CopyCursor;
    use crate::data::ClientRequest;
    use shardlab_runtime::client::Op;

    fn put(data: &mut ShardData, key: &str, value: &str, at: u64) {
        let operation = Op::put(Key::new(key), Value::Text(value.into()));
        data.apply(&ClientRequest {
            // A new client ID for each write avoids deduplication.
            client: data.version,
            // The client's request number.
            op: 1,
            operation,
            region: None,
            timestamp: Some(MvccTimestamp(at)),
        });
    }

    fn get(data: &mut ShardData, key: &str, at: u64) -> Option<alloc::string::String> {
        data.get_at(&Key::new(key), MvccTimestamp(at)).map(|outcome| match outcome {
            Outcome::Found(item) => item.value.format(),
            _ => "nothing".into(),
        })
    }

    fn three_versions() -> ShardData {
        let mut data = ShardData::default();
        for (value, at) in [("a", 10), ("b", 20), ("c", 30)] {
            put(&mut data, "x", value, at);
            put(&mut data, "y", value, at + 1);
        }
        data
    }

    #[test]
    fn snapshot_is_readable_until_gc() {
        let mut data = three_versions();
        let found = [9, 10, 29, 30].map(|at| get(&mut data, "x", at));
        assert_eq!(found, ["nothing", "a", "b", "c"].map(|it| Some(it.into())));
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
        let (mut left, _) = data.split_at("y");
        put(&mut left, "x", "late", 40);
        assert_eq!((get(&mut left, "x", 90), get(&mut left, "x", 91)), (read, Some("late".into())));
        assert!(is_next_version(data.version() + 1, left.version()));
    }

    #[test]
    fn ingest_tolerates_reordered_and_duplicate_versions() {
        let data = three_versions();
        let items: Vec<_> = data.all_versions().filter(|it| it.key.text() == "x").collect();
        for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            let mut copy = ShardData::default();
            for _ in 0..2 {
                copy.ingest(&order.map(|it| items[it].clone()), /* keep_versions */ true);
                let found = [9, 19, 20, 30].map(|at| get(&mut copy, "x", at));
                assert_eq!(found, ["nothing", "a", "b", "c"].map(|it| Some(it.into())));
                assert_eq!(copy.history_size(), (2, items[0].bytes() + items[1].bytes()));
            }
        }
    }

    #[test]
    fn versions_survive_split_merge_and_copy() {
        let data = three_versions();
        let (mut left, right) = data.split_at("y");
        let ((left_old_versions, _), (right_old_versions, _)) =
            (left.history_size(), right.history_size());
        assert_eq!((left_old_versions, right_old_versions), (2, 2));
        left.absorb(&right);
        let (mut copy, mut cursor) = (ShardData::default(), CopyCursor::default());
        while !cursor.is_caught_up_with(&left) {
            let (mut items, next_cursor) = left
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
