//! Replicated state changes for cancelled migrations.
//!
//! A migration is identified by its shard and the epoch of the configuration that reassigns it.
//! The target group aborts it as incoming and the source group as outgoing, each either before or
//! after adopting that configuration.
//!
//! A group *awaits* a shard that it owns but has not received. It is *settled* when none of its
//! shards is incomplete, so that it can adopt the next configuration.

use super::{GroupStore, LocalShard, ShardPhase};
use crate::configuration::ShardId;

impl GroupStore {
    #[must_use]
    pub fn has_aborted_incoming(&self, shard: ShardId, epoch: u32) -> bool {
        self.aborted_incoming.contains_key(&(shard, epoch))
    }

    #[must_use]
    pub fn is_migration_aborted(&self, shard: ShardId, epoch: u32) -> bool {
        self.aborted_outgoing.contains_key(&(shard, epoch))
            || self.has_aborted_incoming(shard, epoch)
    }

    /// Discards an incoming migration. Returns false, changing nothing, if the group is past
    /// waiting for the shard or has already aborted the migration.
    pub fn abort_incoming(&mut self, shard: ShardId, epoch: u32) -> bool {
        let is_awaited = self.epoch() < epoch || self.epoch() == epoch && self.awaits(shard);
        if !is_awaited || self.has_aborted_incoming(shard, epoch) {
            return false;
        }
        if self.epoch() == epoch {
            self.shards.remove(&shard);
        }
        self.incoming.remove(&(shard, epoch));
        self.aborted_incoming.insert((shard, epoch), ());
        true
    }

    /// Keeps the shard in this group. Returns `Some(true)` if serving resumes, `Some(false)` if it
    /// had not stopped yet, and `None` for a duplicate.
    pub fn abort_outgoing(&mut self, shard: ShardId, epoch: u32) -> Option<bool> {
        if let Some(outgoing) = self.outgoing_shards.remove(&(shard, epoch)) {
            let local = LocalShard { phase: ShardPhase::Serving, data: outgoing.data.clone() };
            self.shards.insert(shard, local);
            return Some(true);
        }
        let is_new = epoch > self.epoch() && !self.aborted_outgoing.contains_key(&(shard, epoch));
        is_new.then(|| {
            self.aborted_outgoing.insert((shard, epoch), ());
            false
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bugs::BugSet;
    use crate::configuration::{ConfigChange, Configuration};
    use crate::data::ShardData;
    use crate::store::{GroupBootstrap, StoreFeatures};
    use alloc::rc::Rc;
    use alloc::vec::Vec;
    use shardlab_base::NodeId;
    use shardlab_raft::host::GroupId;

    const SHARD: ShardId = ShardId(0);

    fn config_with_owner(epoch: u32, owner: u32) -> Rc<Configuration> {
        let owners = Rc::from([Some(GroupId(owner))]);
        let (reason, groups) = (ConfigChange::Initial, Rc::default());
        Rc::new(Configuration {
            epoch,
            reason,
            owners,
            groups,
            regions: None,
            topology: crate::topology::Topology::default(),
        })
    }

    /// The store of `group` in epoch 1, in which group 1 owns the only shard.
    fn bootstrapped(group: u32) -> GroupStore {
        let shards = match group {
            1 => Vec::from([(SHARD, Rc::new(ShardData::default()))]),
            _ => Vec::new(),
        };
        // `preload_node` only tells the metrics where the initial keys are; any node will do.
        let (initial_config, preload_node, bugs) =
            (config_with_owner(1, 1), NodeId(0), BugSet::default());
        let mut store = GroupStore::default();
        store.init(&GroupBootstrap {
            group: GroupId(group),
            initial_config,
            shards,
            preload_node,
            bugs,
            features: StoreFeatures::default(),
        });
        store
    }

    #[test]
    fn abort_before_cutover_keeps_serving() {
        let (mut source, mut target) = (bootstrapped(1), bootstrapped(2));
        assert!(target.abort_incoming(SHARD, 2));
        assert_eq!(
            (source.abort_outgoing(SHARD, 2), source.abort_outgoing(SHARD, 2)),
            (Some(false), None)
        );
        for next in [config_with_owner(2, 2), config_with_owner(3, 1)] {
            assert!(source.adopt(&next).is_some() && target.adopt(&next).is_some());
            assert!(source.serves(SHARD) && !target.serves(SHARD));
        }
        assert!(source.is_settled() && target.is_settled());
    }

    #[test]
    fn abort_after_cutover_resumes_serving() {
        let (mut source, mut target) = (bootstrapped(1), bootstrapped(2));
        assert!(
            source.adopt(&config_with_owner(2, 2)).is_some()
                && target.adopt(&config_with_owner(2, 2)).is_some()
        );
        assert!(!source.serves(SHARD) && target.awaits(SHARD));
        assert!(target.abort_incoming(SHARD, 2) && target.is_settled());
        // The source may already have adopted the configuration that returns the shard.
        assert!(source.adopt(&config_with_owner(3, 1)).is_some() && source.awaits(SHARD));
        assert_eq!(source.abort_outgoing(SHARD, 2), Some(true));
        assert!(
            source.serves(SHARD)
                && source.is_settled()
                && source.outgoing_shards().next().is_none()
        );
    }
}
