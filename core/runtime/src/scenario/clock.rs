//! Remarks on clocks that differ by more than a cluster is set up for.

use super::check::{about, say};
use super::command::{Claim, Command, Scenario, Statement, When};
use crate::lab::ClusterSpec;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Diagnostic;

/// Remarks the statement from which on the clocks of a cluster can differ by too much. What a nemesis draws is no slip
/// of who wrote the text.
pub(super) fn check(scenario: &Scenario, problems: &mut Vec<Diagnostic>) {
    let is_nemesis = |it: &&Statement| matches!(it.what, Command::Nemesis(_));
    let drawn: Vec<u32> = scenario.statements.iter().filter(is_nemesis).map(|it| it.line).collect();
    let way =
        |it: &Statement| if let Command::Operate(.., way) = &it.what { way.clone() } else { None };
    let ways: Vec<_> = scenario.statements.iter().filter_map(way).collect();
    // Whoever expects a law to be broken knows why.
    let is_shown = |cluster: &ClusterSpec| {
        scenario.expectations.iter().any(|it| match &it.claim {
            Claim::Law(_, of) => it.negated && of.as_ref().is_none_or(|of| *of == cluster.name),
            Claim::Measure { .. } => false,
        })
    };
    for cluster in scenario.clusters.iter().filter(|cluster| !is_shown(cluster)) {
        let nodes = cluster.kind.capabilities().nodes(&cluster.head) as usize;
        // Of each node the slowest and the fastest that its clock ever runs.
        let mut rates = alloc::vec![(0, 0); nodes];
        for statement in &scenario.statements {
            let Command::Drift(names, rate) = &statement.what else { continue };
            if drawn.contains(&statement.line) {
                continue;
            }
            for node in names.iter().flat_map(|name| scenario.stand_for(name)) {
                let Some(own) = number(cluster, node).and_then(|at| rates.get_mut(at)) else {
                    continue;
                };
                let from_start = statement.when == When::Start;
                *own =
                    if from_start { (*rate, *rate) } else { (own.0.min(*rate), own.1.max(*rate)) };
            }
            let slowest = rates.iter().map(|own| own.0).min().unwrap_or(0);
            let fastest = rates.iter().map(|own| own.1).max().unwrap_or(0);
            if let Some(why) = cluster.kind.strained((slowest, fastest), &ways) {
                say(problems, about(statement, named(cluster, why), true));
                break;
            }
        }
    }
}

/// The place of a node in its cluster, from zero; nothing if it is of another one. The leader may be any: it counts as the first.
fn number(cluster: &ClusterSpec, name: &str) -> Option<usize> {
    let (of, short) = name.split_once('.').unwrap_or((&cluster.name, name));
    let number =
        if short == "leader" { 1 } else { short.strip_prefix('n')?.parse::<usize>().ok()? };
    (of == cluster.name).then(|| number.checked_sub(1)).flatten()
}

fn named(cluster: &ClusterSpec, why: String) -> String {
    if cluster.name.is_empty() { why } else { format!("{}: {why}", cluster.name) }
}
