//! Linearizability checking of the client histories of a session (one simulation run).
//!
//! `Session::history` takes a cluster index, an optional key, and whether to keep only the
//! counterexample. It returns one timeline *bar* per operation; `?` marks an unknown outcome.
//! An incremental session spreads the check over several `compute` calls after the run has ended.
//! The argument of `compute` is a work limit in events. `is_complete` refers to the run alone.
//!
//! A *verdict* is the result of an `expect` line, and its `evidence` lists trace events. Keys that
//! a batch writes together are checked as one group: `selection_key_count` is the size of the selected
//! group, and `key_count` counts all keys of the history.

use shardlab::LABS;
use shardlab::session::{Limits, Session, Time};

const COUNTEREXAMPLE_ONLY: bool = true;
const ALL_OPERATIONS: bool = false;

const STALE_READ: &str =
    "seed 7\nring 3 nodes, 3 replicas\nbug no-lease\nat 1s c1: put \"x\" 1\nat 1.5s c2: get \"x\"
at 2s partition n1 c2 | others\nat 4.5s c1: put \"x\" 2\nat 5.5s c2: get \"x\"\nend 9s\n";

fn run_to_end(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert!(session.diagnostics().is_empty(), "{:?}", session.diagnostics());
    while !session.compute(10_000) {}
    session
}

#[test]
fn stale_read_is_reported_with_evidence() {
    let session =
        run_to_end(&[STALE_READ, "expect not linearizable\nexpect linearizable"].concat());
    let verdicts = session.verdicts();
    assert_eq!((verdicts[0].holds, verdicts[1].holds), (Some(true), Some(false)));
    let reason = &verdicts[0].reason;
    assert!(reason.starts_with("c2 read x = 1 at 5.75"), "{reason}");
    assert!(reason.contains("after c1's write of 2 had been acknowledged at 4.5"), "{reason}");
    let events: Vec<_> =
        verdicts[0].evidence.iter().filter_map(|seq| session.event(*seq)).collect();
    assert_eq!((events.len(), events[0].node_name.as_str()), (6, "c2"));
    assert_eq!(verdicts[0].at, Some(events[0].at));
}

/// c1's second batch commits, but a one-way partition loses the reply. c2 then sees its write of
/// `x`, while c3 reads the old `y` from the isolated n3.
const PARTIAL_BATCH: &str = "seed 3\nnetwork latency 1ms\nraft 3 nodes\nat 100ms campaign n1
at 500ms c1: put x 0 and put y 0\nat 700ms c2: get x\nat 800ms c3: get y\nat 900ms c2: get z
at 1s partition n3 c3 | n1 n2\nat 1400ms partition n1 n2 n3 -> c1\nat 1500ms c1: put x 1 and put y 1
at 3s c2: get x\nat 4s c3: get y by local\nend 8s\n";

#[test]
fn partially_visible_batch_is_reported() {
    let session = run_to_end(&[PARTIAL_BATCH, "expect not linearizable\n"].concat());
    let verdict = &session.verdicts()[0];
    assert_eq!(verdict.holds, Some(true), "{verdict:?}");
    let reason = &verdict.reason;
    assert!(reason.starts_with("c3's get y = 0 completed at 4.5"), "{reason}");
    assert!(reason.contains("after c2's get x = 1 had completed at 3.0"), "{reason}");
    assert!(reason.contains("c1's put x 1 and put y 1 ? must be atomic"), "{reason}");
    assert!(reason.contains("on x, y have no valid linearization"), "{reason}");
    let counterexample =
        session.history(0, None, COUNTEREXAMPLE_ONLY).expect("history should have been checked");
    assert_eq!(
        (
            counterexample.selection_label.as_str(),
            counterexample.selection_key_count,
            counterexample.key_count
        ),
        ("x, y", 2, 3)
    );
    let labels: Vec<&str> = counterexample.bars.iter().map(|bar| bar.label.as_str()).collect();
    assert!(
        labels.contains(&"get y = 0") && labels.contains(&"put x 1 and put y 1 ?"),
        "{labels:?}"
    );
    assert!(counterexample.bars.iter().all(|bar| bar.in_counterexample));
    // A bar's `state_after` gives the keys' values after its operation in the linearization.
    let states: Vec<&str> =
        counterexample.bars.iter().map(|bar| bar.state_after.as_str()).collect();
    assert!(states.contains(&"x = 1, y = 1"), "{states:?}");
    let unrelated_history = session
        .history(0, Some("z"), COUNTEREXAMPLE_ONLY)
        .expect("history should have been checked");
    assert_eq!((unrelated_history.selection_key_count, unrelated_history.bars.len()), (1, 1));
}

#[test]
fn only_clusters_with_clients_have_histories() {
    // Clusters that hold keys are numbered first: `p` (key placement only) is 0, `r` is 1 and `i`
    // (ID generators) is 2.
    let session = run_to_end(
        "seed 3\nids i: ulid, 2 nodes\nplace p: ring, 3 nodes\nraft r: 3 nodes\nend 3s\n\
         at 1s r.c1: put x 1\nexpect linearizable(r)\n",
    );
    assert_eq!(session.verdicts()[0].holds, Some(true));
    assert_eq!(session.clusters_with_history(), [1]);
    let checked = session.checked_histories().expect("the run has ended");
    assert_eq!(checked.iter().map(|result| result.cluster).collect::<Vec<_>>(), [1]);
    assert!(session.history(1, None, ALL_OPERATIONS).is_some());
    assert!(
        session.history(0, None, ALL_OPERATIONS).is_none()
            && session.history(2, None, ALL_OPERATIONS).is_none()
    );
}

#[test]
fn incremental_check_matches_eager_check() {
    let text = "seed 5\nraft 3 nodes, reads local\nat 100ms campaign n1\nend 12s\n\
                traffic c: 2000/s, 50% get 50% put, keys uniform of 1, 80 clients\n\
                at 3s partition n3 | n1 n2\nat 6s heal\nexpect linearizable\n";
    let eager = run_to_end(text);
    let mut incremental = Session::open_incremental(LABS, text);
    let mut calls_after_run = 0;
    while !incremental.compute(10_000) {
        calls_after_run += u32::from(incremental.is_complete());
        assert!(
            !incremental.is_complete()
                || !incremental.is_history_check_complete()
                    && incremental.history(0, None, COUNTEREXAMPLE_ONLY).is_none()
        );
    }
    let checker_steps =
        incremental.checked_histories().map(|histories| histories[0].checker().search_cost());
    assert!(
        incremental.is_history_check_complete() && calls_after_run > 0,
        "{calls_after_run} {checker_steps:?}"
    );
    assert_eq!(incremental.verdicts(), eager.verdicts());
    // An edit that only adds a title must lead to the same verdicts.
    incremental.edit(&[text, "title Another\n"].concat());
    while !incremental.compute(10_000) {}
    assert_eq!(incremental.verdicts(), eager.verdicts());
}

#[test]
fn incremental_check_notices_scan_at_end_of_trace() {
    // The check loads some thousand operations per `compute` call. The only
    // scan, by client `d` of cluster `b`, comes just before the end.
    let text = "raft a: 3 nodes\nraft b: 3 nodes\nload 50 keys\nend 6s\ntraffic c: 1000/s\n\
                at 5900ms b.d: scan user:1 3\nexpect linearizable(a)\nexpect linearizable(b)\n";
    let (eager, mut incremental) = (run_to_end(text), Session::open_incremental(LABS, text));
    let mut calls_after_run = 0;
    while !incremental.compute(10_000) {
        calls_after_run += u32::from(incremental.is_complete());
    }
    assert!(calls_after_run > 1, "{calls_after_run}");
    assert_eq!(incremental.verdicts(), eager.verdicts());
    assert_eq!(incremental.clusters_with_history(), [0, 1]);
    assert!(
        incremental.verdicts()[1].reason.contains("Scans are checked"),
        "{:?}",
        incremental.verdicts()
    );
}

#[test]
fn verdict_waits_for_end_and_updates_after_edit() {
    let mut session = run_to_end(&[STALE_READ, "expect linearizable\n"].concat());
    assert_eq!(session.verdicts()[0].holds, Some(false));
    session.edit(
        &[&STALE_READ.replace("at 2s partition n1 c2 | others\n", ""), "expect linearizable\n"]
            .concat(),
    );
    while !session.compute(10_000) {}
    assert_eq!(session.verdicts()[0].holds, Some(true));
    let mut unfinished = Session::open(LABS, &[STALE_READ, "expect linearizable\n"].concat());
    unfinished.seek(Time(1_000_000));
    assert_eq!(unfinished.verdicts()[0].holds, None);
}

#[test]
fn preloaded_keys_are_initial_state() {
    // `load these x y` stores the listed keys before the run starts.
    let text = "ring 3 nodes\nload these x y\nat 1s c1: get \"x\"\nat 2s c1: put \"x\" 2
at 3s c2: get \"x\"\nat 3s c2: get \"z\"\nend 5s\nexpect linearizable\n";
    let session = run_to_end(text);
    let verdict = &session.verdicts()[0];
    assert_eq!(verdict.holds, Some(true), "{verdict:?}");
    assert!(verdict.measured == "4 operations, linearizable", "{verdict:?}");
}

#[test]
fn empty_history_satisfies_neither_linearizable_nor_its_negation() {
    let session =
        run_to_end("ring 3 nodes\nend 1s\nexpect linearizable\nexpect not linearizable\n");
    assert!(session.verdicts().iter().all(|verdict| verdict.holds == Some(false)));
}

fn open_endless(text: &str) -> Session {
    Session::open(LABS, &[text, "end never\n"].concat()).with_limits(Limits::INTERACTIVE)
}

#[test]
fn endless_run_reports_a_stale_read_that_no_operation_follows() {
    let text = [STALE_READ, "expect linearizable\n"].concat();
    let mut session = open_endless(&text.replace("end 9s\n", ""));
    session.seek(Time(4_000_000));
    let early = session.verdicts().remove(0);
    assert!(early.holds.is_none() && early.reason.contains("Checked 2 operations"), "{early:?}");
    session.seek(Time(7_000_000));
    let (live, whole) = (session.verdicts().remove(0), run_to_end(&text).verdicts().remove(0));
    assert!(live.reason.starts_with(&whole.reason), "{live:?}");
    assert_eq!((live.holds, live.at, live.evidence), (Some(false), whole.at, whole.evidence));
}

/// The traffic retires both writes of `x` long before the isolated n3 returns the first value.
const LATE_STALE_READ: &str = "seed 3\nnetwork latency 1ms\nraft 3 nodes\nat 100ms campaign n1
traffic t: 200/s, 50% get 50% put, keys uniform of 2, 8 clients
at 500ms c1: put x 1\nat 800ms c3: get x\nat 1s partition n3 c3 | n1 n2\nat 2s c1: put x 2
at 15s c3: get x by local\nexpect linearizable\n";

#[test]
fn violation_after_many_windows_has_a_proof() {
    let mut session = open_endless(LATE_STALE_READ);
    session.seek(Time(14_000_000));
    let view = session.history(0, None, ALL_OPERATIONS).expect("windows have been checked");
    assert!(view.holds == Some(true) && view.operation_count < 1_000, "{}", view.reason);
    session.seek(Time(18_000_000));
    let verdict = session.verdicts().remove(0);
    assert_eq!(verdict.holds, Some(false), "{verdict:?}");
    assert!(
        verdict.reason.contains("after c1's write of 2 had been acknowledged at 2"),
        "{verdict:?}"
    );
    let view = session.history(0, None, COUNTEREXAMPLE_ONLY).expect("there is a violation");
    let labels: Vec<&str> = view.bars.iter().map(|bar| bar.label.as_str()).collect();
    assert_eq!(labels, ["put 2", "get 1"]);
}

#[test]
fn long_run_under_faults_passes_and_states_its_coverage() {
    let session = run_to_end(
        "raft 3 nodes\ntraffic c: 20/s, 50% get 50% put, keys uniform of 3, 4 clients\n\
         at 20s crash n1 n2\nat 40s restart n1 n2\nend 130s\nexpect linearizable\n",
    );
    let verdict = session.verdicts().remove(0);
    assert!(verdict.holds == Some(true) && verdict.reason.ends_with("windows."), "{verdict:?}");
}

#[test]
fn batch_run_records_its_history_only_on_request() {
    let mut session = run_to_end(STALE_READ);
    assert!(session.clusters_with_history().is_empty());
    session.request_history_check();
    session.run_to_end();
    assert_eq!(session.history(0, None, ALL_OPERATIONS).and_then(|view| view.holds), Some(false));
}

#[test]
fn appends_that_take_effect_after_a_long_pause_are_decided() {
    let session = run_to_end(
        "raft 3 nodes\nend 130s\n\
         traffic c: 30/s, 50% get 50% append, keys uniform of 3, 8 clients\n\
         at 2s transfer leader to n1\nat 10s pause n1 n2 n3\nat 90s resume n1 n2 n3\n\
         expect linearizable\n",
    );
    let verdict = session.verdicts().remove(0);
    assert!(verdict.holds == Some(true) && verdict.reason.contains("windows"), "{verdict:?}");
}
