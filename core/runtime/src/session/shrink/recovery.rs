//! Pairs recovery statements with their faults: `restart n3` undoes `crash n3`, and `heal` all
//! earlier network partitions.
//!
//! The shrinker minimizes a failing scenario by deleting its statements. It removes a recovery
//! exactly when it removes all of its faults. Removing only the recovery would make a transient
//! fault permanent; removing only the crash would leave `restart n3` to reboot a healthy node,
//! which is itself a fault.

use crate::scenario::{ClusterSpec, Command, Scenario, Statement, TargetedCommand, When};
use crate::session::build::apply_disk_change;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_sim::{DiskProfile, LinkProfile, NodeCostChange};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FaultKind {
    /// A crash, or a disk fault that requires a restart.
    NodeDown,
    Pause,
    Partition,
    /// A link setting such as latency, by its index in the link `settings` array in `effects`.
    Link(usize),
    /// A disk setting, by its index in the disk `settings` array in `effects`.
    Disk(usize),
    /// A processing cost, by its index in the `costs` array in `effects`.
    NodeCost(usize),
    ClockSkew,
    ClockDrift,
    /// State changed by a command that only one lab (simulated system) has, such as a Raft
    /// membership change. Holds the command's keyword.
    Lab(&'static str),
    Membership,
}

/// A fault kind and the affected node, link or (for `Lab`) cluster; `None` means all.
type FaultTarget = (FaultKind, Option<String>);

/// A target, and whether the statement `RECOVERS` or `BREAKS` it.
type Effect = (FaultTarget, bool);

const RECOVERS: bool = true;
const BREAKS: bool = false;

/// Each recovery statement's line, with the lines of the faults it undoes.
pub fn recoveries(scenario: &Scenario) -> Vec<(u32, Vec<u32>)> {
    let (mut timed, mut untimed): (Vec<(Time, usize)>, Vec<&Statement>) = (Vec::new(), Vec::new());
    for (index, statement) in scenario.statements.iter().enumerate() {
        match statement.when {
            When::Start => {}
            When::At(at) => timed.push((at, index)),
            When::Every { .. } | When::On { .. } => untimed.push(statement),
        }
    }
    timed.sort();
    let timed: Vec<&Statement> =
        timed.into_iter().map(|(_, index)| &scenario.statements[index]).collect();
    let mut clock_offsets = BTreeMap::new();
    let mut with_effects = |statements: &[&Statement]| -> Vec<(u32, Vec<Effect>)> {
        let effects =
            |it: &&Statement| (it.line, effects(scenario, &it.command, &mut clock_offsets));
        statements.iter().map(effects).collect()
    };
    let (timed, untimed) = (with_effects(&timed), with_effects(&untimed));
    // The untimed statements, `every` and `when`, may run before or after any other. Their faults
    // therefore pair with all matching recoveries, and their recoveries with all matching faults.
    let injected = |statements: &[(u32, Vec<Effect>)]| -> Vec<(FaultTarget, u32)> {
        let faults = statements.iter().flat_map(|(line, effects)| {
            effects
                .iter()
                .filter(|(_, recovers)| !recovers)
                .map(|(target, _)| (target.clone(), *line))
        });
        faults.collect()
    };
    let untimed_faults = injected(&untimed);
    let mut active: Vec<(FaultTarget, u32)> = Vec::new();
    let mut found = Vec::new();
    for (line, effects) in &timed {
        let mut faults = Vec::new();
        for (recovery, _) in effects.iter().filter(|(_, recovers)| *recovers) {
            faults.extend(recovered_lines(recovery, &active));
            faults.extend(recovered_lines(recovery, &untimed_faults));
            active.retain(|(target, _)| !covers(recovery, target));
        }
        let faulted = effects.iter().filter(|(_, recovers)| !recovers);
        active.extend(faulted.map(|(target, _)| (target.clone(), *line)));
        found.push((*line, faults, effects));
    }
    let all: Vec<(FaultTarget, u32)> =
        untimed_faults.iter().cloned().chain(injected(&timed)).collect();
    for (line, effects) in &untimed {
        let recovery = effects.iter().filter(|(_, recovers)| *recovers);
        let faults = recovery.flat_map(|(recovery, _)| recovered_lines(recovery, &all)).collect();
        found.push((*line, faults, effects));
    }
    found
        .into_iter()
        // A statement that also injects a fault is not a recovery.
        .filter(|(_, faults, effects)| {
            !faults.is_empty() && effects.iter().all(|(_, recovers)| *recovers)
        })
        .map(|(line, mut faults, _)| {
            faults.sort();
            faults.dedup();
            (line, faults)
        })
        .collect()
}

fn recovered_lines<'a>(
    recovery: &'a FaultTarget,
    faulted: &'a [(FaultTarget, u32)],
) -> impl Iterator<Item = u32> + 'a {
    faulted.iter().filter(|(target, _)| overlaps(recovery, target)).map(|(_, line)| *line)
}

/// Whether the recovery undoes the whole fault.
fn covers(recovery: &FaultTarget, faulted: &FaultTarget) -> bool {
    let ((recovered_kind, recovered_name), (fault_kind, faulted_name)) = (recovery, faulted);
    recovered_kind == fault_kind
        && match (recovered_name, faulted_name) {
            (None, _) => true,
            (Some(_), None) => false,
            (Some(one), Some(other)) => may_alias(one, other),
        }
}

/// Whether the recovery undoes at least part of the fault.
fn overlaps(recovery: &FaultTarget, faulted: &FaultTarget) -> bool {
    let ((recovered_kind, _), (fault_kind, faulted_name)) = (recovery, faulted);
    recovered_kind == fault_kind && faulted_name.is_none() || covers(recovery, faulted)
}

/// Whether two names can denote the same node, such as `n1` and the cluster-qualified `a.n1`.
fn may_alias(one: &str, other: &str) -> bool {
    let is_short_form_of = |short: &str, full: &str| {
        full.strip_suffix(short).is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
    };
    is_short_form_of(one, other) || is_short_form_of(other, one)
}

/// The faults that a command injects or undoes. `clock_offsets` accumulates clock skew per node.
fn effects(
    scenario: &Scenario,
    command: &Command,
    clock_offsets: &mut BTreeMap<String, i64>,
) -> Vec<Effect> {
    // The name of a node set, rack or geographic region expands to its nodes.
    let nodes = |names: &[String]| -> Vec<String> {
        let resolved = names.iter().flat_map(|name| scenario.resolve_nodes(name));
        resolved.map(String::from).collect()
    };
    let node_effects = |kind: FaultKind, names: &[String], recovers: bool| -> Vec<Effect> {
        nodes(names).into_iter().map(|name| ((kind, Some(name)), recovers)).collect()
    };
    match command {
        Command::Crash(names) | Command::Wipe(names) | Command::Corrupt(names) => {
            node_effects(FaultKind::NodeDown, names, BREAKS)
        }
        Command::Pause(names) => node_effects(FaultKind::Pause, names, BREAKS),
        Command::Resume(names) => node_effects(FaultKind::Pause, names, RECOVERS),
        Command::Restart(names) => {
            let mut all = node_effects(FaultKind::NodeDown, names, RECOVERS);
            all.extend(node_effects(FaultKind::Pause, names, RECOVERS));
            all
        }
        Command::Partition { .. } => Vec::from([((FaultKind::Partition, None), BREAKS)]),
        Command::Heal => Vec::from([((FaultKind::Partition, None), RECOVERS)]),
        Command::Link { from, to, bidirectional: is_bidirectional, change } => {
            let side = |names: &[String]| {
                let mut names = nodes(names);
                names.sort();
                names.join(" ")
            };
            let all_links = from.is_empty() && to.is_empty();
            let link_id =
                (!all_links).then(|| format!("{}>{}>{is_bidirectional}", side(from), side(to)));
            let (default, mut base) = (LinkProfile::default(), LinkProfile::default());
            for command in initial_commands(scenario) {
                if let Command::Link {
                    from: initial_from,
                    to: initial_to,
                    bidirectional: initial_bidirectional,
                    change,
                } = command
                    && (initial_from.is_empty() && initial_to.is_empty()
                        || (initial_from, initial_to, initial_bidirectional)
                            == (from, to, is_bidirectional))
                {
                    change.apply(&mut base);
                }
            }
            // A change is a recovery if it restores the scenario's initial value (`base`) or the
            // default. A bandwidth of 0 means unlimited.
            let settings = [
                change.latency.map(|it| it == base.latency || it == default.latency),
                change.bandwidth.map(|it| it == base.bandwidth || it == 0),
                change.loss_ppm.map(|it| it == base.loss_ppm || it == 0),
                change.duplicate_ppm.map(|it| it == base.duplicate_ppm || it == 0),
                change.reorder_ppm.map(|it| it == base.reorder_ppm || it == 0),
                change
                    .slowdown_percent
                    .map(|it| it == base.slowdown_percent || it == default.slowdown_percent),
            ];
            setting_effects(FaultKind::Link, &[link_id], &settings)
        }
        Command::Disk(names, change) => {
            let (default, mut base) = (DiskProfile::default(), DiskProfile::default());
            for command in initial_commands(scenario) {
                if let Command::Disk(others, change) = command
                    && (others.is_empty() || others == names)
                {
                    apply_disk_change(&mut base, change);
                }
            }
            let settings = [
                change
                    .write_latency
                    .map(|it| it == base.access_latency || it == default.access_latency),
                change.sync_latency.map(|it| it == base.sync_latency || it == default.sync_latency),
                change.sync_depth.map(|it| it == base.sync_depth || it == default.sync_depth),
                change.group_commit.map(|it| it == base.group_commit || it == default.group_commit),
                change.bandwidth.map(|it| it == base.bandwidth || it == 0),
                change.durability_lag.map(|it| it == base.durability_lag || it.is_none()),
                change.capacity.map(|it| it == base.capacity || it.is_none()),
                change.failure_ppm.map(|it| it == base.failure_ppm || it == 0),
            ];
            let mut all =
                setting_effects(FaultKind::Disk, &targets_or_all(nodes(names)), &settings);
            // A reduced capacity or a raised failure rate can make a write fail, which halts the
            // process until it is restarted.
            let [.., restores_capacity, restores_failure_rate] = settings;
            if restores_capacity == Some(false) || restores_failure_rate == Some(false) {
                let stopped = targets_or_all(nodes(names)).into_iter();
                all.extend(stopped.map(|name| ((FaultKind::NodeDown, name), BREAKS)));
            }
            all
        }
        Command::SetNodeCosts(names, change) => {
            // The defaults: processing is free, the NIC is unlimited, and the speed is normal.
            let mut base = NodeCostChange {
                per_message: Some(Duration::ZERO),
                per_entry: Some(Duration::ZERO),
                nic_rate: Some(0),
                slowdown_percent: Some(100),
            };
            for command in initial_commands(scenario) {
                if let Command::SetNodeCosts(others, specified) = command
                    && (others.is_empty() || others == names)
                {
                    base.per_message = specified.per_message.or(base.per_message);
                    base.per_entry = specified.per_entry.or(base.per_entry);
                    base.nic_rate = specified.nic_rate.or(base.nic_rate);
                    base.slowdown_percent = specified.slowdown_percent.or(base.slowdown_percent);
                }
            }
            let costs = [
                change.per_message.map(|it| base.per_message == Some(it) || it == Duration::ZERO),
                change.per_entry.map(|it| base.per_entry == Some(it) || it == Duration::ZERO),
                change.nic_rate.map(|it| base.nic_rate == Some(it) || it == 0),
                change.slowdown_percent.map(|it| base.slowdown_percent == Some(it) || it == 100),
            ];
            setting_effects(FaultKind::NodeCost, &targets_or_all(nodes(names)), &costs)
        }
        Command::Skew { nodes: names, offset_micros: skew } => {
            // Skews add up, so a skew is a recovery if it brings the node's total back to zero.
            let skew_effects = nodes(names).into_iter().map(|name| {
                let offset = clock_offsets.entry(name.clone()).or_default();
                *offset = offset.saturating_add(*skew);
                ((FaultKind::ClockSkew, Some(name)), *offset == 0)
            });
            skew_effects.collect()
        }
        Command::Drift { nodes: names, drift_ppm: drift } => {
            node_effects(FaultKind::ClockDrift, names, *drift == 0)
        }
        Command::Lab(_) if let Some(names) = command.joining_nodes() => {
            node_effects(FaultKind::Membership, names, RECOVERS)
        }
        Command::Lab(TargetedCommand { cluster, keyword, command: lab_command, .. }) => {
            let resolve_short_names = |name: &str| -> Vec<String> {
                let all = scenario.resolve_nodes(name).into_iter();
                all.map(|name| name.rsplit_once('.').map_or(name, |(_, short)| short).into())
                    .collect()
            };
            let is_target =
                |spec: &&ClusterSpec| cluster.as_ref().is_none_or(|name| *name == spec.name);
            let clusters = scenario.clusters.iter().filter(is_target);
            // Per cluster: true if the command restores the initial state, false if it departs from
            // it. Clusters for which it does neither are omitted.
            let restored: Vec<bool> = clusters
                .filter_map(|spec| {
                    spec.lab_spec.restores_initial_state(
                        lab_command,
                        &spec.common,
                        &resolve_short_names,
                    )
                })
                .collect();
            match restored.is_empty() {
                true => Vec::new(),
                false => Vec::from([(
                    (FaultKind::Lab(keyword), cluster.clone()),
                    restored.contains(&true),
                )]),
            }
        }
        Command::Leave(names) => node_effects(FaultKind::Membership, names, BREAKS),
        Command::Join { nodes: names, .. } => node_effects(FaultKind::Membership, names, RECOVERS),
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
        | Command::StopTraffic(_)
        | Command::Nemesis(_)
        | Command::Caption(_)
        | Command::Stop => Vec::new(),
    }
}

/// One effect per target and specified setting. `Some(true)` means the setting returns to its
/// baseline.
fn setting_effects(
    kind: fn(usize) -> FaultKind,
    targets: &[Option<String>],
    settings: &[Option<bool>],
) -> Vec<Effect> {
    let specified =
        settings.iter().enumerate().filter_map(|(index, recovers)| Some((index, (*recovers)?)));
    specified
        .flat_map(|(index, recovers)| {
            targets.iter().map(move |target| ((kind(index), target.clone()), recovers))
        })
        .collect()
}

/// An empty list becomes the wildcard target `None`.
fn targets_or_all(names: Vec<String>) -> Vec<Option<String>> {
    match names.is_empty() {
        true => Vec::from([None]),
        false => names.into_iter().map(Some).collect(),
    }
}

fn initial_commands(scenario: &Scenario) -> impl Iterator<Item = &Command> {
    let all = scenario.statements.iter().filter(|statement| statement.when == When::Start);
    all.map(|statement| &statement.command)
}
