//! Implements the callbacks through which the shared server runs this lab's client protocol and
//! migration strategies.
//!
//! The shared server moves chunks and knows nothing of strategies. It asks here when to cut over
//! and what to send next, and most answers come from the configured `MigrationProtocol`. The
//! `Handler` trait documents each callback. The [crate documentation](crate) defines the terms.

use super::dual_write::IncomingDualWrite;
use super::{KvHandler, PendingRequest, Server};
use crate::configuration::{MigrationId, ShardId};
use crate::system::app::{ApplyResult, KvService, ShardCommand};
use crate::system::bugs::Bug;
use crate::system::chunk::{CopyCursor, MigrationChunk, limit_client_state_bytes};
use crate::system::data::ShardData;
use crate::system::machine::{Process, ProcessContext};
use crate::system::message::{ShardEvent, ShardingEvent};
use crate::system::store::{GroupStore, OutgoingShard};
use crate::system::strategy::{CopySource, MigrationStrategy, handoff_only};
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};
use shardlab_raft::EntryId;
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::NodeEvent;
use shardlab_sharding::catch_up::MIN_CHUNK_BYTES;
use shardlab_sharding::server::{Cutover, Handler, ProposalError};

impl Handler for KvHandler {
    type Service = KvService;
    type Machine = Process;
    type Token = PendingRequest;

    fn wrap_event(event: ShardingEvent) -> NodeEvent<ShardEvent> {
        ShardEvent::Sharding(event).into()
    }

    fn on_applied(
        server: &mut Server,
        group: GroupId,
        _: EntryId,
        result: &ApplyResult,
        pending: Option<PendingRequest>,
        ctx: &mut ProcessContext<'_>,
    ) {
        Self::respond(server, group, pending, result, ctx);
        Self::on_migration_progress(server, group, result, ctx);
    }

    fn on_proposal_failed(
        server: &mut Server,
        group: GroupId,
        PendingRequest { client, request }: PendingRequest,
        _: ProposalError,
        ctx: &mut ProcessContext<'_>,
    ) {
        Self::reply_not_leader(server, group, client, request.op, ctx);
    }

    fn on_deferred(
        server: &mut Server,
        group: GroupId,
        PendingRequest { client, request }: PendingRequest,
        ctx: &mut ProcessContext<'_>,
    ) {
        Self::handle_request(server, client, group, &request, ctx);
    }

    fn on_poll(server: &mut Server, ctx: &mut ProcessContext<'_>) {
        Self::propose_gc(server, ctx);
        Self::run_planner(server, ctx);
    }

    fn cutover(&self, data: &ShardData, cursor: &CopyCursor, target_ready: bool) -> Cutover {
        let strategy = self.config.strategy.protocol();
        if (target_ready && self.drops_tail(cursor))
            || strategy.can_cut_over(data, cursor, target_ready)
        {
            Cutover::Ready
        } else if strategy.should_pause_writes(data, cursor, target_ready) {
            Cutover::PauseWrites
        } else {
            Cutover::NotReady
        }
    }

    fn next_chunk(
        &self,
        outgoing: &OutgoingShard,
        cursor: &CopyCursor,
        source_stopped: bool,
        max_bytes: u64,
    ) -> Option<MigrationChunk> {
        let migration = outgoing.migration();
        let strategy = self.config.strategy.protocol();
        let source = CopySource {
            data: &outgoing.data,
            stream: self.streams.get(&migration),
            first_dual_write: self.first_unacked_version(migration),
        };
        let mut step = strategy.next_batch(source, cursor, source_stopped, max_bytes)?;
        if source_stopped && self.drops_tail(cursor) {
            step = handoff_only(&outgoing.data, cursor);
        }
        if let Some(handoff) = &mut step.handoff
            && self.config.sharding.verify_checksums
        {
            Rc::make_mut(handoff).checksum = Some(outgoing.data.handoff_checksum());
        }
        let chunk = MigrationChunk::new(outgoing, cursor, step);
        Some(limit_client_state_bytes(chunk, max_bytes.max(MIN_CHUNK_BYTES)))
    }

    fn is_throttled_after_cutover(&self, cursor: &CopyCursor) -> bool {
        // On-demand migration sends the handoff in round 0, then backfills the serving target.
        let is_backfill = self.config.strategy == MigrationStrategy::OnDemand && cursor.round > 0;
        is_backfill || self.config.strategy.protocol().copies_offline()
    }

    /// Starts a pause, unless one began within `PAUSE_INTERVAL`. To enforce that, a pause's start
    /// time stays in `writes_paused_since` after its writes have resumed.
    fn pause_writes(&mut self, group: GroupId, shard: ShardId, now: Time) {
        self.writes_paused_since.entry((group, shard)).or_insert(now);
    }

    fn on_chunk_acked(&mut self, migration: MigrationId, cursor: &CopyCursor) {
        if let Some(stream) = self.streams.get_mut(&migration) {
            stream.truncate_before(cursor.from_version);
        }
    }

    /// Proposes dual writes and fetched keys at once, since they need not continue the copy.
    fn intercept_chunk(
        server: &mut Server,
        from: NodeId,
        chunk: &Rc<MigrationChunk>,
        ctx: &mut ProcessContext<'_>,
    ) -> bool {
        let is_unfinished = |store: &GroupStore| {
            !store.has_received(chunk.shard, chunk.epoch)
                && !store.has_aborted_incoming(chunk.shard, chunk.epoch)
        };
        // A dual write that arrives after the migration has ended is left to the shared protocol.
        let is_wanted_dual_write =
            chunk.batch.is_dual_write && server.store(chunk.to).is_some_and(is_unfinished);
        let is_fetch_reply = chunk.batch.requested_key.is_some();
        if !is_wanted_dual_write && !is_fetch_reply {
            return false;
        }
        if is_wanted_dual_write {
            server.discover_epoch(chunk.epoch, ctx);
            let write = IncomingDualWrite { sender: from, chunk: chunk.clone() };
            server.handler.incoming_dual_writes.push(write);
        }
        server.propose_idempotent(chunk.to, ShardCommand::Install(chunk.clone()), ctx.now);
        true
    }

    fn retry_migrations(server: &mut Server, ctx: &mut ProcessContext<'_>) {
        // Forget the dual writes of groups that this node no longer leads. The source resends them.
        let mut dual_writes = core::mem::take(&mut server.handler.incoming_dual_writes);
        dual_writes.retain(|write| server.local_leader(write.chunk.to).is_some());
        server.handler.incoming_dual_writes = dual_writes;
        Self::retry_fetches(server, ctx);
        Self::retry_dual_writes(server, ctx);
        Self::expire_pauses(server, ctx.now);
    }

    fn on_redirected(server: &mut Server, group: GroupId, ctx: &mut ProcessContext<'_>) {
        Self::resend_dual_writes(server, group, ctx);
    }

    fn on_transfer_suspended(
        server: &mut Server,
        group: GroupId,
        migration: MigrationId,
        ctx: &mut ProcessContext<'_>,
    ) {
        server.handler.streams.remove(&migration);
        Self::release_held_writes(server, group, migration.epoch, ctx);
    }
}

impl KvHandler {
    /// Handles an applied migration entry, whether `group` is the target or the source.
    fn on_migration_progress(
        server: &mut Server,
        group: GroupId,
        result: &ApplyResult,
        ctx: &mut ProcessContext<'_>,
    ) {
        // With `forward_requests`, requests for a migrating shard are held instead of rejected.
        // Adopting an epoch or aborting an outgoing migration can decide which group serves them.
        if server.handler.config.features.forward_requests
            && matches!(result, ApplyResult::Adopted(_) | ApplyResult::OutgoingAborted { .. })
        {
            Self::unblock_requests(server, group);
        }
        let chunk = match result {
            // `Installed` results from the handoff chunk, and `Copied` from any other.
            ApplyResult::Installed(installed) => &installed.chunk,
            ApplyResult::Copied(chunk) | ApplyResult::ChecksumMismatch(chunk) => chunk,
            // This group was the source and has deleted its copy, so it has nothing more to send.
            ApplyResult::Released { outgoing, .. } => {
                server.handler.streams.remove(&outgoing.migration());
                return;
            }
            ApplyResult::Adopted(transition) => {
                // A stream outlives its migration if this node missed the end of it.
                let base_epoch = server.history().base_epoch();
                server.handler.streams.retain(|migration, _| migration.epoch > base_epoch);
                server.handler.reset_load_after_split_or_merge(group, &transition.configuration);
                // As a source, the group may have paused writes or be awaiting dual-write acks.
                return Self::release_held_writes(
                    server,
                    group,
                    transition.configuration.epoch,
                    ctx,
                );
            }
            _ => return,
        };
        if chunk.batch.is_dual_write {
            return Self::ack_dual_write(server, chunk, ctx);
        }
        Self::unblock_requests(server, chunk.to);
    }

    /// Whether a planted bug (a deliberate fault for the checkers to detect) skips the tail: after
    /// a complete round, the source wrongly assumes that the target has all later writes.
    fn drops_tail(&self, cursor: &CopyCursor) -> bool {
        let (bugs, strategy) = (self.config.bugs, self.config.strategy);
        let is_enabled = match strategy {
            MigrationStrategy::DualWrite => bugs.contains(Bug::EarlyDualWriteAck),
            MigrationStrategy::AtomicSlot => bugs.contains(Bug::EarlyCutover),
            MigrationStrategy::StopCopy
            | MigrationStrategy::CatchUp
            | MigrationStrategy::OnDemand => false,
        };
        is_enabled && cursor.is_between_rounds()
    }
}
