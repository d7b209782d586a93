//! The target side of a migration: commits the chunks of a shard and acknowledges them.
//!
//! The source relies on each acknowledgement, and deletes the shard after the last one, so none may
//! be undone by a crash. The target's leader therefore proposes each chunk that continues the copy,
//! and replies only once it is applied. The reply carries the cursor, which any later leader can
//! report too.
//!
//! For example, if the copy has reached key `k` and a chunk arrives that starts at `a`, the leader
//! proposes nothing and replies with `k`. The source continues from there.
//!
//! A chunk goes `from` the source group `to` the target group. The [crate documentation](crate)
//! defines cursors, handoffs and adoption.

use super::{Handler, ReceivedChunk, Server, ServerContext};
use crate::app::{ApplyResult, ShardCommand};
use crate::chunk::MigrationChunk;
use crate::configuration::MigrationId;
use crate::message::ShardingMessage;
use crate::service::Service;
use crate::store::GroupStore;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::GroupId;

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    pub(super) fn on_chunk(
        &mut self,
        from: NodeId,
        chunk: &Rc<MigrationChunk<S>>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let group = chunk.to;
        let Some(replica) = self.local_leader(group) else {
            let leader = self.remote_leader(group, ctx.id);
            return self.send_or_loopback(from, ShardingMessage::Redirect { group, leader }, ctx);
        };
        let store = replica.state().store.clone();
        if H::intercept_chunk(self, from, chunk, ctx) {
            return;
        }
        self.discover_epoch(chunk.epoch, ctx);
        let is_finished = store.has_received(chunk.shard, chunk.epoch)
            || store.has_aborted_incoming(chunk.shard, chunk.epoch);
        // A probe has no data and only asks for the cursor. Probes and out-of-order chunks are
        // answered at once, which tells the source where to continue.
        let is_next = store.accepts(chunk) && !chunk.is_probe();
        if is_finished || !is_next {
            return self.ack_chunk(from, chunk, &store, ctx);
        }
        self.pending_chunks
            .insert(chunk.migration(), ReceivedChunk { sender: from, chunk: chunk.clone() });
        self.propose_chunks(group, &store, ctx.now);
    }

    /// Proposes the group's pending chunks. A handoff waits until the group has adopted its epoch,
    /// because it makes the group serve the shard.
    pub(super) fn propose_chunks(&mut self, group: GroupId, store: &GroupStore<S>, now: Time) {
        let is_due = |chunk: &MigrationChunk<S>| {
            chunk.to == group
                && (chunk.handoff.is_none()
                    || (chunk.epoch == store.epoch() && store.awaits(chunk.shard)))
        };
        let due = self.pending_chunks.values().filter(|received| is_due(&received.chunk));
        let chunks: Vec<Rc<MigrationChunk<S>>> =
            due.map(|received| received.chunk.clone()).collect();
        for chunk in chunks {
            self.propose_idempotent(group, ShardCommand::Install(chunk), now);
        }
    }

    /// Handles an applied migration entry, whether its group is the target or the source.
    pub(super) fn on_migration_entry_applied(
        &mut self,
        result: &ApplyResult<S>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let chunk = match result {
            // `Installed` results from the handoff chunk, and `Copied` from any other.
            ApplyResult::Installed(installed) => &installed.chunk,
            ApplyResult::Copied(chunk) | ApplyResult::ChecksumMismatch(chunk) => chunk,
            // This group was the source and has deleted its copy, so it has nothing more to send.
            ApplyResult::Released { outgoing, .. } => {
                self.transfers.remove(&outgoing.migration());
                return;
            }
            ApplyResult::IncomingAborted { shard, epoch } => {
                let migration = MigrationId { shard: *shard, epoch: *epoch };
                self.pending_chunks.remove(&migration);
                return self.send_aborted(migration, /* requester */ None, ctx);
            }
            _ => return,
        };

        // Every replica applies the chunk, but only the node that received it has a sender to
        // answer. An out-of-band batch does not move the cursor, so it needs no acknowledgement,
        // and must not displace a chunk that still waits for one.
        if !S::is_out_of_band(&chunk.batch)
            && let Some(received) = self.pending_chunks.remove(&chunk.migration())
            && let Some(replica) = self.host.replica(chunk.to)
        {
            let store = replica.state().store.clone();
            self.ack_chunk(received.sender, chunk, &store, ctx);
        }
    }

    /// Tells the node `to` how far the chunk's migration has come.
    fn ack_chunk(
        &mut self,
        to: NodeId,
        chunk: &MigrationChunk<S>,
        store: &GroupStore<S>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let MigrationChunk { shard, epoch, from: group, .. } = *chunk;
        let message = if store.has_aborted_incoming(shard, epoch) {
            ShardingMessage::MigrationAborted { group, shard, epoch }
        } else if store.has_received(shard, epoch) {
            ShardingMessage::MigrationComplete { group, shard, epoch }
        } else {
            let cursor = Box::new(store.copy_cursor(shard, epoch));
            let target_ready = store.epoch() == epoch;
            ShardingMessage::ChunkAck { group, shard, epoch, cursor, target_ready }
        };
        self.send_or_loopback(to, message, ctx);
    }

    /// Drops chunks made obsolete by a leader change or by progress.
    pub(super) fn prune_pending_chunks(&mut self) {
        let mut pending = core::mem::take(&mut self.pending_chunks);
        pending.retain(|migration, received| {
            let Some(replica) = self.local_leader(received.chunk.to) else { return false };
            let store = &replica.state().store;
            !store.has_received(migration.shard, migration.epoch) && store.accepts(&received.chunk)
        });
        self.pending_chunks = pending;
    }

    /// Sends a message, or handles it at once if it is addressed to this node, which may lead both
    /// groups of a migration.
    pub fn send_or_loopback(
        &mut self,
        to: NodeId,
        message: ShardingMessage<S>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        match message {
            // Redirecting itself would tell this server nothing new; it retransmits later anyway.
            ShardingMessage::Redirect { .. } if to == ctx.id => {}
            _ if to == ctx.id => self.receive(to, message, ctx),
            _ => ctx.send(to, message.into()),
        }
    }
}
