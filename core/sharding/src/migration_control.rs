//! Tracks which migrations an operator has paused or cancelled, and their rate limit.
//!
//! The controller publishes each of these commands as a configuration, so even a node that was down
//! learns of it. Ordinarily a configuration takes effect when a group *adopts* it through its log,
//! in the order of the epochs. These commands cannot wait for that, so a server records them here
//! as soon as it has polled them.
//!
//! For example, epoch 4 moves s0 from g1 to g2, and epoch 5 pauses that migration. g2 cannot adopt
//! epoch 5 until s0 has arrived, and by then nothing would be left to pause.
//!
//! A cancellation applies to one migration. A pause applies to the shard, including its later
//! migrations, until it is resumed, a migration of it is cancelled, or it is merged away.

use super::configuration::{ConfigChange, Configuration, MigrationId, ShardId};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};

/// The operator's instructions that result from the configurations seen so far.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
pub struct MigrationControl {
    paused: BTreeSet<ShardId>,
    cancel_requests: BTreeSet<MigrationId>,
    /// Bytes per second.
    pub rate_limit: Option<u64>,
}

/// The latest configuration that changed the shard's owner.
#[must_use]
pub fn last_move(history: &[Rc<Configuration>], shard: ShardId) -> Option<&Rc<Configuration>> {
    let changes = |pair: &&[Rc<Configuration>]| pair[0].owner(shard) != pair[1].owner(shard);
    history.windows(2).rev().find(changes).map(|pair| &pair[1])
}

impl MigrationControl {
    /// Applies the command, if any, that `next` publishes. `move_epoch` is the epoch of a shard's
    /// last ownership change before `next`, which identifies the migration to cancel.
    pub fn apply(&mut self, next: &Configuration, move_epoch: impl FnOnce(ShardId) -> Option<u32>) {
        match next.reason {
            ConfigChange::Pause(shard) => {
                self.paused.insert(shard);
            }
            ConfigChange::Resume(shard) => {
                self.paused.remove(&shard);
            }
            ConfigChange::Throttle(limit) => self.rate_limit = limit,
            ConfigChange::Cancel(shard, _) => {
                if let Some(epoch) = move_epoch(shard) {
                    self.cancel_requests.insert(MigrationId { shard, epoch });
                }
                self.paused.remove(&shard);
            }
            // Nobody can resume an absorbed shard, so a pause would block its migration forever.
            ConfigChange::Merge { absorbed, .. } => {
                self.paused.remove(&absorbed);
            }
            _ => {}
        }
    }

    /// Forgets the cancellations of the migrations up to `epoch`, which must all have ended.
    pub fn forget_until(&mut self, epoch: u32) {
        self.cancel_requests.retain(|migration| migration.epoch > epoch);
    }

    #[must_use]
    pub fn is_paused(&self, shard: ShardId) -> bool {
        self.paused.contains(&shard)
    }

    #[must_use]
    pub fn is_cancel_requested(&self, shard: ShardId, epoch: u32) -> bool {
        self.cancel_requests.contains(&MigrationId { shard, epoch })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_raft::host::GroupId;

    #[test]
    fn merge_clears_pause_of_absorbed_shard_only() {
        let mut control = MigrationControl::default();
        let next = |reason| {
            let (owners, groups) = (Rc::new([Some(GroupId(1)), None]), Rc::default());
            Configuration {
                epoch: 2,
                reason,
                owners,
                groups,
                regions: None,
                topology: crate::topology::Topology::default(),
            }
        };
        let (left, absorbed) = (ShardId(0), ShardId(1));
        for shard in [left, absorbed] {
            control.apply(&next(ConfigChange::Pause(shard)), /* move_epoch */ |_| None);
        }
        control
            .apply(&next(ConfigChange::Merge { left, absorbed }), /* move_epoch */ |_| None);
        assert!(control.is_paused(left) && !control.is_paused(absorbed));
    }
}
