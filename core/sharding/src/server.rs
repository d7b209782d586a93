//! A server: one node that hosts replicas of many Raft groups and does their leaders' work.
//!
//! A leader may be replaced at any point of a migration, so it keeps no plan that could be lost. It
//! *reconciles* instead: it compares its group's replicated state with the configurations that it
//! has polled, and proposes or sends whatever is missing. All of that is idempotent, and is retried
//! on a timer. For example, a new leader that finds a frozen shard in its store simply starts
//! sending it.
//!
//! This file holds the state and the event loop, which passes Raft's inputs to the host and reacts
//! to the entries that it applies. The submodules hold the duties, and a [`Handler`] adds the
//! client protocol. The [crate documentation](crate) defines the terms.
//!
//! **One write per step.** A step handles one input and may issue one disk write. Any input to the
//! host may use up that write, so a leader's own proposals are queued as tasks for later steps.

mod cancel;
mod commands;
mod compaction;
mod handler;
mod preferred_leader;
mod reconcile;
mod replica;
mod replica_creation;
mod requests;
mod routing;
mod source;
mod target;
mod throttle;
mod watch;

use crate::app::{ApplyResult, ShardCommand, ShardsApp};
use crate::build::ServerConfig;
use crate::chunk::MigrationChunk;
use crate::configuration::{CONFIG_BATCH_SIZE, CONTROLLER, MigrationId, ShardId};
use crate::controller::IssuedCommand;
use crate::history::ConfigHistory;
use crate::message::{CompactedHistory, ShardingEvent, ShardingMessage, ShardingTimer};
use crate::migration_control::MigrationControl;
use crate::service::Service;
use crate::store::GroupStore;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Context, Effect, Input, Machine, RequestId};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::{self, Durable, GroupId, GroupReplica, Host};
use shardlab_raft::machine::Request as RaftRequest;
use shardlab_raft::{self as raft, EntryId, Role, Term};

pub use handler::{Cutover, Handler, ProposalError};
pub use replica::pending_membership;

/// The context of the lab's machine, through which a server emits its effects.
pub type ServerContext<'a, H> = Context<'a, <H as Handler>::Machine>;

/// The ID of every request to the host except reads. The host answers these within the step, so
/// they need no IDs of their own.
const IMMEDIATE_REQUEST: RequestId = RequestId(0);

/// A chunk whose sender is acknowledged once the chunk has been applied.
#[derive(Clone, Debug)]
struct ReceivedChunk<S: Service> {
    sender: NodeId,
    chunk: Rc<MigrationChunk<S>>,
}

/// The handler's proposal that the host is answering in the current step.
struct CurrentProposal<T> {
    group: GroupId,
    token: T,
}

/// Work that needs a step of its own, because it may write to disk. `T` is the handler's token.
#[derive(Clone, Debug)]
enum Task<S: Service, T> {
    /// One of the server's own commands. `digest` is its key in `Server::proposed`.
    Propose {
        group: GroupId,
        digest: u64,
        command: ShardCommand<S>,
    },
    Host(host::Request<ShardsApp<S>>),
    /// A handler's proposal. `term` is the term in which this node led the group at the time.
    Request {
        group: GroupId,
        term: Option<Term>,
        command: S::Command,
        token: T,
    },
    /// A linearizable read, which may rely on the leader's lease if `lease` is set.
    Read {
        group: GroupId,
        lease: bool,
        token: T,
    },
    /// A call of `Handler::on_deferred`.
    Deferred(GroupId, T),
}

/// A recent proposal. `entry_id` is the last log entry after its batch was appended, so the
/// proposal is settled once that entry is applied. It is `None` while the proposal is queued.
#[derive(Clone, Copy, Debug)]
struct Proposal {
    proposed_at: Time,
    group: GroupId,
    entry_id: Option<EntryId>,
}

/// The volatile state of a node. After a crash, it is rebuilt from the Raft logs and by polling the
/// controller.
#[derive(Clone, Debug)]
pub struct Server<S: Service, H: Handler<Service = S>> {
    pub handler: H,
    config: Rc<ServerConfig<S>>,
    host: Host<ShardsApp<S>>,
    /// The configurations that this node has polled.
    history: ConfigHistory,
    group_progress: compaction::GroupProgress,
    /// Index of the controller being polled, modulo the number of controllers.
    polled_controller: usize,
    /// False while the latest poll has no reply, in which case the next one tries another
    /// controller.
    poll_answered: bool,
    watches: watch::Watches,
    /// Since when this node's replica of the controller has known no leader, as sampled by `poll`.
    controller_leaderless_since: Option<Time>,
    /// Controller commands that are not yet executed.
    pending_commands: Vec<IssuedCommand>,
    /// A random ID for the replacement of a wiped disk; `None` on the original disk.
    disk_id: Option<u64>,
    /// When the controller was last told of `disk_id`.
    disk_announced_at: Option<Time>,
    /// Local replicas have been created up to this epoch.
    replicas_created_epoch: u32,
    /// Client requests that are in a Raft log but not yet applied.
    in_flight: Vec<requests::InFlightRequest<H::Token>>,
    reads: Vec<requests::PendingRead<H::Token>>,
    /// Never 0, which is `IMMEDIATE_REQUEST`.
    next_read_id: u32,
    tasks: VecDeque<Task<S, H::Token>>,
    /// Set during `handle_and_run_task`, which makes a timer for `tasks` unnecessary.
    will_run_task: bool,
    /// Keyed by a hash of the group and command, to suppress duplicate proposals.
    proposed: BTreeMap<u64, Proposal>,
    /// Leader hints for other groups.
    leaders: BTreeMap<GroupId, NodeId>,
    /// When the controller was last told that each joining group is ready for shards.
    ready_announced_at: BTreeMap<GroupId, Time>,
    /// The membership entry under which this node last tried to hand over each group and leave it.
    transfer_attempts: BTreeMap<GroupId, raft::Index>,
    /// The progress of the migrations that this node is sending.
    transfers: BTreeMap<MigrationId, source::Transfer<S>>,
    /// Received but unapplied chunks.
    pending_chunks: BTreeMap<MigrationId, ReceivedChunk<S>>,
    /// Requests to pause or cancel migrations, and their rate limit.
    migration_control: MigrationControl,
    /// When each migration's target was last asked to abort it.
    abort_sent_at: BTreeMap<MigrationId, Time>,
    /// The migration rate limit forbids sending until this time.
    throttled_until: Time,
    /// Whether the next poll must reconcile, to retry unfinished duties. Set if a locally led group
    /// had duties since the last poll; the controller group always has. New duties need no poll,
    /// because the event that creates them reconciles at once.
    needs_reconcile: bool,
    /// Reused across steps to avoid allocation, as is `reconcile_buffer`.
    effect_buffer: Vec<Effect<Host<ShardsApp<S>>>>,
    reconcile_buffer: VecDeque<GroupId>,
}

/// How long a server waits before it repeats an unanswered message or proposal.
pub const RETRY_INTERVAL: Duration = Duration::millis(250);

/// A controller replica that has had no leader for this long, which is several elections, assumes
/// that it is cut off from the others.
const CONTROLLER_ISOLATION_TIMEOUT: Duration = Duration::seconds(3);

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    pub fn boot(
        config: &Rc<ServerConfig<S>>,
        handler: H,
        durable: &Durable<ShardsApp<S>>,
        ctx: &mut ServerContext<'_, H>,
    ) -> Self {
        // Stagger the polls of nodes that start together.
        let jitter = Duration(ctx.rng.below(config.poll_interval.0.max(1)));
        ctx.set_timer(ShardingTimer::Poll.into(), jitter);
        let mut effects = Vec::new();
        let seed = ctx.rng.next_u64();
        // A proposal must be answered within its step, so the host may not hold it back for
        // batching.
        let host_config =
            Rc::new(host::Config { seed, linger: Duration::ZERO, ..config.host.clone() });
        let host = {
            let mut host_ctx = Context::new(ctx.id, ctx.now, ctx.rng, &mut effects);
            host_ctx.wall = ctx.wall;
            host_ctx.completed_writes = ctx.completed_writes;
            Host::boot(&host_config, durable, &mut host_ctx)
        };
        let mut server = Self {
            config: config.clone(),
            host,
            history: ConfigHistory::new(config.layout.initial_config.clone()),
            group_progress: compaction::GroupProgress::default(),
            polled_controller: ctx.id.index(),
            poll_answered: true,
            watches: watch::Watches::new(ctx.now),
            controller_leaderless_since: None,
            pending_commands: Vec::new(),
            disk_id: durable.disk_id,
            disk_announced_at: None,
            replicas_created_epoch: 1,
            handler,
            in_flight: Vec::new(),
            reads: Vec::new(),
            next_read_id: 1,
            tasks: VecDeque::new(),
            will_run_task: false,
            proposed: BTreeMap::new(),
            leaders: BTreeMap::new(),
            ready_announced_at: BTreeMap::new(),
            transfer_attempts: BTreeMap::new(),
            transfers: BTreeMap::new(),
            pending_chunks: BTreeMap::new(),
            migration_control: MigrationControl::default(),
            abort_sent_at: BTreeMap::new(),
            throttled_until: Time::ZERO,
            needs_reconcile: false,
            effect_buffer: Vec::new(),
            reconcile_buffer: VecDeque::new(),
        };
        if config.campaign_on_first_boot && !durable.wiped && durable.groups.is_empty() {
            server.campaign_in_initial_groups(ctx.id);
        }
        server.process_effects(effects, None, ctx);
        if durable.wiped && durable.disk_id.is_none() {
            server.assign_disk_id(ctx);
        }
        server
    }

    /// Starts an election in each initial group whose first replica is on this node.
    fn campaign_in_initial_groups(&mut self, self_id: NodeId) {
        let layout = &self.config.layout;
        let data_groups =
            layout.initial_config.groups.iter().map(|group| (group.id, &group.machines));
        for (group, nodes) in [(CONTROLLER, &layout.controllers)].into_iter().chain(data_groups) {
            if nodes.first() == Some(&self_id) {
                let campaign = host::Request::Group(group, RaftRequest::Campaign);
                self.tasks.push_back(Task::Host(campaign));
            }
        }
    }

    #[must_use]
    pub fn config(&self) -> &ServerConfig<S> {
        &self.config
    }

    /// Whether this node has learned that an operator paused the shard's migration.
    #[must_use]
    pub fn is_migration_paused(&self, shard: ShardId) -> bool {
        self.migration_control.is_paused(shard)
    }

    pub fn replicas(&self) -> impl Iterator<Item = (GroupId, &GroupReplica<ShardsApp<S>>)> {
        self.host.replicas()
    }

    #[must_use]
    pub fn replica(&self, group: GroupId) -> Option<&GroupReplica<ShardsApp<S>>> {
        self.host.replica(group)
    }

    /// The applied state of the local replica, whether or not it leads.
    #[must_use]
    pub fn store(&self, group: GroupId) -> Option<&GroupStore<S>> {
        Some(&self.replica(group)?.state().store)
    }

    #[must_use]
    pub fn served_shard(&self, group: GroupId, shard: ShardId) -> Option<&S::Shard> {
        self.store(group)?.served_shard(shard)
    }

    /// For lazily built caches. Only log entries may change a shard's logical contents.
    pub fn served_shard_mut(&mut self, group: GroupId, shard: ShardId) -> Option<&mut S::Shard> {
        Rc::make_mut(self.host.state_mut(group)?).store.served_shard_mut(shard)
    }

    /// May use up the step's disk write.
    pub fn on_message(
        &mut self,
        from: NodeId,
        message: ShardingMessage<S>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        if let ShardingMessage::Raft(message) = message {
            return self.step_host(Input::Message { from, message }, None, ctx);
        }
        self.receive(from, message, ctx);
        self.schedule_tasks(ctx);
    }

    /// May use up the step's disk write.
    pub fn on_timer(&mut self, timer: ShardingTimer, ctx: &mut ServerContext<'_, H>) {
        match timer {
            ShardingTimer::Raft(timer) => return self.step_host(Input::Timer(timer), None, ctx),
            ShardingTimer::RunTask => return self.run_next_task(ctx),
            ShardingTimer::Poll => self.poll(ctx),
            ShardingTimer::Throttle => self.reconcile_all(ctx),
        }
        self.schedule_tasks(ctx);
    }

    /// Runs `handle`, which may queue tasks but must not write to the disk. The step's write is then
    /// still free, so the oldest task runs at once instead of waiting for a timer.
    pub fn handle_and_run_task(
        &mut self,
        ctx: &mut ServerContext<'_, H>,
        handle: impl FnOnce(&mut Self, &mut ServerContext<'_, H>),
    ) {
        self.will_run_task = true;
        handle(self, ctx);
        self.will_run_task = false;
        self.run_next_task(ctx);
    }

    /// Call before issuing a disk write: a timer set after one starts only when the write
    /// completes.
    pub fn schedule_tasks(&self, ctx: &mut ServerContext<'_, H>) {
        if !self.tasks.is_empty() && !self.will_run_task {
            ctx.set_timer(ShardingTimer::RunTask.into(), Duration::ZERO);
        }
    }

    /// Excludes the controller group.
    pub fn data_groups_led(&self) -> u32 {
        let groups = self.host.replicas().map(|(group, _)| group);
        groups.filter(|group| *group != CONTROLLER && self.local_leader(*group).is_some()).count()
            as u32
    }

    /// This server's replica of `group`, if it is the leader.
    pub fn local_leader(&self, group: GroupId) -> Option<&GroupReplica<ShardsApp<S>>> {
        self.host.replica(group).filter(|replica| replica.node().role() == Role::Leader)
    }

    /// Passes an input to the Raft host. Call at most once per step.
    fn step_host(
        &mut self,
        input: Input<Host<ShardsApp<S>>>,
        proposal: Option<CurrentProposal<H::Token>>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let mut effects = core::mem::take(&mut self.effect_buffer);
        {
            let mut host_ctx = Context::new(ctx.id, ctx.now, ctx.rng, &mut effects);
            host_ctx.wall = ctx.wall;
            host_ctx.completed_writes = ctx.completed_writes;
            self.host.step(input, &mut host_ctx);
        }
        self.process_effects(effects, proposal, ctx);
    }

    /// Responds to applied entries before emitting the host's effects: committed results need not
    /// wait for this step's write.
    fn process_effects(
        &mut self,
        mut effects: Vec<Effect<Host<ShardsApp<S>>>>,
        mut proposal: Option<CurrentProposal<H::Token>>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let mut to_reconcile = core::mem::take(&mut self.reconcile_buffer);
        // Handle the host's replies and changes of role.
        for effect in &effects {
            match effect {
                Effect::Reply { id, reply } if *id == IMMEDIATE_REQUEST => {
                    if let Some(CurrentProposal { group, token }) = proposal.take() {
                        self.on_proposal_reply(group, token, reply, ctx);
                    }
                }
                Effect::Reply { id, reply } => self.on_read_reply(*id, reply, ctx),
                Effect::Trace(host::HostEvent::Raft(
                    group,
                    raft::RaftEvent::RoleChanged { role, term, .. },
                )) => {
                    let (group, role, term) = (*group, *role, *term);
                    ctx.trace(H::wrap_event(ShardingEvent::RoleChanged { group, role, term }));
                    H::on_role_changed(self, group, role, term, ctx);
                    to_reconcile.push_back(group);
                }
                _ => {}
            }
        }
        // Handle the newly applied entries. Each may give its group's leader new duties.
        while let Some(applied) = self.host.take_applied() {
            let group = applied.group;
            if self.local_leader(group).is_some() && !to_reconcile.contains(&group) {
                to_reconcile.push_back(group);
            }
            self.on_entry_applied(group, applied.entry_id, applied.output, ctx);
        }
        self.fail_superseded(ctx);
        self.complete_reads(ctx);
        while let Some(group) = to_reconcile.pop_front() {
            self.reconcile(group, ctx);
        }
        self.reconcile_buffer = to_reconcile;
        self.schedule_tasks(ctx);
        for effect in effects.drain(..) {
            Self::emit_effect(effect, ctx);
        }
        self.effect_buffer = effects;
    }

    /// Informs the handler and the migration protocol of an applied entry, and traces it.
    fn on_entry_applied(
        &mut self,
        group: GroupId,
        entry_id: EntryId,
        result: ApplyResult<S>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let token = self.take_token(group, entry_id);
        let is_traced = match result {
            ApplyResult::NoOp => false,
            // A deposed leader still traces the result of its own proposal, which has a token.
            ApplyResult::Service(_) => {
                H::TRACES_FOLLOWER_OUTPUTS || token.is_some() || self.local_leader(group).is_some()
            }
            _ => true,
        };
        if !H::is_housekeeping(&result) {
            self.watches.last_active_at = ctx.now;
        }
        H::on_applied(self, group, entry_id, &result, token, ctx);
        self.on_migration_entry_applied(&result, ctx);
        if is_traced {
            let index = entry_id.index;
            ctx.trace(H::wrap_event(ShardingEvent::Applied { group, index, result }));
        }
    }

    /// Runs the oldest task. Each arm schedules the remaining ones, directly or in `step_host`.
    fn run_next_task(&mut self, ctx: &mut ServerContext<'_, H>) {
        let Some(task) = self.tasks.pop_front() else { return };
        match task {
            Task::Host(request) => {
                self.step_host(Input::Request { id: IMMEDIATE_REQUEST, request }, None, ctx);
            }
            Task::Request { group, term, command, token } => {
                // The handler built the command from what it knew as the leader of `term`. If
                // another node has led since, that knowledge may be out of date.
                let has_led_throughout = term.is_some() && term == self.leader_term(group);
                if has_led_throughout {
                    self.propose_now(group, command, token, ctx);
                } else {
                    H::on_proposal_failed(self, group, token, ProposalError::NotLeader, ctx);
                    self.schedule_tasks(ctx);
                }
            }
            Task::Read { group, lease, token } => self.start_read(group, lease, token, ctx),
            Task::Deferred(group, token) => {
                H::on_deferred(self, group, token, ctx);
                self.schedule_tasks(ctx);
            }
            Task::Propose { group, digest, command } => {
                self.propose_batch(group, digest, command, ctx);
            }
        }
    }

    /// Proposes `command` together with the group's proposals that directly follow it in the queue,
    /// so that they share one disk write.
    fn propose_batch(
        &mut self,
        group: GroupId,
        digest: u64,
        command: ShardCommand<S>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let (mut digests, mut commands) = (Vec::from([digest]), Vec::from([command]));
        while let Some(Task::Propose { group: next, .. }) = self.tasks.front()
            && *next == group
            && let Some(Task::Propose { digest, command, .. }) = self.tasks.pop_front()
        {
            digests.push(digest);
            commands.push(command);
        }
        let request = host::Request::Group(group, RaftRequest::Propose(commands));
        self.step_host(Input::Request { id: IMMEDIATE_REQUEST, request }, None, ctx);
        // Note where the batch ends, to avoid proposing it again while it is unapplied.
        let entry_id = self.local_leader(group).map(|leader| leader.node().log().last());
        for digest in digests {
            if let Some(proposed) = self.proposed.get_mut(&digest) {
                proposed.entry_id = entry_id;
            }
        }
    }

    #[cold]
    fn receive(
        &mut self,
        from: NodeId,
        message: ShardingMessage<S>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        match message {
            ShardingMessage::GetConfigurations { after, latest_only } => {
                self.watches.on_polled(from, after);
                self.send_configurations(from, after, latest_only, ctx);
            }
            ShardingMessage::Watch { after, requested_at } => {
                self.watches.register(from, after, ctx.now);
                ctx.send(from, ShardingMessage::WatchAccepted { requested_at }.into());
            }
            ShardingMessage::WatchAccepted { requested_at } => {
                self.watches.on_accepted(from, requested_at);
            }
            ShardingMessage::WakeWatcher => self.on_woken(from, ctx),
            ShardingMessage::Configurations(list) => self.on_configurations(None, &list, ctx),
            ShardingMessage::CompactedHistory(history) => {
                self.on_configurations(Some(&history.summary), &history.configs, ctx);
            }
            ShardingMessage::GetProgress => self.report_progress(from, ctx),
            ShardingMessage::Progress(epochs) => self.group_progress.record(&epochs),
            ShardingMessage::Controller { id, command } => self.accept_command(id, command, ctx),
            ShardingMessage::Chunk(chunk) => self.on_chunk(from, &chunk, ctx),
            ShardingMessage::ChunkAck { shard, epoch, cursor, target_ready, .. } => {
                self.on_chunk_ack(MigrationId { shard, epoch }, *cursor, target_ready, ctx);
            }
            ShardingMessage::AbortMigration { group, shard, epoch } => {
                self.on_abort(from, group, MigrationId { shard, epoch }, ctx);
            }
            ShardingMessage::MigrationAborted { group, shard, epoch } => {
                self.on_aborted(from, group, MigrationId { shard, epoch }, ctx);
            }
            ShardingMessage::MigrationComplete { group, shard, epoch } => {
                self.on_migration_complete(group, MigrationId { shard, epoch }, ctx);
            }
            ShardingMessage::Redirect { group, leader } => self.on_redirect(group, leader, ctx),
            ShardingMessage::TransferLeader(group, to) => {
                self.queue_raft_request(group, RaftRequest::TransferLeadership(to));
            }
            ShardingMessage::CheckMembership(group) => self.on_check_membership(from, group, ctx),
            ShardingMessage::RemoveReplica(group, index) => {
                self.on_remove_replica(group, index, ctx);
            }
            ShardingMessage::Raft(_) | ShardingMessage::RaftSummary(_) => {}
        }
    }

    fn send_configurations(
        &self,
        to: NodeId,
        after_epoch: u32,
        latest_only: bool,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let Some(replica) = self.host.replica(CONTROLLER) else { return };
        let history = replica.state().controller.history();
        let newer = history.after(after_epoch);
        // A server polls the same replica for as long as it answers. An isolated replica would
        // report "nothing new" forever, so it stays silent, and the server tries the next one.
        let is_isolated = self
            .controller_leaderless_since
            .is_some_and(|since| ctx.now.since(since) >= CONTROLLER_ISOLATION_TIMEOUT);
        if is_isolated && newer.is_empty() {
            return;
        }
        let newer = if latest_only {
            &newer[newer.len().saturating_sub(1)..]
        } else {
            &newer[..newer.len().min(CONFIG_BATCH_SIZE)]
        };
        let needs_summary = history.base_epoch() > 1 && !latest_only && !newer.is_empty();
        let message: ShardingMessage<S> = if needs_summary {
            let reply =
                CompactedHistory { summary: history.summary().clone(), configs: newer.into() };
            ShardingMessage::CompactedHistory(Rc::new(reply))
        } else {
            ShardingMessage::Configurations(newer.into())
        };
        ctx.send(to, message.into());
    }

    /// Trace events and replies were already consumed by `process_effects`.
    fn emit_effect(effect: Effect<Host<ShardsApp<S>>>, ctx: &mut ServerContext<'_, H>) {
        match effect {
            Effect::Send { to, message, .. } => ctx.send(to, ShardingMessage::Raft(message).into()),
            Effect::SetTimer { timer, after } => {
                ctx.set_timer(ShardingTimer::Raft(timer).into(), after);
            }
            Effect::CancelTimer(timer) => ctx.cancel_timer(ShardingTimer::Raft(timer).into()),
            Effect::Notify(timer) => ctx.notify(ShardingTimer::Raft(timer).into()),
            Effect::ReadDisk { timer, bytes } => {
                ctx.read_disk(ShardingTimer::Raft(timer).into(), bytes);
            }
            Effect::Persist(write) => ctx.persist(write),
            Effect::Fence => ctx.fence(),
            Effect::Halt => ctx.halt(),
            Effect::Reply { .. } | Effect::Trace(_) => {}
        }
    }
}
