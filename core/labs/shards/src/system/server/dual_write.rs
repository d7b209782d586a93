//! Passes on the writes that clients make while their shard is being copied.
//!
//! Catching up by repeated scans never ends if clients write fast enough. Two strategies therefore
//! *mirror* each new write, which the source's leader does as it applies it.
//!
//! With `dual-write`, the leader sends the write to the target as a chunk of its own, and holds the
//! response until the target has committed it too. For example, x = 2 commits in g1, then in g2,
//! and only then does the client hear of it. Writes thus stall while the target is down. Once the
//! source stops serving, unacknowledged writes travel with the final chunk, and their clients are
//! answered.
//!
//! With `atomic-slot`, modelled on Redis 8, the leader responds at once and appends the write to a
//! stream. Shortly before the cutover, it pauses writes so that the stream can drain
//! (`write_pause`).
//!
//! The [crate documentation](crate) defines the terms.

use super::{KvHandler, PendingRequest, Server};
use crate::configuration::MigrationId;
use crate::system::app::{ApplyResult, KvOutput};
use crate::system::bugs::Bug;
use crate::system::chunk::{CopyCursor, KvBatch, MigrationChunk};
use crate::system::machine::ProcessContext;
use crate::system::message::{Message, OperationId, ShardingMessage};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_sharding::server::RETRY_INTERVAL;

/// A write that the source has sent to the target, which has not acknowledged it yet.
#[derive(Clone, Debug)]
pub(super) struct PendingDualWrite {
    chunk: Rc<MigrationChunk>,
    /// `None` if no client awaits the write at this node, as when an earlier leader proposed it.
    waiter: Option<PendingRequest>,
    /// The client's response, which is held back until the target has the write.
    outcome: Outcome,
    sent_at: Time,
}

/// A write that the target has proposed, and acknowledges to `sender` once it is applied.
#[derive(Clone, Debug)]
pub(super) struct IncomingDualWrite {
    pub(super) sender: NodeId,
    pub(super) chunk: Rc<MigrationChunk>,
}

impl PendingDualWrite {
    fn version(&self) -> u64 {
        self.chunk.batch.items.first().map_or(0, |item| item.version.0)
    }
}

impl KvHandler {
    /// Streams or dual-writes a write to a migrating shard. Returns true if the response must wait.
    pub(super) fn mirror_write(
        server: &mut Server,
        group: GroupId,
        waiter: Option<&PendingRequest>,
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
        let migration = MigrationId { shard, epoch: store.epoch() + 1 };
        let is_being_copied = server.transfer_cursor(migration).is_some();
        if !is_being_copied {
            return false;
        }
        let Some(local) = store.shard(shard) else { return false };
        // A stream needs each write once. Under dual writes, a duplicate is sent again, because its
        // client must not be answered before the target has the write.
        if strategy.uses_stream() && !is_duplicate {
            server.handler.streams.entry(migration).or_default().push(item);
            return false;
        }
        if !strategy.uses_dual_writes() {
            return false;
        }
        let next_config = server.history().get(migration.epoch);
        let Some(to) = next_config.and_then(|next| next.owner(shard)) else { return false };
        let chunk = Rc::new(MigrationChunk {
            shard,
            epoch: migration.epoch,
            from: group,
            to,
            // The cursors delimit a chunk of the background copy, so a dual write leaves them
            // empty.
            start: CopyCursor::default(),
            end: CopyCursor::default(),
            batch: KvBatch { is_dual_write: true, ..KvBatch::new(Vec::from([(**item).clone()])) },
            handoff: None,
            is_final: false,
            total_items: local.data.key_count(),
            checksum: None,
        });
        let outcome = Outcome::Written(item.clone());
        let write = PendingDualWrite { chunk, waiter: waiter.cloned(), outcome, sent_at: ctx.now };
        Self::send_dual_write(server, write, ctx)
    }

    /// Sends a write to the target group, and returns true if the response must wait for its
    /// acknowledgement. A retried request sends the write again and also waits.
    fn send_dual_write(
        server: &mut Server,
        write: PendingDualWrite,
        ctx: &mut ProcessContext<'_>,
    ) -> bool {
        if let Some(target) = server.presumed_leader(write.chunk.to, ctx.id) {
            server.send_or_loopback(target, ShardingMessage::Chunk(write.chunk.clone()), ctx);
        }
        // This planted bug answers the client without waiting for the target.
        if server.handler.config.bugs.contains(Bug::EarlyDualWriteAck) {
            return false;
        }
        server.handler.unacked_dual_writes.push(write);
        true
    }

    /// The oldest version in flight as a dual write. The background copy uses it to tell which
    /// writes are already on their way to the target.
    pub(super) fn first_unacked_version(&self, migration: MigrationId) -> Option<u64> {
        if self.config.bugs.contains(Bug::EarlyDualWriteAck) {
            // This planted bug tracks no acknowledgements. Version 0 claims that every write is
            // already on its way.
            return Some(0);
        }
        let unacked =
            self.unacked_dual_writes.iter().filter(|write| write.chunk.migration() == migration);
        unacked.map(PendingDualWrite::version).min()
    }

    /// The target has committed the write of `version`, and its copy of the shard has reached
    /// `cursor`.
    pub(super) fn on_dual_write_ack(
        server: &mut Server,
        migration: MigrationId,
        version: u64,
        cursor: CopyCursor,
        ctx: &mut ProcessContext<'_>,
    ) {
        server.handler.complete_dual_writes(ctx, |write| {
            write.chunk.migration() == migration && write.version() == version
        });
        let Some(acked) = server.transfer_cursor(migration) else { return };
        // The target moves its cursor past consecutive dual writes. Adopting that cursor saves
        // copying them again, but only between two rounds: a round in progress keeps its bounds.
        let is_at_round_start = cursor.round == acked.round && cursor.last_key.is_none();
        let has_advanced = cursor.from_version > acked.from_version;
        if is_at_round_start && has_advanced {
            server.set_transfer_cursor(migration, cursor);
        }
    }

    /// At the target: acknowledges a dual write that has just been applied.
    pub(super) fn ack_dual_write(
        server: &mut Server,
        chunk: &Rc<MigrationChunk>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(replica) = server.replica(chunk.to) else { return };
        let cursor = replica.state().store.copy_cursor(chunk.shard, chunk.epoch);
        let version = chunk.batch.items.first().map_or(0, |item| item.version.0);
        let is_same_chunk =
            |write: &IncomingDualWrite| Rc::ptr_eq(&write.chunk, chunk) || write.chunk == *chunk;
        let (committed, remaining): (Vec<_>, Vec<_>) =
            core::mem::take(&mut server.handler.incoming_dual_writes)
                .into_iter()
                .partition(is_same_chunk);
        server.handler.incoming_dual_writes = remaining;
        for write in committed {
            let MigrationChunk { from: group, shard, epoch, .. } = *write.chunk;
            let cursor = Box::new(cursor.clone());
            Self::deliver(
                server,
                write.sender,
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
        server.handler.complete_dual_writes(ctx, |write| {
            write.chunk.from == group && write.chunk.epoch <= epoch
        });
        Self::end_pauses(server, group);
    }

    /// Sends the responses that were held back for the writes that match.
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
        for PendingDualWrite { waiter, outcome, .. } in completed {
            if let Some(PendingRequest { client, request }) = waiter {
                ctx.send(client, Message::Response { id: OperationId::of(&request), outcome });
            }
        }
    }

    /// Resends unacknowledged writes, or redirects their clients if leadership was lost.
    pub(super) fn retry_dual_writes(server: &mut Server, ctx: &mut ProcessContext<'_>) {
        let mut waiting = core::mem::take(&mut server.handler.unacked_dual_writes);
        waiting.retain(|write| {
            let is_leader = server.local_leader(write.chunk.from).is_some();
            if !is_leader && let Some(PendingRequest { client, request }) = &write.waiter {
                Self::reply_not_leader(server, write.chunk.from, *client, request.op, ctx);
            }
            is_leader
        });
        let now = ctx.now;
        let is_overdue = |write: &&PendingDualWrite| now.since(write.sent_at) >= RETRY_INTERVAL;
        let mut overdue_groups: Vec<GroupId> =
            waiting.iter().filter(is_overdue).map(|write| write.chunk.to).collect();
        server.handler.unacked_dual_writes = waiting;
        overdue_groups.sort();
        overdue_groups.dedup();
        for group in overdue_groups {
            // The target's leader may have changed.
            server.guess_next_leader(group);
            Self::resend_dual_writes(server, group, ctx);
        }
    }

    /// Sends all unacknowledged writes for the target `group` to its presumed leader again.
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
}
