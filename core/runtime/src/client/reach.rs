//! The store-specific part of a client.

use super::workload::Workload;
use super::{Noted, Op, Operation, Outcome, Reply, Verb};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::fmt::Debug;
use core::hash::Hash;
use shardlab_base::machine::{Machine, Turn};
use shardlab_base::{NodeId, Rng, Span, Time};
use shardlab_storage::{Key, Value};

pub type ReachTurn<'t, R> = Turn<'t, <R as Reach>::Process>;
pub type MessageOf<R> = <<R as Reach>::Process as Machine>::Message;
pub type TimerOf<R> = <<R as Reach>::Process as Machine>::Timer;
pub type RequestOf<R> = <<R as Reach>::Process as Machine>::Request;

/// Client timers, which each lab embeds in its own timer type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// The next operation of the workload is due.
    Next,
    /// The operation with this ID timed out.
    Timeout(u32),
}

/// A scenario's request to a client.
#[derive(Clone, Debug)]
pub enum Wish<R: Reach> {
    /// Executes a batch atomically, optionally in a specific mode.
    Do(R::Ops, Option<R::Way>),
    /// Replaces the workload; `None` stops it.
    Work(Option<Rc<Workload>>),
    /// The request is not meant for clients.
    Other,
}

/// The next step for an operation after a response.
#[derive(Clone, Debug)]
pub enum Heard<A> {
    Ended(A),
    /// Resends to another node, optionally after a delay.
    Elsewhere(Option<Span>),
    Failed(Span),
    /// Sends the next phase of the operation.
    Further,
}

/// A store's client protocol: picks the target node, encodes requests and interprets responses.
///
/// `Client` handles workloads, operation IDs, queueing, timeouts and tracing.
pub trait Reach: Clone + Debug + Sized {
    /// The machine that embeds the client.
    type Process: Machine<Reply = Reply, Note = Noted<Self::Note>, Timer: From<Alarm>>;
    /// Lab-specific trace events.
    type Note: Clone + Debug + Hash;
    type Config: Clone + Debug;
    /// A single operation or an atomic batch.
    type Ops: AsRef<[Op]> + From<[Op; 1]> + Clone + Debug;
    /// One outcome for each operation of a batch.
    type Answer: AsRef<[Outcome]>;
    /// Per-operation override, such as a read mode.
    type Way: Clone + Debug;
    /// State kept for each operation in flight.
    type Call: Clone + Debug;

    const OPEN_MAX: usize;
    /// Operations beyond this queue length are rejected.
    const LINE_MAX: usize;
    /// Timer for a resend after backoff that does not count as a retry. Requires `MAX_IN_FLIGHT ==
    /// 1`. Without it, backoff is a shortened timeout.
    const AGAIN: Option<TimerOf<Self>> = None;
    /// Whether completion is traced before the reply is sent. Affects only the trace hash.
    const NOTES_FIRST: bool = false;

    /// Returns the router and the ID that precedes the first operation's.
    fn boot(config: &Rc<Config<Self::Config>>, turn: &mut ReachTurn<'_, Self>) -> (Self, u32);

    fn alarm(timer: TimerOf<Self>) -> Option<Alarm>;

    fn wish(request: RequestOf<Self>) -> Wish<Self>;

    /// Substitutes a supported operation for one that the store lacks.
    fn verb(verb: Verb) -> Verb {
        verb
    }

    /// Generates a workload operation, incrementing `write_count` for each new value.
    fn compose(
        &mut self,
        (verb, key): (Verb, Key),
        work: &Workload,
        made: &mut u64,
        rng: &mut Rng,
    ) -> Op {
        let value = match verb {
            Verb::Get | Verb::Scan(_) => None,
            Verb::Delete => Some(Value::Gone),
            Verb::Put | Verb::Cas | Verb::Append => {
                *made += 1;
                Some(work.filler(rng))
            }
        };
        Op { verb, key, value, expected: None }
    }

    /// Extends a generated operation to a batch.
    fn widen(&mut self, op: Op, _work: &Workload, _made: &mut u64, _rng: &mut Rng) -> Self::Ops {
        [op].into()
    }

    /// Creates the state that persists across the operation's retries.
    fn begin(
        &mut self,
        op: u32,
        ops: &Self::Ops,
        way: Option<Self::Way>,
        turn: &mut ReachTurn<'_, Self>,
    ) -> Self::Call;

    fn send(&mut self, op: u32, operation: &mut Operation<Self>, turn: &mut ReachTurn<'_, Self>);

    /// Returns the ID of the affected operation, if any, and its next step.
    fn hear(
        &mut self,
        from: NodeId,
        message: MessageOf<Self>,
        open: &mut BTreeMap<u32, Operation<Self>>,
        turn: &mut ReachTurn<'_, Self>,
    ) -> Option<(u32, Heard<Self::Answer>)>;

    /// Called after a timeout, before the operation is resent.
    fn retry(&mut self, operation: &mut Operation<Self>, turn: &mut ReachTurn<'_, Self>);

    /// Whether a read in this mode targets a past timestamp.
    fn is_of_past(&self, _way: Option<&Self::Way>) -> bool {
        false
    }

    /// Whether to reject a new operation because it is bound to fail.
    fn spares(&self, _ops: &Self::Ops, _now: Time) -> bool {
        false
    }

    /// Whether to stop resending an operation because it is bound to fail.
    fn is_hopeless(&self, _operation: &Operation<Self>, _now: Time) -> bool {
        false
    }

    fn give_up(&mut self, _op: u32, _turn: &mut ReachTurn<'_, Self>) {}

    /// Called for each operation of a completed batch.
    fn learn(&mut self, _op: &Op, _outcome: &Outcome) {}
}

#[derive(Clone, Debug)]
pub struct Config<S> {
    /// Time limit for one attempt.
    pub timeout: Span,
    /// Time limit for all attempts together.
    pub deadline: Span,
    pub store: S,
}

impl<S> Config<S> {
    #[must_use]
    pub fn new((timeout, deadline): (Span, Span), store: S) -> Self {
        Self { timeout: timeout.max(Span::millis(1)), deadline, store }
    }
}
