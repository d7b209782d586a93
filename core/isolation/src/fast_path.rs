//! A fast path for uncontended reads and updates of one key at PostgreSQL's levels.
//!
//! Generated workloads consist mostly of such statements. If the row's latest version is visible
//! and, for an update, the row is not locked, nothing can block or need a recheck. One lookup then
//! suffices, and no `ActiveStatement` is built.
//!
//! For example, if the latest version of `x` was committed before T1's snapshot, T1 reads it with
//! one lookup. If T2 has since written an uncommitted version of `x`, the read must search the
//! older versions.
//!
//! Everything else takes the general path. So does every statement while accesses are being logged
//! or a planted bug is enabled. A differential test compares the two paths. The crate's
//! documentation defines the terms.

use super::bug::Bugs;
use super::engine::Engine;
use super::row::{INLINE_VERSIONS, RowId, ValueChange, Version};
use super::row_store::{LatestVersion, RowPosition};
use super::transaction::TxnState;
use super::{
    Filter, IsolationLevel, KeyValue, Statement, StatementOutput, StatementStatus, TransactionId,
    Value,
};
use smallvec::SmallVec;

/// Large enough that the list of a typical transaction's rows is allocated only once.
const INITIAL_WRITE_SET_CAPACITY: usize = 16;

impl Engine {
    /// Returns `None` if the statement needs the general path.
    #[inline]
    pub(super) fn try_fast_path(
        &mut self,
        id: TransactionId,
        statement: Statement,
    ) -> Option<StatementStatus> {
        let (key, assignment) = match statement {
            Statement::Read(Filter::Key(key)) => (key, None),
            Statement::Update(Filter::Key(key), assignment) => (key, Some(assignment)),
            _ => return None,
        };
        // This path finds a row by its key alone, so a key must not have several incarnations.
        if self.has_reinserted_keys {
            return None;
        }
        // Only the general path logs accesses and implements the planted bugs.
        if self.access_log.is_enabled() || self.bugs != Bugs::default() {
            return None;
        }
        let txn = self.transactions.get_mut(id.index())?;
        let is_ready = txn.state == TxnState::Active
            && txn.active_statement.is_none()
            && !txn.has_failed_statement;
        // The general path reports the errors, and enforces the rules for read-only transactions.
        if !is_ready || txn.read_only_safety.is_some() {
            return None;
        }
        // Falling back after this is safe, because the general path takes the same snapshot.
        txn.snapshot = match txn.level {
            IsolationLevel::ReadCommitted => Some(self.last_commit_ts),
            IsolationLevel::RepeatableRead | IsolationLevel::Serializable => {
                txn.snapshot.or(Some(self.last_commit_ts))
            }
            _ => return None,
        };
        let uses_ssi = txn.level == IsolationLevel::Serializable;
        // SSI need not track an update's read. Under first updater wins, no concurrent transaction
        // can also write this row and commit, so the read cannot gain an rw-antidependency. That
        // protection ends if a rollback to a savepoint undoes the write, so the read is tracked
        // whenever the transaction has a savepoint.
        let tracks_read = uses_ssi && (assignment.is_none() || !txn.savepoints.is_empty());
        let position = self.rows.position_of_key(key)?;
        let newest = self.rows.latest(position);
        // A deleted row, or one whose latest version is invisible, needs its version chain.
        let value = newest.value()?;
        if !self.is_latest_visible(id, newest) {
            return None;
        }
        if assignment.is_some() && newest.is_locked {
            return None;
        }
        // `&[]` lists the writers of versions too new to see: none, because the latest is visible.
        if tracks_read
            && let Err(failure) = self.ssi.on_read(id, Filter::Key(key), &[], &self.transactions)
        {
            return Some(self.fail(id, failure));
        }
        let Some(assignment) = assignment else {
            let rows = SmallVec::inline([KeyValue { key, value }]);
            return Some(StatementStatus::Done(StatementOutput::Rows(rows)));
        };
        let new_value = assignment.apply(value);
        // No key has been deleted and reinserted, so every row is its key's first incarnation.
        self.update_row(id, RowId::first(key), position, new_value);
        let change = ValueChange { old: Some(value), new: Some(new_value) };
        if uses_ssi && let Err(failure) = self.ssi.on_write(id, key, change, &self.transactions) {
            return Some(self.fail(id, failure));
        }
        Some(StatementStatus::Done(StatementOutput::RowsAffected(1)))
    }

    #[inline]
    fn is_latest_visible(&self, id: TransactionId, newest: LatestVersion) -> bool {
        self.transactions.is_frozen(newest.writer)
            || newest.writer == id
            || match self.state(newest.writer) {
                TxnState::Committed(commit_ts) => {
                    let snapshot = self.transactions[id.index()].snapshot;
                    snapshot.is_some_and(|snapshot| commit_ts <= snapshot)
                }
                TxnState::Active | TxnState::Aborted => false,
            }
    }

    /// The counterpart of `write`. It also prunes the row's dead versions while the row is at hand.
    fn update_row(
        &mut self,
        id: TransactionId,
        row_id: RowId,
        position: RowPosition,
        new_value: Value,
    ) {
        self.last_version_id += 1;
        let version = Version { value: Some(new_value), writer: id, id: self.last_version_id };
        let version_count = self.rows.update_at(position, |row| {
            // A frozen version is visible to every snapshot, so all older ones are dead.
            let frozen =
                row.versions.iter().rposition(|old| self.transactions.is_frozen(old.writer));
            if let Some(frozen) = frozen.filter(|frozen| *frozen > 0) {
                self.pruned_versions += row.versions.drain(..frozen).count();
            }
            row.versions.push(version);
            row.versions.len()
        });
        // A row with two versions needs no garbage collection: they are stored without a heap
        // allocation, and a later update prunes the older one.
        if version_count > INLINE_VERSIONS {
            self.gc_candidates.push(row_id);
        }
        let txn = &mut self.transactions[id.index()];
        txn.has_writes = true;
        if txn.touched_rows.last() != Some(&row_id) {
            if txn.touched_rows.is_empty() {
                txn.touched_rows.reserve(INITIAL_WRITE_SET_CAPACITY);
            }
            txn.touched_rows.push(row_id);
        }
    }
}
