//! The changes to a group's replicated state when a migration is cancelled.
//!
//! The target aborts the migration first, and the source only after hearing of that. Either may do
//! so before or after it has adopted the migration's configuration. If it already has, it undoes
//! the effect: the target stops awaiting the shard, and the source serves its frozen copy again. If
//! it has not, it remembers the abort, and skips the migration when it adopts that configuration.
//!
//! For example, epoch 5 moves s1 from g1 to g2. If g2 applies the abort while it is at epoch 4, it
//! later adopts epoch 5 without waiting for s1.
//!
//! The [crate documentation](crate) defines sources, targets and adoption.

use super::{GroupStore, LocalShard, ShardPhase};
use crate::configuration::{MigrationId, ShardId};
use crate::service::Service;

impl<S: Service> GroupStore<S> {
    #[must_use]
    pub fn has_aborted_incoming(&self, shard: ShardId, epoch: u32) -> bool {
        self.aborted_incoming.contains(&MigrationId { shard, epoch })
    }

    #[must_use]
    pub fn is_migration_aborted(&self, shard: ShardId, epoch: u32) -> bool {
        self.aborted_outgoing.contains(&MigrationId { shard, epoch })
            || self.has_aborted_incoming(shard, epoch)
    }

    pub(crate) fn has_aborts_until(&self, epoch: u32) -> bool {
        let mut aborted = self.aborted_incoming.iter().chain(&self.aborted_outgoing);
        aborted.any(|migration| migration.epoch <= epoch)
    }

    /// Forgets the aborted migrations up to the base. A late chunk of one is then acknowledged as
    /// received. That is safe only because its source has no frozen copy left to delete.
    pub(crate) fn forget_aborts_until(&mut self, base_epoch: u32) {
        self.aborted_incoming.retain(|migration| migration.epoch > base_epoch);
        self.aborted_outgoing.retain(|migration| migration.epoch > base_epoch);
    }

    /// Discards an incoming migration. Returns false, changing nothing, if the group is past
    /// waiting for the shard or has already aborted the migration.
    pub fn abort_incoming(&mut self, shard: ShardId, epoch: u32) -> bool {
        let is_awaited = self.epoch() < epoch || (self.epoch() == epoch && self.awaits(shard));
        if !is_awaited || self.has_aborted_incoming(shard, epoch) {
            return false;
        }
        if self.epoch() == epoch {
            self.shards.remove(&shard);
        }
        self.incoming.remove(&MigrationId { shard, epoch });
        self.aborted_incoming.insert(MigrationId { shard, epoch });
        true
    }

    /// Keeps the shard in this group. Returns `Some(true)` if serving resumes, `Some(false)` if it
    /// had not stopped yet, and `None` for a duplicate.
    pub fn abort_outgoing(&mut self, shard: ShardId, epoch: u32) -> Option<bool> {
        if let Some(outgoing) = self.outgoing_shards.remove(&MigrationId { shard, epoch }) {
            let local = LocalShard { phase: ShardPhase::Serving, data: outgoing.data.clone() };
            self.shards.insert(shard, local);
            return Some(true);
        }
        // If the group has adopted the epoch and has no frozen copy, the migration is already over.
        if epoch <= self.epoch() {
            return None;
        }
        let is_new = self.aborted_outgoing.insert(MigrationId { shard, epoch });
        let resumes_serving = false;
        is_new.then_some(resumes_serving)
    }
}
