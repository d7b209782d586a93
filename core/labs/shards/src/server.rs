//! A server: hosts replicas of many groups and performs their leaders' duties.
//!
//! Leaders adopt configurations, send outgoing shards and propose incoming chunks. All commands are
//! idempotent and retried.
//!
//! A *configuration* assigns shards to Raft groups. The *controller* group numbers them by *epoch*,
//! and servers poll it. To *reconcile* a group is to do whatever leader duties are outstanding. The
//! *host* runs all of this server's Raft replicas. A `(ShardId, u32)` key identifies a migration by
//! shard and epoch. It moves the shard in *chunks* from a source group to a target group, which
//! takes over at the *cutover*. A *dual write* is a client write that the source also sends to the
//! target during the copy.
//!
//! A request's `op` is the client's sequence number for it, which the response echoes. Requests to
//! the host all use `RequestId(0)`, because this server never matches replies by ID.
//!
//! **One write per step.** A step handles one input and may issue one disk write. Any input to the
//! host may use up that write, so a leader's own proposals are queued as tasks for later steps.

mod cancel;
mod commands;
mod dual_write;
mod forward;
mod planner;
mod reconcile;
mod replica;
mod resolve;
mod source;
mod target;

use super::app::{ApplyResult, ShardCommand, ShardsApp};
use super::bugs::BugSet;
use super::chunk::MigrationChunk;
use super::configuration::{CONFIG_BATCH_SIZE, CONTROLLER, Configuration, ShardId};
use super::controller::ControllerCommand;
use super::data::{ClientRequest, MvccTimestamp};
use super::machine::ProcessContext;
use super::message::{Message, Request, ShardEvent, Timer};
use super::migration_control::MigrationControl;
use super::region::load_tracker::LoadTracker;
use super::region::plan::PlannerPolicy;
use super::store::{GroupBootstrap, StoreFeatures};
use super::strategy::MigrationStrategy;
use super::stream::WriteStream;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Context, Effect, Input, Machine, RequestId};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::{self, Durable, GroupId, GroupReplica, Host};
use shardlab_raft::machine::{Reply as RaftReply, Request as RaftRequest};
use shardlab_raft::{self as raft, EntryId, Role};
use shardlab_runtime::client::{OpKind, Outcome, Reply};
use shardlab_storage::Item;

#[derive(Clone, Debug)]
pub struct ServerConfig {
    pub host: Rc<host::Config>,
    pub controllers: Rc<[NodeId]>,
    pub initial_storage_nodes: Rc<[NodeId]>,
    pub initial_config: Rc<Configuration>,
    /// The initial state of the groups.
    pub bootstraps: Vec<Rc<GroupBootstrap>>,
    /// The keys loaded before the run, for the runtime to read. Empty on all nodes but one.
    pub preloaded: Rc<[Item]>,
    pub poll_interval: Duration,
    pub lock_ttl: Duration,
    pub strategy: MigrationStrategy,
    /// Send a checksum with each migration's final chunk.
    pub verify_checksums: bool,
    /// `None` disables automatic splitting, merging and balancing.
    pub policy: Option<PlannerPolicy>,
    pub features: StoreFeatures,
    pub bugs: BugSet,
}

#[derive(Clone, Debug)]
struct InFlightRequest {
    group: GroupId,
    entry_id: EntryId,
    client: NodeId,
    client_request: Rc<ClientRequest>,
}

#[derive(Clone, Debug)]
enum Task {
    /// `digest` is the command's key in `Server::proposed`.
    Propose {
        group: GroupId,
        digest: u64,
        command: ShardCommand,
    },
    Host(host::Request<ShardsApp>),
    /// A client's request to handle again, with its sender and target group.
    Client(NodeId, GroupId, Rc<ClientRequest>),
}

/// A recent proposal. `entry_id` is the last log entry after its batch was appended, so the
/// proposal is settled once that entry is applied. It is `None` while the proposal is queued.
#[derive(Clone, Copy, Debug)]
struct Proposal {
    at: Time,
    group: GroupId,
    entry_id: Option<EntryId>,
}

#[derive(Clone, Debug)]
pub struct Server {
    config: Rc<ServerConfig>,
    host: Host<ShardsApp>,
    /// Gapless history from epoch 1.
    configurations: Vec<Rc<Configuration>>,
    /// Index of the controller being polled, modulo the number of controllers.
    polled_controller: usize,
    poll_answered: bool,
    /// Controller commands that are not yet executed, with their IDs.
    pending_commands: Vec<(u64, Rc<ControllerCommand>)>,
    /// A random ID for the replacement of a wiped disk; `None` on the original disk.
    disk_id: Option<u64>,
    /// When the controller was last told of `disk_id`.
    disk_announced_at: Option<Time>,
    /// Local replicas have been created up to this epoch.
    replicas_created_epoch: usize,
    /// Client requests that are in a Raft log but not yet applied.
    in_flight: Vec<InFlightRequest>,
    tasks: VecDeque<Task>,
    /// Keyed by a hash of the group and command, to suppress duplicate proposals.
    proposed: BTreeMap<u64, Proposal>,
    /// Leader hints for other groups.
    leaders: BTreeMap<GroupId, NodeId>,
    /// When the controller was last told that each joining group is ready for shards.
    ready_announced_at: BTreeMap<GroupId, Time>,
    /// Outgoing migrations by shard and epoch.
    transfers: BTreeMap<(ShardId, u32), source::Transfer>,
    /// Received but unapplied chunks, with their senders.
    pending_chunks: BTreeMap<(ShardId, u32), (NodeId, Rc<MigrationChunk>)>,
    /// Requests waiting for a key or shard to arrive.
    blocked: Vec<target::BlockedRequest>,
    /// Requests to pause or cancel migrations, and their rate limit.
    migration_control: MigrationControl,
    /// When each migration's target was last asked to abort it.
    abort_sent_at: BTreeMap<(ShardId, u32), Time>,
    /// The migration rate limit forbids sending until this time.
    throttled_until: Time,
    /// Writes to migrating shards that are streamed to their new owners.
    streams: BTreeMap<(ShardId, u32), WriteStream>,
    unacked_dual_writes: Vec<dual_write::PendingDualWrite>,
    incoming_dual_writes: Vec<(NodeId, Rc<MigrationChunk>)>,
    /// Start of each shard's pre-cutover write pause.
    writes_paused_since: BTreeMap<(GroupId, ShardId), Time>,
    paused_writes: Vec<dual_write::PausedWrite>,
    /// Transaction locks that this server resolves if they outlive `lock_ttl`.
    watched_locks: Vec<resolve::WatchedLock>,
    load_trackers: BTreeMap<(GroupId, ShardId), LoadTracker>,
    /// Decides on automatic splits, merges and moves from the servers' load reports.
    planner: planner::Planner,
    /// Whether the next poll must reconcile, to retry unfinished duties. Set if a locally led group
    /// had duties since the last poll; the controller group always has. New duties need no poll,
    /// because the event that creates them reconciles at once.
    needs_reconcile: bool,
    /// Reused across steps to avoid allocation, as is `reconcile_buffer`.
    effect_buffer: Vec<Effect<Host<ShardsApp>>>,
    reconcile_buffer: VecDeque<GroupId>,
}

const MAX_IN_FLIGHT: usize = 10_000;
/// Bounds how far a read's timestamp may be ahead of the leader's clock, as in CockroachDB, because
/// the read forces all later writes above that timestamp.
const MAX_CLOCK_OFFSET: Duration = Duration::millis(500);
const RETRY_INTERVAL: Duration = Duration::millis(250);

impl Server {
    pub fn boot(
        config: &Rc<ServerConfig>,
        durable: &Durable<ShardsApp>,
        ctx: &mut ProcessContext<'_>,
    ) -> Self {
        // Stagger the polls of nodes that start together.
        let jitter = Duration(ctx.rng.below(config.poll_interval.0.max(1)));
        ctx.set_timer(Timer::Poll, jitter);
        let mut effects = Vec::new();
        let seed = ctx.rng.next_u64();
        let host_config = Rc::new(host::Config { seed, ..(*config.host).clone() });
        let host = {
            let mut host_ctx = Context::new(ctx.id, ctx.now, ctx.rng, &mut effects);
            (host_ctx.wall, host_ctx.completed_writes) = (ctx.wall, ctx.completed_writes);
            Host::boot(&host_config, durable, &mut host_ctx)
        };
        let mut server = Self {
            config: config.clone(),
            host,
            configurations: Vec::from([config.initial_config.clone()]),
            polled_controller: ctx.id.index(),
            poll_answered: true,
            pending_commands: Vec::new(),
            disk_id: durable.disk_id,
            disk_announced_at: None,
            replicas_created_epoch: 1,
            in_flight: Vec::new(),
            tasks: VecDeque::new(),
            proposed: BTreeMap::new(),
            leaders: BTreeMap::new(),
            ready_announced_at: BTreeMap::new(),
            transfers: BTreeMap::new(),
            pending_chunks: BTreeMap::new(),
            blocked: Vec::new(),
            migration_control: MigrationControl::default(),
            abort_sent_at: BTreeMap::new(),
            throttled_until: Time::ZERO,
            streams: BTreeMap::new(),
            unacked_dual_writes: Vec::new(),
            incoming_dual_writes: Vec::new(),
            writes_paused_since: BTreeMap::new(),
            paused_writes: Vec::new(),
            watched_locks: Vec::new(),
            load_trackers: BTreeMap::new(),
            planner: planner::Planner::new(ctx.now),
            needs_reconcile: false,
            effect_buffer: Vec::new(),
            reconcile_buffer: VecDeque::new(),
        };
        server.process_effects(effects, None, ctx);
        if durable.wiped && durable.disk_id.is_none() {
            server.assign_disk_id(ctx);
        }
        server
    }

    #[must_use]
    pub fn config(&self) -> &ServerConfig {
        &self.config
    }

    pub fn replicas(&self) -> impl Iterator<Item = (GroupId, &GroupReplica<ShardsApp>)> {
        self.host.replicas()
    }

    pub fn step(&mut self, input: Input<super::Process>, ctx: &mut ProcessContext<'_>) {
        match input {
            Input::Message { from, message: Message::Raft(message) } => {
                return self.step_host(Input::Message { from, message }, None, ctx);
            }
            Input::Message { from, message: Message::Request(group, client_request) } => {
                return self.handle_request(from, group, &client_request, ctx);
            }
            Input::Message { message: Message::Forward(forwarded), .. } => {
                return self.on_forwarded(&forwarded, ctx);
            }
            Input::Timer(Timer::Raft(timer)) => {
                return self.step_host(Input::Timer(timer), None, ctx);
            }
            Input::Timer(Timer::RunTask) => return self.run_next_task(ctx),
            Input::Message { from, message } => self.receive(from, message, ctx),
            Input::Timer(Timer::Poll) => self.poll(ctx),
            Input::Timer(Timer::Throttle) => self.reconcile_all(ctx),
            // Servers do not set these timers.
            Input::Timer(Timer::Retry | Timer::NextOperation | Timer::Timeout(_)) => {}
            Input::Request { id, request } => {
                ctx.reply(id, Reply::Accepted);
                if let Request::Controller { id, command } = request {
                    self.on_command(id, command, ctx);
                }
            }
            Input::WriteFailed(_) => return ctx.halt(),
        }
        self.schedule_tasks(ctx);
    }

    /// Call before issuing a disk write: a timer set after one starts only when the write
    /// completes.
    fn schedule_tasks(&self, ctx: &mut ProcessContext<'_>) {
        if !self.tasks.is_empty() {
            ctx.set_timer(Timer::RunTask, Duration::ZERO);
        }
    }

    /// Excludes the controller group.
    pub(super) fn data_groups_led(&self) -> u32 {
        let groups = self.host.replicas().map(|(group, _)| group);
        groups.filter(|group| *group != CONTROLLER && self.local_leader(*group).is_some()).count()
            as u32
    }

    /// This server's replica of `group`, if it is the leader.
    pub(super) fn local_leader(&self, group: GroupId) -> Option<&GroupReplica<ShardsApp>> {
        self.host.replica(group).filter(|it| it.node().role() == Role::Leader)
    }

    // --- Raft host -------------------------------------------------------------------------------

    /// Call at most once per step. If `input` proposes a client's request, `client` identifies it.
    fn step_host(
        &mut self,
        input: Input<Host<ShardsApp>>,
        client: Option<(GroupId, NodeId, &Rc<ClientRequest>)>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let mut effects = core::mem::take(&mut self.effect_buffer);
        {
            let mut host_ctx = Context::new(ctx.id, ctx.now, ctx.rng, &mut effects);
            (host_ctx.wall, host_ctx.completed_writes) = (ctx.wall, ctx.completed_writes);
            self.host.step(input, &mut host_ctx);
        }
        self.process_effects(effects, client, ctx);
    }

    /// Responds to applied entries before emitting the host's effects: committed results need not
    /// wait for this step's write.
    fn process_effects(
        &mut self,
        mut effects: Vec<Effect<Host<ShardsApp>>>,
        client: Option<(GroupId, NodeId, &Rc<ClientRequest>)>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let mut to_reconcile = core::mem::take(&mut self.reconcile_buffer);
        for effect in &effects {
            match effect {
                Effect::Reply { reply: host::Reply::Group(reply), .. } => {
                    let Some((group, client, client_request)) = client else { continue };
                    match reply {
                        RaftReply::Proposed(entry_id) => {
                            self.in_flight.push(InFlightRequest {
                                group,
                                entry_id: *entry_id,
                                client,
                                client_request: client_request.clone(),
                            });
                        }
                        _ => self.reply_not_leader(group, client, client_request.op, ctx),
                    }
                }
                Effect::Trace(host::HostEvent::Raft(
                    group,
                    raft::RaftEvent::RoleChanged { role, term, .. },
                )) => {
                    let (group, role, term) = (*group, *role, *term);
                    ctx.trace(ShardEvent::RoleChanged { group, role, term });
                    to_reconcile.push_back(group);
                }
                _ => {}
            }
        }
        while let Some((group, entry_id, result)) = self.host.take_applied() {
            if self.local_leader(group).is_some() && !to_reconcile.contains(&group) {
                to_reconcile.push_back(group);
            }
            self.respond(group, entry_id, &result, ctx);
            self.on_migration_entry_applied(group, &result, ctx);
            if result != ApplyResult::NoOp {
                ctx.trace(ShardEvent::Applied { group, index: entry_id.index, result });
            }
        }
        self.fail_superseded(ctx);
        while let Some(group) = to_reconcile.pop_front() {
            self.reconcile(group, ctx);
        }
        self.reconcile_buffer = to_reconcile;
        self.schedule_tasks(ctx);
        for effect in effects.drain(..) {
            emit_effect(effect, ctx);
        }
        self.effect_buffer = effects;
    }

    /// Batches consecutive proposals for the same group.
    #[cold]
    fn run_next_task(&mut self, ctx: &mut ProcessContext<'_>) {
        let request = match self.tasks.pop_front() {
            None => return,
            Some(Task::Host(request)) => request,
            Some(Task::Client(client, group, client_request)) => {
                self.handle_request(client, group, &client_request, ctx);
                return self.schedule_tasks(ctx);
            }
            Some(Task::Propose { group, digest, command }) => {
                let (mut digests, mut commands) = (Vec::from([digest]), Vec::from([command]));
                while let Some(Task::Propose { group: next, .. }) = self.tasks.front()
                    && *next == group
                    && let Some(Task::Propose { digest, command, .. }) = self.tasks.pop_front()
                {
                    digests.push(digest);
                    commands.push(command);
                }
                let request = host::Request::Group(group, RaftRequest::Propose(commands));
                self.step_host(Input::Request { id: RequestId(0), request }, None, ctx);
                let entry_id = self.local_leader(group).map(|it| it.node().log().last());
                for digest in digests {
                    if let Some(proposed) = self.proposed.get_mut(&digest) {
                        proposed.entry_id = entry_id;
                    }
                }
                return;
            }
        };
        self.step_host(Input::Request { id: RequestId(0), request }, None, ctx);
    }

    // --- Clients ---------------------------------------------------------------------------------

    fn handle_request(
        &mut self,
        client: NodeId,
        group: GroupId,
        client_request: &Rc<ClientRequest>,
        ctx: &mut ProcessContext<'_>,
    ) {
        // An overloaded leader also answers `NotLeader`, so that the client retries.
        let Some(replica) =
            self.local_leader(group).filter(|_| self.in_flight.len() < MAX_IN_FLIGHT)
        else {
            return self.reply_not_leader(group, client, client_request.op, ctx);
        };
        let clock_offset = client_request
            .timestamp
            .map_or(Duration::ZERO, |at| Time(at.to_duration().0).since(ctx.wall));
        if clock_offset > MAX_CLOCK_OFFSET {
            ctx.trace(ShardEvent::FutureTimestampRejected(clock_offset));
            return ctx.send(
                client,
                Message::Response { op: client_request.op, outcome: Outcome::Refused },
            );
        }
        let store = &replica.state().store;
        let shard = store.configuration().map(|_| store.shard_for(client_request));
        match shard {
            Some(shard) if store.serves(shard) => {
                let is_scan = matches!(client_request.operation.kind, OpKind::Scan(_));
                // A migration's target may serve a shard before all its keys have arrived.
                if !is_scan
                    && store.pending_fetch_source(shard, &client_request.operation.key).is_some()
                {
                    return self.block_on_key(client, (group, shard), client_request, ctx);
                }
                if self.defer_if_paused(client, (group, shard), client_request, ctx) {
                    return;
                }
            }
            Some(shard) if self.should_forward(client_request) => {
                return self.forward_or_queue(client, (group, shard), client_request, None, ctx);
            }
            _ => {
                let (shard, key) =
                    (shard.unwrap_or_default(), client_request.operation.key.clone());
                ctx.send(client, self.not_served_reply(client_request, group, shard));
                ctx.trace(ShardEvent::Rejected { group, shard, key });
                return;
            }
        }
        if let Some(shard) = shard {
            self.record_load((group, shard), &client_request.operation.key, ctx);
        }
        let mut entry = client_request.clone();
        if self.config.features.version_retention.is_some()
            && !client_request.operation.kind.is_read()
        {
            // Under MVCC, stamp the write with the current wall time.
            Rc::make_mut(&mut entry).timestamp =
                Some(MvccTimestamp::before(ctx.wall, /* offset */ Duration::ZERO));
        }
        let propose = RaftRequest::Propose(Vec::from([ShardCommand::Client(entry)]));
        let request = host::Request::Group(group, propose);
        let client = Some((group, client, client_request));
        self.step_host(Input::Request { id: RequestId(0), request }, client, ctx);
    }

    #[cold]
    fn reply_not_leader(
        &self,
        group: GroupId,
        client: NodeId,
        op: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        // If the group has moved off this node, any of its new nodes serves as the leader hint.
        let leader =
            self.remote_leader(group, ctx.id).or_else(|| self.redirect_target(group, op, ctx.id));
        ctx.send(client, Message::NotLeader { op, group, leader });
    }

    fn remote_leader(&self, group: GroupId, self_id: NodeId) -> Option<NodeId> {
        let replica = self.host.replica(group)?;
        replica.node().leader().filter(|leader| *leader != self_id)
    }

    fn respond(
        &mut self,
        group: GroupId,
        entry_id: EntryId,
        result: &ApplyResult,
        ctx: &mut ProcessContext<'_>,
    ) {
        let predicate =
            |pending: &InFlightRequest| pending.group == group && pending.entry_id == entry_id;
        let index = self.in_flight.iter().position(predicate);
        let pending = index.map(|index| self.in_flight.swap_remove(index));
        let waiter = pending.as_ref().map(|it| (it.client, it.client_request.op));
        if let ApplyResult::TxnStep(_) | ApplyResult::BlockedByLock(_) = result {
            return self.respond_txn(group, waiter, result, ctx);
        }
        // `mirror_write` returns true if the response must wait for a migration's target.
        if self.mirror_write(group, waiter, result, ctx) {
            return;
        }
        let Some(InFlightRequest { client, client_request, .. }) = pending else { return };
        let op = client_request.op;
        match result {
            ApplyResult::Executed { outcome, .. } => {
                ctx.send(client, Message::Response { op, outcome: outcome.clone() });
            }
            ApplyResult::SnapshotRead(read) => {
                ctx.send(client, Message::Response { op, outcome: read.outcome.clone() });
            }
            // The request was logged after the entry that handed the shard off.
            ApplyResult::NotServed(_) if self.should_forward(&client_request) => {
                self.tasks.push_back(Task::Client(client, group, client_request));
            }
            ApplyResult::NotServed(shard) => {
                ctx.send(client, self.not_served_reply(&client_request, group, *shard));
                // Metrics normally count a `NotServed` entry as a rejection. With forwarding, such
                // an entry may be retried above instead, so real rejections need their own event.
                if self.config.features.forward_requests {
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

    /// Rejects requests whose log position was taken by another entry. `respond` has removed those
    /// whose own entry was applied, so any that remain at an applied index were overwritten.
    fn fail_superseded(&mut self, ctx: &mut ProcessContext<'_>) {
        let host = &self.host;
        let is_superseded = |pending: &InFlightRequest| {
            host.replica(pending.group)
                .is_none_or(|it| it.node().applied_index() >= pending.entry_id.index)
        };
        if !self.in_flight.iter().any(is_superseded) {
            return;
        }
        let (superseded, remaining): (Vec<InFlightRequest>, Vec<InFlightRequest>) =
            core::mem::take(&mut self.in_flight).into_iter().partition(is_superseded);
        self.in_flight = remaining;
        for pending in superseded {
            self.reply_not_leader(pending.group, pending.client, pending.client_request.op, ctx);
        }
    }

    // --- Server messages -------------------------------------------------------------------------

    #[cold]
    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut ProcessContext<'_>) {
        match message {
            Message::GetConfigurations { after, latest_only } => {
                self.send_configurations(from, after, latest_only, ctx);
            }
            Message::Configurations(list) => self.on_configurations(&list, ctx),
            Message::Controller { id, command } => self.on_command(id, command, ctx),
            Message::Chunk(chunk) => self.on_chunk(from, &chunk, ctx),
            Message::ChunkAck { shard, epoch, cursor, target_ready, .. } => {
                self.on_chunk_ack((shard, epoch), (*cursor, target_ready), ctx);
            }
            Message::DualWriteAck { group, shard, epoch, version, cursor } => {
                self.on_dual_write_ack((shard, epoch), (version, *cursor), ctx);
                self.reconcile(group, ctx);
            }
            Message::AbortMigration { group, shard, epoch } => {
                self.on_abort(from, group, (shard, epoch), ctx);
            }
            Message::MigrationAborted { group, shard, epoch } => {
                self.on_aborted(from, group, (shard, epoch), ctx);
            }
            Message::MigrationComplete { group, shard, epoch } => {
                self.on_migration_complete(group, (shard, epoch), ctx);
            }
            Message::Fetch { group, shard, epoch, key } => {
                self.on_fetch(from, group, (shard, epoch), &key, ctx);
            }
            Message::Redirect { group, leader } => self.on_redirect(group, leader, ctx),
            Message::GetLoad { epoch } => self.on_get_load(from, epoch, ctx),
            Message::LoadReport(report) => self.planner.record_report(from, Some(&report), ctx.now),
            Message::NoLoadReport => self.planner.record_report(from, None, ctx.now),
            Message::TransferLeader(group, to) => {
                self.queue_raft_request(group, RaftRequest::TransferLeadership(to));
            }
            Message::CheckMembership(group) => self.on_check_membership(from, group, ctx),
            Message::RemoveReplica(group, index) => self.on_remove_replica(group, index, ctx),
            Message::TxnResponse(result) => self.on_txn_status(&result, ctx.id),
            Message::Raft(_)
            | Message::RaftSummary(_)
            | Message::Locked { .. }
            | Message::Request(..)
            | Message::Forward(_)
            | Message::Response { .. }
            | Message::NotLeader { .. }
            | Message::NotServed { .. } => {}
        }
    }

    fn send_configurations(
        &self,
        to: NodeId,
        after_epoch: u32,
        latest_only: bool,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(replica) = self.host.replica(CONTROLLER) else { return };
        let newer = replica.state().controller.configs_after(after_epoch);
        let newer = match latest_only {
            true => &newer[newer.len().saturating_sub(1)..],
            false => &newer[..newer.len().min(CONFIG_BATCH_SIZE)],
        };
        ctx.send(to, Message::Configurations(newer.into()));
    }
}

/// Trace events and replies were already consumed by `process_effects`.
fn emit_effect(effect: Effect<Host<ShardsApp>>, ctx: &mut ProcessContext<'_>) {
    match effect {
        Effect::Send { to, message } => ctx.send(to, Message::Raft(message)),
        Effect::SetTimer { timer, after } => ctx.set_timer(Timer::Raft(timer), after),
        Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Raft(timer)),
        Effect::ReadDisk { timer, bytes } => ctx.read_disk(Timer::Raft(timer), bytes),
        Effect::Persist(write) => ctx.persist(write),
        Effect::Fence => ctx.fence(),
        Effect::Halt => ctx.halt(),
        Effect::Reply { .. } | Effect::Trace(_) => {}
    }
}
