//! Converts between a node's short name (`n1`) and its full name (`a.n1`), and proposes a name for
//! a node that the user adds.

use super::Session;
use crate::lab::ComputedMember;
use crate::scenario::Scenario;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Qualifies a node name with its cluster if the scenario has several.
#[must_use]
pub(super) fn full_name(scenario: &Scenario, cluster: usize, short_name: &str) -> String {
    match scenario.cluster_names().nth(cluster) {
        Some(prefix) if scenario.cluster_names().count() > 1 => format!("{prefix}.{short_name}"),
        _ => String::from(short_name),
    }
}

/// A name whose cluster prefix has been resolved.
pub(super) struct ScopedName<'n> {
    /// The indexes of the clusters in which the name applies.
    pub(super) clusters: Vec<usize>,
    pub(super) short_name: &'n str,
}

/// Splits `a.n1` into cluster `a` and `n1`. A name that does not begin with a cluster's name stays
/// whole, and selects all clusters.
#[must_use]
pub(super) fn resolve_prefix<'n>(scenario: &Scenario, name: &'n str) -> ScopedName<'n> {
    if let Some((prefix, short_name)) = name.split_once('.')
        && let Some(index) = scenario.clusters.iter().position(|cluster| cluster.name == prefix)
    {
        return ScopedName { clusters: alloc::vec![index], short_name };
    }
    ScopedName { clusters: (0..scenario.clusters.len()).collect(), short_name: name }
}

impl Session {
    /// The machines of the placement analyses at the playhead, by short name. One that several
    /// analyses share is listed once.
    #[must_use]
    pub fn computed_members(&self) -> Vec<ComputedMember> {
        let clusters = self.playback_run().metrics.clusters().iter();
        let members = clusters.flat_map(|metrics| metrics.lab.computed_members());
        let mut names = BTreeSet::new();
        members.filter(|member| names.insert(member.name.clone())).collect()
    }

    /// The next unused node name, such as `n6` after `n5`, in the cluster with index `target` or,
    /// for `None`, across all clusters. Names of nodes scheduled to join later count as used.
    #[must_use]
    pub fn next_node_name(&self, target: Option<usize>) -> String {
        let scenario = self.scenario();
        let is_target = |cluster: usize| target.is_none_or(|target| target == cluster);
        let number = |short_name: &str| short_name.strip_prefix('n')?.parse::<u32>().ok();
        let mut highest = 0;
        // `nodes` is a cluster's initial node count; those nodes are named from `n1` upward.
        for (_, spec) in scenario.clusters.iter().enumerate().filter(|(index, _)| is_target(*index))
        {
            highest = highest.max(spec.capabilities().nodes);
        }
        for statement in &scenario.statements {
            let Some(names) = statement.command.joining_nodes() else { continue };
            for name in names {
                let ScopedName { clusters, short_name } = resolve_prefix(scenario, name);
                if clusters.into_iter().any(is_target) {
                    highest = highest.max(number(short_name).unwrap_or(0));
                }
            }
        }
        // The frontier is the furthest state simulated, which may be ahead of the playback time.
        let existing = self.timeline.frontier().nodes.all();
        for node in existing.iter().filter(|node| is_target(node.cluster)) {
            highest = highest.max(number(&node.short_name).unwrap_or(0));
        }
        let short_name = format!("n{}", highest.saturating_add(1));
        target.map_or(short_name.clone(), |target| full_name(scenario, target, &short_name))
    }
}
