//! Deletes and their tombstones.
//!
//! `TestCluster::new` takes a seed, a node count, a configuration and the bugs to plant. The first
//! argument of `put`, `get`, `delete` and `execute` is the index of the client.

use super::*;

#[test]
fn tombstones_are_purged_without_resurrection() {
    let grace = Duration::seconds(2);
    for lww in [false, true] {
        let spec =
            Spec { lww, gc_grace: grace, hint_ttl: Some(Duration::seconds(1)), ..default_spec() };
        let mut cluster = TestCluster::new(7, 3, spec, &[]);
        for number in 0..10 {
            cluster.put(0, &format!("k{number}"), "v");
        }
        // One replica is down for much longer than the grace period.
        cluster.crash(NodeId(2));
        for number in 0..10 {
            cluster.delete(1, &format!("k{number}"));
        }
        cluster.run(Duration::seconds(8));
        assert_eq!(
            cluster.count_events(|event| matches!(event, QuorumEvent::TombstonePurged(_))),
            0,
            "no tombstone may be purged while a replica lacks it"
        );
        cluster.start(NodeId(2));
        cluster.run(Duration::seconds(8));
        // Each of the three replicas purges ten tombstones.
        assert!(
            cluster.count_events(|event| matches!(event, QuorumEvent::TombstonePurged(_))) >= 30
        );
        for number in 0..10 {
            assert_eq!(cluster.get(0, &format!("k{number}")), None);
        }
        cluster.put(0, "k1", "again");
        assert_eq!(cluster.get(1, "k1").as_deref(), Some("again"));
        cluster.assert_invariants(&[
            QuorumInvariant::NoResurrection,
            QuorumInvariant::ReadsLatestWrite,
            QuorumInvariant::Converged,
        ]);
    }
}

fn delete_while_replica_down(bugs: &[Bug]) -> TestCluster {
    let spec = Spec { hinted_handoff: false, ..default_spec() };
    let mut cluster = TestCluster::new(8, 3, spec, bugs);
    cluster.put(0, "x", "one");
    cluster.crash(cluster.replicas("x")[2]);
    cluster.delete(0, "x");
    assert_eq!(cluster.get(1, "x"), None);
    cluster.start(cluster.replicas("x")[2]);
    cluster.run(Duration::seconds(5));
    // The checker observes this read and detects a resurrected value.
    cluster.get(1, "x");
    cluster
}

#[test]
fn no_tombstones_bug_resurrects_key() {
    delete_while_replica_down(&[])
        .assert_invariants(&[QuorumInvariant::NoResurrection, QuorumInvariant::Converged]);
    let buggy = delete_while_replica_down(&[Bug::NoTombstones]);
    assert!(!buggy.checker.holds(QuorumInvariant::NoResurrection));
}

#[test]
fn skewed_replica_stores_seemingly_expired_tombstone() {
    let spec = Spec {
        hinted_handoff: false,
        anti_entropy_interval: None,
        read_repair: false,
        ..default_spec()
    };
    let mut cluster = TestCluster::new(18, 3, spec, &[]);
    let replicas = cluster.replicas("x");
    cluster.crash(replicas[2]);
    cluster.put(0, "x", "one");
    cluster.start(replicas[2]);
    // With its clock a minute ahead, this replica sees a new tombstone as already expired.
    let skew_micros = 60_000_000;
    cluster.with_world(|world, out| world.skew_clock(replicas[2], skew_micros, out));
    cluster.crash(replicas[1]);
    cluster.delete(0, "x");
    cluster.crash(replicas[0]);
    cluster.start(replicas[1]);
    // The read reaches the replica that missed the delete and the skewed one, so only the latter's
    // tombstone can hide the old value.
    assert_eq!(cluster.get(1, "x"), None);
}

#[test]
fn unacked_delete_does_not_drop_hint_of_acked_write() {
    let grace = Duration::seconds(1);
    let spec = Spec {
        sloppy: true,
        lww: true,
        anti_entropy_interval: None,
        read_repair: false,
        ..default_spec()
    };
    let spec = Spec { gc_grace: grace, hint_ttl: Some(Duration::millis(500)), ..spec };
    let mut cluster = TestCluster::new(25, 4, spec, &[]);
    let replicas = cluster.replicas("x");
    cluster.crash(replicas[1]);
    cluster.crash(replicas[2]);
    // The write reaches one replica, plus a hint on the fourth node.
    cluster.put(0, "x", "one");
    let hint_holder = cluster.layout.preference_list(&Key::new("x")).fallbacks[0];
    cluster.isolate(hint_holder);
    let delete =
        Request::Put(Key::new("x"), Box::new(Value::Tombstone), Some(ConsistencyLevel::All));
    assert_eq!(cluster.execute(0, delete), Outcome::Unknown);
    cluster.heal();
    // The tombstone outlives the grace period, so the replica asks the other nodes whether it may
    // be purged. That must not leave the replica, whose disk is wiped next, with the only record.
    cluster.run(Duration::seconds(6));
    cluster.with_world(|world, out| world.wipe(replicas[0], out));
    cluster.start(replicas[0]);
    cluster.start(replicas[1]);
    cluster.start(replicas[2]);
    cluster.run(Duration::seconds(3));
    cluster.get(1, "x");
    // The run must have exercised the invariant, so that it does not hold vacuously.
    assert_eq!(cluster.checker.untested_reason(QuorumInvariant::Durability), None);
    assert!(
        cluster.checker.holds(QuorumInvariant::Durability),
        "{}",
        cluster.checker.summary(QuorumInvariant::Durability)
    );
}
