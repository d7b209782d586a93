//! Remarks on clocks that differ by more than a cluster is set up for.

use super::check::{about, say};
use super::command::{Claim, Command, Scenario, Statement, When};
use crate::tenant::ClusterSpec;
use crate::text::Diagnostic;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Remarks the statement from which on the clocks of a cluster can differ by too much. What a nemesis draws is no slip
/// of who wrote the text.
pub(super) fn check(scenario: &Scenario, problems: &mut Vec<Diagnostic>) {
    let is_nemesis = |it: &&Statement| matches!(it.what, Command::Nemesis(_));
    let drawn: Vec<u32> = scenario.statements.iter().filter(is_nemesis).map(|it| it.line).collect();
    let way = |it: &Statement| if let Command::Operate(.., way) = it.what { way } else { None };
    let ways: Vec<_> = scenario.statements.iter().filter_map(way).collect();
    // Whoever expects a law to be broken knows why.
    let is_shown = |cluster: &ClusterSpec| {
        scenario.expectations.iter().any(|it| match &it.claim {
            Claim::Law(_, of) => it.negated && of.as_ref().is_none_or(|of| *of == cluster.name),
            Claim::Measure { .. } => false,
        })
    };
    for cluster in scenario.clusters.iter().filter(|cluster| !is_shown(cluster)) {
        let nodes = cluster.kind.nodes(&cluster.head) as usize;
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

#[cfg(test)]
mod tests {
    use super::super::parse;
    use alloc::format;

    #[test]
    fn clocks_that_outrun_a_lease_are_remarked_where_they_are_set() {
        for (text, line) in [
            ("raft 3 nodes, reads lease\nat 1s drift n1 -50%", Some(2)),
            ("raft 3 nodes, reads lease\nat 1s drift leader -50%", Some(2)),
            ("raft 3 nodes, lease 140ms\nat 1s drift n1 -45%\nat 2s c1: get x by lease", Some(2)),
            ("raft 3 nodes, lease 140ms\nat 1s drift n1 -45%\nat 2s c1: get x", None),
            ("raft 3 nodes, reads lease\nclock n2 drift 50%", Some(2)),
            ("raft 3 nodes, reads lease\nat 1s drift n1 -30%\nat 2s drift n2 20%", Some(3)),
            ("raft a: 3 nodes, reads lease\nraft b: 3 nodes\nat 1s drift a.n1 -50%", Some(3)),
            ("raft a: 3 nodes, reads lease\nraft b: 3 nodes\nat 1s drift b.n1 -50%", None),
            ("raft 3 nodes, reads lease\nat 1s drift n1 -5%", None),
            ("raft 3 nodes, reads lease\ndrift n1 n2 n3 -50%", None),
            ("raft 3 nodes\nat 1s drift n1 -50%", None),
            ("raft 3 nodes, reads lease\ndrift n1 -50%\nexpect not linearizable", None),
            ("raft 3 nodes, reads lease\ndrift n1 -50%\nexpect linearizable", Some(2)),
            ("ring 3 nodes\nat 1s drift n1 -50%", None),
            ("raft 3 nodes, reads lease\nnemesis drift", None),
        ] {
            let (_, problems) = parse(&format!("{text}\n"));
            let found = problems.iter().find(|it| it.message.contains("can last"));
            assert_eq!(found.map(|it| it.line), line, "{text}: {problems:?}");
            assert!(found.is_none_or(|it| it.mild), "it is no error");
        }
    }
}
