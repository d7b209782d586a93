//! The source side of a migration.
//!
//! Each shard is sent stop-and-wait, with adaptive chunk sizes and exponential backoff. Bytes in
//! flight per node are bounded, so that chunks do not delay Raft heartbeats on the same links. The
//! source deletes (*releases*) a shard only after the target has committed all of it.
//!
//! A migration is identified by its shard and the *epoch* that moves it. Epochs number the
//! *configurations*, the versions of the shard-to-group assignment.
//!
//! Copying proceeds in *rounds*, each of which sends the versions written since the previous one. A
//! *pre-copy* runs while the source still serves the shard, and its *tail* is what remains when the
//! source stops. The *handoff* is the state other than keys that the target needs to start serving.
//!
//! The *cursor* is the position that the target's copy has reached. At the *cutover*, the source
//! stops serving. The *throttle* is the optional migration rate limit.

use super::{Cutover, Handler, RETRY_INTERVAL, Server, ServerContext};
use crate::app::ShardCommand;
use crate::catch_up::{MAX_CHUNK_BYTES, MIN_CHUNK_BYTES};
use crate::chunk::MigrationChunk;
use crate::configuration::{Configuration, ShardId};
use crate::message::{ShardingEvent, ShardingMessage};
use crate::service::Service;
use crate::store::{GroupStore, OutgoingShard, ShardPhase};
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;

/// Per node. A single chunk may exceed this.
const MAX_IN_FLIGHT_BYTES: u64 = 64 << 10;
const MAX_RETRY_BACKOFF: Duration = Duration::seconds(4);

/// Chunks grow again when acknowledged faster than this.
const FAST_ACK: Duration = Duration::millis(60);

/// The source leader's volatile state for one migration.
#[derive(Clone, Debug)]
pub(super) struct Transfer<S: Service> {
    /// Last acknowledged cursor.
    cursor: S::Cursor,
    /// The target has adopted the migration's epoch.
    target_ready: bool,
    /// Send time and size of the unacknowledged chunk.
    in_flight: Option<(Time, u64)>,
    /// Recipient of the latest chunk, until an acknowledgement clears it.
    unacked_recipient: Option<(GroupId, NodeId)>,
    /// Overrides the presumed leader for the next chunk; see `on_redirect`.
    leader_hint: Option<NodeId>,
    /// Retransmission timeout; doubles on each retry.
    retry_backoff: Duration,
    chunk_bytes: u64,
    /// Shortest round trip since the last timeout.
    min_rtt: Duration,
    /// The value of `retry_backoff` after an acknowledgement.
    base_timeout: Duration,
    timed_out: bool,
    /// Send time of the latest probe, an empty chunk that asks for the target's cursor.
    probed_at: Option<Time>,
    /// First and latest time that the throttle deferred the next chunk.
    throttled_period: Option<(Time, Time)>,
}

impl<S: Service> Default for Transfer<S> {
    fn default() -> Self {
        Self {
            cursor: S::Cursor::default(),
            target_ready: false,
            in_flight: None,
            unacked_recipient: None,
            leader_hint: None,
            retry_backoff: RETRY_INTERVAL,
            chunk_bytes: MAX_CHUNK_BYTES,
            min_rtt: MAX_RETRY_BACKOFF,
            base_timeout: RETRY_INTERVAL,
            timed_out: false,
            probed_at: None,
            throttled_period: None,
        }
    }
}

impl<S: Service> Transfer<S> {
    /// Adapts the chunk size and timeout to the measured round trip. `scaled(200)` means 200 %.
    fn after_ack(&self, cursor: S::Cursor, now: Time) -> Self {
        let Self { chunk_bytes: mut bytes, mut min_rtt, mut base_timeout, probed_at, .. } = *self;
        let elapsed = self.in_flight.map_or(MAX_RETRY_BACKOFF, |(at, _)| now.since(at));
        let mut growth_threshold = FAST_ACK;
        if self.timed_out {
            // Karn's algorithm: an acknowledgement after a retransmission gives no RTT sample.
            min_rtt = MAX_RETRY_BACKOFF;
            if bytes == MIN_CHUNK_BYTES {
                // Chunks cannot shrink further, so allow them more time instead.
                base_timeout = base_timeout.scaled(200).min(RETRY_INTERVAL.scaled(400));
            }
        } else if cursor != self.cursor {
            // Compare with the minimum RTT, since distant links are slow at any chunk size.
            min_rtt = min_rtt.min(elapsed);
            growth_threshold = min_rtt.scaled(125).min(base_timeout).max(FAST_ACK);
            base_timeout = base_timeout.min(elapsed.scaled(200)).max(RETRY_INTERVAL);
        }
        if elapsed < growth_threshold {
            bytes = (bytes * 2).min(MAX_CHUNK_BYTES);
        }
        Self {
            cursor,
            chunk_bytes: bytes,
            min_rtt,
            base_timeout,
            retry_backoff: base_timeout,
            probed_at,
            ..Self::default()
        }
    }
}

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    /// The last acknowledged cursor of a migration that this server is sending.
    #[must_use]
    pub fn transfer_cursor(&self, migration: (ShardId, u32)) -> Option<&S::Cursor> {
        Some(&self.transfers.get(&migration)?.cursor)
    }

    /// Records progress that the target has reported other than by a `ChunkAck`.
    pub fn set_transfer_cursor(&mut self, migration: (ShardId, u32), cursor: S::Cursor) {
        if let Some(transfer) = self.transfers.get_mut(&migration) {
            transfer.cursor = cursor;
        }
    }

    pub(super) fn send_outgoing(&mut self, store: &GroupStore<S>, ctx: &mut ServerContext<'_, H>) {
        for outgoing in store.outgoing_shards() {
            // On a cancellation request, ask the target to abort. It may be too late for the target
            // to comply, so keep copying as well.
            if self.migration_control.is_cancel_requested(outgoing.shard, outgoing.epoch) {
                self.send_abort((outgoing.shard, outgoing.epoch), outgoing.to, ctx);
            }
            let source_stopped = true;
            self.send_next_chunk(outgoing, source_stopped, ctx);
        }
    }

    /// Advances any pre-copy. Returns true once the group may stop serving the shards that it loses
    /// in `next`.
    pub(super) fn prepare_cutover(
        &mut self,
        group: GroupId,
        store: &GroupStore<S>,
        next: &Configuration,
        ctx: &mut ServerContext<'_, H>,
    ) -> bool {
        let Some(current) = store.configuration() else { return true };
        let moves = current.moves(next);
        let (mut may_stop_serving, mut may_pause_writes) = (true, true);
        for &(shard, from, to) in moves.iter().filter(|(_, from, _)| *from == Some(group)) {
            let (Some(to), Some(local)) = (to, store.shard(shard)) else { continue };
            if local.phase != ShardPhase::Serving {
                continue;
            }
            let migration = (shard, next.epoch);
            // An aborted migration is over; a cancelled one (below) still awaits its abort.
            if store.is_migration_aborted(shard, next.epoch) {
                continue;
            }
            if self.migration_control.is_cancel_requested(shard, next.epoch)
                || self.migration_control.is_paused(shard)
            {
                (may_stop_serving, may_pause_writes) = (false, false);
                self.suspend_transfer(group, migration, ctx);
                if self.migration_control.is_cancel_requested(shard, next.epoch) {
                    self.send_abort(migration, to, ctx);
                }
                continue;
            }
            let transfer = self.transfers.entry(migration).or_default();
            // A target is ready once it adopts `next`. A target that also loses shards first waits
            // here for its own targets, so two groups that swap shards would wait for each other
            // forever. Such a target therefore counts as ready.
            let target_ready =
                transfer.target_ready || moves.iter().any(|(_, from, _)| *from == Some(to));
            match self.handler.cutover(&local.data, &transfer.cursor, target_ready) {
                Cutover::Ready => continue,
                Cutover::NotReady => may_pause_writes = false,
                Cutover::PauseWrites => {}
            }
            may_stop_serving = false;
            let (epoch, data) = (next.epoch, local.data.clone());
            let source_stopped = false;
            self.send_next_chunk(
                &OutgoingShard { shard, epoch, from: from.unwrap_or(group), to, data },
                source_stopped,
                ctx,
            );
        }
        if !may_stop_serving && may_pause_writes {
            // Pause writes so that the copies can catch up. Adopting `next` cuts over all these
            // shards together, so the pause starts only when every unfinished copy asks for it.
            for (shard, ..) in moves.iter().filter(|(_, from, _)| *from == Some(group)) {
                self.handler.pause_writes(group, *shard, ctx.now);
            }
        }
        may_stop_serving
    }

    fn send_next_chunk(
        &mut self,
        outgoing: &OutgoingShard<S>,
        source_stopped: bool,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let migration = (outgoing.shard, outgoing.epoch);
        let mut transfer = self.transfers.get(&migration).cloned().unwrap_or_default();
        if let Some((at, _)) = transfer.in_flight {
            if ctx.now.since(at) < transfer.retry_backoff {
                return;
            }
            // Timed out; the target's leader may have changed.
            transfer.retry_backoff = Duration(transfer.retry_backoff.0 * 2).min(MAX_RETRY_BACKOFF);
            transfer.chunk_bytes = (transfer.chunk_bytes / 4).max(MIN_CHUNK_BYTES);
            (transfer.in_flight, transfer.timed_out) = (None, true);
            // Migrations to a group share one leader guess. Advance it only if it still names the
            // unresponsive node. Otherwise three transfers that time out together would advance it
            // three times, which with three replicas leads back to that node.
            if self.presumed_leader(outgoing.to, ctx.id)
                == transfer.unacked_recipient.map(|(_, node)| node)
            {
                self.guess_next_leader(outgoing.to);
            }
        }
        // Background copying is throttled. A tail or handoff is not, because the shard is
        // unavailable until it arrives.
        let is_throttled =
            !source_stopped || self.handler.is_throttled_after_cutover(&transfer.cursor);
        let budget = match is_throttled {
            true if self.migration_control.is_paused(outgoing.shard) => None,
            true => self.fair_budget(&mut transfer, ctx),
            false => Some(transfer.chunk_bytes),
        };
        let Some(budget) = budget else {
            self.transfers.insert(migration, transfer);
            return;
        };
        if let Some(mut chunk) =
            self.handler.next_chunk(outgoing, &transfer.cursor, source_stopped, budget)
            && let Some(to) =
                transfer.leader_hint.or_else(|| self.presumed_leader(outgoing.to, ctx.id))
        {
            chunk.checksum = (self.config.verify_checksums && chunk.is_final)
                .then(|| S::checksum(&outgoing.data));
            let (is_probe, bytes) = (chunk.is_probe(), chunk.bytes());
            let in_flight_bytes = self.in_flight_bytes(ctx.now);
            let probed_recently =
                transfer.probed_at.is_some_and(|at| ctx.now.since(at) < self.config.poll_interval);
            if is_probe && probed_recently
                || in_flight_bytes > 0 && in_flight_bytes + bytes > MAX_IN_FLIGHT_BYTES
            {
                self.transfers.insert(migration, transfer);
                return;
            }
            transfer.probed_at = is_probe.then_some(ctx.now).or(transfer.probed_at);
            (transfer.in_flight, transfer.unacked_recipient, transfer.leader_hint) =
                (Some((ctx.now, bytes)), Some((outgoing.to, to)), None);
            self.transfers.insert(migration, transfer);
            if is_throttled {
                self.throttle_after_chunk(bytes, ctx);
            }
            self.send_chunk(to, chunk, ctx);
        } else {
            self.transfers.insert(migration, transfer);
        }
    }

    /// The bytes that the throttle allows now, or `None` to wait.
    ///
    /// A retransmission yields to transfers that have waited longer. The target acknowledges a
    /// handoff only after adopting its epoch, for which it needs the shards of earlier epochs. If
    /// resending that handoff used up the rate limit, those shards would never arrive.
    fn fair_budget(
        &mut self,
        transfer: &mut Transfer<S>,
        ctx: &mut ServerContext<'_, H>,
    ) -> Option<u64> {
        let (now, recent_window) = (ctx.now, self.config.poll_interval.scaled(200));
        let since = transfer.throttled_period.map_or(now, |(first, _)| first);
        // A transfer that was deferred within `recent_window` counts as still waiting.
        let throttled_periods = || self.transfers.values().filter_map(|it| it.throttled_period);
        let is_retransmission = transfer.unacked_recipient.is_some();
        let must_yield = is_retransmission
            && throttled_periods()
                .any(|(first, last)| first < since && now.since(last) <= recent_window);
        let budget = self.allowed_chunk_bytes(transfer.chunk_bytes, ctx).filter(|_| !must_yield);
        transfer.throttled_period = budget.is_none().then_some((since, now));
        budget
    }

    /// Chunks older than `RETRY_INTERVAL` are presumed lost.
    fn in_flight_bytes(&self, now: Time) -> u64 {
        let in_flight = self.transfers.values().filter_map(|it| it.in_flight);
        in_flight.filter(|(at, _)| now.since(*at) < RETRY_INTERVAL).map(|(_, bytes)| bytes).sum()
    }

    fn send_chunk(&mut self, to: NodeId, chunk: MigrationChunk<S>, ctx: &mut ServerContext<'_, H>) {
        let chunk = Rc::new(chunk);
        if chunk.start == S::Cursor::default() {
            ctx.trace(H::wrap_event(ShardingEvent::MigrationStarted(chunk.clone())));
        }
        self.send_or_loopback(to, ShardingMessage::Chunk(chunk.clone()), ctx);
        if self.config.bugs.delete_early {
            // Planted bug: delete the shard without waiting for the acknowledgement.
            let release = ShardCommand::Release { shard: chunk.shard, epoch: chunk.epoch };
            self.propose_idempotent(chunk.from, release, ctx.now);
        }
    }

    /// Resends pending messages to the new leader immediately.
    pub(super) fn on_redirect(
        &mut self,
        group: GroupId,
        leader: Option<NodeId>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let Some(leader) = leader else { return };
        // Store the leader in each transfer too: while its chunk waits for the throttle, another
        // transfer's timeout could replace the shared guess in `leaders`.
        for transfer in
            self.transfers.values_mut().filter(|_| self.migration_control.rate_limit.is_some())
        {
            if transfer.unacked_recipient.is_some_and(|(to, _)| to == group) {
                transfer.leader_hint = Some(leader);
            }
        }
        if self.leaders.insert(group, leader) == Some(leader) {
            return;
        }
        for transfer in self.transfers.values_mut() {
            (transfer.in_flight, transfer.retry_backoff) = (None, transfer.base_timeout);
        }
        self.abort_sent_at.clear();
        H::on_redirected(self, group, ctx);
        self.reconcile_all(ctx);
    }

    pub(super) fn on_chunk_ack(
        &mut self,
        migration: (ShardId, u32),
        (cursor, target_ready): (S::Cursor, bool),
        ctx: &mut ServerContext<'_, H>,
    ) {
        let Some(transfer) = self.transfers.get_mut(&migration) else { return };
        self.handler.on_chunk_acked(migration, &cursor);
        *transfer = Transfer { target_ready, ..transfer.after_ack(cursor, ctx.now) };
        // Other transfers may be waiting for in-flight capacity.
        self.reconcile_all(ctx);
    }

    pub(super) fn on_migration_complete(
        &mut self,
        group: GroupId,
        migration: (ShardId, u32),
        ctx: &mut ServerContext<'_, H>,
    ) {
        if self.local_leader(group).is_some() {
            let (shard, epoch) = migration;
            self.propose_idempotent(group, ShardCommand::Release { shard, epoch }, ctx.now);
        }
        if let Some(transfer) = self.transfers.get_mut(&migration) {
            // Pretend that an empty chunk is in flight, to send nothing while the release commits.
            transfer.in_flight = Some((ctx.now, 0));
            self.reconcile_all(ctx);
        }
    }
}
