//! Savepoints, with PostgreSQL's semantics.
//!
//! A savepoint lets a transaction undo its later work and carry on. Versions, row locks and
//! savepoints are all stamped from one counter, so a rollback discards whatever the transaction has
//! stamped since the savepoint. For example, after `UPDATE a; SAVEPOINT s; UPDATE b; ROLLBACK TO
//! s`, row `a` is still changed and locked, while `b` is neither, and a statement that waited for
//! `b` resumes. Reads are not undone: they still count for conflict detection.
//!
//! At levels where an error would otherwise abort the transaction, as in PostgreSQL, a savepoint
//! also limits the effect of a failed statement. Only the work since the last savepoint is undone,
//! and further statements fail until the client issues ROLLBACK TO (see `Engine::fail`). At the
//! other levels, savepoints make no difference to how a statement fails.
//!
//! A rollback releases only implicit locks, which are the kind that PostgreSQL has. Locks in the
//! lock table are held until the transaction ends, as in InnoDB.

use super::access::{AccessKind, VersionId};
use super::engine::Engine;
use super::transaction::TxnState;
use super::{StatementOutput, StatementStatus, TransactionId, TxnError};
use alloc::vec::Vec;

/// A number that the client chooses in place of a savepoint's name.
pub type SavepointName = u32;

/// `SAVEPOINT`, `ROLLBACK TO SAVEPOINT` or `RELEASE SAVEPOINT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SavepointOp {
    /// Shadows an older savepoint of the same name.
    Set(SavepointName),
    /// Undoes later work and drops later savepoints.
    RollbackTo(SavepointName),
    /// Drops this and later savepoints, keeping their work.
    Release(SavepointName),
}

/// Row versions and row locks are stamped from one counter, `Engine::last_version_id`. Those
/// stamped `start_version` or higher came after the savepoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Savepoint {
    name: SavepointName,
    start_version: VersionId,
}

impl Engine {
    /// Executes a savepoint statement, which never blocks.
    pub fn savepoint(&mut self, id: TransactionId, op: SavepointOp) -> StatementStatus {
        let Some(transaction) = self.transactions.get_mut(id.index()) else {
            return StatementStatus::Failed(TxnError::InvalidState);
        };
        if transaction.ended_by_client || transaction.active_statement.is_some() {
            return StatementStatus::Failed(TxnError::InvalidState);
        }
        // An abort that happened between statements is reported to the next one.
        if let Some(failure) = transaction.pending_failure.take() {
            return StatementStatus::Failed(failure);
        }
        let is_finished = transaction.state != TxnState::Active;
        let find =
            |name| transaction.savepoints.iter().rposition(|savepoint| savepoint.name == name);
        match op {
            SavepointOp::Set(_) | SavepointOp::Release(_)
                if is_finished || transaction.has_failed_statement =>
            {
                return StatementStatus::Failed(TxnError::Aborted);
            }
            SavepointOp::Set(name) => {
                self.last_version_id += 1;
                transaction
                    .savepoints
                    .push(Savepoint { name, start_version: self.last_version_id });
            }
            SavepointOp::Release(name) => match find(name) {
                Some(index) => transaction.savepoints.truncate(index),
                None => return self.fail(id, TxnError::NoSavepoint),
            },
            // Savepoints do not outlive the abort of their transaction.
            SavepointOp::RollbackTo(_) if is_finished => {
                return StatementStatus::Failed(TxnError::NoSavepoint);
            }
            SavepointOp::RollbackTo(name) => match find(name) {
                Some(index) => {
                    let savepoint = transaction.savepoints[index];
                    transaction.savepoints.truncate(index + 1);
                    transaction.has_failed_statement = false;
                    self.roll_back_to(id, savepoint);
                }
                // The transaction has already failed, so there is nothing more to roll back.
                None if transaction.has_failed_statement => {
                    return StatementStatus::Failed(TxnError::NoSavepoint);
                }
                None => return self.fail(id, TxnError::NoSavepoint),
            },
        }
        StatementStatus::Done(StatementOutput::Savepoint)
    }

    /// Discards versions and row locks newer than the savepoint and unblocks their waiters.
    pub(super) fn roll_back_to(
        &mut self,
        id: TransactionId,
        Savepoint { start_version, .. }: Savepoint,
    ) {
        let mut undone = Vec::new();
        for row_id in self.transactions[id.index()].touched_rows.clone() {
            let is_empty = self.rows.update(&row_id, |row| {
                row.versions.retain(|version| {
                    let keep = version.writer != id || version.id < start_version;
                    if !keep {
                        undone.push(AccessKind::Undo(row_id.key, version.id));
                    }
                    keep
                });
                row.locked_by =
                    row.locked_by.filter(|lock| lock.holder != id || lock.since < start_version);
                row.versions.is_empty()
            });
            if is_empty == Some(true) {
                self.rows.remove(&row_id);
            }
        }
        for undo in undone {
            self.access_log.record(id, undo);
        }
        for waiter in self.wait_queue.clone() {
            // `blocker_lock_version` is the stamp of the write or lock that the waiter is blocked
            // on. If it came after the savepoint, it was released above.
            if let Some(active_statement) = &mut self.transactions[waiter.index()].active_statement
                && active_statement.waits_for == Some(id)
                && active_statement.blocker_lock_version >= start_version
            {
                active_statement.lock_released = true;
            }
        }
    }
}
