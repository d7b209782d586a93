//! Follows the commits of a source table and of its cursor, as the shards apply them.
//!
//! A consumer and a standby must both reflect the source *as of the cursor*. Checksums are sums
//! over rows, so that state is the source's latest one minus the commits beyond the cursor. For
//! example, if the source has 10 rows and two inserts lie beyond the cursor, a standby must hold
//! exactly the other 8.
//!
//! A comparison at the end alone would miss an error that a later change cancels, such as a skipped
//! delete of a row that is inserted again. Each move of the cursor is therefore recorded with the
//! changes it passed.
//!
//! A schema change alters rows without row events. The commits beyond the cursor are therefore kept
//! as rows, and get the table's present columns whenever they are summed. Only the loss of whole
//! rows, as when a time partition is dropped, ends the comparison.
//!
//! The parent module defines *source*, *cursor* and *backfill*.

use super::FeedEvent;
use super::cursor::Cursor;
use super::delta::{Checksum, CountedRow};
use super::subscription::Subscription;
use crate::observer::STALL_TIME;
use crate::tables::is_repeated_report;
use crate::{Observation, Status, StatusLine, Tables, Verdict};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::Number;
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::Change;
use shardlab_sql::table_version::ColumnEditKind;
use shardlab_sql::txn::Timestamp;

/// Identifies one shard's share of a commit. The timestamp comes first, so that the shares that a
/// cursor has passed form one range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ShareId {
    pub(super) timestamp: Timestamp,
    pub(super) shard: usize,
}

/// One shard's share of a commit to the source, which the cursor has not passed yet.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingCommit {
    applied_at: Time,
    /// The number of row changes.
    changes: u64,
    rows: Rc<Vec<CountedRow>>,
}

/// A move of the cursor after the backfill.
#[derive(Clone, Copy, Debug)]
pub(super) struct CursorMove {
    pub(super) old_position: Timestamp,
    /// The commit timestamp of the transaction that moved the cursor.
    pub(super) committed_at: Timestamp,
    /// The trace event at which a shard applied the move.
    pub(super) seq: u32,
    /// The sum of the source's changes between the old position and the new one.
    pub(super) changes: Checksum,
}

/// An observer's view of how far a consumer or a standby has got. It is derived from the shards'
/// commits. The worker's own reports can only show that it is stuck.
#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    pub(super) source: String,
    pub(super) cursor_table: String,
    catalog: Rc<Catalog>,
    feed: String,
    /// The catalog as of the latest `on_schema_change`, under which all checksums are computed.
    pub(super) schema: Rc<Catalog>,
    /// Whether the source has lost rows without row events, or was rewritten between the backfill's
    /// snapshot and its commit. No checksum matches after that.
    is_source_lost: bool,
    poll: Duration,
    /// When a shard last applied a write to the cursor's row.
    advanced_at: Time,
    /// The latest trace event that changed the source as of the cursor: a write to the cursor, or
    /// a change that the feed has missed.
    pub(super) changed_seq: u32,
    /// A batch has failed with an error that a retry cannot fix, and the cursor has not moved
    /// since.
    has_failed_batch: bool,
    pub(super) cursor: Cursor,
    /// The commit timestamp of the promotion.
    pub(super) promotion: Option<Timestamp>,
    /// The commits beyond the cursor, by timestamp and shard.
    pub(super) pending: Rc<BTreeMap<ShareId, PendingCommit>>,
    /// The number of row changes that the cursor has passed.
    pub(super) applied: u64,
    pub(super) moves: CowLog<CursorMove>,
    peak_lag: Duration,
}

/// Whether the schema changes from `old` to `new` have appended NULLs to the rows, and nothing
/// else.
fn has_only_gained_nulls(old: &Table, new: &Table) -> bool {
    let mut edits =
        new.version.column_edits.iter().filter(|edit| edit.version > old.version.number);
    old.created_at == new.created_at
        && old.version.rewritten_in == new.version.rewritten_in
        && old.time_partitions == new.time_partitions
        && old.columns.len() < new.columns.len()
        && old.columns.iter().zip(&new.columns).all(|(old, new)| old.refinement == new.refinement)
        && edits.all(|edit| matches!(&edit.kind, ColumnEditKind::Add(value) if value.is_null()))
}

impl Progress {
    pub(super) fn new(subscription: &Subscription) -> Self {
        Self {
            source: subscription.source.clone(),
            cursor_table: subscription.cursor_table_name(),
            feed: subscription.feed_name(),
            poll: subscription.poll,
            ..Self::default()
        }
    }

    pub(super) fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Catalog(catalog) => self.catalog = Rc::clone(catalog),
            Observation::Committed { shard, changes, .. } => {
                for change in changes {
                    if self.is_change_of(&self.source, shard, change) {
                        self.on_source_change(meta, shard, change);
                    } else if *change.table == *self.cursor_table {
                        self.on_cursor_change(meta, change);
                    }
                }
            }
            Observation::Own(event) => {
                self.has_failed_batch |= matches!(event.get(), Some(FeedEvent::Failed));
            }
            _ => {}
        }
    }

    /// Whether `change` counts as a row change of `table`. Every shard reports a change to a
    /// reference table, so that counts only on the first shard.
    pub(super) fn is_change_of(&self, table: &str, shard: usize, change: &Change) -> bool {
        if *change.table != *table || change.images().next().is_none() {
            return false;
        }
        let definition = self.catalog.tables.get(table);
        definition.is_none_or(|definition| !is_repeated_report(definition, shard))
    }

    fn on_source_change(&mut self, meta: EventMeta, shard: usize, change: &Change) {
        // A change that commits at or below the cursor has been missed by the feed. It is not
        // recorded as pending, so the checksums will differ.
        if change.timestamp > self.cursor.position {
            let entry = Rc::make_mut(&mut self.pending)
                .entry(ShareId { timestamp: change.timestamp, shard });
            let commit =
                entry.or_insert(PendingCommit { applied_at: meta.at, ..PendingCommit::default() });
            commit.changes += 1;
            Rc::make_mut(&mut commit.rows).extend(CountedRow::of_change(change));
        } else {
            self.changed_seq = meta.seq;
        }
    }

    /// Follows a write to the cursor's row, and removes the pending commits that it has passed.
    fn on_cursor_change(&mut self, meta: EventMeta, change: &Change) {
        let Some(cursor) = change.after.row().and_then(|row| Cursor::from_row(row)) else { return };
        let old = self.cursor;
        // The lag is at its peak just before the cursor catches up.
        if old.is_backfilled() {
            self.peak_lag = self.peak_lag.max(self.lag(meta.at));
        } else if cursor.is_backfilled() {
            let feed = self.catalog.feeds.get(&self.feed);
            let layouts = feed.into_iter().flat_map(|feed| feed.layouts.iter().skip(1));
            self.is_source_lost = layouts.map(|layout| &layout.version).any(|version| {
                version.rewritten_in == version.number && version.published_at > cursor.position
            });
        }
        if cursor.position != old.position {
            self.has_failed_batch = false;
        }
        if cursor.is_promoted {
            self.promotion.get_or_insert(change.timestamp);
        }
        self.cursor = cursor;
        self.advanced_at = meta.at;
        self.changed_seq = meta.seq;

        // The cursor has passed the commits up to its position, on every shard.
        let passed = ..=ShareId { timestamp: cursor.position, shard: usize::MAX };
        let applied = Rc::make_mut(&mut self.pending).extract_if(passed, |_, _| true);
        let mut rows = Vec::new();
        for (_, commit) in applied {
            self.applied += commit.changes;
            rows.extend_from_slice(&commit.rows);
        }
        // The backfill also applies rows that predate the observer, so `rows` would not
        // describe it. A promotion leaves the position as it was.
        if old.is_backfilled() && cursor.position > old.position {
            let changes = self.checksum(&rows);
            self.moves.push(CursorMove {
                old_position: old.position,
                committed_at: change.timestamp,
                seq: meta.seq,
                changes,
            });
        }
    }

    /// The age of the oldest commit beyond the cursor. It is zero for a promoted standby, which no
    /// longer follows its source.
    fn lag(&self, now: Time) -> Duration {
        if self.cursor.is_promoted {
            return Duration::ZERO;
        }
        let oldest = self.pending.values().map(|commit| commit.applied_at).min();
        oldest.map_or(Duration::ZERO, |applied_at| now.since(applied_at))
    }

    /// The number of row changes beyond the cursor.
    fn backlog(&self) -> u64 {
        self.pending.values().map(|commit| commit.changes).sum()
    }

    /// Moves on to the present catalog. Until this call, checksums describe the tables as they were
    /// just before the schema change.
    pub(super) fn on_schema_change(&mut self, tables: Tables<'_>) {
        if self.is_comparable() && self.has_altered_rows(tables, &self.source) {
            let id = |catalog: &Catalog| Some(catalog.tables.get(&self.source)?.created_at);
            let size = |catalog: &Catalog| tables.rows_under(&self.source, catalog.version).count();
            self.is_source_lost =
                id(&self.schema) != id(&self.catalog) || size(&self.schema) != size(&self.catalog);
        }
        self.schema = Rc::clone(&self.catalog);
    }

    /// Whether `source_at_cursor` describes what the worker should have applied.
    pub(super) fn is_comparable(&self) -> bool {
        self.cursor.is_backfilled() && !self.is_source_lost
    }

    /// Sums rows of the source, each with the latest columns to which it can be converted. For a
    /// row from before a rewrite, those are the columns that the rewrite found.
    pub(super) fn checksum(&self, rows: &[CountedRow]) -> Checksum {
        let feed = self.schema.feeds.get(&self.feed);
        let feed = feed.filter(|feed| feed.table == self.source && !self.is_source_lost);
        let layouts = feed.map_or(&[][..], |feed| &feed.layouts);
        let mut checksum = Checksum::default();
        for CountedRow { row, table_version, count } in rows {
            let layout =
                layouts.iter().rfind(|layout| layout.version.rewritten_in <= *table_version);
            let upgraded = layout.map(|layout| layout.version.upgrade(row, *table_version));
            checksum.add_times(Checksum::of_stored_row(upgraded.as_deref().unwrap_or(row)), *count);
        }
        checksum
    }

    /// The checksum of the source as of the cursor.
    pub(super) fn source_at_cursor(&self, tables: Tables<'_>) -> Checksum {
        let mut checksum = Checksum::default();
        for row in tables.rows_under(&self.source, self.schema.version) {
            checksum.add(Checksum::of_stored_row(row));
        }
        self.pending.values().for_each(|commit| checksum.subtract(self.checksum(&commit.rows)));
        checksum
    }

    /// The reason why a comparison with the present source would prove nothing.
    pub(super) fn untested_reason(&self, tables: Tables<'_>) -> Option<&'static str> {
        let is_empty = || self.source_at_cursor(tables).rows == 0;
        if self.is_source_lost {
            Some(
                "the source table was dropped, lost partitions, or was altered during the backfill",
            )
        } else if !self.cursor.is_backfilled() || (self.applied == 0 && is_empty()) {
            Some("no change was applied")
        } else {
            None
        }
    }

    /// Whether the rows of `table` may have other checksums than they had under `schema`.
    pub(super) fn has_altered_rows(&self, tables: Tables<'_>, table: &str) -> bool {
        match (self.schema.tables.get(table), self.catalog.tables.get(table)) {
            (Some(old), Some(new)) if has_only_gained_nulls(old, new) => false,
            (Some(old), Some(new)) => {
                old.created_at != new.created_at
                    || old.version.row_format() != new.version.row_format()
                    || tables.is_rewritten_since(table, self.schema.version)
            }
            (old, new) => old.is_some() != new.is_some(),
        }
    }

    /// The verdict when everything up to the cursor matches, as `matched` describes it. A stuck
    /// cursor would match trivially, so the invariant is untested if changes have waited for too
    /// long.
    pub(super) fn verdict_on_match(&self, matched: String, now: Time) -> Verdict {
        // The cursor is stuck only for as long as it has stood still with a change waiting. An
        // idle source or a slow but moving cursor does not count.
        let waiting = self.lag(now).min(now.since(self.advanced_at));
        // After a permanent error, more time would not help.
        let patience = if self.has_failed_batch { Duration::ZERO } else { self.poll + STALL_TIME };
        if waiting > patience {
            return Verdict::Untested("the cursor stopped advancing while changes were waiting");
        }
        Verdict::holds_except(matched, self.backlog(), "later change")
    }

    pub(super) fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        Some(match keyword {
            "consumer-lag" => Number::time(self.peak_lag.max(self.lag(now)).0),
            "consumer-backlog" => Number::count(self.backlog()),
            "changes-applied" => Number::count(self.applied),
            _ => return None,
        })
    }

    /// The reason why the lag and the backlog may omit some of the remaining work, if there is one.
    pub(super) fn uncounted_work_reason(&self) -> Option<&'static str> {
        if !self.cursor.is_backfilled() {
            Some("a backfill has not completed, and its rows are not counted")
        } else if !self.cursor.is_promoted && !self.catalog.tables.contains_key(&self.source) {
            Some("the source table was renamed or dropped")
        } else {
            None
        }
    }

    pub(super) fn status(&self, now: Time) -> Status {
        vec![
            StatusLine::new("Source", self.source.clone()),
            StatusLine::new("Applied", Number::count(self.applied).format()),
            StatusLine::new("Backlog", Number::count(self.backlog()).format()),
            StatusLine::new("Lag", Number::time(self.lag(now).0).format()),
        ]
    }
}
