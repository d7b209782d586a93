//! Names of replica groups, such as `g1`. A group is not a node, but `g1.leader` is.

use super::check::{LEADER, leader_of, names_of};
use super::command::{Command, Scenario, Statement, When};
use crate::lab::ClusterSpec;
use alloc::format;
use alloc::string::String;

/// Whether `name` is a replica group in every cluster that it can refer to.
pub(super) fn is_group(scenario: &Scenario, name: &str) -> bool {
    let (of, short) = name.split_once('.').map_or((None, name), |(of, short)| (Some(of), short));
    let is_meant = |cluster: &&ClusterSpec| of.is_none_or(|of| of == cluster.name);
    let mut meant = scenario.clusters.iter().filter(is_meant).peekable();
    meant.peek().is_some()
        && meant.all(|cluster| cluster.kind.capabilities().is_group(short))
        && !scenario.is_set(name)
        && scenario.parties().all(|party| party != name)
}

#[must_use]
pub fn led_by<'n>(scenario: &Scenario, name: &'n str) -> Option<&'n str> {
    leader_of(name).filter(|group| is_group(scenario, group))
}

/// True if a client may have that name, as `g1` in `g1: put x 1` and in `traffic g`.
fn is_client(scenario: &Scenario, name: &str) -> bool {
    scenario.statements.iter().any(|statement| match &statement.what {
        Command::Get(client, ..)
        | Command::Put(client, ..)
        | Command::Delete(client, ..)
        | Command::Operate(client, ..) => client == name,
        Command::Traffic(traffic) => {
            name.trim_end_matches(|it: char| it.is_ascii_digit()) == traffic.name
        }
        _ => false,
    })
}

/// A warning if the statement uses a group as a node, or a node as a group.
#[must_use]
pub fn mistaken(scenario: &Scenario, statement: &Statement) -> Option<String> {
    let is_no_node = |name: &str| is_group(scenario, name) && !is_client(scenario, name);
    if let When::On { node: Some(name), event, .. } = &statement.when
        && is_no_node(name)
    {
        return Some(format!(
            "{name} is a group, and events happen at machines: this never comes. \"when {event}\" waits for any machine."
        ));
    }
    match &statement.what {
        Command::Leave(_) | Command::Weight(..) | Command::Own(_) => None,
        Command::Move(_, _, to) => {
            let has_groups = scenario.clusters.iter().all(|it| !it.kind.capabilities().members().is_empty());
            (has_groups && !is_group(scenario, to))
                .then(|| format!("Shards lie on groups such as g1, and {to} is none: this changes nothing."))
        }
        command => names_of(command).find(|name| is_no_node(name)).map(|name| {
            format!("{name} is a group and no machine: nothing happens to it. The machine that leads it is {name}.{LEADER}.")
        }),
    }
}
