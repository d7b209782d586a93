//! Runs the engine's state machines in an OS process, in real time.
//!
//! A [`Machine`] performs no I/O: it takes an input and returns effects. In a simulation, the
//! simulator carries out those effects. [`Host`] takes its place here. It turns timers into
//! deadlines on the real clock, applies disk writes to memory at once, delivers messages between
//! its own machines, and leaves the other messages and the replies for its caller to send.
//!
//! A [`Service`] is the store being run: a Raft group or a sharded store. Its `Process` is the type
//! of its state machines, not an OS process.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use shardlab::base::{Duration as SimDuration, NodeId, Rng, Time};
use shardlab::client::{ClientEvent, NodeEvent, Outcome, Reply};
use shardlab::machine::{Context, Effect, Input, Machine, RequestId};

use super::service::Service;

type Process<S> = <S as Service>::Process;
type Message<S> = <Process<S> as Machine>::Message;

/// An effect that the host cannot carry out by itself.
pub(super) enum HostOutput<S: Service> {
    /// A message for a machine in another process.
    Send { from: NodeId, to: NodeId, message: Message<S> },
    /// The answer to a request, and the outcome of each operation in it.
    Reply { id: RequestId, reply: Reply, op_outcomes: Vec<Outcome> },
    /// A protocol event, which the machine traced as `NodeEvent::Lab`.
    Trace(S::TraceEvent),
}

struct HostedMachine<M: Machine> {
    machine: M,
    /// The machine's disk.
    durable: M::Durable,
    rng: Rng,
    timers: BTreeMap<M::Timer, Instant>,
}

/// A message between two machines of this process.
struct LocalMessage<S: Service> {
    from: NodeId,
    to: NodeId,
    message: Message<S>,
}

/// The state machines hosted by this process.
pub(super) struct Host<S: Service> {
    machines: BTreeMap<NodeId, HostedMachine<Process<S>>>,
    seed: u64,
    local_queue: Vec<LocalMessage<S>>,
    outbox: Vec<HostOutput<S>>,
    last_request_id: u32,
}

/// A monotonic clock anchored to wall time at first use, because bounded-staleness reads compare
/// timestamps across processes.
fn now() -> Time {
    static START: OnceLock<(Instant, Duration)> = OnceLock::new();
    let (start, wall_time) = START.get_or_init(|| {
        let wall_time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
        (Instant::now(), wall_time)
    });
    Time((*wall_time + start.elapsed()).as_micros() as u64)
}

impl<S: Service> Host<S> {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            machines: BTreeMap::new(),
            seed,
            local_queue: Vec::new(),
            outbox: Vec::new(),
            last_request_id: 0,
        }
    }

    pub(super) fn contains(&self, node: NodeId) -> bool {
        self.machines.contains_key(&node)
    }

    /// Starts a machine.
    pub(super) fn add(&mut self, node: NodeId, config: &<Process<S> as Machine>::Config) {
        let mut rng = Rng::derive(self.seed, u64::from(node.0));
        let durable = Default::default();
        let mut effects = Vec::new();
        let mut ctx = Context::new(node, now(), &mut rng, &mut effects);
        let machine = S::Process::boot(config, &durable, &mut ctx);
        self.machines
            .insert(node, HostedMachine { machine, durable, rng, timers: BTreeMap::new() });
        self.apply_effects(node, effects);
        self.deliver_local();
    }

    /// Delivers a message from a machine in another process.
    pub(super) fn deliver(&mut self, from: NodeId, to: NodeId, message: Message<S>) {
        self.step(to, Input::Message { from, message });
        self.deliver_local();
    }

    /// Submits a request to a machine.
    pub(super) fn request(
        &mut self,
        node: NodeId,
        request: <Process<S> as Machine>::Request,
    ) -> RequestId {
        self.last_request_id += 1;
        let id = RequestId(self.last_request_id);
        self.step(node, Input::Request { id, request });
        self.deliver_local();
        id
    }

    /// The time until the earliest timer, if any is set.
    pub(super) fn next_timeout(&self) -> Option<Duration> {
        let timers = self.machines.values().flat_map(|hosted| hosted.timers.values());
        timers.min().map(|due| due.saturating_duration_since(Instant::now()))
    }

    /// Fires the timers that are due.
    pub(super) fn fire_timers(&mut self) {
        let now = Instant::now();
        let mut due = Vec::new();
        for (node, hosted) in &self.machines {
            let expired = hosted.timers.iter().filter(|(_, deadline)| **deadline <= now);
            due.extend(expired.map(|(timer, _)| (*node, *timer)));
        }
        for (node, timer) in due {
            // An earlier timer in this batch may have cancelled or rescheduled this one.
            let Some(hosted) = self.machines.get_mut(&node) else { continue };
            if hosted.timers.get(&timer).is_some_and(|deadline| *deadline <= now) {
                hosted.timers.remove(&timer);
                self.step(node, Input::Timer(timer));
            }
        }
        self.deliver_local();
    }

    pub(super) fn take_output(&mut self) -> Vec<HostOutput<S>> {
        std::mem::take(&mut self.outbox)
    }

    /// Delivers local messages, and those that they cause, until none is left.
    fn deliver_local(&mut self) {
        while !self.local_queue.is_empty() {
            for LocalMessage { from, to, message } in std::mem::take(&mut self.local_queue) {
                self.step(to, Input::Message { from, message });
            }
        }
    }

    fn step(&mut self, node: NodeId, input: Input<Process<S>>) {
        let Some(hosted) = self.machines.get_mut(&node) else { return };
        let mut effects = Vec::new();
        hosted.machine.step(input, &mut Context::new(node, now(), &mut hosted.rng, &mut effects));
        self.apply_effects(node, effects);
    }

    fn apply_effects(&mut self, node: NodeId, effects: Vec<Effect<Process<S>>>) {
        // A client traces each operation's outcome just before it replies.
        let mut outcomes = Vec::new();
        for effect in effects {
            let is_local = matches!(&effect, Effect::Send { to, .. } if self.contains(*to));
            let Some(hosted) = self.machines.get_mut(&node) else { return };
            match effect {
                Effect::Send { to, message, .. } if is_local => {
                    self.local_queue.push(LocalMessage { from: node, to, message });
                }
                Effect::Send { to, message, .. } => {
                    self.outbox.push(HostOutput::Send { from: node, to, message });
                }
                Effect::SetTimer { timer, after: SimDuration(micros) } => {
                    hosted.timers.insert(timer, Instant::now() + Duration::from_micros(micros));
                }
                Effect::CancelTimer(timer) => {
                    hosted.timers.remove(&timer);
                }
                // Storage is in memory, so reads complete immediately.
                Effect::ReadDisk { timer, .. } | Effect::Notify(timer) => {
                    hosted.timers.insert(timer, Instant::now());
                }
                // Writes also complete immediately.
                Effect::Persist(write) => S::Process::apply_write(&mut hosted.durable, write),
                Effect::Reply { id, reply } => {
                    self.outbox.push(HostOutput::Reply {
                        id,
                        reply,
                        op_outcomes: std::mem::take(&mut outcomes),
                    });
                }
                Effect::Trace(NodeEvent::Client(ClientEvent::Completed { outcome, .. })) => {
                    outcomes.push(outcome);
                }
                Effect::Trace(NodeEvent::Lab(event)) => self.outbox.push(HostOutput::Trace(event)),
                // A fence waits for pending writes, of which there are none here.
                Effect::Fence | Effect::Trace(_) => {}
                Effect::Halt => {
                    self.machines.remove(&node);
                    return;
                }
            }
        }
    }
}
