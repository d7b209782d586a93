//! The nodes that a nemesis (a random fault generator) targets, and their fault tolerance.
//!
//! Only *active* clusters count: those that hold keys, have a built-in workload or elect a leader.
//! The fault keyword `MIX` stands for a random subset of all fault kinds.

use super::{MIX, NemesisSpec};
use crate::client::OpKind;
use crate::lab::ScenarioActivity;
use crate::scenario::ast::{Command, Scenario, Statement, When};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Duration;

#[derive(Clone, Debug, Default)]
pub(super) struct NemesisTargets {
    /// Names of the initial nodes: `n1`, `n2`, ..., then the named servers.
    pub(super) nodes: Vec<String>,
    numbered_node_count: usize,
    /// The supported subset of `LAB_SPECIFIC_FAULTS`.
    pub(super) lab_faults: Vec<&'static str>,
    pub(super) supports_join: bool,
    /// How many disks may be lost at once; the minimum over all clusters.
    pub(super) tolerated_disk_losses: usize,
    /// The shortest time in which a cluster re-replicates a lost disk; `None` if any never does.
    pub(super) repair_time: Option<Duration>,
    /// Some cluster acknowledges a write without waiting for replicas that are down.
    pub(super) acks_without_down_replicas: bool,
    /// Some cluster depends on wall clocks, so clock faults can affect it.
    pub(super) uses_wall_clock: bool,
    pub(super) any_node_may_crash: bool,
    /// Initial capacity of each node's disk, in bytes; `None` if unlimited.
    pub(super) disk_sizes: Vec<Option<u64>>,
}

impl NemesisTargets {
    pub(super) fn from_scenario(scenario: &Scenario) -> Self {
        let node_count =
            scenario.active_clusters().map(|cluster| cluster.common.nodes).max().unwrap_or(0);
        let is_supported = |fault: &&str| {
            scenario.active_clusters().any(|it| it.lab_spec.lab().faults.contains(fault))
        };
        let named_servers: BTreeSet<String> = scenario
            .active_clusters()
            .flat_map(|it| it.lab_spec.capabilities().named_servers())
            .collect();
        let numbered_nodes = (1..=node_count).map(|number| format!("n{number}"));
        let nodes: Vec<String> = numbered_nodes.chain(named_servers).collect();
        let mut targets = Self {
            numbered_node_count: node_count as usize,
            lab_faults: LAB_SPECIFIC_FAULTS.iter().copied().filter(is_supported).collect(),
            supports_join: scenario.active_clusters().any(|it| it.lab_spec.lab().supports_join),
            tolerated_disk_losses: usize::MAX,
            repair_time: scenario
                .active_clusters()
                .map(|it| it.lab_spec.capabilities().repair_time())
                .min()
                .flatten(),
            acks_without_down_replicas: scenario
                .active_clusters()
                .any(|it| it.lab_spec.lab().key_value().acks_without_down_replicas),
            uses_wall_clock: scenario.active_clusters().any(|it| {
                it.lab_spec.capabilities().uses_wall_clock(&it.common, activity(scenario))
            }),
            any_node_may_crash: may_crash(scenario),
            disk_sizes: alloc::vec![None; nodes.len()],
            nodes,
        };
        for statement in &scenario.statements {
            let (When::Start, Command::Disk(names, change)) = (&statement.when, &statement.command)
            else {
                continue;
            };
            for (size, node) in targets.disk_sizes.iter_mut().zip(&targets.nodes) {
                // A statement without names applies to all nodes. `change.size` is `None` to keep
                // the capacity, and `Some(None)` to make it unlimited.
                if names.is_empty() || names.contains(node) {
                    *size = change.capacity.unwrap_or(*size);
                }
            }
        }
        for cluster in scenario.active_clusters() {
            let Some(tolerated_disk_losses) =
                cluster.lab_spec.capabilities().tolerated_disk_losses(&cluster.common)
            else {
                continue;
            };
            targets.tolerated_disk_losses =
                targets.tolerated_disk_losses.min(tolerated_disk_losses as usize);
        }
        targets
    }

    pub(super) fn numbered_nodes(&self) -> &[String] {
        &self.nodes[..self.numbered_node_count]
    }

    pub(super) fn supports(&self, fault: &str) -> bool {
        match fault {
            "join" | "leave" => self.supports_join,
            _ => !LAB_SPECIFIC_FAULTS.contains(&fault) || self.lab_faults.contains(&fault),
        }
    }
}

/// Whether the scenario deletes keys or moves data. Either can make a cluster depend on wall
/// clocks: tombstones expire by them, and a moved key gets version timestamps from a second node's
/// clock.
fn activity(scenario: &Scenario) -> ScenarioActivity {
    let mut activity = ScenarioActivity::default();
    for statement in &scenario.statements {
        match &statement.command {
            Command::Delete { .. } => activity.deletes = true,
            Command::Batch { ops, .. } => {
                activity.deletes |= ops.iter().any(|op| op.kind == OpKind::Delete);
            }
            Command::Traffic(traffic) => {
                // The operation shares are in parts per million, and the remainder is deletes.
                activity.deletes |= traffic.get_ppm
                    + traffic.put_ppm
                    + traffic.append_ppm
                    + traffic.compare_and_swap_ppm
                    + traffic.scan_ppm
                    < 1_000_000;
            }
            command if command.joining_nodes().is_some() => activity.migrates_keys = true,
            Command::Leave(_)
            | Command::Weight { .. }
            | Command::Split { .. }
            | Command::Merge { .. }
            | Command::Move { .. } => activity.migrates_keys = true,
            Command::Nemesis(spec) => {
                let moves_data = |fault: &&str| matches!(*fault, "join" | "leave" | MIX);
                activity.migrates_keys |= spec.faults.iter().any(moves_data);
            }
            _ => {}
        }
    }
    activity
}

/// Whether a node crashes explicitly, or through a nemesis under some seed.
fn may_crash(scenario: &Scenario) -> bool {
    let nemeses = scenario.statements.iter().filter_map(|statement| match &statement.command {
        Command::Nemesis(spec) => Some((statement.line, spec)),
        _ => None,
    });
    let nemeses: Vec<(u32, &NemesisSpec)> = nemeses.collect();
    let faults = || nemeses.iter().flat_map(|(_, spec)| &spec.faults);
    let crashes_explicitly = |statement: &Statement| match &statement.command {
        // Skip statements that a nemesis generated. They share its line and depend on the seed.
        _ if nemeses.iter().any(|(line, _)| *line == statement.line) => false,
        Command::Crash(_) | Command::Restart(_) | Command::Wipe(_) => true,
        Command::Disk(_, change) => {
            // A write error or a full disk halts the node.
            change.failure_ppm.is_some_and(|rate| rate > 0) || change.capacity.flatten().is_some()
        }
        _ => false,
    };
    faults().any(|fault| CRASHING_FAULTS.contains(fault))
        || scenario.statements.iter().any(crashes_explicitly)
}

/// Faults that can stop a node. `tear` is a crash that leaves a write partly done, `full` fills a
/// disk, and `blackout` crashes all nodes.
const CRASHING_FAULTS: [&str; 7] = ["crash", "tear", "full", "wipe", "corrupt", "blackout", MIX];

/// Faults that only some kinds of cluster support: leadership transfers, membership changes, and
/// forced Raft snapshots and elections.
const LAB_SPECIFIC_FAULTS: [&str; 4] = ["transfer", "members", "snapshot", "campaign"];
