//! The target side of a migration.
//!
//! The target group's leader proposes each chunk that continues the copy. Its acknowledgement
//! carries the *cursor*, the position that the copy has reached. The cursor is committed through
//! Raft, so any later leader can report it too.
//!
//! A migration is identified by its shard and the epoch of the configuration that reassigns it. A
//! chunk goes `from` the source group `to` the target group; the handoff chunk lets the target
//! start serving.
//!
//! A group *adopts* an epoch by applying that configuration from its log. It then *awaits* each
//! newly assigned shard until the handoff.

use super::{Handler, Server, ServerContext};
use crate::app::{ApplyResult, ShardCommand};
use crate::chunk::MigrationChunk;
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
        let migration_id = (chunk.shard, chunk.epoch);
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
        self.pending_chunks.insert(migration_id, (from, chunk.clone()));
        self.propose_chunks(group, &store, ctx.now);
    }

    /// A handoff chunk is deferred until the group has adopted its epoch.
    pub(super) fn propose_chunks(&mut self, group: GroupId, store: &GroupStore<S>, now: Time) {
        let is_due = |chunk: &MigrationChunk<S>| {
            chunk.to == group
                && (chunk.handoff.is_none()
                    || chunk.epoch == store.epoch() && store.awaits(chunk.shard))
        };
        let due = self.pending_chunks.values().filter(|(_, chunk)| is_due(chunk));
        let chunks: Vec<Rc<MigrationChunk<S>>> = due.map(|(_, chunk)| chunk.clone()).collect();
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
                self.transfers.remove(&(outgoing.shard, outgoing.epoch));
                return;
            }
            ApplyResult::IncomingAborted { shard, epoch } => {
                self.pending_chunks.remove(&(*shard, *epoch));
                return self.send_aborted((*shard, *epoch), /* requester */ None, ctx);
            }
            _ => return,
        };

        let migration_id = (chunk.shard, chunk.epoch);
        if !S::is_out_of_band(&chunk.batch)
            && let Some((from, _)) = self.pending_chunks.remove(&migration_id)
            && let Some(replica) = self.host.replica(chunk.to)
        {
            let store = replica.state().store.clone();
            self.ack_chunk(from, chunk, &store, ctx);
        }
    }

    fn ack_chunk(
        &mut self,
        to: NodeId,
        chunk: &MigrationChunk<S>,
        store: &GroupStore<S>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let MigrationChunk { shard, epoch, from: group, .. } = *chunk;
        if store.has_aborted_incoming(shard, epoch) {
            return self.send_or_loopback(
                to,
                ShardingMessage::MigrationAborted { group, shard, epoch },
                ctx,
            );
        }
        let message = match store.has_received(shard, epoch) {
            true => ShardingMessage::MigrationComplete { group, shard, epoch },
            false => {
                let (cursor, target_ready) =
                    (store.copy_cursor(shard, epoch), store.epoch() == epoch);
                ShardingMessage::ChunkAck {
                    group,
                    shard,
                    epoch,
                    cursor: Box::new(cursor),
                    target_ready,
                }
            }
        };
        self.send_or_loopback(to, message, ctx);
    }

    /// Drops chunks made obsolete by a leader change or by progress.
    pub(super) fn prune_pending_chunks(&mut self) {
        let mut pending = core::mem::take(&mut self.pending_chunks);
        pending.retain(|(shard, epoch), (_, chunk)| {
            let replica = self.local_leader(chunk.to);
            replica.is_some_and(|it| {
                let store = &it.state().store;
                !store.has_received(*shard, *epoch) && store.accepts(chunk)
            })
        });
        self.pending_chunks = pending;
    }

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
