//! The source side of a migration.
//!
//! Each shard is sent stop-and-wait, with adaptive chunk sizes and exponential backoff. Bytes in
//! flight per node are bounded, so that chunks do not delay Raft heartbeats on the same links. The
//! source deletes (*releases*) a shard only after the target has committed all of it.
//!
//! A migration is identified by its shard and the *epoch* that moves it. Epochs number the
//! *configurations*, the versions of the shard-to-group assignment.
//!
//! Copying proceeds in *rounds*, each of which sends the versions written since the previous one; a
//! cursor without a `last_key` is between rounds. A *pre-copy* runs while the source still serves
//! the shard, and its *tail* is what remains when the source stops. The *handoff* is the state
//! other than keys that the target needs to start serving.
//!
//! The *cursor* is the position that the target's copy has reached. At the *cutover*, the source
//! stops serving. Some strategies send new writes during the pre-copy, either one by one (*dual
//! writes*) or from a queue (the *stream*). The *throttle* is the optional migration rate limit.

use super::{RETRY_INTERVAL, Server};
use crate::app::ShardCommand;
use crate::bugs::Bug;
use crate::chunk::{CopyCursor, MigrationChunk, checksum};
use crate::configuration::{Configuration, ShardId};
use crate::machine::ProcessContext;
use crate::message::{Message, ShardEvent};
use crate::store::{GroupStore, OutgoingShard, ShardPhase};
use crate::strategy::{CopyBatch, CopySource, MAX_CHUNK_BYTES, MigrationStrategy};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;

/// Per node. A single chunk may exceed this.
const MAX_IN_FLIGHT_BYTES: u64 = 64 << 10;
const MAX_RETRY_BACKOFF: Duration = Duration::seconds(4);
/// Chunks shrink on slow links, where they would delay heartbeats and depose the target's leader.
const MIN_CHUNK_BYTES: u64 = 1 << 10;
/// Chunks grow again when acknowledged faster than this.
const FAST_ACK: Duration = Duration::millis(60);

/// The source leader's volatile state for one migration.
#[derive(Clone, Debug)]
pub(super) struct Transfer {
    /// Last acknowledged cursor.
    cursor: CopyCursor,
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

impl Default for Transfer {
    fn default() -> Self {
        let cursor = CopyCursor::default();
        Self {
            cursor,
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

impl Transfer {
    /// Adapts the chunk size and timeout to the measured round trip. `scaled(200)` means 200 %.
    fn after_ack(&self, cursor: CopyCursor, now: Time) -> Self {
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

    /// Adopts the target's cursor if dual writes have advanced it between two rounds.
    pub(super) fn advance_cursor(&mut self, cursor: CopyCursor) {
        if cursor.round == self.cursor.round
            && cursor.last_key.is_none()
            && cursor.from_version > self.cursor.from_version
        {
            self.cursor = cursor;
        }
    }
}

impl Server {
    pub(super) fn send_outgoing(&mut self, store: &GroupStore, ctx: &mut ProcessContext<'_>) {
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
        store: &GroupStore,
        next: &Configuration,
        ctx: &mut ProcessContext<'_>,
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
            let (strategy, cursor) = (self.config.strategy.protocol(), transfer.cursor.clone());
            let bug_drops_tail = self.drops_tail(&cursor) && target_ready;
            if bug_drops_tail || strategy.can_cut_over(&local.data, &cursor, target_ready) {
                continue;
            }
            may_pause_writes &= strategy.should_pause_writes(&local.data, &cursor, target_ready);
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
                self.pause_writes(group, *shard, ctx.now);
            }
        }
        may_stop_serving
    }

    fn send_next_chunk(
        &mut self,
        outgoing: &OutgoingShard,
        source_stopped: bool,
        ctx: &mut ProcessContext<'_>,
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
        // On-demand migration sends the handoff in round 0, then backfills the serving target.
        let is_backfill =
            self.config.strategy == MigrationStrategy::OnDemand && transfer.cursor.round > 0;
        // Background copying is throttled. A tail or handoff is not, because the shard is
        // unavailable until it arrives. Stop-and-copy (`copies_offline`) sends the whole shard
        // while stopped and is throttled all the same.
        let is_throttled =
            !source_stopped || is_backfill || self.config.strategy.protocol().copies_offline();
        let budget = match is_throttled {
            true if self.migration_control.is_paused(outgoing.shard) => None,
            true => self.fair_budget(&mut transfer, ctx),
            false => Some(transfer.chunk_bytes),
        };
        let Some(budget) = budget else {
            self.transfers.insert(migration, transfer);
            return;
        };
        let (stream, strategy) = (self.streams.get(&migration), self.config.strategy.protocol());
        let source = CopySource {
            data: &outgoing.data,
            stream,
            first_dual_write: self.first_unacked_version(migration),
        };
        let mut batch = strategy.next_batch(source, &transfer.cursor, source_stopped, budget);
        if let Some(batch) = &mut batch
            && source_stopped
            && self.drops_tail(&transfer.cursor)
        {
            *batch = CopyBatch::handoff_only(&outgoing.data, &transfer.cursor);
        }
        if let Some(batch) = batch
            && let Some(to) =
                transfer.leader_hint.or_else(|| self.presumed_leader(outgoing.to, ctx.id))
        {
            let shard_checksum = (self.config.verify_checksums && batch.is_final)
                .then(|| checksum(outgoing.data.all_versions()));
            // The handoff's client state (deduplication table and locks) may need several chunks.
            let chunk = MigrationChunk {
                checksum: shard_checksum,
                ..build_chunk(outgoing, &transfer.cursor, batch)
            }
            .limit_client_state_bytes(budget.max(MIN_CHUNK_BYTES));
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
        transfer: &mut Transfer,
        ctx: &mut ProcessContext<'_>,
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
        is_enabled && cursor.round > 0 && cursor.last_key.is_none()
    }

    /// Chunks older than `RETRY_INTERVAL` are presumed lost.
    fn in_flight_bytes(&self, now: Time) -> u64 {
        let in_flight = self.transfers.values().filter_map(|it| it.in_flight);
        in_flight.filter(|(at, _)| now.since(*at) < RETRY_INTERVAL).map(|(_, bytes)| bytes).sum()
    }

    fn send_chunk(&mut self, to: NodeId, chunk: MigrationChunk, ctx: &mut ProcessContext<'_>) {
        let chunk = Rc::new(chunk);
        if chunk.start == CopyCursor::default() {
            ctx.trace(ShardEvent::MigrationStarted(chunk.clone()));
        }
        self.send_or_loopback(to, Message::Chunk(chunk.clone()), ctx);
        if self.config.bugs.contains(Bug::DeleteEarly) {
            // Planted bug: delete the shard without waiting for the acknowledgement.
            let release = ShardCommand::Release { shard: chunk.shard, epoch: chunk.epoch };
            self.propose(chunk.from, release, ctx.now);
        }
    }

    /// The best guess at `group`'s leader: the one known to this node's own replica of the group,
    /// else the cached guess in `leaders`, else the group's first node.
    pub(super) fn presumed_leader(&self, group: GroupId, self_id: NodeId) -> Option<NodeId> {
        if self.local_leader(group).is_some() {
            return Some(self_id);
        }
        let hinted = || self.leaders.get(&group).copied();
        let first = || self.machines(group).first().copied();
        self.remote_leader(group, self_id).or_else(hinted).or_else(first)
    }

    /// Guesses that the group's next replica is its leader.
    pub(super) fn guess_next_leader(&mut self, group: GroupId) {
        let machines = self.machines(group);
        let current = self.leaders.get(&group);
        let index = machines.iter().position(|it| Some(it) == current).unwrap_or(0);
        if let Some(next) = machines.get((index + 1) % machines.len().max(1)) {
            self.leaders.insert(group, *next);
        }
    }

    /// Resends pending messages to the new leader immediately.
    pub(super) fn on_redirect(
        &mut self,
        group: GroupId,
        leader: Option<NodeId>,
        ctx: &mut ProcessContext<'_>,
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
        self.resend_dual_writes(group, ctx);
        self.reconcile_all(ctx);
    }

    pub(super) fn on_chunk_ack(
        &mut self,
        migration: (ShardId, u32),
        (cursor, target_ready): (CopyCursor, bool),
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(transfer) = self.transfers.get_mut(&migration) else { return };
        if let Some(stream) = self.streams.get_mut(&migration) {
            stream.truncate_before(cursor.from_version);
        }
        *transfer = Transfer { target_ready, ..transfer.after_ack(cursor, ctx.now) };
        // Other transfers may be waiting for in-flight capacity.
        self.reconcile_all(ctx);
    }

    pub(super) fn on_migration_complete(
        &mut self,
        group: GroupId,
        migration: (ShardId, u32),
        ctx: &mut ProcessContext<'_>,
    ) {
        if self.local_leader(group).is_some() {
            let (shard, epoch) = migration;
            self.propose(group, ShardCommand::Release { shard, epoch }, ctx.now);
        }
        if let Some(transfer) = self.transfers.get_mut(&migration) {
            // Pretend that an empty chunk is in flight, to send nothing while the release commits.
            transfer.in_flight = Some((ctx.now, 0));
            self.reconcile_all(ctx);
        }
    }

    /// Sends one key that the target requested during an on-demand migration.
    pub(super) fn on_fetch(
        &mut self,
        to: NodeId,
        group: GroupId,
        (shard, epoch): (ShardId, u32),
        key: &shardlab_storage::Key,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(replica) = self.local_leader(group) else {
            let leader = self.remote_leader(group, ctx.id);
            return self.send_or_loopback(to, Message::Redirect { group, leader }, ctx);
        };
        let is_requested_migration =
            |it: &&Rc<OutgoingShard>| (it.shard, it.epoch) == (shard, epoch);
        let Some(outgoing) =
            replica.state().store.outgoing_shards().find(is_requested_migration).cloned()
        else {
            return;
        };
        let items: Vec<_> = outgoing
            .data
            .old_versions(key)
            .iter()
            .chain(outgoing.data.item(key))
            .cloned()
            .collect();
        let cursor = CopyCursor::default();
        let batch = CopyBatch { items, end: cursor.clone(), handoff: None, is_final: false };
        let chunk = MigrationChunk {
            requested_key: Some(key.clone()),
            ..build_chunk(&outgoing, &cursor, batch)
        };
        self.send_or_loopback(to, Message::Chunk(Rc::new(chunk)), ctx);
    }
}

fn build_chunk(outgoing: &OutgoingShard, start: &CopyCursor, batch: CopyBatch) -> MigrationChunk {
    let OutgoingShard { shard, epoch, from, to, ref data } = *outgoing;
    let CopyBatch { items, end, handoff, is_final } = batch;
    // A transaction's writes are visible from its commit timestamp, which `items` do not record.
    let txn_commit_timestamps = data.backdated_versions_of_items(&items);
    let (start, items, total_keys) = (start.clone(), items.into(), data.key_count());
    let (requested_key, is_dual_write, shard_checksum) = (None, false, None);
    MigrationChunk {
        shard,
        epoch,
        from,
        to,
        start,
        end,
        items,
        txn_commit_timestamps,
        client_states: None,
        handoff,
        is_final,
        requested_key,
        total_keys,
        is_dual_write,
        checksum: shard_checksum,
    }
}
