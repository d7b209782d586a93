//! Counters for two-key transactions ("pairs") and their locks.
//!
//! A pair commits when the lock on its primary key does. A lock is *resolved* when a leader, rather
//! than the client, rolls it forward or back.

use crate::app::{ApplyResult, KvOutput};
use crate::configuration::ConfigChange;
use crate::data::{TxnLock, TxnStatus};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::Number;

const METRIC_NAMES: [&str; 6] = [
    "committed-pairs",
    "lock-conflicts",
    "locks-rolled-forward",
    "locks-rolled-back",
    // Locks handed to a new shard by a split.
    "locks-split",
    // Locks handed to another Raft group by a migration.
    "locks-moved",
];

#[derive(Clone, Debug, Default)]
pub struct LockMetrics {
    /// Locks neither committed nor rolled back.
    pub outstanding: Vec<Rc<TxnLock>>,
    pub acquired: u64,
    counts: [u64; METRIC_NAMES.len()],
}

impl LockMetrics {
    #[must_use]
    pub fn committed(&self) -> u64 {
        let [committed_pairs, ..] = self.counts;
        committed_pairs
    }

    pub(super) fn record(&mut self, result: &ApplyResult) {
        let [committed, conflicts, rolled_forward, rolled_back, split, moved] = &mut self.counts;
        match result {
            ApplyResult::Service(KvOutput::TxnStep(step)) => {
                // `step.lock` is the lock that this step acquired or released, if any.
                let Some(lock) = &step.lock else { return };
                self.outstanding.retain(|other| other != lock);
                match step.status {
                    TxnStatus::Locked(_) => {
                        self.outstanding.push(lock.clone());
                        self.acquired += 1;
                    }
                    TxnStatus::Committed(..) if lock.is_primary() => *committed += 1,
                    TxnStatus::Committed(..) => {
                        *rolled_forward += u64::from(step.is_resolved_by_leader());
                    }
                    // `Forgotten` means that the transaction's record was dropped, so a lock that
                    // it still held can never commit.
                    TxnStatus::RolledBack | TxnStatus::Forgotten => *rolled_back += 1,
                }
            }
            // A request was blocked by an existing lock.
            ApplyResult::Service(KvOutput::BlockedByLock(_)) => *conflicts += 1,
            // A group adopted a new shard configuration. A split hands locks to the new shard.
            // Only the group that `started` serving that shard counts them.
            ApplyResult::Adopted(transition) => {
                if let ConfigChange::Split { right: new, .. } = transition.configuration.reason
                    && transition.started.contains(&new)
                {
                    let in_right_half =
                        |lock: &&Rc<TxnLock>| transition.configuration.shard(&lock.key) == new;
                    *split += self.outstanding.iter().filter(in_right_half).count() as u64;
                }
            }
            // A migrated shard arrived at its target group, along with its locks.
            ApplyResult::Installed(installed) => *moved += installed.data.locks().len() as u64,
            _ => {}
        }
    }

    /// Sums a counter over clusters; `None` if none ever held a lock.
    pub(super) fn metric(name: &str, clusters: &mut dyn Iterator<Item = &Self>) -> Option<Number> {
        let index = METRIC_NAMES.iter().position(|it| *it == name)?;
        let counts = clusters.filter(|it| it.acquired > 0).map(|it| it.counts[index]);
        counts.reduce(|sum, count| sum + count).map(Number::count)
    }
}
