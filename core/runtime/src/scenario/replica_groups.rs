//! Resolves the names of replica groups, such as `g1`, for the checks of a scenario.
//!
//! A sharded cluster assigns each shard to a group of replicas. Some commands take such a group, as
//! `move s3 to g1` does, and others need a node. `crash g1` therefore gets a warning that suggests
//! `crash g1.leader`. A name may be qualified by its cluster, as in `a.g1`. The terms are defined
//! in [`super`].

use super::ast::{Command, Scenario, Statement, When};
use super::check::{LEADER, leader_qualifier, referenced_names};
use crate::lab::ClusterSpec;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Whether `name` is a replica group in every cluster that it can refer to.
pub(super) fn is_group(scenario: &Scenario, name: &str) -> bool {
    let (qualifier, local_name) = match name.split_once('.') {
        Some((qualifier, local_name)) => (Some(qualifier), local_name),
        None => (None, name),
    };
    let is_target =
        |cluster: &&ClusterSpec| qualifier.is_none_or(|qualifier| qualifier == cluster.name);
    let mut targets = scenario.clusters.iter().filter(is_target).peekable();
    targets.peek().is_some()
        && targets.all(|cluster| (cluster.capabilities().is_group)(local_name))
        && !scenario.is_node_set(name)
        && scenario.cluster_names().all(|cluster| cluster != name)
}

/// Returns `g1` for `g1.leader`, if `g1` is a replica group.
#[must_use]
pub fn group_of_leader<'n>(scenario: &Scenario, name: &'n str) -> Option<&'n str> {
    leader_qualifier(name).filter(|group| is_group(scenario, group))
}

/// Whether `name` can also refer to a client, as `g1` does given `g1: put x 1`, or given
/// `traffic g:`, whose clients are named `g1`, `g2` and so on.
fn is_client(scenario: &Scenario, name: &str) -> bool {
    scenario.statements.iter().any(|statement| match &statement.command {
        Command::Get { client, .. }
        | Command::Put { client, .. }
        | Command::Delete { client, .. }
        | Command::Batch { client, .. } => client == name,
        Command::Traffic(traffic) => {
            name.trim_end_matches(|last: char| last.is_ascii_digit()) == traffic.name
        }
        _ => false,
    })
}

/// The first member of a group whose nodes are named after it, as `controller1` is.
fn named_member(scenario: &Scenario, group: &str) -> Option<String> {
    let member = format!("{group}1");
    let mut servers = scenario.clusters.iter().flat_map(|cluster| cluster.lab_spec.names().servers);
    let short_name = member.rsplit('.').next().unwrap_or_default();
    let is_server = servers.any(|server| server == short_name);
    is_server.then_some(member)
}

/// The names of the cluster's initial groups, and of those that `join` statements may add. Each
/// joining name can found at most one group, and groups are numbered consecutively.
pub(super) fn group_names(scenario: &Scenario, cluster: &ClusterSpec) -> Vec<String> {
    let capabilities = cluster.capabilities();
    let joining = scenario.statements.iter().flat_map(|statement| match &statement.command {
        Command::Join { nodes, .. } => &nodes[..],
        _ => &[],
    });
    let mut names: Vec<String> =
        (1..=capabilities.initial_groups).map(|number| format!("g{number}")).collect();
    let founded = (names.len() + 1..).zip(joining).map(|(number, _)| format!("g{number}"));
    names.extend(founded.take_while(|name| (capabilities.is_group)(name)));
    names
}

/// A warning if the statement uses a group as a node, or a node as a group.
#[must_use]
pub fn group_misuse_warning(scenario: &Scenario, statement: &Statement) -> Option<String> {
    let is_group_only = |name: &str| is_group(scenario, name) && !is_client(scenario, name);
    if let When::On { node: Some(name), event, .. } = &statement.when
        && is_group_only(name)
    {
        return Some(format!(
            "trigger never fires: `{name}` is a replica group, not a node; use `when {event}` to \
             match any node"
        ));
    }
    match &statement.command {
        // `leave`, `weight` and lab-specific commands may name a group.
        Command::Leave(_) | Command::Weight { .. } | Command::Lab(_) => None,
        Command::Move { destination: to, .. } => {
            let has_groups =
                scenario.clusters.iter().all(|cluster| cluster.capabilities().initial_groups > 0);
            (has_groups && !is_group(scenario, to)).then(|| {
                format!(
                    "statement has no effect: `{to}` is not a replica group; shards \
                 move to groups such as `g1`"
                )
            })
        }
        command => referenced_names(command).find(|name| is_group_only(name)).map(|name| {
            let member = named_member(scenario, name)
                .map_or_default(|node| format!(", or a node such as `{node}`"));
            format!(
                "statement has no effect: `{name}` is a replica group, not a node; use \
             `{name}.{LEADER}` for its leader{member}"
            )
        }),
    }
}
