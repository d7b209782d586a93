//! On expensive scenarios, each `compute` call does bounded work (counted, not timed), and
//! incremental execution matches eager execution.
//!
//! A session holds two simulation instances: the *frontier* is the furthest simulated state, and
//! the *view* (`playback_run`) is the state at the displayed time. A long seek proceeds in *slices*
//! of bounded work. *Startup* builds the clusters and loads their keys before the first event.
//! A `place` statement declares a placement analysis, which only assigns keys to nodes.

use shardlab::LABS;
use shardlab::session::*;

const EXPENSIVE_SCENARIOS: [&str; 9] = [
    // Scores every node-key pair, initially and after each weight change.
    "place a: rendezvous, 400 nodes\nload 30000 keys \"user:{n}\"\nat 1s weight n1 2\nat 2s weight n2 3\n",
    // Repeatedly rebuilds a large lookup table.
    "end 2s\nplace a: maglev, 300 nodes, 300007 slots\nload 10 keys \"user:{n}\"\nevery 10ms from 1s until 1200ms weight n1 2\n",
    // Extremely skewed weights.
    "place a: maglev, 300 nodes, 100003 slots\nload 10 keys \"user:{n}\"\nat 1s weight n1 1000\n",
    // Bounded loads: a node takes at most 1% over the mean, so keys overflow past many full nodes.
    "place a: bounded, 200 nodes, 20 vnodes, 1% over\nload 60000 keys \"user:{n}\"\nat 1s leave n3\nat 2s join n900\n",
    // Many ring points.
    "place a: ring, 1000 nodes, 400 vnodes\nload 10 keys \"user:{n}\"\nat 1s leave n3\n",
    // Many probes per key.
    "place a: multiprobe, 50 nodes, 1000 probes\nload 5000 keys \"user:{n}\"\nat 1s join n99\n",
    // Many replicas to preload.
    "end 1600ms\nring 8 nodes, 64 vnodes, 4 replicas\nload 60000 keys \"user:{n}\", values 10B\nat 1s crash n1\n",
    "end 1600ms\nrendezvous 60 nodes, 3 copies\nload 30000 keys \"user:{n}\"\nload these a b c\n",
    // One statement that affects several analyses and nodes.
    "place a: rendezvous, 200 nodes\nplace b: multiprobe, 200 nodes, 100 probes\nload 20000 keys \"user:{n}\"\nat 1s leave n1 n2 n3 n4\n",
];

/// Work units charged for one event.
const WORK_PER_EVENT: u64 = 64;
/// The work budget of one seek slice, plus the amount by which a slice may overrun it.
const MAX_WORK_PER_SLICE: u64 = 4_000_000 + 500_000;
/// The limit for `compute(400)`: 400 events, plus one slice each for the frontier and the view.
const MAX_WORK_PER_CALL: u64 = 400 * WORK_PER_EVENT + 2 * MAX_WORK_PER_SLICE;

fn work_done(session: &Session) -> u64 {
    session.timeline().frontier().work()
        + session.startup_progress().map_or(0, |progress| progress.done)
}

#[test]
fn compute_does_bounded_work_per_call() {
    for text in EXPENSIVE_SCENARIOS {
        let mut incremental = Session::open_incremental(LABS, text);
        assert!(incremental.diagnostics().is_empty(), "{text}{:?}", incremental.diagnostics());
        assert!(incremental.startup_progress().is_some(), "startup should be incremental: {text}");
        assert_eq!(work_done(&incremental), 0);
        // The UI may query the session at any time. These arbitrary queries must not panic.
        let _ = (
            incremental.snapshot(),
            incremental.lanes(),
            incremental.verdicts(),
            incremental.metrics(),
        );
        let _ = incremental.locate_key("x");
        incremental.step_event();
        incremental.step_back();
        incremental.seek(Time(1_500_000));
        let (mut calls, mut max_work) = (0, 0);
        loop {
            let (work_before, view_work_before) =
                (work_done(&incremental), incremental.playback_run().work());
            let done = incremental.compute(400);
            max_work = max_work.max(work_done(&incremental).saturating_sub(work_before));
            // The view may jump to a checkpoint and inherit its work counter. Only the replay from
            // there is new work, and it is bounded too.
            let checkpoint_work =
                incremental.timeline().checkpoint_at(incremental.playback_run().now()).work();
            assert!(
                incremental
                    .playback_run()
                    .work()
                    .saturating_sub(view_work_before.max(checkpoint_work))
                    <= MAX_WORK_PER_CALL,
                "{text}"
            );
            calls += 1;
            assert!(calls < 1_000_000, "{text}");
            if done {
                break;
            }
        }
        assert!(max_work <= MAX_WORK_PER_CALL, "{max_work} work units in one call: {text}");
        assert!(calls > 20, "{calls} calls: {text}");
        assert_eq!(incremental.now(), Time(1_500_000));
        let mut eager = Session::open(LABS, text);
        while !eager.compute(1_000_000) {}
        assert_eq!(incremental.trace_hash(), eager.trace_hash(), "{text}");
        eager.seek(Time(1_500_000));
        assert_eq!(
            incremental.playback_run().world.trace_hash(),
            eager.playback_run().world.trace_hash(),
            "{text}"
        );
        let metric_values = |session: &Session| -> Vec<_> {
            session.metrics().into_iter().map(|metric| (metric.name, metric.value)).collect()
        };
        assert_eq!(metric_values(&incremental), metric_values(&eager), "{text}");
    }
}

#[test]
fn keys_of_a_large_file_are_preloaded_incrementally() {
    let mut session = Session::open_incremental(LABS, "ring 3 nodes\nload file \"k\"\n");
    session.add_file("k", "user:123456\n".repeat(200_000).as_bytes());
    assert!(session.startup_progress().is_some());
}

#[test]
fn edit_during_computation_matches_fresh_run() {
    let mut session = Session::open_incremental(LABS, EXPENSIVE_SCENARIOS[0]);
    for _ in 0..30 {
        session.compute(400);
    }
    let (rendezvous, smaller) =
        (EXPENSIVE_SCENARIOS[0], "place a: jump, 4 nodes\nload 10 keys \"user:{n}\"\n");
    session.edit(smaller);
    assert!(session.startup_progress().is_none());
    while !session.compute(400) {}
    assert_eq!(session.trace_hash(), final_hash(smaller));
    session.edit(rendezvous);
    while session.startup_progress().is_some() {
        session.compute(400);
    }
    // Edit a later statement while a topology change is being computed.
    session.seek(Time(1_000_000));
    session.compute(400);
    session.edit(&rendezvous.replace("at 2s weight n2 3", "at 3s weight n4 3"));
    while !session.compute(400) {}
    assert_eq!(session.trace_hash(), final_hash(session.text()));
}

fn final_hash(text: &str) -> u64 {
    let mut session = Session::open(LABS, text);
    while !session.compute(1_000_000) {}
    session.trace_hash()
}
