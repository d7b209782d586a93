//! The stores that `shardlab conformance node` can run: a single Raft group, or a sharded store.
//!
//! That command runs the simulator's state machines in real time, in several operating system
//! processes, so that Maelstrom (Jepsen's test harness) can test them. In a simulation, a scenario
//! configures the machines. Here each process knows only its own index and the number of processes,
//! so a [`Service`] derives the configurations from those two numbers. The derivation is
//! deterministic, and the processes therefore agree on the cluster without communicating.
//!
//! For example, process 1 of a sharded store hosts storage node 1 and controller `MAX_NODES + 1`.
//! The *controllers* form the Raft group that assigns shards to the other groups.

use std::collections::BTreeMap;
use std::rc::Rc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use shardlab::base::{Duration, NodeId};
use shardlab::client::{NodeEvent, Op, Reply, Timeouts};
use shardlab::labs::raft::system::kv::KvOptions;
use shardlab::labs::raft::system::read_mode::ReadMode;
use shardlab::labs::raft::system::replica::ReplicaConfig;
use shardlab::labs::shards::configuration::ShardId;
use shardlab::labs::shards::controller::ControllerCommand;
use shardlab::labs::shards::system::bugs::BugSet;
use shardlab::labs::shards::topology::FailureDomains;
use shardlab::labs::shards::{ApplyResult, Spec};
use shardlab::labs::{raft as replicated, shards};
use shardlab::machine::Machine;
use shardlab::raft::host::GroupId;
use shardlab::raft::{self, Membership};
use shardlab::sharding::build::ClusterLayout;

/// Process `i` hosts the servers whose ID is `i` modulo this value: storage node `i` and, in a
/// sharded store, possibly controller `MAX_NODES + i`.
pub(super) const MAX_NODES: u32 = 500;

const CLIENT_TIMEOUTS: Timeouts =
    Timeouts { attempt: Duration::millis(250), deadline: Duration::millis(900) };

type Config<S> = <<S as Service>::Process as Machine>::Config;
type Request<S> = <<S as Service>::Process as Machine>::Request;

/// A shard that has arrived at its new group.
pub(super) struct InstalledShard {
    pub(super) shard: u16,
    /// The version of the controller's assignment that moved it.
    pub(super) config_number: u32,
}

/// Adapts a lab's state machine, `Process`, to run in operating system processes.
pub(super) trait Service {
    /// The lab's own events, as opposed to those of its clients.
    type TraceEvent;
    type Process: Machine<
            Reply = Reply,
            TraceEvent = NodeEvent<Self::TraceEvent>,
            Message: Serialize + DeserializeOwned,
            Timer: Copy + Ord,
        >;

    /// Whether the store accepts Maelstrom's `txn` requests.
    const SUPPORTS_TXNS: bool = true;

    /// The servers hosted by one of `node_count` processes.
    fn server_configs(&self, node_index: u32, node_count: u32) -> BTreeMap<NodeId, Config<Self>>;

    fn client_config(&self, node_count: u32) -> Config<Self>;

    /// Builds an atomic request; `None` if the store cannot execute it.
    fn request(ops: Vec<Op>) -> Option<Request<Self>>;

    /// Builds a request that tells this process's controller to move a shard to a group; `None` if
    /// the store is unsharded. Both numbers are taken modulo the count of shards or groups.
    fn move_request(&self, _command_id: u64, _shard: u64, _group: u64) -> Option<Request<Self>> {
        None
    }

    /// Returns `None` unless the event ends a migration.
    fn installed_shard(_: &Self::TraceEvent) -> Option<InstalledShard> {
        None
    }
}

/// Each process is a replica of one group.
pub(super) struct Replicated {
    pub(super) read_mode: ReadMode,
    /// Log size at which a replica takes a snapshot.
    pub(super) snapshot_bytes: u64,
}

impl Service for Replicated {
    type TraceEvent = replicated::ReplicaEvent;
    type Process = replicated::Process;

    fn server_configs(
        &self,
        node_index: u32,
        node_count: u32,
    ) -> BTreeMap<NodeId, replicated::Config> {
        let voters = (0..node_count).map(NodeId);
        let raft_config = raft::Config {
            initial_members: Rc::new(Membership::from_voters(voters.clone())),
            lease: (self.read_mode == ReadMode::Lease).then_some(Duration::millis(100)),
            ..raft::Config::default()
        };
        let config = ReplicaConfig {
            raft: Rc::new(raft_config),
            initial_voters: voters.collect(),
            // Every replica is an initial member, so none has to join.
            joins_as: None,
            max_log_bytes: self.snapshot_bytes,
            max_log_age: None,
            preloaded: Rc::new([]),
            options: KvOptions::default(),
            skip_read_confirmation: false,
        };
        BTreeMap::from([(NodeId(node_index), replicated::Config::Replica(Rc::new(config)))])
    }

    fn client_config(&self, node_count: u32) -> replicated::Config {
        use replicated::system::router::{ClientConfig, RouterConfig};
        let router_config = RouterConfig {
            replicas: (0..node_count).map(NodeId).collect(),
            read_mode: self.read_mode,
        };
        replicated::Config::Client(Rc::new(ClientConfig::new(CLIENT_TIMEOUTS, router_config)))
    }

    fn request(ops: Vec<Op>) -> Option<replicated::Request> {
        let read_mode_override = None;
        Some(replicated::Request::Batch(ops.into(), read_mode_override))
    }
}

/// Each process hosts replicas of several Raft groups; the first three also host a controller.
pub(super) struct Sharded {
    pub(super) spec: Spec,
}

impl Sharded {
    /// The spec with its replication factor capped at `node_count`.
    fn spec_for(&self, node_count: u32) -> Spec {
        let mut spec = self.spec;
        spec.replicas = spec.replicas.min(node_count);
        spec
    }

    /// Places the groups on the nodes. Every process computes the same result.
    fn layout(&self, node_count: u32) -> ClusterLayout {
        let spec = self.spec_for(node_count);
        let controllers =
            (0..spec.controllers.min(node_count)).map(|node_index| NodeId(MAX_NODES + node_index));
        let preloaded_items = &[];
        spec.layout(
            (0..node_count).map(NodeId).collect(),
            controllers.collect(),
            preloaded_items,
            FailureDomains::default(),
        )
    }
}

impl Service for Sharded {
    type TraceEvent = shards::ShardEvent;
    type Process = shards::Process;

    const SUPPORTS_TXNS: bool = false;

    fn server_configs(&self, node_index: u32, node_count: u32) -> BTreeMap<NodeId, shards::Config> {
        let (spec, layout) = (self.spec_for(node_count), self.layout(node_count));
        let local = layout
            .storage_nodes
            .iter()
            .chain(&*layout.controllers)
            .filter(|node| node.0 % MAX_NODES == node_index);
        let config = |node| {
            Rc::new(spec.server_config(
                &layout,
                node,
                /* preloaded items */ &[],
                BugSet::default(),
            ))
        };
        local.map(|node| (*node, shards::Config::Server(config(*node)))).collect()
    }

    fn client_config(&self, node_count: u32) -> shards::Config {
        use shards::system::router::{ClientConfig, RouterConfig};
        let ClusterLayout { initial_config, controllers, .. } = self.layout(node_count);
        let router_config = RouterConfig {
            controllers,
            initial_config,
            // No circuit breaker and no stale reads.
            breaker_threshold: None,
            read_staleness: None,
        };
        shards::Config::Client(Rc::new(ClientConfig::new(CLIENT_TIMEOUTS, router_config)))
    }

    /// Only single operations are supported, since multiple keys could span Raft groups.
    fn request(ops: Vec<Op>) -> Option<shards::Request> {
        <[Op; 1]>::try_from(ops).ok().map(|[op]| shards::Request::Execute(op))
    }

    fn move_request(&self, command_id: u64, shard: u64, group: u64) -> Option<shards::Request> {
        let shard = ShardId((shard % u64::from(self.spec.shards)) as u16);
        // Group 0 consists of the controllers, so data groups are numbered from 1.
        let group = GroupId((group % u64::from(self.spec.groups)) as u32 + 1);
        Some(shards::Request::Controller {
            id: command_id,
            command: Rc::new(ControllerCommand::Move(shard, group)),
        })
    }

    fn installed_shard(event: &shards::ShardEvent) -> Option<InstalledShard> {
        let shards::ShardEvent::Sharding(event) = event else { return None };
        let shards::system::message::ShardingEvent::Applied {
            result: ApplyResult::Installed(installed),
            ..
        } = event
        else {
            return None;
        };
        Some(InstalledShard {
            shard: installed.chunk.shard.0,
            config_number: installed.chunk.epoch,
        })
    }
}
