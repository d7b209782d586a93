//! Serves snapshot reads, and decides when a request must wait for another transaction.
//!
//! The tables hold the latest committed rows, and the version history holds the before image of
//! each recent change. To read at a snapshot, the shard undoes the later changes in an overlay (see
//! `read_view`), and adds the transaction's own write intents. If a row went from a to b at
//! timestamp 12 and to c at 15, a read at 10 sees a, the before image of the first later change.
//!
//! The intents of other transactions are normally ignored, because they will commit after the
//! snapshot. A prepared transaction is the exception. If it prepared here when the closed timestamp
//! was 8, it may already have committed at 9 on its primary shard, and a read at 10 must see that.
//! `must_wait` therefore holds back the reads that its writes could affect until the outcome
//! arrives.
//!
//! The crate root defines the terms.

use super::intents::ShardTxn;
use super::read_view::{Overlays, ReadView, RowOverrides};
use super::store::unknown_table;
use super::{
    ConcurrentChange, LockTarget, ProbedRow, RowWrite, ShardRequest, ShardResponse, ShardStore,
    TablePartition, TableReadView,
};
use crate::txn::{Timestamp, TxnContext, TxnId, TxnRef, restart_error};
use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::executor::{
    AggregateMode, Executor, PhysicalPlan, ResourceMeter, ScannedRow, StageOutput, may_satisfy,
    visit_scanned_columns,
};
use shardlab_sql_query::storage::{ScanRole, row_id};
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
    /// Whether the request depends on another transaction's next command. The caller must hold it
    /// back until this is false.
    #[must_use]
    pub fn must_wait(&self, context: &TxnContext, request: &ShardRequest) -> bool {
        if let ShardRequest::AwaitLock(blockers) = request {
            // The gateway must hear of any change of blockers, to update the deadlock detector.
            let current_blockers = self.state.locks.waits_for(context.txn.id);
            return current_blockers.iter().eq(blockers.iter().map(|blocker| &blocker.id));
        }
        self.other_txns(context).any(|other| self.depends_on(other, context, request))
    }

    pub(super) fn other_txns(&self, context: &TxnContext) -> impl Iterator<Item = &ShardTxn> {
        self.state.active.values().filter(|other| other.txn.id != context.txn.id)
    }

    /// Whether the result of the request depends on how the transaction `other` ends.
    fn depends_on(&self, other: &ShardTxn, context: &TxnContext, request: &ShardRequest) -> bool {
        // The request was planned with a catalog whose commit has not reached this shard yet.
        if other
            .staged_schema
            .as_ref()
            .is_some_and(|staged| staged.version == context.schema_version)
        {
            return true;
        }
        // A prepared transaction may already have committed at its primary. Local transactions and
        // rechecks read the latest rows, so they would see that commit whatever its timestamp.
        let is_prepared = other.prepared_at.is_some();
        let reads_latest = context.txn.id.is_local() || !context.recheck_rows.is_empty();
        let may_be_visible = other
            .prepared_at
            .is_some_and(|prepared_at| prepared_at < context.snapshot || reads_latest)
            && !context.settings.bugs.read_past_prepared;
        match request {
            ShardRequest::Run { fragment, .. } => {
                may_be_visible && self.scans_writes_of(other, fragment, context)
            }
            ShardRequest::Modify(modification) => {
                may_be_visible && self.scans_writes_of(other, &modification.fragment, context)
            }
            ShardRequest::Changes { table, .. } => {
                may_be_visible && other.writes(table).next().is_some()
            }
            ShardRequest::Export { .. } | ShardRequest::Verify { .. } => may_be_visible,
            ShardRequest::Probe { table, index, keys } if is_prepared => {
                let Some(partition) = self.partition(table) else { return false };
                let Some(index) = partition.table().indexes.get(*index) else { return false };
                self.images(other, table).any(|row| keys.contains(&index.key(row).into()))
            }
            // A row that is moving here is locked only on the shard that it left.
            ShardRequest::Lock { locks, .. } if is_prepared => locks.iter().any(|lock| {
                let LockTarget::Row { row_id, table } = &lock.target else { return false };
                other.has_written(table, *row_id)
                    && self.state.locks.holders(&lock.target).all(|holder| holder != other.txn.id)
            }),
            // Index entries and copies of reference rows are also locked on another shard, where
            // the previous writer may have finished earlier than here.
            ShardRequest::Write { writes, .. } if is_prepared => writes.iter().any(|write| {
                write.rows.iter().any(|(row_id, _)| other.has_written(&write.table, *row_id))
            }),
            ShardRequest::Fence(timestamp) => other.txn.id < *timestamp,
            _ => false,
        }
    }

    /// The before and after images of a transaction's writes to a table.
    fn images<'s>(&'s self, txn: &'s ShardTxn, table: &str) -> impl Iterator<Item = &'s Row> {
        let partition = self.partition(table);
        txn.writes(table).flat_map(move |(row_id, write)| {
            partition.and_then(|partition| partition.row(row_id)).into_iter().chain(write.row())
        })
    }

    /// Whether a row that `txn` has written may match a scan of `fragment`, before or after the
    /// write.
    fn scans_writes_of(
        &self,
        txn: &ShardTxn,
        fragment: &PhysicalPlan,
        context: &TxnContext,
    ) -> bool {
        let mut overlaps = false;
        fragment.for_each_scan(&mut |table, conditions| {
            overlaps = overlaps
                || self
                    .images(txn, table)
                    .any(|row| may_satisfy(row, conditions, context.settings.dialect));
        });
        overlaps
    }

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
        let meter = context.settings.meter();
        let response = self.check_context(context, request).and_then(|()| match request {
            ShardRequest::Run { fragment, inputs, .. } => {
                self.check_columns(&context.named_columns, request)?;
                self.run(context, fragment, inputs, &meter)
            }
            ShardRequest::Probe { table, index, keys } => {
                self.cache_own_writes(context, table);
                self.probe(context, table, *index, keys)
            }
            ShardRequest::AwaitLock(_) => {
                Ok(match self.txn_refs(&self.state.locks.waits_for(context.txn.id)) {
                    blockers if blockers.is_empty() => ShardResponse::Done,
                    blockers => ShardResponse::Blocked(blockers),
                })
            }
            ShardRequest::Changes { table, after } => {
                let changes = self
                    .changes_after(table, *after)
                    .take_while(|change| change.timestamp <= context.snapshot);
                Ok(ShardResponse::Changes(changes.cloned().collect()))
            }
            ShardRequest::Export { relocation, from_row_id } => {
                self.export(context, relocation, *from_row_id)
            }
            ShardRequest::Verify { relocations, shard } => {
                self.verify(context, relocations, *shard)
            }
            _ => Err(protocol_error()),
        });
        let rows_processed = match (&response, request) {
            (Ok(ShardResponse::Page { scanned, .. }), _) => *scanned,
            (Ok(ShardResponse::Changes(changes)), _) => changes.len() as u64,
            (_, ShardRequest::Probe { keys, .. }) => keys.len() as u64,
            (_, ShardRequest::Verify { relocations, .. }) => relocations
                .iter()
                .filter_map(|relocation| self.partition(&relocation.source.name))
                .map(|partition| partition.len() as u64)
                .sum(),
            _ => meter.rows_processed(),
        };
        ServedRead { response: response.unwrap_or_else(ShardResponse::Failed), rows_processed }
    }

    /// The stored rows that a query, UPDATE or DELETE would scan now; `None` for other requests.
    pub fn scanned_rows(
        &mut self,
        context: &TxnContext,
        request: &ShardRequest,
    ) -> Option<Vec<ScannedRow>> {
        let (fragment, inputs) = match request {
            ShardRequest::Run { fragment, inputs, .. } => (&**fragment, &inputs[..]),
            ShardRequest::Modify(modification) => (&modification.fragment, &[][..]),
            _ => return None,
        };
        self.check_context(context, request).ok()?;
        let meter = context.settings.meter().with_scan_log();
        self.run(context, fragment, inputs, &meter).ok()?;
        Some(meter.into_scan_log())
    }

    /// Rejects a transaction that the rest of the cluster has given up on, or whose statement was
    /// planned with another version of the catalog.
    pub(super) fn check_context(
        &self,
        context: &TxnContext,
        request: &ShardRequest,
    ) -> SqlResult<()> {
        let (state, id) = (&self.state, context.txn.id);
        // Stale reads all have the ID zero, so only their snapshot can be too old.
        let is_expired =
            id < state.oldest_txn && id != TxnId::ZERO && !state.active.contains_key(&id);
        let has_ended = state.records.contains_key(&id);
        let lacks_versions = context.conflict_snapshot < state.oldest_snapshot;
        if is_expired || has_ended || lacks_versions {
            return Err(restart_error("its gateway lost contact with the controller"));
        }
        // A shard that resharding is about to add has no schema yet.
        let needs_schema = !matches!(
            request,
            ShardRequest::Fence(_)
                | ShardRequest::Import(_)
                | ShardRequest::Verify { .. }
                | ShardRequest::StageSchema { .. }
        );
        if needs_schema && context.schema_version != state.schema_version {
            return Err(restart_error("the schema changed"));
        }
        Ok(())
    }

    pub(super) fn txn_refs(&self, ids: &[TxnId]) -> Vec<TxnRef> {
        ids.iter().filter_map(|id| Some(self.state.active.get(id)?.txn.clone())).collect()
    }

    /// Executes a plan fragment at the transaction's snapshot. `inputs` holds the outputs of
    /// earlier stages, by stage index.
    pub(super) fn run(
        &mut self,
        context: &TxnContext,
        fragment: &PhysicalPlan,
        inputs: &[(usize, Rc<StageOutput>)],
        meter: &ResourceMeter,
    ) -> SqlResult<ShardResponse> {
        let overlays = self.overlays(context, fragment, ScanRole::Unlocked);
        let recheck_overlays = (!context.recheck_rows.is_empty())
            .then(|| self.overlays(context, fragment, ScanRole::Locked));
        self.materialize_chunks(fragment, &overlays);
        let mut stages = vec![None; inputs.iter().map(|(stage, _)| stage + 1).max().unwrap_or(0)];
        for (stage, rows) in inputs {
            stages[*stage] = Some(Rc::clone(rows));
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
        let stored = self.partitions.values();
        let for_stored_rows: u64 = stored
            .map(|partition| 2 * partition.bytes + BYTES_PER_STORED_ROW * partition.len() as u64)
            .sum();
        MemoryBudget::new(limit.min(share.saturating_add(for_stored_rows)))
    }

    /// Builds the column vectors that a fragment scans. Tables with an overlay are scanned by row.
    fn materialize_chunks(&mut self, fragment: &PhysicalPlan, overlays: &Overlays) {
        if self.row_at_a_time {
            return;
        }
        let parent_columns = None;
        visit_scanned_columns(fragment, parent_columns, &mut |table, columns| {
            if let Some(partition) =
                self.partitions.get_mut(table.as_str()).filter(|_| !overlays.contains(table))
            {
                TablePartition::materialize(partition, columns);
            }
        });
    }

    /// The overlays for all tables that `fragment` scans.
    fn overlays(
        &mut self,
        context: &TxnContext,
        fragment: &PhysicalPlan,
        role: ScanRole,
    ) -> Overlays {
        let mut overlays = Overlays::default();
        if !self.history.is_empty() || !self.state.active.is_empty() {
            fragment.for_each_scan(&mut |table, _| {
                self.cache_own_writes(context, table);
                self.add_overlay(&mut overlays, context, table, context.snapshot, role);
            });
        }
        overlays
    }

    pub(super) fn cache_own_writes(&mut self, context: &TxnContext, table: &str) {
        if let Some(txn) = self.state.active.get_mut(&context.txn.id)
            && let Some(partition) = self.partitions.get(table)
        {
            txn.cache_overlay(partition.table());
        }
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
        let Some(partition) = self.partition(table).filter(|_| !overlays.contains(table)) else {
            return;
        };
        let mut overrides = RowOverrides::new();
        for change in self.changes_after(table, snapshot) {
            overrides.entry(change.row_id).or_insert(change.before.as_ref());
        }
        // A recheck reads its rows at their latest version, so their changes are not undone.
        let rechecked = context
            .recheck_rows
            .iter()
            .filter(|(name, _)| role == ScanRole::Locked && **name == *table);
        for row_id in rechecked.flat_map(|(_, row_ids)| row_ids) {
            overrides.remove(row_id);
        }
        // Add the transaction's own writes, from its cached overlay if that is usable.
        let mut cached = None;
        if let Some(txn) = self.state.active.get(&context.txn.id) {
            let mut hidden = context.rolled_back.clone();
            // Uniqueness checks, which read at `MAX`, do see the running statement's writes.
            if let Some(seq) = context.read_seq.filter(|_| snapshot != Timestamp::MAX) {
                hidden.insert(seq + 1..u32::MAX);
            }
            cached = txn.overlay(table, &hidden);
            if cached.is_none() {
                overrides.extend(
                    txn.writes_except(table, &hidden).map(|(row_id, write)| (row_id, write.row())),
                );
            }
        }
        if cached.is_some() || !overrides.is_empty() {
            overlays.insert(partition.table(), cached, &overrides);
        }
    }

    /// Calls `read` with a table as the transaction sees it at `snapshot`.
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
            is_changed: self.concurrent_change(context, table, row_id(&row)).is_some(),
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
        let (_, latest) =
            self.history.get(table)?.versions_after(&row_id, context.conflict_snapshot).last()?;
        let is_overwritten = self
            .state
            .active
            .get(&context.txn.id)
            .is_some_and(|txn| txn.has_written(table, row_id));
        (!is_overwritten).then_some(match latest.after {
            RowWrite::Put(_) => ConcurrentChange::Updated,
            RowWrite::Delete => ConcurrentChange::Deleted,
            RowWrite::MoveTo(shard) => ConcurrentChange::Moved(shard),
        })
    }
}
