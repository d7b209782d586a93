//! The gateway's transaction manager: snapshots, write sets, savepoints and commit sequence
//! numbers.
//!
//! A commit becomes visible only after all participants acknowledge it, so no snapshot sees part of
//! a transaction.
//!
//! The gateway is the node that coordinates statements across shards. SSI is serializable snapshot
//! isolation; an out-conflict is an outgoing read-write dependency.
//!
//! A *write* is one batch of row changes. Shards hold it as uncommitted *intents* under its write
//! ID. Requests list the IDs that are still valid, so a rollback only has to drop IDs here.

use super::global_index::AsyncIndexDeltas;
use super::lock::LockTable;
use super::ssi::SsiTracker;
use crate::SqlState;
use crate::error::{SqlError, SqlResult};
use crate::parse::statement::{IsolationLevel, TransactionModes};
use crate::shard::{
    CommitSeq, GcWatermark, RecheckRows, ShardRequest, Snapshot, TxnContext, TxnId,
};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

pub(super) const TXN_ABORTED_MESSAGE: &str =
    "current transaction is aborted, commands ignored until end of transaction block";

#[derive(Clone, Debug, Default)]
pub(super) struct Transaction {
    pub(super) modes: TransactionModes,
    /// Taken by the first statement, or by every statement under READ COMMITTED.
    pub(super) snapshot: Option<Snapshot>,
    /// The regular snapshot, while a foreign key action uses a newer one.
    saved_snapshot: Option<Snapshot>,
    /// IDs of the writes on each shard that have not been rolled back.
    pub(super) write_ids: Vec<Vec<u32>>,
    next_write_id: u32,
    written_rows: Vec<WrittenRow>,
    deferred_effects: Vec<DeferredEffects>,
    pub(super) savepoints: Vec<Savepoint>,
    /// A statement failed; further statements are rejected until a rollback.
    pub(super) failed: bool,
    /// The identifier given to PREPARE TRANSACTION.
    pub(super) prepared_name: Option<String>,
    /// COMMIT PREPARED or ROLLBACK PREPARED is in progress.
    pub(super) is_finishing_prepared: bool,
    /// For a DEFERRABLE transaction, the concurrent writers that must end before it may read. See
    /// `awaits_safe_snapshot`.
    awaited_writers: Vec<TxnId>,
}

/// An entry of a transaction's write set.
#[derive(Clone, Debug)]
struct WrittenRow {
    write_id: u32,
    table: Rc<str>,
    row_id: i64,
    deleted: bool,
}

/// The changes that a write makes to gateway state once its transaction commits.
#[derive(Clone, Debug)]
pub(super) struct DeferredEffects {
    write_id: u32,
    pub(super) table: String,
    /// Indexed by shard.
    pub(super) row_count_deltas: Vec<i64>,
    pub(super) index_deltas: AsyncIndexDeltas,
}

/// A commit that is decided, but not yet acknowledged by all participants.
#[derive(Clone, Debug)]
struct PendingCommit {
    txn_id: TxnId,
    commit_seq: CommitSeq,
}

#[derive(Clone, Debug)]
pub(super) struct Savepoint {
    pub(super) name: String,
    /// The ID of the first write after the savepoint.
    first_write_id: u32,
    /// The number of the first lock after the savepoint; locks are numbered as they are acquired.
    first_lock_sequence: u64,
}

#[derive(Clone, Debug, Default)]
pub struct TransactionManager {
    last_txn_id: TxnId,
    /// Latest commit sequence number.
    last_commit: CommitSeq,
    committing: Vec<PendingCommit>,
    pub(super) open: BTreeMap<TxnId, Transaction>,
    /// The open transaction of each session.
    pub(super) txn_by_session: BTreeMap<u32, TxnId>,
    pub(super) locks: LockTable,
    pub(super) ssi: SsiTracker,
    /// Rows written since the oldest snapshot: (table, row ID) to (commit sequence number, whether
    /// the row was deleted).
    recent_writes: BTreeMap<(Rc<str>, i64), (CommitSeq, bool)>,
}

impl Transaction {
    pub(super) fn level(&self) -> IsolationLevel {
        self.modes.level.unwrap_or_default()
    }

    /// The shards that the transaction has written to.
    pub(super) fn participants(&self) -> Vec<usize> {
        (0..self.write_ids.len()).filter(|shard| !self.write_ids[*shard].is_empty()).collect()
    }

    fn discard_writes_from(&mut self, first_write_id: u32) {
        self.write_ids.iter_mut().for_each(|write_ids| write_ids.retain(|it| *it < first_write_id));
        self.written_rows.retain(|it| it.write_id < first_write_id);
        self.deferred_effects.retain(|it| it.write_id < first_write_id);
    }

    /// Records (row ID, is deletion) pairs under the write ID that `attach_context` assigns next.
    pub(super) fn record_written_rows(
        &mut self,
        table: &str,
        rows: impl Iterator<Item = (i64, bool)>,
    ) {
        let name: Rc<str> = table.into();
        let next_write_id = self.next_write_id;
        self.written_rows.extend(rows.map(|(row_id, deleted)| WrittenRow {
            write_id: next_write_id,
            table: Rc::clone(&name),
            row_id,
            deleted,
        }));
    }

    /// Saves the last write's changes to row counts and asynchronous global indexes until commit.
    pub(super) fn defer_effects(
        &mut self,
        table: String,
        row_count_deltas: Vec<i64>,
        index_deltas: AsyncIndexDeltas,
    ) {
        let write_id = self.next_write_id.saturating_sub(1);
        self.deferred_effects.push(DeferredEffects {
            write_id,
            table,
            row_count_deltas,
            index_deltas,
        });
    }
}

impl TransactionManager {
    /// Whether no transaction is open or committing.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.open.is_empty() && self.committing.is_empty()
    }

    /// The number of open transactions.
    #[must_use]
    pub fn open_count(&self) -> usize {
        self.open.len()
    }

    /// Whether the session is in an explicit transaction block.
    #[must_use]
    pub fn in_transaction_block(&self, session: u32) -> bool {
        self.txn_by_session.contains_key(&session)
    }

    /// Whether SSI tracks the session's transaction, which starts with its first snapshot.
    #[must_use]
    pub fn is_tracked_by_ssi(&self, session: u32) -> bool {
        self.txn_by_session.get(&session).is_some_and(|txn_id| self.ssi.is_tracked(*txn_id))
    }

    pub(super) fn begin(&mut self, modes: TransactionModes, shards: usize) -> TxnId {
        self.last_txn_id = self.last_txn_id.next();
        let write_ids = vec![Vec::new(); shards];
        self.open
            .insert(self.last_txn_id, Transaction { modes, write_ids, ..Transaction::default() });
        self.last_txn_id
    }

    fn current_snapshot(&self) -> Snapshot {
        let in_progress = self.committing.iter().map(|pending| pending.commit_seq).collect();
        Snapshot { last_commit: self.last_commit, in_progress }
    }

    /// Takes a snapshot if the isolation level calls for a new one.
    pub(super) fn begin_statement(&mut self, txn_id: TxnId) {
        self.locks.begin_statement();
        let current_snapshot = self.current_snapshot();
        if let Some(txn) = self.open.get_mut(&txn_id)
            && let Some(saved_snapshot) = txn.saved_snapshot.take()
        {
            txn.snapshot = Some(saved_snapshot);
        }
        if let Some(txn) = self.open.get_mut(&txn_id)
            && (txn.snapshot.is_none() || txn.level() == IsolationLevel::ReadCommitted)
        {
            if txn.level() == IsolationLevel::Serializable {
                let read_only = txn.modes.read_only == Some(true);
                if read_only && txn.modes.deferrable == Some(true) {
                    txn.awaited_writers = self.ssi.active_writers();
                } else {
                    self.ssi.register(txn_id, &current_snapshot, read_only);
                }
            }
            txn.snapshot = Some(current_snapshot);
        }
    }

    /// Whether a DEFERRABLE transaction still waits for a safe snapshot (Ports and Grittner, 2012),
    /// on which it can neither suffer nor cause a serialization failure.
    pub(super) fn awaits_safe_snapshot(&mut self, txn_id: TxnId) -> bool {
        let Some(txn) = self.open.get_mut(&txn_id).filter(|it| !it.awaited_writers.is_empty())
        else {
            return false;
        };
        let writers = self.ssi.active_writers();
        txn.awaited_writers.retain(|it| writers.contains(it));
        // Record the waits-for edges. `try_wait` fails only on a deadlock, which is impossible
        // because this transaction holds no locks.
        self.locks.try_wait(txn_id, txn.awaited_writers.clone());
        !txn.awaited_writers.is_empty()
    }

    /// Selects the snapshot for a foreign key check or action, until the next statement. This is
    /// the latest snapshot, since foreign keys also cover child rows that the transaction cannot
    /// see. The exception is a check that a parent row exists (`checks_parent`) above READ
    /// COMMITTED, which uses the transaction's own snapshot.
    pub(super) fn use_foreign_key_snapshot(&mut self, txn_id: TxnId, checks_parent: bool) {
        let current_snapshot = self.current_snapshot();
        if let Some(txn) = self.open.get_mut(&txn_id) {
            if checks_parent && txn.level() != IsolationLevel::ReadCommitted {
                txn.snapshot = txn.saved_snapshot.take().or(txn.snapshot.take());
                return;
            }
            let saved_snapshot = txn.snapshot.replace(current_snapshot);
            txn.saved_snapshot = txn.saved_snapshot.take().or(saved_snapshot);
        }
    }

    /// Tells shards which intents and row versions no transaction can need any more.
    fn gc_watermark(&self) -> GcWatermark {
        let open = self.open.keys().chain(self.committing.iter().map(|pending| &pending.txn_id));
        let min_active_txn = open.copied().min().unwrap_or(self.last_txn_id.next());
        let current_snapshot = self.current_snapshot();
        let snapshots = self
            .open
            .values()
            .flat_map(|it| it.snapshot.iter().chain(&it.saved_snapshot))
            .chain([&current_snapshot]);
        // For each snapshot, the sequence number up to which it sees every commit.
        let horizons = snapshots.map(|snapshot| {
            snapshot
                .in_progress
                .iter()
                .map(|seq| seq.previous())
                .fold(snapshot.last_commit, Ord::min)
        });
        GcWatermark { min_active_txn, commit_horizon: horizons.min().unwrap_or_default() }
    }

    /// Wraps the reads and writes among the (shard, request) pairs in a `TxnContext`. All writes
    /// share one new write ID. `recheck_rows` are to be reread at their latest committed version.
    pub(super) fn attach_context(
        &mut self,
        txn_id: TxnId,
        recheck_rows: &RecheckRows,
        requests: Vec<(usize, ShardRequest)>,
    ) -> Vec<(usize, ShardRequest)> {
        let gc_watermark = self.gc_watermark();
        let Some(txn) = self.open.get_mut(&txn_id) else { return requests };
        let snapshot = txn.snapshot.clone().unwrap_or_default();
        let next_write_id = txn.next_write_id;
        let mut written_shards = Vec::new();
        let mut attach_context = |(shard, request): (usize, ShardRequest)| {
            if matches!(request, ShardRequest::Prepare { .. } | ShardRequest::Commit { .. }) {
                return (shard, request);
            }
            if matches!(request, ShardRequest::Write { .. }) {
                written_shards.push(shard);
            }
            let context = TxnContext {
                txn_id,
                snapshot: snapshot.clone(),
                write_ids: txn.write_ids.get(shard).cloned().unwrap_or_default(),
                next_write_id,
                recheck_rows: recheck_rows.clone(),
                watermark: gc_watermark,
            };
            (shard, ShardRequest::InTransaction(Rc::new(context), Box::new(request)))
        };
        let requests = requests.into_iter().map(&mut attach_context).collect();
        if !written_shards.is_empty() {
            txn.next_write_id += 1;
            written_shards.into_iter().for_each(|shard| txn.write_ids[shard].push(next_write_id));
        }
        requests
    }

    /// `None` unless a commit that the transaction cannot see wrote the row; then `Some(true)` if
    /// that commit deleted it and `Some(false)` otherwise.
    pub(super) fn changed_since_snapshot(
        &self,
        txn_id: TxnId,
        table: &Rc<str>,
        row_id: i64,
    ) -> Option<bool> {
        let (commit, deleted) = self.recent_writes.get(&(Rc::clone(table), row_id))?;
        let txn = self.open.get(&txn_id)?;
        // A foreign key action reads the latest snapshot, but above READ COMMITTED a row that
        // changed since the transaction's own snapshot must still count as a conflict.
        let own_snapshot =
            txn.saved_snapshot.as_ref().filter(|_| txn.level() != IsolationLevel::ReadCommitted);
        let snapshot = own_snapshot.or(txn.snapshot.as_ref())?;
        (!snapshot.sees(*commit)).then_some(*deleted)
    }

    /// Returns the transaction that is committing a write to the row.
    pub(super) fn committing_writer(&self, table: &Rc<str>, row_id: i64) -> Option<TxnId> {
        let wrote_row = |txn: &Transaction| {
            txn.written_rows.iter().any(|it| it.row_id == row_id && it.table == *table)
        };
        let mut committing = self.committing.iter().map(|pending| pending.txn_id);
        committing.find(|txn_id| self.open.get(txn_id).is_some_and(wrote_row))
    }

    pub(super) fn create_savepoint(&mut self, txn_id: TxnId, name: &str) {
        let first_lock_sequence = self.locks.next_sequence();
        if let Some(txn) = self.open.get_mut(&txn_id) {
            txn.savepoints.push(Savepoint {
                name: name.into(),
                first_write_id: txn.next_write_id,
                first_lock_sequence,
            });
        }
    }

    /// ROLLBACK TO SAVEPOINT if `roll_back`, otherwise RELEASE SAVEPOINT.
    pub(super) fn release_or_roll_back_savepoint(
        &mut self,
        txn_id: TxnId,
        name: &str,
        roll_back: bool,
    ) -> SqlResult<()> {
        let Some(txn) = self.open.get_mut(&txn_id) else { return Ok(()) };
        let Some(position) = txn.savepoints.iter().rposition(|savepoint| savepoint.name == name)
        else {
            self.fail(txn_id);
            return Err(SqlError::new(
                SqlState::InvalidSavepointSpecification,
                format!("savepoint \"{name}\" does not exist"),
            ));
        };
        if !roll_back {
            txn.savepoints.truncate(position);
            return Ok(());
        }
        txn.savepoints.truncate(position + 1);
        txn.failed = false;
        let Savepoint { first_write_id, first_lock_sequence, .. } = txn.savepoints[position];
        txn.discard_writes_from(first_write_id);
        self.locks.release_since(txn_id, first_lock_sequence);
        Ok(())
    }

    /// Marks the transaction failed, and discards its writes and locks since the last savepoint.
    pub(super) fn fail(&mut self, txn_id: TxnId) {
        let Some(txn) = self.open.get_mut(&txn_id) else { return };
        txn.failed = true;
        let (write_id, lock_sequence) =
            txn.savepoints.last().map_or((0, 0), |it| (it.first_write_id, it.first_lock_sequence));
        txn.discard_writes_from(write_id);
        let is_unrecoverable = txn.savepoints.is_empty();
        self.locks.release_since(txn_id, lock_sequence);
        if is_unrecoverable {
            self.ssi.abort(txn_id);
        }
    }

    /// Removes a transaction and releases its locks. Shards discard its intents lazily.
    pub(super) fn abort(&mut self, txn_id: TxnId) {
        self.open.remove(&txn_id);
        self.txn_by_session.retain(|_, txn| *txn != txn_id);
        self.locks.release_since(txn_id, /* first_sequence */ 0);
        self.ssi.abort(txn_id);
    }

    pub(super) fn commit_read_only(&mut self, txn_id: TxnId) {
        self.ssi.commit(txn_id, self.last_commit);
        // SSI has recorded the commit, so `abort` only removes the transaction and its locks.
        self.abort(txn_id);
    }

    /// The commit point: assigns the commit sequence number and returns the commit requests. All
    /// participants must have prepared.
    pub(super) fn decide_commit(
        &mut self,
        txn_id: TxnId,
        shards: &[usize],
    ) -> Vec<(usize, ShardRequest)> {
        self.last_commit = self.last_commit.next();
        let commit = self.last_commit;
        self.committing.push(PendingCommit { txn_id, commit_seq: commit });
        let gc_watermark = self.gc_watermark();
        let request = |shard: &usize| {
            (*shard, ShardRequest::Commit { txn_id, commit_seq: commit, watermark: gc_watermark })
        };
        shards.iter().map(request).collect()
    }

    /// Completes a commit that all participants have acknowledged, and returns its deferred
    /// effects.
    pub(super) fn finish_commit(&mut self, txn_id: TxnId) -> Vec<DeferredEffects> {
        let position = self.committing.iter().position(|it| it.txn_id == txn_id);
        let commit = position.map(|position| self.committing.remove(position).commit_seq);
        if let Some(commit) = commit {
            let (out_conflict_commits, current_snapshot) =
                (self.ssi.out_conflict_commits(txn_id), self.current_snapshot());
            self.ssi.commit(txn_id, commit);
            // A waiting DEFERRABLE snapshot is unsafe if it misses this transaction but sees one
            // that must serialize after it (an out-conflict). It then starts over with a new one.
            for other in self.open.values_mut().filter(|it| it.awaited_writers.contains(&txn_id)) {
                if other.snapshot.as_ref().is_some_and(|snapshot| {
                    out_conflict_commits.iter().any(|seq| snapshot.sees(*seq))
                }) {
                    (other.snapshot, other.awaited_writers) =
                        (Some(current_snapshot.clone()), self.ssi.active_writers());
                }
            }
        }
        let txn = self.open.remove(&txn_id).unwrap_or_default();
        // After a commit, `abort` only releases the session and the locks.
        self.abort(txn_id);
        let horizon = self.gc_watermark().commit_horizon;
        self.recent_writes.retain(|_, (commit, _)| *commit > horizon);
        if let Some(commit) = commit.filter(|commit| *commit > horizon) {
            for WrittenRow { table, row_id, deleted, .. } in txn.written_rows {
                self.recent_writes.insert((table, row_id), (commit, deleted));
            }
        }
        txn.deferred_effects
    }

    /// The sessions whose transactions `transaction` waits for.
    #[must_use]
    pub fn blocking_sessions(&self, transaction: Option<TxnId>) -> Vec<u32> {
        let Some(txn_id) = transaction else { return Vec::new() };
        let blockers = self.locks.waits_for(txn_id);
        let others = self.txn_by_session.iter().filter(|(_, other)| blockers.contains(other));
        others.map(|(session, _)| *session).collect()
    }

    /// Aborts all transactions except those that ran PREPARE TRANSACTION or whose commit is
    /// decided. Later IDs exceed `min_txn_id`.
    pub fn recover_from_crash(&mut self, min_txn_id: TxnId) {
        let decided = |txn_id: &TxnId| self.committing.iter().any(|it| it.txn_id == *txn_id);
        let aborted =
            self.open.iter().filter(|(txn_id, it)| it.prepared_name.is_none() && !decided(txn_id));
        let aborted: Vec<TxnId> = aborted.map(|(txn_id, _)| *txn_id).collect();
        aborted.into_iter().for_each(|txn_id| self.abort(txn_id));
        self.last_txn_id = self.last_txn_id.max(min_txn_id);
    }

    pub fn abort_session(&mut self, session: u32) {
        if let Some(txn_id) = self.txn_by_session.get(&session).copied() {
            self.abort(txn_id);
        }
    }

    pub fn fail_session(&mut self, session: u32) {
        if let Some(txn_id) = self.txn_by_session.get(&session).copied() {
            self.fail(txn_id);
        }
    }
}
