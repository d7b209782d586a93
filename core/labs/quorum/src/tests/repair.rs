//! Read repair, anti-entropy and rebuilds.
//!
//! `TestCluster::new` takes a seed, the node count, the cluster options and the planted bugs. The
//! first argument of `put`, `get` and `execute` is a client index. `world` is the simulator, which
//! appends the resulting trace events to `out`.

use super::*;

#[test]
fn wiped_disk_is_rebuilt() {
    let spec = Spec { hinted_handoff: false, read_repair: false, ..default_spec() };
    let mut cluster = TestCluster::new(5, 3, spec, &[]);
    for number in 0..40 {
        cluster.put(number % 2, &format!("k{number}"), "v");
    }
    cluster.with_world(|world, out| world.wipe(NodeId(1), out));
    cluster.isolate(NodeId(1));
    cluster.start(NodeId(1));
    cluster.run(Duration::millis(300));
    cluster.heal();
    cluster.run(Duration::seconds(5));
    let record_count = cluster.world.machine(NodeId(1)).map(|process| match process {
        Process::Node(node) => node.records().len(),
        Process::Client(_) => 0,
    });
    assert_eq!(record_count, Some(40));
    cluster.assert_invariants(&[QuorumInvariant::Durability, QuorumInvariant::Converged]);
    // The checker excuses a lost write if disk faults destroyed all of its acknowledged copies.
    for node in 0..3 {
        cluster.with_world(|world, out| world.wipe(NodeId(node), out));
    }
    for node in 0..3 {
        cluster.start(NodeId(node));
    }
    cluster.run(Duration::seconds(1));
    assert!(cluster.checker.holds(QuorumInvariant::Durability));
}

/// A replica misses a write and is then repaired by reads.
fn run_read_repair(seed: u64, bugs: &[Bug]) -> TestCluster {
    let spec = Spec { hinted_handoff: false, anti_entropy_interval: None, ..default_spec() };
    let mut cluster = TestCluster::new(seed, 3, spec, bugs);
    for number in 0..4 {
        let key = format!("k{number}");
        cluster.put(0, &key, "old");
        let down = cluster.replicas(&key)[number % 3];
        cluster.crash(down);
        cluster.put(0, &key, "new");
        cluster.start(down);
        for client in [0, 1, 0] {
            cluster.get(client, &key);
        }
    }
    cluster
}

#[test]
fn blind_repair_bug_overwrites_newer_values() {
    // With `Bug::RepairIgnoresVersions`, read repair spreads the first response regardless of its version.
    let mut detecting_seeds = 0;
    for seed in 0..12 {
        run_read_repair(seed, &[])
            .assert_invariants(&[QuorumInvariant::ReadsLatestWrite, QuorumInvariant::Converged]);
        let buggy = run_read_repair(seed, &[Bug::RepairIgnoresVersions]);
        detecting_seeds += u32::from(!buggy.checker.holds(QuorumInvariant::ReadsLatestWrite));
    }
    assert!(detecting_seeds >= 3, "{detecting_seeds}");
}

#[test]
fn repair_completes_across_multiple_pages() {
    let spec = Spec {
        anti_entropy_interval: Some(Duration::millis(100)),
        hinted_handoff: false,
        read_repair: false,
        ..default_spec()
    };
    let mut cluster = TestCluster::new(20, 3, spec, &[]);
    // More than two repair pages (256 records each) of keys, all in one Merkle leaf.
    let keys = (0..u64::MAX).map(|number| Key::new(&format!("k{number}")));
    let keys = keys
        .filter(|key| key.position() >> (u64::BITS - crate::system::node::MERKLE_DEPTH) == 0)
        .take(600);
    // Client IDs follow those of the storage nodes.
    let client = NodeId(cluster.node_count);
    for (number, key) in keys.enumerate() {
        let value = Box::new(Value::Text("v".into()));
        cluster.with_world(|world, out| {
            world.request(client, Request::Put(key, value, /* consistency level */ None), out);
        });
        if number % 50 == 0 {
            cluster.run(Duration::millis(200));
        }
    }
    cluster.run(Duration::seconds(1));
    cluster.with_world(|world, out| world.wipe(NodeId(2), out));
    cluster.start(NodeId(2));
    cluster.run(Duration::seconds(3));
    let record_count = cluster.world.machine(NodeId(2)).map(|process| match process {
        Process::Node(node) => node.records().len(),
        Process::Client(_) => 0,
    });
    assert_eq!(record_count, Some(600));
}

#[test]
fn wiped_replica_refuses_reads_until_rebuilt() {
    let spec = Spec {
        hinted_handoff: false,
        anti_entropy_interval: None,
        read_repair: false,
        ..default_spec()
    };
    let mut cluster = TestCluster::new(23, 3, spec, &[]);
    let replicas = cluster.replicas("x");
    cluster.crash(replicas[2]);
    cluster.put(0, "x", "one");
    cluster.start(replicas[2]);
    // Replica 2 missed the write and replica 0 is wiped. The only remaining copy is unreachable, so
    // a read must time out (`Unknown`) instead of reporting that the key is absent.
    cluster.with_world(|world, out| world.wipe(replicas[0], out));
    cluster.isolate(replicas[1]);
    cluster.start(replicas[0]);
    let get = |cluster: &mut TestCluster| {
        cluster.execute(1, Request::Get(Key::new("x"), /* consistency level */ None))
    };
    assert_eq!(get(&mut cluster), Outcome::Unknown);
    // The rebuild is still pending after a restart.
    cluster.put_with_level(0, "other", "two", Some(ConsistencyLevel::One));
    cluster.crash(replicas[0]);
    cluster.start(replicas[0]);
    assert_eq!(get(&mut cluster), Outcome::Unknown);
    cluster.heal();
    cluster.run(Duration::seconds(1));
    cluster.crash(replicas[1]);
    assert_eq!(cluster.get(1, "x").as_deref(), Some("one"));
    // Each invariant must hold, and the run must have exercised it.
    for invariant in [QuorumInvariant::Durability, QuorumInvariant::ReadsLatestWrite] {
        assert!(
            cluster.checker.holds(invariant)
                && cluster.checker.untested_reason(invariant).is_none(),
            "{invariant:?}"
        );
    }
}
