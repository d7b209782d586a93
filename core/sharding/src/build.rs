//! Builds a cluster from a scenario, and turns its statements into controller commands.
//!
//! Groups are named g1, g2, ... A joining node *founds* a new group with a replica on that node.

use crate::admin::{ShardAdminCommand, parse_shard, resolve_shard};
use crate::bugs::ProtocolBugs;
use crate::cause::SplitCause;
use crate::configuration::{CONTROLLER, Configuration, ReplicaGroup, ShardId};
use crate::controller::{ControllerCommand, GroupSelector};
use crate::service::Service;
use crate::topology::FailureDomains;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Role};
use shardlab_raft::Membership;
use shardlab_raft::host::{self, GroupId};
use shardlab_runtime::lab::setup::{Builder, JoiningNode, TopologyChange};
use shardlab_runtime::lab::{ClusterView, Lab};
use shardlab_sim::PowerState;

/// A replica that lost its disk may not vote until its Raft group *readmits* it. This bounds how
/// long that takes.
pub const MAX_READMISSION_TIME: Duration = Duration::seconds(8);

#[derive(Clone, Debug)]
pub struct ClusterLayout {
    pub initial_config: Rc<Configuration>,
    pub controllers: Rc<[NodeId]>,
    pub storage_nodes: Rc<[NodeId]>,
    /// The longest round trip between initial nodes, which sets the default Raft timeouts.
    pub round_trip: Duration,
}

#[derive(Clone, Debug)]
pub struct ServerConfig<S: Service> {
    pub host: host::Config,
    pub layout: ClusterLayout,
    /// The initial data of this node's shards. Unlisted shards start empty.
    pub preloaded_shards: BTreeMap<ShardId, Rc<S::Shard>>,
    /// The state with which each data group starts.
    pub initial_state: S::State,
    pub poll_interval: Duration,
    /// Send a checksum with each migration's final chunk.
    pub verify_checksums: bool,
    /// Allows the controller to move replicas between nodes.
    pub moves_replicas: bool,
    /// The first replica of each initial group campaigns without waiting for a timeout.
    pub campaign_on_first_boot: bool,
    pub bugs: ProtocolBugs,
}

impl<S: Service> ServerConfig<S> {
    /// The default settings for `node`. Replaces `host.groups` with the node's initial groups.
    #[must_use]
    pub fn new(layout: &ClusterLayout, node: NodeId, host: host::Config) -> Self {
        let data_groups = layout.initial_config.groups.iter().map(|it| (it.id, &it.machines));
        let groups = [(CONTROLLER, &layout.controllers)]
            .into_iter()
            .chain(data_groups)
            .filter(|(_, nodes)| nodes.contains(&node))
            .map(|(id, nodes)| (id, Rc::new(Membership::from_voters(nodes.iter().copied()))))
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
            bugs: ProtocolBugs::default(),
        }
    }
}

/// A name `gN` with a larger N is not parsed as a group, and so is treated as a node name.
const MAX_GROUP_ID: u32 = 1_000_000;

pub fn parse_group(name: &str) -> Option<GroupId> {
    let number = name.strip_prefix('g')?.parse().ok()?;
    (1..=MAX_GROUP_ID).contains(&number).then_some(GroupId(number))
}

pub fn parse_group_or_controller(name: &str) -> Option<GroupId> {
    if name == "controller" { Some(CONTROLLER) } else { parse_group(name) }
}

pub fn failure_domains<L: Lab>(builder: &Builder<'_, L>) -> FailureDomains {
    let zone = |node: NodeId| {
        let short_name = builder.short_name(node);
        let location = builder.location(&short_name, &builder.full_name(&short_name));
        // (0, 0) is the default region and rack, which `FailureDomains` omits.
        Some((node, (location.region, location.rack))).filter(|(_, zone)| *zone != (0, 0))
    };
    FailureDomains(Rc::new(
        builder.nodes_with_role(Role::Storage).into_iter().filter_map(zone).collect(),
    ))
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
            |machine| groups.iter().filter(|it| it.machines.contains(&machine)).count();
        let preferred_node = None;
        let machines = match failure_domains.0.is_empty() {
            true => slots.map(|slot| machines[slot as usize % machines.len()]).collect(),
            false => failure_domains
                .place_replicas(slots.len(), machines, preferred_node, &replica_count)
                .into(),
        };
        // Capacity is a relative weight in percent.
        groups.push(ReplicaGroup {
            id: GroupId(number),
            capacity: 100,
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

    /// The command to submit to `node`, and its ID. Every controller gets it, because the leader is
    /// unknown here.
    pub fn admin_command<L: Lab>(
        &self,
        command: &ShardAdminCommand,
        cluster: &ClusterView<'_, L>,
        node: NodeId,
    ) -> Option<(u64, Rc<ControllerCommand>)> {
        let resolve_node = |name: &str| {
            let is_storage = |node: &NodeId| {
                cluster.node_table().get(*node).is_some_and(|it| it.role == Role::Storage)
            };
            cluster
                .node_table()
                .resolve(name)
                .into_iter()
                .find(|it| cluster.contains(*it) && is_storage(it))
        };
        let controller_command =
            command.to_controller_command(&self.initial_config, &resolve_node)?;
        // As in `apply_change`, the ID is that of the request to the first controller. The runtime
        // visits nodes in ID order, so each earlier controller has been sent one request since.
        let earlier_controllers = self.controllers.iter().filter(|other| **other < node).count();
        let command_id =
            u64::from(cluster.next_request_id().0).saturating_sub(earlier_controllers as u64);
        self.controllers.contains(&node).then(|| (command_id, Rc::new(controller_command)))
    }
}
