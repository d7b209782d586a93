//! Round-trip times as a scenario declares them. Labs need them to choose timeouts while building
//! a cluster, before the simulated network has its link rules.

use super::build::default_link_profile;
use crate::scenario::{Command, Scenario, When};
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, NodeTable};

pub(super) fn max_round_trip(scenario: &Scenario, table: &NodeTable, nodes: &[NodeId]) -> Duration {
    let latencies = median_latencies(scenario, table, nodes);
    let pairs = (0..nodes.len()).flat_map(|a| (0..a).map(move |b| (a, b)));
    let round_trips = pairs.map(|(a, b)| latencies[a][b].0.saturating_add(latencies[b][a].0));
    Duration(round_trips.max().unwrap_or(0))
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
    let default = default_link_profile(scenario).latency.median();
    let mut latencies = vec![vec![default; nodes.len()]; nodes.len()];
    for statement in scenario.statements.iter().filter(|it| it.when == When::Start) {
        let Command::Link { from, to, bidirectional, change } = &statement.command else {
            continue;
        };
        let Some(latency) = change.latency.map(|it| it.median()) else { continue };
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
