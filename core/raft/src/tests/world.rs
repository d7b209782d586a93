//! Whole-cluster tests in the simulator.

use super::Numbers;
use crate::machine::Request;
use crate::{Body, Config, Membership, Node, RaftEvent, Role};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{DelayDistribution, Duration, NodeId, Time};
use shardlab_sim::{
    DiskProfile, Event, LinkProfile, NetworkPartition, NodeSelector, SimEventKind, World,
};

type Cluster = World<Node<Numbers>>;

fn cluster(seed: u64, nodes: u32) -> (Cluster, Vec<Event<Node<Numbers>>>) {
    let mut world = World::new(seed, LinkProfile::default());
    let members = Rc::new(Membership::from_voters((0..nodes).map(NodeId)));
    let config = Rc::new(Config { members, ..Config::default() });
    assert_eq!(config.validate(), Ok(()));
    let mut out = Vec::new();
    for node in 0..nodes {
        world.add(u64::from(node), config.clone(), DiskProfile::default());
    }
    for node in 0..nodes {
        world.start(NodeId(node), &mut out);
    }
    (world, out)
}

fn run(world: &mut Cluster, duration: Duration, out: &mut Vec<Event<Node<Numbers>>>) {
    let until = world.now() + duration;
    while world.next_due().is_some_and(|due| due <= until) {
        world.step(out);
    }
    world.advance_to(until);
}

fn leaders(world: &Cluster) -> Vec<NodeId> {
    let nodes = (0..world.len() as u32).map(NodeId);
    nodes.filter(|node| world.machine(*node).is_some_and(|m| m.role() == Role::Leader)).collect()
}

#[test]
fn elects_stable_leader() {
    for seed in 0..50 {
        let (mut world, mut out) = cluster(seed, 5);
        run(&mut world, Duration::seconds(3), &mut out);
        assert_eq!(leaders(&world).len(), 1, "seed {seed}");
        let term = world.machine(leaders(&world)[0]).map(Node::term);
        run(&mut world, Duration::seconds(5), &mut out);
        assert_eq!(world.machine(leaders(&world)[0]).map(Node::term), term, "seed {seed}");
    }
}

#[test]
fn proposals_commit_everywhere() {
    let (mut world, mut out) = cluster(1, 5);
    run(&mut world, Duration::seconds(3), &mut out);
    let leader = leaders(&world)[0];
    for number in 0..100 {
        world.request(leader, Request::Propose(alloc::vec![number]), &mut out);
        run(&mut world, Duration::millis(1), &mut out);
    }
    run(&mut world, Duration::seconds(1), &mut out);
    for node in (0..5).map(NodeId) {
        let machine = world.machine(node).expect("the node should be running");
        assert_eq!(machine.applied().0, 101);
        assert_eq!(world.durable(node).expect("the node should have a disk").log.len(), 101);
    }
}

#[test]
fn crashed_leader_is_replaced_and_catches_up() {
    for seed in 0..20 {
        let (mut world, mut out) = cluster(seed, 3);
        run(&mut world, Duration::seconds(2), &mut out);
        let first = leaders(&world)[0];
        world.request(first, Request::Propose(alloc::vec![1]), &mut out);
        run(&mut world, Duration::millis(100), &mut out);
        world.crash(first, &mut out);
        run(&mut world, Duration::seconds(2), &mut out);
        let second = leaders(&world)[0];
        assert_ne!(first, second);
        for number in 0..50 {
            world.request(second, Request::Propose(alloc::vec![number]), &mut out);
        }
        run(&mut world, Duration::millis(100), &mut out);
        world.start(first, &mut out);
        run(&mut world, Duration::seconds(1), &mut out);
        assert_eq!(leaders(&world), [second], "a restarted node should not disrupt the leader");
        let (a, b) = (world.machine(first), world.machine(second));
        assert_eq!(a.map(Node::applied), b.map(Node::applied));
        assert_eq!(b.map(|m| m.applied().0), Some(53));
    }
}

#[test]
fn syncs_only_entries_without_group_commit() {
    let (mut world, mut out) = cluster(1, 3);
    run(&mut world, Duration::seconds(2), &mut out);
    let leader = leaders(&world)[0];
    let sync = Duration::millis(40);
    for node in (0..3).map(NodeId) {
        let (write, sync) =
            (DelayDistribution::Constant(Duration::ZERO), DelayDistribution::Constant(sync));
        let disk = DiskProfile { write, sync, group_commit: false, ..DiskProfile::default() };
        world.set_disk(node, disk, &mut out);
    }
    out.clear();
    // Propose at twice the disks' sync rate for ten seconds.
    for number in 0..500 {
        world.request(leader, Request::Propose(alloc::vec![number]), &mut out);
        run(&mut world, Duration::millis(20), &mut out);
    }
    let writes = out.iter().filter_map(|event| match event.kind {
        SimEventKind::WriteCompleted { bytes } => Some((event.node, bytes)),
        _ => None,
    });
    let writes: Vec<_> = writes.collect();
    assert!(writes.iter().all(|(_, bytes)| *bytes > 0), "no write should be empty");
    let of_leader = writes.iter().filter(|(node, _)| *node == leader).count();
    assert!((245..=250).contains(&of_leader), "expected one write per 40 ms, found {of_leader} in 10 s");
    let commit = world.machine(leader).map_or(0, |node| node.commit().0);
    assert!((240..=252).contains(&commit), "{commit} committed");
}

#[test]
fn isolated_leader_steps_down() {
    let (mut world, mut out) = cluster(4, 5);
    run(&mut world, Duration::seconds(2), &mut out);
    let first = leaders(&world)[0];
    let alone = NetworkPartition {
        left: NodeSelector::Only(alloc::vec![first]),
        right: NodeSelector::AllExcept(alloc::vec![first]),
        one_way: false,
    };
    world.partition(alone, &mut out);
    world.request(first, Request::Propose(alloc::vec![7]), &mut out);
    run(&mut world, Duration::seconds(2), &mut out);
    assert_eq!(leaders(&world).len(), 1);
    assert_ne!(leaders(&world)[0], first);
    let lost = out
        .iter()
        .any(|event| matches!(event.kind, SimEventKind::Traced(RaftEvent::QuorumLost { .. })));
    assert!(lost);
    world.heal(&mut out);
    run(&mut world, Duration::seconds(1), &mut out);
    let logs: Vec<_> = (0..5).filter_map(|n| world.machine(NodeId(n))).map(Node::log).collect();
    assert!(logs.windows(2).all(|pair| pair[0] == pair[1]));
    assert!(world.now() > Time::ZERO);
}

#[test]
fn replaces_all_voters() {
    let (mut world, mut out) = cluster(5, 3);
    let config = Rc::new(Config::default());
    for node in 3..6 {
        world.add(node, config.clone(), DiskProfile::default());
        world.start(NodeId(node as u32), &mut out);
    }
    run(&mut world, Duration::seconds(2), &mut out);
    let leader = leaders(&world)[0];
    let new = [NodeId(3), NodeId(4), NodeId(5)];
    world.request(leader, Request::Members(new.to_vec(), Vec::new()), &mut out);
    run(&mut world, Duration::seconds(3), &mut out);
    let now = leaders(&world);
    assert_eq!(now.len(), 1);
    assert!(new.contains(&now[0]));
    for node in new {
        let members = world.machine(node).expect("the node should be running").members().clone();
        assert_eq!((members.voters.as_slice(), members.is_joint()), (&new[..], false));
    }
}

#[test]
fn leadership_transfer_is_prompt() {
    let (mut world, mut out) = cluster(6, 3);
    run(&mut world, Duration::seconds(2), &mut out);
    let first = leaders(&world)[0];
    let next = NodeId((first.0 + 1) % 3);
    world.request(first, Request::Transfer(next), &mut out);
    run(&mut world, Duration::millis(50), &mut out);
    assert_eq!(leaders(&world), [next]);
}

#[test]
fn many_elections_among_seven_with_three_cut_off() {
    let (mut world, mut out) = cluster(8, 7);
    let mut rng = shardlab_base::Rng::derive(8, 8);
    run(&mut world, Duration::seconds(2), &mut out);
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
            world.partition(NetworkPartition { left, right, one_way: false }, &mut out);
        }
        run(&mut world, Duration::seconds(2), &mut out);
        let leaders = leaders(&world);
        assert_eq!(leaders.len(), 1, "round {round}");
        assert!(!isolated.contains(&leaders[0]), "round {round}");
        world.heal(&mut out);
        run(&mut world, Duration::seconds(1), &mut out);
        assert_eq!(self::leaders(&world), leaders, "rejoining nodes should not disrupt the leader");
    }
}

#[test]
fn election_requires_quorum() {
    let (mut world, mut out) = cluster(9, 3);
    run(&mut world, Duration::seconds(2), &mut out);
    let first = leaders(&world)[0];
    let others: Vec<NodeId> = (0..3).map(NodeId).filter(|node| *node != first).collect();
    world.crash(first, &mut out);
    world.crash(others[0], &mut out);
    run(&mut world, Duration::seconds(3), &mut out);
    assert_eq!(leaders(&world), []);
    world.start(others[0], &mut out);
    run(&mut world, Duration::seconds(2), &mut out);
    assert_eq!(leaders(&world).len(), 1);
    world.start(first, &mut out);
    run(&mut world, Duration::seconds(1), &mut out);
    assert_eq!(leaders(&world).len(), 1);
}

#[test]
fn an_election_and_an_idle_second_cost_few_messages() {
    let sent = |out: &[Event<Node<Numbers>>]| {
        out.iter().filter(|event| matches!(event.kind, SimEventKind::Sent { .. })).count()
    };
    let mut world = World::new(3, LinkProfile::default());
    let members = Rc::new(Membership::from_voters((0..3).map(NodeId)));
    let (heartbeat, election) =
        (Duration::millis(100), (Duration::millis(300), Duration::millis(600)));
    let config = Rc::new(Config {
        members,
        heartbeat_interval: heartbeat,
        election_timeout: election,
        ..Config::default()
    });
    let mut out = Vec::new();
    for node in 0..3 {
        world.add(node, config.clone(), DiskProfile::default());
        world.start(NodeId(node as u32), &mut out);
    }
    while leaders(&world).is_empty() {
        world.step(&mut out);
    }
    assert!((1..=30).contains(&sent(&out)), "{} messages for one election", sent(&out));
    run(&mut world, Duration::seconds(1), &mut out);
    out.clear();
    run(&mut world, Duration::seconds(1), &mut out);
    assert!(sent(&out) <= 60, "{} messages in an idle second", sent(&out));
    out.clear();
    let leader = leaders(&world)[0];
    for number in 0..10 {
        world.request(leader, Request::Propose(alloc::vec![number]), &mut out);
    }
    run(&mut world, Duration::millis(50), &mut out);
    let entries = world.machine(leader).map(|it| it.commit().0);
    assert_eq!(entries, Some(11), "ten commands and the leader's no-op");
    // Exclude replies and periodic heartbeats.
    let requests = |event: &&Event<Node<Numbers>>| match &event.kind {
        SimEventKind::Sent { message, .. } => matches!(
            message.body,
            Body::Append { .. } | Body::Heartbeat { round: 0, .. } | Body::InstallSnapshot { .. }
        ),
        _ => false,
    };
    let requests = out.iter().filter(requests).count();
    assert!(requests <= 3 * (10 + 1 + 3), "{requests} requests for ten entries");
}

#[test]
fn survives_one_way_partition() {
    for from_leader in [true, false] {
        let (mut world, mut out) = cluster(10, 3);
        run(&mut world, Duration::seconds(2), &mut out);
        let first = leaders(&world)[0];
        let (alone, rest) =
            (NodeSelector::Only(alloc::vec![first]), NodeSelector::AllExcept(alloc::vec![first]));
        let (left, right) = if from_leader { (alone, rest) } else { (rest, alone) };
        world.partition(NetworkPartition { left, right, one_way: true }, &mut out);
        run(&mut world, Duration::seconds(2), &mut out);
        let now = leaders(&world);
        assert!(now.len() == 1 && now[0] != first, "{from_leader}: {now:?}");
    }
}
