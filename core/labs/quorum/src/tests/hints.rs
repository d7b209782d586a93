//! Hinted handoff and sloppy quorums.
//!
//! `TestCluster::new` takes a seed, a node count, the store's options and the bugs to plant. The
//! first argument of `put`, `get` and `delete` is a client index; `put` and `delete` assert
//! success. A consistency level of `None` uses the configured quorum, here two of three replicas.
//! `Outcome::Unknown` is a timeout. `Bug::DropHints` acknowledges hints without storing them, and
//! `Bug::HintsCountAsReplicas` reports a stored hint as a replica's acknowledgement.

use super::*;

#[test]
fn only_sloppy_quorum_accepts_write_with_two_replicas_down() {
    for sloppy in [false, true] {
        let spec =
            Spec { sloppy, anti_entropy_interval: None, read_repair: false, ..default_spec() };
        let mut cluster = TestCluster::new(2, 6, spec, &[]);
        let replicas = cluster.replicas("x");
        cluster.crash(replicas[0]);
        cluster.crash(replicas[1]);
        let outcome = cluster.put_with_level(0, "x", "one", None);
        match sloppy {
            false => assert_eq!(outcome, Outcome::Unknown),
            true => assert!(matches!(outcome, Outcome::Written(_)), "{outcome:?}"),
        }
        assert!(
            cluster.count_events(|event| matches!(event, QuorumEvent::QuorumFailed { .. })) > 0
                || sloppy
        );
        // Even the write that missed its quorum left hints, so it becomes visible in both cases.
        cluster.start(replicas[0]);
        cluster.start(replicas[1]);
        cluster.run(Duration::seconds(2));
        assert!(
            cluster.count_events(|event| matches!(event, QuorumEvent::HintDelivered { .. })) >= 2
        );
        assert_eq!(cluster.get(1, "x").as_deref(), Some("one"));
        cluster.assert_invariants(&[QuorumInvariant::Converged]);
    }
}

#[test]
fn hint_survives_restart() {
    let spec = Spec { anti_entropy_interval: None, read_repair: false, ..default_spec() };
    let mut cluster = TestCluster::new(6, 3, spec, &[]);
    let replicas = cluster.replicas("x");
    cluster.crash(replicas[0]);
    cluster.put(0, "x", "one");
    // One of the other two replicas holds the hint; restart both.
    for replica in &replicas[1..] {
        cluster.crash(*replica);
    }
    for replica in &replicas[1..] {
        cluster.start(*replica);
    }
    cluster.events.clear();
    cluster.start(replicas[0]);
    cluster.run(Duration::seconds(2));
    assert_eq!(cluster.count_events(|event| matches!(event, QuorumEvent::HintDelivered { .. })), 1);
    cluster.assert_invariants(&[QuorumInvariant::Converged]);
}

fn write_with_all_replicas_down(bugs: &[Bug]) -> TestCluster {
    let spec =
        Spec { sloppy: true, anti_entropy_interval: None, read_repair: false, ..default_spec() };
    let mut cluster = TestCluster::new(9, 6, spec, bugs);
    let replicas = cluster.replicas("x");
    for replica in &replicas {
        cluster.crash(*replica);
    }
    cluster.put(0, "x", "one");
    for replica in &replicas {
        cluster.start(*replica);
    }
    cluster.run(Duration::seconds(3));
    cluster
}

#[test]
fn drop_hints_bug_loses_write() {
    let mut correct = write_with_all_replicas_down(&[]);
    assert_eq!(correct.get(1, "x").as_deref(), Some("one"));
    assert!(
        correct.checker.holds(QuorumInvariant::Durability)
            && correct.checker.holds(QuorumInvariant::Converged)
    );
    let buggy = write_with_all_replicas_down(&[Bug::DropHints]);
    assert!(!buggy.checker.holds(QuorumInvariant::Durability));
}

/// Writes while two replicas are partitioned, then reads from only those two before handoff.
fn read_after_sloppy_write(bugs: &[Bug]) -> TestCluster {
    let spec = Spec { sloppy: true, anti_entropy_interval: None, ..default_spec() };
    let mut cluster = TestCluster::new(11, 6, spec, bugs);
    let replicas = cluster.replicas("x");
    cluster.put(0, "x", "old");
    cluster.isolate(replicas[0]);
    cluster.isolate(replicas[1]);
    cluster.put(0, "x", "new");
    // Crash the only up-to-date replica and all hint holders.
    for node in (0..6).map(NodeId).filter(|node| *node != replicas[0] && *node != replicas[1]) {
        cluster.crash(node);
    }
    cluster.heal();
    cluster.get(1, "x");
    cluster
}

#[test]
fn counting_hints_as_replica_acks_violates_reads_latest_write() {
    // Both runs read the old value. That is allowed after a write that relied on hints, but the bug
    // claims that a quorum of real replicas has the write.
    let correct = read_after_sloppy_write(&[]);
    assert!(correct.checker.holds(QuorumInvariant::ReadsLatestWrite));
    assert!(
        !read_after_sloppy_write(&[Bug::HintsCountAsReplicas])
            .checker
            .holds(QuorumInvariant::ReadsLatestWrite)
    );
}

#[test]
fn replica_that_also_holds_hints_counts_once() {
    let mut cluster = TestCluster::new(16, 3, Spec { sloppy: true, ..default_spec() }, &[]);
    let replicas = cluster.replicas("x");
    cluster.crash(replicas[1]);
    cluster.crash(replicas[2]);
    assert_eq!(cluster.put_with_level(0, "x", "one", None), Outcome::Unknown);
    assert!(cluster.count_events(|event| matches!(event, QuorumEvent::HintStored { .. })) > 0);
    // A second running node completes the write quorum of two.
    cluster.start(replicas[1]);
    cluster.put(0, "x", "two");
}

#[test]
fn hints_counted_toward_write_quorum_never_expire_or_resurrect_deleted_keys() {
    let grace = Duration::seconds(2);
    let spec = Spec {
        sloppy: true,
        anti_entropy_interval: None,
        read_repair: false,
        gc_grace: grace,
        ..default_spec()
    };
    let spec = Spec { hint_ttl: Some(Duration::seconds(1)), ..spec };
    let mut cluster = TestCluster::new(19, 6, spec, &[]);
    let replicas = cluster.replicas("x");
    for replica in &replicas {
        cluster.crash(*replica);
    }
    cluster.put(0, "x", "one");
    // Only hints hold this acknowledged write, so they must outlive `hint_ttl`.
    cluster.run(Duration::seconds(10));
    for replica in &replicas {
        cluster.start(*replica);
    }
    cluster.run(Duration::seconds(2));
    assert_eq!(cluster.get(1, "x").as_deref(), Some("one"));
    // A tombstone is normally purged after `gc_grace`. An undelivered hint could then bring the old
    // value back, so it blocks the purge, regardless of its holder's clock.
    cluster.isolate(replicas[0]);
    cluster.put(0, "x", "two");
    let has_hints = |cluster: &TestCluster, node: &NodeId| match cluster.world.machine(*node) {
        Some(Process::Node(node)) => !node.hints().is_empty(),
        Some(Process::Client(_)) | None => false,
    };
    let hint_holder = (0..6)
        .map(NodeId)
        .find(|node| has_hints(&cluster, node))
        .expect("a node should hold the hint");
    cluster.crash(hint_holder);
    cluster.heal();
    cluster.delete(0, "x");
    cluster.run(Duration::seconds(8));
    assert_eq!(
        cluster.count_events(|event| matches!(event, QuorumEvent::TombstonePurged(_))),
        0,
        "an undelivered hint should block the purge"
    );
    // The holder returns with its clock a minute behind. After handoff, all three replicas purge.
    let skew_micros = -60_000_000;
    cluster.with_world(|world, out| world.skew_clock(hint_holder, skew_micros, out));
    cluster.start(hint_holder);
    cluster.run(Duration::seconds(8));
    assert!(cluster.count_events(|event| matches!(event, QuorumEvent::TombstonePurged(_))) >= 3);
    assert_eq!(cluster.get_with_level(1, "x", Some(ConsistencyLevel::All)), None);
    assert!(
        cluster.checker.holds(QuorumInvariant::NoResurrection)
            && cluster.checker.holds(QuorumInvariant::Durability)
    );
}

#[test]
fn write_is_hinted_once() {
    let spec =
        Spec { sloppy: true, anti_entropy_interval: None, read_repair: false, ..default_spec() };
    let mut cluster = TestCluster::new(22, 6, spec, &[]);
    cluster.crash(cluster.replicas("x")[0]);
    for number in 0..12 {
        cluster.put(0, "x", &format!("v{number}"));
    }
    let mut hinted: Vec<Version> = Vec::new();
    for event in &cluster.events {
        if let QuorumEvent::HintStored { record, .. } = event {
            hinted.extend(record.cells.iter().map(|cell| cell.version));
        }
    }
    let count = hinted.len();
    hinted.sort();
    hinted.dedup();
    assert!(count >= 12 && hinted.len() == count, "{count} hints of {} writes", hinted.len());
}

#[test]
fn hint_satisfies_level_any_without_sloppy_quorum() {
    let mut cluster = TestCluster::new(24, 5, default_spec(), &[]);
    for replica in cluster.replicas("x") {
        cluster.crash(replica);
    }
    let outcome = cluster.put_with_level(0, "x", "one", Some(ConsistencyLevel::Any));
    assert!(matches!(outcome, Outcome::Written(_)), "{outcome:?}");
    assert_eq!(
        cluster.put_with_level(0, "x", "two", Some(ConsistencyLevel::One)),
        Outcome::Unknown
    );
    for replica in cluster.replicas("x") {
        cluster.start(replica);
    }
    cluster.run(Duration::seconds(2));
    assert_eq!(cluster.get(1, "x").as_deref(), Some("one"));
}
