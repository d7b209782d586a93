//! Multi-Raft tests in the simulator.
//!
//! A host runs one replica, or *member*, of each of its groups. A replica that is recreated without
//! its data gets a new replica ID and is excluded from quorums until the group *readmits* it under
//! that ID.
//!
//! `Request::Create` takes a group and its initial voters. `Request::Destroy` deletes a replica and
//! leaves a tombstone on disk.
//!
//! The parent module defines *quiesce* and *tombstone*.

use super::{
    App, Config, Durable, EnvelopeItem, GroupId, GroupMessage, GroupWrite, Host, HostEvent,
    InitialGroup, Request, Tombstone, WakeReason, Write, WritePart,
};
use crate::machine::{Reply as RaftReply, Request as RaftRequest};
use crate::tests::TestPayload;
use crate::{Entry, EntryData, EntryId, Index, Membership, RaftEvent, Role, Term};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Context, Machine};
use shardlab_base::{DelayDistribution, Duration, NodeId, Rng, Time};
use shardlab_sim::{
    DiskProfile, Event, LinkChange, LinkProfile, LinkRule, NetworkPartition, NodeSelector,
    SimEventKind, World,
};

impl App for TestPayload {
    type Output = ();
    type Options = ();

    fn initial_state() -> Vec<u32> {
        Vec::new()
    }
    fn apply(state: &mut Vec<u32>, _: Index, command: &u32, (): &()) {
        state.push(*command);
    }
}

type Events = Vec<Event<Host<TestPayload>>>;

/// A Raft event of one group, with its time and node.
#[derive(Debug, PartialEq)]
struct GroupEvent {
    at: Time,
    node: NodeId,
    raft_event: RaftEvent<TestPayload>,
}

struct TestCluster {
    world: World<Host<TestPayload>>,
    events: Events,
}

impl TestCluster {
    /// Every group has a replica on every host.
    fn new(seed: u64, hosts: u32, groups: u32, configure: impl Fn(&mut Config)) -> Self {
        // Constant latency and unlimited bandwidth (0) keep each group's timing independent of
        // other traffic.
        let latency = DelayDistribution::Constant(Duration::millis(1));
        let mut world =
            World::new(seed, LinkProfile { latency, bandwidth: 0, ..LinkProfile::default() });
        let members = Rc::new(Membership::from_voters((0..hosts).map(NodeId)));
        for host in 0..hosts {
            let groups = (0..groups)
                .map(|group| InitialGroup { id: GroupId(group), members: members.clone() })
                .collect();
            let host_seed = Rng::derive(seed, u64::from(host)).next_u64();
            let mut config = Config { groups, seed: host_seed, ..Config::default() };
            configure(&mut config);
            assert_eq!(config.raft.validate(), Ok(()));
            let rng_stream_id = u64::from(host);
            world.add_node(rng_stream_id, Rc::new(config), DiskProfile::default());
        }
        let mut events = Vec::new();
        for host in 0..hosts {
            world.start(NodeId(host), &mut events);
        }
        Self { world, events }
    }

    fn run(&mut self, duration: Duration) {
        let until = self.world.now() + duration;
        while self.world.next_due().is_some_and(|due| due <= until) {
            self.world.step(&mut self.events);
        }
        self.world.advance_to(until);
    }

    fn leaders(&self, group: u32) -> Vec<NodeId> {
        let hosts = (0..self.world.len() as u32).map(NodeId);
        let is_leader = |host: &NodeId| {
            let member =
                self.world.machine(*host).and_then(|machine| machine.replica(GroupId(group)));
            member.is_some_and(|member| member.node().role() == Role::Leader)
        };
        hosts.filter(is_leader).collect()
    }

    fn send_request(&mut self, host: NodeId, group: u32, request: RaftRequest<TestPayload>) {
        self.world.request(host, Request::Group(GroupId(group), request), &mut self.events);
    }

    fn propose(&mut self, group: u32, command: u32) {
        let leader = self.leaders(group)[0];
        self.send_request(leader, group, RaftRequest::Propose(alloc::vec![command]));
    }

    fn state(&self, host: NodeId, group: u32) -> Vec<u32> {
        let member = self.world.machine(host).and_then(|machine| machine.replica(GroupId(group)));
        member.map_or_else(Vec::new, |member| member.state().clone())
    }

    /// Number of groups quiesced on all hosts.
    fn quiesced_count(&self, groups: u32) -> usize {
        let quiesced = |group: &u32| {
            let mut hosts =
                (0..self.world.len() as u32).filter_map(|id| self.world.machine(NodeId(id)));
            hosts.all(|host| {
                host.replica(GroupId(*group)).is_some_and(super::GroupReplica::is_quiesced)
            })
        };
        (0..groups).filter(quiesced).count()
    }

    fn sent_count(&self) -> usize {
        self.events.iter().filter(|event| matches!(event.kind, SimEventKind::Sent { .. })).count()
    }

    fn group_events(&self, group: u32) -> Vec<GroupEvent> {
        let event_in_group = |event: &Event<Host<TestPayload>>| match &event.kind {
            SimEventKind::Traced(HostEvent::Raft(GroupId(id), raft_event)) if *id == group => {
                Some(GroupEvent { at: event.at, node: event.node, raft_event: raft_event.clone() })
            }
            _ => None,
        };
        self.events.iter().filter_map(event_in_group).collect()
    }
}

#[test]
fn every_group_elects_and_commits() {
    for seed in 0..5 {
        let mut cluster = TestCluster::new(seed, 3, 20, |_| {});
        cluster.run(Duration::seconds(2));
        for group in 0..20 {
            assert_eq!(cluster.leaders(group).len(), 1, "seed {seed}, group {group}");
            cluster.propose(group, group);
        }
        cluster.run(Duration::seconds(1));
        for group in 0..20 {
            for host in (0..3).map(NodeId) {
                assert_eq!(cluster.state(host, group), [group], "seed {seed}, {host:?}");
            }
        }
    }
}

/// A follower that receives an append twice must acknowledge neither copy before the entry is
/// durable.
#[test]
fn duplicate_ack_waits_for_batched_write() {
    let mut cluster = TestCluster::new(7, 3, 2, |_| {});
    cluster.run(Duration::seconds(2));
    let leader = cluster.leaders(0)[0];
    let duplicate_all = LinkChange { duplicate_ppm: Some(1_000_000), ..LinkChange::default() };
    let all = || NodeSelector::AllExcept(Vec::new());
    cluster
        .world
        .add_rule(LinkRule { from: all(), to: all(), change: duplicate_all }, &mut cluster.events);
    let sync_latency = DelayDistribution::Constant(Duration::millis(50));
    for host in (0..3).map(NodeId) {
        let disk = DiskProfile { sync_latency, group_commit: false, ..DiskProfile::default() };
        cluster.world.set_disk(host, disk, &mut cluster.events);
    }
    cluster.events.clear();
    cluster.propose(0, 1);
    cluster.run(Duration::seconds(1));
    let is_ack = |item: &EnvelopeItem<TestPayload>| match &item.message {
        GroupMessage::Raft(message) => matches!(message.body, crate::Body::Appended { .. }),
        _ => false,
    };
    let mut writes = [0; 3];
    let mut ack_count = 0;
    for event in &cluster.events {
        match &event.kind {
            SimEventKind::WriteCompleted { bytes } => {
                assert!(*bytes > 0);
                writes[event.node.index()] += 1;
            }
            SimEventKind::Sent { message, .. } if message.items.iter().any(is_ack) => {
                assert!(event.node != leader && writes[event.node.index()] > 0, "{event:?}");
                ack_count += 1;
            }
            _ => {}
        }
    }
    assert_eq!(writes, [1; 3], "each disk should write the entry once");
    assert!(ack_count >= 4, "expected two acks from each follower, found {ack_count} in total");
}

#[test]
fn groups_are_independent() {
    let simulate = |groups| {
        let mut cluster = TestCluster::new(3, 3, groups, |_| {});
        cluster.run(Duration::seconds(2));
        for number in 0..10 {
            cluster.propose(0, number);
            cluster.run(Duration::millis(20));
        }
        let leader = cluster.leaders(0)[0];
        cluster.world.crash(leader, &mut cluster.events);
        cluster.run(Duration::seconds(1));
        cluster.world.start(leader, &mut cluster.events);
        cluster.run(Duration::seconds(1));
        cluster
    };
    let (few, many) = (simulate(3), simulate(4));
    for group in 0..3 {
        assert_eq!(few.group_events(group), many.group_events(group), "group {group}");
    }
    assert!(few.group_events(0).len() > 20);
}

#[test]
fn idle_groups_quiesce_and_cause_few_events() {
    // `quiesce_after` counts idle heartbeats; zero disables quiescence.
    let count_events = |groups, quiesce_after| {
        let mut cluster = TestCluster::new(1, 3, groups, |config| {
            config.quiesce_after_heartbeats = quiesce_after;
        });
        cluster.run(Duration::seconds(5));
        assert_eq!(
            cluster.quiesced_count(groups),
            if quiesce_after > 0 { groups as usize } else { 0 }
        );
        cluster.events.clear();
        cluster.run(Duration::seconds(1));
        cluster.events.len()
    };
    let (single_group, awake, quiesced) =
        (count_events(1, 0), count_events(100, 0), count_events(100, 8));
    assert!(
        quiesced <= 3 * single_group,
        "100 quiesced groups: {quiesced:?}, one group: {single_group:?}"
    );
    // Awake groups are cheap too, because a host combines their heartbeats into shared messages.
    assert!(awake <= 4 * single_group, "100 awake groups: {awake:?}, one group: {single_group:?}");
}

#[test]
fn proposal_wakes_quiesced_group() {
    let mut cluster = TestCluster::new(2, 3, 5, |_| {});
    cluster.run(Duration::seconds(3));
    assert_eq!(cluster.quiesced_count(5), 5);
    cluster.propose(2, 7);
    cluster.run(Duration::millis(50));
    assert_eq!(cluster.quiesced_count(5), 4);
    assert!((0..3).all(|host| cluster.state(NodeId(host), 2) == [7]));
    cluster.run(Duration::seconds(1));
    assert_eq!(cluster.quiesced_count(5), 5);
    // A follower read wakes the leader to obtain a read index.
    let follower = NodeId((cluster.leaders(2)[0].0 + 1) % 3);
    cluster.send_request(follower, 2, RaftRequest::Read { lease: false });
    cluster.run(Duration::millis(50));
    // Search the latest events for `ReadAt`, the reply that carries the read index.
    let answered = cluster.events.iter().rev().take(200).any(|event| match &event.kind {
        SimEventKind::Replied { reply, .. } => {
            matches!(reply, super::Reply::Group(RaftReply::ReadAt(_)))
        }
        _ => false,
    });
    assert!(answered);
}

#[test]
fn quiesced_group_fails_over_within_three_election_timeouts() {
    for seed in 0..20 {
        let mut cluster = TestCluster::new(seed, 3, 10, |_| {});
        cluster.run(Duration::seconds(3));
        assert_eq!(cluster.quiesced_count(10), 10, "seed {seed}");
        let crashed_leader = cluster.leaders(0)[0];
        let crashed_at = cluster.world.now();
        cluster.events.clear();
        cluster.world.crash(crashed_leader, &mut cluster.events);
        cluster.run(Duration::seconds(2));
        let max_timeout = Config::default().raft.election_timeout.max;
        let election =
            cluster.group_events(0).into_iter().find(|GroupEvent { raft_event, .. }| {
                matches!(raft_event, RaftEvent::RoleChanged { role: Role::Leader, .. })
            });
        let GroupEvent { at, .. } = election.expect("a leader should be elected");
        // Allow for split votes.
        assert!(
            at.since(crashed_at) <= Duration(3 * max_timeout.0),
            "seed {seed}: {:?}",
            at.since(crashed_at)
        );
        for group in 0..10 {
            assert_eq!(cluster.leaders(group).len(), 1, "seed {seed}, group {group}");
        }
    }
}

#[test]
fn quiesced_group_detects_leader_restart() {
    for wiped in [false, true] {
        let mut cluster = TestCluster::new(4, 3, 10, |_| {});
        cluster.run(Duration::seconds(3));
        let old_leader = cluster.leaders(0)[0];
        cluster.world.crash(old_leader, &mut cluster.events);
        if wiped {
            cluster.world.wipe(old_leader, &mut cluster.events);
        }
        cluster.world.start(old_leader, &mut cluster.events);
        cluster.run(Duration::seconds(3));
        for group in 0..10 {
            assert_eq!(cluster.leaders(group).len(), 1, "wiped {wiped}, group {group}");
            cluster.propose(group, 9);
        }
        cluster.run(Duration::seconds(1));
        for group in 0..10 {
            assert!((0..3).all(|host| cluster.state(NodeId(host), group) == [9]), "wiped {wiped}");
        }
        cluster.run(Duration::seconds(3));
        assert_eq!(cluster.quiesced_count(10), 10, "wiped {wiped}");
    }
}

#[test]
fn destroyed_quiesced_leader_is_replaced_and_readmitted() {
    let mut cluster = TestCluster::new(5, 3, 4, |_| {});
    cluster.run(Duration::seconds(3));
    cluster.propose(1, 1);
    cluster.run(Duration::seconds(2));
    assert_eq!(cluster.quiesced_count(4), 4);
    let old_leader = cluster.leaders(1)[0];
    cluster.events.clear();
    cluster.world.request(old_leader, Request::Destroy(GroupId(1)), &mut cluster.events);
    cluster.run(Duration::seconds(2));
    // The old leader's host is still up, so no follower times out. Hosts also exchange heartbeats,
    // with a digest of their quiesced groups. A mismatch there is what wakes the followers.
    let detected = cluster.events.iter().any(|event| {
        matches!(
            event.kind,
            SimEventKind::Traced(HostEvent::Woke(GroupId(1), WakeReason::LeaderNotQuiesced))
        )
    });
    assert!(detected);
    let leaders = cluster.leaders(1);
    assert!(leaders.len() == 1 && leaders[0] != old_leader);
    let voters = (0..3).map(NodeId).collect();
    cluster.world.request(old_leader, Request::Create(GroupId(1), voters), &mut cluster.events);
    cluster.run(Duration::seconds(3));
    cluster.propose(1, 2);
    cluster.run(Duration::seconds(1));
    assert_eq!(cluster.state(old_leader, 1), [1, 2]);
    let member = cluster.world.machine(old_leader).and_then(|machine| machine.replica(GroupId(1)));
    let node = member.expect("the replica should be recreated").node();
    assert_ne!(node.replica_id(), crate::ReplicaId::FIRST);
    assert!(!node.needs_readmission(), "the replica should be readmitted");
}

#[test]
fn only_quiesced_leader_of_a_busy_host_is_replaced() {
    let mut cluster = TestCluster::new(5, 3, 2, |_| {});
    cluster.run(Duration::seconds(3));
    let host = cluster.leaders(1)[0];
    let other_leader = cluster.leaders(0)[0];
    cluster.send_request(other_leader, 0, RaftRequest::TransferLeadership(host));
    cluster.run(Duration::seconds(2));
    assert_eq!(cluster.leaders(0), [host]);
    assert_eq!(cluster.quiesced_count(2), 2);
    cluster.world.request(host, Request::Destroy(GroupId(1)), &mut cluster.events);
    // While group 0 is awake, the host is never silent, but sends no liveness heartbeats.
    for command in 0..100 {
        cluster.propose(0, command);
        cluster.run(Duration::millis(30));
    }
    assert_eq!(cluster.leaders(1).len(), 1);
}

#[test]
fn destroyed_replica_refuses_its_open_reads() {
    let mut cluster = TestCluster::new(5, 3, 1, |_| {});
    cluster.run(Duration::seconds(3));
    for host in (0..3).map(NodeId) {
        cluster.send_request(host, 0, RaftRequest::Read { lease: false });
        cluster.world.request(host, Request::Destroy(GroupId(0)), &mut cluster.events);
    }
    cluster.run(Duration::seconds(1));
    let refusals = cluster.events.iter().filter(|event| match &event.kind {
        SimEventKind::Replied { reply, .. } => {
            matches!(reply, super::Reply::Group(RaftReply::Refused(_)))
        }
        _ => false,
    });
    assert_eq!(refusals.count(), 3);
}

#[test]
fn partitioned_quiesced_leader_steps_down() {
    let mut cluster = TestCluster::new(6, 3, 6, |_| {});
    cluster.run(Duration::seconds(3));
    let old_leader = cluster.leaders(0)[0];
    let (left, right) = (
        NodeSelector::Only(alloc::vec![old_leader]),
        NodeSelector::AllExcept(alloc::vec![old_leader]),
    );
    cluster.world.partition(NetworkPartition { left, right, one_way: false }, &mut cluster.events);
    cluster.run(Duration::seconds(2));
    for group in 0..6 {
        let leaders = cluster.leaders(group);
        assert!(leaders.len() == 1 && leaders[0] != old_leader, "group {group}: {leaders:?}");
    }
    cluster.world.heal_partitions(&mut cluster.events);
    cluster.run(Duration::seconds(4));
    assert_eq!(cluster.quiesced_count(6), 6);
}

#[test]
fn linger_batches_writes_and_messages() {
    // `linger` is how long a host collects writes and messages before flushing them.
    let count_messages_and_writes = |linger| {
        let mut cluster = TestCluster::new(7, 3, 50, |config| config.linger = linger);
        cluster.run(Duration::seconds(3));
        cluster.events.clear();
        for group in 0..50 {
            cluster.propose(group, group);
        }
        cluster.run(Duration::millis(25));
        for group in 0..50 {
            assert!((0..3).all(|host| cluster.state(NodeId(host), group) == [group]));
        }
        let writes = cluster
            .events
            .iter()
            .filter(|event| matches!(event.kind, SimEventKind::WriteCompleted { .. }))
            .count();
        (cluster.sent_count(), writes)
    };
    let ((unbatched_messages, unbatched_writes), (batched_messages, batched_writes)) =
        (count_messages_and_writes(Duration::ZERO), count_messages_and_writes(Duration::millis(1)));
    assert!(
        batched_messages * 4 <= unbatched_messages,
        "too many messages: batched {batched_messages}, unbatched {unbatched_messages}"
    );
    assert!(
        batched_writes * 4 <= unbatched_writes,
        "too many writes: batched {batched_writes}, unbatched {unbatched_writes}"
    );
}

#[test]
fn host_that_rejoins_group_gets_new_replica_id() {
    let mut cluster = TestCluster::new(8, 4, 1, |config| {
        // Host 3 is not an initial member.
        config.groups[0].members = Rc::new(Membership::from_voters((0..3).map(NodeId)));
    });
    // `TestCluster` gave host 3 a replica anyway. Replace it with an empty one that knows no voters
    // and waits to be added.
    cluster.world.request(NodeId(3), Request::Destroy(GroupId(0)), &mut cluster.events);
    cluster.run(Duration::seconds(1));
    cluster.world.request(NodeId(3), Request::Create(GroupId(0), Vec::new()), &mut cluster.events);
    cluster.run(Duration::seconds(2));
    cluster.propose(0, 1);
    let set_voters = |cluster: &mut TestCluster, voters: &[u32]| {
        let voters = voters.iter().copied().map(NodeId).collect();
        let leader = cluster.leaders(0)[0];
        cluster.send_request(
            leader,
            0,
            RaftRequest::ChangeMembership { voters, learners: Vec::new() },
        );
        cluster.run(Duration::seconds(3));
    };
    set_voters(&mut cluster, &[1, 2, 3]);
    assert_eq!(cluster.state(NodeId(3), 0), [1]);
    cluster.world.request(NodeId(0), Request::Destroy(GroupId(0)), &mut cluster.events);
    cluster.run(Duration::seconds(1));
    assert!(cluster.world.machine(NodeId(0)).is_some_and(|host| host.replicas().next().is_none()));
    // The tombstone survives a restart.
    cluster.world.crash(NodeId(0), &mut cluster.events);
    cluster.world.start(NodeId(0), &mut cluster.events);
    cluster.run(Duration::seconds(1));
    assert!(cluster.world.machine(NodeId(0)).is_some_and(|host| host.replicas().next().is_none()));
    cluster.world.request(NodeId(0), Request::Create(GroupId(0), Vec::new()), &mut cluster.events);
    set_voters(&mut cluster, &[0, 1, 2]);
    cluster.propose(0, 2);
    cluster.run(Duration::seconds(2));
    let member = cluster.world.machine(NodeId(0)).and_then(|machine| machine.replica(GroupId(0)));
    let node = member.expect("the replica should be recreated").node();
    assert_ne!(node.replica_id(), crate::ReplicaId::FIRST);
    assert!(node.members().is_voter(NodeId(0)) && !node.needs_readmission());
    assert_eq!(cluster.state(NodeId(0), 0), [1, 2]);
}

#[test]
fn wiped_host_does_not_vote_in_recreated_group() {
    let mut cluster = TestCluster::new(9, 4, 0, |_| {});
    let create = |cluster: &mut TestCluster, host| {
        let request = Request::Create(GroupId(7), (0..3).map(NodeId).collect());
        cluster.world.request(NodeId(host), request, &mut cluster.events);
    };
    (0..3).for_each(|host| create(&mut cluster, host));
    cluster.run(Duration::seconds(2));
    cluster.propose(7, 1);
    // Two replicas crash and the third loses its disk.
    let leader = cluster.leaders(7)[0];
    let others: Vec<u32> = (0..3).filter(|host| NodeId(*host) != leader).collect();
    cluster.run(Duration::seconds(1));
    cluster.world.crash(leader, &mut cluster.events);
    cluster.world.crash(NodeId(others[0]), &mut cluster.events);
    cluster.world.wipe(NodeId(others[1]), &mut cluster.events);
    cluster.world.start(NodeId(others[1]), &mut cluster.events);
    create(&mut cluster, others[1]);
    cluster.run(Duration::seconds(1));
    let has_new_replica_id = |cluster: &TestCluster| {
        let host = cluster.world.machine(NodeId(others[1])).expect("the node should be running");
        host.replica(GroupId(7)).expect("the replica should exist").node().replica_id()
            != crate::ReplicaId::FIRST
    };
    assert!(has_new_replica_id(&cluster));
    // The wiped host cannot form a quorum; readmission needs both intact replicas.
    cluster.world.start(NodeId(others[0]), &mut cluster.events);
    cluster.run(Duration::seconds(2));
    assert!(cluster.leaders(7).is_empty());
    cluster.world.start(leader, &mut cluster.events);
    cluster.run(Duration::seconds(4));
    assert_eq!(cluster.state(NodeId(others[1]), 7), [1]);
    // `Bootstrap` creates a group that is known to be new. The wiped host cannot have lost any of
    // its data, so it needs no readmission.
    let request = Request::Bootstrap(GroupId(8), Vec::from([NodeId(others[1])]));
    cluster.world.request(NodeId(others[1]), request, &mut cluster.events);
    cluster.run(Duration::seconds(1));
    assert_eq!(cluster.leaders(8), [NodeId(others[1])]);
}

#[test]
fn torn_batch_keeps_prefix() {
    let entry = |number| Entry::<TestPayload>::new(Term(1), EntryData::Command(number));
    let part = |group| {
        let entries: Rc<[Entry<TestPayload>]> = (0..4).map(entry).collect();
        let append = crate::Write::Append { hard_state: None, prev: EntryId::default(), entries };
        WritePart { group: GroupId(group), change: GroupWrite::Raft(append) }
    };
    let mut rng = Rng::derive(1, 1);
    let mut torn = 0;
    for _ in 0..200 {
        let mut durable = Durable::default();
        let write = Write { parts: (0..5).map(part).collect() };
        if let Some(surviving) = write.tear(&mut rng) {
            surviving.apply(&mut durable);
        }
        let lengths: Vec<usize> =
            durable.groups.values().map(|storage| storage.disk.log.len()).collect();
        // Some groups keep all 4 entries, at most one further group keeps a part, the rest nothing.
        let complete = lengths.iter().take_while(|length| **length == 4).count();
        assert!(lengths.len() <= complete + 1 && complete < 5, "{lengths:?}");
        torn += usize::from(lengths.len() == complete + 1);
    }
    assert!(torn > 0);
}

#[test]
fn partially_created_replica_is_ignored() {
    // A crash lost the write that created the replica, but kept a later one.
    let hard_state = crate::HardState { term: Term(3), vote: None };
    let save_hard_state = || GroupWrite::Raft(crate::Write::<TestPayload>::HardState(hard_state));
    let part = |change: GroupWrite<TestPayload>| WritePart { group: GroupId(7), change };
    let mut durable = Durable::default();
    Write { parts: [part(save_hard_state())].into() }.apply(&mut durable);
    let mut effects = Vec::new();
    let mut rng = Rng::derive(1, 1);
    let mut ctx = Context::new(NodeId(0), Time::ZERO, &mut rng, &mut effects);
    let host = Host::boot(&Rc::new(Config::default()), &durable, &mut ctx);
    assert_eq!(host.replicas().count(), 0);
    // Writes after a tombstone are ignored too.
    let mut durable = Durable::default();
    let replica = crate::ReplicaId(5);
    let destroy = GroupWrite::Destroy(Tombstone { replica });
    Write { parts: [part(destroy), part(save_hard_state())].into() }.apply(&mut durable);
    assert!(durable.groups.is_empty() && durable.tombstones.contains_key(&GroupId(7)));
}
