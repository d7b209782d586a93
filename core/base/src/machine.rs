//! The sans-I/O state machine interface that every protocol implements.
//!
//! A run can be repeated only if the protocol code has no clock, socket, disk or entropy of its
//! own. The simulator therefore passes a [`Machine`] one [`Input`] at a time, and the machine
//! describes what it wants done as [`Effect`]s, which a [`Context`] collects. Equal inputs give
//! equal effects.
//!
//! **Effects are ordered.** Effects after `Effect::Persist` are deferred until the write completes,
//! and an earlier crash loses both. For example, a node that calls `ctx.persist(vote)` and then
//! `ctx.send(candidate, granted)` never grants a vote that it could forget. A reply that depends on
//! a write of an earlier step, such as the reply to a duplicate message, must follow
//! `Effect::Fence`.
//!
//! **Writes can fail.** The machine is notified and the deferred effects are dropped. The disk
//! contents are then unknown, so a machine that relies on them should emit `Effect::Halt` and
//! recover on restart.

use crate::hash::Digest;
use crate::{Duration, NodeId, Rng, Time};
use alloc::vec::Vec;
use core::fmt::Debug;
use core::hash::Hash;
use core::num::NonZeroU32;

/// A protocol node: a deterministic state machine that does no IO.
pub trait Machine: Clone + Debug + Sized {
    /// Static configuration, passed to every boot.
    type Config: Clone + Debug;
    /// State that survives a crash.
    type Durable: Clone + Debug + Default;
    /// An update to the durable state.
    type Write: Clone + Debug;
    /// What nodes send to each other over the network.
    type Message: Clone + Debug + Digest;
    /// Identifies a timer.
    type Timer: Clone + Eq + Debug + Digest;
    /// External input: a client operation or an admin command.
    type Request: Clone + Debug + Digest;
    /// The answer to a `Request`.
    type Reply: Clone + Debug + PartialEq + Hash;
    /// A protocol-level event for the trace, such as "became leader".
    type TraceEvent: Clone + Debug + Digest;

    /// Starts or recovers from the durable state.
    fn boot(config: &Self::Config, durable: &Self::Durable, ctx: &mut Context<'_, Self>) -> Self;
    /// Applies a completed write.
    fn apply_write(durable: &mut Self::Durable, write: Self::Write);
    /// Processes one input to completion.
    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>);
    /// The part of a write that survives a power failure, if any.
    fn tear_write(write: Self::Write, rng: &mut Rng) -> Option<Self::Write>;
    /// The disk of a node that has never run.
    fn new_disk(_config: &Self::Config) -> Self::Durable {
        Self::Durable::default()
    }
    /// The disk after a fault erased it. Unlike a new node, this one may have forgotten promises.
    fn wiped_disk(_config: &Self::Config) -> Self::Durable {
        Self::Durable::default()
    }
    /// Corrupts a random part of the durable state; returns false if there is nothing to corrupt.
    fn corrupt(durable: &mut Self::Durable, rng: &mut Rng) -> bool;
    /// Disk usage; called only if the disk has a size limit.
    fn disk_bytes(durable: &Self::Durable) -> u64;
    /// Wire size of a message.
    fn message_bytes(message: &Self::Message) -> u64;
    /// Number of log entries or similar items in a message; each adds simulated CPU time.
    fn message_entries(_message: &Self::Message) -> u64 {
        0
    }
    /// A compact stand-in to store in the trace, or `None` to store the message itself. `digest`
    /// is the hash of the send event with the full message. The stand-in's own hash must cover it,
    /// so that different messages still give different traces.
    fn summarize_for_trace(_message: &Self::Message, _digest: u64) -> Option<Self::Message> {
        None
    }
    /// On-disk size of a write.
    fn write_bytes(write: &Self::Write) -> u64;
    /// Number of non-contiguous extents in a write; each pays the access latency.
    fn write_seeks(_write: &Self::Write) -> u32 {
        1
    }
}

/// Pairs a reply with its request. Unique within a simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u32);

/// The reason why a disk write failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum WriteError {
    /// The disk is full; nothing was written.
    Full = 0,
    /// I/O error; the outcome is unknown.
    Failed = 1,
}

/// An event that a machine handles in one step.
// This and other enums that are moved on every event use a 32-bit tag, so that the bytes after the
// tag are word-aligned and fast to copy.
#[derive(Clone, Debug)]
#[repr(u32)]
pub enum Input<M: Machine> {
    Message {
        from: NodeId,
        message: M::Message,
    },
    /// A timer has fired, or a disk read has completed.
    Timer(M::Timer),
    /// A request from outside the network, which `Effect::Reply` answers under the same `id`.
    Request {
        id: RequestId,
        request: M::Request,
    },
    /// The oldest in-flight write failed; its deferred effects are dropped.
    WriteFailed(WriteError),
}

/// Tells an overloaded receiver what may wait, and what it may drop.
///
/// A server that handles everything in the order of arrival gets less done the more it is asked
/// for. Each step of a request waits behind all newer requests, so every one times out after it has
/// used up some CPU time. The server therefore finishes the work that it has begun before it admits
/// more, and drops a request whose sender will have stopped waiting. The default describes a
/// message that does neither, such as a reply or a heartbeat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Admission {
    /// The message begins new work, and so yields to all other messages under overload.
    pub is_new_work: bool,
    /// The message is dropped if any one queue would delay it or its answer by more than this many
    /// microseconds: that of the link, or of the receiver's CPU, disk or network interface. This is
    /// a duration, because the two nodes' clocks may disagree.
    max_wait: Option<NonZeroU32>,
}

impl Admission {
    /// New work for which the sender waits as long as it takes.
    pub const NEW_WORK: Self = Self { is_new_work: true, max_wait: None };

    /// Adds a deadline: the sender needs its answer within `timeout`. A quarter of that is set aside
    /// for the work itself, or a full queue would start every request just too late.
    #[must_use]
    pub fn within(self, timeout: Duration) -> Self {
        let micros = u32::try_from(timeout.scaled(/* percent */ 75).0.max(1));
        Self { max_wait: micros.ok().and_then(NonZeroU32::new), ..self }
    }

    #[must_use]
    pub fn has_deadline(self) -> bool {
        self.max_wait.is_some()
    }

    #[must_use]
    pub fn has_expired_after(self, wait: Duration) -> bool {
        self.max_wait.is_some_and(|micros| wait.0 > micros.get().into())
    }
}

/// An action that the simulator performs for a machine.
#[derive(Clone, Debug)]
#[repr(u32)]
pub enum Effect<M: Machine> {
    Send {
        to: NodeId,
        message: M::Message,
        admission: Admission,
    },
    /// Sets a timer, replacing any equal one.
    SetTimer {
        timer: M::Timer,
        /// Delay on the node's monotonic clock.
        after: Duration,
    },
    CancelTimer(M::Timer),
    /// Fires a timer as soon as the other effects have been executed, without an event of its own.
    /// After `Persist`, this tells the machine that the write has completed.
    Notify(M::Timer),
    /// Models read latency: `timer` fires when the read completes. No data is delivered; the
    /// machine must keep an in-memory copy of what it has stored.
    ReadDisk {
        timer: M::Timer,
        bytes: u64,
    },
    /// Writes to disk and defers later effects until the write completes.
    Persist(M::Write),
    /// Defers later effects until all of the node's in-flight writes complete.
    Fence,
    Reply {
        id: RequestId,
        reply: M::Reply,
    },
    /// Records a protocol-level event in the trace.
    Trace(M::TraceEvent),
    /// Stops the node until it is restarted. Later effects are dropped.
    Halt,
}

/// A machine that embeds machine `N`; see `Context::run_embedded`.
pub trait Embeds<N: Machine>:
    Machine<Message: From<N::Message>, Timer: From<N::Timer>, Write: From<N::Write>>
{
    /// Converts a trace event of the inner machine.
    fn lift_trace_event(event: N::TraceEvent) -> Self::TraceEvent;
    /// Converts a reply of the inner machine.
    fn lift_reply(reply: N::Reply) -> Self::Reply;
}

impl<M: Machine> Effect<M> {
    /// Converts the effect to one of the enclosing machine.
    #[inline]
    fn lift<O: Embeds<M>>(self) -> Effect<O> {
        match self {
            Self::Send { to, message, admission } => {
                Effect::Send { to, message: message.into(), admission }
            }
            Self::SetTimer { timer, after } => Effect::SetTimer { timer: timer.into(), after },
            Self::CancelTimer(timer) => Effect::CancelTimer(timer.into()),
            Self::Notify(timer) => Effect::Notify(timer.into()),
            Self::ReadDisk { timer, bytes } => Effect::ReadDisk { timer: timer.into(), bytes },
            Self::Persist(write) => Effect::Persist(write.into()),
            Self::Fence => Effect::Fence,
            Self::Reply { id, reply } => Effect::Reply { id, reply: O::lift_reply(reply) },
            Self::Trace(event) => Effect::Trace(O::lift_trace_event(event)),
            Self::Halt => Effect::Halt,
        }
    }
}

/// The destination of a machine's effects.
enum EffectSink<'a, M: Machine> {
    /// Collects the effects for the simulator to execute after the step.
    List(&'a mut Vec<Effect<M>>),
    /// Passes each effect to a callback, such as one that forwards it to an enclosing machine.
    Callback(&'a mut dyn FnMut(Effect<M>)),
}

impl<M: Machine> EffectSink<'_, M> {
    #[inline]
    fn push(&mut self, effect: Effect<M>) {
        match self {
            Self::List(effects) => effects.push(effect),
            Self::Callback(outer) => outer(effect),
        }
    }
}

/// A machine's environment for one step: clocks, RNG and effect sink.
pub struct Context<'a, M: Machine> {
    pub id: NodeId,
    /// Monotonic clock; may drift but never goes back.
    pub now: Time,
    /// Wall clock; may also jump. Use for IDs and timestamps, never for durations.
    pub wall: Time,
    /// The simulator's own time, which no real node can know. A machine may copy it into a trace
    /// event, so that a metric can measure a clock's error, but must never act on it.
    pub true_time: Time,
    /// How often the node has gone down before, as if it counted its boots on a reliable disk. Set
    /// only during `Machine::boot`, and always zero outside the simulator.
    pub restart_count: u32,
    /// Number of writes completed since boot. Writes complete in issue order.
    pub completed_writes: u32,
    /// The CPU time that this node is charged for each entry of a message that it receives.
    pub entry_cost: Duration,
    /// The CPU time that this node is charged for each message, whatever it carries.
    pub message_cost: Duration,
    pub rng: &'a mut Rng,
    sink: EffectSink<'a, M>,
}

impl<'a, M: Machine> Context<'a, M> {
    /// Collects effects in `effects`. The wall clock equals `now`.
    pub fn new(id: NodeId, now: Time, rng: &'a mut Rng, effects: &'a mut Vec<Effect<M>>) -> Self {
        Self::with_sink(id, now, rng, EffectSink::List(effects))
    }

    /// Passes each effect to a callback. `wall`, `true_time` and `completed_writes` hold
    /// placeholders, so the machine must not read them.
    pub fn with_callback(
        id: NodeId,
        now: Time,
        rng: &'a mut Rng,
        on_effect: &'a mut dyn FnMut(Effect<M>),
    ) -> Self {
        Self::with_sink(id, now, rng, EffectSink::Callback(on_effect))
    }

    fn with_sink(id: NodeId, now: Time, rng: &'a mut Rng, sink: EffectSink<'a, M>) -> Self {
        Self {
            id,
            now,
            wall: now,
            true_time: now,
            restart_count: 0,
            completed_writes: 0,
            entry_cost: Duration::ZERO,
            message_cost: Duration::ZERO,
            rng,
            sink,
        }
    }

    pub fn emit(&mut self, effect: Effect<M>) {
        self.sink.push(effect);
    }

    #[inline]
    pub fn send(&mut self, to: NodeId, message: M::Message) {
        self.send_with(to, message, Admission::default());
    }

    #[inline]
    pub fn send_with(&mut self, to: NodeId, message: M::Message, admission: Admission) {
        self.emit(Effect::Send { to, message, admission });
    }

    pub fn set_timer(&mut self, timer: M::Timer, after: Duration) {
        self.emit(Effect::SetTimer { timer, after });
    }

    pub fn cancel_timer(&mut self, timer: M::Timer) {
        self.emit(Effect::CancelTimer(timer));
    }

    /// See [`Effect::Notify`].
    pub fn notify(&mut self, timer: M::Timer) {
        self.emit(Effect::Notify(timer));
    }

    /// Fires `timer` after a simulated read of `bytes`.
    pub fn read_disk(&mut self, timer: M::Timer, bytes: u64) {
        self.emit(Effect::ReadDisk { timer, bytes });
    }

    /// Writes to disk and defers later effects until the write completes.
    pub fn persist(&mut self, write: M::Write) {
        self.emit(Effect::Persist(write));
    }

    /// Defers later effects until all in-flight writes, including those of earlier steps, complete.
    pub fn fence(&mut self) {
        self.emit(Effect::Fence);
    }

    pub fn reply(&mut self, id: RequestId, reply: M::Reply) {
        self.emit(Effect::Reply { id, reply });
    }

    /// Records an event in the trace.
    pub fn trace(&mut self, event: impl Into<M::TraceEvent>) {
        self.emit(Effect::Trace(event.into()));
    }

    /// Stops the process.
    pub fn halt(&mut self) {
        self.emit(Effect::Halt);
    }

    /// Runs an embedded machine, lifting its effects into this context.
    pub fn run_embedded<N: Machine, T>(&mut self, run: impl FnOnce(&mut Context<'_, N>) -> T) -> T
    where
        M: Embeds<N>,
    {
        self.run_mapped(Effect::lift, run)
    }

    /// Runs a nested machine, converting each of its effects with `convert`.
    pub fn run_mapped<N: Machine, T>(
        &mut self,
        convert: impl Fn(Effect<N>) -> Effect<M>,
        run: impl FnOnce(&mut Context<'_, N>) -> T,
    ) -> T {
        self.run_filtered(|effect| Some(convert(effect)), run)
    }

    /// Like `run_mapped`, but `convert` may also discard an effect.
    pub fn run_filtered<N: Machine, T>(
        &mut self,
        mut convert: impl FnMut(Effect<N>) -> Option<Effect<M>>,
        run: impl FnOnce(&mut Context<'_, N>) -> T,
    ) -> T {
        let sink = &mut self.sink;
        let mut outer = |effect: Effect<N>| {
            if let Some(effect) = convert(effect) {
                sink.push(effect);
            }
        };
        run(&mut Context {
            id: self.id,
            now: self.now,
            wall: self.wall,
            true_time: self.true_time,
            restart_count: self.restart_count,
            completed_writes: self.completed_writes,
            entry_cost: self.entry_cost,
            message_cost: self.message_cost,
            rng: &mut *self.rng,
            sink: EffectSink::Callback(&mut outer),
        })
    }
}
