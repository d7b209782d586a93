//! The CPU model: a single-server queue for each node that has a processing cost. See the
//! [crate's terms](crate#terms).
//!
//! By default a node handles a message in no time, so it can never be overloaded. With a cost, the
//! messages that arrive queue up, and each is delivered to the machine when its service time ends.
//! For example, if a message costs 10 ms and three arrive together, they are delivered after 10, 20
//! and 30 ms.
//!
//! A short queue is served in the order of arrival. Once new work has had to wait for longer than
//! `OVERLOAD_WAIT`, the node counts as overloaded, and all other messages go first. A message whose
//! deadline has passed is dropped at no cost. [`Admission`] explains both rules.
//!
//! Timers, disk completions and requests bypass the queue, so load delays a node's replies but not
//! its heartbeats. A pause suspends the queue, and a crash drops it. A node's slowdown scales its
//! CPU and disk times, but not its links.

use super::slot::ScheduledEvent;
use super::{PowerState, World};
use crate::NO_SLOWDOWN;
use crate::trace::{Event, Fault, LossReason, SimEventKind, Unhashed};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::machine::{Admission, Input, Machine};
use shardlab_base::time::MAX_COMPUTED_MICROS;
use shardlab_base::{Duration, NodeId, Time};

/// New work that has waited for longer than this shows a standing queue, and not just a few
/// arrivals in a row. The value is below every default timeout.
const OVERLOAD_WAIT: Duration = Duration::millis(20);

/// Overrides for a node's costs; `None` keeps the current value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeCostChange {
    /// Service time per message.
    pub per_message: Option<Duration>,
    /// Additional service time per item that a message carries, such as a Raft log entry.
    pub per_entry: Option<Duration>,
    /// Total egress in bytes per second; 0 is unlimited.
    pub nic_rate: Option<u64>,
    /// CPU and disk time multiplier in percent.
    pub slowdown_percent: Option<u32>,
}

/// The measured load and the configured costs of a node's CPU.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CpuLoad {
    /// Queue length, including the message in service.
    pub queue_len: u32,
    pub peak_queue_len: u32,
    /// Cumulative over the run.
    pub busy_time: Duration,
    /// The part of the run for which the node was not down.
    pub uptime: Duration,
    /// Service time per message.
    pub per_message: Duration,
    /// Additional service time per item in a message.
    pub per_entry: Duration,
}

/// A message that a CPU has finished processing.
#[derive(Clone, Debug)]
pub struct ProcessedMessage<Message> {
    pub message: Message,
    /// The CPU time that it took, which excludes its wait in the queue and any pause.
    pub service_time: Duration,
}

#[derive(Clone, Debug)]
pub(super) struct QueuedMessage<M: Machine> {
    pub(super) from: NodeId,
    /// Sequence number of the send event.
    pub(super) send_seq: u32,
    pub(super) bytes: u32,
    pub(super) admission: Admission,
    pub(super) arrived_at: Time,
    pub(super) message: M::Message,
}

/// A waiting message, numbered in the order of arrival.
#[derive(Clone, Debug)]
struct Waiting<M: Machine> {
    number: u64,
    queued: QueuedMessage<M>,
}

/// A period in which the CPU works on one message. A pause cuts it short.
#[derive(Clone, Copy, Debug)]
struct ServiceInterval {
    start: Time,
    end: Time,
}

/// The messages that use a node's CPU or wait for it.
#[derive(Clone, Debug)]
pub(super) struct CpuQueue<M: Machine> {
    pub(super) per_message: Duration,
    pub(super) per_entry: Duration,
    /// The message in service.
    current: Option<QueuedMessage<M>>,
    new_work: VecDeque<Waiting<M>>,
    /// The other waiting messages, which belong to work that has begun.
    ongoing_work: VecDeque<Waiting<M>>,
    arrival_count: u64,
    /// `None` while the CPU is idle or the node is paused.
    in_service: Option<ServiceInterval>,
    /// The service time that the current message had left when the CPU last started or stopped.
    remaining: Duration,
    /// Incremented when a service interval ends. A `CpuDone` event of an older generation belongs
    /// to an interrupted interval and is ignored.
    generation: u32,
    busy_time: Duration,
    peak_queue_len: u32,
    last_processed: Option<ProcessedMessage<M::Message>>,
    /// `busy_time` when the current message entered service.
    busy_at_start: Duration,
}

impl<M: Machine> CpuQueue<M> {
    fn new() -> Self {
        Self {
            per_message: Duration::ZERO,
            per_entry: Duration::ZERO,
            current: None,
            new_work: VecDeque::new(),
            ongoing_work: VecDeque::new(),
            arrival_count: 0,
            in_service: None,
            remaining: Duration::ZERO,
            generation: 0,
            busy_time: Duration::ZERO,
            peak_queue_len: 0,
            last_processed: None,
            busy_at_start: Duration::ZERO,
        }
    }

    fn cost(&self, message: &M::Message) -> Duration {
        let entries = u128::from(M::message_entries(message));
        let total = u128::from(self.per_message.0) + u128::from(self.per_entry.0) * entries;
        Duration(total.min(MAX_COMPUTED_MICROS) as u64)
    }

    fn len(&self) -> u32 {
        (usize::from(self.current.is_some()) + self.new_work.len() + self.ongoing_work.len()) as u32
    }

    /// Removes the waiting message whose turn it is.
    fn pop_next(&mut self, now: Time) -> Option<QueuedMessage<M>> {
        let is_turn_of_new_work = match (self.new_work.front(), self.ongoing_work.front()) {
            (Some(new), Some(ongoing)) => {
                new.number < ongoing.number && now.since(new.queued.arrived_at) <= OVERLOAD_WAIT
            }
            (new, _) => new.is_some(),
        };
        let queue = if is_turn_of_new_work { &mut self.new_work } else { &mut self.ongoing_work };
        queue.pop_front().map(|waiting| waiting.queued)
    }

    /// Ends the current service interval.
    fn stop(&mut self, now: Time) {
        if let Some(ServiceInterval { start, end }) = self.in_service.take() {
            self.busy_time = self.busy_time + now.since(start);
            self.remaining = end.since(now);
            self.generation = self.generation.wrapping_add(1);
        }
    }
}

impl<M: Machine> World<M> {
    /// `None` if the node has no CPU cost.
    #[must_use]
    pub fn cpu_load(&self, node: NodeId) -> Option<CpuLoad> {
        let cpu = self.nodes.get(node.index())?.cpu.as_deref()?;
        let queue_len = cpu.len();
        let elapsed =
            cpu.in_service.map_or(Duration::ZERO, |service| self.now.since(service.start));
        Some(CpuLoad {
            queue_len,
            peak_queue_len: cpu.peak_queue_len,
            busy_time: cpu.busy_time + elapsed,
            uptime: self.nodes[node.index()].uptime(self.now),
            per_message: cpu.per_message,
            per_entry: cpu.per_entry,
        })
    }

    /// The message that the node's CPU finished most recently.
    #[must_use]
    pub fn last_processed_message(&self, node: NodeId) -> Option<&ProcessedMessage<M::Message>> {
        self.nodes.get(node.index())?.cpu.as_deref()?.last_processed.as_ref()
    }

    /// CPU and disk time multiplier in percent.
    #[must_use]
    pub fn slowdown_percent(&self, node: NodeId) -> u32 {
        self.nodes.get(node.index()).map_or(NO_SLOWDOWN, |slot| slot.slowdown_percent)
    }

    /// Changes a node's costs from its next message on.
    pub fn set_costs(&mut self, node: NodeId, change: NodeCostChange, out: &mut Vec<Event<M>>) {
        if node.index() < self.nodes.len() {
            let before = self.severity(node);
            self.preset_costs(node, change);
            let after = self.severity(node);
            self.record_fault(node, Fault::NodeCostChanged { before, after }, out);
        }
    }

    /// Scores how slow the node is (higher is worse), so that the timeline can show a cost change
    /// as a fault or a recovery.
    fn severity(&self, node: NodeId) -> Unhashed {
        // Added to the cost of a one-entry message, so that a slowdown counts even if the node has
        // no CPU cost.
        const BASE_COST: Duration = Duration::micros(100);
        let slot = &self.nodes[node.index()];
        let cost =
            slot.cpu.as_deref().map_or(Duration::ZERO, |cpu| cpu.per_message + cpu.per_entry);
        let delay = (cost + BASE_COST).scaled(slot.slowdown_percent);
        Unhashed::severity(delay.0, self.network.nic_rate(node), /* fault_ppm */ 0)
    }

    /// Like `set_costs`, but records no event; for initial configuration.
    pub fn preset_costs(&mut self, node: NodeId, change: NodeCostChange) {
        if let Some(rate) = change.nic_rate {
            self.network.set_nic_rate(node, rate);
        }
        let slot = &mut self.nodes[node.index()];
        slot.slowdown_percent = change.slowdown_percent.unwrap_or(slot.slowdown_percent);
        if change.per_message.is_some() || change.per_entry.is_some() {
            let cpu = slot.cpu.get_or_insert_with(|| Box::new(CpuQueue::new()));
            cpu.per_message = change.per_message.unwrap_or(cpu.per_message);
            cpu.per_entry = change.per_entry.unwrap_or(cpu.per_entry);
        }
    }

    pub(super) fn enqueue_message(
        &mut self,
        to: NodeId,
        queued: QueuedMessage<M>,
        out: &mut Vec<Event<M>>,
    ) {
        let Some(cpu) = &mut self.nodes[to.index()].cpu else { return };
        cpu.arrival_count += 1;
        let queue =
            if queued.admission.is_new_work { &mut cpu.new_work } else { &mut cpu.ongoing_work };
        queue.push_back(Waiting { number: cpu.arrival_count, queued });
        cpu.peak_queue_len = cpu.peak_queue_len.max(cpu.len());
        if cpu.current.is_none() {
            self.start_next(to, out);
        }
    }

    /// Starts serving the next message that has not expired, if there is one.
    fn start_next(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        let (now, slot) = (self.now, &mut self.nodes[node.index()]);
        let Some(cpu) = &mut slot.cpu else { return };
        while let Some(next) = cpu.pop_next(now) {
            if next.admission.has_expired_after(now.since(next.arrived_at)) {
                let lost = SimEventKind::Lost { reason: LossReason::Expired };
                self.trace.write(out, now, node, next.send_seq, lost);
                continue;
            }
            cpu.remaining = cpu.cost(&next.message).scaled(slot.slowdown_percent);
            cpu.busy_at_start = cpu.busy_time;
            cpu.current = Some(next);
            return self.run_cpu(node);
        }
    }

    /// Works on the current message for its remaining time, at its start or after a pause.
    pub(super) fn run_cpu(&mut self, node: NodeId) {
        let Some(cpu) = &mut self.nodes[node.index()].cpu else { return };
        if cpu.current.is_some() {
            let (end, generation) = (self.now + cpu.remaining, cpu.generation);
            cpu.in_service = Some(ServiceInterval { start: self.now, end });
            self.queue.push(end, ScheduledEvent::CpuDone { node, generation });
        }
    }

    /// Delivers the current message and starts on the next.
    pub(super) fn finish_processing(
        &mut self,
        node: NodeId,
        generation: u32,
        out: &mut Vec<Event<M>>,
    ) {
        let now = self.now;
        let Some(cpu) = &mut self.nodes[node.index()].cpu else { return };
        if cpu.generation != generation || cpu.in_service.is_none() {
            return;
        }
        cpu.stop(now);
        let Some(QueuedMessage { from, send_seq, bytes, message, .. }) = cpu.current.take() else {
            return;
        };
        let service_time = Duration(cpu.busy_time.0 - cpu.busy_at_start.0);
        cpu.last_processed = Some(ProcessedMessage { message: message.clone(), service_time });
        self.last_delivered_bytes = bytes;
        let cause = self.trace.write(out, now, node, send_seq, SimEventKind::Delivered { from });
        self.dispatch(node, cause, Input::Message { from, message }, out);
        // The step may have halted the node.
        if self.power(node) == PowerState::Up {
            self.start_next(node, out);
        }
    }

    pub(super) fn suspend_cpu(&mut self, node: NodeId) {
        let now = self.now;
        if let Some(cpu) = &mut self.nodes[node.index()].cpu {
            cpu.stop(now);
        }
    }

    /// Drops the queued messages of a node that has crashed, and traces them as lost.
    pub(super) fn clear_cpu_queue(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        let now = self.now;
        let Some(cpu) = &mut self.nodes[node.index()].cpu else { return };
        cpu.stop(now);
        let waiting = cpu.ongoing_work.drain(..).chain(cpu.new_work.drain(..));
        for queued in cpu.current.take().into_iter().chain(waiting.map(|waiting| waiting.queued)) {
            let lost = SimEventKind::Lost { reason: LossReason::ReceiverDown };
            self.trace.write(out, now, node, queued.send_seq, lost);
        }
    }
}
