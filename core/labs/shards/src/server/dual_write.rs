//! Dual writes and the pre-cutover write pause.
//!
//! Both belong to shard migration strategies and run on the leader of the source group. A migration
//! is identified by a `(ShardId, u32)`: the shard and the configuration epoch that reassigns it.
//! A *background copy* sends the shard's existing keys to the target group in *chunks*, while new
//! writes are mirrored as described below. `op` is the sequence number of a client's request.
//!
//! With `dual-write`, a write is acknowledged only after the target commits it too, so writes stall
//! while the target is down. Once the source stops serving, unacknowledged writes travel with the
//! final chunk and their clients are answered.
//!
//! With the `atomic-slot` strategy, modelled on Redis 8, writes are streamed to the target
//! asynchronously. Before the *cutover*, when the source stops serving the shard, writes pause so
//! that the stream can drain; reads continue.

use super::{KvHandler, Server};
use crate::app::{ApplyResult, KvOutput};
use crate::bugs::Bug;
use crate::chunk::{CopyCursor, KvBatch, MigrationChunk};
use crate::configuration::ShardId;
use crate::data::{ClientRequest, ShardData};
use crate::machine::ProcessContext;
use crate::message::{Message, ShardEvent, ShardingMessage};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_sharding::server::RETRY_INTERVAL;
use shardlab_storage::Item;

/// After this long, writes resume and the cutover is postponed.
const MAX_WRITE_PAUSE: Duration = Duration::millis(200);
/// Minimum time between the starts of two pauses.
const PAUSE_INTERVAL: Duration = Duration::millis(600);

#[derive(Clone, Debug)]
pub(super) struct PendingDualWrite {
    chunk: Rc<MigrationChunk>,
    /// The waiting client and the sequence number of its request.
    client: Option<(NodeId, u32)>,
    /// The client's response, which is held back until the target has the write.
    response: Message,
    sent_at: Time,
}

#[derive(Clone, Debug)]
pub(super) struct PausedWrite {
    client: NodeId,
    group: GroupId,
    shard: ShardId,
    request: Rc<ClientRequest>,
}

impl PendingDualWrite {
    fn version(&self) -> u64 {
        self.chunk.batch.items.first().map_or(0, |item| item.version.0)
    }
}

impl KvHandler {
    /// Streams or dual-writes a write to a migrating shard. Returns true if the response must wait.
    /// `client` is the waiting client and the sequence number of its request.
    pub(super) fn mirror_write(
        server: &mut Server,
        group: GroupId,
        client: Option<(NodeId, u32)>,
        result: &ApplyResult,
        ctx: &mut ProcessContext<'_>,
    ) -> bool {
        let strategy = server.handler.config.strategy.protocol();
        if !strategy.uses_stream() && !strategy.uses_dual_writes() {
            return false;
        }
        let Some(replica) = server.local_leader(group) else { return false };
        let store = &replica.state().store;
        // The outcome of a duplicate is the write that its first execution made.
        let ApplyResult::Service(KvOutput::Executed {
            shard,
            is_duplicate,
            outcome: Outcome::Written(ref item),
        }) = *result
        else {
            return false;
        };
        // The source still serves this shard, so its migration belongs to the next epoch.
        let (epoch, data) = (store.epoch() + 1, store.shard(shard).map(|it| it.data.clone()));
        let (Some(data), true) = (data, server.transfer_cursor((shard, epoch)).is_some()) else {
            return false;
        };
        if strategy.uses_stream() && !is_duplicate {
            server.handler.streams.entry((shard, epoch)).or_default().push(item);
            return false;
        }
        let op = client.map_or(0, |(_, op)| op);
        let response = Message::Response { op, outcome: Outcome::Written(item.clone()) };
        let migration = (group, shard, epoch);
        strategy.uses_dual_writes()
            && Self::send_dual_write(server, migration, client, response, (item, &data), ctx)
    }

    /// Sends `item` to the target group and returns true if the response must wait for its
    /// acknowledgement. A retried request sends the item again and also waits.
    fn send_dual_write(
        server: &mut Server,
        (from, shard, epoch): (GroupId, ShardId, u32),
        client: Option<(NodeId, u32)>,
        response: Message,
        (item, data): (&Rc<Item>, &ShardData),
        ctx: &mut ProcessContext<'_>,
    ) -> bool {
        // Epochs start at 1, so the configuration of `epoch` is at index `epoch - 1`.
        let next_config = server.configurations().get(epoch as usize - 1);
        let Some(to) = next_config.and_then(|next| next.owner(shard)) else { return false };
        // `start` and `end` delimit a chunk of the background copy, so a dual write leaves them
        // empty.
        let (start, end) = (CopyCursor::default(), CopyCursor::default());
        let batch = KvBatch { is_dual_write: true, ..KvBatch::new(Vec::from([(**item).clone()])) };
        let chunk = Rc::new(MigrationChunk {
            shard,
            epoch,
            from,
            to,
            start,
            end,
            batch,
            handoff: None,
            is_final: false,
            total_items: data.key_count(),
            checksum: None,
        });
        if let Some(target) = server.presumed_leader(to, ctx.id) {
            server.send_or_loopback(target, ShardingMessage::Chunk(chunk.clone()), ctx);
        }
        // This planted bug answers the client without waiting for the target.
        if server.handler.config.bugs.contains(Bug::EarlyDualWriteAck) {
            return false;
        }
        server.handler.unacked_dual_writes.push(PendingDualWrite {
            chunk,
            client,
            response,
            sent_at: ctx.now,
        });
        true
    }

    /// The oldest version in flight as a dual write. The background copy uses it to tell which
    /// writes are already on their way to the target.
    pub(super) fn first_unacked_version(&self, migration: (ShardId, u32)) -> Option<u64> {
        if self.config.bugs.contains(Bug::EarlyDualWriteAck) {
            // This planted bug tracks no acknowledgements. Version 0 claims that every write is
            // already on its way.
            return Some(0);
        }
        let unacked = self
            .unacked_dual_writes
            .iter()
            .filter(|it| (it.chunk.shard, it.chunk.epoch) == migration);
        unacked.map(PendingDualWrite::version).min()
    }

    /// The target has committed the write of `version`, and its copy of the shard has reached
    /// `cursor`.
    pub(super) fn on_dual_write_ack(
        server: &mut Server,
        migration: (ShardId, u32),
        (version, cursor): (u64, CopyCursor),
        ctx: &mut ProcessContext<'_>,
    ) {
        server.handler.complete_dual_writes(ctx, |it| {
            (it.chunk.shard, it.chunk.epoch) == migration && it.version() == version
        });
        let Some(acked) = server.transfer_cursor(migration) else { return };
        // Adopt the target's cursor if dual writes have advanced it between two rounds.
        if cursor.round == acked.round
            && cursor.last_key.is_none()
            && cursor.from_version > acked.from_version
        {
            server.set_transfer_cursor(migration, cursor);
        }
    }

    pub(super) fn ack_dual_write(
        server: &mut Server,
        chunk: &Rc<MigrationChunk>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(replica) = server.replica(chunk.to) else { return };
        let cursor = replica.state().store.copy_cursor(chunk.shard, chunk.epoch);
        let version = chunk.batch.items.first().map_or(0, |item| item.version.0);
        let is_same_chunk =
            |(_, other): &(NodeId, Rc<MigrationChunk>)| Rc::ptr_eq(other, chunk) || other == chunk;
        let (committed, remaining): (Vec<_>, Vec<_>) =
            core::mem::take(&mut server.handler.incoming_dual_writes)
                .into_iter()
                .partition(is_same_chunk);
        server.handler.incoming_dual_writes = remaining;
        for (to, write) in committed {
            let (group, shard, epoch) = (write.from, write.shard, write.epoch);
            let cursor = Box::new(cursor.clone());
            Self::deliver(
                server,
                to,
                Message::DualWriteAck { group, shard, epoch, version, cursor },
                ctx,
            );
        }
    }

    /// Answers the group's pending dual writes up to `epoch` and resumes its paused writes. Called
    /// when the group moves to `epoch` or gives up the migration.
    pub(super) fn release_held_writes(
        server: &mut Server,
        group: GroupId,
        epoch: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        server
            .handler
            .complete_dual_writes(ctx, |it| it.chunk.from == group && it.chunk.epoch <= epoch);
        server.handler.writes_paused_since.retain(|(paused_group, _), _| *paused_group != group);
        Self::resume_writes(server, |it| it.group == group);
    }

    fn complete_dual_writes(
        &mut self,
        ctx: &mut ProcessContext<'_>,
        predicate: impl Fn(&PendingDualWrite) -> bool,
    ) {
        if !self.unacked_dual_writes.iter().any(&predicate) {
            return;
        }
        let (completed, remaining): (Vec<PendingDualWrite>, Vec<PendingDualWrite>) =
            core::mem::take(&mut self.unacked_dual_writes).into_iter().partition(predicate);
        self.unacked_dual_writes = remaining;
        for PendingDualWrite { client, response, .. } in completed {
            if let Some((client, _)) = client {
                ctx.send(client, response);
            }
        }
    }

    /// Resends unacknowledged writes, or redirects their clients if leadership was lost.
    pub(super) fn retry_dual_writes(server: &mut Server, ctx: &mut ProcessContext<'_>) {
        let mut waiting = core::mem::take(&mut server.handler.unacked_dual_writes);
        waiting.retain(|write| {
            let is_leader = server.local_leader(write.chunk.from).is_some();
            if let (false, Some((client, op))) = (is_leader, write.client) {
                Self::reply_not_leader(server, write.chunk.from, client, op, ctx);
            }
            is_leader
        });
        let now = ctx.now;
        let is_overdue = |it: &&PendingDualWrite| now.since(it.sent_at) >= RETRY_INTERVAL;
        let mut overdue_groups: Vec<GroupId> =
            waiting.iter().filter(is_overdue).map(|it| it.chunk.to).collect();
        // Keep any dual writes that were queued while the list was taken out.
        waiting.append(&mut server.handler.unacked_dual_writes);
        server.handler.unacked_dual_writes = waiting;
        overdue_groups.sort();
        overdue_groups.dedup();
        for group in overdue_groups {
            // The target's leader may have changed.
            server.guess_next_leader(group);
            Self::resend_dual_writes(server, group, ctx);
        }
    }

    pub(super) fn resend_dual_writes(
        server: &mut Server,
        group: GroupId,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(target) = server.presumed_leader(group, ctx.id) else { return };
        let mut chunks = Vec::new();
        for write in
            server.handler.unacked_dual_writes.iter_mut().filter(|write| write.chunk.to == group)
        {
            write.sent_at = ctx.now;
            chunks.push(write.chunk.clone());
        }
        for chunk in chunks {
            server.send_or_loopback(target, ShardingMessage::Chunk(chunk), ctx);
        }
    }

    // --- Paused writes ---------------------------------------------------------------------------

    /// Returns true if the request was deferred.
    pub(super) fn defer_if_paused(
        &mut self,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        request: &Rc<ClientRequest>,
        ctx: &mut ProcessContext<'_>,
    ) -> bool {
        let since = self.writes_paused_since.get(&(group, shard));
        let is_paused = since.is_some_and(|since| ctx.now.since(*since) < MAX_WRITE_PAUSE);
        if !is_paused || request.operation.kind.is_read() {
            return false;
        }
        if !self.paused_writes.iter().any(|it| (it.client, it.request.op) == (client, request.op)) {
            ctx.trace(ShardEvent::WritePaused { group, shard, key: request.operation.key.clone() });
            self.paused_writes.push(PausedWrite { client, group, shard, request: request.clone() });
        }
        true
    }

    pub(super) fn expire_pauses(server: &mut Server, now: Time) {
        server.handler.writes_paused_since.retain(|_, since| now.since(*since) < PAUSE_INTERVAL);
        let expired: Vec<(GroupId, ShardId)> = server
            .handler
            .writes_paused_since
            .iter()
            .filter(|(_, since)| now.since(**since) >= MAX_WRITE_PAUSE)
            .map(|(group_and_shard, _)| *group_and_shard)
            .collect();
        Self::resume_writes(server, |it| expired.contains(&(it.group, it.shard)));
    }

    fn resume_writes(server: &mut Server, can_resume: impl Fn(&PausedWrite) -> bool) {
        if server.handler.paused_writes.is_empty() {
            return;
        }
        let (resumed, paused): (Vec<PausedWrite>, Vec<PausedWrite>) =
            core::mem::take(&mut server.handler.paused_writes).into_iter().partition(can_resume);
        server.handler.paused_writes = paused;
        for it in resumed {
            server.defer(it.group, (it.client, it.request));
        }
    }
}
