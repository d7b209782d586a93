//! Pause, cancellation and throttling state of migrations.
//!
//! These commands are published as cluster configurations, numbered by epoch, so even a node that
//! was down learns them. They take effect once known, whether or not the node's Raft group has
//! switched to that configuration.

use super::configuration::{ConfigChange, Configuration, ShardId};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;

#[derive(Clone, Debug, Default)]
pub struct MigrationControl {
    paused: BTreeMap<ShardId, ()>,
    /// Cancellation requests, keyed by shard and the epoch at which its migration began.
    cancel_requests: BTreeMap<(ShardId, u32), ()>,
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
            ConfigChange::Pause(shard) => drop(self.paused.insert(shard, ())),
            ConfigChange::Resume(shard) => drop(self.paused.remove(&shard)),
            ConfigChange::Throttle(limit) => self.rate_limit = limit,
            ConfigChange::Cancel(shard, _) => {
                if let Some(epoch) = move_epoch(shard) {
                    self.cancel_requests.insert((shard, epoch), ());
                }
                self.paused.remove(&shard);
            }
            // Nobody can resume an absorbed shard, so a pause would block its migration forever.
            ConfigChange::Merge { absorbed, .. } => drop(self.paused.remove(&absorbed)),
            _ => {}
        }
    }

    #[must_use]
    pub fn is_paused(&self, shard: ShardId) -> bool {
        self.paused.contains_key(&shard)
    }

    #[must_use]
    pub fn is_cancel_requested(&self, shard: ShardId, epoch: u32) -> bool {
        self.cancel_requests.contains_key(&(shard, epoch))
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
