//! Hinted handoff (DeCandia et al., 2007): stores writes for unreachable replicas and delivers them
//! later.
//!
//! A write should not be lost to a replica just because that replica was briefly down. The node
//! that holds a hint therefore resends it periodically, and removes it once the replica
//! acknowledges. For example, n1 stores a hint while n3 restarts, and n3 has the write soon after
//! its return, without any read or anti-entropy.
//!
//! Hints are durable and age by the monotonic clock, so restarts and wall-clock jumps do not affect
//! them. A hint that counts toward a quorum never expires, because it may be the only copy.
//!
//! An old hint could therefore resurrect a deleted value after its tombstone is purged. To prevent
//! that, a node about to purge a tombstone first sends it to every node that may hold a hint. Each
//! replaces the hinted values that the tombstone shadows with the tombstone, and delivers that.
//! Simply dropping the hint would be unsafe. It may be the only copy of an acknowledged write, and
//! the tombstone may also be on only one disk. Losing that disk would then leave no trace of either
//! the write or the delete.
//!
//! The [crate documentation](crate) defines the terms.

use super::Node;
use crate::system::bugs::Bug;
use crate::system::machine::ProcessContext;
use crate::system::message::{Message, QuorumEvent, ReplicationReason, Timer, Write};
use crate::system::record::{Record, is_tombstone, resolve_lww};
use crate::system::replication::Hint;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};

const HANDOFF_INTERVAL: Duration = Duration::millis(250);
/// The most hints that one round sends to one replica.
const HANDOFF_BATCH_SIZE: usize = 16;

impl Node {
    pub(super) fn schedule_handoff(&self, ctx: &mut ProcessContext<'_>) {
        if !self.hints.is_empty() {
            ctx.set_timer(Timer::Handoff, HANDOFF_INTERVAL);
        }
    }

    /// Returns false if the hint store is full. A hint that counts toward a quorum never expires.
    pub(super) fn store_hint(
        &mut self,
        replica: NodeId,
        record: Record,
        counts_for_quorum: bool,
        ctx: &mut ProcessContext<'_>,
    ) -> bool {
        if self.has_bug(Bug::DropHints) {
            // This planted bug acknowledges a hint without storing it.
            return true;
        }
        self.expire_hints(ctx);
        let was_empty = self.hints.is_empty();
        // A TTL that starts at `Time::NEVER` never expires. With sloppy quorums, the hint TTL is
        // already infinite.
        let ttl_start =
            if counts_for_quorum && !self.config.spec.sloppy { Time::NEVER } else { ctx.now };
        let Some(hint_id) = self.hints.store(replica, record.clone(), ttl_start, ctx.now) else {
            return false;
        };
        let hint = Hint { target: replica, ttl_start, payload: record.clone(), id: hint_id };
        self.persist(Write::Hint(Box::new(hint)), ctx);
        ctx.trace(QuorumEvent::HintStored { hint_id, replica, record: Rc::new(record) });
        if was_empty {
            ctx.set_timer(Timer::Handoff, HANDOFF_INTERVAL);
        }
        true
    }

    /// Stores a hint as a fallback, at the request of the coordinator `from`.
    pub(super) fn on_hint_request(
        &mut self,
        from: NodeId,
        token: u32,
        replica: NodeId,
        record: Record,
        ctx: &mut ProcessContext<'_>,
    ) {
        // Only sloppy quorums send hints to other nodes. Their hints never expire, so the
        // `counts_for_quorum` argument makes no difference here.
        let stored = self.store_hint(replica, record, /* counts_for_quorum */ false, ctx);
        let reply =
            if stored { Message::ReplicateAck { token } } else { Message::HintStoreFull { token } };
        ctx.send(from, reply);
    }

    /// Removes the expired hints from memory and disk. This must precede any `HintStore` method
    /// that takes the time, which would drop them from memory only.
    fn expire_hints(&mut self, ctx: &mut ProcessContext<'_>) {
        let (ttl, now) = (self.config.spec.effective_hint_ttl(), ctx.now);
        let expired = self.hints.iter().filter(|hint| now.since(hint.ttl_start) > ttl);
        let hint_ids: Vec<u64> = expired.map(|hint| hint.id).collect();
        if hint_ids.is_empty() {
            return;
        }
        self.in_flight_hints.retain(|_, hint_id| !hint_ids.contains(hint_id));
        for hint_id in &hint_ids {
            self.hints.remove(*hint_id);
            self.persist(Write::RemoveHint { hint_id: *hint_id }, ctx);
        }
        ctx.trace(QuorumEvent::HintsExpired { hint_ids: hint_ids.into() });
    }

    /// Replaces the hints that `tombstone` shadows. Returns whether this node allows the tombstone
    /// to be purged: no hint for its key is stored here or possibly in flight.
    pub(super) fn supersede_hints(
        &mut self,
        tombstone: &Record,
        ctx: &mut ProcessContext<'_>,
    ) -> bool {
        let key_hints = self.hints.iter().filter(|hint| hint.payload.key == tombstone.key);
        let key_hints: Vec<Hint<Record>> = key_hints.cloned().collect();
        // A value sent within the tombstone grace period is assumed to be still in flight. Send
        // times are indexed by the key's ring position.
        let grace = self.config.spec.gc_grace;
        let last_sent_at = self.value_forwarded_at.get(&tombstone.key.position());
        let none_in_flight = last_sent_at.is_none_or(|sent_at| ctx.now.since(*sent_at) > grace);
        let can_purge = key_hints.is_empty() && none_in_flight;
        for mut hint in key_hints {
            let mut cells = (*tombstone.cells).clone();
            cells.merge(&hint.payload.cells);
            if self.config.spec.lww {
                resolve_lww(&mut cells);
            }
            // A hinted value that is newer than the delete, or concurrent, must still be delivered.
            let has_surviving_value = cells.values() != tombstone.cells.values();
            let is_already_replaced = cells == *hint.payload.cells;
            if has_surviving_value || is_already_replaced {
                continue;
            }
            hint.payload.cells = Rc::new(cells);
            self.hints.replace(hint.id, hint.payload.clone());
            let (hint_id, replica, record) = (hint.id, hint.target, Rc::new(hint.payload.clone()));
            self.persist(Write::Hint(Box::new(hint)), ctx);
            ctx.trace(QuorumEvent::HintStored { hint_id, replica, record });
        }
        can_purge
    }

    /// Sends each replica a batch of its hints, or just one hint if it is suspected to be down.
    pub(super) fn deliver_hints(&mut self, ctx: &mut ProcessContext<'_>) {
        self.expire_hints(ctx);
        let mut replicas: Vec<NodeId> = self.hints.iter().map(|hint| hint.target).collect();
        replicas.sort();
        replicas.dedup();
        for replica in replicas {
            let limit = if self.suspects.contains(&replica) { 1 } else { HANDOFF_BATCH_SIZE };
            let due: Vec<Hint<Record>> =
                self.hints.pending_for(replica, limit, ctx.now).cloned().collect();
            for Hint { id: hint_id, payload: record, .. } in due {
                let token = self.delivery_token(hint_id);
                self.in_flight_hints.insert(token, hint_id);
                if !is_tombstone(&record.cells) {
                    self.value_forwarded_at.insert(record.key.position(), ctx.now);
                }
                let delivery = Message::replicate(token, record, ReplicationReason::Handoff);
                ctx.send_with(replica, delivery, self.periodic_admission());
            }
        }
        self.schedule_handoff(ctx);
    }

    /// A resent hint keeps its token, so that a late acknowledgement still counts.
    fn delivery_token(&mut self, hint_id: u64) -> u32 {
        for (&token, &sent_id) in &self.in_flight_hints {
            if sent_id == hint_id {
                return token;
            }
        }
        self.next_token()
    }

    pub(super) fn on_hint_delivered(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        let Some(hint_id) = self.in_flight_hints.remove(&token) else { return };
        let Some(hint) = self.hints.iter().find(|hint| hint.id == hint_id) else { return };
        let replica = hint.target;
        let key = hint.payload.key.clone();
        self.hints.remove(hint_id);
        self.persist(Write::RemoveHint { hint_id }, ctx);
        ctx.trace(QuorumEvent::HintDelivered { hint_id, replica, key });
        if self.hints.iter().any(|hint| hint.target == replica) && self.in_flight_hints.is_empty() {
            // The replica is reachable, so send the next batch immediately.
            self.deliver_hints(ctx);
        }
    }
}
