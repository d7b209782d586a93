//! Checks that a row lock keeps other writers out until its holder commits.
//!
//! Most results are checked by replaying their transactions on a single node (`results`). A
//! transaction that overlaps another commit cannot be replayed, and that is exactly when an update
//! can be lost. But at every isolation level, UPDATE, DELETE and SELECT FOR UPDATE lock their rows
//! until the transaction ends. This checker therefore keeps its own list of the locks that shards
//! have granted. A lock is *broken* if another transaction commits a write to its row. It is a
//! violation if the holder of a broken lock commits after that write.
//!
//! For example, Bob increments a row, and the shard then moves and forgets his lock. Cy locks the
//! row too, and commits. That is harmless if Bob aborts, or rolls back to a savepoint before the
//! increment. If he commits instead, he erases Cy's update.
//!
//! A write breaks a lock only if the writer has itself locked the row in a conflicting mode. Other
//! writes are legal: FOR KEY SHARE admits updates that leave the key alone, and a write that needs
//! no lock on its shard, such as an insert, is not ordered by that shard's locks.

use super::Violations;
use super::commits::CommitChecker;
use crate::system::service::AppliedCall;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::shard::{Change, RowLock};
use shardlab_sql::txn::{SeqSet, Timestamp, TxnId};

/// The row locks of one transaction on one shard.
#[derive(Clone, Debug, Default)]
struct HeldLocks {
    /// By row ID, oldest first. Rows of different tables may share an ID.
    by_row: BTreeMap<i64, Vec<RowLock>>,
    /// The statements that savepoints had undone at the last call. The locks are only scanned when
    /// this changes.
    rolled_back: SeqSet,
}

impl HeldLocks {
    fn on_row(&self, table: &str, row_id: i64) -> impl Iterator<Item = &RowLock> {
        self.by_row.get(&row_id).into_iter().flatten().filter(move |lock| *lock.table == *table)
    }

    fn grant(&mut self, lock: &RowLock) {
        if !self.on_row(&lock.table, lock.row_id).any(|held| held.mode >= lock.mode) {
            self.by_row.entry(lock.row_id).or_default().push(lock.clone());
        }
    }

    fn roll_back(&mut self, rolled_back: &SeqSet) {
        if self.rolled_back != *rolled_back {
            self.rolled_back = rolled_back.clone();
            for locks in self.by_row.values_mut() {
                locks.retain(|lock| !rolled_back.contains(lock.seq));
            }
        }
    }

    /// The oldest of these locks that should have kept `writer` from making `change`.
    fn conflict(&self, writer: &Self, change: &Change) -> Option<RowLock> {
        let mode = writer.on_row(&change.table, change.row_id).map(|lock| lock.mode).max()?;
        let mut locks = self.on_row(&change.table, change.row_id);
        locks.find(|lock| lock.mode.conflicts_with(mode)).cloned()
    }
}

/// A lock in spite of which another transaction committed a write.
#[derive(Clone, Debug)]
struct BrokenLock {
    lock: RowLock,
    shard: usize,
    writer: TxnId,
    written_at: Timestamp,
    /// The trace event of the writer's commit.
    event: u32,
}

/// The locks that open transactions hold, and those that a shard has failed to enforce.
#[derive(Clone, Debug, Default)]
pub(super) struct RowLockChecker {
    /// By shard and transaction.
    held: BTreeMap<(usize, TxnId), Rc<HeldLocks>>,
    /// By holder.
    broken: BTreeMap<TxnId, Vec<BrokenLock>>,
}

impl RowLockChecker {
    /// Updates the caller's locks. If the call commits, compares its changes with the locks of all
    /// other transactions on the shard. `event` is the call's trace event.
    pub(super) fn on_applied(&mut self, event: u32, applied: &AppliedCall) {
        let AppliedCall { call, effects, .. } = applied;
        let (txn, shard) = (call.context.txn.id, call.shard.index());
        let rolled_back = &call.context.rolled_back;
        if let Some(broken_locks) = self.broken.get_mut(&txn) {
            // A command that is executed again, because its log entry was lost, reads the row anew.
            broken_locks.retain(|broken| {
                let is_repeated = broken.shard == shard && effects.locks.contains(&broken.lock);
                !is_repeated && !rolled_back.contains(broken.lock.seq)
            });
        }
        if effects.locks.is_empty() && !self.held.contains_key(&(shard, txn)) {
            return;
        }
        let mut own = self.held.remove(&(shard, txn)).unwrap_or_default();
        let locks = Rc::make_mut(&mut own);
        locks.roll_back(rolled_back);
        for lock in &effects.locks {
            locks.grant(lock);
        }
        if effects.ended.is_none() {
            self.held.insert((shard, txn), own);
            return;
        }
        for ((_, holder), held) in self.held.range((shard, TxnId::ZERO)..=(shard, TxnId::MAX)) {
            for change in &effects.changes {
                let Some(lock) = held.conflict(&own, change) else { continue };
                let written_at = change.timestamp;
                let broken = BrokenLock { lock, shard, writer: txn, written_at, event };
                self.broken.entry(*holder).or_default().push(broken);
            }
        }
    }

    /// Forgets the transactions that are over, except the first violation on each table.
    pub(super) fn expire(&mut self, is_over: &impl Fn(TxnId) -> bool, commits: &CommitChecker) {
        self.held.retain(|(_, holder), _| !is_over(*holder));
        let mut tables = BTreeSet::new();
        self.broken.retain(|holder, locks| {
            let committed_at = commits.commit_timestamp(*holder).unwrap_or(Timestamp::ZERO);
            let mut violated = locks.iter().filter(|broken| broken.written_at < committed_at);
            !is_over(*holder)
                || violated.any(|broken| tables.insert(String::from(&*broken.lock.table)))
        });
    }

    /// The transactions whose records `check` may need.
    pub(super) fn needed_txns(&self) -> impl Iterator<Item = TxnId> {
        self.broken.keys().copied().chain(self.held.keys().map(|(_, holder)| *holder))
    }

    /// Reports each transaction that committed after one of its locks was broken. The outcome comes
    /// from `commits`, because a shard that holds only locks may never learn it. One of the two
    /// transactions may have erased the other's update, so the table of every such lock joins
    /// `damaged_tables`.
    pub(super) fn check(
        &self,
        commits: &CommitChecker,
        violations: &mut Violations,
        damaged_tables: &mut BTreeSet<String>,
    ) {
        for (holder, broken_locks) in &self.broken {
            let Some(committed_at) = commits.commit_timestamp(*holder) else { continue };
            let violated = || broken_locks.iter().filter(|broken| broken.written_at < committed_at);
            damaged_tables.extend(violated().map(|broken| String::from(&*broken.lock.table)));
            if let Some(BrokenLock { lock, shard, writer, event, .. }) = violated().next() {
                let RowLock { table, row_id, .. } = lock;
                let description = format!(
                    "transaction {holder} committed although s{shard} let transaction {writer} \
                     write row {row_id} of {table}, which it had locked"
                );
                violations.record(Some(*event), Err(description));
            }
        }
    }
}
