//! Limits the CPU work that a scenario can demand for assigning its keys to nodes.
//!
//! Scenarios arrive in links, and a few lines can ask for hours of work: `every 1ms weight n1 2`
//! places all keys again a thousand times per simulated second. The work is therefore estimated
//! before the run, in abstract *steps*. The initial placement is charged first, and then each
//! statement in source order, at its cost per execution times its number of executions. A statement
//! that would exceed the budget is reported and dropped, and later, cheaper ones may still run.
//!
//! The estimate is not an upper bound. The executions of a statement are unknown before the run if
//! an event triggers it, or if it repeats in a scenario without an end time. Such a statement is
//! charged once. A run may also last for hours, so only the first minutes of a repetition count.
//! The run's own limits are the backstop: it stops once its placement work reaches
//! `MAX_PLACEMENT_COST`, or when its event budget is spent.

use super::ast::{ClusterSpec, Command, LoadSource, Scenario, Statement, When};
use super::diagnostics::{SourceLocation, starts_with_keyword};
use super::parse::MAX_DIAGNOSTICS;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_base::number::Number;
use shardlab_base::text::Diagnostic;
use shardlab_base::text::token::Line;

/// Budget in steps, each one probe of a node, ring point or slot. A step takes nanoseconds, so
/// the budget refuses the scenarios that would compute for minutes.
pub const MAX_PLACEMENT_COST: u64 = 5_000_000_000;
/// Steps to preload one key replica; dominated by random memory access.
const PRELOAD_COST: u64 = 1_000;
/// Steps to examine one key replica after a change in the assignment of keys to nodes.
const RESCAN_COST: u64 = 300;
/// An `every` statement is charged for its executions within this time of the first.
const CHARGED_PERIOD: Duration = Duration::seconds(300);

/// Removes and reports the key loads and statements that exceed `MAX_PLACEMENT_COST`.
pub(super) fn enforce_placement_limit(
    scenario: &mut Scenario,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    drop_loads_if_over_budget(scenario, lines, diagnostics);
    drop_statements_over_budget(scenario, diagnostics);
}

/// Drops all loads if the initial placement alone exceeds the budget.
fn drop_loads_if_over_budget(
    scenario: &mut Scenario,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    let total = startup_cost(scenario);
    if total > MAX_PLACEMENT_COST {
        if let Some(line) = lines.iter().find(|line| starts_with_keyword(line, "load")) {
            let message = format!(
                "placing and loading these keys takes about {} steps, exceeding the budget of \
                 {}; no keys were loaded",
                format_steps(total),
                format_steps(MAX_PLACEMENT_COST)
            );
            diagnostics.push(SourceLocation::of_line(line).error(message));
        }
        scenario.loads.clear();
    }
}

/// Charges the statements in source order, and drops each that no longer fits the budget.
fn drop_statements_over_budget(scenario: &mut Scenario, diagnostics: &mut Vec<Diagnostic>) {
    let mut total = startup_cost(scenario);
    let mut report = |diagnostic| {
        if diagnostics.len() < MAX_DIAGNOSTICS {
            diagnostics.push(diagnostic);
        }
    };
    let mut dropped = Vec::new();
    for (index, statement) in scenario.statements.iter().enumerate() {
        let location = SourceLocation::of_statement(statement);
        let executions = estimated_executions(scenario, statement);
        let unit_cost = command_cost(scenario, &statement.command);
        let cost = unit_cost.saturating_mul(executions);
        if total.saturating_add(cost) <= MAX_PLACEMENT_COST {
            total += cost;
            continue;
        }
        let already_used = match total {
            0 => String::new(),
            total => format!(", of which {} are already used", format_steps(total)),
        };
        let message = format!(
            "statement skipped: rebalancing takes about {} steps ({} per execution), exceeding \
             the budget of {}{already_used}",
            format_steps(cost),
            format_steps(unit_cost),
            format_steps(MAX_PLACEMENT_COST)
        );
        report(location.error(message));
        dropped.push(index);
    }
    // `retain` visits the statements in order.
    let mut index = 0;
    scenario.statements.retain(|_| {
        let is_kept = !dropped.contains(&index);
        index += 1;
        is_kept
    });
}

fn format_steps(steps: u64) -> String {
    Number::count(steps).format()
}

/// The number of keys that the scenario loads into the cluster.
fn key_count(scenario: &Scenario, cluster: &ClusterSpec) -> u64 {
    let loads = scenario.loads.iter();
    let matching =
        loads.filter(|load| load.cluster.as_ref().is_none_or(|name| *name == cluster.name));
    matching
        .map(|load| match &load.source {
            LoadSource::List(keys) => keys.len() as u64,
            LoadSource::Pattern(_) | LoadSource::File { .. } => u64::from(load.count),
        })
        .sum()
}

/// The copies of loaded keys that the runtime writes to the cluster's disks. A placement analysis
/// stores no values, so it has none.
pub(super) fn key_replica_count(scenario: &Scenario, cluster: &ClusterSpec) -> u64 {
    key_count(scenario, cluster).saturating_mul(cluster.capabilities().preloaded_replicas.into())
}

/// The steps to place and preload the keys of all clusters.
fn startup_cost(scenario: &Scenario) -> u64 {
    let clusters = scenario.clusters.iter();
    let cluster_costs = clusters.filter_map(|cluster| {
        let preload = key_replica_count(scenario, cluster).saturating_mul(PRELOAD_COST);
        let keys = key_count(scenario, cluster);
        let placement = cluster.placement_cost()?.initial_placement_work(keys);
        Some(placement.saturating_add(preload))
    });
    cluster_costs.fold(0, u64::saturating_add)
}

/// Cost of one execution. A placement change places and rescans all keys of the affected clusters
/// once per named target, a restart only rescans them, and other commands cost nothing.
fn command_cost(scenario: &Scenario, command: &Command) -> u64 {
    let change_cost = |target: Option<&str>| {
        let clusters = affected_clusters(scenario, target).iter();
        let costs = clusters.map(|cluster| cluster_change_cost(scenario, cluster, command));
        costs.fold(0, u64::saturating_add)
    };
    match command {
        Command::Join { nodes: names, .. }
        | Command::Leave(names)
        | Command::Weight { nodes: names, .. }
        | Command::Restart(names) => {
            names.iter().map(|name| change_cost(Some(name.as_str()))).fold(0, u64::saturating_add)
        }
        Command::Split { cluster, .. }
        | Command::Merge { cluster, .. }
        | Command::Move { cluster, .. } => change_cost(cluster.as_deref()),
        _ => 0,
    }
}

/// The targets `a.n1` and `a` affect only cluster `a`. Any other, or none, affects every cluster.
fn affected_clusters<'s>(scenario: &'s Scenario, target: Option<&str>) -> &'s [ClusterSpec] {
    let qualifier = target.and_then(|name| name.split('.').next());
    let is_named = |spec: &&ClusterSpec| !spec.name.is_empty() && qualifier == Some(&*spec.name);
    match scenario.clusters.iter().find(is_named) {
        Some(cluster) => core::slice::from_ref(cluster),
        None => &scenario.clusters,
    }
}

/// The steps that one cluster spends on one target of a placement change or restart.
fn cluster_change_cost(scenario: &Scenario, cluster: &ClusterSpec, command: &Command) -> u64 {
    let recompute = match command {
        // A restart reassigns no keys, but they are rescanned so that the node catches up.
        Command::Restart(_) => 0,
        _ => cluster
            .placement_cost()
            .map_or(0, |cost| cost.after_change(key_count(scenario, cluster))),
    };
    let rescan = key_replica_count(scenario, cluster).saturating_mul(RESCAN_COST);
    recompute.saturating_add(rescan)
}

/// Static estimate of how often a statement executes within `CHARGED_PERIOD`.
fn estimated_executions(scenario: &Scenario, statement: &Statement) -> u64 {
    let When::Every { interval, from, until } = &statement.when else { return 1 };
    let until = match (*until, scenario.end) {
        (Some(until), Some(end)) => until.min(end),
        (Some(limit), None) | (None, Some(limit)) => limit,
        // The run's length is not known yet. It ends a few seconds after each statement has
        // executed for the first time, so assume one execution.
        (None, None) => return 1,
    };
    match until.min(*from + CHARGED_PERIOD).0.checked_sub(from.0) {
        Some(span) => span / interval.0.max(1) + 1,
        None => 0,
    }
}
