//! Purges tombstones without letting the deleted values come back.
//!
//! A tombstone cannot simply be dropped, because any older value that remains would then bring the
//! key back. Such a value may be on a replica that missed the delete, in a hint, or in a message.
//! Cassandra relies on operators to repair within the grace period, so a longer outage can
//! resurrect data there. Here, a replica sends its expired tombstone to the other nodes, and purges
//! it only when all of them have confirmed that they cannot resurrect the value:
//!
//! - A replica confirms once it has held the tombstone for the grace period, by which time any
//!   older value that it sent has arrived. It also confirms if it has no record of the key, or a
//!   value that the delete does not supersede.
//! - Every node must also hold no hint for the key, and have forwarded no value of it during the
//!   grace period. Non-replicas are asked too, unless hinted handoff is off, because a write at
//!   `ANY` can leave a hint on any node.
//!
//! For example, n3 is down while x is deleted. n1 and n2 keep the tombstone however long that
//! lasts. When n3 returns, a request for confirmation replaces its old value with the tombstone,
//! and one grace period later it confirms.
//!
//! The method assumes that no message is delayed for longer than the grace period. A duplicate put
//! that arrived after the purge would resurrect the deleted value.
//!
//! Collection runs in periodic *rounds*. Each takes the next batch of tombstones, so that an
//! unconfirmed one cannot block the others, and discards the confirmations of the previous round.
//! Tombstones therefore accumulate while a node is down or needs longer than a round to reply.
//!
//! The [crate documentation](crate) defines the terms.

use super::Node;
use crate::system::machine::ProcessContext;
use crate::system::message::{Message, QuorumEvent, ReplicationReason, Timer, Write};
use crate::system::record::{Record, is_tombstone};
use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Bound;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_storage::{Key, OrderedStore};

/// The most tombstones for which one round requests confirmations.
const GC_BATCH_SIZE: usize = 32;
const GC_ROUNDS_PER_GRACE_PERIOD: u64 = 4;
const MIN_GC_INTERVAL: Duration = Duration::millis(250);

/// A tombstone awaiting confirmations.
#[derive(Clone, Debug)]
pub(super) struct PendingPurge {
    record: Record,
    unconfirmed_nodes: Vec<NodeId>,
}

impl Node {
    pub(super) fn schedule_gc(&self, ctx: &mut ProcessContext<'_>) {
        let interval = Duration(self.config.spec.gc_grace.0 / GC_ROUNDS_PER_GRACE_PERIOD);
        ctx.set_timer(Timer::TombstoneGc, interval.max(MIN_GC_INTERVAL));
    }

    /// Requests confirmations for the next batch of expired tombstones.
    pub(super) fn collect_tombstones(&mut self, ctx: &mut ProcessContext<'_>) {
        self.schedule_gc(ctx);
        // Unconfirmed tombstones start over.
        self.pending_purges.clear();
        self.update_ages(ctx.now);
        let expired = self.next_due_tombstones(ctx);
        self.gc_cursor = expired.last().map(|record| record.key.clone());
        for record in expired {
            // `supersede_hints` replaces hints older than the tombstone. It returns false while a
            // hint for the key is stored or may be in flight, in which case the purge must wait.
            if !self.supersede_hints(&record, ctx) {
                continue;
            }
            // Any node may hold a hint, but without hints only the replicas matter.
            let mut unconfirmed_nodes: Vec<NodeId> = if self.config.spec.hinted_handoff {
                self.config.layout.nodes().collect()
            } else {
                self.config.layout.preference_list(&record.key).replicas
            };
            unconfirmed_nodes.retain(|peer| *peer != ctx.id);
            let token = self.next_token();
            for &peer in &unconfirmed_nodes {
                let reason = ReplicationReason::ConfirmTombstone;
                ctx.send(peer, Message::replicate(token, record.clone(), reason));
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

    /// Notes when each new tombstone was first seen, and forgets the times that no longer matter.
    fn update_ages(&mut self, now: Time) {
        let tombstones = self.records.iter().filter(|record| is_tombstone(&record.cells));
        let positions: Vec<u64> = tombstones.map(|record| record.key.position()).collect();
        // Records iterate in the order of their positions, so `positions` is sorted.
        self.tombstone_since.retain(|position, _| positions.binary_search(position).is_ok());
        for position in positions {
            self.tombstone_since.entry(position).or_insert(now);
        }
        // A value that this node forwarded a grace period ago is no longer in flight.
        let grace = self.config.spec.gc_grace;
        self.value_forwarded_at.retain(|_, sent_at| now.since(*sent_at) <= grace);
    }

    /// A batch of the tombstones that are old enough to purge. The search resumes at the cursor and
    /// wraps around.
    fn next_due_tombstones(&self, ctx: &ProcessContext<'_>) -> Vec<Record> {
        let is_due = |record: &&Record| {
            record.is_expired_tombstone(self.config.spec.gc_grace, ctx.wall)
                && self.held_for_grace_period(record, ctx)
        };
        let cursor = self.gc_cursor.as_ref();
        let start = cursor.map_or(Bound::Unbounded, Bound::Excluded);
        let after_cursor = self.records.scan((start, Bound::Unbounded));
        let up_to_cursor =
            cursor.map(|key| self.records.scan((Bound::Unbounded, Bound::Included(key))));
        let wrapped = after_cursor.chain(up_to_cursor.into_iter().flatten());
        wrapped.filter(is_due).take(GC_BATCH_SIZE).cloned().collect()
    }

    /// Whether this node has held the tombstone long enough that nothing it sent before the delete
    /// is still in flight.
    fn held_for_grace_period(&self, record: &Record, ctx: &ProcessContext<'_>) -> bool {
        let since = self.tombstone_since.get(&record.key.position());
        since.is_some_and(|since| ctx.now.since(*since) > self.config.spec.gc_grace)
    }

    /// Whether this node allows a peer to purge the tombstone, under the conditions that the module
    /// documentation lists. A replica that still has the deleted value stores the tombstone first.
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
