//! Scans and YCSB workloads on every store that accepts `traffic`.
//!
//! In scenario text, `traffic` generates client requests and `nemesis` injects random faults.
//! `expect fresh` requires that no read misses a write acknowledged before the read began.
//! `scan k 40` reads up to 40 keys, starting at `k`.

use shardlab::LABS;
use shardlab::base::Rng;
use shardlab::client::{self, OpKind, Outcome};
use shardlab::lab::TraceEvent;
use shardlab::session::Session;
use shardlab::sim::SimEventKind;
use std::collections::BTreeSet;

/// Each store with its read guarantee and the faults to inject.
///
/// `lww` is last write wins, `reads` selects Raft's read mode and `moves` the shard migration
/// strategy. Regions are key ranges, which split at the request rate `split-load`. Among the
/// faults, `lose` drops messages, and `join` and `leave` change membership, which makes data
/// migrate.
const STORES: [(&str, &str, &str); 8] = [
    ("ring 4 nodes, 2 replicas", "fresh", "duplicate reorder join leave"),
    ("range 4 nodes, 2 replicas", "fresh", "duplicate reorder join leave"),
    ("quorum 5 nodes, 3 replicas, lww", "fresh", FAULTS),
    ("raft 3 nodes, reads log", "linearizable", FAULTS),
    ("raft 3 nodes, reads index", "linearizable", FAULTS),
    (
        "shards 4 machines, 3 groups, 8 shards, moves on-demand",
        "linearizable",
        FAULTS_WITH_MIGRATION,
    ),
    (
        "shards 4 machines, 3 groups, 8 shards, moves catch-up",
        "linearizable",
        FAULTS_WITH_MIGRATION,
    ),
    (
        "shards 4 machines, 3 groups, 5 regions, split-load 10/s",
        "linearizable",
        FAULTS_WITH_MIGRATION,
    ),
];
const FAULTS: &str = "crash pause partition lose duplicate reorder";
const FAULTS_WITH_MIGRATION: &str = "crash pause partition lose duplicate reorder join leave";

fn run(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert!(
        session.diagnostics().iter().all(|diagnostic| diagnostic.is_warning),
        "{text}\n{:?}",
        session.diagnostics()
    );
    let events_per_call = 1_000_000;
    // `compute` returns true once the run and its checks have finished.
    while !session.compute(events_per_call) {}
    session
}

fn client_events(session: &Session) -> impl Iterator<Item = &client::ClientEvent> {
    session.trace().since(/* first event */ 0).filter_map(|event| match &event.kind {
        SimEventKind::Traced(TraceEvent::Client(client_event)) => Some(client_event),
        _ => None,
    })
}

fn scan_results(session: &Session) -> Vec<Vec<String>> {
    let keys = |client_event: &client::ClientEvent| match client_event {
        client::ClientEvent::Completed { outcome: Outcome::Rows(rows), .. } => {
            Some(rows.items.iter().map(|item| item.key.text().to_owned()).collect())
        }
        _ => None,
    };
    client_events(session).filter_map(keys).collect()
}

fn assert_holds(session: &Session) {
    for verdict in session.verdicts() {
        assert_eq!(
            verdict.holds,
            Some(true),
            "{}\n{}: {}",
            session.text(),
            verdict.text,
            verdict.reason
        );
    }
}

#[test]
fn scans_match_sorted_set_model() {
    let mut rng = Rng::derive(/* seed */ 4, /* stream */ 4);
    let mut model: BTreeSet<String> = (0..40).map(|number| format!("k{number}")).collect();
    let (mut steps, mut expected) = (String::new(), Vec::<Vec<String>>::new());
    for step in 0..150 {
        let (key, count) = (format!("k{}", rng.below(60)), 1 + rng.below(20) as usize);
        steps += &format!("at {}ms c1: ", 2_000 + step * 200);
        match rng.below(5) {
            0 => {
                steps += &format!("put {key} 1\n");
                model.insert(key);
            }
            1 | 2 => {
                steps += &format!("delete {key}\n");
                model.remove(&key);
            }
            _ => {
                steps += &format!("scan {key} {count}\n");
                expected.push(model.range(key..).take(count).cloned().collect());
            }
        }
    }
    for (store, ..) in STORES {
        let header = "network latency 1ms\nload 40 keys \"k{n}\"\nend 33s\nexpect fresh\nexpect linearizable";
        let session = run(&format!("{store}\n{header}\n{steps}"));
        assert_eq!(scan_results(&session), expected, "{store}");
        assert_holds(&session);
    }
}

#[test]
fn every_store_runs_all_ycsb_workloads() {
    // Percentages of gets, puts and scans in workloads A to F. F reads before each write.
    let mixes = [[50, 50, 0], [95, 5, 0], [100, 0, 0], [95, 5, 0], [0, 5, 95], [67, 33, 0]];
    for (store, ..) in STORES {
        for (workload, mix) in ('a'..='f').zip(mixes) {
            let header = "network latency 1ms\nload 200 keys \"k{n}\"\nend 3s\nexpect failed = 0\nexpect fresh";
            let session =
                run(&format!("{store}\n{header}\nat 1s traffic 300/s, ycsb {workload}\n"));
            assert_holds(&session);
            let mut counts = [0_u32; 3];
            for client_event in client_events(&session) {
                let client::ClientEvent::Invoked(invocation) = client_event else { continue };
                counts[match invocation.kind {
                    OpKind::Get => 0,
                    OpKind::Scan(_) => 2,
                    _ => 1,
                }] += 1;
                // Workloads D and E only insert new keys; the others update the 200 loaded ones.
                let is_new =
                    invocation.key.text()[1..].parse::<u32>().is_ok_and(|number| number >= 200);
                assert!(
                    invocation.kind.is_read() || is_new == matches!(workload, 'd' | 'e'),
                    "{workload}: {invocation:?}"
                );
            }
            let total: u32 = counts.iter().sum();
            let is_within_tolerance =
                |(count, percent): (&u32, u32)| (count * 100 / total).abs_diff(percent) <= 5;
            assert!(
                total > 400 && counts.iter().zip(mix).all(is_within_tolerance),
                "{store}, {workload}: {counts:?}"
            );
        }
    }
}

#[test]
fn scans_keep_consistency_under_faults() {
    // A quick test run uses one of the three seeds, and a full run all of them.
    for seed in shardlab_test_scale::seeds(1, 1..=3) {
        for (store, invariant, faults) in STORES {
            let session = run(&format!(
                "seed {seed}\n{store}\nnetwork latency 1ms..3ms\nload 12 keys \"k{{n}}\"\nend 14s\n\
                 traffic c: 40/s, 50% scan 35% put 15% delete, keys uniform of 16, 4 clients\n\
                 nemesis {faults}, every 300ms..1500ms, lasting 200ms..1s, from 1s, until 8s\nexpect {invariant}\n"
            ));
            assert_holds(&session);
            assert!(scan_results(&session).len() > 80, "{}", session.text());
        }
    }
}

/// With `reads local`, the isolated n1 keeps answering scans although it misses the inserts.
#[test]
fn a_scan_that_misses_a_new_key_is_caught() {
    let session = run(
        "raft 3 nodes, reads local\nload 20 keys \"k{n}\"\nend 4s\nat 1s traffic 200/s, ycsb e\n\
         at 1s partition n1 | n2 n3\nexpect fresh\nexpect linearizable\n",
    );
    assert!(session.verdicts().iter().map(|verdict| verdict.holds).eq([Some(false); 2]));
}

#[test]
fn scan_fails_when_keys_are_unavailable() {
    for (store, crashed) in [("ring 4 nodes", "n2"), ("quorum 5 nodes, 3 replicas", "n2 n3")] {
        assert_holds(&run(&format!(
            "{store}\nload 40 keys \"k{{n}}\"\nend 20s\nat 1s crash {crashed}\nat 6s c1: scan k 40\nexpect failed = 1\n"
        )));
    }
}

/// The checker treats a scan as separate reads of its keys, and the verdict must say so.
#[test]
fn scan_verdict_disclaims_snapshot_semantics() {
    let session = run(
        "ring 3 nodes\nload 9 keys \"k{n}\"\nat 1s c1: scan k 9\nend 2s\nexpect linearizable\n",
    );
    assert_holds(&session);
    assert!(session.verdicts()[0].reason.ends_with("not as snapshots."));
}
