//! Warns about clock drift beyond a cluster's configured bound.

use super::ast::{Assertion, Command, Scenario, Statement, When};
use super::check::{report, statement_diagnostic};
use crate::lab::ClusterSpec;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Diagnostic;

/// Warns at the first statement that exceeds the bound. Faults from a nemesis (a random fault
/// generator), which share its line number, are exempt.
pub(super) fn warn_excess_drift(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    let is_nemesis = |it: &&Statement| matches!(it.command, Command::Nemesis(_));
    let nemesis_lines: Vec<u32> =
        scenario.statements.iter().filter(is_nemesis).map(|it| it.line).collect();
    // Modes such as `by lease` determine whether a cluster depends on its clocks.
    let operation_mode = |statement: &Statement| {
        if let Command::Batch { mode, .. } = &statement.command { mode.clone() } else { None }
    };
    let modes: Vec<_> = scenario.statements.iter().filter_map(operation_mode).collect();
    // The drift is deliberate if the scenario expects a violation.
    let expects_violation = |cluster: &ClusterSpec| {
        scenario.expectations.iter().any(|expectation| match &expectation.assertion {
            Assertion::Invariant(_, cluster_name) => {
                expectation.negated
                    && cluster_name.as_ref().is_none_or(|subject| *subject == cluster.name)
            }
            Assertion::Metric { .. } => false,
        })
    };
    for cluster in scenario.clusters.iter().filter(|cluster| !expects_violation(cluster)) {
        let node_count = cluster.lab_spec.capabilities().nodes(&cluster.common) as usize;
        // Minimum and maximum drift of each node, in parts per million.
        let mut drift_bounds = alloc::vec![(0, 0); node_count];
        for statement in &scenario.statements {
            let Command::Drift { nodes: names, drift_ppm: rate } = &statement.command else {
                continue;
            };
            if nemesis_lines.contains(&statement.line) {
                continue;
            }
            for node in names.iter().flat_map(|name| scenario.resolve_nodes(name)) {
                let Some(bounds) =
                    node_index(cluster, node).and_then(|index| drift_bounds.get_mut(index))
                else {
                    continue;
                };
                let from_start = statement.when == When::Start;
                *bounds = if from_start {
                    (*rate, *rate)
                } else {
                    (bounds.0.min(*rate), bounds.1.max(*rate))
                };
            }
            let slowest = drift_bounds.iter().map(|(min, _)| *min).min().unwrap_or(0);
            let fastest = drift_bounds.iter().map(|(_, max)| *max).max().unwrap_or(0);
            if let Some(reason) = cluster.lab_spec.clock_drift_warning((slowest, fastest), &modes) {
                let is_warning = true;
                report(
                    diagnostics,
                    statement_diagnostic(
                        statement,
                        with_cluster_prefix(cluster, reason),
                        is_warning,
                    ),
                );
                break;
            }
        }
    }
}

/// Zero-based index of a node in `cluster`. `leader` could be any node and counts as the first.
fn node_index(cluster: &ClusterSpec, name: &str) -> Option<usize> {
    let (qualifier, local_name) = name.split_once('.').unwrap_or((&cluster.name, name));
    let number = if local_name == "leader" {
        1
    } else {
        local_name.strip_prefix('n')?.parse::<usize>().ok()?
    };
    (qualifier == cluster.name).then(|| number.checked_sub(1)).flatten()
}

fn with_cluster_prefix(cluster: &ClusterSpec, reason: String) -> String {
    if cluster.name.is_empty() { reason } else { format!("{}: {reason}", cluster.name) }
}
