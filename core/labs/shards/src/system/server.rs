//! The client protocol of a server, on top of [`shardlab_sharding::Server`].
//!
//! A group's leader proposes each request to its log, reads included, and responds when the entry
//! is applied. The shard is checked twice: on arrival, to reject a misrouted request cheaply, and
//! on applying, because the shard may have been handed off in between.
//!
//! For example, a put on s1 may pass the first check and yet land in the log behind the entry at
//! which the group stops serving s1. Applying it would change a copy that nobody reads again, so
//! the second check refuses it.
//!
//! During a migration, a request may instead wait for its key (`blocked`), wait for the target
//! (`dual_write`), wait for the cutover (`write_pause`) or be passed to another group (`forward`).
//! The [crate documentation](crate) defines the terms.

mod blocked;
mod callbacks;
mod dual_write;
mod forward;
mod load_reports;
mod planner;
mod write_pause;

pub(crate) use self::planner::REPORT_TTL;
use super::app::{ApplyResult, KvCommand, KvOutput, KvService, ShardCommand, ShardsApp};
use super::bugs::BugSet;
use super::data::{ClientRequest, MvccTimestamp};
use super::machine::ProcessContext;
use super::message::{
    HeldResponse, Message, OperationId, Request, ShardEvent, ShardingMessage, Timer,
};
use super::region::load_tracker::LoadTracker;
use super::region::plan::PlannerPolicy;
use super::store::StoreFeatures;
use super::strategy::MigrationStrategy;
use super::stream::WriteStream;
use crate::configuration::{MigrationId, ShardId};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Input;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::{Durable, GroupId};
use shardlab_runtime::client::{OpKind, Outcome, Reply};
use shardlab_sharding::request_cost;
use shardlab_storage::Item;

/// A storage or controller node of this lab.
pub type Server = shardlab_sharding::Server<KvService, KvHandler>;
/// The part of a server's settings that `shardlab_sharding` reads.
pub type ShardingConfig = shardlab_sharding::build::ServerConfig<KvService>;

/// A request and the node that awaits its response.
#[derive(Clone, Debug)]
pub struct PendingRequest {
    client: NodeId,
    request: Rc<ClientRequest>,
}

/// A client's request, with the group that received it and the shard that it concerns.
#[derive(Clone, Debug)]
struct RoutedRequest {
    client: NodeId,
    group: GroupId,
    shard: ShardId,
    request: Rc<ClientRequest>,
}

impl RoutedRequest {
    /// Whether both are attempts at the same operation of the same client.
    fn is_same_operation(&self, other: &Self) -> bool {
        OperationId::of(&self.request) == OperationId::of(&other.request)
    }

    /// Handles the request again from the start, in a later step.
    fn retry(self, server: &mut Server) {
        server.defer(self.group, PendingRequest { client: self.client, request: self.request });
    }
}

/// The settings of one server, which do not change during a run.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// The keys loaded before the run, for the runtime to read. Empty on all nodes but one.
    pub preloaded: Rc<[Item]>,
    pub strategy: MigrationStrategy,
    pub time_per_request: Duration,
    /// `None` disables automatic splitting, merging and balancing.
    pub policy: Option<PlannerPolicy>,
    pub features: StoreFeatures,
    pub bugs: BugSet,
    pub sharding: Rc<ShardingConfig>,
}

/// A server's volatile state besides that of the shared sharding layer.
#[derive(Clone, Debug)]
pub struct KvHandler {
    config: Rc<ServerConfig>,
    /// Requests waiting for a key or shard to arrive.
    blocked: Vec<blocked::BlockedRequest>,
    /// Writes to migrating shards that are streamed to their new owners.
    streams: BTreeMap<MigrationId, WriteStream>,
    /// At a source: the writes whose response waits for the target.
    unacked_dual_writes: Vec<dual_write::PendingDualWrite>,
    /// At a target: the dual writes that are proposed but not yet applied.
    incoming_dual_writes: Vec<dual_write::IncomingDualWrite>,
    /// Start of each shard's pre-cutover write pause.
    writes_paused_since: BTreeMap<(GroupId, ShardId), Time>,
    paused_writes: Vec<RoutedRequest>,
    load_trackers: BTreeMap<(GroupId, ShardId), LoadTracker>,
    /// Decides on automatic splits, merges and moves from the servers' load reports.
    planner: planner::Planner,
}

/// A server turns requests away while this many are in its logs but not yet applied.
const MAX_IN_FLIGHT: usize = 10_000;

/// Bounds how far a read's timestamp may be ahead of the leader's clock, as in CockroachDB, because
/// the read forces all later writes above that timestamp.
const MAX_CLOCK_OFFSET: Duration = Duration::millis(500);

impl KvHandler {
    pub fn boot(
        config: &Rc<ServerConfig>,
        durable: &Durable<ShardsApp>,
        ctx: &mut ProcessContext<'_>,
    ) -> Server {
        let handler = Self {
            config: config.clone(),
            blocked: Vec::new(),
            streams: BTreeMap::new(),
            unacked_dual_writes: Vec::new(),
            incoming_dual_writes: Vec::new(),
            writes_paused_since: BTreeMap::new(),
            paused_writes: Vec::new(),
            load_trackers: BTreeMap::new(),
            planner: planner::Planner::new(ctx.now),
        };
        Server::boot(&config.sharding, handler, durable, ctx)
    }

    pub fn step(server: &mut Server, input: Input<crate::Process>, ctx: &mut ProcessContext<'_>) {
        match input {
            Input::Message { from, message: Message::Sharding(message) } => {
                return server.on_message(from, message, ctx);
            }
            Input::Message { from, message: Message::Request(group, client_request) } => {
                return Self::handle_request(server, from, group, &client_request, ctx);
            }
            Input::Message { message: Message::Forward(forwarded), .. } => {
                return Self::on_forwarded(server, &forwarded, ctx);
            }
            Input::Timer(Timer::Sharding(timer)) => return server.on_timer(timer, ctx),
            Input::Message { from, message } => Self::receive(server, from, message, ctx),
            // Servers do not set these timers.
            Input::Timer(Timer::Retry | Timer::NextOperation | Timer::Timeout(_)) => {}
            Input::Request { id, request } => {
                ctx.reply(id, Reply::Accepted);
                if let Request::Controller { id, command } = request {
                    ctx.trace(ShardEvent::CommandReceived { id, command: command.clone() });
                    return server.on_command(id, command, ctx);
                }
            }
            Input::WriteFailed(_) => return ctx.halt(),
        }
        server.schedule_tasks(ctx);
    }

    /// Proposes a client's request, unless it must be rejected, forwarded or held.
    fn handle_request(
        server: &mut Server,
        client: NodeId,
        group: GroupId,
        client_request: &Rc<ClientRequest>,
        ctx: &mut ProcessContext<'_>,
    ) {
        // An overloaded leader also answers `NotLeader`, so that the client retries.
        if server.in_flight_count() >= MAX_IN_FLIGHT {
            return Self::reply_not_leader(server, group, client, client_request.op, ctx);
        }
        let Some(replica) = server.local_leader(group) else {
            return Self::reply_not_leader(server, group, client, client_request.op, ctx);
        };
        let clock_offset = client_request
            .timestamp
            .map_or(Duration::ZERO, |read_ts| Time(read_ts.to_duration().0).since(ctx.wall));
        if clock_offset > MAX_CLOCK_OFFSET {
            ctx.trace(ShardEvent::FutureTimestampRejected(clock_offset));
            return ctx.send(
                client,
                Message::Response {
                    id: OperationId::of(client_request),
                    outcome: Outcome::Refused,
                },
            );
        }
        let store = &replica.state().store;
        if store.configuration().is_none() {
            // The group is not bootstrapped yet, so it cannot even tell the key's shard.
            return Self::reject(server, client, group, ShardId::default(), client_request, ctx);
        }
        let shard = KvService::shard_for(store, client_request);
        let routed = RoutedRequest { client, group, shard, request: client_request.clone() };
        if !store.serves(shard) {
            if server.handler.should_forward(client_request) {
                return Self::forward_or_queue(server, routed, /* previous_hop */ None, ctx);
            }
            return Self::reject(server, client, group, shard, client_request, ctx);
        }
        // A migration's target may serve a shard before all its keys have arrived.
        let key = &client_request.operation.key;
        let is_scan = matches!(client_request.operation.kind, OpKind::Scan(_));
        if !is_scan && KvService::pending_fetch_source(store, shard, key).is_some() {
            return Self::block_on_key(server, routed, ctx);
        }
        if server.handler.defer_if_paused(&routed, ctx) {
            return;
        }

        // A second entry would only lengthen the queue that has made the client try again.
        let id = OperationId::of(client_request);
        if server.proposed_tokens(group).any(|pending| OperationId::of(&pending.request) == id) {
            return;
        }

        server.handler.record_load(group, shard, key, ctx);
        let mut entry = client_request.clone();
        if server.handler.config.features.version_retention.is_some()
            && !client_request.operation.kind.is_read()
        {
            // Under MVCC, stamp the write with the current wall time.
            Rc::make_mut(&mut entry).timestamp =
                Some(MvccTimestamp::before(ctx.wall, /* offset */ Duration::ZERO));
        }
        let pending = PendingRequest { client, request: routed.request };
        server.propose_now(group, KvCommand::Client(entry), pending, ctx);
    }

    /// Tells the client that the group does not serve the shard.
    fn reject(
        server: &Server,
        client: NodeId,
        group: GroupId,
        shard: ShardId,
        request: &ClientRequest,
        ctx: &mut ProcessContext<'_>,
    ) {
        ctx.send(client, Self::not_served_reply(server, request, group, shard));
        ctx.trace(ShardEvent::Rejected { group, shard, key: request.operation.key.clone() });
    }

    #[cold]
    fn reply_not_leader(
        server: &Server,
        group: GroupId,
        client: NodeId,
        op: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        // If the group has moved off this node, any of its new nodes serves as the leader hint.
        let leader = server
            .remote_leader(group, ctx.id)
            .or_else(|| server.redirect_target(group, op, ctx.id));
        ctx.send(client, Message::NotLeader { op, group, leader });
    }

    /// Answers the client of an applied entry. `pending` is `None` unless the entry was proposed
    /// here.
    fn respond(
        server: &mut Server,
        group: GroupId,
        pending: Option<PendingRequest>,
        result: &ApplyResult,
        ctx: &mut ProcessContext<'_>,
    ) {
        // `mirror_write` returns true if the response must wait for a migration's target.
        if Self::mirror_write(server, group, pending.as_ref(), result, ctx) {
            return;
        }
        let Some(PendingRequest { client, request: client_request }) = pending else { return };
        let remaining = server.handler.config.time_per_request;
        let hold = |outcome: &Outcome| HeldResponse {
            client,
            request: client_request.clone(),
            outcome: outcome.clone(),
            remaining,
        };
        match result {
            ApplyResult::Service(KvOutput::Executed { outcome, .. }) => {
                Self::work_or_respond(hold(outcome), ctx);
            }
            ApplyResult::Service(KvOutput::SnapshotRead(read)) => {
                Self::work_or_respond(hold(&read.outcome), ctx);
            }
            // The request was logged after the entry that handed the shard off.
            ApplyResult::Service(KvOutput::NotServed(_))
                if server.handler.should_forward(&client_request) =>
            {
                server.defer(group, PendingRequest { client, request: client_request });
            }
            ApplyResult::Service(KvOutput::NotServed(shard)) => {
                ctx.send(client, Self::not_served_reply(server, &client_request, group, *shard));
                // Metrics normally count a `NotServed` entry as a rejection. With forwarding, such
                // an entry may be retried above instead, so real rejections need their own event.
                if server.handler.config.features.forward_requests {
                    ctx.trace(ShardEvent::Rejected {
                        group,
                        shard: *shard,
                        key: client_request.operation.key.clone(),
                    });
                }
            }
            // No client waits for other results, such as that of an outdated retransmission.
            _ => {}
        }
    }

    /// Starts the next slice of a request's CPU time, or sends the response if none remains.
    fn work_or_respond(mut held: HeldResponse, ctx: &mut ProcessContext<'_>) {
        if let Some(entries) = request_cost::take_slice(&mut held.remaining, ctx.entry_cost) {
            return ctx.send(ctx.id, Message::RequestWork { held: Box::new(held), entries });
        }
        let id = OperationId::of(&held.request);
        ctx.send(held.client, Message::Response { id, outcome: held.outcome });
    }

    #[cold]
    fn receive(server: &mut Server, from: NodeId, message: Message, ctx: &mut ProcessContext<'_>) {
        match message {
            Message::DualWriteAck { group, shard, epoch, version, cursor } => {
                Self::on_dual_write_ack(
                    server,
                    MigrationId { shard, epoch },
                    version,
                    *cursor,
                    ctx,
                );
                server.reconcile(group, ctx);
            }
            Message::Fetch { group, shard, epoch, key } => {
                Self::on_fetch(server, from, group, MigrationId { shard, epoch }, &key, ctx);
            }
            Message::RequestWork { held, .. } => Self::work_or_respond(*held, ctx),
            Message::GetLoad { epoch } => Self::on_get_load(server, from, epoch, ctx),
            Message::TransferLeader { group, to, term } => {
                if server.leader_term(group) == Some(term) {
                    let transfer = ShardingMessage::TransferLeader(group, to);
                    server.send_or_loopback(ctx.id, transfer, ctx);
                }
            }
            Message::LoadReport(report) => {
                server.handler.planner.record_report(from, Some(&report), ctx.now);
            }
            Message::NoLoadReport => server.handler.planner.record_report(from, None, ctx.now),
            Message::Sharding(_)
            | Message::Request(..)
            | Message::Forward(_)
            | Message::Response { .. }
            | Message::NotLeader { .. }
            | Message::NotServed { .. } => {}
        }
    }

    /// Handles the message at once if it is addressed to this server.
    fn deliver(server: &mut Server, to: NodeId, message: Message, ctx: &mut ProcessContext<'_>) {
        if to == ctx.id {
            Self::receive(server, to, message, ctx);
        } else {
            ctx.send(to, message);
        }
    }

    /// Advances the horizon below which old MVCC versions are discarded, in steps of a quarter of
    /// the retention time.
    fn propose_gc(server: &mut Server, ctx: &ProcessContext<'_>) {
        let Some(retention) = server.handler.config.features.version_retention else { return };
        // MVCC timestamps are in milliseconds, and `retention` is in microseconds.
        let oldest_ms = MvccTimestamp::before(ctx.wall, retention).0;
        // Rounding keeps the horizon the same for a while, so that few log entries are needed.
        let step_ms = (retention.0 / 1_000 / 4).max(1);
        let horizon = MvccTimestamp(oldest_ms - oldest_ms % step_ms);
        let has_garbage = |group: &GroupId| {
            server
                .local_leader(*group)
                .is_some_and(|replica| KvService::has_garbage(&replica.state().store, horizon))
        };
        let groups: Vec<GroupId> =
            server.replicas().map(|(group, _)| group).filter(has_garbage).collect();
        for group in groups {
            server.propose_idempotent(
                group,
                ShardCommand::Service(KvCommand::CollectGarbage(horizon)),
                ctx.now,
            );
        }
    }
}
