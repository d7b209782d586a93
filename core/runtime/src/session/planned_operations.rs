//! Lists the kinds of operation that a scenario's clients will issue, and until when.
//!
//! Whether a cluster is available depends on what its clients ask of it. A leaderless store with
//! one replica left can serve a read at `ONE`, but not a write at `QUORUM`. The trace shows only
//! past requests, so this module reads the future ones from the scenario's statements.
//!
//! For example, traffic of gets and puts that is stopped at 5 s yields two entries that last until
//! 5 s. A statement that an event triggers may run at any time, so its entry never ends.
//! Neither do the entries of the scenario's very last operations.
//!
//! Under `end never`, the user adds requests as the run goes on, and they must not change its past.
//! An entry then begins only with its statement. While nothing is being issued, the latest entries
//! stay in force.
//!
//! Invariant: a run keeps no copy of the plan, because it outlives edits of its script. An edit can
//! also change what was required in the past, and [`divergence_time`] says from when.

use super::key_source::node_location;
use super::name::{ScopedName, full_name, resolve_prefix};
use super::schedule::{self, TICK};
use super::script::Script;
use crate::client::OpKind;
use crate::client::workload::WritePattern;
use crate::lab::PlannedOperation;
use crate::scenario::change::{TrafficChange, TrafficSetting};
use crate::scenario::{Assertion, Command, Scenario, TrafficSpec, When};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::Time;

/// The plan of each cluster. It is empty if the lab does not need it.
pub(super) fn plan(scenario: &Scenario, end: Time) -> Vec<Vec<PlannedOperation>> {
    let plans = scenario.clusters.iter().enumerate().map(|(cluster, spec)| {
        if spec.capabilities().needs_planned_operations {
            let operations = issued_operations(scenario, cluster, end);
            if scenario.is_endless() { fill_pauses(operations) } else { merge(operations) }
        } else {
            Vec::new()
        }
    });
    plans.collect()
}

/// The time from which two scripts with the same setup may disagree about `expect available`.
pub(super) fn divergence_time(left: &Script, right: &Script) -> Time {
    let expects_availability = left.scenario.expectations.iter().any(|expectation| {
        matches!(&expectation.assertion, Assertion::Invariant(keyword, _) if keyword == "available")
    });
    if !expects_availability || left.planned_operations.iter().all(Vec::is_empty) {
        return Time::NEVER;
    }
    if left.scenario.is_endless() != right.scenario.is_endless() {
        return Time::ZERO;
    }
    if left.scenario.is_endless() {
        return schedule::divergence_time(left, right);
    }
    let mut earliest = Time::NEVER;
    for (ours, theirs) in left.planned_operations.iter().zip(&right.planned_operations) {
        for operation in ours.iter().chain(theirs) {
            let [our_end, their_end] = [ours, theirs].map(|plan| {
                let entry = plan.iter().find(|entry| is_same_request(entry, operation));
                entry.map_or(Time::ZERO, |entry| entry.until)
            });
            if our_end != their_end {
                earliest = earliest.min(our_end).min(their_end);
            }
        }
    }
    earliest
}

fn is_same_request(left: &PlannedOperation, right: &PlannedOperation) -> bool {
    left.region == right.region && left.kind == right.kind && left.mode == right.mode
}

/// Without clients, a cluster is held to its default reads and writes.
fn default_operations(until: Time) -> [PlannedOperation; 2] {
    [OpKind::Get, OpKind::Put].map(|kind| PlannedOperation {
        region: 0,
        kind,
        mode: None,
        from: Time::ZERO,
        until,
    })
}

/// Extends each entry that no other outlasts until the next one begins.
///
/// Invariant: the entries in force at any time depend on no later statement.
fn fill_pauses(mut operations: Vec<PlannedOperation>) -> Vec<PlannedOperation> {
    operations.sort_by_key(|operation| operation.from);
    let start_of = |index: usize| operations.get(index).map_or(Time::NEVER, |next| next.from);
    // The end of each pause, by its beginning.
    let mut pauses: BTreeMap<Time, Time> = BTreeMap::new();
    let mut busy_until = Time::ZERO;
    for (index, operation) in operations.iter().enumerate() {
        busy_until = busy_until.max(operation.until);
        if busy_until < start_of(index + 1) {
            pauses.insert(busy_until, start_of(index + 1));
        }
    }
    let defaults = default_operations(start_of(0));
    for operation in &mut operations {
        operation.until = pauses.get(&operation.until).copied().unwrap_or(operation.until);
    }
    operations.extend(defaults);
    operations
}

/// Keeps one entry for each kind of request, from the start of the run to its last use, and makes
/// the very last ones permanent.
fn merge(operations: Vec<PlannedOperation>) -> Vec<PlannedOperation> {
    let Some(last_at) = operations.iter().map(|operation| operation.until).max() else {
        return Vec::from(default_operations(Time::NEVER));
    };
    let mut merged: Vec<PlannedOperation> = Vec::new();
    for mut operation in operations {
        if operation.until == last_at {
            operation.until = Time::NEVER;
        }
        match merged.iter_mut().find(|entry| is_same_request(entry, &operation)) {
            Some(entry) => entry.until = entry.until.max(operation.until),
            None => merged.push(PlannedOperation { from: Time::ZERO, ..operation }),
        }
    }
    merged
}

/// The operations that each statement sends to the cluster, without those that follow `end`.
fn issued_operations(scenario: &Scenario, cluster: usize, end: Time) -> Vec<PlannedOperation> {
    let Some(spec) = scenario.cluster(cluster) else { return Vec::new() };
    let region_of = |client: &str| {
        u32::from(node_location(scenario, client, &full_name(scenario, cluster, client)).region)
    };
    let mut planned = Vec::new();
    for statement in &scenario.statements {
        let (first_at, last_at) = match statement.when {
            When::Start => (Time::ZERO, Time::ZERO),
            When::At(at) => (at, at),
            // Schedules that differ in `until` still agree at that instant, so their plans must too.
            When::Every { from, until: Some(until), .. }
                if scenario.is_endless() && until < end =>
            {
                (from, until + TICK)
            }
            When::Every { from, until, .. } => (from, until.unwrap_or(Time::NEVER)),
            When::On { from, .. } => (from, Time::NEVER),
        };
        if first_at > end {
            continue;
        }
        let (client, kinds, mode) = match &statement.command {
            Command::Get { client, .. } => (client, Vec::from([OpKind::Get]), None),
            Command::Put { client, .. } => (client, Vec::from([OpKind::Put]), None),
            Command::Delete { client, .. } => (client, Vec::from([OpKind::Delete]), None),
            Command::Batch { client, ops, mode } => {
                (client, ops.iter().map(|op| op.kind).collect(), mode.clone())
            }
            Command::ChangeTraffic(change) if !change.names(TrafficSetting::Mix) => continue,
            Command::Traffic(traffic)
            | Command::ChangeTraffic(TrafficChange { values: traffic, .. })
                if traffic.cluster.as_ref().is_none_or(|name| *name == spec.name) =>
            {
                let until = traffic_end(scenario, traffic, last_at);
                planned.extend(traffic_kinds(traffic).map(|kind| PlannedOperation {
                    // All clients of the traffic behave alike, so the first stands for them.
                    region: region_of(&format!("{}1", traffic.name)),
                    kind,
                    mode: None,
                    from: first_at,
                    until,
                }));
                continue;
            }
            _ => continue,
        };
        let ScopedName { clusters, short_name } = resolve_prefix(scenario, client);
        if clusters.contains(&cluster) {
            planned.extend(kinds.into_iter().map(|kind| PlannedOperation {
                region: region_of(short_name),
                kind,
                mode: mode.clone(),
                from: first_at,
                until: last_at,
            }));
        }
    }
    planned
}

/// The kinds of operation that have a share in the traffic.
fn traffic_kinds(traffic: &TrafficSpec) -> impl Iterator<Item = OpKind> {
    let shares = [
        (OpKind::Get, traffic.get_ppm),
        (OpKind::Put, traffic.put_ppm),
        (OpKind::Append, traffic.append_ppm),
        (OpKind::Cas, traffic.compare_and_swap_ppm),
        // The length of a scan does not affect whether it can be served.
        (OpKind::Scan(1), traffic.scan_ppm),
    ];
    // Deletes have no share of their own, and take whatever the others leave of 100 %.
    let has_deletes = shares.iter().map(|(_, ppm)| ppm).sum::<u32>() < 1_000_000;
    let reads_before_writing = traffic.write_pattern == WritePattern::ReadModifyWrite;
    let kinds = shares.into_iter().filter(|(_, ppm)| *ppm > 0).map(|(kind, _)| kind);
    kinds
        .chain(has_deletes.then_some(OpKind::Delete))
        .chain(reads_before_writing.then_some(OpKind::Get))
}

/// The first time after `started_at` at which a statement stops or replaces the traffic.
fn traffic_end(scenario: &Scenario, traffic: &TrafficSpec, started_at: Time) -> Time {
    let ends_traffic = |command: &Command| match command {
        Command::StopTraffic(name) => *name == traffic.name,
        Command::Traffic(next) => {
            next.name == traffic.name
                && next.cluster == traffic.cluster
                && next.clients >= traffic.clients
        }
        Command::ChangeTraffic(change) => {
            change.names(TrafficSetting::Mix)
                && change.values.name == traffic.name
                && change.values.cluster == traffic.cluster
        }
        _ => false,
    };
    let ends = scenario.statements.iter().filter_map(|statement| match statement.when {
        When::At(at) if at > started_at && ends_traffic(&statement.command) => Some(at),
        _ => None,
    });
    ends.min().unwrap_or(Time::NEVER)
}
