//! An interactive run pauses before expensive SQL, and has the same trace when resumed.

use std::cell::Cell;

use shardlab_base::patience::ROWS;
use shardlab_base::{Patience, Span, Time};
use shardlab_runtime::session::{Compared, Comparison, Session};
use shardlab_testkit::{files, run_to_end};

use crate::LABS;

thread_local! {
    static TOLD: Cell<u32> = const { Cell::new(0) };
}

/// A budget whose clock advances one microsecond per row.
fn impatient() -> &'static Patience {
    Box::leak(Box::new(Patience::new(|rows| {
        TOLD.set(TOLD.get() + rows);
        TOLD.get() / 1_000
    })))
}

const TABLE: &str = "sql 2 shards\nend 3s\nexpect right-answers\n\
    at 100ms ann: run \"create table t as select i from generate_series(1, 2200) i\"\n";
const SERIES: &str = "select count(*) from generate_series(1, 2500000)";

/// Computes until done or halted. Returns the most rows processed by one call.
fn work_out(session: &mut Session) -> u32 {
    let mut most = 0;
    for _ in 0..100_000 {
        TOLD.set(0);
        let is_over = session.compute(100);
        most = most.max(TOLD.get());
        if is_over {
            return most;
        }
    }
    panic!("it never comes to rest");
}

#[test]
fn a_run_waits_before_a_long_event_wherever_that_is_and_goes_on_as_if_nothing_had_been() {
    let product = "select count(*) from t a, t b where a.i <> b.i";
    for (line, from) in [
        // Expensive at boot, at the gateway, in the reference database, and while writing.
        (format!("when gateway started bob: run \"{SERIES}\""), 0),
        (format!("at 0ms bob: run \"{SERIES}\""), 0),
        (format!("at 1s bob: run \"{SERIES}\""), 1_000_000),
        (format!("at 1s bob: run \"{product}\""), 1_000_001),
        (
            String::from(
                "at 1s bob: run \"insert into t select * from generate_series(1, 130000)\"",
            ),
            1_000_001,
        ),
    ] {
        let text = format!("{TABLE}{line}\n");
        let whole = run_to_end(LABS, &text);
        let mut session = Session::open_for(LABS, &text, impatient());
        session.seek(Time(2_500_000));
        assert!(work_out(&mut session) < 2 * ROWS, "{line}");
        let halt = session.halted().unwrap_or_else(|| panic!("it does not halt: {line}"));
        assert_eq!(session.preparing().is_some(), line.starts_with("when"), "{line}");
        assert!(halt.0 >= from && session.is_at_halt() && !session.is_complete(), "{line}");
        // No navigation passes the halt or exposes the interrupted event.
        TOLD.set(0);
        session.advance(Span::seconds(1));
        session.step_event();
        session.step_message();
        assert!(session.now() < halt.max(Time(1)) && TOLD.get() < ROWS, "{line}");
        let count = session.event_count();
        assert_eq!(session.events(0, count), whole.events(0, count), "{line}");
        let _ = (session.snapshot(), session.lanes(), session.verdicts(), session.metrics());
        session.seek(Time(2_500_000));
        session.insist();
        work_out(&mut session);
        assert_eq!(session.now(), Time(2_500_000), "it goes where it was wanted: {line}");
        assert_eq!((session.halted(), session.hash()), (None, whole.hash()), "{line}");
        assert_eq!(session.verdicts(), whole.verdicts(), "{line}");
    }
}

#[test]
fn an_edit_behind_a_halt_leaves_it_and_one_before_it_tries_anew() {
    let long = format!("{TABLE}at 1s bob: run \"{SERIES}\"\n");
    let mut session = Session::open_for(LABS, &long, impatient());
    work_out(&mut session);
    session.edit(&format!("{long}at 2s crash n1\n"));
    assert!(work_out(&mut session) < ROWS && session.halted() == Some(Time(1_000_000)));
    let mut comparison = Comparison::new(&session, &long);
    let mut steps = (0..1_000).map(|_| comparison.step(&session, 100));
    let found = steps.find(|it| !matches!(it, Compared::SoFar(_)));
    assert_eq!(found, Some(Compared::Halts(session.event_count())));
    session.edit(TABLE);
    work_out(&mut session);
    assert_eq!((session.halted(), session.hash()), (None, run_to_end(LABS, TABLE).hash()));
    // An edit revokes the override of the budget.
    session.insist();
    session.edit(&long);
    work_out(&mut session);
    assert_eq!(session.halted(), Some(Time(1_000_000)));
}

#[test]
fn few_rows_that_are_costly_halt_a_run_too() {
    // Few rows, but much elapsed time.
    static SLOW: Patience = Patience::new(|rows| {
        TOLD.set(TOLD.get() + rows);
        TOLD.get() / 10
    });
    let text =
        format!("{TABLE}at 1s bob: run \"select count(*) from generate_series(1, 100000)\"\n");
    let mut session = Session::open_for(LABS, &text.replace("2200", "2"), &SLOW);
    work_out(&mut session);
    assert_eq!(session.halted(), Some(Time(1_000_000)));
    // Few rows, but long strings.
    let long = "with recursive r (n, t) as (select 0, 'a' union all select n + 1, t || t from r where n < 17) \
        select count(*) from r, generate_series(1, 400) i where n = 17 and t like '%b' || i";
    let mut session =
        Session::open_for(LABS, &format!("{TABLE}at 1s bob: run \"{long}\"\n"), impatient());
    work_out(&mut session);
    assert_eq!(session.halted(), Some(Time(1_000_000)));
}

#[test]
fn many_statements_that_are_not_long_come_in_slices() {
    let text = format!(
        "{TABLE}every 1ms from 1s until 1030ms bob: run \"select count(*) from generate_series(1, 200000)\"\n"
    );
    let mut session = Session::open_for(LABS, &text, impatient());
    TOLD.set(0);
    session.seek(Time(2_000_000));
    assert!(TOLD.get() < ROWS, "{} rows at once", TOLD.get());
    assert!(work_out(&mut session) < ROWS);
    assert_eq!((session.now(), session.hash()), (Time(2_000_000), run_to_end(LABS, &text).hash()));
}

#[test]
fn no_scenario_of_the_gallery_halts_on_a_slow_machine() {
    let mut tried = 0;
    for files::ScenarioFile { name, text } in files::gallery("sql") {
        let mut session = Session::open_for(LABS, &text, impatient());
        if !session.of::<shardlab_lab_sql::Process>().is_empty() {
            work_out(&mut session);
            assert_eq!(session.halted(), None, "{name}");
            tried += 1;
        }
    }
    assert!(tried >= 20, "{tried} scenarios");
}
