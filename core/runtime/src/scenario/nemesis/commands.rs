//! Turns a fault into the commands that start and end it, unless the schedule forbids the fault.
//!
//! For example, a `crash` of n2 from 1s to 3s becomes `crash n2` and `restart n2`. The schedule
//! then records that n2 is down until 3s, so a `pause` of n2 at 2s yields no commands.

use super::schedule::{Fault, FaultSchedule};
use super::targets::NemesisTargets;
use super::{DurationRange, FaultKind};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, Rng};

/// One percent in parts per million, the unit of `Rng::bernoulli`.
pub(super) const PERCENT: u32 = 10_000;
/// How long before they are durable a lying disk acknowledges its writes.
const DURABILITY_LAG: DurationRange =
    DurationRange { min: Duration::millis(1), max: Duration::millis(200) };
/// Extra time for the last write of a lying disk to become durable.
const SYNC_MARGIN: Duration = Duration::millis(500);
/// Limit on the nodes that a scenario's nemeses add.
const MAX_JOINS: usize = 2;

pub(super) fn random_duration(rng: &mut Rng, range: DurationRange) -> Duration {
    Duration(rng.between(range.min.0, range.max.0))
}

/// Aims a fault at the node that leads when it strikes. Returns false, and adds nothing, if this
/// kind of fault cannot be aimed or conflicts with an earlier one.
pub(super) fn add_leader_fault(fault: Fault, schedule: &mut FaultSchedule, rng: &mut Rng) -> bool {
    let Fault { kind, at, end, .. } = fault;
    let is_partition = matches!(kind, FaultKind::Partition | FaultKind::OneWay);
    if schedule.leader_fault_until > at || (is_partition && schedule.partitioned_until > at) {
        return false;
    }
    // The schedule cannot know which node will lead, so any lying disk may be the leader's.
    if kind == FaultKind::Crash && schedule.nodes.iter().any(|node| node.unsynced_until > at) {
        return false;
    }
    // `restart leader` and `resume leader` refer to the node that was stopped, not its successor.
    // `a | b` blocks messages in both directions, and `a -> b` only from `a` to `b`.
    let [fault_command, recovery_command] = match kind {
        FaultKind::Crash => [String::from("crash leader"), String::from("restart leader")],
        FaultKind::Pause => [String::from("pause leader"), String::from("resume leader")],
        FaultKind::Partition => [String::from("partition leader | others"), String::from("heal")],
        FaultKind::OneWay => {
            let outbound = rng.bernoulli(50 * PERCENT);
            let partition_command =
                if outbound { "partition leader -> others" } else { "partition others -> leader" };
            [String::from(partition_command), String::from("heal")]
        }
        _ => return false,
    };
    if is_partition {
        schedule.partitioned_until = end;
    }
    schedule.push(at, fault_command);
    schedule.push(end, recovery_command);
    schedule.leader_fault_until = end;
    true
}

/// Adds a fault on the node that was drawn, unless it conflicts with an earlier one.
pub(super) fn add_fault(
    fault: Fault,
    targets: &NemesisTargets,
    schedule: &mut FaultSchedule,
    rng: &mut Rng,
) {
    match fault.kind {
        FaultKind::Crash
        | FaultKind::Pause
        | FaultKind::Tear
        | FaultKind::Full
        | FaultKind::Wipe
        | FaultKind::Corrupt
        | FaultKind::Lie
        | FaultKind::Blackout => {
            add_node_fault(fault, targets, schedule, rng);
        }
        FaultKind::Partition
        | FaultKind::OneWay
        | FaultKind::Lose
        | FaultKind::Duplicate
        | FaultKind::Reorder
        | FaultKind::Slow
        | FaultKind::Replay => {
            add_network_fault(fault, targets, schedule, rng);
        }
        FaultKind::Skew | FaultKind::Jump => add_clock_fault(fault, targets, schedule, rng),
        FaultKind::Transfer
        | FaultKind::Campaign
        | FaultKind::Snapshot
        | FaultKind::Members
        | FaultKind::Join
        | FaultKind::Leave => add_admin_command(fault, targets, schedule, rng),
        // `select_faults` has replaced it with other kinds.
        FaultKind::Mix => {}
    }
}

/// Adds an outage or a disk fault. Those added here never overlap on one node, but one may overlap
/// a fault aimed at the leader, whose node is not known in advance. Only disk loss is limited to
/// what the cluster tolerates, so any number of nodes may be down at once.
fn add_node_fault(
    fault: Fault,
    targets: &NemesisTargets,
    schedule: &mut FaultSchedule,
    rng: &mut Rng,
) {
    let Fault { kind, at, end, node_index } = fault;
    let nodes = &targets.nodes;
    let node = &nodes[node_index];
    let is_up = schedule.nodes[node_index].down_until <= at;
    let may_crash = schedule.nodes[node_index].may_crash(at);
    match kind {
        FaultKind::Crash if may_crash => schedule.add_outage(fault, node, "crash", "restart"),
        FaultKind::Pause if is_up => schedule.add_outage(fault, node, "pause", "resume"),
        FaultKind::Tear if may_crash => {
            schedule.push(at, format!("tear {node}"));
            schedule.add_outage(fault, node, "crash", "restart");
        }
        // The first failed write halts the node, so restart it once space is available.
        FaultKind::Full if may_crash => {
            // Recovery restores the disk's original capacity; `none` means unlimited.
            let size = targets.disk_sizes[node_index]
                .map_or(String::from("none"), |size| format!("{size}B"));
            schedule.push(at, format!("disk {node} full"));
            schedule.push(end, format!("disk {node} size {size}"));
            schedule.push(end, format!("restart {node}"));
            schedule.nodes[node_index].down_until = end;
        }
        // Corruption is detected on restart, and then loses the disk just as a wipe does.
        FaultKind::Wipe | FaultKind::Corrupt
            if may_crash && schedule.tolerates_disk_loss(targets, node_index, at) =>
        {
            schedule.add_outage(fault, node, kind.keyword(), "restart");
            schedule.mark_disk_lost(targets, node_index, end);
        }
        // No leader fault may be in progress, because its `restart leader` could crash this node.
        FaultKind::Lie
            if may_crash
                && schedule.leader_fault_until <= at
                && schedule.tolerates_disk_loss(targets, node_index, at) =>
        {
            let lag = random_duration(rng, DURABILITY_LAG);
            schedule.push(at, format!("disk {node} lie {}ms", lag.0 / 1_000));
            schedule.push(end, format!("disk {node} honest"));
            // The last write becomes durable `lag` after the fault ends.
            schedule.nodes[node_index].unsynced_until = end + lag + SYNC_MARGIN;
            schedule.nodes[node_index].down_until = end;
        }
        FaultKind::Blackout if schedule.nodes.iter().all(|node| node.may_crash(at)) => {
            let all_nodes = nodes.join(" ");
            schedule.push(at, format!("crash {all_nodes}"));
            schedule.push(end, format!("restart {all_nodes}"));
            for node in &mut schedule.nodes {
                node.down_until = end;
            }
        }
        // A guard above has found a conflict, so the fault is skipped.
        _ => {}
    }
}

/// Adds a fault of the network. Two partitions never overlap, because `heal` would end both. Nor do
/// any two of `lose`, `duplicate` and `reorder`.
///
/// Recovery returns to a healthy network (`0%` or `1x`), even if the scenario set another value.
fn add_network_fault(
    fault: Fault,
    targets: &NemesisTargets,
    schedule: &mut FaultSchedule,
    rng: &mut Rng,
) {
    let Fault { kind, at, end, node_index } = fault;
    let nodes = &targets.nodes;
    let node = &nodes[node_index];
    match kind {
        // The victim goes on the left, and each other node joins it with a probability of 40 %.
        FaultKind::Partition | FaultKind::OneWay
            if schedule.partitioned_until <= at && nodes.len() > 1 =>
        {
            let mut left: Vec<&str> = Vec::new();
            let mut right: Vec<&str> = Vec::new();
            for (other, name) in nodes.iter().enumerate() {
                let is_left = other == node_index || rng.bernoulli(40 * PERCENT);
                if is_left { left.push(name) } else { right.push(name) }
            }
            // Both sides need a node, so the last one moves over, even if it is the victim.
            if right.is_empty() {
                right.extend(left.pop());
            }
            let separator = if kind == FaultKind::Partition { "|" } else { "->" };
            schedule
                .push(at, format!("partition {} {separator} {}", left.join(" "), right.join(" ")));
            schedule.push(end, String::from("heal"));
            schedule.partitioned_until = end;
        }
        // Drops, duplicates or reorders a percentage of all messages.
        FaultKind::Lose | FaultKind::Duplicate | FaultKind::Reorder
            if schedule.link_fault_until <= at =>
        {
            let percent = rng.between(5, 30);
            schedule.push(at, format!("{} {percent}%", kind.keyword()));
            schedule.push(end, format!("{} 0%", kind.keyword()));
            schedule.link_fault_until = end;
            if kind == FaultKind::Lose {
                schedule.lossy_until = end;
            }
        }
        // Slowdowns may overlap, since no delay is unsafe. The first recovery on a node then ends
        // all of its slowdowns.
        FaultKind::Slow => {
            schedule.push(at, format!("slow {node} {}x", rng.between(5, 50)));
            schedule.push(end, format!("slow {node} 1x"));
        }
        FaultKind::Replay if nodes.len() > 1 => {
            // Step 1 to n - 1 places on from the sender, which reaches any node but itself.
            let other = (node_index as u64 + rng.between(1, nodes.len() as u64 - 1)) as usize;
            let to = &nodes[other % nodes.len()];
            // Duplicating a message and delaying one copy makes it arrive again after newer ones.
            schedule.push(at, format!("duplicate {node} -> {to}"));
            schedule.push(at, format!("delay {node} -> {to} by {}ms", rng.between(1, 1_000)));
        }
        // A fault of the same family is still in effect, or there is no second node.
        _ => {}
    }
}

/// Shifts a wall clock in either direction: by milliseconds for `skew`, and seconds for `jump`.
fn add_clock_fault(
    fault: Fault,
    targets: &NemesisTargets,
    schedule: &mut FaultSchedule,
    rng: &mut Rng,
) {
    let node = &targets.nodes[fault.node_index];
    let offset = if fault.kind == FaultKind::Skew {
        format!("{}ms", rng.between(1, 200))
    } else {
        format!("{}s", rng.between(1, 60))
    };
    let sign = if rng.bernoulli(50 * PERCENT) { "-" } else { "" };
    schedule.push(fault.at, format!("skew {node} {sign}{offset}"));
}

/// Adds a command that an operator might give at a bad moment, such as a change of membership.
fn add_admin_command(
    fault: Fault,
    targets: &NemesisTargets,
    schedule: &mut FaultSchedule,
    rng: &mut Rng,
) {
    let Fault { kind, at, node_index, .. } = fault;
    let nodes = &targets.nodes;
    let node = &nodes[node_index];
    match kind {
        // A named server, such as a coordinator, is not a member of the consensus group.
        FaultKind::Transfer | FaultKind::Campaign | FaultKind::Snapshot
            if node_index >= targets.numbered_nodes().len() => {}
        FaultKind::Transfer => schedule.push(at, format!("transfer leader to {node}")),
        FaultKind::Campaign => schedule.push(at, format!("campaign {node}")),
        FaultKind::Members => {
            // The victim stays a member, and each other node does with a probability of 70 %.
            let members: Vec<usize> = (0..targets.numbered_nodes().len())
                .filter(|other| *other == node_index || rng.bernoulli(70 * PERCENT))
                .collect();
            // A majority of the new membership must have intact disks.
            let lost_disks = members
                .iter()
                .filter(|index| schedule.nodes[**index].has_unreliable_disk(at))
                .count();
            if 2 * lost_disks < members.len() {
                let names: Vec<&str> = members.iter().map(|other| nodes[*other].as_str()).collect();
                schedule.push(at, format!("members {}", names.join(" ")));
                schedule.min_members = schedule.min_members.min(members.len());
            }
        }
        FaultKind::Snapshot => schedule.push(at, format!("snapshot {node}")),
        FaultKind::Join if schedule.join_count < MAX_JOINS => {
            schedule.join_count += 1;
            let added = format!("n{}", targets.numbered_nodes().len() + schedule.join_count);
            schedule.push(at, format!("join {added}"));
            schedule.added_nodes.push(added);
        }
        FaultKind::Leave => {
            if let Some(added) = schedule.added_nodes.pop() {
                schedule.push(at, format!("leave {added}"));
            }
        }
        // A join beyond `MAX_JOINS` is skipped.
        _ => {}
    }
}
