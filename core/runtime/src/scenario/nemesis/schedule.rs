//! The state of a fault schedule, which decides whether a further fault is safe.
//!
//! A failure under random faults is worth reporting only if the cluster promised to survive them.
//! No protocol keeps its data if every disk is erased, for example. The generator therefore walks
//! forward in time, draws a fault kind, a node and a duration at random intervals, and remembers
//! until when each fault lasts. It skips a fault that would conflict with an earlier one, or lose
//! more disks than the cluster tolerates.
//!
//! For example, suppose that three Raft nodes tolerate the loss of one disk. While n1 recovers from
//! a `wipe`, a `wipe` of n2 is skipped, but a `crash` of n2 is not. Crashes and partitions may make
//! the cluster unavailable, but must never make it incorrect.
//!
//! All nemeses of a scenario share this state. Faults that the scenario spells out, such as
//! `at 2s wipe n1`, are not taken into account.
//!
//! [`FaultKind`] describes the faults. A disk *lies* if it acknowledges writes before they are
//! durable.

use super::FaultKind;
use super::link_history::LinkSetting;
use super::node_history::NodeProperty;
use super::targets::NemesisTargets;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// Assumed time for a replica to receive the writes that it missed.
const CATCH_UP_TIME: Duration = Duration::millis(5_000);
/// Limit on the nodes that a scenario's nemeses add.
const MAX_JOINS: usize = 2;

/// A fault that has been drawn, and that is skipped if it conflicts with the schedule so far.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fault {
    pub(super) kind: FaultKind,
    pub(super) at: Time,
    /// The time of the recovery, for the kinds of fault that have one.
    pub(super) end: Time,
    /// The victim, as an index into `NemesisTargets::nodes`.
    pub(super) node_index: usize,
}

/// A command of the schedule.
#[derive(Clone, Debug)]
pub(super) struct TimedCommand {
    pub(super) at: Time,
    pub(super) action: Action,
}

/// The content of a `TimedCommand`.
#[derive(Clone, Debug)]
pub(super) enum Action {
    /// Runs this scenario text.
    Run(String),
    /// Ends a link fault. The text depends on later faults, so it is written when it is due.
    EndLinkFault(LinkSetting),
    /// Ends a disk fault or a slowdown. An edit during the fault can change the text, so it too is written late.
    EndNodeFault { node: String, property: NodeProperty },
}

/// The time at which the latest fault of some kind ends, if there has been one.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FaultEnd(Option<Time>);

impl FaultEnd {
    pub(super) fn at(end: Time) -> Self {
        Self(Some(end))
    }

    pub(super) fn is_after(self, at: Time) -> bool {
        self.0.is_some_and(|end| end > at)
    }

    /// Whether replicas may still lack writes at `at` because of the fault.
    fn may_be_catching_up(self, at: Time) -> bool {
        self.0.is_some_and(|end| end + CATCH_UP_TIME > at)
    }
}

/// The end times of the faults scheduled so far on one node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct NodeFaults {
    /// The node is crashed or paused. A full or lying disk also counts, to keep faults from
    /// overlapping.
    pub(super) down_until: FaultEnd,
    /// The disk was wiped or corrupted, and its data has not been re-replicated yet.
    disk_lost_until: FaultEnd,
    /// The disk may hold acknowledged writes that are not durable.
    pub(super) unsynced_until: FaultEnd,
    pub(super) slow_until: FaultEnd,
}

impl NodeFaults {
    /// Whether the node is up and its disk is honest. No protocol tolerates the crash of a node
    /// whose disk lies about fsync.
    pub(super) fn may_crash(self, at: Time) -> bool {
        !self.down_until.is_after(at) && !self.unsynced_until.is_after(at)
    }

    /// Whether the disk lacks acknowledged writes, or would lack them after a crash.
    pub(super) fn has_unreliable_disk(self, at: Time) -> bool {
        self.disk_lost_until.is_after(at) || self.unsynced_until.is_after(at)
    }
}

/// The commands generated so far, and the time until which each of their effects lasts.
#[derive(Clone, Debug)]
pub(super) struct FaultSchedule {
    /// The commands that no nemesis has collected yet, in the order of their generation.
    pub(super) commands: Vec<TimedCommand>,
    pub(super) nodes: Vec<NodeFaults>,
    pub(super) partitioned_until: FaultEnd,
    /// End of message loss, duplication or reordering.
    pub(super) link_fault_until: FaultEnd,
    /// End of message loss alone.
    pub(super) lossy_until: FaultEnd,
    pub(super) burst_until: FaultEnd,
    /// Nodes that have joined and not left.
    pub(super) added_nodes: Vec<String>,
    pub(super) join_count: usize,
    /// The size of the smallest Raft membership requested so far.
    pub(super) min_members: usize,
    /// End of the latest fault that was aimed at the leader.
    pub(super) leader_fault_until: FaultEnd,
}

impl FaultSchedule {
    pub(super) fn new(targets: &NemesisTargets) -> Self {
        Self {
            commands: Vec::new(),
            nodes: alloc::vec![NodeFaults::default(); targets.nodes.len()],
            partitioned_until: FaultEnd::default(),
            link_fault_until: FaultEnd::default(),
            lossy_until: FaultEnd::default(),
            burst_until: FaultEnd::default(),
            added_nodes: Vec::new(),
            join_count: 0,
            min_members: targets.numbered_nodes().len(),
            leader_fault_until: FaultEnd::default(),
        }
    }

    pub(super) fn push(&mut self, at: Time, text: String) {
        self.commands.push(TimedCommand { at, action: Action::Run(text) });
    }

    pub(super) fn end_node_fault(&mut self, at: Time, node: &str, property: NodeProperty) {
        let action = Action::EndNodeFault { node: String::from(node), property };
        self.commands.push(TimedCommand { at, action });
    }

    pub(super) fn add_link_fault(&mut self, setting: LinkSetting) {
        self.push(setting.at, setting.command());
        self.commands.push(TimedCommand { at: setting.end, action: Action::EndLinkFault(setting) });
    }

    /// Whether a fault on the node that was drawn is possible, and conflicts with no earlier one.
    ///
    /// Outages and disk faults never overlap on one node, but may overlap a fault aimed at the
    /// leader, whose node is not known in advance. Only disk loss is limited to what the cluster
    /// tolerates, so any number of nodes may be down at once.
    pub(super) fn allows(&self, fault: Fault, targets: &NemesisTargets) -> bool {
        let Fault { kind, at, node_index, .. } = fault;
        let victim = self.nodes[node_index];
        let has_peer = self.nodes.len() > 1;
        let may_lose_disk =
            || victim.may_crash(at) && self.tolerates_disk_loss(targets, node_index, at);
        match kind {
            FaultKind::Crash | FaultKind::Tear | FaultKind::Full => victim.may_crash(at),
            FaultKind::Pause => !victim.down_until.is_after(at),
            FaultKind::Wipe | FaultKind::Corrupt => may_lose_disk(),
            // The `restart leader` that ends a leader fault could crash the lying node.
            FaultKind::Lie => may_lose_disk() && !self.leader_fault_until.is_after(at),
            FaultKind::Blackout => self.nodes.iter().all(|node| node.may_crash(at)),
            // Two partitions never overlap, because `heal` would end both.
            FaultKind::Partition | FaultKind::OneWay => {
                has_peer && !self.partitioned_until.is_after(at)
            }
            FaultKind::Lose | FaultKind::Duplicate | FaultKind::Reorder => {
                !self.link_fault_until.is_after(at)
            }
            FaultKind::Replay => has_peer,
            FaultKind::Burst => !self.burst_until.is_after(at),
            FaultKind::SlowNode => !victim.slow_until.is_after(at),
            // A named server, such as a coordinator, is not a member of the consensus group.
            FaultKind::Transfer | FaultKind::Campaign | FaultKind::Snapshot => {
                node_index < targets.numbered_nodes().len()
            }
            FaultKind::Join => self.join_count < MAX_JOINS,
            // `members` and `leave` are checked later, when their nodes are chosen.
            FaultKind::Slow
            | FaultKind::Skew
            | FaultKind::Jump
            | FaultKind::Members
            | FaultKind::Leave => true,
            FaultKind::Mix => false,
        }
    }

    /// Whether every acknowledged write would survive if the victim lost its disk at `at`.
    fn tolerates_disk_loss(&self, targets: &NemesisTargets, victim_index: usize, at: Time) -> bool {
        // The cluster's tolerance describes its numbered nodes; a named server may have no replica.
        let is_named_server = victim_index >= targets.numbered_nodes().len();
        let is_still_lying = self.nodes[victim_index].unsynced_until.is_after(at);
        if is_named_server || is_still_lying || self.is_copy_count_unknown(targets, at) {
            return false;
        }
        // If writes do not wait for a replica that is down, it lacks them until it has caught up,
        // and so counts as a lost disk.
        let is_lost = |node: NodeFaults| {
            let is_lagging =
                targets.acks_without_down_replicas && node.down_until.may_be_catching_up(at);
            node.has_unreliable_disk(at) || is_lagging
        };
        let other_indexes = (0..self.nodes.len()).filter(|index| *index != victim_index);
        let already_lost = other_indexes.filter(|index| is_lost(self.nodes[*index])).count();
        already_lost < self.max_lost_disks(targets)
    }

    /// Whether a write may have been acknowledged with any number of copies, even one, without the
    /// other replicas having caught up by `at`.
    ///
    /// This concerns clusters that skip the replicas that they believe to be down. A partition or
    /// lost heartbeats can make any replica appear so. The same holds after an outage of a named
    /// server such as the controller, without which no replica catches up.
    fn is_copy_count_unknown(&self, targets: &NemesisTargets, at: Time) -> bool {
        if !targets.acks_without_down_replicas {
            return false;
        }
        let named_servers = &self.nodes[targets.numbered_nodes().len()..];
        self.partitioned_until.may_be_catching_up(at)
            || self.lossy_until.may_be_catching_up(at)
            || named_servers.iter().any(|server| server.down_until.may_be_catching_up(at))
    }

    /// How many disks may be lost at once. If faults can change the membership, that is at most a
    /// minority of the smallest one.
    fn max_lost_disks(&self, targets: &NemesisTargets) -> usize {
        if !targets.supports(FaultKind::Members) {
            return targets.tolerated_disk_losses;
        }
        let largest_minority = self.min_members.saturating_sub(1) / 2;
        targets.tolerated_disk_losses.min(largest_minority)
    }

    /// Takes the fault's node down with the command `stop`, and brings it back with `recover`.
    pub(super) fn add_outage(&mut self, fault: Fault, node: &str, stop: &str, recover: &str) {
        self.push(fault.at, format!("{stop} {node}"));
        self.push(fault.end, format!("{recover} {node}"));
        self.nodes[fault.node_index].down_until = FaultEnd::at(fault.end);
    }

    /// Counts a disk as lost until the cluster has repaired it, after the node's return at `end`.
    pub(super) fn mark_disk_lost(
        &mut self,
        targets: &NemesisTargets,
        node_index: usize,
        end: Time,
    ) {
        self.nodes[node_index].disk_lost_until =
            FaultEnd::at(targets.repair_time.map_or(Time::NEVER, |repair_time| end + repair_time));
    }
}
