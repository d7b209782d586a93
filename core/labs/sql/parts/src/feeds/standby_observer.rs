//! Checks `consistent-standby`, and measures what a failover costs.
//!
//! A standby lags behind its source, so it must equal the source *as of the cursor* (see
//! `progress`). The tables are compared by checksums, which are sums over rows, so that changes can
//! be added and subtracted. For example, a copy with 12 rows, 2 of which were inserted after its
//! promotion, is compared without those 2. There are three checks:
//!
//! 1. The copy equals the source as of the cursor.
//! 2. Each transaction that moves the cursor changes the copy as the source changed over that span.
//!    This finds an error that a later one cancels.
//! 3. Between the backfill and the promotion, only the worker changes the copy. The copy could not
//!    equal the source both before and after another writer's change.
//!
//! The tables are altered one after the other, and the worker may then have to copy the source
//! again. They are therefore compared just before each schema change, and a difference counts again
//! once the cursor has passed that change. Columns that only the copy has are ignored.
//!
//! The parent module defines *source*, *batch*, *cursor* and *backfill*, and the crate root defines
//! *untested* and *settled*.

use super::FeedEvent;
use super::delta::{Checksum, CountedRow};
use super::lost_writes::LostWrites;
use super::progress::{CursorMove, Progress};
use super::standby::{INVARIANT, Standby};
use crate::pruning::{RecentMap, prune_log};
use crate::{Observation, Observer, Status, StatusLine, Tables, Verdict};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::Time;
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::{Number, pluralize};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::Value;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::shard::{Change, SharedChange};
use shardlab_sql::txn::{Timestamp, TxnId};

/// One row change that a batch of the worker has made to the copy.
#[derive(Clone, Copy, Debug)]
struct BatchChange {
    committed_at: Timestamp,
    checksum: Checksum,
}

/// Derives the metrics of a standby from the trace, and checks `consistent-standby`.
#[derive(Clone, Debug, Default)]
pub(super) struct StandbyObserver {
    copy: String,
    progress: Progress,
    lost: LostWrites,
    /// The sum of the application's changes to the copy, which the source does not have.
    writes_after_promotion: Checksum,
    batch_changes: CowLog<BatchChange>,
    /// The worker's transactions that are recent or in flight, by their commit timestamps.
    recent_batches: RecentMap<Timestamp, TxnId>,
    /// The result of `first_wrong_batch` at the latest pruning.
    wrong_batch: Option<CursorMove>,
    /// The latest trace event at which a shard applied a batch.
    batch_seq: Option<u32>,
    /// The first trace event at which another writer changed the filled copy before its promotion.
    foreign_write_seq: Option<u32>,
    /// The copy's position of each column of the source, unless one is missing or has another type.
    positions: Option<Vec<usize>>,
    /// The version of the latest catalog that changed the checksums of either table.
    altered_at: Timestamp,
    /// The first violation that was evident just before a schema change.
    earlier_violation: Option<Verdict>,
    /// When the source last answered a probe before the promotion. The recovery time starts here.
    source_seen_at: Option<Time>,
    /// When the promoted copy received its first write. The recovery time ends here.
    recovered_at: Option<Time>,
}

impl StandbyObserver {
    pub(super) fn new(spec: &Standby) -> Self {
        let progress = Progress::new(&spec.subscription);
        Self { copy: spec.copy.clone(), progress, ..Self::default() }
    }

    /// Accounts for the changes to the copy that do not come from the worker.
    fn on_changes(&mut self, meta: EventMeta, shard: usize, changes: &[SharedChange]) {
        let progress = &self.progress;
        self.lost.prune(progress);
        // The worker's own batches are skipped. `on_own_commit` has just noted their trace event.
        // Timestamps cannot tell a late batch from a write after the promotion, because a shard
        // that assigns its own timestamps may commit such a write below the promotion.
        if self.batch_seq == Some(meta.seq) {
            return;
        }
        let mut foreign = Checksum::default();
        for change in changes {
            if !progress.is_change_of(&self.copy, shard, change) {
                continue;
            }
            if progress.promotion.is_some() {
                self.writes_after_promotion.add(self.change_checksum(change));
                self.recovered_at.get_or_insert(meta.at);
            } else {
                foreign.add(self.change_checksum(change));
            }
        }
        if progress.cursor.is_backfilled() && foreign != Checksum::default() {
            self.foreign_write_seq.get_or_insert(meta.seq);
        }
    }

    /// The cursor move of the first batch that changed the copy differently than the source.
    fn first_wrong_batch(&self, tables: Tables<'_>) -> Option<CursorMove> {
        if self.wrong_batch.is_some() {
            return self.wrong_batch;
        }
        let mut by_commit = BTreeMap::<Timestamp, Checksum>::new();
        for change in self.batch_changes.iter_from(0) {
            by_commit.entry(change.committed_at).or_default().add(change.checksum);
        }
        let settled_before = tables.settled_before();
        for cursor_move in self.progress.moves.iter_from(0) {
            // A batch commits together with its move, so the two have the same timestamp. Until
            // that commit is settled, some of its changes to the copy may be unreported.
            let timestamp = cursor_move.committed_at;
            let copied = by_commit.get(&timestamp).copied().unwrap_or_default();
            let is_settled =
                timestamp < settled_before || !self.recent_batches.contains(&timestamp);
            let is_comparable = cursor_move.old_position >= self.altered_at;
            if is_settled && is_comparable && copied != cursor_move.changes {
                return Some(*cursor_move);
            }
        }
        None
    }

    /// Computes `positions`. Checksums compare values as text, so they need identical types.
    fn match_columns(&self, catalog: &Catalog) -> Option<Vec<usize>> {
        let source = catalog.tables.get(&self.progress.source)?;
        let copy = catalog.tables.get(&self.copy)?;
        let positions = source.columns.iter().map(|column| {
            copy.column_position(&column.name).filter(|position| {
                let copied = &copy.columns[*position];
                copied.data_type == column.data_type && copied.refinement == column.refinement
            })
        });
        positions.collect()
    }

    /// The checksum of a stored row of the copy, reduced to the source's columns if it has them.
    fn row_checksum(&self, row: &[Value]) -> Checksum {
        let Some(positions) = &self.positions else { return Checksum::of_stored_row(row) };
        let values = positions.iter().filter_map(|position| row.get(*position));
        Checksum::of_stored_row(&Vec::from_iter(values.chain(row.last()).cloned()))
    }

    fn change_checksum(&self, change: &Change) -> Checksum {
        let mut checksum = Checksum::default();
        for CountedRow { row, count, .. } in CountedRow::of_change(change) {
            checksum.add_times(self.row_checksum(&row), count);
        }
        checksum
    }

    /// The reason why a different checksum of the copy would prove nothing.
    fn incomparable_copy_reason(&self) -> Option<&'static str> {
        if self.positions.is_none() {
            return Some("the copy's columns differ from the source's in name or type");
        }
        (self.progress.cursor.position < self.altered_at)
            .then_some("the source or the copy was altered after the last batch")
    }

    /// Makes the three checks.
    fn compare(&self, tables: Tables<'_>) -> Verdict {
        let expected = self.progress.source_at_cursor(tables);
        let mut copied = Checksum::default();
        for row in tables.rows_under(&self.copy, self.progress.schema.version) {
            copied.add(self.row_checksum(row));
        }
        copied.subtract(self.writes_after_promotion);
        let copy = &self.copy;
        let rows = format!("the {} copied to {copy}", pluralize(copied.rows, "row"));
        let wrong_batch = self.first_wrong_batch(tables);
        // While a commit is unsettled, the copy may have a batch that the cursor lacks, or the
        // reverse. A difference then proves nothing.
        if expected != copied && tables.is_settled() {
            // The other two checks know where the difference began, unless the backfill caused it.
            let origin = wrong_batch.map(|batch| batch.seq).or(self.foreign_write_seq);
            let text = format!("{rows} differed from the source's {}", expected.rows);
            Verdict::Violated(text, origin.unwrap_or(self.progress.changed_seq))
        } else if let Some(CursorMove { committed_at, seq, .. }) = wrong_batch {
            let text =
                format!("the batch at {committed_at} changed {copy} differently than its source");
            Verdict::Violated(text, seq)
        } else if let Some(seq) = self.foreign_write_seq {
            let text = format!("another writer changed {copy} while it followed its source");
            Verdict::Violated(text, seq)
        } else if expected == copied {
            self.progress.verdict_on_match(format!("{rows} matched"), tables.now())
        } else {
            Verdict::Untested("the run ended during a commit")
        }
    }

    /// The number of acknowledged transactions that the promoted copy lacks, or zero without a
    /// promotion.
    fn lost_writes(&self) -> Number {
        let is_promoted = self.progress.promotion.is_some();
        Number::count(if is_promoted { self.lost.count(&self.progress) } else { 0 })
    }

    /// The length of the outage so far, or `None` unless a promotion has reported its start.
    fn recovery_time(&self, now: Time) -> Option<Number> {
        let start = self.source_seen_at?;
        let end = self.recovered_at.unwrap_or(now);
        Some(Number::time(end.since(start).0))
    }
}

impl Observer for StandbyObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        self.progress.observe(meta, observation);
        match observation {
            Observation::Own(event) => {
                if let Some(FeedEvent::Promoted { outage: Some(outage) }) = event.get::<FeedEvent>()
                {
                    self.source_seen_at = Some(Time(meta.at.0.saturating_sub(outage.0)));
                }
            }
            Observation::Committed { shard, changes, .. } => {
                self.on_changes(meta, shard, changes);
            }
            Observation::Applied(applied) => self.lost.on_applied(applied, &self.progress.source),
            Observation::Acknowledged(trace) | Observation::ScriptSucceeded(trace) => {
                self.lost.on_acknowledged(trace, &self.progress);
            }
            _ => {}
        }
    }

    fn on_own_commit(&mut self, meta: EventMeta, txn: TxnId, changes: &[SharedChange]) {
        self.batch_seq = Some(meta.seq);
        if let Some(change) = changes.first() {
            self.recent_batches.insert(change.timestamp, txn);
        }
        for change in changes {
            if *change.table == *self.copy {
                let checksum = self.change_checksum(change);
                self.batch_changes.push(BatchChange { committed_at: change.timestamp, checksum });
            }
        }
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        let positions = self.match_columns(tables.catalog());
        let is_altered = positions != self.positions
            || self.progress.has_altered_rows(tables, &self.progress.source)
            || self.progress.has_altered_rows(tables, &self.copy);
        if is_altered {
            if self.progress.is_comparable()
                && self.incomparable_copy_reason().is_none()
                && let violation @ Verdict::Violated(..) = self.compare(tables)
            {
                self.earlier_violation.get_or_insert(violation);
            }
            self.altered_at = tables.catalog().version;
            self.wrong_batch = None;
        }
        self.positions = positions;
        self.progress.on_schema_change(tables);
    }

    fn prune(&mut self, tables: Tables<'_>) {
        self.recent_batches.prune(|_, txn| tables.is_in_flight(*txn));
        self.wrong_batch = self.first_wrong_batch(tables);
        let recent = &self.recent_batches;
        prune_log(&mut self.batch_changes, |change| recent.contains(&change.committed_at));
        prune_log(&mut self.progress.moves, |cursor_move| {
            recent.contains(&cursor_move.committed_at)
        });
        self.lost.prune_intents(tables);
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        match keyword {
            "standby-promotions" => Some(Number::count(self.progress.cursor.is_promoted.into())),
            "standby-lost-writes" => Some(self.lost_writes()),
            "standby-recovery-time" => self.recovery_time(now),
            _ => self.progress.metric(keyword, now),
        }
    }

    fn unknown_value_reason(&self, keyword: &str) -> Option<&'static str> {
        let is_promoted = self.progress.promotion.is_some();
        match keyword {
            "standby-recovery-time" if is_promoted && self.recovered_at.is_none() => {
                Some("the promoted standby has not received a write")
            }
            "standby-recovery-time" if is_promoted && self.source_seen_at.is_none() => {
                Some("`clients` crashed during the failover, and forgot when the outage began")
            }
            "consumer-lag" | "consumer-backlog" => self.progress.uncounted_work_reason(),
            _ => None,
        }
    }

    /// Surviving the loss of the source is the purpose of a standby.
    fn relies_on_rows(&self, table: &str) -> bool {
        table == self.copy
    }

    fn has_uncounted_work(&self, _: Tables<'_>) -> bool {
        !self.progress.cursor.is_backfilled()
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        if keyword != INVARIANT {
            return None;
        }
        if let Some(violation) = &self.earlier_violation {
            return Some(violation.clone());
        }
        if let Some(reason) = self.progress.untested_reason(tables) {
            return Some(Verdict::Untested(reason));
        }
        // Different definitions can explain a mismatch, but take nothing away from a match.
        let verdict = self.compare(tables);
        Some(match self.incomparable_copy_reason() {
            Some(reason) if !matches!(verdict, Verdict::Holds(_)) => Verdict::Untested(reason),
            _ => verdict,
        })
    }

    fn status(&self, now: Time) -> Status {
        if self.progress.promotion.is_none() {
            return self.progress.status(now);
        }
        let recovery_time = self.recovery_time(now).map_or("unknown".into(), |time| time.format());
        vec![
            StatusLine::new("Promoted", self.copy.clone()),
            StatusLine::new("Lost writes", self.lost_writes().format()),
            StatusLine::new("Recovery time", recovery_time),
        ]
    }
}
