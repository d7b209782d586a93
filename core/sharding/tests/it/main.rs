//! Runs a cluster with the default hooks. The shards lab tests the protocol under faults.

mod controller;
mod list;

use list::{Node, Outcome, Request};
use shardlab_base::{Duration, NodeId};
use shardlab_raft::host::{self, GroupId};
use shardlab_sharding::build::{ClusterLayout, ServerConfig, place_groups};
use shardlab_sharding::configuration::{CONTROLLER, Configuration, ShardId};
use shardlab_sharding::controller::ControllerCommand;
use shardlab_sharding::server::ProposalError;
use shardlab_sharding::topology::FailureDomains;
use shardlab_sim::{DiskProfile, LinkProfile, World};
use std::rc::Rc;

const G1: GroupId = GroupId(1);
const G2: GroupId = GroupId(2);
const S0: ShardId = ShardId(0);

/// Nodes 0 to 2 host the controller and g1, which owns s0. Nodes 3 to 5 host g2. Runs until just
/// before an election timeout could expire.
fn cluster() -> World<Node> {
    let (nodes, domains) = ([0, 1, 2, 3, 4, 5].map(NodeId), FailureDomains::default());
    let initial_config =
        Rc::new(Configuration::initial(place_groups(2, 3, &nodes, &domains), 1, domains));
    let layout = ClusterLayout {
        initial_config,
        controllers: nodes[..3].into(),
        round_trip: Duration::ZERO,
        storage_nodes: nodes.into(),
    };
    let (mut world, host) = (World::new(1, LinkProfile::default()), host::Config::default());
    for node in nodes {
        let config = ServerConfig {
            campaign_on_first_boot: true,
            verify_checksums: true,
            ..ServerConfig::new(&layout, node, host.clone())
        };
        world.add_node(node.0.into(), Rc::new(config), DiskProfile::default());
    }
    for node in nodes {
        world.start(node, &mut Vec::new());
    }
    run(&mut world, host.raft.election_timeout.min);
    world
}

fn run(world: &mut World<Node>, duration: Duration) {
    let end = world.now() + duration;
    while world.next_due().is_some_and(|due| due < end) {
        world.step(&mut Vec::new());
    }
}

fn request(world: &mut World<Node>, node: u32, request: Request) -> Vec<Outcome> {
    world.request(NodeId(node), request, &mut Vec::new());
    run(world, Duration::seconds(2));
    let Node(server) = world.machine_mut(NodeId(node)).expect("node should be up");
    std::mem::take(&mut server.handler.0)
}

#[test]
fn first_replicas_serve_before_an_election_timeout() {
    let world = cluster();
    let server = |node| &world.machine(NodeId(node)).expect("node should be up").0;
    for (node, group) in [(0, CONTROLLER), (0, G1), (3, G2)] {
        assert!(server(node).leader_term(group).is_some(), "{group:?}");
    }
    assert!(server(0).served_shard(G1, S0).is_some());
}

#[test]
fn proposals_of_one_step_apply_in_order_on_the_leader_only() {
    let world = &mut cluster();
    let append = Request::Append(G1, S0, vec![1, 2, 3]);
    assert_eq!(request(world, 0, append.clone()), vec![Outcome::Applied; 3]);
    assert_eq!(request(world, 1, append), vec![Outcome::Failed(ProposalError::NotLeader); 3]);
    for node in [0, 1] {
        assert_eq!(
            request(world, node, Request::Read(G1, S0)),
            [Outcome::Read(Some(vec![1, 2, 3]))]
        );
    }
    assert_eq!(request(world, 3, Request::Read(G1, S0)), [Outcome::Refused]);
}

#[test]
fn added_shard_is_served_and_migrates() {
    let (world, shard) = (&mut cluster(), ShardId(1));
    request(world, 0, Request::Submit(ControllerCommand::AddShard(shard)));
    request(world, 3, Request::Append(G2, shard, vec![1, 2, 3]));
    request(world, 0, Request::Submit(ControllerCommand::Move(shard, G1)));
    assert_eq!(request(world, 0, Request::Read(G1, shard)), [Outcome::Read(Some(vec![1, 2, 3]))]);
    assert_eq!(request(world, 3, Request::Read(G2, shard)), [Outcome::Read(None)]);
}
