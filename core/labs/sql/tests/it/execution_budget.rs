//! An interactive run pauses before expensive SQL, and has the same trace when resumed.
//!
//! A `Session` is one simulation run. It *halts* before an event that exceeds its wall-clock
//! `ExecutionBudget`, until `lift_time_limit` is called. An event may take 3 s, or only 300 ms once
//! it has processed `ROW_THRESHOLD` rows. `Time` counts simulated microseconds. `ann` and `bob` are
//! SQL clients.

use std::cell::Cell;

use shardlab_base::budget::ROW_THRESHOLD;
use shardlab_base::{Duration, ExecutionBudget, Time};
use shardlab_runtime::session::Session;
use shardlab_testkit::{files, run_to_end};

use crate::LABS;

thread_local! {
    static ROWS_PROCESSED: Cell<u32> = const { Cell::new(0) };
}

/// A budget with a fake clock that advances one microsecond per row. The callback receives the
/// number of rows just processed and returns the time in milliseconds.
fn test_budget() -> &'static ExecutionBudget {
    Box::leak(Box::new(ExecutionBudget::new(|rows| {
        ROWS_PROCESSED.set(ROWS_PROCESSED.get() + rows);
        ROWS_PROCESSED.get() / 1_000
    })))
}

const BASE_SCENARIO: &str = "sql 2 shards\nend 3s\nexpect correct-results\n\
    at 100ms ann: run \"create table t as select i from generate_series(1, 2200) i\"\n";
const EXPENSIVE_QUERY: &str = "select count(*) from generate_series(1, 2500000)";
const EVENTS_PER_STEP: u32 = 100;

/// Simulates until done or halted. Returns the most rows processed by one `compute` call.
fn compute_and_get_peak_rows(session: &mut Session) -> u32 {
    let mut max_rows = 0;
    for _ in 0..100_000 {
        ROWS_PROCESSED.set(0);
        let is_done_or_halted = session.compute(EVENTS_PER_STEP);
        max_rows = max_rows.max(ROWS_PROCESSED.get());
        if is_done_or_halted {
            return max_rows;
        }
    }
    panic!("the session neither finished nor halted");
}

/// A query sent at 1 s executes once it has reached the gateway and has a timestamp.
fn is_halted_at_query(session: &Session) -> bool {
    session.halted_at().is_some_and(|at| (1_000_000..1_010_000).contains(&at.0))
}

#[test]
fn run_halts_before_expensive_event_and_resumes_identically() {
    let cross_join = "select count(*) from t a, t b where a.i <> b.i";
    for (line, earliest_halt_us) in [
        // Each statement becomes expensive at a different point: as soon as the cluster is up,
        // at the gateway, in a shard's read, or in a write.
        (format!("when gateway started bob: run \"{EXPENSIVE_QUERY}\""), 0),
        (format!("at 0ms bob: run \"{EXPENSIVE_QUERY}\""), 0),
        (format!("at 1s bob: run \"{EXPENSIVE_QUERY}\""), 1_000_000),
        (format!("at 1s bob: run \"{cross_join}\""), 1_000_001),
        (
            String::from(
                "at 1s bob: run \"insert into t select * from generate_series(1, 130000)\"",
            ),
            1_000_001,
        ),
    ] {
        let text = format!("{BASE_SCENARIO}{line}\n");
        let uninterrupted = run_to_end(LABS, &text);
        let mut session = Session::open_with_budget(LABS, &text, test_budget());
        session.seek(Time(2_500_000));
        assert!(compute_and_get_peak_rows(&mut session) < 2 * ROW_THRESHOLD, "{line}");
        let halt = session.halted_at().unwrap_or_else(|| panic!("expected a halt: {line}"));
        assert!(
            halt.0 >= earliest_halt_us && session.is_at_halt() && !session.is_complete(),
            "{line}"
        );
        // Playback controls cannot reach the interrupted event or run it again. The position stays
        // before the halt, or at 0 if the halt is at 0.
        ROWS_PROCESSED.set(0);
        session.advance(Duration::seconds(1));
        session.step_event();
        session.step_message();
        assert!(
            session.now() < halt.max(Time(1)) && ROWS_PROCESSED.get() < ROW_THRESHOLD,
            "{line}"
        );
        let count = session.event_count();
        assert_eq!(session.events(0, count), uninterrupted.events(0, count), "{line}");
        // The UI's queries must not panic on a halted run.
        let _ = (session.snapshot(), session.lanes(), session.verdicts(), session.metrics());
        session.seek(Time(2_500_000));
        session.lift_time_limit();
        compute_and_get_peak_rows(&mut session);
        assert_eq!(session.now(), Time(2_500_000), "the pending seek should complete: {line}");
        assert_eq!(
            (session.halted_at(), session.trace_hash()),
            (None, uninterrupted.trace_hash()),
            "{line}"
        );
        assert_eq!(session.verdicts(), uninterrupted.verdicts(), "{line}");
    }
}

#[test]
fn only_edits_before_a_halt_clear_it() {
    let expensive_scenario = format!("{BASE_SCENARIO}at 1s bob: run \"{EXPENSIVE_QUERY}\"\n");
    let mut session = Session::open_with_budget(LABS, &expensive_scenario, test_budget());
    compute_and_get_peak_rows(&mut session);
    session.edit(&format!("{expensive_scenario}at 2s crash n1\n"));
    assert!(
        compute_and_get_peak_rows(&mut session) < ROW_THRESHOLD && is_halted_at_query(&session)
    );
    session.edit(BASE_SCENARIO);
    compute_and_get_peak_rows(&mut session);
    assert_eq!(
        (session.halted_at(), session.trace_hash()),
        (None, run_to_end(LABS, BASE_SCENARIO).trace_hash())
    );
    // An edit undoes `lift_time_limit`.
    session.lift_time_limit();
    session.edit(&expensive_scenario);
    compute_and_get_peak_rows(&mut session);
    assert!(is_halted_at_query(&session));
}

#[test]
fn high_per_row_cost_halts_run() {
    // Few rows, but this clock advances 0.1 ms per row, so they exceed the 3 s limit.
    static SLOW_BUDGET: ExecutionBudget = ExecutionBudget::new(|rows| {
        ROWS_PROCESSED.set(ROWS_PROCESSED.get() + rows);
        ROWS_PROCESSED.get() / 10
    });
    let text = format!(
        "{BASE_SCENARIO}at 1s bob: run \"select count(*) from generate_series(1, 100000)\"\n"
    );
    // Shrink the setup table from 2200 rows to 2, so that only the query is expensive.
    let mut session = Session::open_with_budget(LABS, &text.replace("2200", "2"), &SLOW_BUDGET);
    compute_and_get_peak_rows(&mut session);
    assert!(is_halted_at_query(&session));
    // Few rows, but long strings, whose processing is charged as additional rows.
    let long_string_query = "with recursive r (n, t) as (select 0, 'a' union all select n + 1, t || t from r where n < 17) \
        select count(*) from r, generate_series(1, 400) i where n = 17 and t like '%b' || i";
    let mut session = Session::open_with_budget(
        LABS,
        &format!("{BASE_SCENARIO}at 1s bob: run \"{long_string_query}\"\n"),
        test_budget(),
    );
    compute_and_get_peak_rows(&mut session);
    assert!(is_halted_at_query(&session));
}

#[test]
fn cheap_statements_are_time_sliced() {
    // No statement is expensive enough to halt the run, but together they exceed `ROW_THRESHOLD`.
    // `seek` and `compute` must return between them, so that the page stays responsive.
    let text = format!(
        "{BASE_SCENARIO}every 1ms from 1s until 1030ms bob: run \"select count(*) from generate_series(1, 200000)\"\n"
    );
    let mut session = Session::open_with_budget(LABS, &text, test_budget());
    ROWS_PROCESSED.set(0);
    session.seek(Time(2_000_000));
    assert!(ROWS_PROCESSED.get() < ROW_THRESHOLD, "{} rows at once", ROWS_PROCESSED.get());
    assert!(compute_and_get_peak_rows(&mut session) < ROW_THRESHOLD);
    assert_eq!(
        (session.now(), session.trace_hash()),
        (Time(2_000_000), run_to_end(LABS, &text).trace_hash())
    );
}

#[test]
#[ignore = "slow: runs every SQL example once more"]
fn gallery_scenarios_stay_within_budget() {
    let mut checked = 0;
    for files::ScenarioFile { name, text } in files::gallery("sql") {
        let mut session = Session::open_with_budget(LABS, &text, test_budget());
        if !session.clusters_of::<shardlab_lab_sql::Process>().is_empty() {
            compute_and_get_peak_rows(&mut session);
            assert_eq!(session.halted_at(), None, "{name}");
            checked += 1;
        }
    }
    assert!(checked >= 20, "{checked} scenarios");
}
