//! Lists the names that a scenario defines, and those that a command uses.
//!
//! Few names are declared outright. `raft a: 3 nodes` implies `n1` to `n3` and `leader`, and
//! `traffic c: 2 clients` implies `c1` and `c2`. If there are several clusters, each name also has
//! a qualified form, such as `a.n1`. The checks compare the two lists, and the editor offers the
//! defined names as completions. The terms are defined in [`crate::scenario`].

use crate::scenario::ast::{Command, Scenario};
use crate::scenario::change::TrafficSetting;
use crate::scenario::replica_groups;
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Limit on generated client and object names, which bounds the cost of name resolution.
pub(super) const MAX_NAMES: usize = 20_000;

/// Resolves to the current leader when a statement executes.
pub const LEADER: &str = "leader";

/// The qualifier of `x.leader`, empty for plain `leader`; `None` for other names.
#[must_use]
pub fn leader_qualifier(name: &str) -> Option<&str> {
    let qualifier = name.strip_suffix(LEADER)?;
    if qualifier.is_empty() { Some(qualifier) } else { qualifier.strip_suffix('.') }
}

/// Every name that a statement may use.
#[must_use]
pub fn known_names(scenario: &Scenario) -> BTreeSet<String> {
    let mut names = node_names(scenario);
    let groups = names.iter().filter(|name| replica_groups::is_group(scenario, name));
    let leaders: Vec<String> = groups.map(|group| format!("{group}.{LEADER}")).collect();
    names.extend(leaders);
    for cluster in scenario.clusters.iter().filter(|cluster| cluster.capabilities().has_leader) {
        names.insert(String::from(LEADER));
        if scenario.cluster_names().count() > 1 {
            names.insert(format!("{}.{LEADER}", cluster.name));
        }
    }
    for cluster in &scenario.clusters {
        for node in cluster.lab_spec.names().client_nodes {
            names.insert(String::from(node));
            if scenario.cluster_names().count() > 1 {
                names.insert(format!("{}.{node}", cluster.name));
            }
        }
    }
    names.extend(scenario.groups.iter().map(|group| group.name.clone()));
    names.extend(scenario.locations.iter().map(|location| location.name.clone()));
    names
}

/// The subjects of metrics other than nodes. These are the data *objects* such as the row `x`, the
/// sessions such as `t1`, and each session's view of each object, `t1.x`. Every name is also
/// listed with its cluster as a qualifier.
pub(super) fn object_names(scenario: &Scenario) -> BTreeSet<String> {
    let (mut sessions, mut objects) = (BTreeSet::new(), BTreeSet::new());
    for statement in &scenario.statements {
        if let Command::Lab(targeted) = &statement.command {
            sessions.extend(targeted.command.info().session);
            objects.extend(targeted.command.info().declared_objects);
        }
    }
    let mut names = BTreeSet::new();
    for spec in &scenario.clusters {
        let local_names: BTreeSet<&str> =
            objects.iter().copied().chain(spec.lab_spec.names().objects).collect();
        let plain = sessions.iter().chain(&local_names).map(|name| String::from(*name));
        let per_session = sessions.iter().flat_map(|session| {
            local_names.iter().map(move |object| format!("{session}.{object}"))
        });
        let unqualified = plain.chain(per_session);
        for name in unqualified.take(MAX_NAMES) {
            names.insert(format!("{}.{name}", spec.name));
            names.insert(name);
        }
    }
    names
}

/// Names of all nodes, replica groups and clients, including those added later.
pub(super) fn node_names(scenario: &Scenario) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let has_multiple_clusters = scenario.cluster_names().count() > 1;
    let mut unqualified = introduced_names(scenario);
    // Some labs have a coordinating node of this name.
    unqualified.push(String::from("controller"));
    for spec in &scenario.clusters {
        let (cluster, nodes) = (&spec.name, spec.capabilities().nodes);
        let lab = spec.lab_spec.lab();
        let can_add_nodes = lab.supports_join || lab.has_clients();
        let unqualified = if can_add_nodes { &unqualified[..] } else { &[] };
        let local_names = (1..=nodes).map(|number| format!("n{number}"));
        // `named_nodes` are the lab's nodes with fixed names, such as `gateway`.
        let named_nodes = lab.named_nodes.iter().map(|name| String::from(*name));
        let local_names = local_names
            .chain(named_nodes)
            .chain(spec.lab_spec.names().servers)
            .chain(replica_groups::group_names(scenario, spec));
        for name in local_names.chain(unqualified.iter().cloned()) {
            if has_multiple_clusters && !name.contains('.') {
                names.insert(format!("{cluster}.{name}"));
            }
            names.insert(name);
        }
    }
    names
}

/// The joining nodes and the clients that statements introduce. A plain name of this kind belongs
/// to no particular cluster.
fn introduced_names(scenario: &Scenario) -> Vec<String> {
    let mut introduced: Vec<String> = Vec::new();
    for statement in &scenario.statements {
        match &statement.command {
            command if let Some(names) = command.joining_nodes() => {
                let added_nodes = names.iter().flat_map(|name| scenario.resolve_nodes(name));
                introduced.extend(added_nodes.map(String::from));
            }
            Command::Get { client, .. }
            | Command::Put { client, .. }
            | Command::Delete { client, .. }
            | Command::Batch { client, .. } => {
                introduced.push(client.clone());
            }
            Command::ChangeTraffic(change)
                if change.names(TrafficSetting::Clients) && introduced.len() < MAX_NAMES =>
            {
                let (name, clients) = (&change.values.name, change.values.clients);
                introduced.extend((1..=clients).map(|number| format!("{name}{number}")));
            }
            Command::Traffic(traffic) if introduced.len() < MAX_NAMES => {
                introduced.extend(
                    (1..=traffic.clients).map(|number| format!("{}{number}", traffic.name)),
                );
            }
            _ => {}
        }
    }
    introduced
}

/// The names that a command uses, excluding those that it declares.
pub fn referenced_names(command: &Command) -> Box<dyn Iterator<Item = &str> + '_> {
    match command {
        Command::Crash(names)
        | Command::Restart(names)
        | Command::Pause(names)
        | Command::Resume(names)
        | Command::Wipe(names)
        | Command::Corrupt(names)
        | Command::EnableTornWrites(names)
        | Command::Skew { nodes: names, .. }
        | Command::Drift { nodes: names, .. }
        | Command::Disk(names, _)
        | Command::SetNodeCosts(names, _)
        | Command::Leave(names)
        | Command::Weight { nodes: names, .. } => Box::new(names.iter().map(String::as_str)),
        Command::Partition { left, right, .. } => {
            Box::new(left.iter().chain(right).map(String::as_str))
        }
        Command::Link { from, to, .. } => Box::new(from.iter().chain(to).map(String::as_str)),
        Command::Intercept { from, to, .. } => Box::new([from.as_str(), to.as_str()].into_iter()),
        Command::Heal
        | Command::Join { .. }
        | Command::Get { .. }
        | Command::Put { .. }
        | Command::Delete { .. }
        | Command::Batch { .. }
        | Command::Nemesis(_)
        | Command::Traffic(_)
        | Command::ChangeTraffic(_)
        | Command::ChangeRate { .. }
        | Command::StopTraffic(_)
        | Command::Caption(_)
        | Command::Split { .. }
        | Command::Merge { .. }
        | Command::Stop => Box::new(core::iter::empty()),
        Command::Lab(_) if command.joining_nodes().is_some() => Box::new(core::iter::empty()),
        Command::Lab(targeted) => {
            let argument_nodes = targeted.command.info().referenced_nodes.names;
            Box::new(targeted.target_nodes.iter().map(String::as_str).chain(argument_nodes))
        }
        Command::Move { destination: node, .. } => Box::new([node.as_str()].into_iter()),
    }
}
