//! The callbacks through which a server runs a lab's client protocol and migration strategy.
//!
//! A [`Server`] replicates and moves shards, but knows nothing of clients. A lab's handler passes a
//! client's write to `Server::propose`, together with a *token* of its choice, such as the client's
//! address. The token comes back in `on_applied`, where the handler sends the response, or in
//! `on_proposal_failed`. A minimal lab implements only these two methods and `wrap_event`.
//!
//! The methods from `cutover` on are hooks into the migration protocol. Their defaults implement
//! [catch-up](crate::catch_up), in which the source copies a shard while it serves it, and stops
//! serving only to send the last changes. The [crate documentation](crate) defines cutovers, chunks
//! and cursors.

use super::{Server, ServerContext};
use crate::app::{ApplyResult, ShardsApp};
use crate::catch_up::{CopyStep, is_cutover_due};
use crate::chunk::MigrationChunk;
use crate::configuration::{MigrationId, ShardId};
use crate::message::{ShardingEvent, ShardingMessage, ShardingTimer};
use crate::service::Service;
use crate::store::OutgoingShard;
use alloc::rc::Rc;
use core::fmt::Debug;
use shardlab_base::machine::Machine;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::{self, GroupId};
use shardlab_raft::{EntryId, Role, Term};

/// The reason why a proposal did not reach `Handler::on_applied`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalError {
    /// The command was not appended to the log.
    NotLeader,
    /// The replica will never apply the entry: it was overwritten or covered by an installed
    /// snapshot, or the replica was removed. The command may still have taken effect.
    Superseded,
}

/// Whether the source of a migration may stop serving the shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cutover {
    Ready,
    NotReady,
    /// Not yet, but writes should pause so that the copy can catch up.
    PauseWrites,
}

/// A lab's volatile state, stored in `Server::handler`, and its callbacks.
///
/// Callbacks run before the step's disk write, so their effects do not wait for it. They may call
/// `Server::propose` and `Server::read`. The default migration strategy is catch-up.
pub trait Handler: Clone + Debug {
    type Service: Service;
    type Machine: Machine<
            Write = host::Write<ShardsApp<Self::Service>>,
            Message: From<ShardingMessage<Self::Service>>,
            Timer: From<ShardingTimer>,
        >;
    /// Identifies a proposal or read in its callback.
    type Token: Clone + Debug;

    /// Whether followers trace the service's outputs too. The trace keeps each output in memory.
    const TRACES_FOLLOWER_OUTPUTS: bool = true;

    /// Converts an event of this crate to the lab's own event type.
    fn wrap_event(event: ShardingEvent<Self::Service>) -> <Self::Machine as Machine>::TraceEvent;

    /// Runs on every replica for each applied command, with the token if it was proposed here. The
    /// state may already include later entries. Installing a snapshot causes no call.
    fn on_applied(
        server: &mut Server<Self::Service, Self>,
        group: GroupId,
        entry_id: EntryId,
        result: &ApplyResult<Self::Service>,
        token: Option<Self::Token>,
        ctx: &mut ServerContext<'_, Self>,
    );

    /// A proposal will not reach `on_applied` with its token. It is certain to have had no effect
    /// only if the error is `NotLeader`.
    fn on_proposal_failed(
        server: &mut Server<Self::Service, Self>,
        group: GroupId,
        token: Self::Token,
        error: ProposalError,
        ctx: &mut ServerContext<'_, Self>,
    );

    /// A read from `Server::read` may now be answered from the local state. The handler must check
    /// that the group still serves the shard, which may have migrated since the request.
    fn on_read_ready(
        _: &mut Server<Self::Service, Self>,
        _: GroupId,
        _: Self::Token,
        _ctx: &mut ServerContext<'_, Self>,
    ) {
    }

    /// Raft refused the read, or the local replica was removed before it could answer.
    fn on_read_refused(
        _: &mut Server<Self::Service, Self>,
        _: GroupId,
        _: Self::Token,
        _ctx: &mut ServerContext<'_, Self>,
    ) {
    }

    /// A new leader may not yet have applied the entries of earlier terms.
    fn on_role_changed(
        _: &mut Server<Self::Service, Self>,
        _: GroupId,
        _: Role,
        _: Term,
        _ctx: &mut ServerContext<'_, Self>,
    ) {
    }

    /// Whether an entry is periodic work, which does not keep the server from becoming idle.
    fn is_housekeeping(_: &ApplyResult<Self::Service>) -> bool {
        false
    }

    /// Runs once per poll interval.
    fn on_poll(_: &mut Server<Self::Service, Self>, _ctx: &mut ServerContext<'_, Self>) {}

    /// Runs in a step of its own after `Server::defer`.
    fn on_deferred(
        _: &mut Server<Self::Service, Self>,
        _: GroupId,
        _: Self::Token,
        _ctx: &mut ServerContext<'_, Self>,
    ) {
    }

    /// Decides whether the source may stop serving `data`, which the target has up to `cursor`.
    /// `target_ready` means that the target has adopted the migration's epoch.
    fn cutover(
        &self,
        data: &<Self::Service as Service>::Shard,
        cursor: &<Self::Service as Service>::Cursor,
        target_ready: bool,
    ) -> Cutover {
        if target_ready && is_cutover_due::<Self::Service>(data, cursor) {
            Cutover::Ready
        } else {
            Cutover::NotReady
        }
    }

    /// The chunk to send next. The server adds the checksum.
    fn next_chunk(
        &self,
        outgoing: &OutgoingShard<Self::Service>,
        cursor: &<Self::Service as Service>::Cursor,
        source_stopped: bool,
        max_bytes: u64,
    ) -> Option<MigrationChunk<Self::Service>> {
        let step = CopyStep::scan(&*outgoing.data, cursor, source_stopped, max_bytes)?;
        Some(MigrationChunk::new(outgoing, cursor, step))
    }

    /// Whether pauses and the rate limit still apply once the source has stopped serving.
    fn is_throttled_after_cutover(&self, _: &<Self::Service as Service>::Cursor) -> bool {
        false
    }

    /// Tells the handler to hold back writes to a shard that the group is about to lose. Runs when
    /// `cutover` returns `PauseWrites` for one of these shards and `NotReady` for none.
    fn pause_writes(&mut self, _: GroupId, _: ShardId, _now: Time) {}

    /// The target has reported this cursor to the source.
    fn on_chunk_acked(&mut self, _migration: MigrationId, _: &<Self::Service as Service>::Cursor) {}

    /// Shows the handler a chunk that has reached the target's leader. If this returns true, the
    /// server neither proposes nor acknowledges the chunk.
    fn intercept_chunk(
        _: &mut Server<Self::Service, Self>,
        _from: NodeId,
        _: &Rc<MigrationChunk<Self::Service>>,
        _ctx: &mut ServerContext<'_, Self>,
    ) -> bool {
        false
    }

    /// Retransmits a strategy's own messages, once per poll interval.
    fn retry_migrations(_: &mut Server<Self::Service, Self>, _ctx: &mut ServerContext<'_, Self>) {}

    /// A redirect has named a new leader of the group.
    fn on_redirected(
        _: &mut Server<Self::Service, Self>,
        _: GroupId,
        _ctx: &mut ServerContext<'_, Self>,
    ) {
    }

    /// A pre-copy from the group was paused or cancelled.
    fn on_transfer_suspended(
        _: &mut Server<Self::Service, Self>,
        _: GroupId,
        _migration: MigrationId,
        _ctx: &mut ServerContext<'_, Self>,
    ) {
    }
}
