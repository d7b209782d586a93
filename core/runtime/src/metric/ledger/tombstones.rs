//! Tracks deletes in the replica ledger, to tell a deliberate removal of data from a loss.
//!
//! The ledger counts a key as lost if no replica holds its highest acknowledged version. Deletes
//! remove copies on purpose, so they need rules of their own.
//!
//! In a store that reconciles replicas by version, a delete writes a *tombstone*, which is all that
//! hides the older values. For example, n1 and n2 hold x = 1, and only n1 receives the delete of x.
//! If n1 is then wiped, n2's value comes back, so the delete is lost. The ledger therefore marks
//! such a tombstone as *required*. The requirement ends when the store *purges* the tombstone, by
//! which it declares that every replica has the delete.
//!
//! After a purge, the store has forgotten the delete's version and accepts any write of the key,
//! even one with a lower version. The ledger must then *revive* the key at that lower version.
//!
//! A store may also delete by removing the value, without a tombstone. The ledger notes the removed
//! version, so that the key does not count as lost while the acknowledgement is on its way.

use super::ReplicaLedger;
use super::entry::KeyReplica;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Item, Key, Value, Version};

impl ReplicaLedger {
    /// Like `record_replica`, for a store in which only a tombstone shields a deleted key from the
    /// older values on other replicas.
    pub fn record_versioned_replica(&mut self, node: NodeId, item: &Item, now: Time) {
        self.record_replica(node, item, now);
        self.require_tombstone(item, now);
    }

    /// If `item` is a delete, records that only its tombstone shields the key from older values.
    pub fn require_tombstone(&mut self, item: &Item, now: Time) {
        if item.value == Value::Tombstone {
            self.update_entry(&item.key, now, |entry, _| {
                entry.required_tombstone = entry.required_tombstone.max(item.version);
            });
        }
    }

    /// Records that `node` has purged a tombstone that the store no longer needs. The delete has
    /// then taken effect on all replicas, even if its client never received an acknowledgement.
    pub fn purge_tombstone(&mut self, node: NodeId, key: &Key, now: Time) {
        self.update_entry(key, now, |entry, _| {
            entry.required_tombstone = Version(0);
            let purged = entry.replicas.iter().find(|copy| copy.node == node);
            let version = purged.map_or(Version(0), |copy| copy.version);
            // The ledger still takes the key for live if the delete was never acknowledged.
            if entry.is_live() && version >= entry.highest_acked_version {
                entry.highest_acked_version = version;
                entry.is_tombstone = true;
            }
        });
        self.drop_key(node, key, now);
    }

    /// Records that `node` has applied a delete by removing its copy of `key`. The client asked for
    /// that, so it is no loss even before the delete is acknowledged.
    pub fn remove_without_tombstone(&mut self, node: NodeId, key: &Key, now: Time) {
        self.update_entry(key, now, |entry, _| {
            if let Some(removed) = entry.replicas.iter().find(|copy| copy.node == node) {
                entry.highest_removed_version = entry.highest_removed_version.max(removed.version);
            }
        });
        self.drop_key(node, key, now);
    }

    /// Makes a deleted key live again if the acknowledged `item` is stored and the key's tombstone
    /// has been purged. A slow clock can give `item` a lower version than that tombstone had.
    pub fn revive_purged_key(&mut self, item: &Item, now: Time) {
        let is_revived = self.entries.get(&item.key).is_some_and(|entry| {
            let delete_version = entry.highest_acked_version;
            // The tombstone is gone from every replica. That alone could be a loss, so the store
            // must also have given it up on purpose.
            let is_gone = entry.replicas.iter().all(|copy| copy.version < delete_version);
            let is_required = entry.required_tombstone >= delete_version;
            let is_purged = entry.is_tombstone && is_gone && !is_required;
            let is_item = |copy: &KeyReplica| copy.version == item.version && !copy.is_tombstone;
            is_purged && entry.replicas.iter().any(is_item)
        });
        if is_revived {
            self.update_entry(&item.key, now, |entry, _| {
                entry.highest_acked_version = item.version;
                entry.is_tombstone = false;
            });
        }
    }
}
