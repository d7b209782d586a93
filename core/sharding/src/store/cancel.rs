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
use crate::service::Service;

impl<S: Service> GroupStore<S> {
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
