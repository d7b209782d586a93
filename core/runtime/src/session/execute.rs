//! Executes a scenario's commands against a run.
//!
//! [`execute`] first resolves the command's names to nodes. It then injects a fault into the
//! simulator, asks a lab to change its cluster's topology, or hands an operation to a client, which
//! it creates on first use. The submodules handle node faults, network faults and the commands that
//! labs define.
//!
//! The name `leader` is resolved when the command runs. It stands for the current leader of every
//! cluster, or for that of one cluster (`a.leader`) or replica group (`g1.leader`). The
//! [`session`](crate::session) module explains the other kinds of name, and `out`.

mod fault;
mod lab;
mod network;
mod power;

use super::build::{ClusterBuilder, EventBuffer};
use super::key_source::{loads_of, sample_file_keys};
use super::name::{ScopedName, resolve_prefix};
use super::run::{GroupLeader, Run};
use super::script::Script;
use crate::client::workload::{ClientSlot, DEFAULT_VALUE_BYTES, KeyGenerator, Workload};
use crate::lab::{
    AdminCommand, BuildContext, ClientOperation, ClusterState, JoiningNode, TopologyChange,
};
use crate::scenario::change::TrafficChange;
use crate::scenario::check::{leader_qualifier, referenced_names};
use crate::scenario::replica_groups::group_of_leader;
use crate::scenario::{Command, LoadSource, Scenario, TrafficSpec};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Role};
use shardlab_storage::{Key, Value};

/// The keys that traffic uses if its cluster loads none.
const DEFAULT_KEY_PATTERN: &str = "user:{n}";
const DEFAULT_KEY_COUNT: u32 = 1_000;

/// About 35 years, which is small enough to add to a time without overflow.
const MAX_INTERVAL_MICROS: u128 = 1 << 50;

/// Executes `command` at the current simulation time.
pub(super) fn execute(run: &mut Run, script: &Script, command: &Command, out: EventBuffer<'_>) {
    let resolver = NameResolver {
        scenario: &script.scenario,
        leaders: resolve_leaders(run, &script.scenario, command),
    };
    match command {
        Command::Crash(names) => {
            for_each_node(run, &resolver.nodes(run, names), |run, node| {
                power::crash(run, node, out);
            });
        }
        Command::Restart(names) => for_each_node(run, &resolver.nodes(run, names), |run, node| {
            // Restarting a running node power-cycles it.
            power::crash(run, node, out);
            power::start(run, node, out);
            if let Some(&rate_millionths) = run.changed_rates.get(&node) {
                set_node_rate(run, node, Some(rate_millionths), out);
            }
            if let Some(request) = run.changed_workloads.get(&node).cloned() {
                run.world.request(node, request, out);
            }
            if let Some(workload) = run.client_workloads.get(&node).cloned() {
                set_workload(run, node, Some(workload), out);
            }
            // `eventually` expectations measure their deadline from the last fault, and a restart
            // counts as one.
            run.record_fault(script, node, run.world.now());
        }),
        Command::Pause(names)
        | Command::Resume(names)
        | Command::Wipe(names)
        | Command::Corrupt(names)
        | Command::EnableTornWrites(names)
        | Command::Skew { nodes: names, .. }
        | Command::Drift { nodes: names, .. }
        | Command::Disk(names, _)
        | Command::SetNodeCosts(names, _) => fault::inject(run, &resolver, command, names, out),
        Command::Partition { .. }
        | Command::Heal
        | Command::Link { .. }
        | Command::Intercept { .. } => network::apply(run, script, &resolver, command, out),
        Command::Join { nodes: names, weight } => {
            let join = |TopologyTarget { short_name, name, .. }: TopologyTarget| {
                TopologyChange::Join(JoiningNode { short_name, name, weight: *weight })
            };
            change_topology(run, script, &resolver, names, join, out);
        }
        // Labs differ in whether the node or its cluster handles `Leave` and `Weight`, so both are
        // told.
        Command::Leave(names) => {
            for_each_node(run, &resolver.nodes(run, names), |run, node| {
                send_admin_command(run, node, &AdminCommand::Leave, out);
            });
            let leave = |target: TopologyTarget| TopologyChange::Leave(target.short_name);
            change_topology(run, script, &resolver, names, leave, out);
        }
        Command::Weight { nodes: names, weight } => {
            let admin = AdminCommand::Weight(*weight);
            for_each_node(run, &resolver.nodes(run, names), |run, node| {
                send_admin_command(run, node, &admin, out);
            });
            let set_weight = |target: TopologyTarget| TopologyChange::Weight {
                node: target.short_name,
                weight: *weight,
            };
            change_topology(run, script, &resolver, names, set_weight, out);
        }
        Command::Split { cluster: cluster_name, .. }
        | Command::Merge { cluster: cluster_name, .. }
        | Command::Move { cluster: cluster_name, .. } => {
            execute_placement_command(run, script, command, cluster_name.as_deref(), out);
        }
        Command::Get { client, key } => {
            submit_operation(run, script, client, &ClientOperation::Get(Key::new(key)), out);
        }
        Command::Put { client, key, value } => {
            let value = Value::Text(value.as_str().into());
            submit_operation(run, script, client, &ClientOperation::Put(Key::new(key), value), out);
        }
        Command::Delete { client, key } => {
            submit_operation(
                run,
                script,
                client,
                &ClientOperation::Put(Key::new(key), Value::Tombstone),
                out,
            );
        }
        Command::Batch { client, ops, mode } => {
            let operation = ClientOperation::Batch(ops.as_slice().into(), mode.clone());
            submit_operation(run, script, client, &operation, out);
        }
        Command::Lab(targeted) => lab::execute(run, script, &resolver, targeted, out),
        Command::Traffic(spec) => start_traffic(run, script, spec, out),
        Command::ChangeTraffic(change) => change_traffic(run, script, change, out),
        Command::ChangeRate { cluster, rate_millionths } => {
            change_rate(run, script, cluster.as_deref(), *rate_millionths, out);
        }
        Command::StopTraffic(name) => stop_traffic(run, name, out),
        // A nemesis acts through the commands that it generates.
        Command::Nemesis(_) => {}
        Command::Caption(text) => run.emit_caption(text, out),
        Command::Stop => run.stop(out),
    }
}

/// The nodes for which each name stood in `command`, which must have just been executed.
pub(super) fn resolved_targets(
    run: &Run,
    scenario: &Scenario,
    command: &Command,
) -> BTreeMap<String, Vec<NodeId>> {
    let resolver =
        NameResolver { scenario, leaders: run.resolved_leaders.values().copied().collect() };
    referenced_names(command)
        .map(|name| (String::from(name), resolver.nodes_named(run, name)))
        .collect()
}

/// Resolves the names in a command to nodes.
struct NameResolver<'s> {
    scenario: &'s Scenario,
    /// The node that `leader` stands for in each cluster.
    leaders: Vec<NodeId>,
}

impl NameResolver<'_> {
    fn nodes(&self, run: &Run, names: &[String]) -> Vec<NodeId> {
        names.iter().flat_map(|name| self.nodes_named(run, name)).collect()
    }

    fn nodes_named(&self, run: &Run, name: &str) -> Vec<NodeId> {
        // The qualifier is the `a` of `a.leader`, empty for `leader`, and `None` for other names.
        let Some(cluster_name) = leader_qualifier(name) else { return run.nodes.resolve(name) };
        if group_of_leader(self.scenario, name).is_some() {
            return run
                .resolved_group_leaders
                .iter()
                .filter(|leader| leader.name == name)
                .map(|leader| leader.node)
                .collect();
        }
        let clusters =
            select_clusters(self.scenario, Some(cluster_name).filter(|name| !name.is_empty()));
        let is_target = |node: &NodeId| {
            run.nodes.get(*node).is_some_and(|entry| clusters.contains(&entry.cluster))
        };
        self.leaders.iter().copied().filter(is_target).collect()
    }

    /// The targets of a topology change that `name` stands for. A leader's name yields the same
    /// nodes as in [`Self::nodes`]. Other names are not looked up among the running nodes, because
    /// they may denote a replica group, a node of a placement analysis, or a node yet to join.
    fn topology_targets(&self, run: &Run, name: &str) -> Vec<TopologyTarget> {
        let mut targets = Vec::new();
        if leader_qualifier(name).is_some() {
            let leaders = self.nodes_named(run, name);
            for entry in leaders.into_iter().filter_map(|node| run.nodes.get(node)) {
                targets.push(TopologyTarget {
                    cluster: entry.cluster,
                    short_name: Rc::clone(&entry.short_name),
                    name: Rc::clone(&entry.name),
                });
            }
            return targets;
        }
        for member in self.scenario.resolve_nodes(name) {
            let ScopedName { clusters, short_name } = resolve_prefix(self.scenario, member);
            for cluster in clusters {
                let (short_name, name) = (short_name.into(), member.into());
                targets.push(TopologyTarget { cluster, short_name, name });
            }
        }
        targets
    }
}

/// A node or replica group that joins or leaves one cluster, or whose weight changes.
struct TopologyTarget {
    cluster: usize,
    short_name: Rc<str>,
    /// The name with its cluster prefix, if it was given one.
    name: Rc<str>,
}

/// Stops the clients whose latest workload came from the traffic `name`. A client's name does not
/// identify its traffic: `t11` could belong to `t` or to `t1`.
fn stop_traffic(run: &mut Run, name: &str, out: EventBuffer<'_>) {
    run.running_traffic.retain(|_, spec| spec.name != name);
    let clients: Vec<NodeId> = run
        .traffic_by_client
        .iter()
        .filter(|(_, traffic)| traffic.as_str() == name)
        .map(|(client, _)| *client)
        .collect();
    for_each_node(run, &clients, |run, node| {
        set_workload(run, node, None, out);
    });
}

/// Replaces or stops a client's workload, even if the client is down and only restarts later.
fn set_workload(run: &mut Run, node: NodeId, workload: Option<Rc<Workload>>, out: EventBuffer<'_>) {
    match &workload {
        Some(workload) => run.client_workloads.insert(node, Rc::clone(workload)),
        None => run.client_workloads.remove(&node),
    };
    send_admin_command(run, node, &AdminCommand::SetWorkload(workload), out);
}

/// Gives the clients of a running traffic their new workload. Their pending operations go on.
fn change_traffic(run: &mut Run, script: &Script, change: &TrafficChange, out: EventBuffer<'_>) {
    for cluster in select_clusters(&script.scenario, change.values.cluster.as_deref()) {
        if let Some(mut spec) = run.running_traffic.remove(&(cluster, change.values.name.clone())) {
            change.apply(&mut spec);
            start_traffic(run, script, &spec, out);
        }
    }
}

/// Sends the new rate to the nodes that generate their cluster's own workload.
fn change_rate(
    run: &mut Run,
    script: &Script,
    cluster_name: Option<&str>,
    rate_millionths: Option<u64>,
    out: EventBuffer<'_>,
) {
    let clusters = select_clusters(&script.scenario, cluster_name);
    let entries = (0..).map(NodeId).zip(run.nodes.all());
    let members = entries.filter(|(_, entry)| clusters.contains(&entry.cluster));
    let nodes: Vec<NodeId> = members.map(|(node, _)| node).collect();
    for node in nodes {
        set_node_rate(run, node, rate_millionths, out);
    }
}

/// Does nothing unless the node generates load.
fn set_node_rate(run: &mut Run, node: NodeId, rate_millionths: Option<u64>, out: EventBuffer<'_>) {
    let config = run.world.config(node);
    let Some(request) = config.and_then(|config| config.rate_request(rate_millionths)) else {
        return;
    };
    match rate_millionths {
        Some(rate) => run.changed_rates.insert(node, rate),
        None => run.changed_rates.remove(&node),
    };
    run.world.request(node, request, out);
}

/// Executes `split`, `merge` or `move`.
fn execute_placement_command(
    run: &mut Run,
    script: &Script,
    command: &Command,
    cluster_name: Option<&str>,
    out: EventBuffer<'_>,
) {
    let scenario = &script.scenario;
    let mut clusters = select_clusters(scenario, cluster_name);
    let change = match command {
        Command::Split { key, .. } => TopologyChange::Split(key.as_str().into()),
        Command::Merge { key, .. } => TopologyChange::Merge(key.as_str().into()),
        Command::Move { key, destination: node, .. } => {
            // The destination may name a set of nodes; static checks guarantee that it has only
            // one.
            let nodes = scenario.resolve_nodes(node);
            let destination = nodes.first().copied().unwrap_or(node);
            let destination = resolve_prefix(scenario, destination);
            clusters.retain(|cluster| destination.clusters.contains(cluster));
            TopologyChange::Move { key: key.as_str().into(), to: destination.short_name.into() }
        }
        _ => return,
    };
    for cluster in clusters {
        apply_changes(run, script, cluster, core::slice::from_ref(&change), out);
    }
}

/// Resolves the names of leaders in `command`, and returns the node that `leader` stands for in
/// each cluster. `restart` and `resume` reuse the previous resolution: after `crash leader`,
/// `restart leader` means the crashed node, not its successor. Until another kind of command has
/// named a leader, there is nothing to reuse, and they mean the current one.
fn resolve_leaders(run: &mut Run, scenario: &Scenario, command: &Command) -> Vec<NodeId> {
    let is_recovery = matches!(command, Command::Restart(_) | Command::Resume(_));
    for name in referenced_names(command).filter(|name| leader_qualifier(name).is_some()) {
        if !is_recovery {
            run.has_targeted_leader = true;
        } else if run.has_targeted_leader {
            break;
        }
        match group_of_leader(scenario, name) {
            Some(group) => resolve_group_leaders(run, scenario, name, group),
            None => resolve_cluster_leaders(run, &resolve_prefix(scenario, name).clusters),
        }
    }
    run.resolved_leaders.values().copied().collect()
}

/// Binds `leader` anew in `clusters` only, because another cluster may await its `restart leader`.
fn resolve_cluster_leaders(run: &mut Run, clusters: &[usize]) {
    let mut leaders = current_leaders(run);
    leaders.retain(|cluster, _| clusters.contains(cluster));
    run.resolved_leaders.retain(|cluster, _| !clusters.contains(cluster));
    run.resolved_leaders.extend(leaders);
}

/// Each cluster's node with the highest `leader_rank`, which is the term in which it leads or, with
/// several Raft groups, how many it leads. A deposed leader may not know yet that it was replaced.
fn current_leaders(run: &Run) -> BTreeMap<usize, NodeId> {
    let mut best_by_cluster: BTreeMap<usize, (u32, NodeId)> = BTreeMap::new();
    for (node, entry) in (0..).map(NodeId).zip(run.nodes.all()) {
        if let Some(rank) = run.world.machine(node).and_then(|process| process.leader_rank()) {
            let best = best_by_cluster.entry(entry.cluster).or_insert((rank, node));
            *best = (*best).max((rank, node));
        }
    }
    best_by_cluster.into_iter().map(|(cluster, (_rank, node))| (cluster, node)).collect()
}

/// Binds `name` to the leader of `group` in each cluster that the group's prefix selects.
fn resolve_group_leaders(run: &mut Run, scenario: &Scenario, name: &str, group: &str) {
    let ScopedName { clusters, short_name: group } = resolve_prefix(scenario, group);
    run.resolved_group_leaders.retain(|leader| leader.name != name);
    for cluster in clusters {
        let nodes = (0..).map(NodeId).zip(run.nodes.all());
        let members = nodes.filter(|(_, entry)| entry.cluster == cluster);
        let leaders = members.filter_map(|(node, _)| {
            let term = run.world.machine(node)?.group_leader_term(group)?;
            Some((term, node))
        });
        if let Some((_highest_term, leader)) = leaders.max() {
            run.resolved_group_leaders.push(GroupLeader { name: String::from(name), node: leader });
        }
    }
}

/// Indexes of the clusters named `cluster_name`, or all clusters for `None`.
pub(super) fn select_clusters(scenario: &Scenario, cluster_name: Option<&str>) -> Vec<usize> {
    let is_match = |name: &str| cluster_name.is_none_or(|wanted| wanted == name);
    let clusters = scenario.clusters.iter().enumerate();
    clusters.filter(|(_, spec)| is_match(&spec.name)).map(|(index, _)| index).collect()
}

/// Builds a `change` for each target that `names` stand for, and hands each cluster its changes
/// together.
fn change_topology(
    run: &mut Run,
    script: &Script,
    resolver: &NameResolver<'_>,
    names: &[String],
    change: impl Fn(TopologyTarget) -> TopologyChange,
    out: EventBuffer<'_>,
) {
    let mut changes_by_cluster: BTreeMap<usize, Vec<TopologyChange>> = BTreeMap::new();
    for name in names {
        for target in resolver.topology_targets(run, name) {
            let changes = changes_by_cluster.entry(target.cluster).or_default();
            changes.push(change(target));
        }
    }
    for (cluster, changes) in changes_by_cluster {
        apply_changes(run, script, cluster, &changes, out);
    }
}

fn apply_changes(
    run: &mut Run,
    script: &Script,
    cluster: usize,
    changes: &[TopologyChange],
    out: EventBuffer<'_>,
) {
    let Some(spec) = script.scenario.cluster(cluster) else { return };
    reconfigure(run, script, cluster, out, |state, builder| {
        spec.lab_spec.apply_topology_changes(state, changes, builder);
    });
}

/// Lets `change` alter the topology of a cluster.
fn reconfigure(
    run: &mut Run,
    script: &Script,
    cluster: usize,
    out: EventBuffer<'_>,
    change: impl FnOnce(&ClusterState, &mut dyn BuildContext),
) {
    let states = run.clusters.clone();
    // A cluster needs time to settle after a change of its topology, as it does after a fault.
    run.expectation_checker.record_fault(&script.scenario, Some(cluster), run.world.now());
    if let (Some(state), Some(mut builder)) =
        (states.get(cluster), ClusterBuilder::new(run, script, cluster, out))
    {
        change(state, &mut builder);
    }
}

pub(super) fn for_each_node(
    run: &mut Run,
    nodes: &[NodeId],
    mut action: impl FnMut(&mut Run, NodeId),
) {
    for node in nodes {
        action(run, *node);
    }
}

/// Finds or creates a client. Returns `None` if the lab has no clients.
pub(super) fn ensure_client(
    run: &mut Run,
    script: &Script,
    cluster: usize,
    short_name: &str,
    out: EventBuffer<'_>,
) -> Option<NodeId> {
    if let Some(node) = run.nodes.find(cluster, short_name) {
        return Some(node);
    }
    let (spec, states) = (script.scenario.cluster(cluster)?, run.clusters.clone());
    let mut builder = ClusterBuilder::new(run, script, cluster, out)?;
    let config = spec.lab_spec.client_config(short_name, states.get(cluster)?, &mut builder)?;
    let node = builder.register_node(short_name, Role::Client);
    builder.install(node, config);
    builder.start(node);
    Some(node)
}

/// Hands `operation` to the client `name` in each selected cluster whose lab supports it.
pub(super) fn submit_operation(
    run: &mut Run,
    script: &Script,
    name: &str,
    operation: &ClientOperation,
    out: EventBuffer<'_>,
) {
    let ScopedName { clusters, short_name } = resolve_prefix(&script.scenario, name);
    for cluster in clusters {
        let spec = script.scenario.cluster(cluster);
        let request = spec.and_then(|spec| spec.lab_spec.client_request(operation));
        if let Some(request) = request
            && let Some(node) = ensure_client(run, script, cluster, short_name, out)
        {
            run.world.request(node, request, out);
        }
    }
}

/// Does nothing if the node's machine does not support the command.
fn send_admin_command(run: &mut Run, node: NodeId, command: &AdminCommand, out: EventBuffer<'_>) {
    if let Some(request) = run.world.config(node).and_then(|config| config.admin_request(command)) {
        run.world.request(node, request, out);
    }
}

/// The keys that a `traffic` statement requests from `cluster`. They come from the files that the
/// cluster loads, or else from its first `load`, since a generator follows only one pattern.
fn traffic_keys(run: &Run, script: &Script, spec: &TrafficSpec, cluster: &str) -> KeyGenerator {
    let loads = loads_of(&script.scenario, cluster);
    let (mut pattern, mut pattern_count) = (DEFAULT_KEY_PATTERN, DEFAULT_KEY_COUNT);
    let mut listed_keys = sample_file_keys(&loads, &script.files);
    if let Some(first) = loads.first() {
        match &first.source {
            LoadSource::Pattern(text) => (pattern, pattern_count) = (text.as_str(), first.count),
            LoadSource::List(keys) if listed_keys.is_empty() => {
                listed_keys.extend(keys.iter().map(|key| Key::new(key)));
            }
            LoadSource::List(_) | LoadSource::File { .. } => {}
        }
    }
    if listed_keys.is_empty() {
        let count = spec.key_count.unwrap_or(pattern_count);
        // `with_interned` only saves memory, by sharing the preloaded keys' allocations.
        KeyGenerator::new(pattern, count, spec.distribution).with_interned(&run.loaded_keys)
    } else {
        listed_keys.truncate(spec.key_count.map_or(usize::MAX, |count| count as usize));
        KeyGenerator::from_list(listed_keys, pattern, spec.distribution)
    }
}

/// Stops the clients that an earlier traffic of the same name had beyond those of `spec`. They
/// would otherwise add their old rate to the new one.
fn stop_surplus_clients(run: &mut Run, spec: &TrafficSpec, cluster: usize, out: EventBuffer<'_>) {
    for number in spec.clients + 1.. {
        let Some(node) = run.nodes.find(cluster, &format!("{}{number}", spec.name)) else { break };
        if run.traffic_by_client.get(&node) == Some(&spec.name) {
            set_workload(run, node, None, out);
        }
    }
}

/// The mean time that each client of a `traffic` statement leaves between its operations.
fn mean_interval(spec: &TrafficSpec) -> Duration {
    let micros = match spec.think_time {
        Some(think_time) => u128::from(think_time.0),
        // The clients share the rate, which is in millionths of an operation per second. With the
        // conversion to microseconds, that gives a factor of 10^6 * 10^6.
        None => {
            u128::from(spec.clients) * 1_000_000_000_000 / u128::from(spec.rate_millionths.max(1))
        }
    };
    Duration(micros.min(MAX_INTERVAL_MICROS) as u64)
}

/// Creates the clients of a `traffic` statement if necessary, and replaces their workload.
pub(super) fn start_traffic(
    run: &mut Run,
    script: &Script,
    spec: &TrafficSpec,
    out: EventBuffer<'_>,
) {
    let scenario = &script.scenario;
    for (cluster, cluster_spec) in scenario.clusters.iter().enumerate() {
        let targets_other_cluster =
            spec.cluster.as_ref().is_some_and(|name| *name != cluster_spec.name);
        if targets_other_cluster || !cluster_spec.lab_spec.lab().has_clients() {
            continue;
        }
        stop_surplus_clients(run, spec, cluster, out);
        let in_force = TrafficSpec { cluster: Some(cluster_spec.name.clone()), ..spec.clone() };
        run.running_traffic.insert((cluster, spec.name.clone()), in_force);
        let keys =
            traffic_keys(run, script, spec, &cluster_spec.name).with_hot_key(spec.hot_key.clone());
        for client_index in 0..spec.clients {
            let short_name = format!("{}{}", spec.name, client_index + 1);
            let Some(node) = ensure_client(run, script, cluster, &short_name, out) else {
                continue;
            };
            run.traffic_by_client.insert(node, spec.name.clone());
            let workload = Workload {
                mean_interval: mean_interval(spec),
                // The share of each kind of operation, in parts per million.
                get_ppm: spec.get_ppm,
                put_ppm: spec.put_ppm,
                append_ppm: spec.append_ppm,
                cas_ppm: spec.compare_and_swap_ppm,
                scan_ppm: spec.scan_ppm,
                write_pattern: spec.write_pattern,
                keys: keys.clone(),
                value_bytes: spec.value_bytes.unwrap_or(DEFAULT_VALUE_BYTES),
                has_explicit_value_size: spec.value_bytes.is_some(),
                closed_loop: spec.think_time.is_some(),
                is_steady: spec.is_steady && spec.think_time.is_none(),
                backlog: spec.backlog,
                client_slot: ClientSlot { index: client_index, count: spec.clients },
            };
            set_workload(run, node, Some(Rc::new(workload)), out);
        }
    }
}
