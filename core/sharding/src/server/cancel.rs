//! Cancels and pauses migrations.
//!
//! The source cannot cancel a migration on its own, because the target may already be serving the
//! shard. It therefore asks the target, whose log orders the abort against the handoff:
//!
//! 1. The source sends `AbortMigration`.
//! 2. The target commits `AbortIncoming`, a promise never to accept the shard, and replies with
//!    `MigrationAborted`.
//! 3. The source commits `AbortOutgoing` and keeps the shard. If it had not yet stopped serving the
//!    shard, clients notice nothing.
//!
//! If the handoff comes first in the target's log, the abort has no effect, and the shard returns
//! by an ordinary migration.
//!
//! For example, s1 is half copied from g1 to g2 when the move is cancelled. g2 commits the abort
//! and refuses any chunk that arrives late, so g1 can safely go on serving s1.
//!
//! A pause needs no agreement. The source just drops its volatile state of the copy, and later
//! resumes from the cursor that the target reports.
//!
//! The [crate documentation](crate) defines the terms.

use super::{Handler, RETRY_INTERVAL, Server, ServerContext};
use crate::app::ShardCommand;
use crate::configuration::MigrationId;
use crate::message::ShardingMessage;
use crate::service::Service;
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    /// Asks the target group `to` to abort the migration, at most once per `RETRY_INTERVAL`.
    pub(super) fn send_abort(
        &mut self,
        migration: MigrationId,
        to: GroupId,
        ctx: &mut ServerContext<'_, H>,
    ) {
        if let Some(&last_sent_at) = self.abort_sent_at.get(&migration) {
            if ctx.now.since(last_sent_at) < RETRY_INTERVAL {
                return;
            }
            // The previous request went unanswered, so its recipient may be down.
            self.guess_next_leader(to);
        }
        self.abort_sent_at.insert(migration, ctx.now);
        if let Some(target) = self.presumed_leader(to, ctx.id) {
            let MigrationId { shard, epoch } = migration;
            let request = ShardingMessage::AbortMigration { group: to, shard, epoch };
            self.send_or_loopback(target, request, ctx);
        }
    }

    /// Handles a request to abort, at the target `group`.
    pub(super) fn on_abort(
        &mut self,
        from: NodeId,
        group: GroupId,
        MigrationId { shard, epoch }: MigrationId,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let Some(replica) = self.local_leader(group) else {
            let leader = self.remote_leader(group, ctx.id);
            return self.send_or_loopback(from, ShardingMessage::Redirect { group, leader }, ctx);
        };
        let store = replica.state().store.clone();
        if store.has_aborted_incoming(shard, epoch) {
            // The first confirmation went to a guessed leader, which may be down.
            return self.send_aborted(MigrationId { shard, epoch }, Some(from), ctx);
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
        migration: MigrationId,
        requester: Option<NodeId>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let MigrationId { shard, epoch } = migration;
        // The source is the owner in the previous epoch.
        let previous_config = self.history.get(epoch.saturating_sub(1));
        let Some(group) = previous_config.and_then(|config| config.owner(shard)) else { return };
        if let Some(source_leader) = requester.or_else(|| self.presumed_leader(group, ctx.id)) {
            self.send_or_loopback(
                source_leader,
                ShardingMessage::MigrationAborted { group, shard, epoch },
                ctx,
            );
        }
    }

    /// Handles the target's confirmation, at the source `group`.
    pub(super) fn on_aborted(
        &mut self,
        from: NodeId,
        group: GroupId,
        MigrationId { shard, epoch }: MigrationId,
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
        migration: MigrationId,
        ctx: &mut ServerContext<'_, H>,
    ) {
        if self.transfers.remove(&migration).is_some() {
            H::on_transfer_suspended(self, group, migration, ctx);
        }
    }
}
