//! The CPU model: a single-server FIFO queue for each node that has a processing cost. See the
//! [crate's terms](crate#terms).
//!
//! By default a node handles a message in no time, so it can never be overloaded. With a cost, the
//! messages that arrive queue up, and each is delivered to the machine when its service time ends.
//! For example, if a message costs 10 ms and three arrive together, they are delivered after 10, 20
//! and 30 ms.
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
use shardlab_base::machine::{Input, Machine};
use shardlab_base::time::MAX_COMPUTED_MICROS;
use shardlab_base::{Duration, NodeId, Time};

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
struct QueuedMessage<M: Machine> {
    from: NodeId,
    /// Sequence number of the send event.
    send_seq: u32,
    bytes: u32,
    message: M::Message,
}

/// A period in which the CPU works on one message. A pause cuts it short.
#[derive(Clone, Copy, Debug)]
struct ServiceInterval {
    start: Time,
    end: Time,
}

/// The messages that wait for a node's CPU. The one at the front is in service.
#[derive(Clone, Debug)]
pub(super) struct CpuQueue<M: Machine> {
    pub(super) per_message: Duration,
    pub(super) per_entry: Duration,
    queue: VecDeque<QueuedMessage<M>>,
    /// `None` while the CPU is idle or the node is paused.
    in_service: Option<ServiceInterval>,
    /// Service time left when the node was paused.
    remaining: Duration,
    /// Incremented when a service interval ends. A `CpuDone` event of an older generation belongs
    /// to an interrupted interval and is ignored.
    generation: u32,
    busy_time: Duration,
    peak_queue_len: u32,
    last_processed: Option<ProcessedMessage<M::Message>>,
    /// `busy_time` when the front message entered service.
    busy_at_start: Duration,
}

impl<M: Machine> CpuQueue<M> {
    fn new() -> Self {
        Self {
            per_message: Duration::ZERO,
            per_entry: Duration::ZERO,
            queue: VecDeque::new(),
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
        let queue_len = cpu.queue.len() as u32;
        let elapsed =
            cpu.in_service.map_or(Duration::ZERO, |service| self.now.since(service.start));
        Some(CpuLoad {
            queue_len,
            peak_queue_len: cpu.peak_queue_len,
            busy_time: cpu.busy_time + elapsed,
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
        from: NodeId,
        send_seq: u32,
        bytes: u32,
        message: M::Message,
    ) {
        let Some(cpu) = &mut self.nodes[to.index()].cpu else { return };
        cpu.queue.push_back(QueuedMessage { from, send_seq, bytes, message });
        cpu.peak_queue_len = cpu.peak_queue_len.max(cpu.queue.len() as u32);
        if cpu.in_service.is_none() {
            self.start_processing(to, /* remaining */ None);
        }
    }

    /// Starts serving the front message, or resumes it if `remaining` is given.
    fn start_processing(&mut self, node: NodeId, remaining: Option<Duration>) {
        let slot = &mut self.nodes[node.index()];
        let Some(cpu) = &mut slot.cpu else { return };
        let Some(first) = cpu.queue.front() else { return };
        let end = self.now
            + remaining.unwrap_or_else(|| cpu.cost(&first.message).scaled(slot.slowdown_percent));
        cpu.in_service = Some(ServiceInterval { start: self.now, end });
        if remaining.is_none() {
            cpu.busy_at_start = cpu.busy_time;
        }
        let generation = cpu.generation;
        self.queue.push(end, ScheduledEvent::CpuDone { node, generation });
    }

    /// Delivers the front message and starts on the next.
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
        let Some(QueuedMessage { from, send_seq, bytes, message }) = cpu.queue.pop_front() else {
            return;
        };
        let service_time = Duration(cpu.busy_time.0 - cpu.busy_at_start.0);
        cpu.last_processed = Some(ProcessedMessage { message: message.clone(), service_time });
        self.last_delivered_bytes = bytes;
        let cause = self.trace.write(out, now, node, send_seq, SimEventKind::Delivered { from });
        self.dispatch(node, cause, Input::Message { from, message }, out);
        // The step may have halted the node.
        if self.power(node) == PowerState::Up {
            self.start_processing(node, /* remaining */ None);
        }
    }

    pub(super) fn suspend_cpu(&mut self, node: NodeId) {
        let now = self.now;
        if let Some(cpu) = &mut self.nodes[node.index()].cpu {
            cpu.stop(now);
        }
    }

    pub(super) fn resume_cpu(&mut self, node: NodeId) {
        let remaining = self.nodes[node.index()].cpu.as_ref().map(|cpu| cpu.remaining);
        self.start_processing(node, remaining);
    }

    /// Drops the queued messages of a node that has crashed, and traces them as lost.
    pub(super) fn clear_cpu_queue(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        let now = self.now;
        let Some(cpu) = &mut self.nodes[node.index()].cpu else { return };
        cpu.stop(now);
        for queued in core::mem::take(&mut cpu.queue) {
            let lost = SimEventKind::Lost { reason: LossReason::ReceiverDown };
            self.trace.write(out, now, node, queued.send_seq, lost);
        }
    }
}
