//! Builds the simulated world for a scenario.
//!
//! Each lab creates the nodes of its own clusters, but knows nothing of the run around them. It
//! therefore works through a [`BuildContext`], which `ClusterBuilder` implements here. The builder
//! assigns node IDs, and gives each new node the disk, clock and CPU settings that the scenario
//! declares for it. It serves again whenever a node joins during the run.
//!
//! The [`session`](crate::session) module defines *untimed* statements, *short names* and `out`.

use super::execute::execute;
use super::key_source;
use super::name::full_name;
use super::precomputed::Precomputed;
use super::run::{ExecutionId, Run};
use super::script::{Script, initial_commands, is_environment_setting};
use crate::lab::{Bug, BuildContext, Config, Process, Request};
use crate::scenario::ast::{DiskChange, LocationSpec};
use crate::scenario::{ClusterSpec, Command, Scenario};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::ring_position;
use shardlab_base::{BudgetRef, Duration, NodeId, Role};
use shardlab_placement::failure_domain;
use shardlab_placement::keys::KeySet;
use shardlab_sim::{DiskProfile, Event, World};
use shardlab_storage::{Item, Value};

/// The list to which the simulator appends the events that a call causes.
pub(super) type EventBuffer<'o> = &'o mut Vec<Event<Process>>;

/// A placement weight of 1.0, in hundredths.
pub(super) const DEFAULT_WEIGHT: u32 = 100;

/// Clients reuse the strings of up to this many preloaded keys instead of allocating their own.
/// Building a larger table would stall the UI.
const MAX_INTERNED_KEYS: usize = 10_000;

/// Builds the world with empty disks and all nodes powered off, and applies the untimed settings of
/// links, disks and clocks. The `startup` module takes over from there.
pub(super) fn build(run: &mut Run, script: &Script, out: EventBuffer<'_>) {
    let scenario = &script.scenario;
    let mut cluster_states = Vec::new();
    for cluster in 0..scenario.cluster_names().count() {
        if let Some(mut builder) = ClusterBuilder::new(run, script, cluster, out) {
            cluster_states.push(builder.spec.lab_spec.build(&mut builder));
        }
    }
    run.clusters = Rc::new(cluster_states);
    for command in initial_commands(scenario).filter(|command| is_environment_setting(command)) {
        execute(run, script, command, out);
    }
}

/// Executes the untimed statements. Call once all nodes are running.
pub(super) fn execute_initial_statements(run: &mut Run, script: &Script, out: EventBuffer<'_>) {
    for (index, statement) in (0..).zip(script.initial_statements()) {
        run.execute_statement(script, statement.command, ExecutionId::Start(index), out);
    }
}

/// The node's weight in hundredths, as set by untimed `weight` statements.
#[must_use]
pub fn initial_weight(scenario: &Scenario, cluster: usize, short_name: &str) -> u32 {
    let qualified_name = full_name(scenario, cluster, short_name);
    let mut weight = DEFAULT_WEIGHT;
    for command in initial_commands(scenario) {
        if let Command::Weight { nodes: names, weight: new_weight } = command
            && names
                .iter()
                .flat_map(|name| scenario.resolve_nodes(name))
                .any(|name| name == short_name || name == qualified_name)
        {
            weight = *new_weight;
        }
    }
    weight
}

/// Adds a node, which must already be in the node table, to the world. Applies the untimed disk and
/// CPU cost settings that name this node. A setting without names applies to every disk, or to the
/// CPU of every server.
fn add_node(run: &mut Run, scenario: &Scenario, node: NodeId, config: Config) {
    // The hash selects the node's RNG stream, which is thus independent of the order of nodes.
    // `ring_position` serves here as a plain 64-bit hash.
    let name_hash = run.nodes.get(node).map_or(0, |entry| {
        let cluster_name = scenario.cluster_names().nth(entry.cluster).unwrap_or("");
        ring_position(&format!("{cluster_name}/{}", entry.short_name))
    });
    let mut profile = DiskProfile::default();
    for command in initial_commands(scenario) {
        if let Command::Disk(names, change) = command
            && (names.is_empty() || is_named(run, names, node))
        {
            apply_disk_change(&mut profile, change);
        }
    }
    let added = run.world.add_node(name_hash, config, profile);
    assert!(added == node, "the world and the node table must assign the same node ID");
    run.apply_clock_overrides(node);
    let is_server = is_server(run, scenario, node);
    // `Command::SetNodeCosts` sets processing costs and network card bandwidth.
    for command in initial_commands(scenario) {
        if let Command::SetNodeCosts(names, change) = command
            && ((names.is_empty() && is_server) || is_named(run, names, node))
        {
            run.world.preset_costs(node, *change);
        }
    }
}

pub(super) fn is_named(run: &Run, names: &[String], node: NodeId) -> bool {
    names.iter().any(|name| run.nodes.resolve(name).contains(&node))
}

/// Whether a `node` statement without names applies to the node.
pub(super) fn is_server(run: &Run, scenario: &Scenario, node: NodeId) -> bool {
    let Some(entry) = run.nodes.get(node) else { return false };
    matches!(entry.role, Role::Storage | Role::Replica | Role::Controller)
        || scenario.cluster(entry.cluster).is_some_and(|cluster| {
            let named_servers = cluster.lab_spec.names().servers;
            named_servers.iter().any(|name| **name == *entry.short_name)
        })
}

/// Overwrites the settings of `profile` that `change` specifies.
pub(super) fn apply_disk_change(profile: &mut DiskProfile, change: &DiskChange) {
    profile.access_latency = change.write_latency.unwrap_or(profile.access_latency);
    profile.sync_latency = change.sync_latency.unwrap_or(profile.sync_latency);
    profile.sync_depth = change.sync_depth.unwrap_or(profile.sync_depth);
    profile.group_commit = change.group_commit.unwrap_or(profile.group_commit);
    profile.bandwidth = change.bandwidth.unwrap_or(profile.bandwidth);
    profile.durability_lag = change.durability_lag.unwrap_or(profile.durability_lag);
    profile.capacity = change.capacity.unwrap_or(profile.capacity);
    profile.failure_ppm = change.failure_ppm.unwrap_or(profile.failure_ppm);
}

/// Gives a lab access to the run while it builds or reconfigures one cluster.
pub(super) struct ClusterBuilder<'r> {
    run: &'r mut Run,
    script: &'r Script,
    spec: &'r ClusterSpec,
    /// Index of the cluster in the scenario.
    cluster: usize,
    out: EventBuffer<'r>,
}

impl<'r> ClusterBuilder<'r> {
    /// Returns `None` if there is no such cluster.
    pub(super) fn new(
        run: &'r mut Run,
        script: &'r Script,
        cluster: usize,
        out: EventBuffer<'r>,
    ) -> Option<Self> {
        let spec = script.scenario.cluster(cluster)?;
        Some(Self { run, script, spec, cluster, out })
    }
}

impl BuildContext for ClusterBuilder<'_> {
    fn cluster(&self) -> &ClusterSpec {
        self.spec
    }

    fn bugs(&self) -> &[Bug] {
        &self.script.scenario.bugs
    }

    /// The real-time limit on processing one event, if any.
    fn budget(&self) -> BudgetRef {
        self.script.event_time_budget
    }

    fn find(&self, short_name: &str) -> Option<NodeId> {
        self.run.nodes.find(self.cluster, short_name)
    }

    fn nodes_with_role(&self, role: Role) -> Vec<NodeId> {
        let all = (0..).zip(self.run.nodes.all());
        let matching = all.filter(|(_, entry)| entry.cluster == self.cluster && entry.role == role);
        matching.map(|(number, _)| NodeId(number)).collect()
    }

    fn location(&self, short_name: &str, qualified_name: &str) -> failure_domain::FailureDomain {
        key_source::node_location(&self.script.scenario, short_name, qualified_name)
    }

    fn locations(&self) -> &[LocationSpec] {
        &self.script.scenario.locations
    }

    fn max_round_trip(&self, nodes: &[NodeId]) -> Duration {
        super::round_trip::max_round_trip(&self.script.scenario, &self.run.nodes, nodes)
    }

    fn max_round_trip_with_newcomers(&self, nodes: &[NodeId]) -> Duration {
        let scenario = &self.script.scenario;
        super::round_trip::max_round_trip_with_newcomers(scenario, &self.run.nodes, nodes)
    }

    fn short_name(&self, node: NodeId) -> String {
        self.run.nodes.get(node).map_or_else(String::new, |entry| String::from(&*entry.short_name))
    }

    fn full_name(&self, short_name: &str) -> String {
        full_name(&self.script.scenario, self.cluster, short_name)
    }

    fn weight(&self, short_name: &str) -> u32 {
        initial_weight(&self.script.scenario, self.cluster, short_name)
    }

    fn key_set(&self) -> KeySet {
        key_source::key_set(&self.script.scenario, &self.spec.name, &self.script.files)
    }

    /// The items that `load` statements preload. A `Filler` value has a size but no contents.
    fn items(&mut self, limit: usize) -> Vec<Item> {
        let loads = key_source::loads_of(&self.script.scenario, &self.spec.name).into_iter();
        let files = &self.script.files;
        let mut all_items = loads.flat_map(|load| {
            (0..).zip(key_source::keys(load, files)).map(|(number, key)| {
                let value = Value::Filler { stamp: number, bytes: load.value_bytes };
                Item::preloaded(&String::from_utf8_lossy(&key), value)
            })
        });
        // A key that is loaded twice keeps its first value, which the checked history starts from.
        let mut seen_keys = BTreeSet::new();
        let items: Vec<Item> = all_items
            .by_ref()
            .take(limit)
            .filter(|item| seen_keys.insert(item.key.clone()))
            .collect();
        if all_items.next().is_some() {
            self.report_truncated_load(limit);
        }
        self.run.loaded_keys =
            items.iter().take(MAX_INTERNED_KEYS).map(|item| item.key.clone()).collect();
        items
    }

    fn report_truncated_load(&mut self, loaded_count: usize) {
        self.run.truncated_loads.insert(self.cluster, loaded_count);
    }

    fn precomputed(&self) -> &Precomputed {
        &self.script.precomputed
    }

    /// Assigns an ID to a new node. `install` then adds the node to the world.
    fn register_node(&mut self, short_name: &str, role: Role) -> NodeId {
        let node = self.run.nodes.add(self.cluster, short_name, role);
        let nodes = &self.run.nodes;
        self.run.world.apply_faults_to_new_node(node, |name| nodes.resolves_to(name, node));
        node
    }

    fn install(&mut self, node: NodeId, config: Config) {
        add_node(self.run, &self.script.scenario, node, config);
    }

    fn world(&mut self) -> &mut World<Process> {
        &mut self.run.world
    }

    fn start(&mut self, node: NodeId) {
        self.run.world.start(node, self.out);
    }

    fn request(&mut self, node: NodeId, request: Request) {
        self.run.world.request(node, request, self.out);
    }

    /// Queues a request that needs expensive preparation. That work is done a little at a time,
    /// and the request is then delivered before any other event.
    fn request_after_precompute(&mut self, node: NodeId, request: Request) {
        self.run.defer_request(node, request);
    }
}
