//! Turns a fault into the commands that start and end it, unless the schedule forbids the fault.
//!
//! For example, a `crash` of n2 from 1s to 3s becomes `crash n2` and `restart n2`. The schedule
//! then records that n2 is down until 3s, so a `pause` of n2 at 2s yields no commands.

use super::link_history::{LinkProperty, LinkSetting, NO_SLOWDOWN};
use super::node_history::NodeProperty;
use super::schedule::{Fault, FaultEnd, FaultSchedule};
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

pub(super) fn random_duration(rng: &mut Rng, range: DurationRange) -> Duration {
    Duration(rng.between(range.min.0, range.max.0))
}

/// Aims a fault at the node that leads when it strikes. Returns false, and adds nothing, if this
/// kind of fault cannot be aimed or conflicts with an earlier one.
pub(super) fn add_leader_fault(fault: Fault, schedule: &mut FaultSchedule, rng: &mut Rng) -> bool {
    let Fault { kind, at, end, .. } = fault;
    let is_partition = matches!(kind, FaultKind::Partition | FaultKind::OneWay);
    if schedule.leader_fault_until.is_after(at)
        || (is_partition && schedule.partitioned_until.is_after(at))
    {
        return false;
    }
    // The schedule cannot know which node will lead, so any lying disk may be the leader's.
    if kind == FaultKind::Crash
        && schedule.nodes.iter().any(|node| node.unsynced_until.is_after(at))
    {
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
        FaultKind::Tear
        | FaultKind::Full
        | FaultKind::Wipe
        | FaultKind::Corrupt
        | FaultKind::Lie
        | FaultKind::Blackout
        | FaultKind::Lose
        | FaultKind::Duplicate
        | FaultKind::Reorder
        | FaultKind::Slow
        | FaultKind::Replay
        | FaultKind::Skew
        | FaultKind::Jump
        | FaultKind::Transfer
        | FaultKind::Campaign
        | FaultKind::Snapshot
        | FaultKind::Members
        | FaultKind::Join
        | FaultKind::Leave
        | FaultKind::Burst
        | FaultKind::SlowNode
        | FaultKind::Mix => return false,
    };
    if is_partition {
        schedule.partitioned_until = FaultEnd::at(end);
    }
    schedule.push(at, fault_command);
    schedule.push(end, recovery_command);
    schedule.leader_fault_until = FaultEnd::at(end);
    true
}

/// Adds a fault on the node that was drawn, unless it conflicts with an earlier one.
pub(super) fn add_fault(
    fault: Fault,
    targets: &NemesisTargets,
    schedule: &mut FaultSchedule,
    rng: &mut Rng,
) {
    if !schedule.allows(fault, targets) {
        return;
    }
    let Fault { kind, at, end, node_index } = fault;
    let node = &targets.nodes[node_index];
    match kind {
        FaultKind::Crash => schedule.add_outage(fault, node, "crash", "restart"),
        FaultKind::Pause => schedule.add_outage(fault, node, "pause", "resume"),
        FaultKind::Tear => {
            schedule.push(at, format!("tear {node}"));
            schedule.add_outage(fault, node, "crash", "restart");
        }
        FaultKind::Full => add_full_disk(fault, targets, schedule),
        // Corruption is detected on restart, and then loses the disk just as a wipe does.
        FaultKind::Wipe | FaultKind::Corrupt => {
            schedule.add_outage(fault, node, kind.keyword(), "restart");
            // A node that went on serving could become the only one to hold a later write.
            if kind == FaultKind::Corrupt && targets.acks_without_down_replicas {
                schedule.push(at, format!("crash {node}"));
            }
            schedule.mark_disk_lost(targets, node_index, end);
        }
        FaultKind::Lie => add_lying_disk(fault, targets, schedule, rng),
        FaultKind::Blackout => add_blackout(fault, &targets.nodes, schedule),
        FaultKind::Partition | FaultKind::OneWay => {
            add_partition(fault, &targets.nodes, schedule, rng);
        }
        FaultKind::Lose => add_message_fault(fault, LinkProperty::Loss, schedule, rng),
        FaultKind::Duplicate => add_message_fault(fault, LinkProperty::Duplication, schedule, rng),
        FaultKind::Reorder => add_message_fault(fault, LinkProperty::Reordering, schedule, rng),
        FaultKind::Slow => add_slowdown(fault, node, schedule, rng),
        FaultKind::SlowNode => {
            schedule.push(at, format!("node {node} slow {}x", rng.between(2, 20)));
            schedule.end_node_fault(end, node, NodeProperty::Slowdown);
            schedule.nodes[node_index].slow_until = FaultEnd::at(end);
        }
        FaultKind::Burst => {
            for burst in targets.load_history.bursts(at, end) {
                schedule.push(at, burst.begin);
                schedule.push(end, burst.end);
            }
            schedule.burst_until = FaultEnd::at(end);
        }
        FaultKind::Replay => add_replay(fault, &targets.nodes, schedule, rng),
        FaultKind::Skew | FaultKind::Jump => add_clock_fault(fault, targets, schedule, rng),
        FaultKind::Transfer => schedule.push(at, format!("transfer leader to {node}")),
        FaultKind::Campaign => schedule.push(at, format!("campaign {node}")),
        FaultKind::Snapshot => schedule.push(at, format!("snapshot {node}")),
        FaultKind::Members => add_membership_change(fault, targets, schedule, rng),
        FaultKind::Join => {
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
        // `select_faults` has replaced it with other kinds.
        FaultKind::Mix => {}
    }
}

/// Fills a disk. The first failed write halts the node, so it is restarted once there is space.
fn add_full_disk(fault: Fault, targets: &NemesisTargets, schedule: &mut FaultSchedule) {
    let Fault { at, end, node_index, .. } = fault;
    let node = &targets.nodes[node_index];
    schedule.push(at, format!("disk {node} full"));
    schedule.end_node_fault(end, node, NodeProperty::Capacity);
    schedule.push(end, format!("restart {node}"));
    schedule.nodes[node_index].down_until = FaultEnd::at(end);
}

fn add_lying_disk(
    fault: Fault,
    targets: &NemesisTargets,
    schedule: &mut FaultSchedule,
    rng: &mut Rng,
) {
    let Fault { at, end, node_index, .. } = fault;
    let node = &targets.nodes[node_index];
    let lag = random_duration(rng, DURABILITY_LAG);
    schedule.push(at, format!("disk {node} lie {}ms", lag.0 / 1_000));
    schedule.end_node_fault(end, node, NodeProperty::DurabilityLag);
    // The last write becomes durable `lag` after the fault ends.
    schedule.nodes[node_index].unsynced_until = FaultEnd::at(end + lag + SYNC_MARGIN);
    schedule.nodes[node_index].down_until = FaultEnd::at(end);
}

fn add_blackout(fault: Fault, nodes: &[String], schedule: &mut FaultSchedule) {
    let Fault { at, end, .. } = fault;
    let all_nodes = nodes.join(" ");
    schedule.push(at, format!("crash {all_nodes}"));
    schedule.push(end, format!("restart {all_nodes}"));
    for node in &mut schedule.nodes {
        node.down_until = FaultEnd::at(end);
    }
}

/// Puts the victim on the left side. Each other node joins it with a probability of 40 %.
fn add_partition(fault: Fault, nodes: &[String], schedule: &mut FaultSchedule, rng: &mut Rng) {
    let Fault { kind, at, end, node_index } = fault;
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
    schedule.push(at, format!("partition {} {separator} {}", left.join(" "), right.join(" ")));
    schedule.push(end, String::from("heal"));
    schedule.partitioned_until = FaultEnd::at(end);
}

/// Drops, duplicates or reorders a percentage of all messages.
fn add_message_fault(
    fault: Fault,
    property: LinkProperty,
    schedule: &mut FaultSchedule,
    rng: &mut Rng,
) {
    let Fault { at, end, .. } = fault;
    let value = rng.between(5, 30) as u32 * PERCENT;
    schedule.add_link_fault(LinkSetting { property, links: None, value, at, end });
    schedule.link_fault_until = FaultEnd::at(end);
    if property == LinkProperty::Loss {
        schedule.lossy_until = FaultEnd::at(end);
    }
}

/// Slows a node's links. Where slowdowns overlap, the one that began last applies.
fn add_slowdown(fault: Fault, node: &str, schedule: &mut FaultSchedule, rng: &mut Rng) {
    schedule.add_link_fault(LinkSetting {
        property: LinkProperty::Slowdown,
        links: Some(String::from(node)),
        value: rng.between(5, 50) as u32 * NO_SLOWDOWN,
        at: fault.at,
        end: fault.end,
    });
}

fn add_replay(fault: Fault, nodes: &[String], schedule: &mut FaultSchedule, rng: &mut Rng) {
    let Fault { at, node_index, .. } = fault;
    let node = &nodes[node_index];
    // Step 1 to n - 1 places on from the sender, which reaches any node but itself.
    let other = (node_index as u64 + rng.between(1, nodes.len() as u64 - 1)) as usize;
    let to = &nodes[other % nodes.len()];
    // Duplicating a message and delaying one copy makes it arrive again after newer ones.
    schedule.push(at, format!("duplicate {node} -> {to}"));
    schedule.push(at, format!("delay {node} -> {to} by {}ms", rng.between(1, 1_000)));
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

fn add_membership_change(
    fault: Fault,
    targets: &NemesisTargets,
    schedule: &mut FaultSchedule,
    rng: &mut Rng,
) {
    let Fault { at, node_index, .. } = fault;
    let nodes = &targets.nodes;
    // The victim stays a member, and each other node does with a probability of 70 %.
    let members: Vec<usize> = (0..targets.numbered_nodes().len())
        .filter(|other| *other == node_index || rng.bernoulli(70 * PERCENT))
        .collect();
    // A majority of the new membership must have intact disks.
    let lost_disks =
        members.iter().filter(|index| schedule.nodes[**index].has_unreliable_disk(at)).count();
    if 2 * lost_disks < members.len() {
        let names: Vec<&str> = members.iter().map(|other| nodes[*other].as_str()).collect();
        schedule.push(at, format!("members {}", names.join(" ")));
        schedule.min_members = schedule.min_members.min(members.len());
    }
}
