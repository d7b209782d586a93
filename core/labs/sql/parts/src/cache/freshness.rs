//! Compares cached values with the writes that the shards have committed.
//!
//! A cached result carries no version, so the checker walks back through the writes to its key
//! until one explains the value. The oldest write that it passes is the one since which the value
//! is stale.
//!
//! For example, suppose that a post's likes went from 5 to 6 and then to 7, and that a cache hit
//! returns 5. The write of 7 does not involve that value, but the write of 6 overwrote it. The hit
//! has therefore been stale since the write of 6.
//!
//! That walk can stop too early if the result has several rows. If one post goes from 5 likes to 6
//! while another in the same result already has 6, the old result seems to include the write. For
//! an entry that has outlived its TTL, the checker therefore also adds up the rows that have been
//! added and removed since the fetch. Unless those cancel out, the entry is stale.
//!
//! The parent module defines *fetch* and *fill*, and the crate root *salted* counters and their
//! *sub-keys*.

use super::protocol::Fill;
use crate::Tables;
use crate::keyed::{Images, KeyWatcher, KeyedChange, RowKey};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::Time;
use shardlab_base::cow_log::CowLog;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::Row;

/// A committed change to one row of a key.
#[derive(Clone, Debug)]
pub(super) struct Write {
    /// When the row's shard applied the change.
    pub(super) at: Time,
    pub(super) txn: TxnId,
    change: KeyedChange,
    /// The position of the previous write to the same key.
    previous: Option<u64>,
}

/// The conclusion that the walk draws from comparing one write with a fill.
#[derive(Clone, Copy, Debug)]
enum Evidence {
    /// The write says nothing about the fill, so the walk continues.
    Inconclusive,
    /// The fill may include the write, and with it all older ones. The walk ends.
    MayBeIncluded,
    /// The fill holds the value that the write replaced, so this is the oldest write that it lacks.
    OverwroteFill,
    /// The fill lacks the write because it was fetched earlier. It may lack older writes too.
    FollowedFetch,
}

/// The committed writes to the cached table, linked into one list per key that the cache has
/// fetched.
#[derive(Clone, Debug)]
pub(super) struct WriteHistory {
    /// Attributes each committed change to the watched keys that it concerns.
    pub(super) watcher: KeyWatcher,
    writes: CowLog<Write>,
    /// The number of writes that have been pruned. Positions still count them.
    pruned_writes: u64,
    /// The highest commit timestamp of those writes.
    pub(super) pruned_through: Option<Timestamp>,
    /// The position in `writes` of each key's newest write.
    latest: Rc<BTreeMap<RowKey, u64>>,
    /// The times of the schema changes that rewrote the table, which logs no writes, or that
    /// renamed a column, after which the same name may denote other values.
    rewrites: Vec<Time>,
    /// The version of the catalog at the latest `on_schema_change`.
    catalog_version: Timestamp,
}

impl WriteHistory {
    pub(super) fn new(table: &Rc<str>) -> Self {
        Self {
            watcher: KeyWatcher::new(table),
            writes: CowLog::default(),
            pruned_writes: 0,
            pruned_through: None,
            latest: Rc::default(),
            rewrites: Vec::new(),
            catalog_version: Timestamp::ZERO,
        }
    }

    /// Adds a committed change to the list of each watched key that it concerns.
    pub(super) fn record(&mut self, at: Time, shard: usize, txn: TxnId, change: &Change) {
        for (key, change) in self.watcher.attribute(shard, change) {
            let position = self.pruned_writes + self.writes.len() as u64;
            let previous = Rc::make_mut(&mut self.latest).insert(key, position);
            self.writes.push(Write { at, txn, change, previous });
        }
    }

    /// Records the schema change in `rewrites` if it makes older cached values incomparable.
    pub(super) fn on_schema_change(&mut self, table: &str, tables: Tables<'_>) {
        let definition = tables.catalog().tables.get(table);
        let has_renames = definition.is_some_and(|definition| {
            !tables.column_renames(definition, self.catalog_version).is_empty()
        });
        if has_renames || tables.is_rewritten_since(table, self.catalog_version) {
            self.rewrites.push(tables.now());
        }
        self.catalog_version = tables.catalog().version;
    }

    pub(super) fn is_rewritten_since(&self, time: Time) -> bool {
        self.rewrites.last().is_some_and(|rewrite| *rewrite > time)
    }

    /// The latest write to `key` that has changed a column of `fill`, or added or removed a row. No
    /// other kind of write can make the fill stale.
    pub(super) fn last_relevant_write(&self, key: &RowKey, fill: &Fill) -> Option<&Write> {
        self.writes_to(key).find(|write| {
            let Images { before, after } = write.change.project(&fill.reply.columns);
            before != after
        })
    }

    /// Forgets the writes that were applied before `horizon`.
    pub(super) fn prune(&mut self, horizon: Time) {
        let old = || self.writes.iter_from(0).take_while(move |write| write.at < horizon);
        let (count, newest) = (old().count(), old().map(|write| write.change.timestamp).max());
        self.pruned_through = self.pruned_through.max(newest);
        self.writes.drop_front(count);
        self.pruned_writes += count as u64;
        Rc::make_mut(&mut self.latest).retain(|_, position| *position >= self.pruned_writes);
        self.rewrites.retain(|rewrite| *rewrite >= horizon);
    }

    fn write_at(&self, position: u64) -> Option<&Write> {
        self.writes.get(position.checked_sub(self.pruned_writes)? as usize)
    }

    /// The writes to `key`, newest first.
    fn writes_to(&self, key: &RowKey) -> impl Iterator<Item = &Write> + use<'_> {
        self.writes_from(self.latest.get(key).copied())
    }

    /// The write at `position`, followed by those to the same key that were reported before it.
    fn writes_from(&self, position: Option<u64>) -> impl Iterator<Item = &Write> + use<'_> {
        let newest = position.and_then(|position| self.write_at(position));
        core::iter::successors(newest, move |write| self.write_at(write.previous?))
    }

    /// The time since which the rows of `key` have differed from those at the time of the fetch, in
    /// the columns of `fill`. `None` if there were no later writes, or if they cancel out.
    pub(super) fn changed_since(
        &self,
        key: &RowKey,
        fill: &Fill,
        fetched_at: Time,
    ) -> Option<Time> {
        let later = Vec::from_iter(self.writes_to(key).take_while(|write| write.at > fetched_at));
        // The number of times that each row has been added, less the times that it was removed.
        let mut surplus = BTreeMap::<Row, i64>::new();
        let mut since = None;
        let oldest_first = later.into_iter().rev();
        // The rows of sub-keys are not rows of the result, so they cannot enter this count.
        for write in oldest_first.filter(|write| !write.change.is_salted) {
            let Images { before, after } = write.change.project(&fill.reply.columns);
            if let Some(removed) = before {
                *surplus.entry(removed).or_default() -= 1;
            }
            if let Some(added) = after {
                *surplus.entry(added).or_default() += 1;
            }
            surplus.retain(|_, count| *count != 0);
            // Whenever the rows are back to those of the fetch, the fill is fresh again.
            since = if surplus.is_empty() { None } else { since.or(Some(write.at)) };
        }
        since
    }

    /// The oldest write that `fill` provably lacks, because the fill holds the value that the write
    /// replaced, or because it was fetched before the write. The fetch took its snapshot at some
    /// time in `period`.
    pub(super) fn missed_write(
        &self,
        key: &RowKey,
        fill: &Fill,
        period: &Range<Time>,
    ) -> Option<&Write> {
        let horizon = self.walk_horizon(period);
        let mut missed = None;
        for write in self.writes_to(key).take_while(|write| write.at >= horizon) {
            match self.evidence(write, key, fill, period.end) {
                Evidence::Inconclusive => {}
                Evidence::MayBeIncluded => break,
                Evidence::OverwroteFill => return Some(write),
                Evidence::FollowedFetch => missed = Some(write),
            }
        }
        missed
    }

    /// The time of the oldest write whose values can be compared with those of a fetch in `period`.
    fn walk_horizon(&self, period: &Range<Time>) -> Time {
        // A rewrite may have restored a value that an earlier write had replaced.
        let last_rewrite = self.rewrites.iter().rfind(|rewrite| **rewrite <= period.end);
        let horizon = last_rewrite.copied().unwrap_or(Time::ZERO);
        // The sum of a row and its sub-keys may happen to equal an older value of the row.
        if self.watcher.is_salted() { horizon.max(period.start) } else { horizon }
    }

    /// Compares a write to `key` with a fill whose fetch ended at `fetched_at`.
    fn evidence(&self, write: &Write, key: &RowKey, fill: &Fill, fetched_at: Time) -> Evidence {
        let Images { before, after } = write.change.project(&fill.reply.columns);
        if before == after {
            // The write changed none of the cached columns.
            return Evidence::Inconclusive;
        }
        let follows_fetch = write.at > fetched_at;

        // The fill holds only the sum of a salted counter, so a write to one of its sub-keys can be
        // placed only by its time.
        if write.change.is_salted {
            return if before.is_none() {
                // A new sub-key starts at zero, and leaves the sum as it was.
                Evidence::Inconclusive
            } else if follows_fetch {
                Evidence::FollowedFetch
            } else {
                Evidence::MayBeIncluded
            };
        }

        let rows = &fill.reply.rows;
        // An absent image means that there is no row, which an empty result agrees with.
        let fill_holds = |image: &Option<Row>| match image {
            Some(row) => rows.contains(row),
            None => rows.is_empty(),
        };
        let is_removal = after.is_none();
        // The fill may hold another row with the same values as the removed one.
        let may_hold_twin = || is_removal && !follows_fetch && !write.change.is_only_row(key);
        // The other half of a slow move may have been pruned.
        let may_have_moved = is_removal && Some(write.change.timestamp) <= self.pruned_through;
        if is_removal && self.is_reinserted(write, before.as_ref(), fill) {
            // The row was only moved or replaced, so a fill that holds it is not stale.
            Evidence::Inconclusive
        } else if fill_holds(&after) || may_hold_twin() || may_have_moved {
            // This case precedes the next, so that a fill with both images counts as fresh.
            Evidence::MayBeIncluded
        } else if fill_holds(&before) {
            Evidence::OverwroteFill
        } else if follows_fetch {
            // The fill holds neither image, so only the time of the write can decide.
            Evidence::FollowedFetch
        } else {
            Evidence::Inconclusive
        }
    }

    /// Whether a write that was reported before `removal`, but did not commit before it, has put
    /// the `removed` values back.
    ///
    /// A commit that replaces or moves a row may report the insertion before the removal. If the
    /// old shard is slow, even later commits on the new shard are reported first.
    fn is_reinserted(&self, removal: &Write, removed: Option<&Row>, fill: &Fill) -> bool {
        self.writes_from(removal.previous)
            .take_while(|other| other.change.timestamp >= removal.change.timestamp)
            .any(|other| other.change.project(&fill.reply.columns).after.as_ref() == removed)
    }
}
