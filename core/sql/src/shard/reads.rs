//! Serves snapshot reads.
//!
//! `shardlab_mvcc::Snapshot` decides which version of each row a transaction sees. The tables hold
//! the latest committed rows, and the version history holds the before image of each change that a
//! running transaction may not see. The shard collects the few rows that a snapshot sees differently
//! in an overlay (see `read_view`). If a row went from a to b at timestamp 12 and to c at 15, a read
//! at 10 sees a, the before image of the first later change.
//!
//! The intents of other transactions are ignored. A transaction that has not prepared yet will
//! commit after the snapshot, so ignoring it is safe. A prepared one might commit before the
//! snapshot, so `waiting` holds back the reads that its writes could affect until its outcome
//! arrives. The crate root defines the terms.

use super::read_view::{Overlays, ReadView, RowOverrides};
use super::store::unknown_table;
use super::{
    ConcurrentChange, ProbedRow, RowWrite, ShardRequest, ShardResponse, ShardStore, SharedChange,
    StageInput, TablePartition, TableReadView, row_bytes,
};
use crate::txn::{Timestamp, TxnContext, TxnId, TxnRef, restart_error};
use alloc::borrow::Cow;
use alloc::collections::BTreeSet;
use alloc::collections::btree_map::Entry;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_mvcc::{SeqSet, Snapshot, Visible};
use shardlab_sql_query::executor::{
    AggregateMode, Executor, PhysicalPlan, ResourceMeter, ScannedRow, visit_scanned_columns,
};
use shardlab_sql_query::storage::{AccessPath, ScanRole, row_id};
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{Row, SqlResult};

/// The result of `ShardStore::read`.
#[derive(Clone, Debug)]
pub struct ServedRead {
    pub response: ShardResponse,
    /// The work that the read took, which the driver may charge as CPU time.
    pub rows_processed: u64,
}

impl ShardStore {
    /// Moves a local transaction's snapshot to the closed timestamp, which covers every commit
    /// here.
    pub(super) fn resolve_snapshot<'c>(&self, context: &'c TxnContext) -> Cow<'c, TxnContext> {
        if !context.txn.id.is_local() || context.settings.bugs.stale_local_snapshots {
            return Cow::Borrowed(context);
        }
        let snapshot = self.state.closed.max(context.snapshot);
        Cow::Owned(TxnContext { snapshot, conflict_snapshot: snapshot, ..context.clone() })
    }

    /// Serves a read for which `must_wait` is false. Only caches are modified.
    pub fn read(&mut self, context: &TxnContext, request: &ShardRequest) -> ServedRead {
        let context = &*self.resolve_snapshot(context);
        let meter = context.meter();
        let response = self.serve(context, request, &meter);
        let rows_processed = match (&response, request) {
            (Ok(ShardResponse::Page { scanned, .. }), _) => *scanned,
            (Ok(ShardResponse::Changes { changes, .. }), _) => changes.len() as u64,
            (_, ShardRequest::Probe { keys, .. } | ShardRequest::LookUp { keys, .. }) => {
                keys.len() as u64
            }
            (_, ShardRequest::Verify { relocations, .. }) => relocations
                .iter()
                .filter_map(|relocation| self.partition(&relocation.source.name))
                .map(|partition| partition.len() as u64)
                .sum(),
            _ => meter.rows_processed(),
        };
        ServedRead { response: response.unwrap_or_else(ShardResponse::Failed), rows_processed }
    }

    fn serve(
        &mut self,
        context: &TxnContext,
        request: &ShardRequest,
        meter: &ResourceMeter,
    ) -> SqlResult<ShardResponse> {
        self.check_context(context)?;
        self.check_tables(context, request)?;
        match request {
            ShardRequest::Run { fragment, inputs, .. } => {
                self.run(context, fragment, inputs, meter)
            }
            ShardRequest::Probe { table, index, keys } => {
                self.cache_own_writes(context, table);
                self.probe(context, table, *index, keys)
            }
            ShardRequest::AwaitLock(_) => {
                let blockers = self.txn_refs(&self.state.locks.waits_for(context.txn.id));
                Ok(if blockers.is_empty() {
                    ShardResponse::Done
                } else {
                    ShardResponse::Blocked(blockers)
                })
            }
            ShardRequest::Changes { table, after, max_bytes } => {
                Ok(self.read_feed(table, *after, context.snapshot, *max_bytes))
            }
            ShardRequest::LookUp { table, index, keys } => {
                self.with_table(context, table, context.snapshot, |view| {
                    let found = keys.iter().map(|key| view.look_up(*index, key));
                    Ok(ShardResponse::Rows(found.collect::<SqlResult<Vec<_>>>()?.concat()))
                })
            }
            ShardRequest::Export { page, relocation } => {
                self.export(context, page, relocation.as_deref())
            }
            ShardRequest::Verify { relocations, shard } => {
                self.verify(context, relocations, *shard)
            }
            _ => Err(protocol_error()),
        }
    }

    /// A cursor cannot point into a commit, so a page always ends with a whole one.
    fn read_feed(
        &self,
        table: &str,
        after: Timestamp,
        until: Timestamp,
        max_bytes: u64,
    ) -> ShardResponse {
        let (mut changes, mut bytes, mut has_more) = (Vec::<SharedChange>::new(), 0, false);
        for change in
            self.changes_after(table, after).take_while(|change| change.timestamp <= until)
        {
            has_more = bytes >= max_bytes
                && changes.last().is_some_and(|last| last.timestamp < change.timestamp);
            if has_more {
                break;
            }
            bytes += change.images().map(|row| row_bytes(row)).sum::<u64>();
            changes.push(change.clone());
        }
        let last = self.changes_after(table, Timestamp::ZERO).next_back();
        let last_change = last.map_or(Timestamp::ZERO, |change| change.timestamp);
        ShardResponse::Changes { changes, last_change, has_more }
    }

    /// The stored rows that a query, UPDATE or DELETE would scan now; `None` for other requests.
    pub fn scanned_rows(
        &mut self,
        context: &TxnContext,
        request: &ShardRequest,
    ) -> Option<Vec<ScannedRow>> {
        let (fragment, inputs) = match request {
            ShardRequest::Run { fragment, inputs, .. } => (&**fragment, &inputs[..]),
            ShardRequest::Modify(modification) => (&*modification.fragment, &[][..]),
            _ => return None,
        };
        self.check_context(context).ok()?;
        self.check_tables(context, request).ok()?;
        let meter = context.meter().with_scan_log();
        self.run(context, fragment, inputs, &meter).ok()?;
        Some(meter.into_scan_log())
    }

    /// Rejects a transaction that the rest of the cluster has given up on.
    pub(super) fn check_context(&self, context: &TxnContext) -> SqlResult<()> {
        let (state, id) = (&self.state, context.txn.id);
        // An old transaction that is not active may have been aborted, and its record collected.
        // Stale reads all have the ID zero, so only their snapshot can be too old.
        let is_stale_read = id == TxnId::ZERO;
        let is_expired = id < state.oldest_txn && !state.active.contains_key(&id) && !is_stale_read;
        let has_ended = state.records.contains_key(&id);
        let lacks_versions = context.conflict_snapshot < state.oldest_snapshot;
        if is_expired || has_ended || lacks_versions {
            return Err(restart_error("its gateway lost contact with the controller"));
        }
        Ok(())
    }

    pub(super) fn txn_refs(&self, ids: &[TxnId]) -> Vec<TxnRef> {
        ids.iter().filter_map(|id| Some(self.state.active.get(id)?.txn.clone())).collect()
    }

    /// Executes a plan fragment at the transaction's snapshot.
    pub(super) fn run(
        &mut self,
        context: &TxnContext,
        fragment: &PhysicalPlan,
        inputs: &[StageInput],
        meter: &ResourceMeter,
    ) -> SqlResult<ShardResponse> {
        let (mut overlays, mut has_full_scan) = (Overlays::default(), false);
        let mut recheck_overlays = (!context.recheck_rows.is_empty()).then(Overlays::default);
        let has_versions = !self.history.is_empty() || !self.state.active.is_empty();
        fragment.for_each_access(&mut |table, access| {
            has_full_scan |= matches!(access, AccessPath::FullScan);
            if has_versions {
                self.cache_own_writes(context, table);
                self.add_overlay(
                    &mut overlays,
                    context,
                    table,
                    context.snapshot,
                    ScanRole::Unlocked,
                );
                if let Some(overlays) = &mut recheck_overlays {
                    self.add_overlay(overlays, context, table, context.snapshot, ScanRole::Locked);
                }
            }
        });
        if has_full_scan && !self.row_at_a_time {
            self.materialize_chunks(fragment);
        }
        let mut stages = vec![None; inputs.iter().map(|input| input.stage + 1).max().unwrap_or(0)];
        for StageInput { stage, output } in inputs {
            stages[*stage] = Some(Rc::clone(output));
        }
        let view = ReadView {
            store: self,
            overlays: &overlays,
            recheck_overlays: recheck_overlays.as_ref(),
        };
        let executor = Executor {
            store: Some(&view),
            stage_outputs: &stages,
            ..Executor::scalar(context.settings.dialect, meter)
        };
        let allowance = self.memory_allowance(context);
        match fragment {
            // Partial aggregate states go to the gateway in one block instead of row by row.
            PhysicalPlan::Aggregate(aggregate) if aggregate.mode == AggregateMode::PartialBlock => {
                executor
                    .aggregate_to_block(aggregate, &allowance)
                    .map(ShardResponse::PartialAggregates)
            }
            _ => executor.collect_rows_within(fragment, &allowance).map(ShardResponse::Rows),
        }
    }

    /// The memory that this shard's result or writes may take.
    ///
    /// All shards of a round may live in one process, and the gateway can add up their results only
    /// after they exist. Each shard is therefore limited to twice an equal share of the statement's
    /// budget. An amount in proportion to the shard's own data is added, so that a query does not
    /// fail merely because most of its rows are on one shard.
    pub(super) fn memory_allowance(&self, context: &TxnContext) -> MemoryBudget {
        // A generous allowance for the values that a statement computes from each stored row.
        const BYTES_PER_STORED_ROW: u64 = 1024;
        let limit = context.settings.memory_limit;
        let share = (limit / context.fan_out.max(1) as u64).saturating_mul(2);
        if share >= limit {
            return MemoryBudget::with_used(limit, context.plan_bytes);
        }
        let stored = self.partitions.values();
        let for_stored_rows: u64 = stored
            .map(|partition| 2 * partition.bytes + BYTES_PER_STORED_ROW * partition.len() as u64)
            .sum();
        let allowance = share.saturating_add(for_stored_rows).saturating_add(context.plan_bytes);
        MemoryBudget::with_used(limit.min(allowance), context.plan_bytes)
    }

    /// Builds the column vectors that a fragment scans.
    fn materialize_chunks(&mut self, fragment: &PhysicalPlan) {
        let parent_columns = None;
        visit_scanned_columns(fragment, parent_columns, &mut |table, columns| {
            if let Some(partition) = self.partitions.get_mut(table.as_str()) {
                TablePartition::materialize(partition, columns);
            }
        });
    }

    pub(super) fn cache_own_writes(&mut self, context: &TxnContext, table: &str) {
        if let Some(txn) = self.state.active.get_mut(&context.txn.id)
            && let Some(partition) = self.partitions.get(table)
        {
            txn.cache_overlay(partition.table());
        }
    }

    /// The transaction's view of a table at `timestamp`.
    fn snapshot_of<'s>(
        &'s self,
        context: &TxnContext,
        table: &str,
        timestamp: Timestamp,
        hidden: &'s SeqSet,
    ) -> Snapshot<'s, i64, Timestamp, SharedChange, RowWrite> {
        let own_writes = self.state.active.get(&context.txn.id).and_then(|txn| txn.intents(table));
        Snapshot { timestamp, history: self.history.get(table).map(Rc::as_ref), own_writes, hidden }
    }

    /// Undoes the commits after `snapshot`, then applies the transaction's own intents.
    fn add_overlay(
        &self,
        overlays: &mut Overlays,
        context: &TxnContext,
        table: &str,
        snapshot: Timestamp,
        role: ScanRole,
    ) {
        // A fragment may scan a table more than once.
        if overlays.contains(table) {
            return;
        }
        let Some(partition) = self.partition(table) else { return };
        // The request brings its own set, because it may have overtaken the `Release` command that
        // tells the shard of a rollback.
        let mut hidden = context.rolled_back.clone();
        // A statement must not see its own writes, which follow `read_seq`. Uniqueness checks are
        // the exception, since two new rows can conflict with each other.
        let is_uniqueness_check = snapshot == Timestamp::MAX;
        if let Some(seq) = context.read_seq
            && !is_uniqueness_check
        {
            hidden.insert(seq + 1..u32::MAX);
        }
        let mut view = self.snapshot_of(context, table, snapshot, &hidden);
        let cached =
            self.state.active.get(&context.txn.id).and_then(|txn| txn.overlay(table, &hidden));
        if cached.is_some() {
            view.own_writes = None;
        }
        // A recheck reads its rows at their latest version, so their changes are not undone.
        let rechecks = context
            .recheck_rows
            .iter()
            .filter(|rows| role == ScanRole::Locked && *rows.table == *table);
        let rechecked: BTreeSet<&i64> = rechecks.flat_map(|rows| &rows.row_ids).collect();
        let mut overrides = RowOverrides::new();
        for row_id in view.changed_keys() {
            let Entry::Vacant(entry) = overrides.entry(*row_id) else { continue };
            entry.insert(match view.read(row_id) {
                Visible::OwnWrite(write) => write.row().map(Cow::Borrowed),
                Visible::Superseded(change) if !rechecked.contains(row_id) => {
                    self.before_image(partition.table(), change)
                }
                Visible::Superseded(_) | Visible::Latest => continue,
            });
        }
        if cached.is_some() || !overrides.is_empty() {
            overlays.insert(partition.table(), cached, &overrides);
        }
    }

    /// Calls `read` with a table as the transaction sees it at `snapshot`. A uniqueness check
    /// passes `Timestamp::MAX`, to see the latest rows and the current statement's own writes.
    pub(super) fn with_table<T>(
        &self,
        context: &TxnContext,
        table: &str,
        snapshot: Timestamp,
        read: impl FnOnce(TableReadView<'_>) -> SqlResult<T>,
    ) -> SqlResult<T> {
        let mut overlays = Overlays::default();
        self.add_overlay(&mut overlays, context, table, snapshot, ScanRole::Unlocked);
        read(
            ReadView { store: self, overlays: &overlays, recheck_overlays: None }
                .table_partition(table)
                .ok_or_else(|| unknown_table(table))?,
        )
    }

    /// Looks up the latest rows with these keys, whether or not the snapshot sees them.
    fn probe(
        &self,
        context: &TxnContext,
        table: &str,
        index: usize,
        keys: &[Row],
    ) -> SqlResult<ShardResponse> {
        let describe = |row: Row| ProbedRow {
            has_writer: self.other_txns(context).any(|other| other.is_writing(table, row_id(&row))),
            is_changed: self.concurrent_change(context, table, row_id(&row)).is_some()
                || self.has_arrived(context, table, &row),
            row,
        };
        self.with_table(context, table, Timestamp::MAX, |view| {
            let mut found = Vec::new();
            for key in keys {
                found.extend(view.look_up(index, key)?.into_iter().map(describe));
            }
            Ok(ShardResponse::Probed(found))
        })
    }

    /// The latest commit to a row that the transaction's `conflict_snapshot` does not see. `None`
    /// if there is none, or if the transaction has written the row since.
    pub(super) fn concurrent_change(
        &self,
        context: &TxnContext,
        table: &str,
        row_id: i64,
    ) -> Option<ConcurrentChange> {
        let view =
            self.snapshot_of(context, table, context.conflict_snapshot, &context.rolled_back);
        Some(match view.conflict(&row_id)?.after {
            RowWrite::Put(_) => ConcurrentChange::Updated,
            RowWrite::Delete => ConcurrentChange::Deleted,
            RowWrite::MoveTo(shard) => ConcurrentChange::Moved(shard),
        })
    }
}
