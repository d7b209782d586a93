//! Whole-cluster tests in the simulator.

use super::TestPayload;
use crate::machine::Request;
use crate::{Body, Config, ElectionTimeout, Membership, Node, RaftEvent, Role};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{DelayDistribution, Duration, NodeId, Time};
use shardlab_sim::{
    DiskProfile, Event, LinkProfile, NetworkPartition, NodeSelector, SimEventKind, World,
};

type Cluster = World<Node<TestPayload>>;

/// A cluster whose nodes have started, and its trace so far.
struct StartedCluster {
    world: Cluster,
    events: Vec<Event<Node<TestPayload>>>,
}

fn cluster(seed: u64, nodes: u32) -> StartedCluster {
    let mut world = World::new(seed, LinkProfile::default());
    let initial_members = Rc::new(Membership::from_voters((0..nodes).map(NodeId)));
    let config = Rc::new(Config { initial_members, ..Config::default() });
    assert_eq!(config.validate(), Ok(()));
    let mut events = Vec::new();
    for node in 0..nodes {
        world.add_node(
            /* RNG stream */ u64::from(node),
            config.clone(),
            DiskProfile::default(),
        );
    }
    for node in 0..nodes {
        world.start(NodeId(node), &mut events);
    }
    StartedCluster { world, events }
}

fn run(world: &mut Cluster, duration: Duration, events: &mut Vec<Event<Node<TestPayload>>>) {
    let until = world.now() + duration;
    while world.next_due().is_some_and(|due| due <= until) {
        world.step(events);
    }
    world.advance_to(until);
}

fn leaders(world: &Cluster) -> Vec<NodeId> {
    let nodes = (0..world.len() as u32).map(NodeId);
    nodes
        .filter(|node| world.machine(*node).is_some_and(|raft| raft.role() == Role::Leader))
        .collect()
}

#[test]
fn elects_stable_leader() {
    for seed in 0..50 {
        let StartedCluster { mut world, mut events } = cluster(seed, 5);
        run(&mut world, Duration::seconds(3), &mut events);
        assert_eq!(leaders(&world).len(), 1, "seed {seed}");
        let term = world.machine(leaders(&world)[0]).map(Node::term);
        run(&mut world, Duration::seconds(5), &mut events);
        assert_eq!(world.machine(leaders(&world)[0]).map(Node::term), term, "seed {seed}");
    }
}

#[test]
fn proposals_commit_everywhere() {
    let StartedCluster { mut world, mut events } = cluster(1, 5);
    run(&mut world, Duration::seconds(3), &mut events);
    let leader = leaders(&world)[0];
    for number in 0..100 {
        world.request(leader, Request::Propose(alloc::vec![number]), &mut events);
        run(&mut world, Duration::millis(1), &mut events);
    }
    run(&mut world, Duration::seconds(1), &mut events);
    for node in (0..5).map(NodeId) {
        let machine = world.machine(node).expect("the node should be running");
        // 100 proposals and the leader's no-op.
        assert_eq!(machine.applied_index().0, 101);
        assert_eq!(world.durable(node).expect("the node should have a disk").log.len(), 101);
    }
}

#[test]
fn crashed_leader_is_replaced_and_catches_up() {
    for seed in 0..20 {
        let StartedCluster { mut world, mut events } = cluster(seed, 3);
        run(&mut world, Duration::seconds(2), &mut events);
        let old_leader = leaders(&world)[0];
        world.request(old_leader, Request::Propose(alloc::vec![1]), &mut events);
        run(&mut world, Duration::millis(100), &mut events);
        world.crash(old_leader, &mut events);
        run(&mut world, Duration::seconds(2), &mut events);
        let new_leader = leaders(&world)[0];
        assert_ne!(old_leader, new_leader);
        for number in 0..50 {
            world.request(new_leader, Request::Propose(alloc::vec![number]), &mut events);
        }
        run(&mut world, Duration::millis(100), &mut events);
        world.start(old_leader, &mut events);
        run(&mut world, Duration::seconds(1), &mut events);
        assert_eq!(leaders(&world), [new_leader], "a restarted node should not disrupt the leader");
        let (restarted, leader) = (world.machine(old_leader), world.machine(new_leader));
        assert_eq!(restarted.map(Node::applied_index), leader.map(Node::applied_index));
        // 51 proposals and one no-op from each of the two leaders.
        assert_eq!(leader.map(|raft| raft.applied_index().0), Some(53));
    }
}

#[test]
fn each_entry_costs_one_sync_without_group_commit() {
    let StartedCluster { mut world, mut events } = cluster(1, 3);
    run(&mut world, Duration::seconds(2), &mut events);
    let leader = leaders(&world)[0];
    let sync = Duration::millis(40);
    for node in (0..3).map(NodeId) {
        let (access_latency, sync_latency) =
            (DelayDistribution::Constant(Duration::ZERO), DelayDistribution::Constant(sync));
        let disk = DiskProfile {
            access_latency,
            sync_latency,
            group_commit: false,
            ..DiskProfile::default()
        };
        world.set_disk(node, disk, &mut events);
    }
    events.clear();
    // Propose at twice the disks' sync rate for ten seconds.
    for number in 0..500 {
        world.request(leader, Request::Propose(alloc::vec![number]), &mut events);
        run(&mut world, Duration::millis(20), &mut events);
    }
    let writes = events.iter().filter_map(|event| match event.kind {
        SimEventKind::WriteCompleted { bytes } => Some((event.node, bytes)),
        _ => None,
    });
    let writes: Vec<_> = writes.collect();
    assert!(writes.iter().all(|(_, bytes)| *bytes > 0), "no write should be empty");
    let leader_writes = writes.iter().filter(|(node, _)| *node == leader).count();
    assert!(
        (245..=250).contains(&leader_writes),
        "expected one write per 40 ms, found {leader_writes} in 10 s"
    );
    let commit = world.machine(leader).map_or(0, |node| node.commit_index().0);
    assert!((240..=252).contains(&commit), "{commit} committed");
}

#[test]
fn isolated_leader_steps_down() {
    let StartedCluster { mut world, mut events } = cluster(4, 5);
    run(&mut world, Duration::seconds(2), &mut events);
    let old_leader = leaders(&world)[0];
    let partition = NetworkPartition {
        left: NodeSelector::Only(alloc::vec![old_leader]),
        right: NodeSelector::AllExcept(alloc::vec![old_leader]),
        one_way: false,
    };
    world.partition(partition, &mut events);
    world.request(old_leader, Request::Propose(alloc::vec![7]), &mut events);
    run(&mut world, Duration::seconds(2), &mut events);
    assert_eq!(leaders(&world).len(), 1);
    assert_ne!(leaders(&world)[0], old_leader);
    let quorum_lost = events
        .iter()
        .any(|event| matches!(event.kind, SimEventKind::Traced(RaftEvent::QuorumLost { .. })));
    assert!(quorum_lost);
    world.heal_partitions(&mut events);
    run(&mut world, Duration::seconds(1), &mut events);
    let logs: Vec<_> =
        (0..5).filter_map(|number| world.machine(NodeId(number))).map(Node::log).collect();
    assert!(logs.windows(2).all(|pair| pair[0] == pair[1]));
    assert!(world.now() > Time::ZERO);
}

#[test]
fn replaces_all_voters() {
    let StartedCluster { mut world, mut events } = cluster(5, 3);
    let config = Rc::new(Config::default());
    for node in 3..6 {
        world.add_node(node, config.clone(), DiskProfile::default());
        world.start(NodeId(node as u32), &mut events);
    }
    run(&mut world, Duration::seconds(2), &mut events);
    let leader = leaders(&world)[0];
    let new_voters = [NodeId(3), NodeId(4), NodeId(5)];
    world.request(
        leader,
        Request::ChangeMembership { voters: new_voters.to_vec(), learners: Vec::new() },
        &mut events,
    );
    run(&mut world, Duration::seconds(3), &mut events);
    let current_leaders = leaders(&world);
    assert_eq!(current_leaders.len(), 1);
    assert!(new_voters.contains(&current_leaders[0]));
    for node in new_voters {
        let members = world.machine(node).expect("the node should be running").members().clone();
        assert_eq!((members.voters.as_slice(), members.is_joint()), (&new_voters[..], false));
    }
}

#[test]
fn leadership_transfer_is_prompt() {
    let StartedCluster { mut world, mut events } = cluster(6, 3);
    run(&mut world, Duration::seconds(2), &mut events);
    let old_leader = leaders(&world)[0];
    let target = NodeId((old_leader.0 + 1) % 3);
    world.request(old_leader, Request::TransferLeadership(target), &mut events);
    run(&mut world, Duration::millis(50), &mut events);
    assert_eq!(leaders(&world), [target]);
}

#[test]
fn seven_nodes_elect_leader_with_three_isolated() {
    let StartedCluster { mut world, mut events } = cluster(8, 7);
    let mut rng = shardlab_base::Rng::derive(/* seed */ 8, /* stream */ 8);
    run(&mut world, Duration::seconds(2), &mut events);
    for round in 0..10 {
        let mut isolated: Vec<NodeId> = Vec::new();
        while isolated.len() < 3 {
            let node = NodeId(rng.below(7) as u32);
            if !isolated.contains(&node) {
                isolated.push(node);
            }
        }
        for node in &isolated {
            let (left, right) = (
                NodeSelector::Only(alloc::vec![*node]),
                NodeSelector::AllExcept(alloc::vec![*node]),
            );
            world.partition(NetworkPartition { left, right, one_way: false }, &mut events);
        }
        run(&mut world, Duration::seconds(2), &mut events);
        let leaders = leaders(&world);
        assert_eq!(leaders.len(), 1, "round {round}");
        assert!(!isolated.contains(&leaders[0]), "round {round}");
        world.heal_partitions(&mut events);
        run(&mut world, Duration::seconds(1), &mut events);
        assert_eq!(self::leaders(&world), leaders, "rejoining nodes should not disrupt the leader");
    }
}

#[test]
fn election_requires_quorum() {
    let StartedCluster { mut world, mut events } = cluster(9, 3);
    run(&mut world, Duration::seconds(2), &mut events);
    let old_leader = leaders(&world)[0];
    let others: Vec<NodeId> = (0..3).map(NodeId).filter(|node| *node != old_leader).collect();
    world.crash(old_leader, &mut events);
    world.crash(others[0], &mut events);
    run(&mut world, Duration::seconds(3), &mut events);
    assert_eq!(leaders(&world), []);
    world.start(others[0], &mut events);
    run(&mut world, Duration::seconds(2), &mut events);
    assert_eq!(leaders(&world).len(), 1);
    world.start(old_leader, &mut events);
    run(&mut world, Duration::seconds(1), &mut events);
    assert_eq!(leaders(&world).len(), 1);
}

#[test]
fn message_counts_are_bounded() {
    let sent_count = |events: &[Event<Node<TestPayload>>]| {
        events.iter().filter(|event| matches!(event.kind, SimEventKind::Sent { .. })).count()
    };
    let mut world = World::new(/* seed */ 3, LinkProfile::default());
    let initial_members = Rc::new(Membership::from_voters((0..3).map(NodeId)));
    let heartbeat = Duration::millis(100);
    let election = ElectionTimeout { min: Duration::millis(300), max: Duration::millis(600) };
    let config = Rc::new(Config {
        initial_members,
        heartbeat_interval: heartbeat,
        election_timeout: election,
        ..Config::default()
    });
    let mut events = Vec::new();
    for node in 0..3 {
        world.add_node(node, config.clone(), DiskProfile::default());
        world.start(NodeId(node as u32), &mut events);
    }
    while leaders(&world).is_empty() {
        world.step(&mut events);
    }
    assert!(
        (1..=30).contains(&sent_count(&events)),
        "{} messages for one election",
        sent_count(&events)
    );
    run(&mut world, Duration::seconds(1), &mut events);
    events.clear();
    run(&mut world, Duration::seconds(1), &mut events);
    assert!(sent_count(&events) <= 60, "{} messages in an idle second", sent_count(&events));
    events.clear();
    let leader = leaders(&world)[0];
    for number in 0..10 {
        world.request(leader, Request::Propose(alloc::vec![number]), &mut events);
    }
    run(&mut world, Duration::millis(50), &mut events);
    let commit_index = world.machine(leader).map(|node| node.commit_index().0);
    assert_eq!(commit_index, Some(11), "ten commands and the leader's no-op");
    // Exclude replies and periodic heartbeats, whose rounds count from 1. Round 0 marks an extra
    // heartbeat that announces a new commit index, so it counts as a cost of replication.
    let is_replication_request = |event: &&Event<Node<TestPayload>>| match &event.kind {
        SimEventKind::Sent { message, .. } => matches!(
            message.body,
            Body::Append { .. } | Body::Heartbeat { round: 0, .. } | Body::InstallSnapshot { .. }
        ),
        _ => false,
    };
    let requests = events.iter().filter(is_replication_request).count();
    // Budget 14 requests for each of the 3 nodes: 10 commands, 1 no-op and 3 to spare.
    assert!(requests <= 3 * (10 + 1 + 3), "{requests} requests for ten entries");
}

#[test]
fn leader_behind_one_way_partition_is_replaced() {
    for drops_from_leader in [true, false] {
        let StartedCluster { mut world, mut events } = cluster(10, 3);
        run(&mut world, Duration::seconds(2), &mut events);
        let old_leader = leaders(&world)[0];
        let (leader_only, rest) = (
            NodeSelector::Only(alloc::vec![old_leader]),
            NodeSelector::AllExcept(alloc::vec![old_leader]),
        );
        let (left, right) =
            if drops_from_leader { (leader_only, rest) } else { (rest, leader_only) };
        // A one-way partition drops messages from `left` to `right`.
        world.partition(NetworkPartition { left, right, one_way: true }, &mut events);
        run(&mut world, Duration::seconds(2), &mut events);
        let current_leaders = leaders(&world);
        assert!(
            current_leaders.len() == 1 && current_leaders[0] != old_leader,
            "{drops_from_leader}: {current_leaders:?}"
        );
    }
}
