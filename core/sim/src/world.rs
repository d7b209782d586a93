//! The simulator's event loop. See the [crate's terms](crate#terms).
//!
//! [`World`] owns all nodes and a queue of scheduled events. A step pops the earliest event, moves
//! true time forward to it and gives it to the node's machine as an input. The machine's effects
//! are executed in order and schedule further events: a send becomes an arrival, for example. Only
//! one machine runs at a time, and ties are broken by insertion order, so a seed determines the
//! whole run.
//!
//! A write or a fence defers the rest of a step's effects. Suppose that a node handles a request by
//! persisting a value and replying. The reply is stored with the pending write, and is executed
//! when the `WriteDone` event comes up. If the node crashes before that, the write and the reply
//! are both lost. The event stays in the queue, but it names an old incarnation and is ignored.

mod cpu;
mod fault;
mod slot;
mod tamper;
mod write;

use super::NO_SLOWDOWN;
use super::clock::Clock;
use super::disk::{Disk, DiskProfile};
use super::network::{LinkOutcome, LinkProfile, Network};
use super::queue::{EventQueue, Timed};
use super::trace::{Event, Fault, LossReason, NO_CAUSE, SimEventKind};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use cpu::QueuedMessage;
pub use cpu::{CpuLoad, NodeCostChange, ProcessedMessage};
use shardlab_base::hash::tagged;
use shardlab_base::machine::{Admission, Context, Effect, Input, Machine, RequestId, WriteError};
use shardlab_base::{Duration, NodeId, Rng, Time};
use slot::{ActiveTimer, NodeSlot, Outgoing, ScheduledEvent, TraceWriter};
use write::sync;

/// Whether a node's process is running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[repr(u8)]
pub enum PowerState {
    Up = 0,
    /// The node keeps its memory, and its timers and messages wait until it resumes.
    Paused = 1,
    Down = 2,
}

/// A message that has been sent and has not yet arrived.
#[derive(Debug)]
pub struct InFlightMessage<'w, Message> {
    /// Sequence number of the send event.
    pub send_seq: u32,
    pub from: NodeId,
    pub to: NodeId,
    pub sent_at: Time,
    /// The time at which the message will arrive.
    pub due: Time,
    pub bytes: u32,
    pub message: &'w Message,
}

/// What a scenario can do to one message in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageFault {
    Drop,
    Delay(Duration),
    Duplicate,
}

// Implements `Hash` with a fixed tag per variant, which keeps trace hashes stable.
tagged!(MessageFault {
    0 Drop,
    1 Delay(payload),
    2 Duplicate,
});

/// The nodes of a simulation with their network, disks and clocks. Methods append the trace events
/// that they produce to `out`.
#[derive(Clone, Debug)]
pub struct World<M: Machine> {
    seed: u64,
    now: Time,
    queue: EventQueue<ScheduledEvent<M>>,
    nodes: Vec<NodeSlot<M>>,
    network: Network,
    trace: TraceWriter,
    next_request_id: u32,
    last_delivered_bytes: u32,
    /// The effects that are still to be executed. A machine appends them in order, and they are
    /// then reversed so that `pop` yields the next.
    effects: Vec<Effect<M>>,
    /// Empty effect buffers, pooled for reuse.
    buffer_pool: Vec<Vec<Effect<M>>>,
}

impl<M: Machine> World<M> {
    #[must_use]
    pub fn new(seed: u64, links: LinkProfile) -> Self {
        Self {
            seed,
            now: Time::ZERO,
            queue: EventQueue::default(),
            nodes: Vec::new(),
            network: Network::new(seed, links),
            trace: TraceWriter { next_seq: 0, hash: seed },
            next_request_id: 0,
            last_delivered_bytes: 0,
            effects: Vec::new(),
            buffer_pool: Vec::new(),
        }
    }

    /// Adds a stopped node. Its RNG is seeded from `stream_id` rather than its index, so adding
    /// other nodes does not change its random numbers.
    pub fn add_node(&mut self, stream_id: u64, config: M::Config, disk: DiskProfile) -> NodeId {
        let id = NodeId(self.nodes.len() as u32);
        self.network.add_node(stream_id);
        self.nodes.push(NodeSlot {
            durable: M::new_disk(&config),
            config,
            machine: None,
            power: PowerState::Down,
            started_at: Time::ZERO,
            earlier_uptime: Duration::ZERO,
            incarnation: 0,
            rng: Rng::derive(self.seed, stream_id),
            clock: Clock::default(),
            disk: Disk::new(disk),
            pending_writes: VecDeque::new(),
            unsynced: VecDeque::new(),
            write_seq: 0,
            completed_writes: 0,
            tear_on_crash: false,
            timers: Vec::new(),
            timer_seq: 0,
            pause_backlog: Vec::new(),
            cpu: None,
            slowdown_percent: NO_SLOWDOWN,
            last_write_error: None,
        });
        id
    }

    #[must_use]
    pub fn now(&self) -> Time {
        self.now
    }

    /// Sequence number of the next event.
    #[must_use]
    pub fn next_event_seq(&self) -> u32 {
        self.trace.next_seq
    }

    /// Running hash of all events so far.
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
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

    /// Only for letting a machine compute an expensive result ahead of time. The mutation is not
    /// traced, so it must not change the machine's behaviour.
    pub fn machine_mut(&mut self, node: NodeId) -> Option<&mut M> {
        self.nodes.get_mut(node.index())?.machine.as_mut()
    }

    /// The contents of the node's disk that would survive a crash.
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
    pub fn power(&self, node: NodeId) -> PowerState {
        self.nodes.get(node.index()).map_or(PowerState::Down, |slot| slot.power)
    }

    #[must_use]
    pub fn clock(&self, node: NodeId) -> Clock {
        self.nodes.get(node.index()).map_or_else(Clock::default, |slot| slot.clock)
    }

    /// The number of writes that a crash could lose now, which are the pending and unsynced ones.
    #[must_use]
    pub fn non_durable_writes(&self, node: NodeId) -> usize {
        let Some(slot) = self.nodes.get(node.index()) else { return 0 };
        let pending = slot.pending_writes.iter().filter(|pending| !pending.is_fence());
        pending.count() + slot.unsynced.len()
    }

    /// The durable state plus acknowledged but unsynced writes; `None` if there are no such writes.
    #[must_use]
    pub fn state_with_unsynced_writes(&self, node: NodeId) -> Option<M::Durable> {
        let slot = self.nodes.get(node.index()).filter(|slot| !slot.unsynced.is_empty())?;
        let mut durable = slot.durable.clone();
        for unsynced in &slot.unsynced {
            M::apply_write(&mut durable, unsynced.write.clone());
        }
        Some(durable)
    }

    /// See [`Disk::write_latency`].
    #[must_use]
    pub fn disk_write_latency(&self, node: NodeId) -> Duration {
        self.nodes.get(node.index()).map_or(Duration::ZERO, |slot| slot.disk.write_latency())
    }

    #[must_use]
    pub fn disk_peak_queue_len(&self, node: NodeId) -> Option<u32> {
        self.nodes.get(node.index()).map(|slot| slot.disk.peak_queue_len())
    }

    #[must_use]
    pub fn network(&self) -> &Network {
        &self.network
    }

    /// The messages on the network, in arbitrary order.
    pub fn in_flight(&self) -> impl Iterator<Item = InFlightMessage<'_, M::Message>> {
        self.queue.iter().filter_map(|Timed { due, item }| as_in_flight_message(due, item))
    }

    #[must_use]
    pub fn next_due(&self) -> Option<Time> {
        self.queue.next_due()
    }

    /// Advances time. Panics if that would skip a scheduled event.
    pub fn advance_to(&mut self, until: Time) {
        assert!(
            self.next_due().is_none_or(|due| due >= until),
            "cannot advance past a scheduled event"
        );
        self.now = self.now.max(until);
    }

    /// The size of the message of the latest `Delivered` event. A step delivers at most one.
    #[must_use]
    pub fn last_delivered_bytes(&self) -> u32 {
        self.last_delivered_bytes
    }

    /// Processes the next scheduled event; returns false if there is none.
    pub fn step(&mut self, out: &mut Vec<Event<M>>) -> bool {
        let Some(Timed { due, item: scheduled }) = self.queue.pop() else { return false };
        self.now = self.now.max(due);
        let slot = &mut self.nodes.as_mut_slice()[scheduled.node().index()];
        if slot.power == PowerState::Paused {
            self.defer_until_resume(scheduled, out);
            return true;
        }
        match scheduled {
            ScheduledEvent::Arrival { from, to, send_seq, bytes, message, admission, .. } => {
                let reason = if self.network.blocks(from, to) {
                    Some(LossReason::Partitioned)
                } else if slot.power == PowerState::Down {
                    Some(LossReason::ReceiverDown)
                } else if admission.has_deadline()
                    && admission.has_expired_after(slot.output_backlog(self.now, to, &self.network))
                {
                    Some(LossReason::Expired)
                } else {
                    None
                };
                if let Some(reason) = reason {
                    self.trace.write(out, self.now, to, send_seq, SimEventKind::Lost { reason });
                } else if slot.cpu.is_some() {
                    // CPU time is simulated for this node, so the message queues for processing.
                    let queued = QueuedMessage {
                        from,
                        send_seq,
                        bytes,
                        admission,
                        arrived_at: self.now,
                        message,
                    };
                    self.enqueue_message(to, queued, out);
                } else {
                    self.last_delivered_bytes = bytes;
                    let delivered = SimEventKind::Delivered { from };
                    let cause = self.trace.write(out, self.now, to, send_seq, delivered);
                    self.dispatch(to, cause, Input::Message { from, message }, out);
                }
            }
            ScheduledEvent::Timer { node, incarnation, timer, timer_seq, set_by_seq } => {
                // A cancelled or replaced timer stays queued, but its `timer_seq` is no longer in
                // `slot.timers`, so it is ignored.
                let index = slot.timers.iter().position(|active| active.timer_seq == timer_seq);
                if slot.incarnation == incarnation
                    && let Some(index) = index
                {
                    slot.timers.swap_remove(index);
                    let fired = SimEventKind::TimerFired(timer.clone());
                    let cause = self.trace.write(out, self.now, node, set_by_seq, fired);
                    self.dispatch(node, cause, Input::Timer(timer), out);
                }
            }
            ScheduledEvent::WriteDone { node, incarnation } => {
                if slot.incarnation == incarnation {
                    self.complete_write(node, out);
                }
            }
            ScheduledEvent::Synced { incarnation, write_seq, .. } => {
                if slot.incarnation == incarnation {
                    sync(slot, write_seq);
                }
            }
            ScheduledEvent::CpuDone { node, generation } => {
                self.finish_processing(node, generation, out);
            }
            ScheduledEvent::Request { node, id, request, cause } => {
                self.dispatch(node, cause, Input::Request { id, request: *request }, out);
            }
        }
        true
    }

    /// Boots a node if it is down.
    pub fn start(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        if self.power(node) != PowerState::Down {
            return;
        }
        let cause = self.record_fault(node, Fault::Started, out);
        let slot = &mut self.nodes[node.index()];
        slot.power = PowerState::Up;
        slot.started_at = self.now;
        slot.completed_writes = 0;
        slot.last_write_error = None;
        let now = slot.clock.monotonic(self.now);
        let mut ctx = Context::new(node, now, &mut slot.rng, &mut self.effects);
        ctx.wall = slot.clock.wall(self.now);
        ctx.true_time = self.now;
        ctx.restart_count = slot.incarnation;
        slot.machine = Some(M::boot(&slot.config, &slot.durable, &mut ctx));
        self.run_new_effects(node, cause, out);
    }

    #[must_use]
    pub fn disk(&self, node: NodeId) -> DiskProfile {
        self.nodes.get(node.index()).map_or_else(DiskProfile::default, |slot| slot.disk.profile)
    }

    /// The latest write error since boot.
    #[must_use]
    pub fn last_write_error(&self, node: NodeId) -> Option<WriteError> {
        self.nodes.get(node.index())?.last_write_error
    }

    /// Submits a request from outside the network. A running node handles it at once, unless it has
    /// just resumed and earlier requests are still queued. A paused node handles it after resuming,
    /// and a node that is down never replies.
    pub fn request(
        &mut self,
        node: NodeId,
        request: M::Request,
        out: &mut Vec<Event<M>>,
    ) -> RequestId {
        let id = RequestId(self.next_request_id);
        self.next_request_id += 1;
        let kind = SimEventKind::Requested { id, request: Box::new(request.clone()) };
        let cause = self.trace.write(out, self.now, node, NO_CAUSE, kind);
        match self.power(node) {
            PowerState::Up | PowerState::Paused if self.has_queued_request(node) => {
                let scheduled =
                    ScheduledEvent::Request { node, id, request: Box::new(request), cause };
                self.queue.push(self.now, scheduled);
            }
            PowerState::Up => self.dispatch(node, cause, Input::Request { id, request }, out),
            PowerState::Paused => {
                let scheduled =
                    ScheduledEvent::Request { node, id, request: Box::new(request), cause };
                self.nodes[node.index()].pause_backlog.push(scheduled);
            }
            PowerState::Down => {}
        }
        id
    }

    /// The ID that the next call of [`Self::request`] returns. Each call advances it by one.
    #[must_use]
    pub fn next_request_id(&self) -> RequestId {
        RequestId(self.next_request_id)
    }

    /// Whether a node has just resumed with buffered requests, which a new one must not overtake.
    fn has_queued_request(&self, node: NodeId) -> bool {
        let is_request = |scheduled: &ScheduledEvent<M>| {
            matches!(scheduled, ScheduledEvent::Request { .. }) && scheduled.node() == node
        };
        self.next_due() == Some(self.now) && self.queue.iter().any(|queued| is_request(queued.item))
    }

    /// Records a trace event that no machine emitted.
    pub fn record_event(&mut self, node: NodeId, event: M::TraceEvent, out: &mut Vec<Event<M>>) {
        self.trace.write(out, self.now, node, NO_CAUSE, SimEventKind::Traced(event));
    }

    /// Runs one step of the node's machine, if it has one, and executes the effects.
    #[inline]
    fn dispatch(&mut self, node: NodeId, cause: u32, input: Input<M>, out: &mut Vec<Event<M>>) {
        let slot = &mut self.nodes.as_mut_slice()[node.index()];
        if let Some(machine) = &mut slot.machine {
            let now = slot.clock.monotonic(self.now);
            let mut ctx = Context::new(node, now, &mut slot.rng, &mut self.effects);
            ctx.wall = slot.clock.wall(self.now);
            ctx.true_time = self.now;
            ctx.completed_writes = slot.completed_writes;
            ctx.entry_cost = slot.cpu.as_ref().map_or(Duration::ZERO, |cpu| cpu.per_entry);
            ctx.message_cost = slot.cpu.as_ref().map_or(Duration::ZERO, |cpu| cpu.per_message);
            machine.step(input, &mut ctx);
            if !self.effects.is_empty() {
                self.run_new_effects(node, cause, out);
            }
        }
    }

    /// Replaces any equal timer. `set_by_seq` is the trace event that becomes its firing's cause.
    fn set_timer(&mut self, node: NodeId, timer: M::Timer, due: Time, set_by_seq: u32) {
        let slot = &mut self.nodes[node.index()];
        slot.timer_seq = slot.timer_seq.wrapping_add(1);
        let timer_seq = slot.timer_seq;
        match slot.timers.iter_mut().find(|active| active.timer == timer) {
            Some(active) => active.timer_seq = timer_seq,
            None => slot.timers.push(ActiveTimer { timer: timer.clone(), timer_seq }),
        }
        let incarnation = slot.incarnation;
        self.queue
            .push(due, ScheduledEvent::Timer { node, incarnation, timer, timer_seq, set_by_seq });
    }

    /// Executes newly emitted effects in order.
    fn run_new_effects(&mut self, node: NodeId, cause: u32, out: &mut Vec<Event<M>>) {
        if self.effects.len() > 1 {
            self.effects.reverse();
        }
        self.execute_effects(node, cause, out);
    }

    /// Executes `effects`, which is in reverse order, until a write or fence defers the rest.
    fn execute_effects(&mut self, node: NodeId, cause: u32, out: &mut Vec<Event<M>>) {
        while let Some(effect) = self.effects.pop() {
            match effect {
                Effect::Send { to, message, admission } => {
                    self.send(node, to, message, admission, cause, out);
                }
                Effect::SetTimer { timer, after } => {
                    // `after` is on the node's drifting clock; convert it to true time.
                    let due = self.now + self.nodes[node.index()].clock.true_duration(after);
                    self.set_timer(node, timer, due, cause);
                }
                Effect::ReadDisk { timer, bytes } => {
                    // A read only costs time; `timer` tells the machine that it has finished.
                    let slot = &mut self.nodes[node.index()];
                    let due = slot.disk.read(self.now, bytes, slot.slowdown_percent, &mut slot.rng);
                    self.set_timer(node, timer, due, cause);
                }
                Effect::CancelTimer(timer) => {
                    self.nodes[node.index()].timers.retain(|active| active.timer != timer);
                }
                Effect::Notify(timer) => {
                    self.execute_effects(node, cause, out);
                    return self.dispatch(node, cause, Input::Timer(timer), out);
                }
                Effect::Persist(write) => return self.begin_write(node, write, cause),
                Effect::Fence => {
                    if !self.nodes[node.index()].pending_writes.is_empty() {
                        return self.begin_fence(node, cause);
                    }
                }
                Effect::Reply { id, reply } => {
                    let replied = SimEventKind::Replied { id, reply };
                    self.trace.write(out, self.now, node, cause, replied);
                }
                Effect::Trace(event) => {
                    self.trace.write(out, self.now, node, cause, SimEventKind::Traced(event));
                }
                Effect::Halt => {
                    self.effects.clear();
                    return self.halt(node, cause, out);
                }
            }
        }
    }

    /// Traces a send, and then schedules the message's arrival or traces its loss.
    #[inline(always)]
    fn send(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: M::Message,
        admission: Admission,
        cause: u32,
        out: &mut Vec<Event<M>>,
    ) {
        let now = self.now;
        let size = M::message_bytes(&message);
        let bytes = size.min(u64::from(u32::MAX)) as u32;
        let outgoing = Outgoing { to, bytes, message: &message };
        let send_seq = self.trace.write_sent(out, now, from, cause, &outgoing);
        let receiver_exists = to.index() < self.nodes.len();
        if admission.has_deadline()
            && receiver_exists
            && admission.has_expired_after(self.network.send_backlog(now, from, to))
        {
            let lost = SimEventKind::Lost { reason: LossReason::Expired };
            self.trace.write(out, now, to, send_seq, lost);
            return;
        }
        let outcome = if receiver_exists {
            self.network.transmit(now, from, to, size)
        } else {
            // A machine may address a node that has not been added. Its message is simply lost.
            LinkOutcome::Lost
        };
        let arrival =
            ScheduledEvent::Arrival { from, to, send_seq, sent_at: now, bytes, admission, message };
        match outcome {
            LinkOutcome::Arrives(due) => self.queue.push(due, arrival),
            LinkOutcome::Duplicated { original_at, duplicate_at } => {
                self.queue.push(original_at, arrival.clone());
                self.queue.push(duplicate_at, arrival);
            }
            LinkOutcome::Lost => {
                let reason = LossReason::Random;
                self.trace.write(out, now, to, send_seq, SimEventKind::Lost { reason });
            }
            LinkOutcome::Partitioned => {
                let reason = LossReason::Partitioned;
                self.trace.write(out, now, to, send_seq, SimEventKind::Lost { reason });
            }
        }
    }
}

fn as_in_flight_message<M: Machine>(
    due: Time,
    scheduled: &ScheduledEvent<M>,
) -> Option<InFlightMessage<'_, M::Message>> {
    match scheduled {
        ScheduledEvent::Arrival { from, to, send_seq, sent_at, bytes, message, .. } => {
            Some(InFlightMessage {
                send_seq: *send_seq,
                from: *from,
                to: *to,
                sent_at: *sent_at,
                due,
                bytes: *bytes,
                message,
            })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
