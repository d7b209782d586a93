//! Fault injection for nodes, disks, clocks and links. See the [crate's terms](crate#terms).
//!
//! The runtime calls these methods for statements such as `crash n1`. Each changes the simulated
//! environment and appends a trace event to `out`. No machine is told: a peer notices a crash, for
//! example, only because replies stop coming.

use super::slot::ScheduledEvent;
use super::{PowerState, World};
use crate::disk::DiskProfile;
use crate::network::{LinkRule, NetworkPartition};
use crate::trace::{Event, Fault, LossReason, NO_CAUSE, SimEventKind, Unhashed};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::Machine;

/// A paused node drops further messages while this many events wait for it.
pub(super) const MAX_PAUSE_BACKLOG: usize = 32_768;

impl<M: Machine> World<M> {
    /// Crashes a node, losing writes that are not durable.
    pub fn crash(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        if self.power(node) == PowerState::Down {
            return;
        }
        let cause = self.record_fault(node, Fault::Crashed, out);
        self.power_off(node, cause, out);
    }

    /// Powers off a node that emitted `Effect::Halt`.
    #[cold]
    pub(super) fn halt(&mut self, node: NodeId, cause: u32, out: &mut Vec<Event<M>>) {
        let cause =
            self.trace.write(out, self.now, node, cause, SimEventKind::Fault(Fault::Halted));
        self.power_off(node, cause, out);
    }

    /// Destroys the node's memory, its timers and every write that is not durable.
    fn power_off(&mut self, node: NodeId, cause: u32, out: &mut Vec<Event<M>>) {
        let now = self.now;
        let slot = &mut self.nodes[node.index()];
        slot.earlier_uptime = slot.uptime(now);
        slot.power = PowerState::Down;
        slot.machine = None;
        slot.incarnation += 1;
        slot.timers.clear();
        slot.disk.power_off(now);
        // The backlog holds the events that became due while the node was paused. All are dropped,
        // and the messages among them are traced as lost.
        let backlog = core::mem::take(&mut slot.pause_backlog);
        // The disk has acknowledged these writes, but they are not yet durable.
        let unsynced = core::mem::take(&mut slot.unsynced);
        let pending_io = core::mem::take(&mut slot.pending_writes);
        let tear_on_crash = core::mem::take(&mut slot.tear_on_crash);
        if !unsynced.is_empty() {
            let writes = unsynced.len() as u32;
            let fault = Fault::UnsyncedWritesLost { writes };
            self.trace.write(out, now, node, cause, SimEventKind::Fault(fault));
        }
        if tear_on_crash {
            let acknowledged = unsynced.into_iter().map(|unsynced| unsynced.write);
            // Writes destined to fail leave nothing on disk. An entry without a `write` is a fence,
            // which only waits for earlier writes.
            let in_flight = pending_io.into_iter().filter(|pending| pending.error.is_none());
            let writes = acknowledged.chain(in_flight.filter_map(|pending| pending.write));
            self.tear_writes(node, cause, writes, out);
        }
        self.clear_cpu_queue(node, out);
        for pending in backlog {
            if let ScheduledEvent::Arrival { send_seq, .. } = pending {
                let lost = SimEventKind::Lost { reason: LossReason::ReceiverDown };
                self.trace.write(out, now, node, send_seq, lost);
            }
        }
    }

    /// Loses, applies or tears each write, independently and with equal probability. A torn write
    /// of which nothing survives counts as lost.
    #[cold]
    pub(super) fn tear_writes(
        &mut self,
        node: NodeId,
        cause: u32,
        writes: impl Iterator<Item = M::Write>,
        out: &mut Vec<Event<M>>,
    ) {
        let slot = &mut self.nodes[node.index()];
        let (mut lost, mut applied, mut torn) = (0, 0, 0);
        for write in writes {
            match slot.rng.below(3) {
                0 => lost += 1,
                1 => {
                    applied += 1;
                    M::apply_write(&mut slot.durable, write);
                }
                _ => match M::tear_write(write, &mut slot.rng) {
                    None => lost += 1,
                    Some(partial_write) => {
                        torn += 1;
                        M::apply_write(&mut slot.durable, partial_write);
                    }
                },
            }
        }
        if lost + applied + torn > 0 {
            let fault = Fault::WritesTorn { lost, applied, torn };
            self.trace.write(out, self.now, node, cause, SimEventKind::Fault(fault));
        }
    }

    /// Freezes a running node, as a long garbage collection would. Its clocks keep running.
    pub fn pause(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        if self.power(node) == PowerState::Up {
            self.record_fault(node, Fault::Paused, out);
            self.nodes[node.index()].power = PowerState::Paused;
            self.suspend_cpu(node);
        }
    }

    /// Adds an event to the backlog of its paused node. Like a full socket buffer, a full backlog
    /// drops new messages. Other events are always kept, because nothing would retransmit them.
    #[cold]
    pub(super) fn defer_until_resume(
        &mut self,
        scheduled: ScheduledEvent<M>,
        out: &mut Vec<Event<M>>,
    ) {
        let backlog = &mut self.nodes[scheduled.node().index()].pause_backlog;
        if backlog.len() >= MAX_PAUSE_BACKLOG
            && let ScheduledEvent::Arrival { to, send_seq, .. } = scheduled
        {
            let lost = SimEventKind::Lost { reason: LossReason::BufferFull };
            self.trace.write(out, self.now, to, send_seq, lost);
        } else {
            backlog.push(scheduled);
        }
    }

    /// Resumes a paused node and schedules its backlog, in the original order.
    pub fn resume(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        if self.power(node) == PowerState::Paused {
            self.record_fault(node, Fault::Resumed, out);
            let slot = &mut self.nodes[node.index()];
            slot.power = PowerState::Up;
            for pending in slot.pause_backlog.drain(..) {
                self.queue.push(self.now, pending);
            }
            self.run_cpu(node);
        }
    }

    /// Erases a node's disk, crashing the node first if it is running.
    pub fn wipe(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        if node.index() < self.nodes.len() {
            self.crash(node, out);
            self.record_fault(node, Fault::Wiped, out);
            let slot = &mut self.nodes[node.index()];
            slot.durable = M::wiped_disk(&slot.config);
        }
    }

    /// Corrupts a random part of the node's disk, if it holds anything to corrupt.
    pub fn corrupt(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        let Some(slot) = self.nodes.get_mut(node.index()) else { return };
        if M::corrupt(&mut slot.durable, &mut slot.rng) {
            self.record_fault(node, Fault::Corrupted, out);
        }
    }

    /// At the node's next crash, each write that is not yet durable may be lost, applied or torn.
    pub fn enable_torn_writes(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        let Some(slot) = self.nodes.get_mut(node.index()) else { return };
        slot.tear_on_crash = true;
        self.record_fault(node, Fault::TornWritesEnabled, out);
    }

    /// Makes the node's wall clock jump by `offset_micros`.
    pub fn skew_clock(&mut self, node: NodeId, offset_micros: i64, out: &mut Vec<Event<M>>) {
        let Some(slot) = self.nodes.get_mut(node.index()) else { return };
        slot.clock.jump(offset_micros);
        self.record_fault(node, Fault::ClockSkewed { offset_micros }, out);
    }

    /// Initializes a new node's clock without recording an event.
    pub fn preset_clock(&mut self, node: NodeId, offset_micros: i64, drift_ppm: Option<i32>) {
        if let Some(slot) = self.nodes.get_mut(node.index()) {
            slot.clock.jump(offset_micros);
            if let Some(drift) = drift_ppm {
                slot.clock.set_drift(drift, self.now);
            }
        }
    }

    /// Sets the clock drift in ppm.
    pub fn set_clock_drift(&mut self, node: NodeId, drift_ppm: i32, out: &mut Vec<Event<M>>) {
        let Some(slot) = self.nodes.get_mut(node.index()) else { return };
        slot.clock.set_drift(drift_ppm, self.now);
        self.record_fault(node, Fault::ClockDrift { drift_ppm }, out);
    }

    /// Replaces the disk's settings. Work that is already queued keeps its timing.
    pub fn set_disk(&mut self, node: NodeId, profile: DiskProfile, out: &mut Vec<Event<M>>) {
        let Some(slot) = self.nodes.get_mut(node.index()) else { return };
        // `before` and `after` are severity scores (higher is worse), which tell readers of the
        // trace whether the disk degraded. `Unhashed` keeps them out of the trace hash.
        let [before, after] = [slot.disk.profile, profile].map(|profile| {
            let delay =
                profile.access_latency.median().0.saturating_add(profile.sync_latency.median().0);
            Unhashed::severity(delay, profile.bandwidth, profile.failure_ppm)
        });
        slot.disk.profile = profile;
        self.record_fault(node, Fault::DiskChanged { before, after }, out);
    }

    pub fn partition(&mut self, partition: NetworkPartition, out: &mut Vec<Event<M>>) {
        self.network.merge_repeated_partitions(self.now);
        let partition_index = self.network.add_partition(partition);
        self.record_fault(NodeId::WORLD, Fault::Partitioned { partition_index }, out);
    }

    /// Records the names by which the scenario specified each side of the latest partition, so that
    /// it also covers matching nodes added later.
    pub fn name_last_partition_sides(&mut self, left: &[String], right: &[String]) {
        self.network.name_last_partition_sides(left, right);
    }

    /// Like `name_last_partition_sides`, for the senders and receivers of the latest link rule.
    pub fn name_last_rule_sides(&mut self, from: &[String], to: &[String]) {
        self.network.name_last_rule_sides(from, to);
    }

    /// Adds a new node to the partitions and rules that name it.
    pub fn apply_faults_to_new_node(&mut self, node: NodeId, has_name: impl Fn(&str) -> bool) {
        self.network.apply_faults_to_new_node(node, has_name);
    }

    /// Removes all partitions.
    pub fn heal_partitions(&mut self, out: &mut Vec<Event<M>>) {
        self.network.heal_partitions();
        self.record_fault(NodeId::WORLD, Fault::Healed, out);
    }

    /// Changes the settings of the links that `rule` selects.
    pub fn add_rule(&mut self, rule: LinkRule, out: &mut Vec<Event<M>>) {
        self.network.compact_rules(self.now);
        let index = Unhashed(self.network.add_rule(rule));
        self.record_fault(NodeId::WORLD, Fault::LinkRuleAdded { rule_index: index }, out);
    }

    /// Traces a fault and returns the event's sequence number. Network faults belong to no node and
    /// use `NodeId::WORLD`.
    pub(super) fn record_fault(
        &mut self,
        node: NodeId,
        fault: Fault,
        out: &mut Vec<Event<M>>,
    ) -> u32 {
        self.trace.write(out, self.now, node, NO_CAUSE, SimEventKind::Fault(fault))
    }
}
