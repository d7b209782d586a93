//! Migration cancellation, pausing and throttling.
//!
//! A migration moves a shard from a source Raft group to a target group. To cancel it, the source
//! asks the target to abort. The target commits `AbortIncoming` and replies; the source then
//! commits `AbortOutgoing`. The target's log orders the abort against the handoff of ownership: if
//! the handoff wins, the shard returns by an ordinary migration. A source that is still serving the
//! shard keeps serving it throughout the cancellation.
//!
//! A migration is identified by its shard and the configuration epoch that started it.

use super::{Handler, RETRY_INTERVAL, Server, ServerContext};
use crate::app::ShardCommand;
use crate::configuration::ShardId;
use crate::message::{ShardingMessage, ShardingTimer};
use crate::service::Service;
use shardlab_base::{Duration, NodeId};
use shardlab_raft::host::GroupId;

/// A throttled chunk carries this many milliseconds' worth of bytes.
const THROTTLE_SLICE_MS: u64 = 100;

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    pub(super) fn send_abort(
        &mut self,
        (shard, epoch): (ShardId, u32),
        to: GroupId,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let last_sent_at = self.abort_sent_at.get(&(shard, epoch)).copied();
        if last_sent_at.is_some_and(|at| ctx.now.since(at) < RETRY_INTERVAL) {
            return;
        }
        if last_sent_at.is_some() {
            self.guess_next_leader(to);
        }
        self.abort_sent_at.insert((shard, epoch), ctx.now);
        if let Some(target) = self.presumed_leader(to, ctx.id) {
            self.send_or_loopback(
                target,
                ShardingMessage::AbortMigration { group: to, shard, epoch },
                ctx,
            );
        }
    }

    pub(super) fn on_abort(
        &mut self,
        from: NodeId,
        group: GroupId,
        (shard, epoch): (ShardId, u32),
        ctx: &mut ServerContext<'_, H>,
    ) {
        let Some(replica) = self.local_leader(group) else {
            let leader = self.remote_leader(group, ctx.id);
            return self.send_or_loopback(from, ShardingMessage::Redirect { group, leader }, ctx);
        };
        let store = replica.state().store.clone();
        if store.has_aborted_incoming(shard, epoch) {
            // The first confirmation went to a guessed leader, which may be down.
            return self.send_aborted((shard, epoch), Some(from), ctx);
        }
        // Once the target has received the whole shard, it is too late to abort. The proposal also
        // has no effect if the handoff precedes it in the log.
        if !store.has_received(shard, epoch) {
            self.propose_idempotent(group, ShardCommand::AbortIncoming { shard, epoch }, ctx.now);
        }
    }

    /// Confirms the abort to the `requester` or, without one, to the source's presumed leader.
    pub(super) fn send_aborted(
        &mut self,
        migration: (ShardId, u32),
        requester: Option<NodeId>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let (shard, epoch) = migration;
        // The source is the owner in the previous epoch. `configurations` starts at epoch 1.
        let previous_config =
            (epoch as usize).checked_sub(2).and_then(|index| self.configurations.get(index));
        let Some(group) = previous_config.and_then(|it| it.owner(shard)) else { return };
        if let Some(source_leader) = requester.or_else(|| self.presumed_leader(group, ctx.id)) {
            self.send_or_loopback(
                source_leader,
                ShardingMessage::MigrationAborted { group, shard, epoch },
                ctx,
            );
        }
    }

    pub(super) fn on_aborted(
        &mut self,
        from: NodeId,
        group: GroupId,
        (shard, epoch): (ShardId, u32),
        ctx: &mut ServerContext<'_, H>,
    ) {
        if self.local_leader(group).is_none() {
            let leader = self.remote_leader(group, ctx.id);
            return self.send_or_loopback(from, ShardingMessage::Redirect { group, leader }, ctx);
        }
        self.propose_idempotent(group, ShardCommand::AbortOutgoing { shard, epoch }, ctx.now);
    }

    /// Stops sending a shard and drops the state of its copy.
    pub(super) fn suspend_transfer(
        &mut self,
        group: GroupId,
        migration: (ShardId, u32),
        ctx: &mut ServerContext<'_, H>,
    ) {
        if self.transfers.remove(&migration).is_some() {
            H::on_transfer_suspended(self, group, migration, ctx);
        }
    }

    /// Size allowed for the next chunk; `None` if it must wait.
    pub(super) fn allowed_chunk_bytes(
        &mut self,
        bytes: u64,
        ctx: &mut ServerContext<'_, H>,
    ) -> Option<u64> {
        let Some(bytes_per_second) = self.migration_control.rate_limit else { return Some(bytes) };
        if ctx.now < self.throttled_until {
            ctx.set_timer(ShardingTimer::Throttle.into(), self.throttled_until.since(ctx.now));
            return None;
        }
        Some(bytes.min((bytes_per_second * THROTTLE_SLICE_MS / 1_000).max(1)))
    }

    /// Delays the next chunk by the time that sending `bytes` takes at the rate limit.
    pub(super) fn throttle_after_chunk(&mut self, bytes: u64, ctx: &mut ServerContext<'_, H>) {
        if let Some(bytes_per_second) = self.migration_control.rate_limit {
            let delay = Duration(bytes.saturating_mul(1_000_000) / bytes_per_second.max(1));
            self.throttled_until = ctx.now + delay;
            ctx.set_timer(ShardingTimer::Throttle.into(), delay);
        }
    }
}
