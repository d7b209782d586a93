//! Pairs recovery statements with their faults: `restart n3` undoes `crash n3`, and `heal` all
//! earlier network partitions.
//!
//! The shrinker minimizes a failing scenario by deleting its statements. It removes a recovery
//! exactly when it removes all of its faults. Removing only the recovery would make a transient
//! fault permanent; removing only the crash would leave `restart n3` to reboot a healthy node,
//! which is itself a fault.
//!
//! Each statement is first reduced to its *effects*: the things that it breaks or recovers, such as
//! the power of n3 or the loss rate of a link. [`recoveries`] then goes through the statements in
//! order of time with a list of the active faults, and pairs each recovery with those that it
//! matches. For example, in `lose 9%`, `lose n1 0%`, `lose 0%`, the second statement undoes part of
//! the first, which therefore stays active. Both later statements are paired with it.

use crate::scenario::ast::DiskChange;
use crate::scenario::{ClusterSpec, Command, Scenario, Statement, TargetedCommand, When};
use crate::session::build::apply_disk_change;
use crate::session::describe::NORMAL_SPEED_PERCENT;
use crate::session::script::initial_commands;
use Direction::{Breaks, Recovers};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_sim::{DiskProfile, LinkChange, LinkProfile, NodeCostChange};

/// The bandwidth of a link, disk or network card that has no limit.
const UNLIMITED_RATE: u64 = 0;

/// A statement that only undoes faults. Statements are identified by their source lines.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Recovery {
    pub line: u32,
    /// The statements that it undoes, in ascending order.
    pub fault_lines: Vec<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FaultKind {
    /// A crash, or a disk fault that requires a restart.
    NodeDown,
    Pause,
    Partition,
    /// The link setting with this name. Each setting breaks and recovers on its own.
    Link(&'static str),
    /// The disk setting with this name.
    Disk(&'static str),
    /// The processing cost with this name.
    NodeCost(&'static str),
    ClockSkew,
    ClockDrift,
    /// State changed by a command that only one lab has, such as a Raft membership change. Holds
    /// the command's keyword.
    Lab(&'static str),
    Membership,
}

/// Something that can be broken.
#[derive(Clone, Debug)]
struct FaultTarget {
    kind: FaultKind,
    /// The affected node, link or (for `FaultKind::Lab`) cluster; `None` means all of them.
    name: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Direction {
    Breaks,
    Recovers,
}

impl Direction {
    fn recovers_if(is_healthy_again: bool) -> Self {
        if is_healthy_again { Self::Recovers } else { Self::Breaks }
    }
}

/// What a statement does to one target.
struct Effect {
    target: FaultTarget,
    direction: Direction,
}

impl Effect {
    fn new(kind: FaultKind, name: Option<String>, direction: Direction) -> Self {
        Self { target: FaultTarget { kind, name }, direction }
    }
}

/// A target that the statement on `line` breaks.
struct InjectedFault {
    target: FaultTarget,
    line: u32,
}

/// The effects of the statement on `line`.
struct StatementEffects {
    line: u32,
    effects: Vec<Effect>,
}

impl StatementEffects {
    fn targets(&self, direction: Direction) -> impl Iterator<Item = &FaultTarget> {
        let matching = self.effects.iter().filter(move |effect| effect.direction == direction);
        matching.map(|effect| &effect.target)
    }

    fn faults(&self) -> impl Iterator<Item = InjectedFault> {
        let line = self.line;
        self.targets(Breaks).map(move |target| InjectedFault { target: target.clone(), line })
    }

    /// Returns `None` if the statement undoes nothing, or if it also injects a fault.
    fn to_recovery(&self, mut fault_lines: Vec<u32>) -> Option<Recovery> {
        if fault_lines.is_empty() || self.targets(Breaks).next().is_some() {
            return None;
        }
        fault_lines.sort();
        fault_lines.dedup();
        Some(Recovery { line: self.line, fault_lines })
    }
}

/// Finds the scenario's recovery statements.
pub fn recoveries(scenario: &Scenario) -> Vec<Recovery> {
    // `at` statements have a definite order. `every` and `when` statements may run before or after
    // any other, so their faults pair with all matching recoveries, and their recoveries with all
    // matching faults.
    let (mut times_and_indexes, mut unordered) = (Vec::new(), Vec::new());
    for (index, statement) in scenario.statements.iter().enumerate() {
        match statement.when {
            When::Start => {}
            When::At(time) => times_and_indexes.push((time, index)),
            When::Every { .. } | When::On { .. } => unordered.push(statement),
        }
    }
    times_and_indexes.sort();
    let ordered = times_and_indexes.into_iter().map(|(_, index)| &scenario.statements[index]);

    let mut clock_offsets = BTreeMap::new();
    let mut effects_of = |statement: &Statement| StatementEffects {
        line: statement.line,
        effects: effects(scenario, &statement.command, &mut clock_offsets),
    };
    let ordered: Vec<StatementEffects> = ordered.map(&mut effects_of).collect();
    let unordered: Vec<StatementEffects> = unordered.into_iter().map(effects_of).collect();
    let unordered_faults: Vec<InjectedFault> =
        unordered.iter().flat_map(StatementEffects::faults).collect();

    let mut found = Vec::new();
    let mut active_faults: Vec<InjectedFault> = Vec::new();
    for statement in &ordered {
        let mut fault_lines = Vec::new();
        for recovered in statement.targets(Recovers) {
            fault_lines.extend(undone_lines(recovered, &active_faults));
            fault_lines.extend(undone_lines(recovered, &unordered_faults));
            active_faults.retain(|fault| !covers(recovered, &fault.target));
        }
        active_faults.extend(statement.faults());
        found.extend(statement.to_recovery(fault_lines));
    }

    let all_faults: Vec<InjectedFault> =
        ordered.iter().chain(&unordered).flat_map(StatementEffects::faults).collect();
    for statement in &unordered {
        let targets = statement.targets(Recovers);
        let fault_lines = targets.flat_map(|recovered| undone_lines(recovered, &all_faults));
        found.extend(statement.to_recovery(fault_lines.collect()));
    }
    found
}

/// The lines of the `faults` that are at least partly undone when `recovered` recovers.
fn undone_lines(recovered: &FaultTarget, faults: &[InjectedFault]) -> Vec<u32> {
    let undone = faults.iter().filter(|fault| overlaps(recovered, &fault.target));
    undone.map(|fault| fault.line).collect()
}

/// Whether the recovery undoes the whole fault.
fn covers(recovered: &FaultTarget, broken: &FaultTarget) -> bool {
    recovered.kind == broken.kind
        && match (&recovered.name, &broken.name) {
            (None, _) => true,
            (Some(_), None) => false,
            (Some(recovered), Some(broken)) => includes(recovered, broken),
        }
}

/// Whether the recovery undoes at least part of the fault.
fn overlaps(recovered: &FaultTarget, broken: &FaultTarget) -> bool {
    covers(recovered, broken) || covers(broken, recovered)
}

/// Whether `name` denotes every node that `other` does. For example, `n1` includes `a.n1`, but not
/// the reverse, because `n1` stands for a node of each cluster.
fn includes(name: &str, other: &str) -> bool {
    other.strip_suffix(name).is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
}

/// The faults that a command injects or undoes. `clock_offsets` accumulates clock skew per node.
fn effects(
    scenario: &Scenario,
    command: &Command,
    clock_offsets: &mut BTreeMap<String, i64>,
) -> Vec<Effect> {
    let node_effects = |kind: FaultKind, names: &[String], direction: Direction| -> Vec<Effect> {
        let nodes = expand_names(scenario, names).into_iter();
        nodes.map(|node| Effect::new(kind, Some(node), direction)).collect()
    };
    match command {
        Command::Crash(names) | Command::Wipe(names) | Command::Corrupt(names) => {
            node_effects(FaultKind::NodeDown, names, Breaks)
        }
        Command::Pause(names) => node_effects(FaultKind::Pause, names, Breaks),
        Command::Resume(names) => node_effects(FaultKind::Pause, names, Recovers),
        Command::Restart(names) => {
            let mut all = node_effects(FaultKind::NodeDown, names, Recovers);
            all.extend(node_effects(FaultKind::Pause, names, Recovers));
            all
        }
        Command::Partition { .. } => Vec::from([Effect::new(FaultKind::Partition, None, Breaks)]),
        Command::Heal => Vec::from([Effect::new(FaultKind::Partition, None, Recovers)]),
        Command::Link { from, to, bidirectional, change } => {
            link_effects(scenario, from, to, *bidirectional, change)
        }
        Command::Disk(names, change) => disk_effects(scenario, names, change),
        Command::SetNodeCosts(names, change) => cost_effects(scenario, names, change),
        Command::Skew { nodes: names, offset_micros: skew } => {
            // Skews add up, so a skew is a recovery if it brings the node's total back to zero.
            let skew_effects = expand_names(scenario, names).into_iter().map(|node| {
                let offset = clock_offsets.entry(node.clone()).or_default();
                *offset = offset.saturating_add(*skew);
                Effect::new(FaultKind::ClockSkew, Some(node), Direction::recovers_if(*offset == 0))
            });
            skew_effects.collect()
        }
        Command::Drift { nodes: names, drift_ppm } => {
            node_effects(FaultKind::ClockDrift, names, Direction::recovers_if(*drift_ppm == 0))
        }
        Command::Lab(_) if let Some(names) = command.joining_nodes() => {
            node_effects(FaultKind::Membership, names, Recovers)
        }
        Command::Lab(targeted) => lab_effect(scenario, targeted).into_iter().collect(),
        Command::Leave(names) => node_effects(FaultKind::Membership, names, Breaks),
        Command::Join { nodes: names, .. } => node_effects(FaultKind::Membership, names, Recovers),
        // No statement undoes these commands, so there is nothing to pair.
        Command::EnableTornWrites(_)
        | Command::Intercept { .. }
        | Command::Weight { .. }
        | Command::Split { .. }
        | Command::Merge { .. }
        | Command::Move { .. }
        | Command::Get { .. }
        | Command::Put { .. }
        | Command::Delete { .. }
        | Command::Batch { .. }
        | Command::Traffic(_)
        | Command::ChangeTraffic(_)
        | Command::ChangeRate { .. }
        | Command::StopTraffic(_)
        | Command::Nemesis(_)
        | Command::Caption(_)
        | Command::Stop => Vec::new(),
    }
}

/// A statement's change to one setting of a link, disk or CPU.
#[derive(Clone, Copy)]
struct SettingChange {
    setting: &'static str,
    direction: Direction,
}

/// A `new` value is a recovery if the scenario began with it, or if it is the `healthy` one.
/// Returns `None` if the statement leaves the setting alone.
fn classify<T: Copy + PartialEq>(
    setting: &'static str,
    new: Option<T>,
    initial: T,
    healthy: T,
) -> Option<SettingChange> {
    let new = new?;
    let direction = Direction::recovers_if(new == initial || new == healthy);
    Some(SettingChange { setting, direction })
}

fn link_effects(
    scenario: &Scenario,
    from: &[String],
    to: &[String],
    bidirectional: bool,
    change: &LinkChange,
) -> Vec<Effect> {
    let (default, mut initial) = (LinkProfile::default(), LinkProfile::default());
    for command in initial_commands(scenario) {
        let Command::Link { from: senders, to: receivers, bidirectional: both_ways, change } =
            command
        else {
            continue;
        };
        let is_for_all_links = senders.is_empty() && receivers.is_empty();
        let is_for_same_links =
            senders.as_slice() == from && receivers.as_slice() == to && *both_ways == bidirectional;
        if is_for_all_links || is_for_same_links {
            change.apply(&mut initial);
        }
    }
    let changes = [
        classify("latency", change.latency, initial.latency, default.latency),
        classify("bandwidth", change.bandwidth, initial.bandwidth, UNLIMITED_RATE),
        classify("loss", change.loss_ppm, initial.loss_ppm, 0),
        classify("duplication", change.duplicate_ppm, initial.duplicate_ppm, 0),
        classify("reordering", change.reorder_ppm, initial.reorder_ppm, 0),
        classify(
            "slowdown",
            change.slowdown_percent,
            initial.slowdown_percent,
            default.slowdown_percent,
        ),
    ];
    // Two statements affect the same links if they list the same nodes, in any order.
    let side = |names: &[String]| {
        let mut nodes = expand_names(scenario, names);
        nodes.sort();
        nodes.join(" ")
    };
    let is_for_all_links = from.is_empty() && to.is_empty();
    let one_way = |senders: &[String], receivers: &[String]| {
        (!is_for_all_links).then(|| format!("{}>{}", side(senders), side(receivers)))
    };
    // Each direction breaks and recovers on its own.
    let mut links = Vec::from([one_way(from, to)]);
    if bidirectional {
        links.push(one_way(to, from));
    }
    setting_effects(FaultKind::Link, &links, &changes)
}

fn disk_effects(scenario: &Scenario, names: &[String], change: &DiskChange) -> Vec<Effect> {
    let (default, mut initial) = (DiskProfile::default(), DiskProfile::default());
    for command in initial_commands(scenario) {
        if let Command::Disk(nodes, change) = command
            && (nodes.is_empty() || nodes.as_slice() == names)
        {
            apply_disk_change(&mut initial, change);
        }
    }
    let capacity = classify("capacity", change.capacity, initial.capacity, None);
    let failure_rate = classify("failure rate", change.failure_ppm, initial.failure_ppm, 0);
    let changes = [
        classify("latency", change.write_latency, initial.access_latency, default.access_latency),
        classify("sync latency", change.sync_latency, initial.sync_latency, default.sync_latency),
        classify("sync depth", change.sync_depth, initial.sync_depth, default.sync_depth),
        classify("group commit", change.group_commit, initial.group_commit, default.group_commit),
        classify("bandwidth", change.bandwidth, initial.bandwidth, UNLIMITED_RATE),
        classify("durability lag", change.durability_lag, initial.durability_lag, None),
        capacity,
        failure_rate,
    ];
    let nodes = nodes_or_all(scenario, names);
    let mut effects = setting_effects(FaultKind::Disk, &nodes, &changes);
    // A reduced capacity or a raised failure rate can make a write fail, which halts the process
    // until it is restarted.
    if [capacity, failure_rate].iter().flatten().any(|change| change.direction == Breaks) {
        effects
            .extend(nodes.into_iter().map(|node| Effect::new(FaultKind::NodeDown, node, Breaks)));
    }
    effects
}

fn cost_effects(scenario: &Scenario, names: &[String], change: &NodeCostChange) -> Vec<Effect> {
    // The initial costs. By default, processing is free and the network card is unlimited.
    let (mut per_message, mut per_entry) = (Duration::ZERO, Duration::ZERO);
    let (mut nic_rate, mut slowdown) = (UNLIMITED_RATE, NORMAL_SPEED_PERCENT);
    for command in initial_commands(scenario) {
        if let Command::SetNodeCosts(nodes, initial) = command
            && (nodes.is_empty() || nodes.as_slice() == names)
        {
            per_message = initial.per_message.unwrap_or(per_message);
            per_entry = initial.per_entry.unwrap_or(per_entry);
            nic_rate = initial.nic_rate.unwrap_or(nic_rate);
            slowdown = initial.slowdown_percent.unwrap_or(slowdown);
        }
    }
    let changes = [
        classify("per message", change.per_message, per_message, Duration::ZERO),
        classify("per entry", change.per_entry, per_entry, Duration::ZERO),
        classify("network card", change.nic_rate, nic_rate, UNLIMITED_RATE),
        classify("slowdown", change.slowdown_percent, slowdown, NORMAL_SPEED_PERCENT),
    ];
    setting_effects(FaultKind::NodeCost, &nodes_or_all(scenario, names), &changes)
}

/// Only the lab knows what its command does. The command is a recovery if it returns some cluster
/// to its initial state, and has no effect here if no cluster has an opinion.
fn lab_effect(scenario: &Scenario, targeted: &TargetedCommand) -> Option<Effect> {
    let TargetedCommand { cluster, keyword, command, .. } = targeted;
    let resolve_short_names = |name: &str| -> Vec<String> {
        let nodes = scenario.resolve_nodes(name).into_iter();
        nodes.map(|node| node.rsplit_once('.').map_or(node, |(_, short)| short).into()).collect()
    };
    let is_target = |spec: &&ClusterSpec| cluster.as_ref().is_none_or(|name| *name == spec.name);
    let opinions = scenario.clusters.iter().filter(is_target).filter_map(|spec| {
        spec.lab_spec.restores_initial_state(command, &spec.common, &resolve_short_names)
    });
    let restores_some_cluster = opinions.reduce(|earlier, restores| earlier || restores)?;
    let direction = Direction::recovers_if(restores_some_cluster);
    Some(Effect::new(FaultKind::Lab(keyword), cluster.clone(), direction))
}

/// One effect for each changed setting of each named node or link.
fn setting_effects(
    kind: fn(&'static str) -> FaultKind,
    names: &[Option<String>],
    changes: &[Option<SettingChange>],
) -> Vec<Effect> {
    let mut effects = Vec::new();
    for change in changes.iter().flatten() {
        for name in names {
            effects.push(Effect::new(kind(change.setting), name.clone(), change.direction));
        }
    }
    effects
}

/// Replaces the name of each node set, rack or region with the names of its nodes.
fn expand_names(scenario: &Scenario, names: &[String]) -> Vec<String> {
    names.iter().flat_map(|name| scenario.resolve_nodes(name)).map(String::from).collect()
}

/// The `FaultTarget::name` of each node. A statement that names no node applies to all of them.
fn nodes_or_all(scenario: &Scenario, names: &[String]) -> Vec<Option<String>> {
    let nodes = expand_names(scenario, names);
    if nodes.is_empty() { Vec::from([None]) } else { nodes.into_iter().map(Some).collect() }
}
