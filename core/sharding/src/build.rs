//! Builds a cluster from a scenario, and turns the scenario's statements into controller commands.
//! The labs call this module from their `Setup` implementations.
//!
//! A scenario names groups g1, g2 and so on, and may use those names in `join`, `leave` and `move`.
//! If it names a new node instead, as in `join n9`, that node *founds* a new group with a replica
//! on it. The [crate documentation](crate) defines the other terms.

use crate::admin::{ShardAdminCommand, parse_shard, resolve_shard};
use crate::bugs::ProtocolBugs;
use crate::cause::SplitCause;
use crate::configuration::{CONTROLLER, Configuration, DEFAULT_CAPACITY, ReplicaGroup, ShardId};
use crate::controller::{ControllerCommand, GroupSelector, IssuedCommand};
use crate::service::Service;
use crate::topology::{FailureDomain, FailureDomains};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Role};
use shardlab_raft::Membership;
use shardlab_raft::host::{self, GroupId};
use shardlab_runtime::lab::setup::{Builder, JoiningNode, TopologyChange};
use shardlab_runtime::lab::{ClusterView, Lab};
use shardlab_sim::PowerState;

/// A node should have time for this many messages between two polls.
const MESSAGES_PER_POLL: u64 = 30;
/// Reports of load travel with the polls, and expire after a second.
const MAX_STRETCHED_POLL_PERIOD: Duration = Duration::millis(800);

/// A replica that lost its disk may not vote until its Raft group *readmits* it. This bounds how
/// long that takes.
pub const MAX_READMISSION_TIME: Duration = Duration::seconds(8);

/// The nodes and the assignment of shards with which a cluster starts.
#[derive(Clone, Debug)]
pub struct ClusterLayout {
    pub initial_config: Rc<Configuration>,
    pub controllers: Rc<[NodeId]>,
    pub storage_nodes: Rc<[NodeId]>,
    /// The longest round trip between initial nodes, which sets the default Raft timeouts.
    pub round_trip: Duration,
}

/// The settings of one node, which do not change during a run.
#[derive(Clone, Debug)]
pub struct ServerConfig<S: Service> {
    pub host: host::Config,
    pub layout: ClusterLayout,
    /// The initial data of this node's shards. Unlisted shards start empty.
    pub preloaded_shards: BTreeMap<ShardId, Rc<S::Shard>>,
    /// The state with which each data group starts.
    pub initial_state: S::State,
    /// How often the node asks the controller for new configurations, and retries lost messages.
    pub poll_interval: Duration,
    /// Send a checksum with each migration's final chunk.
    pub verify_checksums: bool,
    /// Allows the controller to move replicas between nodes.
    pub moves_replicas: bool,
    /// The first replica of each initial group campaigns without waiting for a timeout.
    pub campaign_on_first_boot: bool,
    /// Leadership returns to the first replica of each data group whenever that is healthy.
    pub has_preferred_leaders: bool,
    pub bugs: ProtocolBugs,
}

impl<S: Service> ServerConfig<S> {
    /// The time between the polls of a node on which a message takes `message_cost`. The replies to
    /// a poll go before new requests, so a slow node polls less often, or it would do little else.
    pub(crate) fn poll_period(&self, message_cost: Duration) -> Duration {
        let affordable = Duration(message_cost.0.saturating_mul(MESSAGES_PER_POLL));
        self.poll_interval.max(affordable.min(MAX_STRETCHED_POLL_PERIOD))
    }

    /// The default settings for `node`. Replaces `host.groups` with the node's initial groups.
    #[must_use]
    pub fn new(layout: &ClusterLayout, node: NodeId, host: host::Config) -> Self {
        let data_groups =
            layout.initial_config.groups.iter().map(|group| (group.id, &group.machines));
        let groups = [(CONTROLLER, &layout.controllers)]
            .into_iter()
            .chain(data_groups)
            .filter(|(_, nodes)| nodes.contains(&node))
            .map(|(id, nodes)| host::InitialGroup {
                id,
                members: Rc::new(Membership::from_voters(nodes.iter().copied())),
            })
            .collect();
        Self {
            host: host::Config { groups, ..host },
            layout: layout.clone(),
            preloaded_shards: BTreeMap::new(),
            initial_state: S::State::default(),
            poll_interval: Duration::millis(100),
            verify_checksums: false,
            moves_replicas: false,
            campaign_on_first_boot: false,
            has_preferred_leaders: false,
            bugs: ProtocolBugs::default(),
        }
    }
}

/// A name `gN` with a larger N is not parsed as a group, and so is treated as a node name.
const MAX_GROUP_ID: u32 = 1_000_000;

/// Parses a group name such as `g2`.
pub fn parse_group(name: &str) -> Option<GroupId> {
    let number = name.strip_prefix('g')?.parse().ok()?;
    (1..=MAX_GROUP_ID).contains(&number).then_some(GroupId(number))
}

pub fn parse_group_or_controller(name: &str) -> Option<GroupId> {
    if name == "controller" { Some(CONTROLLER) } else { parse_group(name) }
}

/// The geographic region and rack of each storage node for which the scenario declares any.
pub fn failure_domains<L: Lab>(builder: &Builder<'_, L>) -> FailureDomains {
    let declared_domain = |node: NodeId| {
        let short_name = builder.short_name(node);
        let location = builder.location(&short_name, &builder.full_name(&short_name));
        let domain = FailureDomain { region: location.region, rack: location.rack };
        (domain != FailureDomain::default()).then_some((node, domain))
    };
    let nodes = builder.nodes_with_role(Role::Storage);
    FailureDomains(Rc::new(nodes.into_iter().filter_map(declared_domain).collect()))
}

/// Places replicas round-robin, or across failure domains if any are declared.
#[must_use]
pub fn place_groups(
    count: u32,
    replicas: u32,
    machines: &[NodeId],
    failure_domains: &FailureDomains,
) -> Vec<ReplicaGroup> {
    let mut groups: Vec<ReplicaGroup> = Vec::new();
    for number in 1..=count {
        let slots = (number - 1) * replicas..number * replicas;
        let replica_count =
            |machine| groups.iter().filter(|group| group.machines.contains(&machine)).count();
        let preferred_node = None;
        let machines = if failure_domains.is_empty() {
            slots.map(|slot| machines[slot as usize % machines.len()]).collect()
        } else {
            failure_domains
                .place_replicas(slots.len(), machines, preferred_node, &replica_count)
                .into()
        };
        groups.push(ReplicaGroup {
            id: GroupId(number),
            capacity: DEFAULT_CAPACITY,
            machines,
            founding_node: None,
        });
    }
    groups
}

impl ClusterLayout {
    /// Submits a topology change to the controllers. A new group gets `replicas` replicas.
    /// `node_config` configures a new node, and `request` wraps a command and its ID.
    pub fn apply_change<L: Lab>(
        &self,
        change: &TopologyChange,
        replicas: u32,
        builder: &mut Builder<'_, L>,
        node_config: &dyn Fn(NodeId) -> L::Config,
        request: fn(u64, Rc<ControllerCommand>) -> L::Request,
    ) {
        let command = match change {
            TopologyChange::Join(joining_node) => {
                self.join_command(replicas, node_config, joining_node, builder)
            }
            TopologyChange::Leave(short_name) => match parse_group(short_name) {
                Some(group) => Some(ControllerCommand::Leave(GroupSelector::Group(group))),
                None => builder
                    .find(short_name)
                    .map(|node| ControllerCommand::Leave(GroupSelector::FoundedBy(node))),
            },
            // `target` is a shard name or a key. Regions split over time, so only the controller
            // knows which one holds a key now.
            TopologyChange::Move { key: target, to }
                if self.initial_config.regions.is_some() && parse_shard(target).is_none() =>
            {
                parse_group(to).map(|group| ControllerCommand::MoveKey(target.clone(), group))
            }
            TopologyChange::Move { key: target, to } => {
                let shard = resolve_shard(target, &self.initial_config);
                parse_group(to).map(|group| ControllerCommand::Move(shard, group))
            }
            TopologyChange::Split(key) => {
                Some(ControllerCommand::Split { key: key.clone(), cause: SplitCause::Manual })
            }
            TopologyChange::Merge(key) => Some(ControllerCommand::Merge(key.clone())),
            TopologyChange::Weight { .. } => None,
        };
        let Some(command) = command else { return };
        // The ID of the first request below. These IDs follow the order of issue, even within one
        // instant, so that the later of two conflicting commands wins.
        let command_id = u64::from(builder.world().next_request_id().0);
        let command = Rc::new(command);
        // The leader is unknown here, so send to every controller.
        for controller in self.controllers.iter() {
            builder.request(*controller, request(command_id, command.clone()));
        }
    }

    /// Builds the join command. `joining_node` may name a group, or a node, which is started first.
    fn join_command<L: Lab>(
        &self,
        replicas: u32,
        node_config: &dyn Fn(NodeId) -> L::Config,
        joining_node: &JoiningNode,
        builder: &mut Builder<'_, L>,
    ) -> Option<ControllerCommand> {
        let selector = match parse_group(&joining_node.short_name) {
            Some(group) => GroupSelector::Group(group),
            None => {
                let node = Self::ensure_machine(node_config, &joining_node.short_name, builder);
                // Initial nodes have no group of their own.
                if self.storage_nodes.contains(&node) || self.controllers.contains(&node) {
                    return None;
                }
                GroupSelector::FoundedBy(node)
            }
        };
        let capacity = joining_node.weight;
        let machines = builder.nodes_with_role(Role::Storage).into();
        Some(ControllerCommand::Join {
            selector,
            capacity,
            replicas,
            machines,
            zones: failure_domains(builder),
        })
    }

    /// Starts the named node, creating it if necessary.
    fn ensure_machine<L: Lab>(
        node_config: &dyn Fn(NodeId) -> L::Config,
        short_name: &str,
        builder: &mut Builder<'_, L>,
    ) -> NodeId {
        if let Some(node) = builder.find(short_name) {
            if builder.world().power(node) == PowerState::Down {
                builder.start(node);
            }
            return node;
        }
        let node = builder.register_node(short_name, Role::Storage);
        builder.install(node, node_config(node));
        builder.start(node);
        node
    }

    /// The command to submit to `node`; `None` unless it is a controller. Every controller gets the
    /// command, because the leader is unknown here.
    pub fn admin_command<L: Lab>(
        &self,
        command: &ShardAdminCommand,
        cluster: &ClusterView<'_, L>,
        node: NodeId,
    ) -> Option<IssuedCommand> {
        let resolve_node = |name: &str| {
            let is_storage = |node: &NodeId| {
                cluster.node_table().get(*node).is_some_and(|entry| entry.role == Role::Storage)
            };
            let named_nodes = cluster.node_table().resolve(name);
            named_nodes.into_iter().find(|node| cluster.contains(*node) && is_storage(node))
        };
        let controller_command =
            command.to_controller_command(&self.initial_config, &resolve_node)?;
        // As in `apply_change`, the ID is that of the request to the first controller. The runtime
        // visits nodes in ID order, so each earlier controller has been sent one request since.
        let earlier_controllers = self.controllers.iter().filter(|other| **other < node).count();
        let command_id =
            u64::from(cluster.next_request_id().0).saturating_sub(earlier_controllers as u64);
        self.controllers
            .contains(&node)
            .then(|| IssuedCommand { id: command_id, command: Rc::new(controller_command) })
    }
}
