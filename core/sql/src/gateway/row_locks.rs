//! Row locking for UPDATE, DELETE and `SELECT ... FOR UPDATE`.
//!
//! If a row changed after the snapshot, READ COMMITTED reruns the query against its latest version,
//! like PostgreSQL's EvalPlanQual. Stricter levels raise a serialization failure (first updater
//! wins).

use super::Gateway;
use super::dml::{Continuation, as_row_id};
use super::lock::LockTarget;
use super::read::QueryExecution;
use crate::SqlState;
use crate::catalog::Table;
use crate::error::{SqlError, SqlResult};
use crate::parse::ast::{LockStrength, LockWaitPolicy};
use crate::parse::statement::IsolationLevel;
use crate::shard::{RecheckRows, TxnId};
use crate::value::{Row, Value};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// A table whose rows are locked.
#[derive(Clone, Debug)]
pub(super) struct RowLockTarget {
    pub(super) table: Rc<str>,
    /// Index of this table's row ID within each row that the statement read.
    pub(super) row_id_position: usize,
    pub(super) strength: LockStrength,
}

/// The kind of statement that takes the locks.
#[derive(Clone, Debug)]
enum LockPurpose {
    Select,
    Delete,
    Update { table: Rc<Table>, assigned_columns: Vec<usize> },
}

/// Resumable state of locking the rows that a statement has read.
#[derive(Clone, Debug)]
pub(super) struct RowLocker {
    /// The rest of the statement, which receives the rows once they are locked.
    pub(super) continuation: Continuation,
    recheck_query: Box<QueryExecution>,
    targets: Vec<RowLockTarget>,
    wait_policy: LockWaitPolicy,
    purpose: LockPurpose,
    /// Locking stops after this many rows: LIMIT plus OFFSET.
    limit: Option<u64>,
    /// Lock in row ID order, so that behavior does not depend on row placement.
    sort_by_row_id: bool,
    rows: Vec<Row>,
    /// Index of the next row to lock.
    next: usize,
    /// Output rows for each input row processed so far. An entry is empty while its recheck is
    /// pending, or if the row's latest version no longer matches the query.
    locked: Vec<Vec<Row>>,
    /// For each concurrently updated input row: its position in `locked`, and its row ID in each
    /// of `targets`.
    pending_rechecks: Vec<(usize, Vec<i64>)>,
}

pub(super) enum LockProgress {
    Blocked,
    /// Rerun the query against the latest versions of these rows.
    Recheck(RecheckRows),
    Done(Vec<Row>),
}

/// Whether an UPDATE changes a column of a unique index. `row` holds the old values, the row ID and
/// then a new value for each column in `assigned_columns`.
pub(super) fn changes_unique_key(table: &Table, assigned_columns: &[usize], row: &[Value]) -> bool {
    let new = row.get(table.columns.len() + 1..).unwrap_or_default();
    let mut changed =
        assigned_columns.iter().zip(new).filter(|(position, new)| row[**position] != **new);
    changed.any(|(position, _)| {
        table.indexes.iter().any(|it| it.unique && it.references_column(*position))
    })
}

impl RowLocker {
    /// Wraps a continuation that needs row locks; returns any other unchanged as `Err`.
    pub(super) fn for_continuation(
        continuation: Continuation,
        read: &QueryExecution,
    ) -> Result<Self, Continuation> {
        let target = |table: &Table, row_id_position: usize, strength| RowLockTarget {
            table: table.name.as_str().into(),
            row_id_position,
            strength,
        };
        let (targets, wait_policy, purpose, limit, sort_by_row_id) = match &continuation {
            Continuation::Update { table, positions, .. } => {
                let target = target(table, table.columns.len(), LockStrength::NoKeyUpdate);
                let purpose = LockPurpose::Update {
                    table: Rc::clone(table),
                    assigned_columns: positions.clone(),
                };
                let (limit, sort_by_row_id) = (None, true);
                (vec![target], LockWaitPolicy::Wait, purpose, limit, sort_by_row_id)
            }
            Continuation::Delete(table, options) => {
                // The row ID follows the columns that were read: all of them, or the shard key.
                let position = if options.reads_full_rows {
                    table.columns.len()
                } else {
                    table.sharding.columns.len()
                };
                let target = target(table, position, LockStrength::Update);
                let (limit, sort_by_row_id) = (None, true);
                (vec![target], LockWaitPolicy::Wait, LockPurpose::Delete, limit, sort_by_row_id)
            }
            Continuation::LockingSelect(lock) => {
                let limit = lock.limit.map(|limit| limit.saturating_add(lock.offset));
                (
                    lock.targets.clone(),
                    lock.wait_policy,
                    LockPurpose::Select,
                    limit,
                    lock.sort_by_row_id,
                )
            }
            _ => return Err(continuation),
        };
        let recheck_query = Box::new(read.clone());
        let (rows, locked, pending_rechecks) = (Vec::new(), Vec::new(), Vec::new());
        Ok(Self {
            continuation,
            recheck_query,
            targets,
            wait_policy,
            purpose,
            limit,
            sort_by_row_id,
            rows,
            next: 0,
            locked,
            pending_rechecks,
        })
    }

    fn row_ids(&self, row: &Row) -> Vec<i64> {
        self.targets.iter().map(|it| as_row_id(&row[it.row_id_position])).collect()
    }

    /// Accepts the result of the initial read or of a recheck.
    pub(super) fn accept_rows(&mut self, rows: Vec<Row>) {
        if self.pending_rechecks.is_empty() {
            self.rows = rows;
            if self.sort_by_row_id {
                let mut rows = core::mem::take(&mut self.rows);
                rows.sort_by_cached_key(|row| self.row_ids(row));
                self.rows = rows;
            }
            return;
        }
        for row in rows {
            let row_ids = self.row_ids(&row);
            if let Some((position, _)) =
                self.pending_rechecks.iter().find(|(_, changed_ids)| *changed_ids == row_ids)
            {
                self.locked[*position].push(row);
            }
        }
        self.pending_rechecks.clear();
    }

    pub(super) fn recheck_query(&self) -> Box<QueryExecution> {
        self.recheck_query.clone()
    }

    /// The IDs of the rows that await a recheck, grouped by table.
    fn recheck_rows(&self) -> RecheckRows {
        let rows = |(target_index, target): (usize, &RowLockTarget)| {
            let row_ids =
                self.pending_rechecks.iter().map(|(_, row_ids)| row_ids[target_index]).collect();
            (Rc::clone(&target.table), row_ids)
        };
        Some(self.targets.iter().enumerate().map(rows).collect())
    }

    /// Locks rows in order until done, blocked or in need of a recheck.
    pub(super) fn acquire_locks(
        &mut self,
        gateway: &mut Gateway,
        txn_id: TxnId,
    ) -> SqlResult<LockProgress> {
        'rows: while let Some(row) = self.rows.get(self.next) {
            let count = || self.locked.iter().map(Vec::len).sum::<usize>() as u64;
            if self.limit.is_some_and(|limit| count() >= limit) {
                break;
            }
            // Whether a table row behind this result row was changed or deleted since the snapshot.
            let (mut changed, mut deleted) = (false, false);
            for target in &self.targets {
                // The row ID is NULL on the unmatched side of an outer join.
                let Value::Integer(row_id) = row[target.row_id_position] else { continue };
                let key_update = match &self.purpose {
                    LockPurpose::Update { table, assigned_columns } => {
                        changes_unique_key(table, assigned_columns, row)
                    }
                    LockPurpose::Select | LockPurpose::Delete => false,
                };
                let modifies_row = !matches!(self.purpose, LockPurpose::Select);
                let strength = if key_update { LockStrength::Update } else { target.strength };
                let lock_target = LockTarget::Row { table: Rc::clone(&target.table), row_id };
                // Above READ COMMITTED, fail without waiting if the row has already changed.
                if let Some(is_deleted) =
                    gateway.transactions.changed_since_snapshot(txn_id, &target.table, row_id)
                {
                    gateway.transactions.check_concurrent_update(txn_id, is_deleted)?;
                }
                let locks = &mut gateway.transactions.locks;
                if let Err(blockers) =
                    locks.try_acquire(txn_id, lock_target, strength, modifies_row)
                {
                    match self.wait_policy {
                        LockWaitPolicy::Wait => {
                            gateway.record_lock_wait(txn_id, blockers)?;
                            return Ok(LockProgress::Blocked);
                        }
                        LockWaitPolicy::NoWait => {
                            let table = &target.table;
                            return Err(SqlError::new(
                                SqlState::LockNotAvailable,
                                format!("could not obtain lock on row in relation \"{table}\""),
                            ));
                        }
                        LockWaitPolicy::SkipLocked => {
                            self.next += 1;
                            continue 'rows;
                        }
                    }
                }
                // With the lock held, note whether READ COMMITTED must recheck or drop the row.
                if let Some(is_deleted) =
                    gateway.transactions.changed_since_snapshot(txn_id, &target.table, row_id)
                {
                    gateway.transactions.check_concurrent_update(txn_id, is_deleted)?;
                    (changed, deleted) = (true, deleted || is_deleted);
                }
            }
            gateway.transactions.locks.stop_waiting(txn_id);
            self.next += 1;
            if deleted {
                continue;
            }
            if !changed {
                self.locked.push(vec![Rc::clone(row)]);
                continue;
            }
            let row_ids = self.row_ids(row);
            if !self.pending_rechecks.iter().any(|(_, changed_ids)| *changed_ids == row_ids) {
                self.pending_rechecks.push((self.locked.len(), row_ids));
                self.locked.push(Vec::new());
            }
            // Recheck now, to avoid locking more rows than LIMIT needs.
            if self.limit.is_some() {
                break;
            }
        }
        if !self.pending_rechecks.is_empty() {
            return Ok(LockProgress::Recheck(self.recheck_rows()));
        }
        Ok(LockProgress::Done(core::mem::take(&mut self.locked).into_iter().flatten().collect()))
    }
}

impl super::TransactionManager {
    /// Handles a row changed since the snapshot: a serialization failure at any level above READ
    /// COMMITTED.
    pub(super) fn check_concurrent_update(&self, txn_id: TxnId, is_deleted: bool) -> SqlResult<()> {
        if self.open.get(&txn_id).is_none_or(|txn| txn.level() == IsolationLevel::ReadCommitted) {
            return Ok(());
        }
        let operation = if is_deleted { "delete" } else { "update" };
        Err(SqlError::new(
            SqlState::SerializationFailure,
            format!("could not serialize access due to concurrent {operation}"),
        ))
    }
}

impl Gateway {
    /// Records a lock wait, or fails if it would deadlock.
    pub(super) fn record_lock_wait(
        &mut self,
        txn_id: TxnId,
        blockers: Vec<TxnId>,
    ) -> SqlResult<()> {
        if self.transactions.locks.try_wait(txn_id, blockers) {
            Ok(())
        } else {
            Err(SqlError::new(SqlState::DeadlockDetected, "deadlock detected"))
        }
    }
}
