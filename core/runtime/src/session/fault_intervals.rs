//! Tracks the intervals with an active fault, which charts shade.
//!
//! CPUs, disks and links have a *severity* score that grows as they get slower or less reliable. A
//! score above the baseline counts as a fault. A *link rule* changes all links between two sets of
//! nodes.

use super::view_model::FaultInterval;
use crate::lab::Process;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_sim::{Fault, LinkProfile, World};

/// The currently active faults. Settings at time zero form the baseline.
#[derive(Clone, Debug, Default)]
pub(super) struct FaultTracker {
    /// Crashed, halted or paused nodes.
    down_nodes: Vec<NodeId>,
    partitioned: bool,
    /// Maps `(node, is_disk)` to the `(baseline, current)` severity of the node's disk or, if
    /// `is_disk` is false, of its CPU and NIC.
    node_severities: BTreeMap<(NodeId, bool), (u32, u32)>,
    /// Number of link rules at time zero.
    initial_rules: u32,
    /// For each rule added after time zero, one `(from, to)` link that it matches, with the link's
    /// baseline severity and current settings.
    links: BTreeMap<(NodeId, NodeId), (u32, LinkProfile)>,
    pub(super) intervals: Vec<FaultInterval>,
}

impl FaultTracker {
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
            Fault::NodeCostChanged { before: previous, after: current }
            | Fault::DiskChanged { before: previous, after: current }
                if now > Time::ZERO =>
            {
                // `previous` and `current` wrap the severity scores before and after the change.
                let key = (node, matches!(fault, Fault::DiskChanged { .. }));
                let baseline =
                    self.node_severities.get(&key).map_or(previous.0, |(baseline, _)| *baseline);
                self.node_severities.insert(key, (baseline, current.0));
            }
            _ => {}
        }
        let is_degraded = self.partitioned
            || !self.down_nodes.is_empty()
            || self.node_severities.values().any(|(baseline, current)| current > baseline)
            || self.links.values().any(|(baseline, current)| current.severity() > *baseline);
        match self.intervals.last_mut().filter(|interval| interval.until.is_none()) {
            Some(open) if !is_degraded => open.until = Some(now),
            None if is_degraded => self.intervals.push(FaultInterval { from: now, until: None }),
            _ => {}
        }
    }

    /// Starts tracking a link that the rule matches, and applies the rule to all tracked links.
    fn apply_link_rule(&mut self, world: &World<Process>, rule_index: u32) {
        let network = world.network();
        let Some((rule, _)) = network.rule(rule_index) else { return };
        let nodes = || (0..world.len() as u32).map(NodeId);
        let sample = nodes().filter(|from| rule.from.contains(*from)).find_map(|from| {
            Some((from, nodes().find(|to| *to != from && rule.to.contains(*to))?))
        });
        if let Some((from, to)) = sample.filter(|sample| !self.links.contains_key(sample)) {
            // The link under the initial rules, and under all rules that precede the new one.
            let [baseline, current] = [self.initial_rules, rule_index]
                .map(|rule_count| network.profile_under_first_rules(rule_count, from, to));
            self.links.insert((from, to), (baseline.severity(), current));
        }
        for ((from, to), (_, current)) in self.links.iter_mut() {
            if rule.from.contains(*from) && rule.to.contains(*to) {
                rule.change.apply(current);
            }
        }
    }
}
