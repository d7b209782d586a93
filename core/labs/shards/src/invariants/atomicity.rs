//! Atomicity checker for two-key transactions. Tracks locks independently of splits and migrations.
//!
//! As in Percolator, a transaction locks a primary and a secondary key. Once the primary commits,
//! the secondary must commit at the same timestamp before any request or snapshot observes that
//! key. A secondary that nobody observes must at least still be locked when the run ends. The
//! history and snapshot checkers cover other read anomalies.
//!
//! The secondary's write exists only in its lock until it commits. If a wiped disk or a split loses
//! that lock, no event says so, and the primary may still commit and be acknowledged. The checker
//! therefore notes which locks are missing from the disks, and looks again when their primary commits.
//!
//! A client learns only the version of the primary. The secondary's write therefore counts as
//! acknowledged once it has committed and the primary has been acknowledged, in either order.
//!
//! A write that is lost with its lock never gets a version. Its place in the key's history is known
//! nonetheless: it directly follows the version that was stored when the key was locked. For example,
//! if x is locked at version 4, a read of version 4 misses the lost write, but a read of a later
//! version does not, even if that version was written before the transaction was acknowledged.

use crate::app::{ApplyResult, KvOutput};
use crate::data::{MvccTimestamp, TxnLock, TxnStatus};
use crate::store::TxnStepResult;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_runtime::client::Outcome;
use shardlab_runtime::lab::EventMeta;
use shardlab_runtime::metric::{ImplicitAck, ReplicaLedger};
use shardlab_storage::{Item, Key, Version};

/// The commit of a transaction's primary key, which decides the outcome.
#[derive(Clone, Copy, Debug)]
struct PrimaryCommit {
    timestamp: MvccTimestamp,
    version: Version,
    /// The sequence number of the trace event.
    seq: u32,
}

/// A lock on a secondary key that has been neither committed nor rolled back.
#[derive(Clone, Debug)]
struct Secondary {
    lock: Rc<TxnLock>,
    /// The key's version when it was locked, which the write is to replace.
    replaced_version: Version,
    commit: Option<PrimaryCommit>,
    /// The client has been told that the transaction committed.
    is_acknowledged: bool,
    /// No disk had the lock when the disks were last examined.
    is_missing: bool,
    /// The write has been added to `lost_writes`.
    is_lost: bool,
    /// A former owner has committed the key, so requests may see the write although it is locked.
    is_visible: bool,
}

/// A secondary key that has committed.
#[derive(Clone, Debug)]
struct CommittedSecondary {
    secondary: Secondary,
    write: ImplicitAck,
}

#[derive(Clone, Debug, Default)]
pub(super) struct AtomicityChecker {
    secondaries: Vec<Secondary>,
    /// Committed secondaries, until they are acknowledged and the monitor takes them.
    committed: Vec<CommittedSecondary>,
    /// Committed writes that were lost, until they are acknowledged and the monitor takes them.
    lost_writes: Vec<Secondary>,
    /// The first violation's message, and the trace sequence numbers of the commit and of the event
    /// that exposed it.
    pub(super) violation: Option<(Rc<str>, [u32; 2])>,
}

impl AtomicityChecker {
    pub(super) fn on_applied(
        &mut self,
        result: &ApplyResult,
        meta: EventMeta,
        ledger: &ReplicaLedger,
    ) {
        let seq = meta.seq;
        match result {
            ApplyResult::Service(KvOutput::TxnStep(step)) => {
                self.on_step(step, seq, meta.at, ledger);
            }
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

    /// Records that a former owner has committed `step`'s key. The secondary remains pending,
    /// because only the commit of the present owner lasts.
    pub(super) fn on_redundant_commit(&mut self, step: &TxnStepResult) {
        for secondary in &mut self.secondaries {
            secondary.is_visible |= step.lock.as_ref() == Some(&secondary.lock);
        }
    }

    /// The number of secondaries that are still locked although their primary has committed.
    pub(super) fn unresolved_secondary_count(&self) -> usize {
        self.secondaries.iter().filter(|secondary| secondary.commit.is_some()).count()
    }

    pub(super) fn has_locked_secondary(&self) -> bool {
        !self.secondaries.is_empty()
    }

    /// Whether a primary has committed since the lock on its secondary was found to be missing.
    pub(super) fn has_doubtful_commit(&self) -> bool {
        self.secondaries.iter().any(|secondary| {
            secondary.is_missing && secondary.commit.is_some() && !secondary.is_lost
        })
    }

    /// Records that a client was told of the write of `item`, which may be a primary key.
    pub(super) fn on_acknowledged(&mut self, item: &Item) {
        let committed = self.committed.iter_mut().map(|committed| &mut committed.secondary);
        for secondary in self.secondaries.iter_mut().chain(&mut self.lost_writes).chain(committed) {
            secondary.is_acknowledged |= secondary.lock.primary == item.key
                && secondary.commit.is_some_and(|commit| commit.version == item.version);
        }
    }

    /// The locks that hold a write which has been acknowledged but not yet committed.
    pub(super) fn acknowledged_locks(&self) -> impl Iterator<Item = &Rc<TxnLock>> {
        let acknowledged = self.secondaries.iter().filter(|secondary| secondary.is_acknowledged);
        acknowledged.map(|secondary| &secondary.lock)
    }

    /// Removes and returns the write of a committed secondary whose transaction has been
    /// acknowledged. One event concerns one transaction, so there is at most one such write.
    pub(super) fn take_acknowledged_write(&mut self) -> Option<ImplicitAck> {
        let index =
            self.committed.iter().position(|committed| committed.secondary.is_acknowledged)?;
        Some(self.committed.remove(index).write)
    }

    /// Removes and returns the lost writes whose transactions have been acknowledged. Each has the
    /// lowest version that its commit could have given it.
    pub(super) fn take_lost_writes(&mut self) -> Vec<Item> {
        let acknowledged = self.lost_writes.extract_if(.., |secondary| secondary.is_acknowledged);
        let lost_write = |secondary: Secondary| Item {
            key: secondary.lock.key.clone(),
            version: Version(secondary.replaced_version.0 + 1),
            value: secondary.lock.value.clone(),
        };
        acknowledged.map(lost_write).collect()
    }

    /// Reports a violation if a primary has committed, but the write of its secondary, whether
    /// pending or committed, is nowhere to be found according to `is_stored`.
    pub(super) fn check_pending_writes(&mut self, is_stored: impl Fn(&TxnLock) -> bool) {
        for secondary in &mut self.secondaries {
            secondary.is_missing = !is_stored(&secondary.lock);
            if let Some(commit) = secondary.commit
                && secondary.is_missing
                && !secondary.is_lost
            {
                secondary.is_lost = true;
                let (key, primary) = (secondary.lock.key.text(), secondary.lock.primary.text());
                let message = format!(
                    "{primary} and {key} were committed together, but the lock that held the write \
                     of {key} is lost"
                );
                self.violation.get_or_insert((message.into(), [commit.seq, commit.seq]));
                self.lost_writes.push(secondary.clone());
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
        let hidden = self.secondaries.iter().filter(|secondary| !secondary.is_visible);
        for Secondary { lock, commit, .. } in hidden {
            if let Some(commit) =
                commit.filter(|commit| should_include_write(&lock.key, commit.timestamp))
            {
                let (key, primary) = (lock.key.text(), lock.primary.text());
                let message = format!(
                    "{primary} and {key} were committed together, and {description} the write of {key}"
                );
                self.violation.get_or_insert((message.into(), [commit.seq, seq]));
            }
        }
    }

    /// Checks one applied step of the commit protocol. `step.lock` is the lock that it acquired or
    /// released, if any.
    fn on_step(&mut self, step: &TxnStepResult, seq: u32, now: Time, ledger: &ReplicaLedger) {
        let (txn_id, key) = ((step.request.client, step.request.op), &step.request.operation.key);
        let secondary_index =
            self.secondaries.iter().position(|secondary| secondary.lock.txn_id == txn_id);
        let is_atomic = match (step.status, &step.lock, secondary_index) {
            (TxnStatus::Locked(_), Some(lock), _) if !lock.is_primary() => {
                return self.secondaries.push(Secondary {
                    lock: lock.clone(),
                    replaced_version: ledger.highest_stored_version(&lock.key),
                    commit: None,
                    is_acknowledged: false,
                    is_missing: false,
                    is_lost: false,
                    is_visible: false,
                });
            }
            // A former and a present owner may both commit the primary, but only at one timestamp.
            (TxnStatus::Committed(timestamp, version), Some(lock), Some(index))
                if lock.is_primary() =>
            {
                let commit = PrimaryCommit { timestamp, version, seq };
                self.secondaries[index]
                    .commit
                    .replace(commit)
                    .is_none_or(|first| first.timestamp == timestamp)
            }
            // The secondary must commit after the primary, with the same timestamp.
            (TxnStatus::Committed(commit_ts, _), Some(_), Some(index)) => {
                let secondary = self.secondaries.remove(index);
                let primary_ts = secondary.commit.map(|commit| commit.timestamp);
                if let Some((item, _)) = step.written() {
                    let write = ImplicitAck { item, written_at: now };
                    self.committed.push(CommittedSecondary { secondary, write });
                }
                primary_ts == Some(commit_ts)
            }
            // A key committed while no secondary was locked.
            (TxnStatus::Committed(..), Some(_), None) => false,
            // The secondary was unlocked without being written: it was rolled back, or its status
            // record was discarded (`Forgotten`). That loses a write if the primary has committed.
            (TxnStatus::RolledBack | TxnStatus::Forgotten, _, Some(index))
                if self.secondaries[index].lock.key == *key =>
            {
                if self.secondaries[index].commit.is_some() && !self.secondaries[index].is_lost {
                    self.secondaries[index].is_visible = false;
                    self.lost_writes.push(self.secondaries[index].clone());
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
