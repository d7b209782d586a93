//! Lock and transaction counters.

use crate::app::ApplyResult;
use crate::configuration::ConfigChange;
use crate::data::{TxnLock, TxnStatus};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::Number;

const METRIC_NAMES: [&str; 6] =
    ["committed-pairs", "lock-conflicts", "locks-rolled-forward", "locks-rolled-back", "locks-split", "locks-moved"];

#[derive(Clone, Debug, Default)]
pub struct LockMetrics {
    /// Locks neither committed nor rolled back.
    pub open: Vec<Rc<TxnLock>>,
    pub acquired: u64,
    counts: [u64; METRIC_NAMES.len()],
}

impl LockMetrics {
    #[must_use]
    pub fn committed(&self) -> u64 {
        self.counts[0]
    }

    pub(super) fn record(&mut self, result: &ApplyResult) {
        let [committed, conflicts, forward, back, split, moved] = &mut self.counts;
        match result {
            ApplyResult::TxnStep(it) => {
                let Some(lock) = &it.lock else { return };
                self.open.retain(|other| other != lock);
                match it.status {
                    TxnStatus::Locked(_) => {
                        self.open.push(lock.clone());
                        self.acquired += 1;
                    }
                    TxnStatus::Committed(..) if lock.is_primary() => *committed += 1,
                    TxnStatus::Committed(..) => *forward += u64::from(it.is_resolution()),
                    TxnStatus::RolledBack | TxnStatus::Forgotten => *back += 1,
                }
            }
            ApplyResult::Locked(_) => *conflicts += 1,
            ApplyResult::Adopted(it) => {
                if let ConfigChange::Split(_, new, _) = it.configuration.reason
                    && it.started.contains(&new)
                {
                    let in_right_half =
                        |lock: &&Rc<TxnLock>| it.configuration.shard(&lock.key) == new;
                    *split += self.open.iter().filter(in_right_half).count() as u64;
                }
            }
            ApplyResult::Installed(it) => *moved += it.data.locks().len() as u64,
            _ => {}
        }
    }

    /// Sums a counter over clusters; `None` if none ever held a lock.
    pub(super) fn metric(name: &str, clusters: &mut dyn Iterator<Item = &Self>) -> Option<Number> {
        let at = METRIC_NAMES.iter().position(|it| *it == name)?;
        let counts = clusters.filter(|it| it.acquired > 0).map(|it| it.counts[at]);
        counts.reduce(|sum, one| sum + one).map(Number::count)
    }
}
