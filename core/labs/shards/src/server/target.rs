//! The target side of a migration.
//!
//! The target group's leader proposes each chunk that continues the copy. Its acknowledgement
//! carries the *cursor*, the position that the copy has reached. The cursor is committed through
//! Raft, so any later leader can report it too. If the target serves a shard before all its keys
//! have arrived, a request for a missing key blocks while the key is fetched from the source.
//!
//! A migration is identified by its shard and the epoch of the configuration that reassigns it. A
//! chunk goes `from` the source group `to` the target group; the handoff chunk lets the target
//! start serving. A dual write is a chunk that forwards one new write during the copy.
//!
//! A group *adopts* an epoch by applying that configuration from its log. It then *awaits* each
//! newly assigned shard until the handoff. `request.op` is a per-client sequence number.

use super::{RETRY_INTERVAL, Server, Task};
use crate::app::{ApplyResult, ShardCommand};
use crate::chunk::MigrationChunk;
use crate::configuration::ShardId;
use crate::data::ClientRequest;
use crate::machine::ProcessContext;
use crate::message::{Message, ShardEvent};
use crate::store::GroupStore;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;

/// Blocked requests are dropped after this long, by when the client should have retried.
const MAX_BLOCK_TIME: Duration = Duration::seconds(1);

#[derive(Clone, Debug)]
pub(super) struct BlockedRequest {
    group: GroupId,
    shard: ShardId,
    client: NodeId,
    request: Rc<ClientRequest>,
    since: Time,
    last_fetch_sent_at: Time,
    /// If set, the request waits until the group has adopted this epoch and the shard has been
    /// handed off. Otherwise it waits only for its key.
    awaited_epoch: Option<u32>,
}

impl Server {
    pub(super) fn on_chunk(
        &mut self,
        from: NodeId,
        chunk: &Rc<MigrationChunk>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let group = chunk.to;
        let Some(replica) = self.local_leader(group) else {
            let leader = self.remote_leader(group, ctx.id);
            return self.send_or_loopback(from, Message::Redirect { group, leader }, ctx);
        };
        let store = replica.state().store.clone();
        let migration_id = (chunk.shard, chunk.epoch);
        // The reply to an on-demand fetch of one key is independent of the cursor.
        if chunk.requested_key.is_some() {
            return self.propose(group, ShardCommand::Install(chunk.clone()), ctx.now);
        }
        // `configurations` has one entry per epoch from 1, so its length is the latest known epoch.
        if self.configurations.len() < chunk.epoch as usize {
            self.request_configurations(ctx);
        }
        let is_finished = store.has_received(chunk.shard, chunk.epoch)
            || store.has_aborted_incoming(chunk.shard, chunk.epoch);
        if chunk.is_dual_write && !is_finished {
            self.incoming_dual_writes.push((from, chunk.clone()));
            return self.propose(group, ShardCommand::Install(chunk.clone()), ctx.now);
        }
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
    pub(super) fn propose_chunks(&mut self, group: GroupId, store: &GroupStore, now: Time) {
        let is_due = |chunk: &MigrationChunk| {
            chunk.to == group
                && (chunk.handoff.is_none()
                    || chunk.epoch == store.epoch() && store.awaits(chunk.shard))
        };
        let due = self.pending_chunks.values().filter(|(_, chunk)| is_due(chunk));
        let chunks: Vec<Rc<MigrationChunk>> = due.map(|(_, chunk)| chunk.clone()).collect();
        for chunk in chunks {
            self.propose(group, ShardCommand::Install(chunk), now);
        }
    }

    /// Handles an applied migration entry, whether `group` is the target or the source.
    pub(super) fn on_migration_entry_applied(
        &mut self,
        group: GroupId,
        result: &ApplyResult,
        ctx: &mut ProcessContext<'_>,
    ) {
        // With `forward_requests`, requests for a migrating shard are held instead of rejected.
        // Adopting an epoch or aborting an outgoing migration can decide which group serves them.
        if self.config.features.forward_requests
            && matches!(result, ApplyResult::Adopted(_) | ApplyResult::OutgoingAborted { .. })
        {
            self.unblock_requests(group);
        }
        let chunk = match result {
            // `Installed` results from the handoff chunk, and `Copied` from any other.
            ApplyResult::Installed(installed) => &installed.chunk,
            ApplyResult::Copied(chunk) | ApplyResult::ChecksumMismatch(chunk) => chunk,
            // This group was the source and has deleted its copy, so it has nothing more to send.
            ApplyResult::Released { outgoing, .. } => {
                self.transfers.remove(&(outgoing.shard, outgoing.epoch));
                self.streams.remove(&(outgoing.shard, outgoing.epoch));
                return;
            }
            ApplyResult::IncomingAborted { shard, epoch } => {
                self.pending_chunks.remove(&(*shard, *epoch));
                return self.send_aborted((*shard, *epoch), ctx);
            }
            ApplyResult::Adopted(transition) => {
                self.reset_load_after_split_or_merge(group, &transition.configuration);
                // As a source, the group may have paused writes or be awaiting dual-write acks.
                return self.release_held_writes(group, transition.configuration.epoch, ctx);
            }
            _ => return,
        };
        if chunk.is_dual_write {
            return self.ack_dual_write(chunk, ctx);
        }
        self.unblock_requests(chunk.to);
        let migration_id = (chunk.shard, chunk.epoch);
        if chunk.requested_key.is_none()
            && let Some((from, _)) = self.pending_chunks.remove(&migration_id)
            && let Some(replica) = self.host.replica(chunk.to)
        {
            let store = replica.state().store.clone();
            self.ack_chunk(from, chunk, &store, ctx);
        }
    }

    fn ack_dual_write(&mut self, chunk: &Rc<MigrationChunk>, ctx: &mut ProcessContext<'_>) {
        let Some(replica) = self.host.replica(chunk.to) else { return };
        let cursor = replica.state().store.copy_cursor(chunk.shard, chunk.epoch);
        let version = chunk.items.first().map_or(0, |item| item.version.0);
        let is_same_chunk =
            |(_, other): &(NodeId, Rc<MigrationChunk>)| Rc::ptr_eq(other, chunk) || other == chunk;
        let (committed, remaining): (Vec<_>, Vec<_>) =
            core::mem::take(&mut self.incoming_dual_writes).into_iter().partition(is_same_chunk);
        self.incoming_dual_writes = remaining;
        for (to, write) in committed {
            let (group, shard, epoch) = (write.from, write.shard, write.epoch);
            let cursor = Box::new(cursor.clone());
            self.send_or_loopback(
                to,
                Message::DualWriteAck { group, shard, epoch, version, cursor },
                ctx,
            );
        }
    }

    fn ack_chunk(
        &mut self,
        to: NodeId,
        chunk: &MigrationChunk,
        store: &GroupStore,
        ctx: &mut ProcessContext<'_>,
    ) {
        let MigrationChunk { shard, epoch, from: group, .. } = *chunk;
        if store.has_aborted_incoming(shard, epoch) {
            return self.send_or_loopback(
                to,
                Message::MigrationAborted { group, shard, epoch },
                ctx,
            );
        }
        let message = match store.has_received(shard, epoch) {
            true => Message::MigrationComplete { group, shard, epoch },
            false => {
                let (cursor, target_ready) =
                    (store.copy_cursor(shard, epoch), store.epoch() == epoch);
                Message::ChunkAck { group, shard, epoch, cursor: Box::new(cursor), target_ready }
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
        let mut dual_writes = core::mem::take(&mut self.incoming_dual_writes);
        dual_writes.retain(|(_, chunk)| self.local_leader(chunk.to).is_some());
        self.incoming_dual_writes = dual_writes;
    }

    // --- Blocked requests ---

    pub(super) fn block_on_key(
        &mut self,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        request: &Rc<ClientRequest>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let is_known = |it: &BlockedRequest| (it.client, it.request.op) == (client, request.op);
        if self.blocked.iter().any(is_known) {
            return;
        }
        let key = request.operation.key.clone();
        ctx.trace(ShardEvent::AwaitingKey { group, shard, key });
        let (since, last_fetch_sent_at) = (ctx.now, ctx.now);
        let blocked = BlockedRequest {
            group,
            shard,
            client,
            request: request.clone(),
            since,
            last_fetch_sent_at,
            awaited_epoch: None,
        };
        self.fetch_key(&blocked, ctx);
        self.blocked.push(blocked);
    }

    pub(super) fn block_on_shard(
        &mut self,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        request: &Rc<ClientRequest>,
        epoch: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        if self.configurations.len() < epoch as usize {
            self.request_configurations(ctx);
        }
        self.blocked.retain(|it| (it.client, it.request.op) != (client, request.op));
        let (since, last_fetch_sent_at, awaited_epoch) = (ctx.now, ctx.now, Some(epoch));
        self.blocked.push(BlockedRequest {
            group,
            shard,
            client,
            request: request.clone(),
            since,
            last_fetch_sent_at,
            awaited_epoch,
        });
    }

    fn fetch_key(&mut self, blocked: &BlockedRequest, ctx: &mut ProcessContext<'_>) {
        let Some(replica) = self.local_leader(blocked.group) else { return };
        let store = &replica.state().store;
        let key = blocked.request.operation.key.clone();
        let Some(source_group) = store.pending_fetch_source(blocked.shard, &key) else { return };
        let epoch = store.epoch();
        if let Some(to) = self.presumed_leader(source_group, ctx.id) {
            self.send_or_loopback(
                to,
                Message::Fetch { group: source_group, shard: blocked.shard, epoch, key },
                ctx,
            );
        }
    }

    fn unblock_requests(&mut self, group: GroupId) {
        if self.blocked.is_empty() {
            return;
        }
        let Some(replica) = self.host.replica(group) else { return };
        let store = &replica.state().store;
        let is_still_blocked = |it: &BlockedRequest| match it.awaited_epoch {
            _ if it.group != group => true,
            Some(epoch) => store.epoch() < epoch || store.awaits(it.shard),
            None => store.pending_fetch_source(it.shard, &it.request.operation.key).is_some(),
        };
        let (blocked, unblocked): (Vec<BlockedRequest>, Vec<BlockedRequest>) =
            core::mem::take(&mut self.blocked).into_iter().partition(is_still_blocked);
        self.blocked = blocked;
        self.tasks
            .extend(unblocked.into_iter().map(|it| Task::Client(it.client, it.group, it.request)));
    }

    pub(super) fn retry_fetches(&mut self, ctx: &mut ProcessContext<'_>) {
        let now = ctx.now;
        self.blocked.retain(|it| now.since(it.since) < MAX_BLOCK_TIME);
        for index in 0..self.blocked.len() {
            if now.since(self.blocked[index].last_fetch_sent_at) >= RETRY_INTERVAL {
                self.blocked[index].last_fetch_sent_at = now;
                let blocked = self.blocked[index].clone();
                self.fetch_key(&blocked, ctx);
            }
        }
    }

    pub(super) fn send_or_loopback(
        &mut self,
        to: NodeId,
        message: Message,
        ctx: &mut ProcessContext<'_>,
    ) {
        match message {
            // Redirecting itself would tell this server nothing new; it retransmits later anyway.
            Message::Redirect { .. } if to == ctx.id => {}
            _ if to == ctx.id => self.receive(to, message, ctx),
            _ => ctx.send(to, message),
        }
    }
}
