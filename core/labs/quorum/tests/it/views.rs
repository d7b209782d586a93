//! View models and repair mechanisms of the quorum store, checked against real runs.
//!
//! In the scenarios, `by ALL`, `by ONE` and `by ANY` are consistency levels. `expect fresh` means
//! that no read misses a write acknowledged before it began. `wipe` erases a node's disk, after
//! which it *rebuilds* its data from the other replicas, page by page. `tear` makes the next crash
//! tear unsynced writes.
//!
//! `quorum-intersection` requires a read to see the latest acknowledged write if their quorums
//! overlap, and `no-resurrection` requires the same for deletes. The metric `siblings` is the most
//! concurrent values that one read returned. `tombstones keep` sets the grace period after which a
//! tombstone *expires* and may be purged. `n1` is a node and `c1` a client.
//!
//! `hints keep` sets the TTL of hints. `partition A | B` cuts both directions, and
//! `partition A -> B` only one. The first cluster of a scenario has the index 0.

use shardlab_lab_quorum::view::view_model::backlog;
use std::fs;

use shardlab_lab_quorum::view::inspect::{
    MERKLE_LEAVES, hints, key_replicas, merkle_diffs, most_divergent_key,
};
use shardlab_lab_quorum::view::view_model::tree_differences;
use shardlab_runtime::session::{Session, Time};
use shardlab_testkit::files;

use crate::LABS;

/// Runs a gallery scenario and seeks to `micros`.
fn session_at(name: &str, micros: u64) -> Session {
    let file = files::root().join("static/scenarios/quorum").join(name);
    let scenario = fs::read_to_string(file).expect("the gallery scenario should be readable");
    let mut session = Session::open(LABS, &scenario);
    // Simulate 1,000 events at a time until the run ends.
    while !session.compute(1_000) {}
    session.seek(Time(micros));
    session
}

#[test]
fn hints_are_shown_until_delivered() {
    let (during_outage, recovered) =
        (session_at("quorum-hints.lab", 3_000_000), session_at("quorum-hints.lab", 9_000_000));
    let pending = hints(during_outage.cluster_nodes(0));
    assert!(!pending.is_empty());
    for hint in &pending {
        assert_eq!(during_outage.node_name(hint.target), "n2");
        assert_ne!(hint.holder, hint.target);
    }
    let total: u32 = pending.iter().map(|hint| hint.count).sum();
    let nodes = during_outage.snapshot().nodes;
    let shown = nodes.iter().map(|node| backlog(&during_outage, 0, node.id).hints);
    assert_eq!(total as usize, shown.sum());
    assert_eq!(hints(recovered.cluster_nodes(0)), []);
    assert_eq!(merkle_diffs(recovered.cluster_nodes(0)), Some(Vec::new()));
}

#[test]
fn key_view_shows_stale_replica_and_hint_holder() {
    let session = session_at("quorum-hints.lab", 3_000_000);
    let key = most_divergent_key(session.cluster_nodes(0)).expect("a key should have been written");
    let key_view = key_replicas(session.cluster_nodes(0), &key)
        .expect("the cluster should have storage nodes");
    // Only the key's replicas have a rank in its preference list; other hint holders do not.
    let replicas: Vec<_> =
        key_view.copies.iter().filter(|copy| copy.preference_rank.is_some()).collect();
    assert_eq!(
        replicas.iter().map(|copy| copy.preference_rank).collect::<Vec<_>>(),
        [Some(1), Some(2), Some(3)]
    );
    let stale: Vec<_> = replicas.iter().filter(|copy| !copy.is_up_to_date).collect();
    assert!(stale.len() == 1 && stale[0].name == "n2" && !stale[0].is_up, "{key_view:?}");
    let hint_holder = key_view
        .copies
        .iter()
        .find(|copy| !copy.hints.is_empty())
        .expect("a node should hold a hint");
    let hint_target = &hint_holder.hints[0].target;
    assert_eq!(*hint_target, "n2");
    assert!(
        key_view.summary.starts_with("2 of 3 replicas are up to date; stale: n2."),
        "{}",
        key_view.summary
    );
    assert!(
        key_view.summary.contains(&format!("{} holds a hint for n2.", hint_holder.name)),
        "{}",
        key_view.summary
    );
    // The key lookup panel names the same nodes in the same order.
    let mut locations = session.locate_key(&key).into_iter().filter_map(|view| view.location);
    let location = locations.find(|location| location.cluster == 0);
    let location = location.expect("the cluster should locate the key");
    let names: Vec<&str> = replicas.iter().map(|copy| copy.name.as_str()).collect();
    assert_eq!(Some(names[0]), location.owner.as_deref());
    assert_eq!(&names[1..], location.other_replicas);
    assert_eq!(location.position, key_view.position);
}

#[test]
fn siblings_are_shown_until_resolved() {
    let (diverged, resolved) = (
        session_at("quorum-siblings.lab", 7_000_000),
        session_at("quorum-siblings.lab", 11_500_000),
    );
    assert_eq!(most_divergent_key(diverged.cluster_nodes(0)).as_deref(), Some("cart"));
    let key_view = key_replicas(diverged.cluster_nodes(0), "cart")
        .expect("the cluster should have storage nodes");
    assert!(key_view.copies.iter().all(|copy| copy.values.len() == 2), "{key_view:?}");
    assert!(key_view.summary.contains("Concurrent writes left 2 siblings"), "{}", key_view.summary);
    let key_view = key_replicas(resolved.cluster_nodes(0), "cart")
        .expect("the cluster should have storage nodes");
    assert!(
        key_view.copies.iter().all(|copy| copy.values == ["milk, bread, eggs"]),
        "{key_view:?}"
    );
    let unknown = key_replicas(resolved.cluster_nodes(0), "unwritten-key")
        .expect("the cluster should have storage nodes");
    assert_eq!(unknown.summary, "No node stores this key.");
}

#[test]
fn merkle_diffs_identify_stale_node() {
    let session = session_at("quorum-anti-entropy.lab", 4_001_000);
    let diffs =
        merkle_diffs(session.cluster_nodes(0)).expect("the store should be small enough to diff");
    assert!(!diffs.is_empty());
    for pair in &diffs {
        assert!(pair.node == "n2" || pair.peer == "n2", "{pair:?}");
        assert!(
            pair.differing_leaves.is_sorted()
                && pair.differing_leaves.iter().all(|leaf| *leaf < MERKLE_LEAVES)
        );
    }
    assert_eq!(
        merkle_diffs(session_at("quorum-anti-entropy.lab", 8_500_000).cluster_nodes(0)),
        Some(Vec::new())
    );
}

#[test]
fn tree_differences_cover_every_cluster() {
    let scenario = "quorum a: 3 nodes\nquorum b: 3 nodes\n\
                    at 100ms partition b.n3 | b.n1 b.n2\nat 200ms c1: put x 1\nend 1s";
    let mut session = Session::open(LABS, scenario);
    while !session.compute(1_000) {}
    session.seek(session.end());
    let diffs = tree_differences(&session).expect("the stores should be small enough to diff");
    assert!(!diffs.is_empty() && diffs.iter().all(|pair| pair.node.starts_with("b.")), "{diffs:?}");
}

/// Runs a scenario and returns its failed expectations, except those that the run never exercised.
fn violations(scenario: &str) -> Vec<String> {
    let mut session = Session::open(LABS, scenario);
    assert!(session.diagnostics().is_empty(), "{:?}", session.diagnostics());
    while !session.compute(1_000) {}
    let verdicts = session.verdicts();
    assert!(!verdicts.is_empty());
    let violations = verdicts
        .into_iter()
        .filter(|verdict| verdict.holds == Some(false) && !verdict.is_untested());
    violations.map(|verdict| format!("{}: {}", verdict.text, verdict.reason)).collect()
}

/// The delete's first attempt arrives after a write that began once the delete had completed.
#[test]
fn delayed_delete_preserves_later_write() {
    let scenario = |grace: &str, latency: &str| {
        format!(
            "seed 3\nend 12s\nnetwork latency 1ms\nquorum 3 nodes, 3 replicas{grace}\n\
             link c1 -> n1 n2 latency {latency}\n\
             at 500ms c3: put x first\nat 1s c1: delete x\nat 3s c2: put x precious by ALL\n\
             at 10s c3: get x by ALL\n\
             expect no-lost-writes\nexpect quorum-intersection\nexpect fresh\nexpect linearizable\n"
        )
    };
    for grace in ["", ", tombstones keep 400ms"] {
        for seed in 0..8 {
            let scenario = scenario(grace, "5s").replace("seed 3", &format!("seed {seed}"));
            assert_eq!(violations(&scenario), [""; 0], "{scenario}");
        }
    }
}

/// In a sloppy quorum, a *fallback* node stands in for a replica that is down.
#[test]
fn delete_via_fallback_fails_or_takes_effect() {
    let mut scenario = String::from(
        "seed 1\nend 14s\nnetwork latency 1ms\nquorum 6 nodes, 3 replicas, sloppy, timeout 100ms\n",
    );
    for key in ["a", "b", "c", "d", "e", "f", "g", "h"] {
        scenario +=
            &format!("at 500ms c1: put {key} v\nat 2s c2: delete {key}\nat 12s c3: get {key}\n");
    }
    scenario += "at 1s crash n1 n2 n3 n4\nat 4s restart n1 n2 n3 n4\n\
             expect fresh\nexpect linearizable\nexpect siblings <= 1\n";
    assert_eq!(violations(&scenario), [""; 0]);
}

/// c2 never reads `milk`, so the causal context of its second put must supersede only `eggs`.
#[test]
fn ack_does_not_add_unread_values_to_context() {
    let scenario = "seed 1\nend 6s\nnetwork latency 1ms\nquorum 3 nodes, 3 replicas\n\
                at 500ms c1: put cart milk\nat 1s c2: put cart eggs\nat 2s c2: put cart bread\n\
                at 3s c3: get cart\nexpect siblings = 2\n";
    assert_eq!(violations(scenario), [""; 0]);
    // A delete reads first, so it supersedes all siblings. That read still returns two.
    let scenario = scenario.replace("c2: put cart bread", "c2: delete cart");
    let scenario =
        scenario.replace("siblings = 2", "siblings = 2\nexpect fresh\nexpect no-resurrection");
    assert_eq!(violations(&scenario), [""; 0]);
}

#[test]
fn rebuild_includes_expired_tombstones() {
    let scenario = "seed 1\nend 10s\nnetwork latency 1ms\n\
                quorum 3 nodes, 3 replicas, tombstones keep 400ms\n\
                at 500ms c1: put x old by ALL\nat 1s crash n3\nat 1500ms c1: delete x\n\
                at 3s wipe n1\nat 3100ms restart n1\nat 3500ms partition n2 | n1 n3\n\
                at 4s restart n3\nat 5500ms heal\nevery 100ms from 4100ms until 5s c2: get x\n\
                expect quorum-intersection\nexpect no-resurrection\nexpect fresh\n";
    assert_eq!(violations(scenario), [""; 0]);
}

/// A page requested after n1's first wipe is delayed until after its second. The page predates `x`,
/// so it must not count toward the second rebuild.
#[test]
fn rebuild_ignores_pages_for_earlier_incarnation() {
    let scenario = "seed 1\nend 10s\nnetwork latency 1ms\n\
                quorum 3 nodes, 3 replicas, no hints, no anti-entropy, no read-repair\n\
                at 500ms c1: put y zero by ALL\nat 1s wipe n1\nat 1010ms restart n1\n\
                at 1012500us delay n2 -> n1 by 3s\nat 1500ms partition n3 | n1 n2 c1\n\
                at 2s c1: put x precious\nat 3s wipe n1\nat 3400ms heal\n\
                at 3400ms partition n1 n3 c2 -> n2\nat 3500ms restart n1\n\
                every 600ms from 4200ms until 6s c2: get x\n\
                expect quorum-intersection\nexpect no-lost-writes\nexpect fresh\n";
    assert_eq!(violations(scenario), [""; 0]);
}

#[test]
fn rebuild_completes_only_when_durable() {
    let scenario = |commands: &str| {
        format!(
            "seed 1\nend 12s\nnetwork latency 1ms\n\
             quorum 3 nodes, 3 replicas, no hints, no anti-entropy, no read-repair\n\
             at 500ms c1: put a zero by ALL\nat 900ms partition n3 | n1 n2 c1\n\
             at 1s c1: put x precious\nat 2s wipe n1\nat 2100ms heal\n{commands}\
             at 3s disk n1 sync 1ms\nat 3s partition n2 | n1 n3\nat 3500ms restart n1\n\
             every 250ms from 4s until 7s c1: get x\n\
             expect quorum-intersection\nexpect no-lost-writes\nexpect fresh\n"
        )
    };
    let puts = "at 2501ms c2: put y one by ONE\nat 2502ms c3: put z one by ONE\n\
                at 2503ms c4: put u one by ONE\n";
    // Tear either the first write after the restart or the last write of the rebuild.
    let tear_first_write = format!(
        "at 2s disk n1 sync 300ms\nat 2500ms restart n1\n{puts}at 2599ms tear n1\nat 2600ms crash n1\n"
    );
    let tear_last_write = format!(
        "link n3 -> n1 latency 40ms\nlink n2 -> n1 latency 20ms\nat 2500ms restart n1\n{puts}\
         at 2520ms disk n1 sync 300ms\nat 2569ms tear n1\nat 2570ms crash n1\n"
    );
    for commands in [tear_first_write, tear_last_write] {
        // The seed decides which writes survive the crash.
        for seed in 1..=20 {
            let scenario = scenario(&commands).replace("seed 1\n", &format!("seed {seed}\n"));
            assert_eq!(violations(&scenario), [""; 0], "{scenario}");
        }
    }
}

#[test]
fn empty_node_is_not_treated_as_wiped() {
    let scenario = "seed 1\nend 12s\nnetwork latency 1ms\nquorum 3 nodes, 3 replicas\n\
                at 100ms crash n1 n2\nat 200ms restart n1\nat 1s c1: put x one\n\
                every 1s from 2s until 10s c2: get x\nexpect failed = 0\nexpect quorum-intersection\n";
    assert_eq!(violations(scenario), [""; 0]);
}

#[test]
fn hint_for_write_at_level_any_never_expires() {
    let mut scenario = String::from(
        "seed 1\nend 12s\nnetwork latency 1ms\nquorum 6 nodes, 3 replicas, hints keep 1s\n",
    );
    for key in ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"] {
        scenario += &format!("at 1s c1: put {key} one by ANY\nat 8s c1: get {key} by ALL\n");
    }
    scenario += "at 900ms crash n1 n2 n3 n4 n5\nat 4s restart n1 n2 n3 n4 n5\nexpect no-lost-writes\nexpect fresh\n";
    assert_eq!(violations(&scenario), [""; 0]);
}

/// The partitioned n6 stores the puts as hints, and its slow clock keeps them beyond the grace
/// period of the later deletes. Delivering the hints must not bring the values back.
#[test]
fn write_at_level_any_via_non_replica_does_not_resurrect() {
    let mut scenario = String::from(
        "seed 1\nend 12s\nnetwork latency 1ms\nclock n6 drift -50%\n\
         quorum 6 nodes, 3 replicas, lww, tombstones keep 2s, hints keep 1990ms, timeout 100ms\n\
         at 500ms partition n6 c1 | n1 n2 n3 n4 n5 c2\nat 4600ms heal\n",
    );
    for key in ["a", "b", "c", "d", "e", "f", "g", "h"] {
        scenario += &format!("at 600ms c1: put {key} old by ANY\nat 1200ms c2: delete {key}\n");
        scenario += &format!("at 8s c2: get {key}\n");
    }
    scenario += "expect no-resurrection\nexpect tombstones-purged > 0\nexpect fresh\n";
    assert_eq!(violations(&scenario), [""; 0]);
}

/// A tombstone is purged only once all its replicas confirm it. The crashed n5 confirms none, which
/// must not hold up the keys that it does not replicate.
#[test]
fn unconfirmed_tombstones_do_not_block_gc() {
    let scenario = "seed 1\nend 100s\nnetwork latency 1ms\n\
                quorum 5 nodes, 3 replicas, no hints, tombstones keep 4s\n\
                load 300 keys \"k{n}\", values 10B\n\
                traffic d: 500/s, 100% delete, keys uniform of 300, 4 clients\n\
                at 4s stop-traffic d\nat 5s crash n5\nexpect tombstones-purged > 300\n";
    assert_eq!(violations(scenario), [""; 0]);
}

#[test]
fn repair_command_syncs_stale_node() {
    let scenario = |commands: &str| {
        format!(
            "seed 5\nquorum 3 nodes, 3 replicas, write 2, read 1, no hints, no read-repair, no anti-entropy\n\
             at 100ms crash n3\nat 200ms c1: put x 1\nat 900ms restart n3\n{commands}\nend 3s\n\
             expect converged"
        )
    };
    let holds = |commands: &str| {
        let mut session = Session::open(LABS, &scenario(commands));
        let only_warnings = session.diagnostics().iter().all(|diagnostic| diagnostic.is_warning);
        assert!(only_warnings, "{:?}", session.diagnostics());
        while !session.compute(10_000) {}
        session.verdicts().iter().all(|verdict| verdict.holds == Some(true))
    };
    assert!(!holds(""), "the replica should stay stale without a repair");
    assert!(holds("at 1s repair n3"));
    // A client read alone does not repair the replica.
    assert!(!holds("at 1s c1: get x"));
}
