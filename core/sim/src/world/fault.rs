//! Fault injection for nodes, disks, clocks and links.

use super::slot::Pending;
use super::{Power, World};
use crate::disk::DiskProfile;
use crate::network::{Cut, Rule};
use crate::trace::{Aside, Event, Fault, Kind, Loss, NO_CAUSE};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::Machine;

impl<M: Machine> World<M> {
    /// Crashes a node, losing writes that are not durable.
    pub fn crash(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        if self.power(node) == Power::Down {
            return;
        }
        let cause = self.fault(node, Fault::Crashed, out);
        self.power_off(node, cause, out);
    }

    /// Turns a node off because its own process stops.
    #[cold]
    pub(super) fn halt(&mut self, node: NodeId, cause: u32, out: &mut Vec<Event<M>>) {
        let cause = self.trace.write(out, self.now, node, cause, Kind::Fault(Fault::Halted));
        self.power_off(node, cause, out);
    }

    fn power_off(&mut self, node: NodeId, cause: u32, out: &mut Vec<Event<M>>) {
        let now = self.now;
        let slot = &mut self.nodes[node.index()];
        slot.power = Power::Down;
        slot.machine = None;
        slot.life += 1;
        slot.alarms.clear();
        slot.disk.stop(now);
        // A paused node's backlog is dropped; only its messages are traced as lost.
        let waiting = core::mem::take(&mut slot.waiting);
        let unsynced = core::mem::take(&mut slot.unsynced);
        let held = core::mem::take(&mut slot.held);
        let loose = core::mem::take(&mut slot.loose);
        if !unsynced.is_empty() {
            let writes = unsynced.len() as u32;
            self.trace.write(out, now, node, cause, Kind::Fault(Fault::Unsynced { writes }));
        }
        if loose {
            let called_safe = unsynced.into_iter().map(|(_, write)| write);
            let under_way = held.into_iter().filter(|held| held.fails.is_none());
            let writes = called_safe.chain(under_way.filter_map(|held| held.write));
            self.scatter(node, cause, writes, out);
        }
        self.clear_desk(node, out);
        for pending in waiting {
            if let Pending::Arrival { sent, .. } = pending {
                self.trace.write(out, now, node, sent, Kind::Lost { why: Loss::Down });
            }
        }
    }

    /// Loses, applies or tears each write independently at random.
    #[cold]
    pub(super) fn scatter(
        &mut self,
        node: NodeId,
        cause: u32,
        writes: impl Iterator<Item = M::Write>,
        out: &mut Vec<Event<M>>,
    ) {
        let slot = &mut self.nodes[node.index()];
        let (mut lost, mut kept, mut torn) = (0, 0, 0);
        for write in writes {
            let left = match slot.rng.below(3) {
                0 => None,
                1 => {
                    kept += 1;
                    M::settle(&mut slot.durable, write);
                    continue;
                }
                _ => M::tear(write, &mut slot.rng),
            };
            match left {
                None => lost += 1,
                Some(left) => {
                    torn += 1;
                    M::settle(&mut slot.durable, left);
                }
            }
        }
        if lost + kept + torn > 0 {
            let fault = Fault::Torn { lost, kept, torn };
            self.trace.write(out, self.now, node, cause, Kind::Fault(fault));
        }
    }

    pub fn pause(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        if self.power(node) == Power::Up {
            self.fault(node, Fault::Paused, out);
            self.nodes[node.index()].power = Power::Paused;
            self.lay_down(node);
        }
    }

    /// Resumes a paused node and schedules its backlog.
    pub fn resume(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        if self.power(node) == Power::Paused {
            self.fault(node, Fault::Resumed, out);
            let slot = &mut self.nodes[node.index()];
            slot.power = Power::Up;
            for pending in slot.waiting.drain(..) {
                self.queue.put(self.now, pending);
            }
            self.go_on(node);
        }
    }

    /// Empties a node's disk. A node that runs is crashed first.
    pub fn wipe(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        if node.index() < self.nodes.len() {
            self.crash(node, out);
            self.fault(node, Fault::Wiped, out);
            let slot = &mut self.nodes[node.index()];
            slot.durable = M::wiped_disk(&slot.config);
        }
    }

    pub fn corrupt(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        let Some(slot) = self.nodes.get_mut(node.index()) else { return };
        if M::corrupt(&mut slot.durable, &mut slot.rng) {
            self.fault(node, Fault::Corrupted, out);
        }
    }

    /// At the node's next crash, each in-flight write may be lost, applied or torn.
    pub fn loosen(&mut self, node: NodeId, out: &mut Vec<Event<M>>) {
        let Some(slot) = self.nodes.get_mut(node.index()) else { return };
        slot.loose = true;
        self.fault(node, Fault::Loosened, out);
    }

    /// Steps the wall clock, in microseconds.
    pub fn skew(&mut self, node: NodeId, by: i64, out: &mut Vec<Event<M>>) {
        let Some(slot) = self.nodes.get_mut(node.index()) else { return };
        slot.clock.jump(by);
        self.fault(node, Fault::ClockMoved { by }, out);
    }

    /// Initializes a new node's clock without recording an event.
    pub fn preset_clock(&mut self, node: NodeId, skew: i64, drift: Option<i32>) {
        if let Some(slot) = self.nodes.get_mut(node.index()) {
            slot.clock.jump(skew);
            if let Some(drift) = drift {
                slot.clock.run_at(drift, self.now);
            }
        }
    }

    /// Sets the clock drift in ppm.
    pub fn drift(&mut self, node: NodeId, drift: i32, out: &mut Vec<Event<M>>) {
        let Some(slot) = self.nodes.get_mut(node.index()) else { return };
        slot.clock.run_at(drift, self.now);
        self.fault(node, Fault::ClockRate { drift }, out);
    }

    pub fn set_disk(&mut self, node: NodeId, profile: DiskProfile, out: &mut Vec<Event<M>>) {
        let Some(slot) = self.nodes.get_mut(node.index()) else { return };
        let [was, is] = [slot.disk.profile, profile].map(|it| {
            let delay = it.write.middle().0.saturating_add(it.sync.middle().0);
            Aside::burden(delay, it.bandwidth, it.fails)
        });
        slot.disk.profile = profile;
        self.fault(node, Fault::Disk { was, is }, out);
    }

    pub fn cut(&mut self, cut: Cut, out: &mut Vec<Event<M>>) {
        let number = self.network.add_cut(cut);
        self.fault(NodeId::WORLD, Fault::Cut { number }, out);
    }

    /// Records the side names of the latest partition, for nodes added later.
    pub fn name_cut(&mut self, left: &[String], right: &[String]) {
        self.network.name_cut(left, right);
    }

    /// Records the side names of the latest rule.
    pub fn name_rule(&mut self, from: &[String], to: &[String]) {
        self.network.name_rule(from, to);
    }

    /// Adds a new node to the partitions and rules that name it.
    pub fn admit(&mut self, node: NodeId, is_called: impl Fn(&str) -> bool) {
        self.network.admit(node, is_called);
    }

    /// Removes all partitions.
    pub fn heal(&mut self, out: &mut Vec<Event<M>>) {
        self.network.heal();
        self.fault(NodeId::WORLD, Fault::Healed, out);
    }

    pub fn rule(&mut self, rule: Rule, out: &mut Vec<Event<M>>) {
        let rule = Aside(self.network.add_rule(rule));
        self.fault(NodeId::WORLD, Fault::Network { rule }, out);
    }

    pub(super) fn fault(&mut self, node: NodeId, fault: Fault, out: &mut Vec<Event<M>>) -> u32 {
        self.trace.write(out, self.now, node, NO_CAUSE, Kind::Fault(fault))
    }
}
