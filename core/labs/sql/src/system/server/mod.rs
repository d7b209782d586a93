//! Storage nodes and controllers: the server of `shardlab_sharding` with the SQL request protocol.
//!
//! That server runs Raft and migrates shards, and calls [`SqlHandler`] when an entry is applied, a
//! read is confirmed or a role changes. This module passes those calls and the SQL messages on:
//!
//! - `shard` serves the gateways' requests, and `memory` makes them wait for the disk.
//! - `maintenance` fetches timestamps, collects garbage and reports abandoned transactions.
//! - `settlement` frees the commit records of failed gateways.
//! - `controller` runs the metadata service.
//! - `locality` keeps shards in their regions, or moves them towards their load.
//!
//! A node's *floor* is the highest timestamp that it has seen. As a leader, it commits only above
//! its floor, so that no commit can appear in a snapshot that it has already served. `lib.rs`
//! defines the other terms.

mod controller;
mod locality;
mod maintenance;
mod memory;
mod settlement;
mod shard;

pub use memory::RowResidence;

use crate::system::bugs::Bug;
use crate::system::config::ClusterConfig;
use crate::system::machine::{Durable, ProcessContext};
use crate::system::message::MetadataCall;
use crate::system::service::{GroupState, LogOutput, SqlService, copy_step};
use crate::{Message, Process, Request, SqlEvent, Timer};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Input;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::{self, GroupId};
use shardlab_raft::{EntryId, Role, Term};
use shardlab_runtime::client::NodeEvent;
use shardlab_sharding::app::ApplyResult;
use shardlab_sharding::build::ServerConfig;
use shardlab_sharding::catch_up::{MAX_CHUNK_BYTES, is_cutover_due};
use shardlab_sharding::chunk::MigrationChunk;
use shardlab_sharding::configuration::CONTROLLER;
use shardlab_sharding::message::ShardingEvent;
use shardlab_sharding::server::Cutover;
use shardlab_sharding::server::ProposalError;
use shardlab_sharding::store::OutgoingShard;
use shardlab_sharding::{Handler, Server};
use shardlab_sql::shard::{ShardStore, TransferCursor};

/// The leader lease as a percentage of the minimum election timeout. The rest absorbs clock drift.
const LEASE_PERCENT: u32 = 50;

/// A storage node or a controller. They differ only in the groups that they host.
pub type SqlServer = Server<SqlService, SqlHandler>;

/// The SQL-specific state of a server, all of which a crash destroys.
#[derive(Clone, Debug)]
pub struct SqlHandler {
    config: Rc<ClusterConfig>,
    requests: shard::Requests,
    /// `None` if memory is unlimited.
    memory: Option<memory::Memory>,
    maintenance: maintenance::Maintenance,
    settlement: settlement::Settlement,
    regional_load: locality::RegionalLoad,
    /// Present on the controller's leader.
    metadata: Option<controller::MetadataLeader>,
}

/// The work that waits for a proposal or for confirmation of leadership. The sharding server hands
/// it back when that has succeeded or failed.
#[derive(Clone, Debug)]
pub enum Token {
    Shard(shard::PendingCall),
    Metadata {
        from: NodeId,
        term: Term,
        calls: Rc<[MetadataCall]>,
    },
    /// Nobody waits for the proposal.
    None,
}

pub(crate) fn boot(
    config: &Rc<ClusterConfig>,
    durable: &Durable,
    ctx: &mut ProcessContext<'_>,
) -> SqlServer {
    let mut raft = config.spec.raft_config(config.layout.round_trip);
    let min_election_timeout = raft.election_timeout.min;
    raft.lease = Some(min_election_timeout.scaled(LEASE_PERCENT));
    raft.piggybacks_commits = true;
    let host = host::Config {
        raft,
        max_log_bytes: config.spec.max_log_bytes,
        max_log_age: config.spec.max_log_age,
        log_age_applies_after: Time::ZERO + shardlab_raft::DEFAULT_MAX_LOG_AGE,
        ..host::Config::default()
    };
    let server_config = ServerConfig {
        initial_state: GroupState {
            metadata: None,
            move_drops_locks: config.has_bug(Bug::MoveDropsLocks),
        },
        poll_interval: config.tick(),
        verify_checksums: true,
        moves_replicas: true,
        campaign_on_first_boot: true,
        has_preferred_leaders: config.spec.has_preferred_leaders
            && config.spec.follow_the_sun.is_none(),
        ..ServerConfig::new(&config.layout, ctx.id, host)
    };
    let requests = shard::Requests::new(config.spec);
    let handler = SqlHandler {
        config: Rc::clone(config),
        requests,
        maintenance: maintenance::Maintenance::default(),
        settlement: settlement::Settlement::default(),
        regional_load: locality::RegionalLoad::default(),
        memory: config.spec.memory.map(memory::Memory::new),
        metadata: None,
    };
    Server::boot(&Rc::new(server_config), handler, durable, ctx)
}

pub(crate) fn step(server: &mut SqlServer, input: Input<Process>, ctx: &mut ProcessContext<'_>) {
    match input {
        Input::Message { from, message } => match message {
            Message::Sharding(message) => server.on_message(from, message, ctx),
            Message::Shard(group, call) => {
                locality::count_request(server, from, group, call.shard);
                server.handle_and_run_task(ctx, |server, ctx| {
                    shard::on_call(server, from, group, call, ctx);
                });
            }
            Message::Cancel(id) => server.handler.requests.cancel(from, id),
            Message::Work { id, .. } => {
                shard::resume_work(server, id, ctx);
            }
            Message::Metadata(calls) => server.handle_and_run_task(ctx, |server, ctx| {
                shard::charge_metadata(server, from, calls, ctx);
            }),
            Message::MetadataReplies(replies) => {
                maintenance::on_reply(server, from, &replies, ctx);
                settlement::on_reply(server, &replies, ctx);
            }
            _ => {}
        },
        Input::Timer(Timer::Sharding(timer)) => server.on_timer(timer, ctx),
        Input::Request { request: Request::Controller(id, command), .. } => {
            if locality::admit(server, &command, ctx) {
                ctx.trace(SqlEvent::CommandReceived { id, command: Rc::clone(&command) });
                server.on_command(id, command, ctx);
            }
        }
        Input::Timer(Timer::ColdRead(_)) => shard::retry_parked(server, ctx),
        Input::Timer(Timer::DiskRead(id)) => shard::on_disk_read(server, id, ctx),
        // A replica that cannot persist its log must not go on.
        Input::WriteFailed(_) => ctx.halt(),
        Input::Timer(_) | Input::Request { .. } => {}
    }
}

impl SqlHandler {
    /// The number of shard requests that have not been answered yet.
    #[must_use]
    pub fn pending_requests(&self) -> usize {
        self.requests.len()
    }

    /// The residence of each of a table's `rows`; `None` if memory is unlimited.
    pub(crate) fn row_residences(
        &self,
        table: &str,
        rows: impl Iterator<Item = impl AsRef<[shardlab_sql::Value]>>,
    ) -> Option<Vec<RowResidence>> {
        Some(self.memory.as_ref()?.residences(table, rows))
    }
}

impl Handler for SqlHandler {
    type Service = SqlService;
    type Machine = Process;
    type Token = Token;

    const TRACES_FOLLOWER_OUTPUTS: bool = false;

    fn wrap_event(event: ShardingEvent<SqlService>) -> NodeEvent<SqlEvent> {
        SqlEvent::Sharding(event).into()
    }

    fn on_applied(
        server: &mut SqlServer,
        group: GroupId,
        _: EntryId,
        result: &ApplyResult<SqlService>,
        token: Option<Token>,
        ctx: &mut ProcessContext<'_>,
    ) {
        if group == CONTROLLER {
            return controller::reconcile(server, ctx);
        }
        let applied = match result {
            ApplyResult::Service(LogOutput::Shard(applied)) => Some(&**applied),
            _ => None,
        };
        let pending = match token {
            Some(Token::Shard(pending)) => Some(pending),
            _ => None,
        };
        if let Some(memory) = &mut server.handler.memory
            && let Some(applied) = applied
        {
            memory.on_commit(&applied.effects.changes);
        }
        shard::on_applied(server, applied, pending, ctx);
    }

    fn cutover(&self, shard: &ShardStore, cursor: &TransferCursor, target_ready: bool) -> Cutover {
        let is_due = target_ready
            && is_cutover_due::<SqlService>(shard, cursor)
            && !shard.has_large_open_work(cursor, MAX_CHUNK_BYTES);
        if is_due { Cutover::Ready } else { Cutover::NotReady }
    }

    fn next_chunk(
        &self,
        outgoing: &OutgoingShard<SqlService>,
        cursor: &TransferCursor,
        source_stopped: bool,
        max_bytes: u64,
    ) -> Option<MigrationChunk<SqlService>> {
        let step = copy_step(&outgoing.data, cursor, source_stopped, max_bytes)?;
        Some(MigrationChunk::new(outgoing, cursor, step))
    }

    fn on_proposal_failed(
        server: &mut SqlServer,
        group: GroupId,
        token: Token,
        _: ProposalError,
        ctx: &mut ProcessContext<'_>,
    ) {
        if group == CONTROLLER
            && let Some(leader) = &mut server.handler.metadata
        {
            leader.forget_proposal();
        }
        // The caller gets the same answer as for a read: this node is not the leader.
        Self::on_read_refused(server, group, token, ctx);
    }

    fn on_read_ready(
        server: &mut SqlServer,
        _: GroupId,
        token: Token,
        ctx: &mut ProcessContext<'_>,
    ) {
        match token {
            Token::Shard(pending) => shard::advance(server, pending, ctx),
            Token::Metadata { from, term, calls } => {
                controller::serve(server, from, term, &calls, ctx);
            }
            Token::None => {}
        }
    }

    fn on_read_refused(
        server: &mut SqlServer,
        _: GroupId,
        token: Token,
        ctx: &mut ProcessContext<'_>,
    ) {
        if let Token::Shard(pending) = token {
            shard::reject_as_follower(server, &pending, ctx);
        }
    }

    fn is_housekeeping(result: &ApplyResult<SqlService>) -> bool {
        matches!(result, ApplyResult::Service(LogOutput::Maintained { .. }))
    }

    fn on_role_changed(
        server: &mut SqlServer,
        _: GroupId,
        _: Role,
        _: Term,
        ctx: &mut ProcessContext<'_>,
    ) {
        controller::resign_if_deposed(server);
        shard::retry_parked(server, ctx);
    }

    fn on_poll(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
        controller::reconcile(server, ctx);
        locality::follow_load(server, ctx);
        maintenance::on_poll(server, ctx);
        settlement::on_poll(server, ctx);
        shard::expire_parked(server, ctx);
        server.handler.requests.expire_reads(ctx.now);
    }
}
