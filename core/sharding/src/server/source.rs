//! The source side of a migration: sends a shard's chunks and decides when to stop serving it.
//!
//! Chunks share their links with Raft heartbeats, so a copy that is too eager would depose leaders.
//! The source therefore sends each shard stop-and-wait: one chunk, and the next when the target has
//! acknowledged it with its cursor. It also bounds the bytes in flight per node, and adapts the
//! chunk size much as TCP adapts its window.
//!
//! For example, if a chunk of 32 kB is not acknowledged within 250 ms, the source sends 8 kB from
//! the same cursor, tries another replica of the target, and waits twice as long. Each fast
//! acknowledgement then doubles the size again.
//!
//! `prepare_cutover` drives the copy while the source still serves the shard, and `send_outgoing`
//! sends the remaining *tail* after it has stopped. The source deletes the shard only when the
//! target has committed all of it. The [crate documentation](crate) defines the other terms.

use super::{Cutover, Handler, RETRY_INTERVAL, Server, ServerContext};
use crate::app::ShardCommand;
use crate::catch_up::{MAX_CHUNK_BYTES, MIN_CHUNK_BYTES};
use crate::chunk::MigrationChunk;
use crate::configuration::{Configuration, MigrationId, ShardMove};
use crate::message::{ShardingEvent, ShardingMessage};
use crate::service::Service;
use crate::store::{GroupStore, OutgoingShard, ShardPhase};
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;

/// Per node. A single chunk may exceed this.
const MAX_IN_FLIGHT_BYTES: u64 = 64 << 10;
const MAX_RETRY_BACKOFF: Duration = Duration::seconds(4);
/// The limit of `Transfer::base_timeout`, which is four times `RETRY_INTERVAL`.
const MAX_BASE_TIMEOUT: Duration = Duration(4 * RETRY_INTERVAL.0);
/// Stands for a round trip that has not been measured. It is too long to count as fast.
const UNKNOWN_RTT: Duration = MAX_RETRY_BACKOFF;

/// Chunks grow again when acknowledged faster than this.
const FAST_ACK: Duration = Duration::millis(60);

/// A chunk that has not been acknowledged yet.
#[derive(Clone, Copy, Debug)]
struct InFlightChunk {
    sent_at: Time,
    bytes: u64,
}

/// The presumed leader of a target group.
#[derive(Clone, Copy, Debug)]
struct Recipient {
    group: GroupId,
    node: NodeId,
}

/// The first and the latest time that the throttle deferred a chunk.
#[derive(Clone, Copy, Debug)]
struct ThrottledPeriod {
    first: Time,
    latest: Time,
}

/// The source leader's volatile state for one migration.
#[derive(Clone, Debug)]
pub(super) struct Transfer<S: Service> {
    /// Last acknowledged cursor.
    cursor: S::Cursor,
    /// The target has adopted the migration's epoch.
    target_ready: bool,
    in_flight: Option<InFlightChunk>,
    /// Recipient of the latest chunk, until an acknowledgement clears it.
    unacked_recipient: Option<Recipient>,
    /// Overrides the presumed leader for the next chunk; see `on_redirect`.
    leader_hint: Option<NodeId>,
    /// Retransmission timeout; doubles on each retry.
    retry_backoff: Duration,
    /// The size limit of the next chunk.
    chunk_bytes: u64,
    /// Shortest round trip since the last timeout, or `UNKNOWN_RTT`.
    min_rtt: Duration,
    /// The value of `retry_backoff` after an acknowledgement.
    base_timeout: Duration,
    /// A chunk has timed out since the last acknowledgement.
    timed_out: bool,
    /// Send time of the latest probe, an empty chunk that asks for the target's cursor.
    probed_at: Option<Time>,
    throttled_period: Option<ThrottledPeriod>,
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
            min_rtt: UNKNOWN_RTT,
            base_timeout: RETRY_INTERVAL,
            timed_out: false,
            probed_at: None,
            throttled_period: None,
        }
    }
}

impl<S: Service> Transfer<S> {
    /// The state after the target has reported `cursor`, in which nothing is in flight. The chunk
    /// size doubles if the acknowledgement was fast, and the timeout follows the round trip.
    /// `Duration::scaled` takes a percentage.
    fn after_ack(&self, cursor: S::Cursor, now: Time) -> Self {
        let Self { chunk_bytes: mut bytes, mut min_rtt, mut base_timeout, probed_at, .. } = *self;
        let elapsed = self.in_flight.map_or(UNKNOWN_RTT, |chunk| now.since(chunk.sent_at));
        // The target answers a probe or a rejected chunk without committing anything. That round
        // trip is misleadingly short, so it changes neither `min_rtt` nor the timeout.
        let has_advanced = cursor != self.cursor;
        let mut growth_threshold = FAST_ACK;
        if self.timed_out {
            // Karn's algorithm: an acknowledgement after a retransmission gives no RTT sample.
            min_rtt = UNKNOWN_RTT;
            if bytes == MIN_CHUNK_BYTES {
                // Chunks cannot shrink further, so allow them more time instead.
                base_timeout = base_timeout.scaled(200).min(MAX_BASE_TIMEOUT);
            }
        } else if has_advanced {
            // Distant links are slow at any chunk size, so a round trip within 25 % of the minimum
            // counts as fast. The timeout shrinks towards twice the round trip.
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
    pub fn transfer_cursor(&self, migration: MigrationId) -> Option<&S::Cursor> {
        Some(&self.transfers.get(&migration)?.cursor)
    }

    /// Records progress that the target has reported other than by a `ChunkAck`.
    pub fn set_transfer_cursor(&mut self, migration: MigrationId, cursor: S::Cursor) {
        if let Some(transfer) = self.transfers.get_mut(&migration) {
            transfer.cursor = cursor;
        }
    }

    /// Sends the next chunk of each shard that the group has stopped serving.
    pub(super) fn send_outgoing(&mut self, store: &GroupStore<S>, ctx: &mut ServerContext<'_, H>) {
        for outgoing in store.outgoing_shards() {
            // On a cancellation request, ask the target to abort. It may be too late for the target
            // to comply, so keep copying as well.
            if self.migration_control.is_cancel_requested(outgoing.shard, outgoing.epoch) {
                self.send_abort(outgoing.migration(), outgoing.to, ctx);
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
        let moves_away = || moves.iter().filter(|shard_move| shard_move.from == Some(group));
        // Adopting `next` cuts over all these shards together, so the least advanced copy decides.
        let mut cutover = Cutover::Ready;
        for shard_move in moves_away() {
            match self.advance_pre_copy(group, store, *shard_move, &moves, next.epoch, ctx) {
                Cutover::NotReady => cutover = Cutover::NotReady,
                Cutover::PauseWrites if cutover == Cutover::Ready => cutover = Cutover::PauseWrites,
                Cutover::PauseWrites | Cutover::Ready => {}
            }
        }
        if cutover == Cutover::PauseWrites {
            for shard_move in moves_away() {
                self.handler.pause_writes(group, shard_move.shard, ctx.now);
            }
        }
        cutover == Cutover::Ready
    }

    /// Continues the copy of one shard that `group` loses in `epoch`, and returns whether that
    /// shard allows the cutover. `all_moves` lists the moves of every group in that epoch.
    fn advance_pre_copy(
        &mut self,
        group: GroupId,
        store: &GroupStore<S>,
        ShardMove { shard, to, .. }: ShardMove,
        all_moves: &[ShardMove],
        epoch: u32,
        ctx: &mut ServerContext<'_, H>,
    ) -> Cutover {
        // A shard with nothing to copy does not hold up the others.
        let (Some(to), Some(local)) = (to, store.shard(shard)) else { return Cutover::Ready };
        if local.phase != ShardPhase::Serving || store.is_migration_aborted(shard, epoch) {
            return Cutover::Ready;
        }
        let migration = MigrationId { shard, epoch };
        // Unlike an aborted migration, a cancelled one still needs the target's confirmation.
        let is_cancelled = self.migration_control.is_cancel_requested(shard, epoch);
        if is_cancelled || self.migration_control.is_paused(shard) {
            self.suspend_transfer(group, migration, ctx);
            if is_cancelled {
                self.send_abort(migration, to, ctx);
            }
            return Cutover::NotReady;
        }
        let transfer = self.transfers.entry(migration).or_default();
        // A target is ready once it adopts `epoch`. A target that also loses shards first waits
        // here for its own targets, so two groups that swap shards would wait for each other
        // forever. Such a target therefore counts as ready.
        let target_ready =
            transfer.target_ready || all_moves.iter().any(|other| other.from == Some(to));
        let cutover = self.handler.cutover(&local.data, &transfer.cursor, target_ready);
        if cutover != Cutover::Ready {
            let data = local.data.clone();
            let outgoing = OutgoingShard { shard, epoch, from: group, to, data };
            let source_stopped = false;
            self.send_next_chunk(&outgoing, source_stopped, ctx);
        }
        cutover
    }

    /// Sends the chunk after the acknowledged cursor, unless one is in flight or a limit forbids
    /// it.
    fn send_next_chunk(
        &mut self,
        outgoing: &OutgoingShard<S>,
        source_stopped: bool,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let migration = outgoing.migration();
        let mut transfer = self.transfers.get(&migration).cloned().unwrap_or_default();
        if let Some(in_flight) = transfer.in_flight {
            if ctx.now.since(in_flight.sent_at) < transfer.retry_backoff {
                return;
            }
            self.on_chunk_timeout(&mut transfer, outgoing.to, ctx.id);
        }
        // Background copying is throttled. A tail or handoff is not, because the shard is
        // unavailable until it arrives.
        let is_throttled =
            !source_stopped || self.handler.is_throttled_after_cutover(&transfer.cursor);
        let budget = if !is_throttled {
            Some(transfer.chunk_bytes)
        } else if self.migration_control.is_paused(outgoing.shard) {
            None
        } else {
            self.fair_budget(&mut transfer, ctx)
        };
        let chunk = budget.and_then(|max_bytes| {
            self.handler.next_chunk(outgoing, &transfer.cursor, source_stopped, max_bytes)
        });
        let recipient = transfer.leader_hint.or_else(|| self.presumed_leader(outgoing.to, ctx.id));
        let (Some(mut chunk), Some(node)) = (chunk, recipient) else {
            self.transfers.insert(migration, transfer);
            return;
        };
        let needs_checksum = self.config.verify_checksums && chunk.is_final;
        chunk.checksum = needs_checksum.then(|| S::checksum(&outgoing.data));
        if self.must_delay(&chunk, &transfer, ctx.now) {
            self.transfers.insert(migration, transfer);
            return;
        }

        // Store the transfer before sending, since a target on this node may reply at once.
        let bytes = chunk.bytes();
        if chunk.is_probe() {
            transfer.probed_at = Some(ctx.now);
        }
        transfer.in_flight = Some(InFlightChunk { sent_at: ctx.now, bytes });
        transfer.unacked_recipient = Some(Recipient { group: outgoing.to, node });
        transfer.leader_hint = None;
        self.transfers.insert(migration, transfer);
        if is_throttled {
            self.throttle_after_chunk(bytes, ctx);
        }
        self.send_chunk(node, chunk, ctx);
    }

    /// Backs off, because the link may be congested or the target's leader may have changed.
    fn on_chunk_timeout(&mut self, transfer: &mut Transfer<S>, target: GroupId, self_id: NodeId) {
        transfer.retry_backoff = Duration(transfer.retry_backoff.0 * 2).min(MAX_RETRY_BACKOFF);
        transfer.chunk_bytes = (transfer.chunk_bytes / 4).max(MIN_CHUNK_BYTES);
        transfer.in_flight = None;
        transfer.timed_out = true;
        // Migrations to a group share one leader guess. Advance it only if it still names the
        // unresponsive node. Otherwise three transfers that time out together would advance it
        // three times, which with three replicas leads back to that node.
        let unresponsive_node = transfer.unacked_recipient.map(|recipient| recipient.node);
        if self.presumed_leader(target, self_id) == unresponsive_node {
            self.guess_next_leader(target);
        }
    }

    /// Whether the chunk would be the second probe within one poll interval, or would exceed
    /// `MAX_IN_FLIGHT_BYTES`.
    fn must_delay(&self, chunk: &MigrationChunk<S>, transfer: &Transfer<S>, now: Time) -> bool {
        let probed_recently = transfer
            .probed_at
            .is_some_and(|probed_at| now.since(probed_at) < self.config.poll_interval);
        let in_flight_bytes = self.in_flight_bytes(now);
        // A lone chunk is always allowed, or one above the limit could never be sent.
        let exceeds_limit =
            in_flight_bytes > 0 && in_flight_bytes + chunk.bytes() > MAX_IN_FLIGHT_BYTES;
        (chunk.is_probe() && probed_recently) || exceeds_limit
    }

    /// The bytes that the throttle allows now, or `None` to wait.
    ///
    /// A retransmission yields to transfers that have waited longer, because it could otherwise
    /// starve them forever. For example, suppose that a target needs s0 in epoch 4 and s1 in epoch
    /// 5. It cannot acknowledge the handoff of s1 before it has s0. If resending that handoff used
    /// up the rate limit, s0 would never arrive.
    fn fair_budget(
        &mut self,
        transfer: &mut Transfer<S>,
        ctx: &mut ServerContext<'_, H>,
    ) -> Option<u64> {
        let now = ctx.now;
        let since = transfer.throttled_period.map_or(now, |period| period.first);
        // A waiting transfer is deferred again at every poll, so one that has not been for two
        // polls is no longer waiting.
        let recent_window = self.config.poll_period(ctx.message_cost).scaled(200);
        let has_waited_longer = |period: ThrottledPeriod| {
            period.first < since && now.since(period.latest) <= recent_window
        };
        let is_retransmission = transfer.unacked_recipient.is_some();
        let mut periods = self.transfers.values().filter_map(|other| other.throttled_period);
        let must_yield = is_retransmission && periods.any(has_waited_longer);
        // Ask the throttle even when yielding, because that may set the timer that resumes sending.
        let allowed_bytes = self.allowed_chunk_bytes(transfer.chunk_bytes, ctx);
        let budget = if must_yield { None } else { allowed_bytes };
        transfer.throttled_period =
            budget.is_none().then_some(ThrottledPeriod { first: since, latest: now });
        budget
    }

    /// Chunks older than `RETRY_INTERVAL` are presumed lost.
    fn in_flight_bytes(&self, now: Time) -> u64 {
        let in_flight = self.transfers.values().filter_map(|transfer| transfer.in_flight);
        let recent = in_flight.filter(|chunk| now.since(chunk.sent_at) < RETRY_INTERVAL);
        recent.map(|chunk| chunk.bytes).sum()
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

    /// Notes the leader that a redirect names. If it differs from the previous guess, the
    /// unacknowledged messages of all migrations are resent at once, without waiting for a timeout.
    pub(super) fn on_redirect(
        &mut self,
        group: GroupId,
        leader: Option<NodeId>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let Some(leader) = leader else { return };
        // Store the leader in each transfer too: while its chunk waits for the throttle, another
        // transfer's timeout could replace the shared guess in `leaders`.
        if self.migration_control.rate_limit.is_some() {
            for transfer in self.transfers.values_mut() {
                if transfer.unacked_recipient.is_some_and(|recipient| recipient.group == group) {
                    transfer.leader_hint = Some(leader);
                }
            }
        }
        let previous_guess = self.leaders.insert(group, leader);
        if previous_guess == Some(leader) {
            return;
        }
        for transfer in self.transfers.values_mut() {
            transfer.in_flight = None;
            transfer.retry_backoff = transfer.base_timeout;
        }
        self.abort_sent_at.clear();
        H::on_redirected(self, group, ctx);
        self.reconcile_all(ctx);
    }

    pub(super) fn on_chunk_ack(
        &mut self,
        migration: MigrationId,
        cursor: S::Cursor,
        target_ready: bool,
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
        migration: MigrationId,
        ctx: &mut ServerContext<'_, H>,
    ) {
        if self.local_leader(group).is_some() {
            let MigrationId { shard, epoch } = migration;
            self.propose_idempotent(group, ShardCommand::Release { shard, epoch }, ctx.now);
        }
        if let Some(transfer) = self.transfers.get_mut(&migration) {
            // Pretend that an empty chunk is in flight, to send nothing while the release commits.
            transfer.in_flight = Some(InFlightChunk { sent_at: ctx.now, bytes: 0 });
            self.reconcile_all(ctx);
        }
    }
}
