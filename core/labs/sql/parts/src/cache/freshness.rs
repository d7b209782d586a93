//! Compares cached values with the writes that the shards have committed.
//!
//! A cached result carries no version, so the checker walks back through the writes to its key
//! until one explains the value. The oldest write that it passes is the one since which the value
//! is stale.
//!
//! That method can be fooled by a result of several rows, because one row may explain a write to
//! another. For an entry that has outlived its TTL, the checker therefore also adds up the writes
//! since the fetch, and asks whether they cancel out.
//!
//! As an example of the walk, suppose that a post's likes went from 5 to 6 and then to 7, and that
//! a hit returns 5. The write of 7 does not involve that value, but the write of 6 overwrote it.
//! The hit has therefore been stale since the write of 6.

use super::protocol::Fill;
use crate::Tables;
use crate::keyed::{Key, KeyWatcher, KeyedChange};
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
    previous: Option<usize>,
}

/// The committed writes to the cached table, linked into one list per key that the cache has
/// fetched.
#[derive(Clone, Debug)]
pub(super) struct WriteHistory {
    /// Attributes each committed change to the watched keys that it concerns.
    pub(super) watcher: KeyWatcher,
    writes: CowLog<Write>,
    /// The position in `writes` of each key's newest write.
    latest: Rc<BTreeMap<Key, usize>>,
    /// The times of the schema changes that rewrote the table, which logs no writes, or that
    /// renamed a column, after which the same name may denote other values.
    rewrites: Vec<Time>,
    catalog_version: Timestamp,
}

impl WriteHistory {
    pub(super) fn new(table: &Rc<str>) -> Self {
        Self {
            watcher: KeyWatcher::new(table),
            writes: CowLog::default(),
            latest: Rc::default(),
            rewrites: Vec::new(),
            catalog_version: Timestamp::ZERO,
        }
    }

    pub(super) fn record(&mut self, at: Time, shard: usize, txn: TxnId, change: &Change) {
        for (key, change) in self.watcher.attribute(shard, change) {
            let previous = Rc::make_mut(&mut self.latest).insert(key, self.writes.len());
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

    pub(super) fn has_writes(&self, key: &Key) -> bool {
        self.latest.contains_key(key)
    }

    /// The writes to `key`, newest first.
    fn writes_to(&self, key: &Key) -> impl Iterator<Item = &Write> + use<'_> {
        self.writes_from(self.latest.get(key).copied())
    }

    /// The write at `position`, followed by those to the same key that were reported before it.
    fn writes_from(&self, position: Option<usize>) -> impl Iterator<Item = &Write> + use<'_> {
        let newest = position.and_then(|position| self.writes.get(position));
        core::iter::successors(newest, move |write| self.writes.get(write.previous?))
    }

    /// The time since which the rows of `key` have differed from those at the time of the fetch, in
    /// the columns of `fill`. `None` if there were no later writes, or if they cancel out.
    pub(super) fn changed_since(&self, key: &Key, fill: &Fill, fetched_at: Time) -> Option<Time> {
        let later = Vec::from_iter(self.writes_to(key).take_while(|write| write.at > fetched_at));
        // The number of times that each row has been added, less the times that it was removed.
        let mut surplus = BTreeMap::<Row, i64>::new();
        let mut since = None;
        for Write { at, change, .. } in
            later.into_iter().rev().filter(|write| !write.change.is_salted)
        {
            for (image, sign) in change.project(&fill.reply.columns).into_iter().zip([-1, 1]) {
                if let Some(row) = image {
                    *surplus.entry(row).or_default() += sign;
                }
            }
            surplus.retain(|_, count| *count != 0);
            since = if surplus.is_empty() { None } else { since.or(Some(*at)) };
        }
        since
    }

    /// The oldest write that `fill` provably lacks, because the fill holds the value that the write
    /// replaced, or because it was fetched before the write. The fetch took its snapshot at some
    /// time in `period`.
    pub(super) fn missed_write(
        &self,
        key: &Key,
        fill: &Fill,
        period: &Range<Time>,
    ) -> Option<&Write> {
        let fetched_at = period.end;
        let rows = &fill.reply.rows;
        // Whether the fill contains a row image. An absent row matches an empty result.
        let holds =
            |image: &Option<Row>| image.as_ref().map_or(rows.is_empty(), |it| rows.contains(it));
        let mut missed = None;
        // A rewrite may have restored a value that an earlier write had replaced.
        let rewritten_at = self.rewrites.iter().rfind(|rewrite| **rewrite <= fetched_at);
        // The sum of a row and its sub-keys may equal an older value of the row by chance.
        let oldest = rewritten_at.copied().max(self.watcher.is_salted().then_some(period.start));
        for write in self.writes_to(key).take_while(|write| Some(write.at) >= oldest) {
            let Write { at, change, previous, .. } = write;
            let [before, after] = change.project(&fill.reply.columns);
            // A commit that replaces or moves a row may report the insertion before the removal.
            // If the old shard is slow, even later commits on the new shard are reported first.
            let is_replaced = || {
                self.writes_from(*previous)
                    .take_while(|other| other.change.timestamp >= change.timestamp)
                    .any(|other| {
                        let [_, inserted] = other.change.project(&fill.reply.columns);
                        inserted == before
                    })
            };
            // The `true` arms concern a write to a sub-key of a salted counter, and the `false`
            // arms a write to the row itself. The walk stops at a write that the fill may include.
            match change.is_salted {
                _ if before == after => {}
                false if after.is_none() && is_replaced() => {}
                // New sub-keys start at zero.
                true if before.is_none() => {}
                false if holds(&after) => break,
                // Another row may have the same values as the removed one.
                false if after.is_none() && *at <= fetched_at && !change.is_only_row(key) => break,
                false if holds(&before) => return Some(write),
                _ if *at > fetched_at => missed = Some(write),
                true => break,
                false => {}
            }
        }
        missed
    }
}
