//! Builds a controller and storage nodes from a scenario and applies topology changes.
//!
//! `Spec` implements the traits through which the runtime parses, builds and inspects a cluster.
//! `builder.install` adds a node without starting it, and `builder.preload` edits a node's disk
//! directly, at any point in a run. A node's *short name*, such as `n1`, omits its cluster. The
//! [crate documentation](crate) defines the other terms.

use super::keywords;
use crate::check::metrics::RingMetrics;
use crate::system::bugs::Bug;
use crate::system::controller::{ControllerConfig, ControllerState};
use crate::system::map::{
    ClusterMap, Member, MigrationPhase, OwnershipMap, SharedClusterMap, TableEdit, TopologyTask,
};
use crate::system::storage::StorageConfig;
use crate::view::inspect;
use crate::{Config, Process, Request, Spec};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{Duration, NodeId, Role};
use shardlab_runtime::lab::hooks::{ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks};
use shardlab_runtime::lab::setup::{
    Builder, CommonConfig, JoiningNode, NoCommand, NoMode, Setup, TopologyChange,
};
use shardlab_runtime::lab::{
    Capabilities, ClusterNames, CommandGoal, LabInfo, LabKind, ParsedCluster, WallClockUse,
};
use shardlab_runtime::lab::{ClusterView, KeyLocation, strategy};
use shardlab_sim::PowerState;
use shardlab_storage::Key;

const CONTROLLER_NAME: &str = "controller";

/// The state that the runtime keeps about a cluster once it is built. Clients and joining nodes are
/// configured from it.
#[derive(Clone, Debug)]
pub struct RingCluster {
    pub controller: NodeId,
    /// The initial cluster map.
    pub cluster_map: SharedClusterMap,
    pub bugs: Rc<Vec<Bug>>,
    suspect_after: Duration,
    client_deadline: Duration,
}

impl RingCluster {
    fn storage_config(&self, member: Member, cluster_map: SharedClusterMap) -> Config {
        let (controller, bugs) = (self.controller, self.bugs.clone());
        let Member { name, weight, failure_domain, .. } = member;
        let config = StorageConfig {
            controller,
            name,
            weight,
            failure_domain,
            cluster_map,
            bugs,
            suspect_after: self.suspect_after,
            client_deadline: self.client_deadline,
        };
        Config::Storage(Rc::new(config))
    }
}

pub(crate) const INFO: LabInfo = LabInfo {
    kind: LabKind::KeyValueStore(&super::key_value::INFO),
    cluster_keywords: keywords::STATEMENTS,
    refused_cluster_keywords: &["bounded"],
    invariants: keywords::INVARIANTS,
    examples: keywords::EXAMPLES,
    events: keywords::EVENTS,
    metrics: keywords::METRICS,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    ..LabInfo::DEFAULT
};

impl Setup for Spec {
    type Built = RingCluster;
    type Process = Process;
    type Mode = NoMode;
    type Command = NoCommand;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        Capabilities {
            preloaded_replicas: common.replicas,
            // The controller starts the version clock from its wall clock. That can matter only if
            // several nodes assign versions to one key.
            wall_clock: if common.replicas > 1 {
                WallClockUse::Always
            } else {
                WallClockUse::OnMigration
            },
            tolerated_disk_losses: Some(common.replicas.saturating_sub(1)),
            ..Capabilities::new(common)
        }
    }

    fn names(&self) -> ClusterNames<'_> {
        ClusterNames {
            servers: alloc::vec![String::from(CONTROLLER_NAME)],
            ..ClusterNames::default()
        }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> RingCluster {
        let common = builder.cluster().common.clone();
        let strategy = Rc::new(common.strategy);
        let bugs = builder.bugs().collect();
        let controller = builder.register_node(CONTROLLER_NAME, Role::Controller);
        let mut members = Vec::new();
        for number in 1..=common.nodes {
            let short_name = format!("n{number}");
            let node = builder.register_node(&short_name, Role::Storage);
            let failure_domain = builder.location(&short_name, &builder.full_name(&short_name));
            let weight = builder.weight(&short_name);
            members.push(Member::new(node, short_name.as_str().into(), weight, failure_domain));
        }
        let mut ownership = OwnershipMap::new(&strategy, common.replicas as usize, members);
        if ownership.placement().needs_key_sample() {
            ownership = ownership.fitted_to_keys(builder.key_set().iter());
        }
        let cluster_map = SharedClusterMap::new(ClusterMap {
            epoch: 1,
            ownership,
            next_ownership: None,
            task: None,
            phase: MigrationPhase::Idle,
            version_floor: 0,
        });
        let client_deadline = common.timeouts.deadline;
        let state = RingCluster {
            controller,
            cluster_map,
            bugs: Rc::new(bugs),
            suspect_after: self.suspect_after,
            client_deadline,
        };
        let cluster_map = &state.cluster_map;
        let is_volatile = state.bugs.contains(&Bug::VolatileMap);
        let config =
            ControllerConfig { is_volatile, ..self.controller_config(cluster_map.clone()) };
        builder.install(controller, Config::Controller(Rc::new(config)));
        for member in cluster_map.ownership.members() {
            let node = member.node;
            builder.install(node, state.storage_config(member.clone(), cluster_map.clone()));
            builder.preload(node, |durable| durable.disk.mark_initial_member());
        }
        state
    }

    /// The node that holds the cluster map. It does not coordinate client requests.
    fn coordinator(state: &RingCluster) -> NodeId {
        state.controller
    }

    /// The nodes' own requests would arrive one by one and cause a migration each. A command that
    /// names several nodes therefore also goes to the controller, as one group.
    fn apply_changes(
        &self,
        state: &RingCluster,
        changes: &[TopologyChange],
        builder: &mut Builder<'_, Process>,
    ) {
        if let [change] = changes {
            return apply_change(state, change, builder);
        }
        let mut group = Vec::new();
        for change in changes {
            let task = match change {
                TopologyChange::Join(joining) => {
                    let node = start_joiner(state, joining, builder);
                    Some(TopologyTask::Join { node, weight: joining.weight })
                }
                TopologyChange::Leave(name) => builder.find(name).map(TopologyTask::Leave),
                TopologyChange::Weight { node: name, weight } => {
                    builder.find(name).map(|node| TopologyTask::Weight { node, weight: *weight })
                }
                TopologyChange::Split(_)
                | TopologyChange::Merge(_)
                | TopologyChange::Move { .. } => {
                    apply_change(state, change, builder);
                    None
                }
            };
            // A command may name a node twice.
            group.extend(task.filter(|task| !group.contains(task)));
        }
        if let Some(task) = TopologyTask::combining(group) {
            submit_task(state, task, builder);
        }
    }
}

/// Carries out one change on its own, rather than as part of a group.
fn apply_change(state: &RingCluster, change: &TopologyChange, builder: &mut Builder<'_, Process>) {
    let edit = match change {
        TopologyChange::Join(joining) => return join(state, joining, builder),
        // For `Leave` and `Weight`, the runtime sends the node an `admin_request`, and the node
        // asks the controller itself. A node that is down cannot, so queue the task for it.
        TopologyChange::Leave(short_name) => {
            return submit_if_down(state, short_name, TopologyTask::Leave, builder);
        }
        TopologyChange::Weight { node: short_name, weight } => {
            return submit_if_down(
                state,
                short_name,
                |node| TopologyTask::Weight { node, weight: *weight },
                builder,
            );
        }
        TopologyChange::Split(key) => TableEdit::Split(key.clone()),
        TopologyChange::Merge(key) => TableEdit::Merge(key.clone()),
        TopologyChange::Move { key, to } => {
            let Some(node) = builder.find(to) else { return };
            TableEdit::Assign { key: key.clone(), node }
        }
    };
    builder.request(state.controller, Request::Edit(edit));
}

impl ClusterSyntax for Spec {
    fn parse(keyword: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        let Some(strategy) = strategy::from_keyword(keyword) else {
            return reader.fail(format!("unknown cluster type `{keyword}`"));
        };
        if strategy.is_load_dependent() {
            // Only consistent hashing with bounded loads (`bounded`) depends on load. A placement
            // analysis computes where keys go without simulating a cluster.
            return reader.fail(String::from(
                "`bounded` needs the load of every node, so it is only available as a placement \
                 analysis; use `place a: bounded, 10 nodes`",
            ));
        }
        let (mut spec, mut common) = (Self::default(), CommonConfig::new(strategy));
        // A Maglev table must be small, because it is rebuilt whenever the topology changes.
        let limits = strategy::OptionLimits { max_maglev_size: 655_373, replicas_error: None };
        strategy::parse_options(reader, &mut common, limits, |reader, common| {
            Ok(spec.parse_option(reader)? || common.parse_timeout(reader)?)
        })?;
        Ok(ParsedCluster { spec, common })
    }
}

impl CommandHooks for Spec {
    fn restore_client(restarted: &mut Process, crashed: &Process) {
        if let (Process::Client(restarted), Process::Client(crashed)) = (restarted, crashed) {
            restarted.restore(crashed);
        }
    }
}

impl InspectionHooks for Spec {
    fn locate_key(
        cluster: ClusterView<'_, Process>,
        state: &RingCluster,
        key: &str,
    ) -> Option<KeyLocation> {
        let cluster_map = inspect::current_cluster_map(cluster, state)?;
        let owners = cluster_map.ownership.owners(&Key::new(key));
        let owners =
            owners.as_slice().iter().map(|node| cluster.node_table().name(*node)).collect();
        Some(KeyLocation::from_placement(cluster_map.ownership.placement(), key, owners))
    }

    fn pending_reason(
        cluster: ClusterView<'_, Process>,
        state: &RingCluster,
        _: &RingMetrics,
        goal: &CommandGoal,
    ) -> Option<String> {
        inspect::pending_reason(cluster, state, goal)
    }
}

impl MetricHooks for Spec {}

/// Adds one node. A node that is leaving or has left (retired) needs an explicit task, because the
/// controller does not readmit it automatically.
fn join(state: &RingCluster, joining: &JoiningNode, builder: &mut Builder<'_, Process>) {
    let existing_node = builder.find(&joining.short_name);
    let is_changing = existing_node.is_some_and(|node| has_requested_changes(node, builder));
    let node = start_joiner(state, joining, builder);
    let task = TopologyTask::Join { node, weight: joining.weight };
    let disk = builder.world().durable(state.controller);
    let saved_state = disk.and_then(|disk| disk.get::<Process>()?.controller_state.clone());
    if saved_state.is_some_and(|saved_state| saved_state.is_leaving_or_retired(node)) {
        submit_task(state, task, builder);
    } else if is_changing {
        // The node may be leaving with a group that the controller has not saved yet.
        builder.request(state.controller, Request::ChangeTopology(task));
    }
}

fn has_requested_changes(node: NodeId, builder: &mut Builder<'_, Process>) -> bool {
    let process = builder.world().machine(node).and_then(|process| process.get::<Process>());
    matches!(process, Some(Process::Storage(storage)) if storage.has_requested_changes())
}

/// Starts a new or stopped node, which then asks to join. A node that is still asking to leave is
/// told too, since the controller may not know that yet.
fn start_joiner(
    state: &RingCluster,
    joining: &JoiningNode,
    builder: &mut Builder<'_, Process>,
) -> NodeId {
    let JoiningNode { short_name, name, weight } = joining;
    if let Some(node) = builder.find(short_name) {
        if builder.world().power(node) == PowerState::Down {
            builder.start(node);
        }
        if has_requested_changes(node, builder) {
            let task = TopologyTask::Join { node, weight: *weight };
            builder.request(node, Request::ChangeTopology(task));
        }
        return node;
    }
    let node = builder.register_node(short_name, Role::Storage);
    let initial_map = &state.cluster_map.ownership;
    // The new node knows no members until it hears from the controller.
    let cluster_map = SharedClusterMap::new(ClusterMap::empty(
        initial_map.strategy(),
        initial_map.replication_factor(),
    ));
    let failure_domain = builder.location(short_name, name);
    let member = Member::new(node, short_name.clone(), *weight, failure_domain);
    builder.install(node, state.storage_config(member, cluster_map));
    builder.start(node);
    node
}

/// Queues the `task` for a node on its behalf, if that node is down.
fn submit_if_down(
    state: &RingCluster,
    short_name: &str,
    task: impl FnOnce(NodeId) -> TopologyTask,
    builder: &mut Builder<'_, Process>,
) {
    let Some(node) = builder.find(short_name) else { return };
    if builder.world().power(node) == PowerState::Down {
        submit_task(state, task(node), builder);
    }
}

/// Queues a task at the controller, directly on its disk if it is down.
fn submit_task(state: &RingCluster, task: TopologyTask, builder: &mut Builder<'_, Process>) {
    let controller = state.controller;
    if builder.world().power(controller) == PowerState::Down {
        builder.preload(controller, |durable| {
            let saved_state = &mut durable.controller_state;
            *saved_state = Some(Rc::new(ControllerState::with_task(
                saved_state.as_deref(),
                &state.cluster_map,
                task.clone(),
            )));
        });
    }
    builder.request(controller, Request::ChangeTopology(task));
}
