//! Resolves and allocates node names.

use super::Session;
use crate::scenario::{Command, Scenario};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Qualifies a node name with its cluster if the scenario has several.
#[must_use]
pub(super) fn full_name(scenario: &Scenario, cluster: usize, short: &str) -> String {
    match scenario.parties().nth(cluster) {
        Some(party) if scenario.parties().count() > 1 => format!("{party}.{short}"),
        _ => String::from(short),
    }
}

/// The clusters selected by a name's prefix (all, without one), and the unqualified name.
#[must_use]
pub(super) fn split<'n>(scenario: &Scenario, name: &'n str) -> (Vec<usize>, &'n str) {
    if let Some((prefix, short)) = name.split_once('.')
        && let Some(at) = scenario.clusters.iter().position(|cluster| cluster.name == prefix)
    {
        return (alloc::vec![at], short);
    }
    ((0..scenario.clusters.len()).collect(), name)
}

impl Session {
    /// The next unused node name in one cluster or all: `n6` after `n5`. Skips nodes scheduled to
    /// join later.
    #[must_use]
    pub fn next_name(&self, party: Option<usize>) -> String {
        let scenario = self.scenario();
        let is_meant = |cluster: usize| party.is_none_or(|party| party == cluster);
        let number = |short: &str| short.strip_prefix('n')?.parse::<u32>().ok();
        let mut most = 0;
        for (_, spec) in scenario.clusters.iter().enumerate().filter(|it| is_meant(it.0)) {
            most = most.max(spec.kind.capabilities().nodes(&spec.head));
        }
        for statement in &scenario.statements {
            let (Command::Join(names, _) | Command::Learn(names)) = &statement.what else {
                continue;
            };
            for (clusters, short) in names.iter().map(|name| split(scenario, name)) {
                if clusters.into_iter().any(is_meant) {
                    most = most.max(number(short).unwrap_or(0));
                }
            }
        }
        for node in self.timeline.front().nodes.all().iter().filter(|it| is_meant(it.cluster)) {
            most = most.max(number(&node.short).unwrap_or(0));
        }
        let short = format!("n{}", most.saturating_add(1));
        party.map_or(short.clone(), |party| full_name(scenario, party, &short))
    }
}
