//! Read-only transactions: safe snapshots, DEFERRABLE and time-travel reads.
//!
//! Under SSI, even a read-only transaction can complete an anomaly, so its reads are normally
//! tracked. For example, let a writer W read `x`, and then let T change `x` and commit. W must be
//! serialized before T. A report that starts now sees T but not W, so it contradicts that order if
//! W goes on to write a row that the report reads.
//!
//! This can happen only if a writer that was active at the snapshot commits with an
//! rw-antidependency on a transaction inside that snapshot. Once all those writers have ended
//! without one, the snapshot is *safe* and needs no tracking (Ports and Grittner, 2012, section
//! 4.2). A deferrable transaction waits for such a snapshot, and therefore never causes an abort.
//!
//! A time-travel read (`ReadOnlyMode::AsOf`) takes an earlier timestamp as its snapshot. That works
//! only while garbage collection has not passed the timestamp, so older ones are refused.

use super::engine::Engine;
use super::level::ReadPolicy;
use super::transaction::{ActiveStatement, TxnState};
use super::{IsolationLevel, Statement, StatementStatus, Timestamp, TransactionId, TxnError};

/// Which snapshot a read-only transaction takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOnlyMode {
    /// The level's usual snapshot.
    Now,
    /// Under SSI, waits for a safe snapshot.
    Deferrable,
    /// The state at an earlier time.
    AsOf(Timestamp),
}

/// Whether a read-only transaction's snapshot is known to be safe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SnapshotSafety {
    /// Not known to be safe; reads are tracked.
    Tracked,
    /// Not known to be safe; reads wait.
    Deferred,
    Safe,
}

/// A historical read needs one snapshot for all statements. A level that has none, because it reads
/// under locks or takes a snapshot per statement, is therefore replaced with repeatable read.
fn historical_read_level(level: IsolationLevel) -> IsolationLevel {
    if level.rules().read_policy == ReadPolicy::TransactionSnapshot {
        level
    } else if level == IsolationLevel::CockroachReadCommitted {
        IsolationLevel::CockroachRepeatableRead
    } else {
        IsolationLevel::RepeatableRead
    }
}

impl Engine {
    /// Begins a transaction that may only read. It fails if the snapshot of `AsOf` lies in the
    /// future or may have been garbage-collected.
    pub fn begin_read_only(
        &mut self,
        level: IsolationLevel,
        mode: ReadOnlyMode,
    ) -> Result<TransactionId, TxnError> {
        let snapshot = match mode {
            ReadOnlyMode::AsOf(Timestamp(ts)) => Some(ts),
            ReadOnlyMode::Now | ReadOnlyMode::Deferrable => None,
        };
        if snapshot.is_some_and(|ts| ts < self.gc_watermark || ts > self.last_commit_ts) {
            return Err(TxnError::SnapshotUnavailable);
        }
        let level = if snapshot.is_some() { historical_read_level(level) } else { level };
        let id = self.begin(level);
        let defers = mode == ReadOnlyMode::Deferrable && level == IsolationLevel::Serializable;
        let txn = &mut self.transactions[id.index()];
        txn.snapshot = snapshot;
        txn.read_only_safety =
            Some(if defers { SnapshotSafety::Deferred } else { SnapshotSafety::Tracked });
        Ok(id)
    }

    /// Decides whether a statement of a read-only transaction may run, and returns `None` if so.
    ///
    /// Anything but a plain read fails. Under SSI, a read also tests whether the snapshot has
    /// become safe, and ends the tracking if it has. Until then, a deferrable transaction waits for
    /// the writers that could make it unsafe, whereas any other transaction reads with tracking.
    pub(super) fn reject_or_defer_read_only(
        &mut self,
        id: TransactionId,
        statement: Statement,
    ) -> Option<StatementStatus> {
        if !matches!(statement, Statement::Read(_)) {
            return Some(self.fail(id, TxnError::ReadOnly));
        }
        if !self.is_ssi_tracked(id) {
            return None;
        }
        let defers =
            self.transactions[id.index()].read_only_safety == Some(SnapshotSafety::Deferred);
        let mut snapshot = self.transactions[id.index()].snapshot?;
        // An unsafe snapshot stays tracked, unless the transaction may wait for a newer one.
        if self.is_snapshot_unsafe(snapshot) {
            if !defers {
                return None;
            }
            snapshot = self.last_commit_ts;
            self.transactions[id.index()].snapshot = Some(snapshot);
        }
        // Only a writer with an older snapshot can still make this one unsafe: an rw-antidependency
        // on a commit inside this snapshot requires that the writer did not see that commit.
        let active_writer = self.transactions.entries().find(|(_, txn)| {
            let may_write =
                txn.level == IsolationLevel::Serializable && txn.read_only_safety.is_none();
            may_write
                && txn.state == TxnState::Active
                && txn.snapshot.is_some_and(|ts| ts < snapshot)
        });
        let Some((writer, _)) = active_writer else {
            self.transactions[id.index()].read_only_safety = Some(SnapshotSafety::Safe);
            return None;
        };
        if !defers {
            return None;
        }
        let waiting =
            ActiveStatement { waits_for: Some(writer), ..ActiveStatement::new(statement) };
        self.enqueue_waiter(id, waiting);
        Some(StatementStatus::Blocked(writer))
    }

    /// Whether a writer committed after `snapshot` with an rw-antidependency on a commit inside it.
    fn is_snapshot_unsafe(&self, snapshot: u64) -> bool {
        let is_in_snapshot = |id: &TransactionId| match self.state(*id) {
            TxnState::Committed(commit_ts) => commit_ts <= snapshot,
            TxnState::Active | TxnState::Aborted => false,
        };
        self.transactions.entries().any(|(id, txn)| {
            let is_later = matches!(txn.state, TxnState::Committed(ts) if ts > snapshot);
            is_later
                && txn.has_writes
                && self.ssi.overwriters_of_reads(id).iter().any(is_in_snapshot)
        })
    }
}
