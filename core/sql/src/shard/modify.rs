//! Runs an UPDATE or DELETE that the gateway has pushed down (see `gateway::dml::pushdown`).
//!
//! In one command, the shard finds the target rows at the transaction's snapshot, locks them in row
//! ID order and records their new versions as write intents. A row may have changed since the
//! snapshot. Under READ COMMITTED the shard then rechecks it at its latest version, and at stricter
//! levels the statement fails. The crate root defines these terms.
//!
//! For example, `UPDATE t SET n = n + 1 WHERE id = 7` finds n = 5 at its snapshot, but another
//! transaction has since committed n = 8. The recheck finds 8, so the shard writes 9.
//!
//! A statement that spans several shards neither waits nor rechecks here, because only the gateway
//! can keep its locks in order. The shard answers `Conflict`, and the gateway takes over.

use super::partition::report_write_progress;
use super::{
    ConcurrentChange, Effects, LockRequest, LockStatus, LockTarget, Receipt, ReturnedRow,
    RowInterner, RowWrite, RowWriteEntry, ShardResponse, ShardStore, TableWrite,
};
use crate::txn::{RecheckRows, TxnContext};
use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_mvcc::LockMode;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::executor::{Executor, PhysicalExpr, PhysicalPlan};
use shardlab_sql_query::storage::RowStorage;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::memory::{MemoryBudget, row_bytes};
use shardlab_sql_value::{Row, SqlResult, Value};
use smallvec::SmallVec;

/// An UPDATE or DELETE in the form in which a shard executes it.
#[derive(Clone, Debug)]
pub struct Modification {
    pub table: Rc<Table>,
    /// The query for the target rows. Each holds old values and the row ID. For an UPDATE, the
    /// assigned values follow, and then any joined columns that RETURNING needs.
    pub(crate) fragment: Rc<PhysicalPlan>,
    /// The position of the row ID in the rows of `fragment`.
    pub(crate) row_id_position: usize,
    /// The columns that an UPDATE assigns; `None` for a DELETE.
    pub assigned: Option<Vec<usize>>,
    pub(crate) returning: Option<Vec<PhysicalExpr>>,
    /// Return before and after images, for the SSI certifier.
    pub(crate) returns_images: bool,
    /// Recheck concurrently updated rows instead of failing.
    pub(crate) is_read_committed: bool,
    /// The statement runs on this shard alone, so waiting here preserves its lock order.
    pub is_single_shard: bool,
    /// Commit in one phase on success.
    pub commit: bool,
    pub(crate) interner: RowInterner,
}

impl Modification {
    /// The ID in a row of `fragment`. A stored row always has an integer ID, so 0 is never used.
    fn row_id(&self, row: &Row) -> i64 {
        if let Some(Value::Integer(row_id)) = row.get(self.row_id_position) { *row_id } else { 0 }
    }

    /// The response with which the command must stop, after asking for a row's lock.
    fn interruption(&self, status: &LockStatus) -> Option<ShardResponse> {
        let is_blocked = !status.blockers.is_empty();
        match status.change {
            None if !is_blocked => None,
            _ if !self.is_single_shard => Some(ShardResponse::Conflict),
            // Above READ COMMITTED the first updater wins, so waiting for the lock would not help.
            Some(change) if !self.is_read_committed => Some(ShardResponse::Failed(change.error())),
            _ if is_blocked => Some(ShardResponse::Blocked(status.blockers.clone())),
            // Only the gateway can follow a row to another shard.
            Some(ConcurrentChange::Moved(_)) => Some(ShardResponse::Conflict),
            _ => None,
        }
    }

    /// Computes the write for one target row, and adds the row's results to `receipt`. An UPDATE
    /// overwrites the old values in `row`.
    fn apply_to(
        &self,
        row: &mut Row,
        context: &TxnContext,
        storage: RowStorage,
        receipt: &mut Receipt,
        memory: &MemoryBudget,
    ) -> SqlResult<RowWrite> {
        let (row_id, width) = (self.row_id(row), self.row_id_position + 1);
        if self.returns_images {
            receipt.images.push(row[..width].into());
        }
        let write = match &self.assigned {
            Some(positions) => {
                let (stored, values) = Rc::make_mut(row).split_at_mut(width);
                self.table.update_in_place(stored, positions, values, &context.settings, memory)?;
                RowWrite::Put(match storage {
                    RowStorage::Shared => self.interner.intern(row_id, stored),
                    RowStorage::Packed => Row::from(&*stored),
                })
            }
            None => RowWrite::Delete,
        };
        let own = &row[..width];
        let joined = &row[width + self.assigned.as_ref().map_or(0, Vec::len)..];
        if let Some(exprs) = &self.returning {
            let input =
                if joined.is_empty() { Cow::Borrowed(own) } else { [own, joined].concat().into() };
            let meter = context.settings.meter_within(memory);
            let executor = Executor::scalar(context.settings.dialect, &meter);
            let values = exprs.iter().map(|expr| executor.evaluate(expr, &input));
            let returned = Row::from(&values.collect::<SqlResult<SmallVec<Value, 4>>>()?[..]);
            memory.charge(row_bytes(&returned))?;
            receipt.returned.push(ReturnedRow { row_id, values: returned });
        }
        if self.returns_images {
            receipt.images.extend(write.row().cloned());
        }
        Ok(write)
    }
}

impl ShardStore {
    /// Executes the statement. Nothing is written unless all target rows could be locked.
    pub(super) fn modify(
        &mut self,
        context: &TxnContext,
        modification: &Modification,
        effects: &mut Effects,
    ) -> SqlResult<ShardResponse> {
        let table = self.shared_name(&modification.table.name);
        // A pushed-down UPDATE changes no key, so the weaker lock suffices.
        let mode =
            if modification.assigned.is_some() { LockMode::NoKeyUpdate } else { LockMode::Update };
        let mut rows = self.target_rows(context, modification, effects)?;
        self.check_rows_not_held(context, &table, rows.iter().map(|row| modification.row_id(row)))?;
        // Lock the rows, and collect the IDs of those that have changed since the snapshot.
        let mut changed = Vec::new();
        let has_changes = self.changes_after(&table, context.conflict_snapshot).next().is_some();
        effects.reserve_locks(rows.len());
        let target = |row: &Row| LockTarget::Row {
            row_id: modification.row_id(row),
            table: Rc::clone(&table),
        };
        for (position, row) in rows.iter().enumerate() {
            let request =
                LockRequest { target: target(row), mode, seq: context.seq, is_for_write: false };
            let status = LockStatus {
                blockers: self.acquire(
                    context,
                    &request,
                    /* wait */ modification.is_single_shard,
                    effects,
                ),
                change: has_changes
                    .then(|| self.concurrent_change(context, &table, modification.row_id(row)))
                    .flatten(),
            };
            if let Some(response) = modification.interruption(&status) {
                // The rows so far stay locked but unwritten, so others must learn of the intention.
                let locked = rows[..position]
                    .iter()
                    .filter(|row| changed.binary_search(&modification.row_id(row)).is_err());
                let write_locks = &mut self.txn_mut(context).write_locks;
                for row in locked {
                    write_locks.entry(target(row)).or_insert(context.seq);
                }
                return Ok(response);
            }
            if status.change.is_some() {
                changed.push(modification.row_id(row));
            }
        }
        if !changed.is_empty() {
            self.recheck_targets(context, modification, &mut rows, &changed, effects)?;
        }
        self.write_targets(context, modification, &mut rows, effects)
    }

    /// Replaces the `changed` rows among `rows` with the result of the query on their latest
    /// versions. Those that no longer match drop out. `changed` is a sorted list of row IDs.
    fn recheck_targets(
        &mut self,
        context: &TxnContext,
        modification: &Modification,
        rows: &mut Vec<Row>,
        changed: &[i64],
        effects: &mut Effects,
    ) -> SqlResult<()> {
        let table = self.shared_name(&modification.table.name);
        let recheck = TxnContext {
            recheck_rows: vec![RecheckRows { table, row_ids: changed.to_vec() }],
            ..context.clone()
        };
        let latest = self.target_rows(&recheck, modification, effects)?;
        let is_changed = |row: &Row| changed.binary_search(&modification.row_id(row)).is_ok();
        rows.retain(|row| !is_changed(row));
        rows.extend(latest.into_iter().filter(is_changed));
        Ok(())
    }

    /// Computes the new versions of the locked `rows`, and records them as write intents.
    fn write_targets(
        &mut self,
        context: &TxnContext,
        modification: &Modification,
        rows: &mut [Row],
        effects: &mut Effects,
    ) -> SqlResult<ShardResponse> {
        let table = self.shared_name(&modification.table.name);
        let mut receipt = Receipt { modified_rows: rows.len(), ..Receipt::default() };
        if modification.returning.is_some() {
            receipt.returned.reserve_exact(rows.len());
        }
        let memory = self.memory_allowance(context);
        let mut write = TableWrite { table, rows: Vec::with_capacity(rows.len()) };
        for (position, row) in rows.iter_mut().enumerate() {
            report_write_progress(context.settings.budget, position)?;
            write.rows.push(RowWriteEntry {
                row_id: modification.row_id(row),
                write: modification.apply_to(
                    row,
                    context,
                    self.row_storage,
                    &mut receipt,
                    &memory,
                )?,
            });
        }
        effects.rows_processed += rows.len() as u64;
        self.check_write_not_held(context, &write)?;
        if !modification.commit && !effects.skips_lists {
            effects.uncommitted_rows.reserve(rows.len());
            effects
                .uncommitted_rows
                .extend(write.rows.iter().filter_map(|written| written.write.row()).cloned());
        }
        self.txn_mut(context).write(&write, context.seq);
        Ok(self.complete_write(context, modification.commit, receipt, effects))
    }

    /// Returns the rows in row ID order, which is the lock order.
    fn target_rows(
        &mut self,
        context: &TxnContext,
        modification: &Modification,
        effects: &mut Effects,
    ) -> SqlResult<Vec<Row>> {
        let meter = context.meter();
        let ShardResponse::Rows(mut rows) =
            self.run(context, &modification.fragment, &[], &meter)?
        else {
            return Err(protocol_error());
        };
        effects.rows_processed += meter.rows_processed();
        rows.sort_by_key(|row| modification.row_id(row));
        Ok(rows)
    }
}
