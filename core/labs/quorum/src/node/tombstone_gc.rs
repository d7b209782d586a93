//! Tombstone garbage collection.
//!
//! A tombstone is *expired* once its version is older than the grace period. A replica purges it
//! when every replica also confirms having held it for that long, so that no older value is stored
//! or in flight. Cassandra instead relies on operators repairing within the grace period; a longer
//! outage can resurrect data there.
//!
//! With hinted handoff, every node must also confirm that it holds no hint for the key and sent
//! none during the grace period, because a write at consistency level `ANY` can leave a hint on any
//! node. Each GC round takes the next batch of keys, so that an unconfirmed tombstone cannot block
//! others. Repair never copies an expired tombstone to a node without the key, which would undo
//! that node's purge.
//!
//! Tombstones accumulate while a node is down or takes longer than a GC interval to reply, since
//! each round discards the confirmations of the last. The grace period must exceed the maximum
//! message delay: a duplicate put that arrives after the purge would resurrect the deleted value.

use super::Node;
use crate::machine::ProcessContext;
use crate::message::{Message, NO_HINT_TARGET, QuorumEvent, ReplicationReason, Timer, Write};
use crate::record::{Record, is_tombstone};
use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Bound;
use shardlab_base::{Duration, NodeId};
use shardlab_storage::{Key, OrderedStore};

const GC_BATCH_SIZE: usize = 32;
const MIN_GC_INTERVAL: Duration = Duration::millis(250);

/// A tombstone awaiting confirmations.
#[derive(Clone, Debug)]
pub(super) struct PendingPurge {
    record: Record,
    unconfirmed_nodes: Vec<NodeId>,
}

impl Node {
    pub(super) fn schedule_gc(&self, ctx: &mut ProcessContext<'_>) {
        let interval = Duration(self.config.spec.gc_grace.0 / 4).max(MIN_GC_INTERVAL);
        ctx.set_timer(Timer::TombstoneGc, interval);
    }

    /// Requests confirmations for the next batch of expired tombstones.
    pub(super) fn collect_tombstones(&mut self, ctx: &mut ProcessContext<'_>) {
        self.schedule_gc(ctx);
        // Unconfirmed tombstones start over.
        self.pending_purges.clear();
        let (grace, wall) = (self.config.spec.gc_grace, ctx.wall);
        let tombstones = self.records.iter().filter(|record| is_tombstone(&record.cells));
        let positions: Vec<u64> = tombstones.map(|record| record.key.position()).collect();
        // A position is a key's hash. Records iterate in hash order, so `positions` is sorted.
        self.tombstone_since.retain(|position, _| positions.binary_search(position).is_ok());
        // `value_forwarded_at` records when this node last sent a value for a key that it does not
        // replicate. After a grace period, that value is no longer in flight.
        self.value_forwarded_at.retain(|_, at| ctx.now.since(*at) <= grace);
        for position in positions {
            self.tombstone_since.entry(position).or_insert(ctx.now);
        }
        let is_due = |record: &&Record| {
            record.is_expired_tombstone(grace, wall) && self.held_for_grace_period(record, ctx)
        };
        // Resume at the cursor and wrap around.
        let cursor = self.gc_cursor.as_ref();
        let tail = (cursor.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let head = cursor.map(|key| self.records.scan((Bound::Unbounded, Bound::Included(key))));
        let wrapped = self.records.scan(tail).chain(head.into_iter().flatten());
        let expired: Vec<Record> = wrapped.filter(is_due).take(GC_BATCH_SIZE).cloned().collect();
        self.gc_cursor = expired.last().map(|record| record.key.clone());
        for record in expired {
            // `supersede_hints` replaces hints older than the tombstone. It returns false while a
            // hint for the key is stored or may be in flight, in which case the purge must wait.
            if !self.supersede_hints(&record, ctx) {
                continue;
            }
            let mut unconfirmed_nodes: Vec<NodeId> = match self.config.spec.hinted_handoff {
                true => self.config.layout.nodes().collect(),
                false => self.config.layout.preference_list(&record.key).replicas,
            };
            unconfirmed_nodes.retain(|peer| *peer != ctx.id);
            // The token is a request ID, which the confirmations echo.
            let token = self.next_token();
            for &peer in &unconfirmed_nodes {
                let (record, reason, hint_target) =
                    (record.clone(), ReplicationReason::ConfirmTombstone, NO_HINT_TARGET);
                let record = Box::new(record);
                ctx.send(peer, Message::Replicate { token, record, reason, hint_target });
            }
            let has_no_peers = unconfirmed_nodes.is_empty();
            self.pending_purges.insert(token, PendingPurge { record, unconfirmed_nodes });
            if has_no_peers {
                // Stop after one purge. A step (the handling of one input) may write only one
                // record: a second write is deferred until the first is durable, so it could reach
                // the disk after a later step's write to the same key and undo it.
                self.purge(token, ctx);
                return;
            }
        }
    }

    /// Whether this node has held the tombstone long enough that nothing it sent before the delete
    /// is still in flight.
    fn held_for_grace_period(&self, record: &Record, ctx: &ProcessContext<'_>) -> bool {
        let since = self.tombstone_since.get(&record.key.position());
        since.is_some_and(|since| ctx.now.since(*since) > self.config.spec.gc_grace)
    }

    /// Whether a peer may purge the tombstone: this node has no hint for the key and, if a replica,
    /// has held the tombstone for the grace period or purged it.
    pub(super) fn confirm_tombstone(
        &mut self,
        record: &Record,
        ctx: &mut ProcessContext<'_>,
    ) -> bool {
        // While this node refills a wiped disk from its peers, older values may be in flight.
        if !self.is_rebuilt(&record.key) {
            return false;
        }
        let is_replica = self.config.layout.preference_list(&record.key).replicas.contains(&ctx.id);
        // `merge_record` returns true if it changed the record, so this node has only just learned
        // of the tombstone. The merge must be this step's first disk write (`collect_tombstones`
        // explains why), so it precedes `supersede_hints`, which may write too.
        if is_replica && self.merge_record(record, ReplicationReason::Repair, ctx) {
            return false;
        }
        if !self.supersede_hints(record, ctx) {
            return false;
        }
        if !is_replica {
            return true;
        }
        match self.records.get(&record.key) {
            // A node without the key has nothing to resurrect, and skips an expired tombstone.
            None => record.is_expired_tombstone(self.config.spec.gc_grace, ctx.wall),
            // A value that survived the merge is newer or concurrent, so a purge cannot revive it.
            Some(local) => !is_tombstone(&local.cells) || self.held_for_grace_period(local, ctx),
        }
    }

    pub(super) fn on_tombstone_confirmed(
        &mut self,
        from: NodeId,
        token: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(pending) = self.pending_purges.get_mut(&token) else { return };
        pending.unconfirmed_nodes.retain(|peer| *peer != from);
        if pending.unconfirmed_nodes.is_empty() {
            self.purge(token, ctx);
        }
    }

    fn purge(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        let Some(PendingPurge { record, .. }) = self.pending_purges.remove(&token) else { return };
        let key: Key = record.key.clone();
        // The key may have been rewritten meanwhile.
        if self.records.get(&key) != Some(&record) {
            return;
        }
        self.records.remove(&key);
        self.persist(Write::RemoveKey(Box::new(key)), ctx);
        ctx.trace(QuorumEvent::TombstonePurged(record));
    }
}
