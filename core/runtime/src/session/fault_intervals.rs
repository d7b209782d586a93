//! Finds the intervals during which some fault is active, so that charts can shade them.
//!
//! Crashes and partitions have clear ends, but a slow disk or a lossy link is a fault only in
//! comparison with how the run began. The simulator therefore gives CPUs, disks and links a
//! *severity* score, which grows as they get slower or less reliable. The score at time zero is the
//! *baseline*, and anything above it counts as a fault.
//!
//! For example, a scenario starts with 1% message loss, raises it to 9% at 2 s, and returns to 1%
//! at 3 s. It has one interval, from 2 s to 3 s.
//!
//! `describe` defines *link rule*. Only one of those links is tracked, as a sample, because their
//! number is quadratic. The shading is therefore approximate: if a later rule restores just the
//! sampled link, the interval ends although other links are impaired.

use super::view_model::FaultInterval;
use crate::lab::Process;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_sim::{Fault, LinkProfile, World};

/// Beyond this number, old intervals merge.
const MAX_INTERVALS: usize = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Component {
    CpuAndNic,
    Disk,
}

#[derive(Clone, Copy, Debug)]
struct Severity {
    baseline: u32,
    current: u32,
}

#[derive(Clone, Copy, Debug)]
struct TrackedLink {
    baseline_severity: u32,
    current: LinkProfile,
}

/// The currently active faults. Settings at time zero form the baseline.
#[derive(Clone, Debug, Default)]
pub(super) struct FaultTracker {
    /// Crashed, halted or paused nodes.
    down_nodes: Vec<NodeId>,
    partitioned: bool,
    /// The components whose settings have changed after time zero.
    node_severities: BTreeMap<(NodeId, Component), Severity>,
    /// Number of link rules at time zero.
    initial_rules: u32,
    /// For each rule added after time zero, one link that it matches, keyed by sender and receiver.
    links: BTreeMap<(NodeId, NodeId), TrackedLink>,
    pub(super) intervals: Vec<FaultInterval>,
}

impl FaultTracker {
    /// Applies a fault event, and opens or closes an interval if that was the first or last fault.
    pub(super) fn record_fault(
        &mut self,
        world: &World<Process>,
        node: NodeId,
        now: Time,
        fault: &Fault,
    ) {
        match fault {
            Fault::Crashed | Fault::Halted | Fault::Paused if !self.down_nodes.contains(&node) => {
                self.down_nodes.push(node);
            }
            Fault::Started | Fault::Resumed => self.down_nodes.retain(|down| *down != node),
            Fault::Partitioned { .. } => self.partitioned = true,
            Fault::Healed => self.partitioned = false,
            Fault::LinkRuleAdded { rule_index } if now == Time::ZERO => {
                self.initial_rules = rule_index.0 + 1;
            }
            Fault::LinkRuleAdded { rule_index } => self.apply_link_rule(world, rule_index.0),
            Fault::NodeCostChanged { before, after } if now > Time::ZERO => {
                self.record_severity(node, Component::CpuAndNic, before.0, after.0);
            }
            Fault::DiskChanged { before, after } if now > Time::ZERO => {
                self.record_severity(node, Component::Disk, before.0, after.0);
            }
            _ => {}
        }
        let is_degraded = self.partitioned
            || !self.down_nodes.is_empty()
            || self.node_severities.values().any(|severity| severity.current > severity.baseline)
            || self.links.values().any(|link| link.current.severity() > link.baseline_severity);
        match self.intervals.last_mut().filter(|interval| interval.until.is_none()) {
            Some(open) if !is_degraded => open.until = Some(now),
            None if is_degraded => self.intervals.push(FaultInterval { from: now, until: None }),
            _ => {}
        }
        if self.intervals.len() > MAX_INTERVALS {
            self.close_shortest_old_gap();
        }
    }

    /// A command for each kind of fault from which some link suffers more than at time zero. The
    /// command ends that fault on all links.
    pub(super) fn link_resets(&self, world: &World<Process>) -> Vec<&'static str> {
        let mut resets = Vec::new();
        for ((from, to), TrackedLink { current, .. }) in &self.links {
            let baseline =
                world.network().profile_under_first_rules(self.initial_rules, *from, *to);
            for (reset, is_worse) in [
                ("slow none", current.slowdown_percent > baseline.slowdown_percent),
                ("lose none", current.loss_ppm > baseline.loss_ppm),
                ("duplicate none", current.duplicate_ppm > baseline.duplicate_ppm),
                ("reorder none", current.reorder_ppm > baseline.reorder_ppm),
            ] {
                if is_worse && !resets.contains(&reset) {
                    resets.push(reset);
                }
            }
        }
        resets
    }

    /// Joins the two intervals of the older half that are closest together.
    fn close_shortest_old_gap(&mut self) {
        let intervals = &mut self.intervals;
        let gap_after = |index: &usize| {
            intervals[*index].until.map(|until| intervals[index + 1].from.since(until))
        };
        if let Some(index) = (0..intervals.len() / 2).min_by_key(gap_after) {
            let later = intervals.remove(index + 1);
            intervals[index].until = later.until;
        }
    }

    /// The score `before` the first change of a component is its baseline.
    fn record_severity(&mut self, node: NodeId, component: Component, before: u32, after: u32) {
        let unchanged = Severity { baseline: before, current: before };
        self.node_severities.entry((node, component)).or_insert(unchanged).current = after;
    }

    /// Starts tracking a link that the rule matches, and applies the rule to all tracked links.
    fn apply_link_rule(&mut self, world: &World<Process>, rule_index: u32) {
        let network = world.network();
        let Some(rule) = network.rule(rule_index) else { return };
        let nodes = || (0..world.len() as u32).map(NodeId);
        let sample = nodes().filter(|from| rule.from.contains(*from)).find_map(|from| {
            let to = nodes().find(|to| *to != from && rule.to.contains(*to))?;
            Some((from, to))
        });
        if let Some((from, to)) = sample.filter(|sample| !self.links.contains_key(sample)) {
            let baseline = network.profile_under_first_rules(self.initial_rules, from, to);
            // This excludes the new rule, which the loop below applies.
            let current = network.profile_under_first_rules(rule_index, from, to);
            let link = TrackedLink { baseline_severity: baseline.severity(), current };
            self.links.insert((from, to), link);
        }
        for ((from, to), link) in &mut self.links {
            if rule.from.contains(*from) && rule.to.contains(*to) {
                rule.change.apply(&mut link.current);
            }
        }
    }
}
