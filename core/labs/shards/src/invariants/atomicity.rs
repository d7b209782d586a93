//! Atomicity checker for two-key transactions. Tracks locks independently of splits and migrations.
//!
//! As in Percolator, a transaction locks a primary and a secondary key. Once the primary commits,
//! the secondary must commit at the same timestamp before any request or snapshot observes that
//! key. A secondary that nobody observes must at least still be locked when the run ends. The
//! history and snapshot checkers cover other read anomalies.

use crate::app::{ApplyResult, KvOutput};
use crate::data::{MvccTimestamp, TxnLock, TxnStatus};
use crate::store::TxnStepResult;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_runtime::client::Outcome;
use shardlab_storage::Key;

/// A primary's commit timestamp, and the sequence number of the trace event that committed it.
type PrimaryCommit = (MvccTimestamp, u32);

#[derive(Clone, Debug, Default)]
pub(super) struct AtomicityChecker {
    /// Each lock held on a secondary key, with its primary's commit once that has happened.
    secondaries: Vec<(Rc<TxnLock>, Option<PrimaryCommit>)>,
    /// Locks that were lost after their primary had committed, until the monitor takes them.
    pub(super) lost_writes: Vec<Rc<TxnLock>>,
    /// The first violation's message, and the trace sequence numbers of the commit and of the event
    /// that exposed it.
    pub(super) violation: Option<(Rc<str>, [u32; 2])>,
}

impl AtomicityChecker {
    pub(super) fn on_applied(&mut self, result: &ApplyResult, seq: u32) {
        match result {
            ApplyResult::Service(KvOutput::TxnStep(step)) => self.on_step(step, seq),
            ApplyResult::Service(KvOutput::SnapshotRead(read)) => {
                self.check_missed_write(
                    &|key, commit_ts| commit_ts <= read.read_ts && read.covers(key),
                    "a snapshot read missed",
                    seq,
                );
            }
            ApplyResult::Service(KvOutput::Executed {
                is_duplicate: false,
                outcome: Outcome::Found(item) | Outcome::Written(item),
                ..
            }) => self.check_missed_write(&|key, _| *key == item.key, "a request missed", seq),
            _ => {}
        }
    }

    /// The number of secondaries that are still locked although their primary has committed.
    pub(super) fn unresolved_secondary_count(&self) -> usize {
        self.secondaries.iter().filter(|(_, commit)| commit.is_some()).count()
    }

    /// Reports a violation if a primary has committed, but the write of its secondary, whether
    /// pending or committed, is nowhere to be found according to `is_stored`.
    pub(super) fn check_pending_writes(&mut self, is_stored: impl Fn(&TxnLock) -> bool) {
        for (lock, commit) in &self.secondaries {
            if let Some((_, commit_seq)) = commit.filter(|_| !is_stored(lock)) {
                let (key, primary) = (lock.key.text(), lock.primary.text());
                let message = format!(
                    "{primary} and {key} were committed together, but the lock that held the write \
                     of {key} is lost"
                );
                self.violation.get_or_insert((message.into(), [commit_seq, commit_seq]));
                self.lost_writes.push(lock.clone());
            }
        }
    }

    /// Reports a violation if a secondary is still locked although its primary has committed, and
    /// `should_include_write` holds for its key and commit timestamp. `description` is the subject and verb
    /// that precede "the write of `key`" in the message.
    fn check_missed_write(
        &mut self,
        should_include_write: &dyn Fn(&Key, MvccTimestamp) -> bool,
        description: &str,
        seq: u32,
    ) {
        for (lock, commit) in &self.secondaries {
            if let Some((_, commit_seq)) =
                commit.filter(|(commit_ts, _)| should_include_write(&lock.key, *commit_ts))
            {
                let (key, primary) = (lock.key.text(), lock.primary.text());
                let message = format!(
                    "{primary} and {key} were committed together, and {description} the write of {key}"
                );
                self.violation.get_or_insert((message.into(), [commit_seq, seq]));
            }
        }
    }

    /// Checks one applied step of the commit protocol. `step.lock` is the lock that it acquired or
    /// released, if any.
    fn on_step(&mut self, step: &TxnStepResult, seq: u32) {
        let (txn_id, key) = ((step.request.client, step.request.op), &step.request.operation.key);
        let secondary_index = self.secondaries.iter().position(|(lock, _)| lock.txn_id == txn_id);
        let is_atomic = match (step.status, &step.lock, secondary_index) {
            (TxnStatus::Locked(_), Some(lock), _) if !lock.is_primary() => {
                return self.secondaries.push((lock.clone(), None));
            }
            // The primary may commit only once.
            (TxnStatus::Committed(commit_ts, _), Some(lock), Some(index)) if lock.is_primary() => {
                self.secondaries[index].1.replace((commit_ts, seq)).is_none()
            }
            // The secondary must commit after the primary, with the same timestamp.
            (TxnStatus::Committed(commit_ts, _), Some(_), Some(index)) => self
                .secondaries
                .remove(index)
                .1
                .is_some_and(|(primary_ts, _)| primary_ts == commit_ts),
            // A key committed while no secondary was locked.
            (TxnStatus::Committed(..), Some(_), None) => false,
            // The secondary was unlocked without being written: it was rolled back, or its status
            // record was discarded (`Forgotten`). That loses a write if the primary has committed.
            (TxnStatus::RolledBack | TxnStatus::Forgotten, _, Some(index))
                if self.secondaries[index].0.key == *key =>
            {
                if self.secondaries[index].1.is_some() {
                    self.lost_writes.push(self.secondaries[index].0.clone());
                    self.check_missed_write(
                        &|secondary, _| secondary == key,
                        "the owning group lost",
                        seq,
                    );
                }
                self.secondaries.remove(index);
                true
            }
            _ => true,
        };
        if !is_atomic {
            let message =
                format!("{} was committed without the other key of its transaction", key.text());
            self.violation.get_or_insert((message.into(), [seq, seq]));
        }
    }
}
