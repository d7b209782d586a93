//! Runs without an end: the live edge, the trace cache and the memory budget.
//!
//! Each test drives a session as the page does, and compares it with a fresh run of the same text
//! that keeps its whole trace. Costs are counted in simulated events, never timed.

use std::cell::Cell;

use shardlab::LABS;
use shardlab::base::Rng;
use shardlab::session::timeline::MIN_CHECKPOINTS;
use shardlab::session::{Duration, Limits, MemoryBudget, Session, Time};

const SCENARIO: &str = "raft 3 nodes\nload 20 keys\ntraffic c: 300/s, 4 clients\nend never\n\
    expect always failed = 0\nexpect linearizable\n";
const SMALL_CACHE: Limits = Limits { trace_chunks: 2, ..Limits::INTERACTIVE };
const EVENTS_PER_SLICE: u32 = 1_000;

fn seconds(count: u64) -> Time {
    Time::ZERO + Duration::seconds(count)
}

fn settle(session: &mut Session) {
    while !session.compute(EVENTS_PER_SLICE) {}
}

fn open_at(time: Time, limits: Limits) -> Session {
    let mut session = Session::open_incremental(LABS, SCENARIO).with_limits(limits);
    assert_eq!(session.diagnostics(), []);
    session.seek(time);
    settle(&mut session);
    session
}

/// A new session for the same text, with the same frontier and playhead.
fn fresh_copy(session: &Session) -> Session {
    let limits = Limits { trace_chunks: usize::MAX, ..Limits::INTERACTIVE };
    let mut fresh = Session::open(LABS, session.text()).with_limits(limits);
    fresh.seek(session.frontier_time());
    fresh.seek(session.now());
    fresh
}

fn assert_matches_fresh_run(session: &Session) {
    let (fresh, text) = (fresh_copy(session), session.text());
    assert_eq!(session.trace_hash(), fresh.trace_hash(), "{text}");
    assert_eq!(session.snapshot(), fresh.snapshot(), "{text}");
    assert_eq!(session.metrics(), fresh.metrics(), "{text}");
    assert_eq!(session.lanes(), fresh.lanes(), "{text}");
    assert_eq!(session.verdicts(), fresh.verdicts(), "{text}");
}

#[test]
fn playing_and_acting_at_the_live_edge_simulates_each_event_once() {
    let mut session = open_at(Time::ZERO, Limits::INTERACTIVE);
    for actions in [["crash n1", "pause n2"], ["restart n1", "resume n2"]] {
        for _ in 0..200 {
            session.advance(Duration::micros(16_667));
            settle(&mut session);
        }
        // The second action meets an instant at which a statement has already run.
        for action in actions {
            let events_before = session.event_count();
            session.insert_statement(action);
            assert!(session.event_count() > events_before && session.is_at_live_edge(), "{action}");
        }
    }
    assert_eq!(session.simulated_event_count(), u64::from(session.event_count()));
    assert_matches_fresh_run(&session);
}

#[test]
fn extending_a_finite_run_resumes_from_its_last_checkpoint() {
    let mut session = Session::open(LABS, &SCENARIO.replace("never", "20s"));
    session.seek(seconds(20));
    let simulated_before = session.simulated_event_count();
    session.insert_statement("crash n1");
    assert_eq!(session.end(), seconds(25));
    let replayed = session.simulated_event_count() - simulated_before;
    let first_checkpoint_gap = session.timeline().checkpoints()[1].progress();
    assert!(replayed <= first_checkpoint_gap, "{replayed} events");
    assert!(session.simulated_event_count() > u64::from(session.event_count()), "it restarted");
    assert_matches_fresh_run(&session);
}

#[test]
fn evicted_events_are_loaded_on_request() {
    let mut session = open_at(seconds(20), SMALL_CACHE);
    assert!(session.timeline().cached_event_count() < session.event_count() as usize / 2);
    let seq = session.event_count() / 3;
    assert_eq!((session.event(seq), session.is_loading_trace()), (None, true));
    let revision = session.revision();
    settle(&mut session);
    assert!(session.revision() > revision && session.is_at_live_edge());
    assert_eq!(session.event(seq), fresh_copy(&session).event(seq));
    // A future event is not worth waiting for.
    assert_eq!((session.event(u32::MAX), session.is_loading_trace()), (None, false));
}

#[test]
fn batch_reads_replay_the_evicted_trace_once() {
    let mut session = Session::open(LABS, SCENARIO).with_limits(SMALL_CACHE);
    session.seek(seconds(12));
    let count = session.event_count();
    assert!(session.events(0, count) == fresh_copy(&session).events(0, count));
    let replayed = session.simulated_event_count() - u64::from(count);
    assert!((1..u64::from(count)).contains(&replayed), "{replayed} of {count} events");
}

#[test]
fn a_distant_seek_moves_the_picture_and_can_be_cancelled() {
    let mut session = open_at(Time::ZERO, Limits::INTERACTIVE);
    session.seek(seconds(1_200));
    let first_position = session.now();
    assert!(!session.compute(EVENTS_PER_SLICE));
    assert!(session.now() > first_position);
    assert!(session.seek_progress().is_some_and(|progress| progress.done > 0));
    assert!(session.cancel() && session.compute(EVENTS_PER_SLICE));
    assert!(session.now() < seconds(10));
}

#[test]
fn random_seeks_edits_and_undos_match_fresh_runs() {
    let mut rng = Rng::derive(/* seed */ 66, /* stream */ 0);
    let mut session = open_at(seconds(15), SMALL_CACHE);
    for _ in 0..8 {
        session.seek(Time(rng.below(15_000_000)));
        settle(&mut session);
        match rng.below(4) {
            0 => session.undo(),
            1 => session.insert_statement("crash n1"),
            2 => session.insert_statement("restart n1"),
            _ => session.step_back(),
        }
        session.advance(Duration::millis(rng.below(2_000)));
        settle(&mut session);
        assert_matches_fresh_run(&session);
        let seq = rng.below(session.event_count().into()) as u32;
        // The first read only requests an evicted event.
        let _ = session.event(seq);
        settle(&mut session);
        assert_eq!(session.event(seq), fresh_copy(&session).event(seq));
    }
}

thread_local! {
    static BYTES_IN_USE: Cell<usize> = const { Cell::new(0) };
}

fn limited_memory() -> Limits {
    let budget = MemoryBudget {
        bytes_in_use: || BYTES_IN_USE.get(),
        checkpoint_bytes: 100_000_000,
        total_bytes: 500_000_000,
    };
    Limits { memory: Some(budget), ..Limits::INTERACTIVE }
}

#[test]
fn a_paused_run_goes_on_without_an_edit_once_memory_is_freed() {
    let mut session = open_at(seconds(1), limited_memory());
    for (bytes, is_paused) in [(501_000_000, true), (501_000_000, true), (0, false)] {
        BYTES_IN_USE.set(bytes);
        session.seek(seconds(5));
        settle(&mut session);
        assert_eq!(session.memory_pause().is_some(), is_paused);
        assert_eq!(session.now() < seconds(5), is_paused);
    }
    assert_matches_fresh_run(&session);
}

#[test]
fn a_short_rewind_replays_few_events_although_checkpoints_exceed_their_budget() {
    // Each reading finds more memory in use, whatever has been evicted.
    let bytes_in_use = || BYTES_IN_USE.replace(BYTES_IN_USE.get() + 2_000);
    let budget = MemoryBudget { bytes_in_use, checkpoint_bytes: 1_000, total_bytes: usize::MAX };
    let text = "sql 4 shards, 3 replicas\nworkload tpcc, 4 warehouses, 100/s, 32 clients\n\
                at 6s crash n1\nat 7s restart n1\nend never\n";
    let limits = Limits { memory: Some(budget), ..Limits::INTERACTIVE };
    let mut session = Session::open_incremental(shardlab::LABS, text).with_limits(limits);
    session.seek(seconds(14));
    settle(&mut session);
    assert!(session.event_count() > 200_000 && session.timeline().checkpoints().len() < 16);
    for second in 4..14 {
        let mut rewound = session.clone();
        rewound.seek(seconds(second));
        settle(&mut rewound);
        let replayed = rewound.simulated_event_count() - session.simulated_event_count();
        assert!(replayed <= 90_000, "a rewind to {second} s replays {replayed} events");
    }
}

#[test]
fn a_run_pauses_at_its_memory_budget_and_can_still_be_rewound_and_edited() {
    let mut session = open_at(seconds(30), limited_memory());
    assert!(session.timeline().checkpoints().len() > MIN_CHECKPOINTS);
    let events_before = session.event_count();
    BYTES_IN_USE.set(501_000_000);
    session.seek(seconds(60));
    settle(&mut session);
    let pause = session.memory_pause().expect("the run should pause");
    assert!(session.event_count() - events_before < 64, "the excess was noticed late");
    assert!(pause.at < seconds(32) && pause.message().contains("its budget is 500 MB"));
    assert_eq!((session.now(), session.text(), session.truncation()), (pause.at, SCENARIO, None));
    assert_eq!(session.timeline().checkpoints().len(), MIN_CHECKPOINTS);

    session.seek(seconds(5));
    settle(&mut session);
    BYTES_IN_USE.set(0);
    session.insert_statement("crash n1");
    session.seek(seconds(8));
    settle(&mut session);
    assert_eq!((session.now(), session.memory_pause()), (seconds(8), None));
    assert_matches_fresh_run(&session);
}

#[test]
fn a_rewind_over_the_budget_gives_up_the_frontier_and_computes_the_same_future() {
    let mut session = open_at(seconds(10), limited_memory());
    let hash = session.trace_hash();
    BYTES_IN_USE.set(501_000_000);
    session.seek(seconds(3));
    settle(&mut session);
    assert_eq!((session.now(), session.frontier_time()), (seconds(3), seconds(3)));
    assert!(session.timeline().checkpoints().iter().all(|run| run.now() <= seconds(3)));
    assert_matches_fresh_run(&session);

    session.seek(seconds(10));
    settle(&mut session);
    assert!(session.memory_pause().is_some_and(|pause| pause.at < seconds(4)));
    BYTES_IN_USE.set(0);
    session.seek(seconds(10));
    settle(&mut session);
    assert_eq!((session.trace_hash(), session.text()), (hash, SCENARIO));
}

#[test]
fn a_statement_beyond_the_longest_run_warns_and_does_not_prolong_it() {
    for end in ["", "end never"] {
        let session = Session::open(LABS, &format!("raft 3 nodes\nat 100000s crash n1\n{end}"));
        assert_eq!(session.scenario().finite_end(), seconds(24 * 3_600));
        let diagnostics = format!("{:?}", session.diagnostics());
        assert!(diagnostics.contains("this statement will not execute"), "{diagnostics}");
    }
}

#[test]
fn a_loader_over_the_budget_gives_up_until_the_next_seek() {
    let mut session = open_at(seconds(20), Limits { trace_chunks: 2, ..limited_memory() });
    let (seq, simulated_before) = (session.event_count() / 3, session.simulated_event_count());
    BYTES_IN_USE.set(501_000_000);
    assert_eq!((session.event(seq), session.is_loading_trace()), (None, true));
    settle(&mut session);
    assert!(session.simulated_event_count() - simulated_before < 64);
    // Dropping the loader frees its memory, which must not start the same replay again.
    BYTES_IN_USE.set(0);
    assert_eq!((session.event(seq), session.is_loading_trace()), (None, false));
    assert!(session.is_trace_refused());

    session.seek(seconds(20));
    assert!(!session.is_trace_refused());
    assert_eq!((session.event(seq), session.is_loading_trace()), (None, true));
    settle(&mut session);
    assert_eq!(session.event(seq), fresh_copy(&session).event(seq));
}
