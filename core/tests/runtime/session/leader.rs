//! The name `leader` resolves to the leader at the time a statement runs.

use super::run_to_end;

/// Crash and restart events, in order. The initial starts at time zero are left out.
fn faults(text: &str) -> Vec<String> {
    let session = run_to_end(text);
    assert!(session.diagnostics().is_empty(), "{text}: {:?}", session.diagnostics());
    let events = session.events(/* from_seq */ 0, /* limit */ u32::MAX).into_iter();
    let faults =
        events.filter(|event| matches!(event.kind, "crashed" | "started") && event.at.0 > 0);
    faults.map(|event| format!("{} {}", event.node_name, event.kind)).collect()
}

#[test]
fn restart_leader_targets_last_crashed_leader() {
    for seed in 1..6 {
        let events = faults(&format!(
            "seed {seed}\nraft 5 nodes\nat 2s crash leader\nat 4s crash leader\nat 6s restart leader\nend 7s\n"
        ));
        let [first, second, last] = &events[..] else { panic!("{events:?}") };
        let node = |event: &String| event.split(' ').next().map(String::from);
        assert!(first.ends_with("crashed") && second.ends_with("crashed"), "{events:?}");
        assert_ne!(node(first), node(second), "a new leader should have been elected");
        assert_eq!(node(second), node(last), "{events:?}");
    }
}

#[test]
fn leader_alias_is_per_cluster() {
    let text = "seed 3\nraft a: 3 nodes\nraft b: 3 nodes\nat 2s crash b.leader\nend 3s\n";
    let events = faults(text);
    assert!(events.len() == 1 && events[0].starts_with("b.n"), "{events:?}");
}

#[test]
fn targeting_leader_causes_more_elections_and_keeps_invariants() {
    let (mut baseline_elections, mut targeted_elections) = (0, 0);
    for seed in 1..21 {
        let text = |target_option: &str| {
            format!(
                "seed {seed}\nraft 5 nodes\ntraffic c: 40/s, keys uniform of 5, 4 clients\n\
                 nemesis crash pause partition one-way{target_option}, every 500ms..1s, lasting 300ms..1s, until 12s\n\
                 end 14s\nexpect linearizable\nexpect durable\nexpect agreement\n"
            )
        };
        let count_elections = |target_option: &str| {
            let session = run_to_end(&text(target_option));
            assert!(
                session.verdicts().iter().all(|verdict| verdict.holds == Some(true)),
                "{}",
                text(target_option)
            );
            let metrics = session.final_metrics();
            // Metric values are in millionths.
            metrics
                .iter()
                .find(|metric| metric.name == "elections")
                .map_or(0, |metric| metric.value / 1_000_000)
        };
        baseline_elections += count_elections("");
        targeted_elections += count_elections(", target leader");
    }
    assert!(
        targeted_elections > baseline_elections * 5 / 4,
        "{targeted_elections} elections when targeting the leader, {baseline_elections} otherwise"
    );
}

#[test]
fn client_finds_fully_replaced_group() {
    for change in ["members n4 n5 n6", "leave n1 n2 n3"] {
        let session = run_to_end(&format!(
            "seed 1\nraft 3 nodes\nat 1s c1: put x 1\nat 2s join n4 n5 n6\nat 3s {change}\n\
             at 6s c1: get x\nend 8s\nexpect failed = 0\nexpect linearizable\n"
        ));
        assert!(
            session.verdicts().iter().all(|verdict| verdict.holds == Some(true)),
            "{:?}",
            session.verdicts()
        );
    }
}

#[test]
fn log_lost_on_all_nodes_violates_leader_completeness() {
    // With `disk lie`, writes become durable only this long after they are acknowledged.
    for durability_lag in ["1s", "2s"] {
        let session = run_to_end(&format!(
            "raft 3 nodes\ndisk lie {durability_lag}\nat 1s c1: put x 1\nat 1200ms crash n1 n2 n3\n\
             at 2s restart n1 n2 n3\nat 3s c2: get x\nend 4s\nexpect leader-completeness\n"
        ));
        assert_eq!(
            session.verdicts()[0].holds,
            Some(false),
            "{durability_lag}: {:?}",
            session.verdicts()
        );
    }
}

#[test]
fn restart_leader_is_unaffected_by_a_fault_in_another_cluster() {
    let events = faults(
        "raft a: 3 nodes\nraft b: 3 nodes\nat 1s crash a.leader\nat 2s crash b.leader\n\
         at 3s restart a.leader\nend 4s\n",
    );
    assert_eq!(events[2..], [events[0].replace("crashed", "started")]);
}

#[test]
fn restart_leader_alone_restarts_the_current_leader() {
    assert_eq!(faults("raft 3 nodes\nat 2s restart leader\nend 3s\n").len(), 2);
}
