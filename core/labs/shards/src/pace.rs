//! Pause, cancellation and throttling state of migrations.
//!
//! These commands are published as configurations, so even a node that was down learns them. They
//! take effect once known, whether or not a group has adopted that epoch.

use super::configuration::{Configuration, Reason, ShardId};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;

#[derive(Clone, Debug, Default)]
pub struct Pace {
    paused: BTreeMap<ShardId, ()>,
    /// Keyed by shard and the epoch of the cancelled migration.
    cancelled: BTreeMap<(ShardId, u32), ()>,
    /// Bytes per second.
    pub limit: Option<u64>,
}

/// The latest configuration that changed the shard's owner.
#[must_use]
pub fn last_move(known: &[Rc<Configuration>], shard: ShardId) -> Option<&Rc<Configuration>> {
    let changes = |pair: &&[Rc<Configuration>]| pair[0].owner(shard) != pair[1].owner(shard);
    known.windows(2).rev().find(changes).map(|pair| &pair[1])
}

impl Pace {
    /// `move_epoch` gives the epoch of a shard's previous ownership change.
    pub fn learn(&mut self, next: &Configuration, ordered: impl FnOnce(ShardId) -> Option<u32>) {
        match next.reason {
            Reason::Pause(shard) => drop(self.paused.insert(shard, ())),
            Reason::Resume(shard) => drop(self.paused.remove(&shard)),
            Reason::Throttle(limit) => self.limit = limit,
            Reason::Cancel(shard, _) => {
                if let Some(number) = ordered(shard) {
                    self.cancelled.insert((shard, number), ());
                }
                self.paused.remove(&shard);
            }
            // A merged-away region cannot be resumed, so its migration would block forever.
            Reason::Merge(_, gone) => drop(self.paused.remove(&gone)),
            _ => {}
        }
    }

    #[must_use]
    pub fn is_paused(&self, shard: ShardId) -> bool {
        self.paused.contains_key(&shard)
    }

    #[must_use]
    pub fn is_cancelled(&self, shard: ShardId, number: u32) -> bool {
        self.cancelled.contains_key(&(shard, number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_raft::host::GroupId;

    #[test]
    fn a_region_that_was_joined_stands_still_no_more() {
        let mut pace = Pace::default();
        let next = |reason| {
            let (owners, groups) = (Rc::new([Some(GroupId(1)), None]), Rc::default());
            Configuration {
                number: 2,
                reason,
                owners,
                groups,
                regions: None,
                estate: crate::estate::Estate::default(),
            }
        };
        let (left, gone) = (ShardId(0), ShardId(1));
        for shard in [left, gone] {
            pace.learn(&next(Reason::Pause(shard)), |_| None);
        }
        pace.learn(&next(Reason::Merge(left, gone)), |_| None);
        assert!(pace.is_paused(left) && !pace.is_paused(gone));
    }
}
