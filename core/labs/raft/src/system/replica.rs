//! A replica: a Raft node, its key-value store and the handling of client requests.
//!
//! A write is proposed to the log, and answered when this replica applies its entry. If another
//! leader has overwritten that entry, the client is redirected and sends the write again.
//!
//! Most reads avoid the log. The read mode determines an index, and the read waits until the
//! replica has applied that much of the log. For example, a follower asks the leader for its commit
//! index, learns that it is 7, and answers once it has applied entry 7. The modes guarantee this:
//!
//! - `Log` (through the log), `Index` (ReadIndex on the leader) and `Follower` (ReadIndex on any
//!   replica) are linearizable without clock assumptions.
//! - `Lease` is linearizable if clock drift is bounded.
//! - `Within` bounds staleness if clocks are synchronized.
//! - `Session` and `Monotonic` give per-client guarantees only.
//! - `Local` can be arbitrarily stale.
//!
//! `ctx.run_embedded` calls into the Raft node and forwards its messages, timers and disk writes.
//! The [crate documentation](crate) defines the terms.

mod membership;

use super::kv::{ApplyResult, ClientId, Command, CommandResult, Kv, KvOptions, KvStore};
use super::machine::{Process, ProcessContext};
use super::message::{ClientRequest, Message, Outcome, ReplicaEvent, Reply, Request, Timer};
pub use super::read_mode::ReadMode;
use alloc::rc::Rc;
use alloc::vec::Vec;
use membership::{PendingCommand, PendingJoin};
use shardlab_base::hash::tagged;
use shardlab_base::machine::Embeds;
use shardlab_base::machine::Input;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::{self as raft, CompletedRead, EntryId, Index, RaftError, Role};
use shardlab_runtime::client::NodeEvent;
use shardlab_runtime::client::{Op, OpKind};
use shardlab_storage::Item;

/// The part that a node asks to play in the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRole {
    Voter,
    Learner,
}

/// The settings with which a replica boots.
#[derive(Clone, Debug)]
pub struct ReplicaConfig {
    pub raft: Rc<raft::Config>,
    /// Contacts for join and leave requests while the leader is unknown.
    pub initial_voters: Rc<[NodeId]>,
    /// The role that the node requests at every start, unless its log already grants it. `None` for
    /// an initial member, which never asks to join.
    pub joins_as: Option<MemberRole>,
    /// Log size that triggers compaction.
    pub max_log_bytes: u64,
    /// Time after which a smaller log is compacted too. `None` if the scenario sets the size.
    pub max_log_age: Option<Duration>,
    /// The store's contents before the first log entry.
    pub preloaded: Rc<[Item]>,
    pub options: KvOptions,
    /// Enables the planted bug `LocalRead`: reads are served without checking for staleness.
    pub skip_read_confirmation: bool,
}

/// A client command that is in the log but not yet applied.
#[derive(Clone, Copy, Debug)]
struct PendingProposal {
    entry_id: EntryId,
    client: NodeId,
    session: ClientId,
    /// The request's sequence number within the client's session.
    op: u32,
}

/// A read that waits for its index to be confirmed or applied.
#[derive(Clone, Debug)]
struct PendingRead {
    client: NodeId,
    request: Rc<ClientRequest>,
    awaits: ReadCondition,
    received_at: Time,
}

/// The event for which a read waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadCondition {
    /// The result of this ReadIndex request, which is the index to wait for next.
    ReadIndex { read_id: u64 },
    /// The application of the log up to this index.
    Applied(Index),
}

/// An admin command that the leader executes as soon as it can.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaderCommand {
    /// The new voters and learners.
    ChangeMembers { voters: Rc<[NodeId]>, learners: Rc<[NodeId]> },
    /// Transfers leadership to this node.
    Transfer(NodeId),
}

// Implements `Hash` with fixed variant tags, which keeps trace hashes stable.
tagged!(LeaderCommand {
    0 ChangeMembers { voters, learners },
    1 Transfer(payload),
});

/// The memory of a running replica.
#[derive(Clone, Debug)]
pub struct Replica {
    config: Rc<ReplicaConfig>,
    /// The Raft node and the store to which it applies committed entries.
    state_machine: raft::Replica<Kv>,
    proposals: Vec<PendingProposal>,
    reads: Vec<PendingRead>,
    last_read_id: u64,
    /// At most one membership change and one transfer, oldest first.
    pending_commands: Vec<PendingCommand>,
    /// The role that this node asks for, until it has joined.
    requested_role: Option<MemberRole>,
    /// The nodes that wait for this leader to add them, oldest first.
    join_requests: Vec<PendingJoin>,
    is_leaving: bool,
    /// Suppresses repeated rejection events while a leaving node retries.
    last_rejection: Option<RaftError>,
}

/// Limit on pending proposals plus reads. Further requests are redirected.
const MAX_PENDING_REQUESTS: usize = 10_000;
/// A read that stays pending is redirected, because this replica may be cut off from the leader. No
/// timer enforces the limit; `serve_reads` checks it after every input.
const MIN_READ_TIMEOUT: Duration = Duration::millis(200);

impl From<raft::Message<Kv>> for Message {
    fn from(message: raft::Message<Kv>) -> Self {
        Self::Raft(Rc::new(message))
    }
}

impl From<raft::Timer> for Timer {
    fn from(timer: raft::Timer) -> Self {
        Self::Raft(timer)
    }
}

impl Embeds<raft::Node<Kv>> for crate::Process {
    fn lift_trace_event(event: raft::RaftEvent<Kv>) -> NodeEvent<ReplicaEvent> {
        NodeEvent::Lab(ReplicaEvent::Raft(event))
    }

    /// Converts the Raft node's reply to this process's type. The replica calls the node's methods
    /// instead of sending it requests, so the value is a placeholder.
    fn lift_reply(_: raft::machine::Reply) -> Self::Reply {
        Self::Reply::Accepted
    }
}

impl Replica {
    /// Recovers from durable state.
    pub fn boot(
        config: &Rc<ReplicaConfig>,
        durable: &raft::Durable<Kv>,
        ctx: &mut ProcessContext<'_>,
    ) -> Self {
        let node = ctx.run_embedded(|raft_ctx| raft::Node::start(&config.raft, durable, raft_ctx));
        let mut store = KvStore::default();
        for item in config.preloaded.iter() {
            store.preload(item.clone());
        }
        let mut replica = Self {
            config: config.clone(),
            state_machine: raft::Replica::new(node, Rc::new(store), config.options.clone()),
            proposals: Vec::new(),
            reads: Vec::new(),
            last_read_id: 0,
            pending_commands: Vec::new(),
            requested_role: config.joins_as,
            join_requests: Vec::new(),
            is_leaving: false,
            last_rejection: None,
        };
        if config.joins_as.is_some() {
            ctx.set_timer(Timer::MembershipRetry, Duration::ZERO);
        }
        replica.process_ready(ctx);
        replica
    }

    #[must_use]
    pub fn raft(&self) -> &raft::Node<Kv> {
        self.state_machine.node()
    }

    fn raft_mut(&mut self) -> &mut raft::Node<Kv> {
        self.state_machine.node_mut()
    }

    #[must_use]
    pub fn store(&self) -> &KvStore {
        self.state_machine.state()
    }

    #[must_use]
    pub fn applied(&self) -> Index {
        self.state_machine.applied_index()
    }

    /// The event for which the latest unanswered read waits.
    pub(crate) fn read_condition(&self) -> Option<ReadCondition> {
        self.reads.last().map(|read| read.awaits)
    }

    pub fn step(&mut self, input: Input<Process>, ctx: &mut ProcessContext<'_>) {
        // Everything up to `end_batch` in `process_ready` shares one disk write.
        self.raft_mut().begin_batch();
        match input {
            Input::Message { from, message } => self.handle_message(from, message, ctx),
            Input::Timer(Timer::Raft(timer)) => {
                ctx.run_embedded(|raft_ctx| self.raft_mut().on_timer(timer, raft_ctx));
            }
            Input::Timer(Timer::MembershipRetry) => self.send_membership_request(ctx),
            // These timers belong to clients.
            Input::Timer(Timer::Resend | Timer::NextOperation | Timer::Timeout { .. }) => {}
            // The disk state is unknown until recovery runs.
            Input::WriteFailed(_) => return ctx.halt(),
            Input::Request { id, request } => {
                ctx.reply(id, Reply::Accepted);
                self.handle_request(request, ctx);
            }
        }
        self.process_ready(ctx);
    }

    /// Handles a command from the scenario. Clients send messages instead.
    fn handle_request(&mut self, request: Request, ctx: &mut ProcessContext<'_>) {
        match request {
            Request::Admin(command) => {
                // A node that never learned of its removal still asks to leave, which would undo a
                // later command that adds it again.
                if let LeaderCommand::ChangeMembers { voters, learners } = &command
                    && (voters.contains(&ctx.id) || learners.contains(&ctx.id))
                {
                    self.is_leaving = false;
                }
                self.queue_scenario_command(command, ctx.now);
                self.last_rejection = None;
            }
            Request::Leave => {
                self.is_leaving = true;
                self.send_membership_request(ctx);
            }
            Request::Campaign if !self.raft().is_promotable() => {
                ctx.trace(ReplicaEvent::CommandRejected(RaftError::IneligibleTransferTarget));
            }
            Request::Campaign => ctx.run_embedded(|raft_ctx| self.raft_mut().campaign(raft_ctx)),
            Request::Compact => ctx.run_embedded(|raft_ctx| self.state_machine.compact(raft_ctx)),
            // These requests are for clients.
            Request::Get(_) | Request::Put(..) | Request::Batch(..) | Request::SetWorkload(_) => {}
        }
    }

    fn handle_message(&mut self, from: NodeId, message: Message, ctx: &mut ProcessContext<'_>) {
        match message {
            Message::Raft(message) => {
                let had_left = self.is_leaving && !self.raft().members().contains(ctx.id);
                ctx.run_embedded(|raft_ctx| self.raft_mut().receive(from, &message, raft_ctx));
                if had_left {
                    // A new leader may have overwritten the entry that removed this node.
                    self.send_membership_request(ctx);
                }
            }
            Message::ClientRequest(request) => self.handle_client_request(from, &request, ctx),
            // Only the leader can change the membership.
            Message::JoinRequest { .. } | Message::LeaveRequest
                if self.raft().role() != Role::Leader =>
            {
                let leader = self.raft().leader().filter(|leader| *leader != ctx.id);
                // Membership requests have no sequence number, so `op` is a placeholder.
                ctx.send(from, Message::NotLeader { op: 0, leader });
            }
            Message::JoinRequest { voter } => {
                let role = if voter { MemberRole::Voter } else { MemberRole::Learner };
                self.handle_join_request(PendingJoin { node: from, role });
            }
            Message::LeaveRequest => self.handle_leave_request(from),
            // This node's own join or leave request was redirected.
            Message::NotLeader { leader: Some(leader), .. } => {
                if let Some(request) = self.membership_request(ctx.id) {
                    ctx.send(leader, request);
                }
            }
            // Without a hint, the request waits for `Timer::MembershipRetry`.
            Message::NotLeader { leader: None, .. } => {}
            // Only clients receive replies.
            Message::ClientReply { .. } => {}
        }
    }

    fn handle_client_request(
        &mut self,
        client: NodeId,
        request: &Rc<ClientRequest>,
        ctx: &mut ProcessContext<'_>,
    ) {
        if self.proposals.len() + self.reads.len() >= MAX_PENDING_REQUESTS {
            self.redirect(client, request.op, ctx);
        } else if request.read_mode == Some(ReadMode::Log) || request.read_mode.is_none() {
            // A request without a read mode is a write.
            self.propose(client, request, ctx);
        } else {
            self.start_read(client, request, ctx);
        }
    }

    /// Replies with a leader hint. A removed or departing replica hears from no leader, so it
    /// suggests a voter instead. Otherwise a client that knows only former members could never find
    /// the group.
    fn redirect(&self, client: NodeId, op: u32, ctx: &mut ProcessContext<'_>) {
        let members = self.raft().members();
        let mut leader = self.raft().leader().filter(|leader| *leader != ctx.id);
        if leader.is_none() && !members.voters.contains(&ctx.id) {
            // The voter with the highest ID is the newest, and the most likely to remain a member.
            leader = members.voters.iter().copied().max();
        }
        ctx.send(client, Message::NotLeader { op, leader });
    }

    fn propose(
        &mut self,
        client: NodeId,
        request: &Rc<ClientRequest>,
        ctx: &mut ProcessContext<'_>,
    ) {
        // A second entry would only lengthen the queue that has made the client try again.
        let term = self.raft().term();
        if self.proposals.iter().any(|pending| {
            (pending.session, pending.op, pending.entry_id.term)
                == (request.session, request.op, term)
        }) {
            return;
        }
        let command = Command::new(request.session, request.op, request.ops.clone());
        let command = Rc::new(command.sent_by(request.incarnation));
        let proposed =
            ctx.run_embedded(|raft_ctx| self.raft_mut().propose(alloc::vec![command], raft_ctx));
        match proposed {
            Ok(entry_id) => {
                let (session, op) = (request.session, request.op);
                self.proposals.push(PendingProposal { entry_id, client, session, op });
            }
            Err(_) => self.redirect(client, request.op, ctx),
        }
    }

    /// Queues a read with the index that its mode requires. `serve_reads` answers it.
    fn start_read(
        &mut self,
        client: NodeId,
        request: &Rc<ClientRequest>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let mut read_mode = request.read_mode.unwrap_or_default();
        let is_leader = self.raft().role() == Role::Leader;
        if read_mode.needs_leader() && !is_leader {
            self.redirect(client, request.op, ctx);
            return;
        }
        if self.config.skip_read_confirmation {
            // Planted bug: the replica trusts its own state, whatever the client asked for.
            read_mode = ReadMode::Local;
        }
        let received_at = ctx.now;
        let pending = |awaits: ReadCondition| PendingRead {
            client,
            request: request.clone(),
            awaits,
            received_at,
        };
        let min_index = match read_mode {
            // `Log` reads are proposed instead, and never get here.
            ReadMode::Log | ReadMode::Index | ReadMode::Lease | ReadMode::Follower => {
                self.last_read_id += 1;
                let (read_id, client_id) = (self.last_read_id, request.session);
                self.reads.push(pending(ReadCondition::ReadIndex { read_id }));
                let use_lease = read_mode == ReadMode::Lease;
                ctx.run_embedded(|raft_ctx| {
                    self.raft_mut().request_read_index(read_id, client_id, use_lease, raft_ctx);
                });
                return;
            }
            ReadMode::Within(max_staleness) => {
                // `safe_time` is the time as of which this node has every committed entry.
                let is_fresh_enough = self
                    .raft()
                    .safe_time()
                    .is_some_and(|safe_time| ctx.now.since(safe_time) <= max_staleness);
                if !is_fresh_enough {
                    ctx.trace(ReplicaEvent::StaleReadRejected { op: request.op });
                    self.redirect(client, request.op, ctx);
                    return;
                }
                self.raft().commit_index()
            }
            ReadMode::Local => Index(0),
            // The client knows how much of the log it has already written or seen.
            ReadMode::Session | ReadMode::Monotonic => request.min_index,
        };
        self.reads.push(pending(ReadCondition::Applied(min_index)));
    }

    fn reply(
        &self,
        client: NodeId,
        session: ClientId,
        op: u32,
        outcomes: CommandResult,
        ctx: &mut ProcessContext<'_>,
    ) {
        ctx.send(client, Message::ClientReply { op, session, outcomes, index: self.applied() });
    }

    /// Runs after every input: applies committed entries, replies to clients, compacts the log and
    /// advances admin commands.
    fn process_ready(&mut self, ctx: &mut ProcessContext<'_>) {
        if self.state_machine.restore_from_snapshot() {
            let items: Vec<Item> = self.store().items().cloned().collect();
            let (index, digest) = (self.applied(), self.store().content_checksum());
            ctx.trace(ReplicaEvent::Restored { index, items: items.into(), digest });
        }
        while let Some(entry) = self.state_machine.apply_next() {
            if let Some(applied) = entry.output {
                self.on_applied(entry.entry_id, &applied, ctx);
            }
        }
        self.fail_superseded_proposals(ctx);
        while let Some(read) = self.raft_mut().take_completed_read() {
            self.on_read_index(read, ctx);
        }
        self.serve_reads(ctx);
        ctx.run_embedded(|raft_ctx| {
            self.state_machine.maybe_compact(
                self.config.max_log_bytes,
                self.config.max_log_age,
                raft_ctx,
            );
        });
        if self.raft().role() == Role::Leader {
            self.run_leader_commands(ctx);
        } else {
            // Joining nodes will retry with the new leader.
            self.join_requests.clear();
            self.discard_obsolete_commands();
        }
        ctx.run_embedded(|raft_ctx| self.raft_mut().end_batch(raft_ctx));
    }

    /// Reports an applied command, and answers its client if this replica proposed it.
    fn on_applied(
        &mut self,
        entry_id: EntryId,
        applied: &ApplyResult,
        ctx: &mut ProcessContext<'_>,
    ) {
        let is_duplicate = matches!(applied, ApplyResult::Duplicate(_));
        let (ApplyResult::Executed(outcomes) | ApplyResult::Duplicate(outcomes)) = applied else {
            // The command is stale: its session has expired, or has applied a later one.
            return;
        };
        let written = outcomes.iter().filter_map(|outcome| match outcome {
            Outcome::Written(item) => Some(item.clone()),
            _ => None,
        });
        let (items, digest) = (written.collect(), self.store().content_checksum());
        ctx.trace(ReplicaEvent::Applied { index: entry_id.index, is_duplicate, items, digest });
        if let Some(position) =
            self.proposals.iter().position(|proposal| proposal.entry_id == entry_id)
        {
            let proposal = self.proposals.swap_remove(position);
            self.reply(proposal.client, proposal.session, proposal.op, outcomes.clone(), ctx);
        }
    }

    /// Redirects clients whose proposal's index has been applied without a reply, as when another
    /// leader overwrote the entry.
    fn fail_superseded_proposals(&mut self, ctx: &mut ProcessContext<'_>) {
        let applied = self.applied();
        if self.proposals.iter().all(|proposal| proposal.entry_id.index > applied) {
            return;
        }
        let (superseded, remaining): (Vec<PendingProposal>, Vec<PendingProposal>) =
            self.proposals.iter().partition(|proposal| proposal.entry_id.index <= applied);
        self.proposals = remaining;
        for proposal in superseded {
            self.redirect(proposal.client, proposal.op, ctx);
        }
    }

    /// Gives a read the index that the leader confirmed, or redirects it if that failed.
    fn on_read_index(&mut self, completed: CompletedRead, ctx: &mut ProcessContext<'_>) {
        let awaited = ReadCondition::ReadIndex { read_id: completed.read_id };
        let Some(position) = self.reads.iter().position(|read| read.awaits == awaited) else {
            return;
        };
        match completed.result {
            Ok(index) => self.reads[position].awaits = ReadCondition::Applied(index),
            Err(_) => {
                let read = self.reads.swap_remove(position);
                self.redirect(read.client, read.request.op, ctx);
            }
        }
    }

    /// Answers the reads whose index has been applied, and redirects those that have timed out.
    fn serve_reads(&mut self, ctx: &mut ProcessContext<'_>) {
        let (applied, now) = (self.applied(), ctx.now);
        let is_ready = |read: &PendingRead| match read.awaits {
            ReadCondition::Applied(index) => index <= applied,
            ReadCondition::ReadIndex { .. } => false,
        };
        // A fixed limit would fail every ReadIndex on a slow network. The election timeout is
        // chosen to exceed the round-trip time.
        let timeout = MIN_READ_TIMEOUT.max(self.config.raft.election_timeout.min);
        let is_expired = |read: &PendingRead| now.since(read.received_at) > timeout;
        if !self.reads.iter().any(|read| is_ready(read) || is_expired(read)) {
            return;
        }
        let mut remaining = Vec::new();
        for read in core::mem::take(&mut self.reads) {
            if is_ready(&read) {
                let execute = |op: &Op| match op.kind {
                    OpKind::Scan(count) => {
                        Rc::make_mut(self.state_machine.state_mut()).scan(&op.key, count)
                    }
                    _ => self.store().lookup(&op.key),
                };
                let outcomes = read.request.ops.iter().map(execute).collect();
                self.reply(read.client, read.request.session, read.request.op, outcomes, ctx);
            } else if is_expired(&read) {
                self.redirect(read.client, read.request.op, ctx);
            } else {
                remaining.push(read);
            }
        }
        self.reads = remaining;
    }
}

/// The client that [`session_id`] packed into `session`.
pub(crate) fn session_owner(session: ClientId) -> NodeId {
    NodeId((session >> u32::BITS) as u32)
}

/// Packs a client's node ID and the low 32 bits of a random number into a session ID.
#[must_use]
pub fn session_id(node: NodeId, nonce: u64) -> ClientId {
    (u64::from(node.0) << u32::BITS) | (nonce & u64::from(u32::MAX))
}
