//! The client's side of the protocol, which finds the leader (Ongaro's dissertation, section 6.2).
//!
//! A client sends one request at a time to the replica that it presumes to lead. A follower answers
//! with the leader that it knows, and the client tries that one next. Without such a hint, or after
//! a timeout, it tries the replicas in rotation. Retries reuse the sequence number, so the store
//! can deduplicate them. Reads that need no leader go to a random replica.
//!
//! For example, the leader n1 crashes. The client times out and asks n2, which knows no leader
//! during the election, so the client pauses and asks n3. Soon a hint names the winner.
//!
//! The [crate documentation](crate) defines the terms, including `op` and `Op`.

use super::kv::{ClientId, CommandResult};
use super::machine::{Process, ProcessContext};
use super::message::{ClientRequest, Message, OpKind, Outcome, ReplicaEvent, Request, Timer};
use super::read_mode::ReadMode;
use super::replica::session_id;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId, Rng};
use shardlab_raft::Index;
use shardlab_runtime::client::workload::Workload;
use shardlab_runtime::client::{
    self, Booted, ClientCommand, ClientTimer, InFlightOp, Incarnation, Op, OpResponse,
    ResponseAction, Router, ValueCache,
};
use shardlab_storage::{Key, Value};

/// The shared client's timeouts, together with this lab's settings.
pub type ClientConfig = client::Config<RouterConfig>;

/// What a client knows about its cluster when it boots.
#[derive(Clone, Debug)]
pub struct RouterConfig {
    pub replicas: Rc<[NodeId]>,
    /// Default for reads that specify no mode.
    pub read_mode: ReadMode,
}

/// The part of a client that is specific to this lab. The runtime's shared client handles timeouts
/// and workloads, and calls this to build requests and interpret replies.
#[derive(Clone, Debug)]
pub struct LeaderRouter {
    config: Rc<ClientConfig>,
    session: ClientId,
    incarnation: Incarnation,
    /// The replica that receives the next request; `None` picks one at random.
    target: Option<NodeId>,
    /// Log index of this client's last write: the lower bound for read-your-writes.
    last_write_index: Index,
    /// Highest log index in any reply: the lower bound for monotonic reads.
    last_seen_index: Index,
    /// The values last seen, from which generated compare-and-sets take their expected values.
    value_cache: ValueCache,
}

/// The request in flight, which every retry sends unchanged.
#[derive(Clone, Debug)]
pub struct PendingRequest {
    request: Rc<ClientRequest>,
    redirects: u32,
}

/// A client follows leader hints immediately, but backs off once per this many redirects, because
/// outdated hints can form a cycle.
const REDIRECTS_PER_BACKOFF: u32 = 3;
const REDIRECT_BACKOFF: Duration = Duration::millis(20);

impl LeaderRouter {
    /// The replica that receives the next request. After a read that needs no leader, it is merely
    /// the random replica that was asked.
    #[must_use]
    pub fn presumed_leader(&self) -> Option<NodeId> {
        self.target
    }

    pub(crate) fn default_read_mode(&self) -> ReadMode {
        self.config.router.read_mode
    }

    /// The entry that a replica must have applied before it serves this client a read in `mode`.
    pub(crate) fn min_index(&self, mode: ReadMode) -> Index {
        match mode {
            // `Session` is read-your-writes.
            ReadMode::Session => self.last_write_index,
            ReadMode::Monotonic => self.last_seen_index.max(self.last_write_index),
            _ => Index(0),
        }
    }

    /// The replica that follows `target` in the rotation.
    fn next_replica(&self) -> Option<NodeId> {
        let replicas = &self.config.router.replicas;
        let position = replicas.iter().position(|replica| Some(*replica) == self.target);
        replicas.get(position.map_or(0, |position| (position + 1) % replicas.len())).copied()
    }
}

impl From<ClientTimer> for Timer {
    fn from(timer: ClientTimer) -> Self {
        match timer {
            ClientTimer::NextOp => Self::NextOperation,
            ClientTimer::Timeout(op) => Self::Timeout { op },
        }
    }
}

impl Router for LeaderRouter {
    type Process = Process;
    type Event = ReplicaEvent;
    type Config = RouterConfig;
    type Ops = Rc<[Op]>;
    type Outcomes = CommandResult;
    type Mode = ReadMode;
    type RouteState = PendingRequest;

    // The store remembers only the latest result of each session.
    const MAX_IN_FLIGHT: usize = 1;
    const MAX_QUEUED: usize = 256;
    const RESEND_TIMER: Option<Timer> = Some(Timer::Resend);
    // Emit an operation's completion event before its reply. The order matters only because tests
    // pin the hash of each run's event trace.
    const TRACE_BEFORE_REPLY: bool = true;

    fn boot(config: &Rc<ClientConfig>, ctx: &mut ProcessContext<'_>) -> Booted<Self> {
        let router = Self {
            config: config.clone(),
            session: session_id(ctx.id, ctx.rng.next_u64()),
            incarnation: Incarnation::new(ctx.id, ctx.restart_count),
            target: None,
            last_write_index: Index(0),
            last_seen_index: Index(0),
            value_cache: ValueCache::default(),
        };
        Booted { router, last_op_id: 0 }
    }

    fn client_timer(timer: Timer) -> Option<ClientTimer> {
        match timer {
            Timer::NextOperation => Some(ClientTimer::NextOp),
            Timer::Timeout { op } => Some(ClientTimer::Timeout(op)),
            Timer::MembershipRetry | Timer::Resend | Timer::Raft(_) => None,
        }
    }

    /// The second field of `Execute` is the read mode; `None` selects the configured default.
    fn client_command(request: Request) -> ClientCommand<Self> {
        match request {
            Request::Get(key) => ClientCommand::Execute([Op::get(key)].into(), None),
            Request::Put(key, Value::Tombstone) => {
                let delete = Op { kind: OpKind::Delete, key, value: None, expected: None };
                ClientCommand::Execute([delete].into(), None)
            }
            Request::Put(key, value) => ClientCommand::Execute([Op::put(key, value)].into(), None),
            Request::Batch(ops, read_mode) => ClientCommand::Execute(ops, read_mode),
            Request::SetWorkload(workload) => ClientCommand::SetWorkload(workload),
            Request::Leave | Request::Admin(_) | Request::Campaign | Request::Compact => {
                ClientCommand::Other
            }
        }
    }

    fn generate_op(
        &mut self,
        kind: OpKind,
        key: Key,
        workload: &Workload,
        write_count: &mut u64,
        rng: &mut Rng,
    ) -> Op {
        self.value_cache.generate_op(kind, key, workload, write_count, rng)
    }

    fn begin(
        &mut self,
        op: u32,
        ops: &Rc<[Op]>,
        mode: Option<ReadMode>,
        _: &mut ProcessContext<'_>,
    ) -> PendingRequest {
        let is_read_only = ops.iter().all(|op| op.kind.is_read());
        let read_mode = is_read_only.then(|| mode.unwrap_or(self.config.router.read_mode));
        let min_index = read_mode.map_or(Index(0), |mode| self.min_index(mode));
        // Clearing the target makes `send` pick a random replica.
        if read_mode.is_some_and(|read_mode| !read_mode.needs_leader()) {
            self.target = None;
        }
        let (session, batch) = (self.session, ops.clone());
        let request = Rc::new(ClientRequest {
            op,
            session,
            incarnation: self.incarnation,
            ops: batch,
            read_mode,
            min_index,
        });
        PendingRequest { request, redirects: 0 }
    }

    fn send(&mut self, _: u32, operation: &mut InFlightOp<Self>, ctx: &mut ProcessContext<'_>) {
        let replicas = &self.config.router.replicas;
        if replicas.is_empty() {
            return;
        }
        let random_replica = || replicas[ctx.rng.below(replicas.len() as u64) as usize];
        let to = *self.target.get_or_insert_with(random_replica);
        ctx.send(to, Message::ClientRequest(operation.route_state.request.clone()));
    }

    fn handle_message(
        &mut self,
        _: NodeId,
        message: Message,
        in_flight: &mut BTreeMap<u32, InFlightOp<Self>>,
        _: &mut ProcessContext<'_>,
    ) -> Option<OpResponse<CommandResult>> {
        match message {
            Message::ClientReply { op, session, outcomes, index } => {
                // Ignore replies to requests that are no longer in flight.
                if session != self.session || !in_flight.contains_key(&op) {
                    return None;
                }
                self.last_seen_index = self.last_seen_index.max(index);
                Some(OpResponse::new(op, ResponseAction::Complete(outcomes)))
            }
            Message::NotLeader { op, leader } => {
                let pending = &mut in_flight.get_mut(&op)?.route_state;
                pending.redirects += 1;
                // A hint that names the replica just tried leads nowhere.
                let hint = leader.filter(|leader| Some(*leader) != self.target);
                self.target = hint.or_else(|| self.next_replica());
                let retry_now =
                    hint.is_some() && !pending.redirects.is_multiple_of(REDIRECTS_PER_BACKOFF);
                // `Redirect` carries the delay, if any, before the request is resent.
                Some(OpResponse::new(
                    op,
                    ResponseAction::Redirect((!retry_now).then_some(REDIRECT_BACKOFF)),
                ))
            }
            Message::Raft(_)
            | Message::ClientRequest(_)
            | Message::JoinRequest { .. }
            | Message::LeaveRequest => None,
        }
    }

    fn before_retry(&mut self, _: &mut InFlightOp<Self>, _: &mut ProcessContext<'_>) {
        self.target = self.next_replica();
    }

    fn record_outcome(&mut self, op: &Op, outcome: &Outcome) {
        if let Outcome::Written(item) = outcome {
            // An item's version is the log index of the write.
            self.last_write_index = self.last_write_index.max(Index(item.version.0));
        }
        self.value_cache.record_outcome(op, outcome);
    }
}
