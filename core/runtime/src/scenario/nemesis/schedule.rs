//! Generates the fault schedule to which a `nemesis` statement expands.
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
//! [`FaultKind`] describes the faults. A disk *lies* if it acknowledges writes before they are
//! durable.

use super::targets::NemesisTargets;
use super::{DurationRange, FaultKind, MAX_FAULTS, NemesisSpec};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, Rng, Time};

/// Base of the RNG stream labels; each nemesis adds its statement index.
const NEMESIS_RNG_STREAM: u64 = 0x6e65_6d65;
/// One percent in parts per million, the unit of `Rng::bernoulli`.
const PERCENT: u32 = 10_000;
const MIN_FAULT_INTERVAL: Duration = Duration::millis(1);
/// Assumed time for a replica to receive the writes that it missed.
const CATCH_UP_TIME: Duration = Duration::millis(5_000);
/// How long before they are durable a lying disk acknowledges its writes.
const DURABILITY_LAG: DurationRange =
    DurationRange { min: Duration::millis(1), max: Duration::millis(200) };
/// Extra time for the last write of a lying disk to become durable.
const SYNC_MARGIN: Duration = Duration::millis(500);
/// Limit on the nodes that one nemesis adds.
const MAX_JOINS: usize = 2;

/// A fault that has been drawn, and that is skipped if it conflicts with the schedule so far.
#[derive(Clone, Copy, Debug)]
struct Fault {
    kind: FaultKind,
    at: Time,
    /// The time of the recovery, for the kinds of fault that have one.
    end: Time,
    /// The victim, as an index into `NemesisTargets::nodes`.
    node_index: usize,
}

/// A command of the schedule, as scenario text.
#[derive(Debug)]
struct TimedCommand {
    at: Time,
    text: String,
}

/// The end times of the faults scheduled so far on one node.
#[derive(Clone, Copy, Debug, Default)]
struct NodeFaults {
    /// The node is crashed or paused. A full or lying disk also counts, to keep faults from
    /// overlapping.
    down_until: Time,
    /// The disk was wiped or corrupted, and its data has not been re-replicated yet.
    disk_lost_until: Time,
    /// The disk may hold acknowledged writes that are not durable.
    unsynced_until: Time,
}

impl NodeFaults {
    /// Whether the node is up and its disk is honest. No protocol tolerates the crash of a node
    /// whose disk lies about fsync.
    fn may_crash(self, at: Time) -> bool {
        self.down_until <= at && self.unsynced_until <= at
    }

    /// Whether the disk lacks acknowledged writes, or would lack them after a crash.
    fn has_unreliable_disk(self, at: Time) -> bool {
        self.disk_lost_until > at || self.unsynced_until > at
    }
}

/// Whether replicas may still lack writes at `at`, because of a fault that ends at `until`. An
/// end time of zero means that there has been no such fault.
fn may_be_catching_up(until: Time, at: Time) -> bool {
    until > Time::ZERO && until + CATCH_UP_TIME > at
}

/// The commands generated so far, and the time until which each of their effects lasts.
struct FaultSchedule {
    /// In the order of their generation.
    commands: Vec<TimedCommand>,
    nodes: Vec<NodeFaults>,
    partitioned_until: Time,
    /// End of message loss, duplication or reordering.
    link_fault_until: Time,
    /// End of message loss alone.
    lossy_until: Time,
    /// Nodes that have joined and not left.
    added_nodes: Vec<String>,
    join_count: usize,
    /// The size of the smallest Raft membership requested so far.
    min_members: usize,
    /// End of the latest fault that was aimed at the leader.
    leader_fault_until: Time,
}

impl FaultSchedule {
    fn push(&mut self, at: Time, text: String) {
        self.commands.push(TimedCommand { at, text });
    }

    /// Whether every acknowledged write would survive if the victim lost its disk at `at`.
    fn tolerates_disk_loss(&self, targets: &NemesisTargets, victim_index: usize, at: Time) -> bool {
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
    fn add_outage(&mut self, fault: Fault, node: &str, stop: &str, recover: &str) {
        self.push(fault.at, format!("{stop} {node}"));
        self.push(fault.end, format!("{recover} {node}"));
        self.nodes[fault.node_index].down_until = fault.end;
    }

    /// Counts a disk as lost until the cluster has repaired it, after the node's return at `end`.
    fn mark_disk_lost(&mut self, targets: &NemesisTargets, node_index: usize, end: Time) {
        self.nodes[node_index].disk_lost_until =
            targets.repair_time.map_or(Time::NEVER, |repair_time| end + repair_time);
    }
}

/// The statements that a nemesis expands to, in time order.
pub(super) fn generate_schedule(
    spec: &NemesisSpec,
    seed: u64,
    statement_index: u64,
    targets: &NemesisTargets,
) -> Vec<String> {
    let nodes = &targets.nodes;
    let mut rng = Rng::derive(seed, NEMESIS_RNG_STREAM + statement_index);
    let faults = select_faults(spec, targets, &mut rng);
    let mut schedule = FaultSchedule {
        commands: Vec::new(),
        nodes: alloc::vec![NodeFaults::default(); nodes.len()],
        partitioned_until: Time::ZERO,
        link_fault_until: Time::ZERO,
        lossy_until: Time::ZERO,
        added_nodes: Vec::new(),
        join_count: 0,
        min_members: targets.numbered_nodes().len(),
        leader_fault_until: Time::ZERO,
    };
    let mut at = spec.from;
    let mut count = 0;
    while at < spec.until && count < MAX_FAULTS && !nodes.is_empty() && !faults.is_empty() {
        count += 1;
        let kind = faults[rng.below(faults.len() as u64) as usize];
        let end = at + random_duration(&mut rng, spec.duration_range);
        let end = end.min(spec.until);
        let node_index = rng.below(nodes.len() as u64) as usize;
        // With `targets_leader`, aim half of the faults at the leader. The others, and those that
        // cannot be aimed at it, hit the random node.
        let fault = Fault { kind, at, end, node_index };
        let aims_at_leader = spec.targets_leader && rng.bernoulli(50 * PERCENT);
        let hit_leader = aims_at_leader && add_leader_fault(fault, &mut schedule, &mut rng);
        if !hit_leader {
            add_fault(fault, targets, &mut schedule, &mut rng);
        }
        at += random_duration(&mut rng, spec.interval_range).max(MIN_FAULT_INTERVAL);
    }
    // Restore the original membership at the end.
    if faults.contains(&FaultKind::Members) {
        schedule.push(spec.until, format!("members {}", targets.numbered_nodes().join(" ")));
    }
    let mut commands = schedule.commands;
    // The sort is stable, so commands at the same time keep their order.
    commands.sort_by_key(|command| command.at);
    let format_statement =
        |command: &TimedCommand| format!("at {} {}", format_time(command.at), command.text);
    commands.iter().map(format_statement).collect()
}

fn random_duration(rng: &mut Rng, range: DurationRange) -> Duration {
    Duration(rng.between(range.min.0, range.max.0))
}

/// The named fault kinds. The keyword `mix` adds a nonempty random subset of the other ones.
fn select_faults(spec: &NemesisSpec, targets: &NemesisTargets, rng: &mut Rng) -> Vec<FaultKind> {
    let mut faults: Vec<FaultKind> =
        spec.faults.iter().copied().filter(|kind| *kind != FaultKind::Mix).collect();
    if !spec.faults.contains(&FaultKind::Mix) {
        return faults;
    }
    let candidates: Vec<FaultKind> = FaultKind::ALL
        .into_iter()
        .filter(|kind| *kind != FaultKind::Mix && targets.supports(*kind) && !faults.contains(kind))
        .collect();
    // Each schedule draws its own probability, 15% to 70%, of including a fault kind.
    let inclusion_ppm = rng.between(150_000, 700_000) as u32;
    let explicit_count = faults.len();
    for kind in &candidates {
        if rng.bernoulli(inclusion_ppm) {
            faults.push(*kind);
        }
    }
    // If the draws included no kind at all, pick one.
    if faults.len() == explicit_count
        && let Some(kind) = candidates.get(rng.below(candidates.len().max(1) as u64) as usize)
    {
        faults.push(*kind);
    }
    faults
}

/// Aims a fault at the node that leads when it strikes. Returns false, and adds nothing, if this
/// kind of fault cannot be aimed or conflicts with an earlier one.
fn add_leader_fault(fault: Fault, schedule: &mut FaultSchedule, rng: &mut Rng) -> bool {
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
fn add_fault(fault: Fault, targets: &NemesisTargets, schedule: &mut FaultSchedule, rng: &mut Rng) {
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
            schedule.push(at, format!("disk {node} lie {}", format_time(Time(lag.0))));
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
        FaultKind::Slow => {
            schedule.push(at, format!("slow {node} {}x", rng.between(5, 50)));
            schedule.push(end, format!("slow {node} 1x"));
        }
        FaultKind::Replay if nodes.len() > 1 => {
            // Step 1 to n - 1 places on from the sender, which reaches any node but itself.
            let other = (node_index as u64 + rng.between(1, nodes.len() as u64 - 1)) as usize;
            let to = &nodes[other % nodes.len()];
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

fn format_time(at: Time) -> String {
    format!("{}ms", at.0 / 1_000)
}
