//! Runs the engine's state machines in an OS process, in real time.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use shardlab::base::{NodeId, Rng, Span, Time};
use shardlab::client::{Note, Noted, Outcome, Reply};
use shardlab::machine::{Effect, Input, Machine, RequestId, Turn};

use super::service::Service;

type Process<S> = <S as Service>::Process;
type Message<S> = <Process<S> as Machine>::Message;

pub(super) enum Out<S: Service> {
    /// A message for a machine in another process.
    Send {
        from: NodeId,
        to: NodeId,
        message: Message<S>,
    },
    /// The answer to a request, and the outcome of each operation in it.
    Reply {
        id: RequestId,
        reply: Reply,
        each: Vec<Outcome>,
    },
    Note(S::Note),
}

struct Slot<M: Machine> {
    machine: M,
    durable: M::Durable,
    rng: Rng,
    alarms: BTreeMap<M::Timer, Instant>,
}

/// The machines of this process.
pub(super) struct Host<S: Service> {
    slots: BTreeMap<NodeId, Slot<Process<S>>>,
    seed: u64,
    /// Messages between machines of this process.
    inside: Vec<(NodeId, NodeId, Message<S>)>,
    out: Vec<Out<S>>,
    requests: u32,
}

/// A monotonic clock anchored to wall time at first use, because bounded-staleness reads compare
/// timestamps across processes.
fn now() -> Time {
    static BEGIN: OnceLock<(Instant, Duration)> = OnceLock::new();
    let (begin, shown) = BEGIN.get_or_init(|| {
        let shown = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
        (Instant::now(), shown)
    });
    Time((*shown + begin.elapsed()).as_micros() as u64)
}

impl<S: Service> Host<S> {
    pub(super) fn new(seed: u64) -> Self {
        Self { slots: BTreeMap::new(), seed, inside: Vec::new(), out: Vec::new(), requests: 0 }
    }

    pub(super) fn has(&self, node: NodeId) -> bool {
        self.slots.contains_key(&node)
    }

    /// Starts a machine.
    pub(super) fn add(&mut self, node: NodeId, config: &<Process<S> as Machine>::Config) {
        let mut rng = Rng::derive(self.seed, u64::from(node.0));
        let durable = Default::default();
        let mut effects = Vec::new();
        let mut turn = Turn::new(node, now(), &mut rng, &mut effects);
        let machine = S::Process::boot(config, &durable, &mut turn);
        self.slots.insert(node, Slot { machine, durable, rng, alarms: BTreeMap::new() });
        self.apply(node, effects);
        self.settle();
    }

    pub(super) fn deliver(&mut self, from: NodeId, to: NodeId, message: Message<S>) {
        self.step(to, Input::Message { from, message });
        self.settle();
    }

    /// Submits a request to a machine.
    pub(super) fn request(
        &mut self,
        node: NodeId,
        request: <Process<S> as Machine>::Request,
    ) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests);
        self.step(node, Input::Request { id, request });
        self.settle();
        id
    }

    pub(super) fn due(&self) -> Option<Duration> {
        let alarms = self.slots.values().flat_map(|slot| slot.alarms.values());
        alarms.min().map(|due| due.saturating_duration_since(Instant::now()))
    }

    pub(super) fn ring(&mut self) {
        let now = Instant::now();
        let due: Vec<_> = self
            .slots
            .iter()
            .flat_map(|(node, slot)| {
                slot.alarms.iter().map(move |(timer, at)| (*node, *timer, *at))
            })
            .filter(|(_, _, at)| *at <= now)
            .map(|(node, timer, _)| (node, timer))
            .collect();
        for (node, timer) in due {
            // An earlier timer in this batch may have cancelled this one.
            let armed = self.slots.get_mut(&node).and_then(|slot| slot.alarms.remove(&timer));
            if armed.is_some_and(|at| at <= now) {
                self.step(node, Input::Timer(timer));
            }
        }
        self.settle();
    }

    pub(super) fn take(&mut self) -> Vec<Out<S>> {
        std::mem::take(&mut self.out)
    }

    fn settle(&mut self) {
        while !self.inside.is_empty() {
            for (from, to, message) in std::mem::take(&mut self.inside) {
                self.step(to, Input::Message { from, message });
            }
        }
    }

    fn step(&mut self, node: NodeId, input: Input<Process<S>>) {
        let Some(slot) = self.slots.get_mut(&node) else { return };
        let mut effects = Vec::new();
        slot.machine.step(input, &mut Turn::new(node, now(), &mut slot.rng, &mut effects));
        self.apply(node, effects);
    }

    fn apply(&mut self, node: NodeId, effects: Vec<Effect<Process<S>>>) {
        // A client traces each operation's outcome just before it replies.
        let mut outcomes = Vec::new();
        for effect in effects {
            let here = matches!(&effect, Effect::Send { to, .. } if self.has(*to));
            let Some(slot) = self.slots.get_mut(&node) else { return };
            match effect {
                Effect::Send { to, message } if here => {
                    self.inside.push((node, to, message));
                }
                Effect::Send { to, message } => {
                    self.out.push(Out::Send { from: node, to, message });
                }
                Effect::Arm { timer, after: Span(micros) } => {
                    slot.alarms.insert(timer, Instant::now() + Duration::from_micros(micros));
                }
                Effect::Disarm(timer) => {
                    slot.alarms.remove(&timer);
                }
                // Storage is in memory, so reads complete immediately.
                Effect::Fetch { timer, .. } => {
                    slot.alarms.insert(timer, Instant::now());
                }
                // Writes also complete immediately.
                Effect::Save(write) => S::Process::settle(&mut slot.durable, write),
                Effect::Reply { id, reply } => {
                    self.out.push(Out::Reply { id, reply, each: std::mem::take(&mut outcomes) });
                }
                Effect::Note(Noted::Client(Note::Answered { outcome, .. })) => {
                    outcomes.push(outcome);
                }
                Effect::Note(Noted::Own(note)) => self.out.push(Out::Note(note)),
                // No write is ever pending, so a fence is a no-op.
                Effect::Fence | Effect::Note(_) => {}
                Effect::Halt => {
                    self.slots.remove(&node);
                    return;
                }
            }
        }
    }
}
