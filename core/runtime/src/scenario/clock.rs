//! Warns about clock drift that a cluster cannot tolerate.
//!
//! A lease is safe only while the nodes' clocks run at nearly the same rate. This check follows the
//! scenario's `drift` statements, keeps the slowest and fastest rate that each node may have, and
//! asks the lab whether it tolerates the widest gap. For example, after `drift n1 -20%` and `drift
//! n2 20%`, Raft warns if a lease on n1 could outlast an election timeout on n2.
//!
//! The check is approximate. It ignores when each rate applies, and covers only the initial nodes.

use super::ast::{Assertion, Command, Scenario, Statement, When};
use super::check::LEADER;
use super::diagnostics::{SourceLocation, report};
use crate::lab::{ClusterSpec, DriftRange, OperationMode};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Diagnostic;

/// Warns once for each cluster, at the first statement that makes its drift excessive.
pub(super) fn warn_excess_drift(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    // An operation's mode, as in `get x by lease`, can make a cluster depend on its clocks.
    let operation_mode = |statement: &Statement| {
        if let Command::Batch { mode, .. } = &statement.command { mode.clone() } else { None }
    };
    let modes: Vec<_> = scenario.statements.iter().filter_map(operation_mode).collect();
    for cluster in &scenario.clusters {
        if !expects_violation(scenario, cluster)
            && let Some(warning) = first_drift_warning(scenario, cluster, &modes)
        {
            report(diagnostics, warning);
        }
    }
}

/// Applies the untimed `drift` statements together, and then the others in source order, until the
/// lab objects to the range of rates.
fn first_drift_warning(
    scenario: &Scenario,
    cluster: &ClusterSpec,
    modes: &[OperationMode],
) -> Option<Diagnostic> {
    // Statements that a nemesis generated are exempt. They carry the line number of the nemesis.
    let is_nemesis = |statement: &&Statement| matches!(statement.command, Command::Nemesis(_));
    let nemesis_lines: Vec<u32> =
        scenario.statements.iter().filter(is_nemesis).map(|nemesis| nemesis.line).collect();

    let node_count = cluster.capabilities().nodes as usize;
    let mut node_drifts = alloc::vec![DriftRange::default(); node_count];
    let (untimed, timed): (Vec<&Statement>, Vec<&Statement>) = scenario
        .statements
        .iter()
        .filter(|statement| !nemesis_lines.contains(&statement.line))
        .partition(|statement| statement.when == When::Start);
    for simultaneous in core::iter::once(untimed.as_slice()).chain(timed.chunks(1)) {
        let mut last_applied = None;
        for &statement in simultaneous {
            if apply_drift(scenario, cluster, statement, &mut node_drifts) {
                last_applied = Some(statement);
            }
        }
        let Some(statement) = last_applied else { continue };
        let overall = node_drifts.iter().copied().reduce(union).unwrap_or_default();
        if let Some(reason) = cluster.lab_spec.clock_drift_warning(overall, modes) {
            let message = with_cluster_prefix(cluster, reason);
            return Some(SourceLocation::of_statement(statement).warning(message));
        }
    }
    None
}

/// Updates the rates of the cluster's nodes. Returns whether the statement sets any of them.
fn apply_drift(
    scenario: &Scenario,
    cluster: &ClusterSpec,
    statement: &Statement,
    node_drifts: &mut [DriftRange],
) -> bool {
    let Command::Drift { nodes: names, drift_ppm } = &statement.command else { return false };
    let rate = DriftRange { slowest_ppm: *drift_ppm, fastest_ppm: *drift_ppm };
    let mut is_applied = false;
    for node in names.iter().flat_map(|name| scenario.resolve_nodes(name)) {
        if let Some(index) = node_index(cluster, node)
            && let Some(drift) = node_drifts.get_mut(index)
        {
            // A node that drifts from the start never runs at the default drift of zero.
            *drift = if statement.when == When::Start { rate } else { union(*drift, rate) };
            is_applied = true;
        }
    }
    is_applied
}

/// The smallest range that contains both.
fn union(first: DriftRange, second: DriftRange) -> DriftRange {
    DriftRange {
        slowest_ppm: first.slowest_ppm.min(second.slowest_ppm),
        fastest_ppm: first.fastest_ppm.max(second.fastest_ppm),
    }
}

/// Whether the scenario expects the cluster to violate an invariant, so that the drift is
/// deliberate.
fn expects_violation(scenario: &Scenario, cluster: &ClusterSpec) -> bool {
    scenario.expectations.iter().any(|expectation| match &expectation.assertion {
        Assertion::Invariant(_, subject) => {
            expectation.negated && subject.as_ref().is_none_or(|name| *name == cluster.name)
        }
        Assertion::Metric { .. } => false,
    })
}

/// Zero-based index of a node in `cluster`. `leader` could be any node and counts as the first.
fn node_index(cluster: &ClusterSpec, name: &str) -> Option<usize> {
    let (qualifier, local_name) = name.split_once('.').unwrap_or((&cluster.name, name));
    if qualifier != cluster.name {
        return None;
    }
    if local_name == LEADER {
        return Some(0);
    }
    let number: usize = local_name.strip_prefix('n')?.parse().ok()?;
    number.checked_sub(1)
}

fn with_cluster_prefix(cluster: &ClusterSpec, reason: String) -> String {
    if cluster.name.is_empty() { reason } else { format!("{}: {reason}", cluster.name) }
}
