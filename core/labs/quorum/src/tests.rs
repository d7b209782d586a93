//! Tests of the leaderless quorum store's client-visible behaviour under simulated faults.
//!
//! `Layout` assigns keys to replicas. A `Dot` is a write's unique ID, as in dotted version vectors,
//! and `lww` replaces sibling values with last-write-wins.
//!
//! `TestCluster::new` takes a seed and a node count first; `put`, `get` and `delete` take a client
//! index. A level of `None` uses the configured quorum, `Spec::read` or `Spec::write`, which is by
//! default a majority of three replicas. `Outcome::Unknown` is a timeout.
//! `QuorumEvent::WriteCoordinated` is traced when a node takes a client's write and replicates it.

mod deletes;
mod hints;
mod invariants;
mod repair;

use super::check::invariants::{QuorumChecker, QuorumInvariant};
use super::system::bugs::Bug;
use super::system::layout::{Layout, Member};
use super::system::message::{
    BootState, CoordinatedWrite, QuorumEvent, ReplicationReason, Request, WriteInvocation,
};
use super::system::record::{Cell, Cells, Record};
use super::system::router::{ClientConfig, QuorumRouterConfig};
use super::{Config, Process, Spec};
use crate::system::replication::{Actor, ConsistencyLevel, Dot, NodeLocation, VersionVector};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::{NodeEvent, Outcome, Reply, Timeouts};
use shardlab_sim::{
    DiskProfile, Event, LinkProfile, NetworkPartition, NodeSelector, SimEventKind, World,
};
use shardlab_storage::{Item, Key, Value, Version};

/// Storage nodes have IDs `0..node_count`; two clients follow.
struct TestCluster {
    world: World<Process>,
    layout: Rc<Layout>,
    node_count: u32,
    checker: QuorumChecker,
    events: Vec<QuorumEvent>,
    replies: Vec<Reply>,
}

impl TestCluster {
    fn new(seed: u64, node_count: u32, spec: Spec, bugs: &[Bug]) -> Self {
        let members: Vec<Member> = (0..node_count)
            .map(|node| Member {
                node: NodeId(node),
                name: format!("n{node}").into(),
                location: NodeLocation::default(),
            })
            .collect();
        let layout = Rc::new(Layout::new(&members, spec.replicas as usize));
        let mut world = World::new(seed, LinkProfile::default());
        let config = Rc::new(spec.node_config(layout.clone(), bugs));
        for node in 0..node_count {
            let config = Config::Node(config.clone());
            let rng_stream = u64::from(node);
            world.add_node(rng_stream, config, DiskProfile::default());
        }
        for client in 0..2 {
            let router_config = QuorumRouterConfig {
                levels: crate::system::replication::DefaultLevels::default(),
                layout: layout.clone(),
                lww: spec.lww,
                sloppy: spec.sloppy,
                region: 0,
                read_quorum: spec.read_quorum(),
                write_quorum: spec.write_quorum(),
                coordinator_deadline: spec.coordinator_deadline(),
            };
            let timeouts =
                Timeouts { attempt: Duration::millis(150), deadline: Duration::seconds(1) };
            let config = ClientConfig::new(timeouts, router_config);
            let config = Config::Client(Rc::new(config));
            let rng_stream = 100 + client;
            world.add_node(rng_stream, config, DiskProfile::default());
        }
        let (checker, events, replies) = (QuorumChecker::default(), Vec::new(), Vec::new());
        let mut cluster = Self { world, layout, node_count, checker, events, replies };
        for node in 0..node_count + 2 {
            cluster.with_world(|world, out| world.start(NodeId(node), out));
        }
        cluster
    }

    fn with_world(&mut self, action: impl FnOnce(&mut World<Process>, &mut Vec<Event<Process>>)) {
        let mut out = Vec::new();
        action(&mut self.world, &mut out);
        for event in out {
            match event.kind {
                SimEventKind::Traced(NodeEvent::Lab(traced)) => {
                    self.checker.observe(event.node, event.at, event.seq, &traced);
                    self.events.push(traced);
                }
                SimEventKind::Replied { reply, .. } => self.replies.push(reply),
                _ => {}
            }
        }
    }

    fn run(&mut self, duration: Duration) {
        let until: Time = self.world.now() + duration;
        self.with_world(|world, out| {
            while world.next_due().is_some_and(|due| due <= until) {
                world.step(out);
            }
            world.advance_to(until);
        });
    }

    fn execute(&mut self, client: u32, request: Request) -> Outcome {
        let node = NodeId(self.node_count + client);
        let reply_index = self.replies.len();
        self.with_world(|world, out| {
            world.request(node, request, out);
        });
        // Run past the client's deadline, so that the operation completes or times out.
        self.run(Duration::millis(1_300));
        match self.replies.get(reply_index) {
            Some(Reply::Completed(outcome)) => outcome.clone(),
            other => panic!("the operation did not complete: {other:?}"),
        }
    }

    fn put_with_level(
        &mut self,
        client: u32,
        key: &str,
        value: &str,
        level: Option<ConsistencyLevel>,
    ) -> Outcome {
        let value = Value::Text(value.into());
        self.execute(client, Request::Put(Key::new(key), Box::new(value), level))
    }

    fn put(&mut self, client: u32, key: &str, value: &str) {
        let outcome = self.put_with_level(client, key, value, None);
        assert!(matches!(outcome, Outcome::Written(_)), "{outcome:?}");
    }

    fn delete(&mut self, client: u32, key: &str) {
        let outcome =
            self.execute(client, Request::Put(Key::new(key), Box::new(Value::Tombstone), None));
        assert!(matches!(outcome, Outcome::Written(_)), "{outcome:?}");
    }

    fn get_with_level(
        &mut self,
        client: u32,
        key: &str,
        level: Option<ConsistencyLevel>,
    ) -> Option<String> {
        match self.execute(client, Request::Get(Key::new(key), level)) {
            Outcome::Found(item) => Some(item.value.format()),
            Outcome::Absent => None,
            other => panic!("{other:?}"),
        }
    }

    fn get(&mut self, client: u32, key: &str) -> Option<String> {
        self.get_with_level(client, key, None)
    }

    fn replicas(&self, key: &str) -> Vec<NodeId> {
        self.layout.preference_list(&Key::new(key)).replicas
    }

    fn crash(&mut self, node: NodeId) {
        self.with_world(|world, out| world.crash(node, out));
    }

    fn start(&mut self, node: NodeId) {
        self.with_world(|world, out| world.start(node, out));
    }

    fn isolate(&mut self, node: NodeId) {
        let partition = NetworkPartition {
            left: NodeSelector::Only(Vec::from([node])),
            right: NodeSelector::AllExcept(Vec::from([node])),
            one_way: false,
        };
        self.with_world(|world, out| world.partition(partition, out));
    }

    fn heal(&mut self) {
        self.with_world(World::heal_partitions);
    }

    fn count_events(&self, predicate: impl Fn(&QuorumEvent) -> bool) -> usize {
        self.events.iter().filter(|event| predicate(event)).count()
    }

    /// Asserts that all invariants hold and that those in `tested` were exercised.
    fn assert_invariants(&self, tested: &[QuorumInvariant]) {
        for invariant in [
            QuorumInvariant::ReadsLatestWrite,
            QuorumInvariant::Durability,
            QuorumInvariant::Converged,
            QuorumInvariant::NoResurrection,
        ] {
            assert!(
                self.checker.holds(invariant),
                "{invariant:?}: {}",
                self.checker.summary(invariant)
            );
        }
        for invariant in tested {
            assert_eq!(self.checker.untested_reason(*invariant), None, "{invariant:?}");
        }
    }
}

fn default_spec() -> Spec {
    Spec::default()
}

#[test]
fn reads_see_writes_across_replica_outages() {
    let mut cluster = TestCluster::new(1, 5, default_spec(), &[]);
    assert_eq!(cluster.get(0, "x"), None);
    cluster.put(0, "x", "one");
    assert_eq!(cluster.get(1, "x").as_deref(), Some("one"));
    let replicas = cluster.replicas("x");
    for replica in &replicas {
        cluster.crash(*replica);
        let value = format!("without {}", replica.0);
        cluster.put(1, "x", &value);
        assert_eq!(cluster.get(0, "x"), Some(value));
        cluster.start(*replica);
        cluster.run(Duration::seconds(2));
    }
    cluster.delete(0, "x");
    assert_eq!(cluster.get(1, "x"), None);
    cluster.run(Duration::seconds(3));
    cluster.assert_invariants(&[
        QuorumInvariant::ReadsLatestWrite,
        QuorumInvariant::Converged,
        QuorumInvariant::NoResurrection,
    ]);
    assert!(cluster.count_events(|event| matches!(event, QuorumEvent::HintDelivered { .. })) > 0);
}

#[test]
fn consistency_level_applies_per_operation() {
    let mut cluster = TestCluster::new(3, 5, Spec { hinted_handoff: false, ..default_spec() }, &[]);
    let replicas = cluster.replicas("x");
    cluster.crash(replicas[0]);
    let outcome = cluster.put_with_level(0, "x", "one", Some(ConsistencyLevel::One));
    assert!(matches!(outcome, Outcome::Written(_)));
    assert_eq!(
        cluster.put_with_level(0, "x", "all", Some(ConsistencyLevel::All)),
        Outcome::Unknown
    );
    cluster.crash(replicas[1]);
    assert_eq!(
        cluster.put_with_level(0, "x", "quorum", Some(ConsistencyLevel::Quorum)),
        Outcome::Unknown
    );
    assert!(cluster.get_with_level(1, "x", Some(ConsistencyLevel::One)).is_some());
    let get = Request::Get(Key::new("x"), Some(ConsistencyLevel::Quorum));
    assert_eq!(cluster.execute(1, get), Outcome::Unknown);
    assert_eq!(
        cluster.put_with_level(0, "x", "three", Some(ConsistencyLevel::Three)),
        Outcome::Unknown
    );
}

#[test]
fn read_then_write_resolves_siblings_after_partition() {
    let spec = Spec { read: Some(1), write: Some(1), ..default_spec() };
    let mut cluster = TestCluster::new(4, 3, spec, &[]);
    cluster.put(0, "x", "base");
    assert_eq!(cluster.get(1, "x").as_deref(), Some("base"));
    // Each client has a replica on its side of the partition.
    let isolated = cluster.replicas("x")[0];
    let second_client = NodeId(cluster.node_count + 1);
    let left = NodeSelector::Only(Vec::from([isolated, second_client]));
    let right = NodeSelector::AllExcept(Vec::from([isolated, second_client]));
    cluster.with_world(|world, out| {
        world.partition(NetworkPartition { left, right, one_way: false }, out);
    });
    cluster.put(0, "x", "majority");
    cluster.put(1, "x", "minority");
    cluster.heal();
    cluster.run(Duration::seconds(4));
    assert!(cluster.get(0, "x").is_some());
    assert!(
        cluster.count_events(|event| matches!(event, QuorumEvent::Siblings { count: 2, .. })) > 0
    );
    cluster.put(0, "x", "both");
    cluster.run(Duration::seconds(4));
    cluster.events.clear();
    assert_eq!(cluster.get(1, "x").as_deref(), Some("both"));
    assert_eq!(cluster.count_events(|event| matches!(event, QuorumEvent::Siblings { .. })), 0);
    assert!(cluster.checker.holds(QuorumInvariant::Converged));
}

#[test]
fn lww_loses_later_write_under_clock_skew() {
    for skew_micros in [0, 5_000_000] {
        let mut cluster = TestCluster::new(12, 3, Spec { lww: true, ..default_spec() }, &[]);
        let skewed_client = NodeId(cluster.node_count);
        cluster.with_world(|world, out| world.skew_clock(skewed_client, skew_micros, out));
        cluster.put(0, "x", "first");
        cluster.put(1, "x", "second");
        let found = cluster.get(1, "x");
        let expected = if skew_micros == 0 { "second" } else { "first" };
        assert_eq!(found.as_deref(), Some(expected));
        assert_eq!(cluster.checker.holds(QuorumInvariant::ReadsLatestWrite), skew_micros == 0);
        assert_eq!(cluster.checker.untested_reason(QuorumInvariant::ReadsLatestWrite), None);
    }
}

#[test]
fn client_versions_increase_when_clock_stalls_or_jumps_back() {
    for (lww, skew_micros) in [(true, 0), (false, 0), (true, -60_000_000)] {
        let mut cluster =
            TestCluster::new(14, 3, Spec { lww, read_repair: false, ..default_spec() }, &[]);
        cluster.put(0, "x", "warm");
        let client = NodeId(cluster.node_count);
        cluster.with_world(|world, out| world.skew_clock(client, skew_micros, out));
        // Both writes are issued at the same instant, so the clock does not advance between them.
        for value in ["first", "second"] {
            let value = Box::new(Value::Text(value.into()));
            cluster.with_world(|world, out| {
                world.request(client, Request::Put(Key::new("x"), value, None), out);
            });
        }
        cluster.run(Duration::seconds(1));
        let found = cluster.get_with_level(1, "x", Some(ConsistencyLevel::All));
        assert_eq!(found.as_deref(), Some("second"), "lww {lww}, skew {skew_micros}");
        // Each of the three puts was coordinated exactly once.
        assert_eq!(
            cluster.count_events(|event| matches!(event, QuorumEvent::WriteCoordinated(_))),
            3
        );
    }
}

#[test]
fn restarted_client_uses_fresh_operation_ids() {
    let mut cluster = TestCluster::new(15, 3, default_spec(), &[]);
    cluster.put(0, "x", "one");
    let client = NodeId(cluster.node_count);
    cluster.crash(client);
    cluster.start(client);
    cluster.put(0, "x", "two");
    let op_ids = cluster.events.iter().filter_map(|event| match event {
        QuorumEvent::WriteInvoked(write) => Some(write.op),
        _ => None,
    });
    let op_ids: Vec<u32> = op_ids.collect();
    // Each boot starts at a random ID, so that replies from before the crash match no operation.
    assert!(op_ids.len() == 2 && op_ids[0].abs_diff(op_ids[1]) > 1_000, "{op_ids:?}");
}

#[test]
fn sloppy_hints_count_as_acks_only_at_level_any_or_without_a_level() {
    let mut cluster = TestCluster::new(
        17,
        6,
        Spec { sloppy: true, anti_entropy_interval: None, ..default_spec() },
        &[],
    );
    for replica in cluster.replicas("x") {
        cluster.crash(replica);
    }
    for level in [ConsistencyLevel::One, ConsistencyLevel::Quorum, ConsistencyLevel::All] {
        assert_eq!(
            cluster.put_with_level(0, "x", "level", Some(level)),
            Outcome::Unknown,
            "{level:?}"
        );
    }
    for level in [Some(ConsistencyLevel::Any), None] {
        let outcome = cluster.put_with_level(0, "x", "hints", level);
        assert!(matches!(outcome, Outcome::Written(_)), "{level:?}: {outcome:?}");
    }
}

#[test]
fn retried_write_keeps_its_dot() {
    let mut cluster =
        TestCluster::new(21, 5, Spec { replicas: 5, hinted_handoff: false, ..default_spec() }, &[]);
    let replicas = cluster.replicas("x");
    cluster.crash(replicas[4]);
    assert_eq!(
        cluster.put_with_level(0, "x", "one", Some(ConsistencyLevel::All)),
        Outcome::Unknown
    );
    let dots: Vec<Dot> = cluster
        .events
        .iter()
        .filter_map(|event| match event {
            QuorumEvent::WriteCoordinated(write) => Some(write.dot),
            _ => None,
        })
        .collect();
    assert!(!dots.is_empty() && dots.iter().all(|dot| *dot == dots[0]), "{dots:?}");
    cluster.start(replicas[4]);
    cluster.run(Duration::seconds(3));
    assert_eq!(cluster.get_with_level(1, "x", Some(ConsistencyLevel::All)).as_deref(), Some("one"));
    assert_eq!(cluster.count_events(|event| matches!(event, QuorumEvent::Siblings { .. })), 0);
}
