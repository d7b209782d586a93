//! The nodes that a nemesis targets, and the faults that they tolerate.
//!
//! One schedule strikes all clusters of a scenario, so that they can be compared: `crash n2`
//! crashes the second node of each. This module therefore merges the clusters' properties into one
//! description. Only *active* clusters count, which are those that hold keys, have a built-in
//! workload or elect a leader.
//!
//! The schedule has to be safe for every cluster, so each limit is that of the weakest one. For
//! example, if one cluster survives the loss of two disks and another of one, at most one disk is
//! lost at a time. A fault has an effect, on the other hand, if it affects any one cluster.
//!
//! A *named server* is a node other than `n1`, `n2` and so on, such as a controller.

use super::load_history::LoadHistory;
use super::node_history::NodeHistory;
use super::{FaultKind, NemesisSpec};
use crate::client::OpKind;
use crate::lab::WallClockUse;
use crate::scenario::ast::{Command, Scenario, Statement};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Duration;

/// The combined properties of a scenario's active clusters that decide which faults are safe and
/// which have an effect.
#[derive(Clone, Debug, Default)]
pub(super) struct NemesisTargets {
    /// Names of the initial nodes: `n1`, `n2`, ..., then the named servers.
    pub(super) nodes: Vec<String>,
    numbered_node_count: usize,
    /// The lab-specific faults that some cluster supports.
    lab_faults: Vec<FaultKind>,
    pub(super) supports_join: bool,
    /// How many disks may be lost at once: the minimum over all clusters, or `usize::MAX` if none
    /// sets a limit.
    pub(super) tolerated_disk_losses: usize,
    /// The time after which every cluster has re-replicated a lost disk; `None` if any never does.
    pub(super) repair_time: Option<Duration>,
    /// Some cluster acknowledges a write without waiting for replicas that are down.
    pub(super) acks_without_down_replicas: bool,
    /// Some cluster depends on wall clocks, so clock faults can affect it.
    pub(super) uses_wall_clock: bool,
    /// Some statement or nemesis can crash a node.
    pub(super) any_node_may_crash: bool,
    pub(super) node_history: NodeHistory,
    pub(super) load_history: LoadHistory,
}

impl NemesisTargets {
    pub(super) fn from_scenario(scenario: &Scenario) -> Self {
        let clusters = || scenario.active_clusters();
        let labs = || clusters().map(|cluster| cluster.lab_spec.lab());

        let node_count = clusters().map(|cluster| cluster.common.nodes).max().unwrap_or(0);
        let numbered_nodes = (1..=node_count).map(|number| format!("n{number}"));
        let named_servers: BTreeSet<String> =
            clusters().flat_map(|cluster| cluster.lab_spec.names().servers).collect();
        let nodes: Vec<String> = numbered_nodes.chain(named_servers).collect();

        let is_supported =
            |fault: &FaultKind| labs().any(|lab| lab.faults.contains(&fault.keyword()));
        let tolerances =
            clusters().filter_map(|cluster| cluster.capabilities().tolerated_disk_losses);
        // A disk counts as lost until the slowest cluster has repaired it.
        let repair_times: Option<Vec<Duration>> =
            clusters().map(|cluster| cluster.capabilities().repair_time).collect();
        let activity = activity(scenario);
        let uses_wall_clock = clusters().any(|cluster| match cluster.capabilities().wall_clock {
            WallClockUse::Never => false,
            WallClockUse::OnDelete => activity.deletes,
            WallClockUse::OnMigration => activity.migrates_keys,
            WallClockUse::Always => true,
        });
        Self {
            numbered_node_count: node_count as usize,
            lab_faults: FaultKind::ALL.into_iter().filter(is_supported).collect(),
            supports_join: labs().any(|lab| lab.supports_join),
            tolerated_disk_losses: tolerances.min().map_or(usize::MAX, |count| count as usize),
            repair_time: repair_times.and_then(|times| times.into_iter().max()),
            acks_without_down_replicas: labs()
                .any(|lab| lab.key_value().acks_without_down_replicas),
            uses_wall_clock,
            any_node_may_crash: may_crash(scenario),
            node_history: NodeHistory::new(scenario),
            load_history: LoadHistory::new(scenario),
            nodes,
        }
    }

    /// The nodes `n1`, `n2` and so on, without the named servers.
    pub(super) fn numbered_nodes(&self) -> &[String] {
        &self.nodes[..self.numbered_node_count]
    }

    /// Whether some cluster can carry out this kind of fault.
    pub(super) fn supports(&self, fault: FaultKind) -> bool {
        match fault {
            FaultKind::Join | FaultKind::Leave => self.supports_join,
            FaultKind::Burst => self.load_history.has_rates(),
            _ => !fault.is_lab_specific() || self.lab_faults.contains(&fault),
        }
    }
}

/// The features of a scenario on which a [`WallClockUse`] can depend.
#[derive(Default)]
struct ScenarioActivity {
    deletes: bool,
    migrates_keys: bool,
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
                let other_ops_ppm = traffic.get_ppm
                    + traffic.put_ppm
                    + traffic.append_ppm
                    + traffic.compare_and_swap_ppm
                    + traffic.scan_ppm;
                activity.deletes |= other_ops_ppm < 1_000_000;
            }
            command if command.joining_nodes().is_some() => activity.migrates_keys = true,
            Command::Leave(_)
            | Command::Weight { .. }
            | Command::Split { .. }
            | Command::Merge { .. }
            | Command::Move { .. } => activity.migrates_keys = true,
            Command::Nemesis(spec) => {
                let moves_data = |fault: &FaultKind| {
                    matches!(*fault, FaultKind::Join | FaultKind::Leave | FaultKind::Mix)
                };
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
    faults().any(|fault| fault.may_crash_node())
        || scenario.statements.iter().any(crashes_explicitly)
}
