//! Executes the commands that labs define, such as Raft's `learner` or the placement lab's
//! `explain`.
//!
//! The runtime does not know what such a command means. It only knows the [`CommandKind`], which
//! says how to deliver it, and this module has one function for each kind.

use super::super::build::EventBuffer;
use super::super::name::{ScopedName, resolve_prefix};
use super::super::run::Run;
use super::super::script::Script;
use super::{NameResolver, reconfigure, select_clusters};
use crate::lab::{CommandKind, TraceEvent};
use crate::scenario::{Scenario, TargetedCommand};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

pub(super) fn execute(
    run: &mut Run,
    script: &Script,
    resolver: &NameResolver<'_>,
    targeted: &TargetedCommand,
    out: EventBuffer<'_>,
) {
    match targeted.command.info().kind {
        CommandKind::Request => send_requests(run, script, resolver, targeted, out),
        CommandKind::AddNodes => add_nodes(run, script, targeted, out),
        CommandKind::EditMessage { arrival_rank } => {
            edit_message(run, resolver, targeted, arrival_rank, out);
        }
        CommandKind::Report { .. } => report(run, &script.scenario, targeted, out),
    }
}

/// Sends the command to the nodes that it names, or else to all nodes of its clusters. The lab
/// decides for each node whether that results in a request.
fn send_requests(
    run: &mut Run,
    script: &Script,
    resolver: &NameResolver<'_>,
    targeted: &TargetedCommand,
    out: EventBuffer<'_>,
) {
    let nodes = if targeted.target_nodes.is_empty() {
        let clusters = select_clusters(resolver.scenario, targeted.cluster.as_deref());
        let entries = (0..).zip(run.nodes.all());
        let members = entries.filter(|(_, entry)| clusters.contains(&entry.cluster));
        members.map(|(number, _)| NodeId(number)).collect()
    } else {
        resolver.nodes(run, &targeted.target_nodes)
    };
    for node in nodes {
        let states = Rc::make_mut(&mut run.clusters).as_mut_slice();
        let request = targeted.command.command_request(states, &run.world, &run.nodes, node);
        if let Some(request) = request {
            if targeted.command.info().replaces_workload {
                run.changed_workloads.insert(node, request.clone());
            }
            run.world.request(node, request, out);
            if targeted.command.info().is_intervention {
                run.record_fault(script, node, run.world.now());
            }
        }
    }
}

/// A name without a cluster prefix adds a node to every cluster of the command's lab.
fn add_nodes(run: &mut Run, script: &Script, targeted: &TargetedCommand, out: EventBuffer<'_>) {
    let scenario = &script.scenario;
    let mut names_by_cluster: BTreeMap<usize, Vec<&str>> = BTreeMap::new();
    for name in targeted.target_nodes.iter().flat_map(|name| scenario.resolve_nodes(name)) {
        let ScopedName { clusters, short_name } = resolve_prefix(scenario, name);
        for cluster in clusters {
            names_by_cluster.entry(cluster).or_default().push(short_name);
        }
    }
    for (cluster, short_names) in names_by_cluster {
        let lab_spec = &scenario.clusters[cluster].lab_spec;
        if lab_spec.accepts_command(&targeted.command) {
            reconfigure(run, script, cluster, out, |state, builder| {
                lab_spec.add_nodes(&targeted.command, &short_names, state, builder);
            });
        }
    }
}

/// Either name may stand for several nodes, in which case one message on each link is edited.
fn edit_message(
    run: &mut Run,
    resolver: &NameResolver<'_>,
    targeted: &TargetedCommand,
    arrival_rank: u32,
    out: EventBuffer<'_>,
) {
    let [senders, receivers] = &targeted.target_nodes[..] else { return };
    // The rank counts the link's in-flight messages from one, in order of arrival.
    let index = arrival_rank.saturating_sub(1) as usize;
    for from in resolver.nodes_named(run, senders) {
        for to in resolver.nodes_named(run, receivers) {
            run.world.mutate_message(
                from,
                to,
                index,
                |message| targeted.command.edit_message(message),
                out,
            );
        }
    }
}

/// Records each cluster's event at the node that represents the cluster.
fn report(run: &mut Run, scenario: &Scenario, targeted: &TargetedCommand, out: EventBuffer<'_>) {
    for cluster in select_clusters(scenario, targeted.cluster.as_deref()) {
        if let Some(event) = targeted.command.report(&scenario.clusters[cluster]) {
            let node = run.clusters[cluster].coordinator();
            run.world.record_event(node, TraceEvent::Script(event), out);
        }
    }
}
