//! Round-trip times as a scenario declares them. Labs need them to choose timeouts while building
//! a cluster, before the simulated network has its link rules.

use super::script::initial_commands;
use crate::scenario::{Command, Scenario};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, NodeTable, Role};
use shardlab_sim::LinkProfile;

/// The longest median round trip between any two of `nodes`; zero if there are fewer than two.
pub(super) fn max_round_trip(scenario: &Scenario, table: &NodeTable, nodes: &[NodeId]) -> Duration {
    let latencies = median_latencies(scenario, table, nodes);
    let mut longest_micros = 0;
    for (sender, outbound) in latencies.iter().enumerate() {
        for (receiver, there) in outbound.iter().enumerate().take(sender) {
            let back = latencies[receiver][sender];
            longest_micros = there.0.saturating_add(back.0).max(longest_micros);
        }
    }
    Duration(longest_micros)
}

/// Like `max_round_trip`, but includes the machines that the scenario places in a rack or region
/// before they exist. Timeouts are fixed at the start, and must still suffice when those join.
pub(super) fn max_round_trip_with_newcomers(
    scenario: &Scenario,
    table: &NodeTable,
    nodes: &[NodeId],
) -> Duration {
    let (mut table, mut nodes) = (table.clone(), nodes.to_vec());
    let cluster = nodes.first().and_then(|node| table.get(*node)).map_or(0, |entry| entry.cluster);
    let prefix = format!("{}.", table.cluster_name(cluster));
    for name in scenario.locations.iter().flat_map(|location| &location.nodes) {
        let name = name.trim_prefix(&prefix);
        let is_machine = name.strip_prefix('n').is_some_and(|number| number.parse::<u32>().is_ok());
        if is_machine && table.find(cluster, name).is_none() {
            nodes.push(table.add(cluster, name, Role::Storage));
        }
    }
    max_round_trip(scenario, &table, &nodes)
}

/// One-way latencies, indexed by the positions of sender and receiver in `nodes`.
fn median_latencies(
    scenario: &Scenario,
    table: &NodeTable,
    nodes: &[NodeId],
) -> Vec<Vec<Duration>> {
    let is_named = |names: &[String], node| names.iter().any(|name| table.resolves_to(name, node));
    // A side without names stands for all nodes that are not on the other side.
    let side = |names: &[String], other: &[String]| -> Vec<usize> {
        let contains =
            |node| if names.is_empty() { !is_named(other, node) } else { is_named(names, node) };
        (0..nodes.len()).filter(|index| contains(nodes[*index])).collect()
    };
    let default = LinkProfile::default().latency.median();
    let mut latencies = vec![vec![default; nodes.len()]; nodes.len()];
    // Later rules override earlier ones, as they do in the simulated network.
    for command in initial_commands(scenario) {
        let Command::Link { from, to, bidirectional, change } = command else { continue };
        let Some(latency) = change.latency.map(|distribution| distribution.median()) else {
            continue;
        };
        let receivers = side(to, from);
        for sender in side(from, to) {
            for &receiver in &receivers {
                latencies[sender][receiver] = latency;
                if *bidirectional {
                    latencies[receiver][sender] = latency;
                }
            }
        }
    }
    latencies
}
