//! The part of a simulated client that differs between key-value stores.
//!
//! Each store implements [`Router`], and [`super::Client`] calls it. For example, the Raft router
//! sends to the node that it believes to lead and follows redirects, while the ring's router looks
//! the key up in its copy of the placement map.

use super::workload::Workload;
use super::{InFlightOp, NodeEvent, Op, OpKind, Outcome, Reply};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::fmt::Debug;
use core::hash::Hash;
use shardlab_base::machine::{Context, Machine};
use shardlab_base::{Duration, NodeId, Rng, Time};
use shardlab_storage::{Key, Value};

/// The context through which a router sends messages and sets timers.
pub type RouterContext<'t, R> = Context<'t, <R as Router>::Process>;
/// The message type of the router's lab.
pub type MessageOf<R> = <<R as Router>::Process as Machine>::Message;
/// The timer type of the router's lab.
pub type TimerOf<R> = <<R as Router>::Process as Machine>::Timer;
/// The type of a scenario's requests to the nodes of the router's lab.
pub type RequestOf<R> = <<R as Router>::Process as Machine>::Request;

/// Client timers, which each lab embeds in its own timer type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientTimer {
    /// The next operation of the workload is due.
    NextOp,
    /// The operation with this ID timed out.
    Timeout(u32),
}

/// A scenario's request to a client.
#[derive(Clone, Debug)]
pub enum ClientCommand<R: Router> {
    /// Executes a batch of operations atomically, optionally with a `Router::Mode`.
    Execute(R::Ops, Option<R::Mode>),
    /// Replaces the workload; `None` stops it.
    SetWorkload(Option<Rc<Workload>>),
    /// The request is not meant for clients.
    Other,
}

/// The next step for an operation after a response. `A` is [`Router::Outcomes`].
#[derive(Clone, Debug)]
pub enum ResponseAction<A> {
    /// Ends the operation with these outcomes.
    Complete(A),
    /// Resends to another node, optionally after a delay.
    Redirect(Option<Duration>),
    /// Resends after a pause, because the node cannot serve the operation yet. The pause starts at
    /// about this length, and grows with each retry.
    RetryAfter(Duration),
    /// Sends the next phase of the operation.
    Continue,
}

/// A router's interpretation of a response: the operation that it answers, and what to do next.
#[derive(Clone, Debug)]
pub struct OpResponse<A> {
    pub op_id: u32,
    pub action: ResponseAction<A>,
}

impl<A> OpResponse<A> {
    #[must_use]
    pub fn new(op_id: u32, action: ResponseAction<A>) -> Self {
        Self { op_id, action }
    }
}

/// The router of a client that has just started.
#[derive(Debug)]
pub struct Booted<R> {
    pub router: R,
    /// The first operation gets the ID after this one. A router may choose it at random, so that a
    /// late response from before a restart matches no new operation.
    pub last_op_id: u32,
}

/// A store's client protocol: picks the target node, encodes requests and interprets responses.
///
/// `Client` handles workloads, operation IDs, queueing, timeouts and tracing.
///
/// An *operation*, with its one `op_id`, is a whole request: a single `Op` or a batch of them.
pub trait Router: Clone + Debug + Sized {
    /// The machine that embeds the client.
    type Process: Machine<Reply = Reply, TraceEvent = NodeEvent<Self::Event>, Timer: From<ClientTimer>>;
    /// Lab-specific trace events.
    type Event: Clone + Debug + Hash;
    type Config: Clone + Debug;
    /// A single `Op` or an atomic batch.
    type Ops: AsRef<[Op]> + From<[Op; 1]> + Clone + Debug;
    /// One outcome for each `Op` of a batch.
    type Outcomes: AsRef<[Outcome]>;
    /// A per-operation choice of protocol, such as a lease read or a consistency level.
    type Mode: Clone + Debug;
    /// State kept for each operation in flight.
    type RouteState: Clone + Debug;

    /// Operations beyond this number wait in the queue.
    const MAX_IN_FLIGHT: usize;
    /// Operations beyond this queue length are rejected.
    const MAX_QUEUED: usize;
    /// The timer that resends an operation after a backoff, without counting a retry. The timer
    /// carries no operation ID, so it requires `MAX_IN_FLIGHT == 1`. If `None`, the client backs
    /// off by setting the operation's timeout to the delay, so the resend counts as a retry.
    const RESEND_TIMER: Option<TimerOf<Self>> = None;
    /// Whether an operation's completion is traced before the client replies to the scenario. This
    /// only orders two trace events, but tests pin the hash of each trace.
    const TRACE_BEFORE_REPLY: bool = false;

    /// Creates the router when its client starts or restarts.
    fn boot(config: &Rc<Config<Self::Config>>, ctx: &mut RouterContext<'_, Self>) -> Booted<Self>;

    /// Takes over the state that outlives a crash, just after `boot`.
    fn restore(&mut self, _crashed: &Self) {}

    /// Extracts the client's timer from the lab's timer type; `None` for any other timer.
    fn client_timer(timer: TimerOf<Self>) -> Option<ClientTimer>;

    /// Interprets a request of the scenario.
    fn client_command(request: RequestOf<Self>) -> ClientCommand<Self>;

    /// Substitutes a supported operation for one that the store lacks.
    fn supported_kind(kind: OpKind) -> OpKind {
        kind
    }

    /// Generates a workload operation, incrementing `write_count` for each new value.
    fn generate_op(
        &mut self,
        kind: OpKind,
        key: Key,
        workload: &Workload,
        write_count: &mut u64,
        rng: &mut Rng,
    ) -> Op {
        let value = match kind {
            OpKind::Get | OpKind::Scan(_) => None,
            OpKind::Delete => Some(Value::Tombstone),
            OpKind::Put | OpKind::Cas | OpKind::Append => {
                *write_count += 1;
                Some(workload.random_value(rng))
            }
        };
        Op { kind, key, value, expected: None }
    }

    /// Creates the state that persists across the operation's retries.
    fn begin(
        &mut self,
        op_id: u32,
        ops: &Self::Ops,
        mode: Option<Self::Mode>,
        ctx: &mut RouterContext<'_, Self>,
    ) -> Self::RouteState;

    /// Sends one attempt of the operation, or its next phase.
    fn send(
        &mut self,
        op_id: u32,
        operation: &mut InFlightOp<Self>,
        ctx: &mut RouterContext<'_, Self>,
    );

    /// Interprets a message. Returns `None` if the client has nothing to do, as after a late
    /// response to an operation that has already ended.
    fn handle_message(
        &mut self,
        from: NodeId,
        message: MessageOf<Self>,
        in_flight: &mut BTreeMap<u32, InFlightOp<Self>>,
        ctx: &mut RouterContext<'_, Self>,
    ) -> Option<OpResponse<Self::Outcomes>>;

    /// Called after a timeout, before the operation is resent.
    fn before_retry(&mut self, operation: &mut InFlightOp<Self>, ctx: &mut RouterContext<'_, Self>);

    /// Whether a read in this mode targets a past timestamp.
    fn is_historical(&self, _mode: Option<&Self::Mode>) -> bool {
        false
    }

    /// Whether to reject a new operation because it is bound to fail.
    fn should_fail_fast(&self, _ops: &Self::Ops, _now: Time) -> bool {
        false
    }

    /// Whether to stop resending an operation because it is bound to fail.
    fn should_abandon(&self, _operation: &InFlightOp<Self>, _now: Time) -> bool {
        false
    }

    /// Called when the client abandons an operation or runs out of time to retry it.
    fn on_give_up(&mut self, _op_id: u32, _ctx: &mut RouterContext<'_, Self>) {}

    /// Called for each `Op` of a completed batch.
    fn record_outcome(&mut self, _op: &Op, _outcome: &Outcome) {}
}

/// A client's time limits, as the options of a cluster set them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// Time limit for one attempt: the `timeout` option.
    pub attempt: Duration,
    /// Time limit for all attempts together: the `deadline` option.
    pub deadline: Duration,
}

/// The settings of a client. `S` holds those of its router.
#[derive(Clone, Debug)]
pub struct Config<S> {
    /// Time limit for one attempt.
    pub timeout: Duration,
    /// Time limit for all attempts together.
    pub deadline: Duration,
    pub router: S,
}

impl<S> Config<S> {
    /// Raises the timeout to at least 1 ms, so that simulated time advances between attempts.
    #[must_use]
    pub fn new(timeouts: Timeouts, router: S) -> Self {
        let timeout = timeouts.attempt.max(Duration::millis(1));
        Self { timeout, deadline: timeouts.deadline, router }
    }
}
