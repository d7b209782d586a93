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
use super::targets::NemesisTargets;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// Assumed time for a replica to receive the writes that it missed.
const CATCH_UP_TIME: Duration = Duration::millis(5_000);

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

/// A command of the schedule, as scenario text.
#[derive(Debug)]
pub(super) struct TimedCommand {
    pub(super) at: Time,
    pub(super) text: String,
}

/// The end times of the faults scheduled so far on one node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct NodeFaults {
    /// The node is crashed or paused. A full or lying disk also counts, to keep faults from
    /// overlapping.
    pub(super) down_until: Time,
    /// The disk was wiped or corrupted, and its data has not been re-replicated yet.
    disk_lost_until: Time,
    /// The disk may hold acknowledged writes that are not durable.
    pub(super) unsynced_until: Time,
}

impl NodeFaults {
    /// Whether the node is up and its disk is honest. No protocol tolerates the crash of a node
    /// whose disk lies about fsync.
    pub(super) fn may_crash(self, at: Time) -> bool {
        self.down_until <= at && self.unsynced_until <= at
    }

    /// Whether the disk lacks acknowledged writes, or would lack them after a crash.
    pub(super) fn has_unreliable_disk(self, at: Time) -> bool {
        self.disk_lost_until > at || self.unsynced_until > at
    }
}

/// Whether replicas may still lack writes at `at`, because of a fault that ends at `until`. An
/// end time of zero means that there has been no such fault.
fn may_be_catching_up(until: Time, at: Time) -> bool {
    until > Time::ZERO && until + CATCH_UP_TIME > at
}

/// The commands generated so far, and the time until which each of their effects lasts.
pub(super) struct FaultSchedule {
    /// The commands that no nemesis has collected yet, in the order of their generation.
    pub(super) commands: Vec<TimedCommand>,
    pub(super) nodes: Vec<NodeFaults>,
    pub(super) partitioned_until: Time,
    /// End of message loss, duplication or reordering.
    pub(super) link_fault_until: Time,
    /// End of message loss alone.
    pub(super) lossy_until: Time,
    /// Nodes that have joined and not left.
    pub(super) added_nodes: Vec<String>,
    pub(super) join_count: usize,
    /// The size of the smallest Raft membership requested so far.
    pub(super) min_members: usize,
    /// End of the latest fault that was aimed at the leader.
    pub(super) leader_fault_until: Time,
}

impl FaultSchedule {
    pub(super) fn new(targets: &NemesisTargets) -> Self {
        Self {
            commands: Vec::new(),
            nodes: alloc::vec![NodeFaults::default(); targets.nodes.len()],
            partitioned_until: Time::ZERO,
            link_fault_until: Time::ZERO,
            lossy_until: Time::ZERO,
            added_nodes: Vec::new(),
            join_count: 0,
            min_members: targets.numbered_nodes().len(),
            leader_fault_until: Time::ZERO,
        }
    }

    pub(super) fn push(&mut self, at: Time, text: String) {
        self.commands.push(TimedCommand { at, text });
    }

    /// Whether every acknowledged write would survive if the victim lost its disk at `at`.
    pub(super) fn tolerates_disk_loss(
        &self,
        targets: &NemesisTargets,
        victim_index: usize,
        at: Time,
    ) -> bool {
        // The cluster's tolerance describes its numbered nodes; a named server may have no replica.
        let is_named_server = victim_index >= targets.numbered_nodes().len();
        let is_still_lying = self.nodes[victim_index].unsynced_until > at;
        if is_named_server || is_still_lying || self.is_copy_count_unknown(targets, at) {
            return false;
        }
        // If writes do not wait for a replica that is down, it lacks them until it has caught up,
        // and so counts as a lost disk.
        let is_lost = |node: NodeFaults| {
            let is_lagging =
                targets.acks_without_down_replicas && may_be_catching_up(node.down_until, at);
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
        may_be_catching_up(self.partitioned_until, at)
            || may_be_catching_up(self.lossy_until, at)
            || named_servers.iter().any(|server| may_be_catching_up(server.down_until, at))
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
        self.nodes[fault.node_index].down_until = fault.end;
    }

    /// Counts a disk as lost until the cluster has repaired it, after the node's return at `end`.
    pub(super) fn mark_disk_lost(
        &mut self,
        targets: &NemesisTargets,
        node_index: usize,
        end: Time,
    ) {
        self.nodes[node_index].disk_lost_until =
            targets.repair_time.map_or(Time::NEVER, |repair_time| end + repair_time);
    }
}
