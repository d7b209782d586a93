//! The simulator's event loop.

mod fault;
mod meddle;
mod slot;
mod work;

use super::clock::Clock;
use super::disk::{Disk, DiskProfile};
use super::network::{LinkProfile, Network, Passage};
use super::queue::Queue;
use super::trace::{Event, Fault, Kind, Loss, NO_CAUSE};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;
use shardlab_base::machine::{Effect, Input, Machine, RequestId, Turn, WriteError};
use shardlab_base::{NodeId, Rng, Span, Time};
use slot::{Held, Pending, Slot, TraceWriter};
pub use work::{Load, WorkChange};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[repr(u8)]
pub enum Power {
    Up = 0,
    /// Timers and messages are buffered.
    Paused = 1,
    Down = 2,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flight {
    /// Sequence number of the send event.
    pub sent: u32,
    pub from: NodeId,
    pub to: NodeId,
    pub left: Time,
    pub due: Time,
    pub bytes: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meddling {
    Drop,
    Delay(Span),
    Double,
}

tagged!(Meddling {
    0 Drop,
    1 Delay(a),
    2 Double,
});

/// A simulation. Methods append the events they produce to `out`.
#[derive(Clone, Debug)]
pub struct World<M: Machine> {
    seed: u64,
    now: Time,
    queue: Queue<Pending<M>>,
    nodes: Vec<Slot<M>>,
    network: Network,
    trace: TraceWriter,
    requests: u32,
    effects: Vec<Effect<M>>,
    /// Empty effect buffers, pooled for reuse.
    spare: Vec<Vec<Effect<M>>>,
}

const SPARE_MAX: usize = 16;

impl<M: Machine> World<M> {
    #[must_use]
    pub fn new(seed: u64, links: LinkProfile) -> Self {
        Self {
            seed,
            now: Time::ZERO,
            queue: Queue::default(),
            nodes: Vec::new(),
            network: Network::new(seed, links),
            trace: TraceWriter { seq: 0, hash: seed },
            requests: 0,
            effects: Vec::new(),
            spare: Vec::new(),
        }
    }

    /// Adds a stopped node. Its RNG depends on `stream_id`, not on its index.
    pub fn add(&mut self, name: u64, config: M::Config, disk: DiskProfile) -> NodeId {
        let id = NodeId(self.nodes.len() as u32);
        self.network.add(name);
        self.nodes.push(Slot {
            durable: M::new_disk(&config),
            config,
            machine: None,
            power: Power::Down,
            life: 0,
            rng: Rng::derive(self.seed, name),
            clock: Clock::default(),
            disk: Disk::new(disk),
            held: VecDeque::new(),
            unsynced: VecDeque::new(),
            writes: 0,
            landed: 0,
            loose: false,
            alarms: Vec::new(),
            alarm_count: 0,
            waiting: Vec::new(),
            desk: None,
            slow: 100,
            refused: None,
        });
        id
    }

    #[must_use]
    pub fn now(&self) -> Time {
        self.now
    }

    /// The number of the next event.
    #[must_use]
    pub fn seq(&self) -> u32 {
        self.trace.seq
    }

    /// Running hash of all events so far.
    #[must_use]
    pub fn hash(&self) -> u64 {
        self.trace.hash
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// `None` while the node is down.
    #[must_use]
    pub fn machine(&self, node: NodeId) -> Option<&M> {
        self.nodes.get(node.index())?.machine.as_ref()
    }

    /// For supplying precomputed results only; mutations must not change the machine's behaviour.
    pub fn machine_mut(&mut self, node: NodeId) -> Option<&mut M> {
        self.nodes.get_mut(node.index())?.machine.as_mut()
    }

    #[must_use]
    pub fn durable(&self, node: NodeId) -> Option<&M::Durable> {
        self.nodes.get(node.index()).map(|slot| &slot.durable)
    }

    /// Changes what is on a node's disk before its first start.
    pub fn preload(&mut self, node: NodeId, preload: impl FnOnce(&mut M::Durable)) {
        preload(&mut self.nodes[node.index()].durable);
    }

    #[must_use]
    pub fn config(&self, node: NodeId) -> Option<&M::Config> {
        self.nodes.get(node.index()).map(|slot| &slot.config)
    }

    #[must_use]
    pub fn power(&self, node: NodeId) -> Power {
        self.nodes.get(node.index()).map_or(Power::Down, |slot| slot.power)
    }

    #[must_use]
    pub fn clock(&self, node: NodeId) -> Clock {
        self.nodes.get(node.index()).map_or_else(Clock::default, |slot| slot.clock)
    }

    #[must_use]
    pub fn unsafe_writes(&self, node: NodeId) -> usize {
        self.nodes.get(node.index()).map_or(0, |slot| {
            slot.held.iter().filter(|held| held.write.is_some()).count() + slot.unsynced.len()
        })
    }

    /// The durable state plus acknowledged but unsynced writes; `None` if there are no such writes.
    #[must_use]
    pub fn claimed(&self, node: NodeId) -> Option<M::Durable> {
        let slot = self.nodes.get(node.index()).filter(|slot| !slot.unsynced.is_empty())?;
        let mut durable = slot.durable.clone();
        for (_, write) in &slot.unsynced {
            M::settle(&mut durable, write.clone());
        }
        Some(durable)
    }

    #[must_use]
    pub fn disk_queue(&self, node: NodeId) -> Option<u32> {
        self.nodes.get(node.index()).map(|slot| slot.disk.queue_most())
    }

    #[must_use]
    pub fn network(&self) -> &Network {
        &self.network
    }

    pub fn flights(&self) -> impl Iterator<Item = (Flight, &M::Message)> {
        self.queue.iter().filter_map(|(due, pending)| flight(due, pending))
    }

    #[must_use]
    pub fn due(&self) -> Option<Time> {
        self.queue.due()
    }

    /// Advances time. Panics if that would skip a scheduled event.
    pub fn wait(&mut self, until: Time) {
        assert!(self.due().is_none_or(|due| due >= until), "nothing that is due is skipped");
        self.now = self.now.max(until);
    }

    /// Processes the next scheduled event; returns false if there is none.
    pub fn step(&mut self, out: &mut Vec<Event<M>>) -> bool {
        let Some((due, pending)) = self.queue.take() else { return false };
        self.now = self.now.max(due);
        let slot = &mut self.nodes.as_mut_slice()[pending.node().index()];
        if slot.power == Power::Paused {
            slot.waiting.push(pending);
            return true;
        }
        match pending {
            Pending::Arrival { from, to, sent, message, .. } => {
                let why = if self.network.stops(from, to) {
                    Some(Loss::Cut)
                } else if slot.power == Power::Down {
                    Some(Loss::Down)
                } else {
                    None
                };
                if let Some(why) = why {
                    self.trace.write(out, self.now, to, sent, Kind::Lost { why });
                } else if slot.desk.is_some() {
                    self.line_up(to, from, sent, message);
                } else {
                    let cause = self.trace.write(out, self.now, to, sent, Kind::Delivered { from });
                    self.turn(to, cause, Input::Message { from, message }, out);
                }
            }
            Pending::Alarm { node, life, timer, number, armed } => {
                let place = slot.alarms.iter().position(|alarm| alarm.1 == number);
                if let Some(place) = place.filter(|_| slot.life == life) {
                    slot.alarms.swap_remove(place);
                    let cause =
                        self.trace.write(out, self.now, node, armed, Kind::Rang(timer.clone()));
                    self.turn(node, cause, Input::Timer(timer), out);
                }
            }
            Pending::Landing { node, life } => {
                if slot.life == life {
                    self.land(node, out);
                }
            }
            Pending::Synced { life, number, .. } => {
                if slot.life == life {
                    sync(slot, number);
                }
            }
            Pending::Worked { node, number } => self.worked(node, number, out),
            Pending::Order { node, id, request, cause } => {
                self.turn(node, cause, Input::Request { id, request: *request }, out);
            }
        }
        true
    }

    /// Boots a node if it is down.
    pub fn start(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        if self.power(node) != Power::Down {
            return;
        }
        let cause = self.fault(node, Fault::Started, out);
        let slot = &mut self.nodes[node.index()];
        slot.power = Power::Up;
        slot.landed = 0;
        slot.refused = None;
        let now = slot.clock.monotonic(self.now);
        let mut turn = Turn::new(node, now, &mut slot.rng, &mut self.effects);
        turn.wall = slot.clock.wall(self.now);
        slot.machine = Some(M::boot(&slot.config, &slot.durable, &mut turn));
        self.apply(node, cause, out);
    }

    #[must_use]
    pub fn disk(&self, node: NodeId) -> DiskProfile {
        self.nodes.get(node.index()).map_or_else(DiskProfile::default, |slot| slot.disk.profile)
    }

    /// The latest write error since boot.
    #[must_use]
    pub fn refused(&self, node: NodeId) -> Option<WriteError> {
        self.nodes.get(node.index())?.refused
    }

    /// Submits a request. A node that is down never replies.
    pub fn request(
        &mut self,
        node: NodeId,
        request: M::Request,
        out: &mut Vec<Event<M>>,
    ) -> RequestId {
        let id = RequestId(self.requests);
        self.requests += 1;
        let kind = Kind::Requested { id, request: Box::new(request.clone()) };
        let cause = self.trace.write(out, self.now, node, NO_CAUSE, kind);
        match self.power(node) {
            Power::Up | Power::Paused if self.has_queued_request(node) => {
                let order = Pending::Order { node, id, request: Box::new(request), cause };
                self.queue.put(self.now, order);
            }
            Power::Up => self.turn(node, cause, Input::Request { id, request }, out),
            Power::Paused => {
                let order = Pending::Order { node, id, request: Box::new(request), cause };
                self.nodes[node.index()].waiting.push(order);
            }
            Power::Down => {}
        }
        id
    }

    /// Whether a node has just resumed with buffered requests, which a new one must not overtake.
    fn has_queued_request(&self, node: NodeId) -> bool {
        let is_request = |it: &Pending<M>| matches!(it, Pending::Order { .. }) && it.node() == node;
        self.due() == Some(self.now) && self.queue.iter().any(|(_, pending)| is_request(pending))
    }

    /// Records a trace event that no machine emitted.
    pub fn note(&mut self, node: NodeId, note: M::Note, out: &mut Vec<Event<M>>) {
        self.trace.write(out, self.now, node, NO_CAUSE, Kind::Noted(note));
    }

    #[inline]
    fn turn(&mut self, node: NodeId, cause: u32, input: Input<M>, out: &mut Vec<Event<M>>) {
        let slot = &mut self.nodes.as_mut_slice()[node.index()];
        if let Some(machine) = &mut slot.machine {
            let now = slot.clock.monotonic(self.now);
            let mut turn = Turn::new(node, now, &mut slot.rng, &mut self.effects);
            turn.wall = slot.clock.wall(self.now);
            turn.landed = slot.landed;
            machine.step(input, &mut turn);
            if !self.effects.is_empty() {
                self.apply(node, cause, out);
            }
        }
    }

    /// Replaces any equal timer.
    fn arm(&mut self, node: NodeId, timer: M::Timer, due: Time, armed: u32) {
        let slot = &mut self.nodes[node.index()];
        slot.alarm_count = slot.alarm_count.wrapping_add(1);
        let number = slot.alarm_count;
        match slot.alarms.iter_mut().find(|alarm| alarm.0 == timer) {
            Some(alarm) => alarm.1 = number,
            None => slot.alarms.push((timer.clone(), number)),
        }
        let life = slot.life;
        self.queue.put(due, Pending::Alarm { node, life, timer, number, armed });
    }

    fn land(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        let slot = &mut self.nodes[node.index()];
        let Some(held) = slot.held.pop_front() else { return };
        let Held { write, rest, cause, bytes, lie, fails } = held;
        let Some(write) = write else { return self.release(node, cause, rest, out) };
        if let Some(why) = fails {
            slot.refused = Some(why);
            let fault = Kind::Fault(Fault::WriteFailed(why));
            let cause = self.trace.write(out, self.now, node, cause, fault);
            if why == WriteError::Failed {
                self.scatter(node, cause, core::iter::once(write), out);
            }
            return self.turn(node, cause, Input::WriteFailed(why), out);
        }
        slot.landed = slot.landed.wrapping_add(1);
        match lie {
            None => {
                sync(slot, u32::MAX);
                M::settle(&mut slot.durable, write);
            }
            Some((number, safe)) => {
                slot.unsynced.push_back((number, write));
                let life = slot.life;
                self.queue.put(safe, Pending::Synced { node, life, number });
            }
        }
        let cause = self.trace.write(out, self.now, node, cause, Kind::Landed { bytes });
        self.release(node, cause, rest, out);
    }

    /// Executes the effects deferred behind a write or fence.
    fn release(
        &mut self,
        node: NodeId,
        cause: u32,
        mut held: Vec<Effect<M>>,
        out: &mut Vec<Event<M>>,
    ) {
        core::mem::swap(&mut self.effects, &mut held);
        if self.spare.len() < SPARE_MAX {
            self.spare.push(held);
        }
        self.carry_out(node, cause, out);
    }

    fn hold_back(&mut self) -> Vec<Effect<M>> {
        core::mem::replace(&mut self.effects, self.spare.pop().unwrap_or_default())
    }

    /// Executes newly emitted effects in order.
    fn apply(&mut self, node: NodeId, cause: u32, out: &mut Vec<Event<M>>) {
        if self.effects.len() > 1 {
            self.effects.reverse();
        }
        self.carry_out(node, cause, out);
    }

    /// Drains `effects`, which is in reverse order.
    fn carry_out(&mut self, node: NodeId, cause: u32, out: &mut Vec<Event<M>>) {
        while let Some(effect) = self.effects.pop() {
            match effect {
                Effect::Send { to, message } => {
                    let now = self.now;
                    let size = M::message_bytes(&message);
                    let bytes = size.min(u64::from(u32::MAX)) as u32;
                    let sent =
                        self.trace.write_sent(out, (now, node, cause), (to, bytes, &message));
                    let known = to.index() < self.nodes.len();
                    let passage =
                        if known { self.network.pass(now, node, to, size) } else { Passage::Lost };
                    let arrival =
                        Pending::Arrival { from: node, to, sent, left: now, bytes, message };
                    match passage {
                        Passage::Arrives(due) => self.queue.put(due, arrival),
                        Passage::Twice(one, two) => {
                            self.queue.put(one, arrival.clone());
                            self.queue.put(two, arrival);
                        }
                        Passage::Lost => {
                            let why = Loss::Chance;
                            self.trace.write(out, now, to, sent, Kind::Lost { why });
                        }
                        Passage::Cut => {
                            let why = Loss::Cut;
                            self.trace.write(out, now, to, sent, Kind::Lost { why });
                        }
                    }
                }
                Effect::Arm { timer, after } => {
                    let due = self.now + self.nodes[node.index()].clock.lasts(after);
                    self.arm(node, timer, due, cause);
                }
                Effect::Fetch { timer, bytes } => {
                    let slot = &mut self.nodes[node.index()];
                    let due = slot.disk.read(self.now, bytes, slot.slow, &mut slot.rng);
                    self.arm(node, timer, due, cause);
                }
                Effect::Disarm(timer) => {
                    self.nodes[node.index()].alarms.retain(|alarm| alarm.0 != timer);
                }
                Effect::Save(write) => {
                    let rest = self.hold_back();
                    let slot = &mut self.nodes[node.index()];
                    let bytes = M::write_bytes(&write);
                    let size = (bytes, M::write_places(&write));
                    let landing = slot.disk.write(self.now, size, slot.slow, &mut slot.rng);
                    slot.writes = slot.writes.wrapping_add(1) & (u32::MAX >> 1);
                    let lie = slot.disk.profile.lie.map(|_| (slot.writes, landing.safe));
                    let fails = slot.fails(bytes);
                    let bytes = bytes.min(u64::from(u32::MAX)) as u32;
                    let write = Some(write);
                    slot.held.push_back(Held { write, rest, cause, bytes, lie, fails });
                    let life = slot.life;
                    self.queue.put(landing.answered, Pending::Landing { node, life });
                    return;
                }
                Effect::Fence => {
                    if !self.nodes[node.index()].held.is_empty() {
                        let rest = self.hold_back();
                        let slot = &mut self.nodes[node.index()];
                        let (due, life) = (slot.disk.answered(), slot.life);
                        let (write, lie, fails) = (None, None, None);
                        slot.held.push_back(Held { write, rest, cause, bytes: 0, lie, fails });
                        self.queue.put(due.max(self.now), Pending::Landing { node, life });
                        return;
                    }
                }
                Effect::Reply { id, reply } => {
                    self.trace.write(out, self.now, node, cause, Kind::Replied { id, reply });
                }
                Effect::Note(note) => {
                    self.trace.write(out, self.now, node, cause, Kind::Noted(note));
                }
                Effect::Halt => {
                    self.effects.clear();
                    self.halt(node, cause, out);
                    return;
                }
            }
        }
    }
}

/// Makes acknowledged writes durable, up to and including number `upto`.
fn sync<M: Machine>(slot: &mut Slot<M>, upto: u32) {
    while slot.unsynced.front().is_some_and(|(number, _)| *number <= upto) {
        if let Some((_, write)) = slot.unsynced.pop_front() {
            M::settle(&mut slot.durable, write);
        }
    }
}

fn flight<M: Machine>(due: Time, pending: &Pending<M>) -> Option<(Flight, &M::Message)> {
    match pending {
        Pending::Arrival { from, to, sent, left, bytes, message } => {
            let flight =
                Flight { sent: *sent, from: *from, to: *to, left: *left, due, bytes: *bytes };
            Some((flight, message))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
