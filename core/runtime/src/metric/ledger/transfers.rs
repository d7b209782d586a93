//! Counts the data that nodes stream to each other, and the keys that rebalancing moves.
//!
//! Every streamed item is a transfer, but a key *moves* at most once per placement change. For
//! example, if one change copies x to two new replicas, that makes two transfers and one moved key.

use super::{ReplicaLedger, WHOLE_SHARE};
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Item, Key, Version};

impl ReplicaLedger {
    /// Starts a placement change. A key counts as moved once per change, however many replicas
    /// move.
    pub fn begin_rebalance(&mut self) {
        self.rebalance_epoch += 1;
    }

    /// Records a streamed item. Its key counts as moved only in a rebalance (not a repair), at most
    /// once per rebalance, and only if it has an acknowledged write and is new to `to`.
    pub fn record_transfer(&mut self, to: NodeId, item: &Item, is_rebalance: bool, now: Time) {
        let is_new = self.record_replica(to, item, now);
        self.total_transferred.keys += 1;
        self.total_transferred.bytes += item.bytes();
        if is_new && is_rebalance {
            self.count_move(&item.key);
        }
    }

    /// Counts `key` as moved, unless no write of it is acknowledged or this rebalance has already
    /// moved it.
    fn count_move(&mut self, key: &Key) {
        // Epochs count from one even before the first `begin_rebalance`, because a new entry has
        // `moved_in_epoch` zero and must not look as if it had moved already.
        let epoch = self.rebalance_epoch + 1;
        let Some(entry) = self.entries.get_mut(key) else { return };
        if entry.moved_in_epoch == epoch || entry.highest_acked_version == Version(0) {
            return;
        }
        entry.moved_in_epoch = epoch;
        self.moved_keys += 1;
        if entry.is_live() {
            self.moved_share += WHOLE_SHARE.div_ceil(u128::from(self.live_keys.max(1)));
        }
    }
}
