//! Share links, the scenarios that they encode, and the runs of those scenarios.

use std::cell::Cell;

use shardlab::LABS;
use shardlab::base::{ExecutionBudget, Time};
use shardlab::scenario::{self as language, ParsedScenario, Scenario, decode_link, encode_link};
use shardlab::session::{Limits, MAX_SOURCE_BYTES, Session};

/// A run is computed in at most this many steps, each of about `EVENTS_PER_STEP` events.
const MAX_STEPS: usize = 20;
const EVENTS_PER_STEP: u32 = 500;
/// The speed at which the fake clock of the execution budget assumes that SQL runs.
const ROWS_PER_MILLISECOND: u32 = 10;

thread_local! {
    static BUDGET: &'static ExecutionBudget = Box::leak(Box::new(ExecutionBudget::new(clock)));
    static CLOCK_MS: Cell<u32> = const { Cell::new(0) };
}

/// Counts rows instead of time, so that a large query halts a run at the same point on any machine.
fn clock(rows: u32) -> u32 {
    CLOCK_MS.set(CLOCK_MS.get().wrapping_add(rows.div_ceil(ROWS_PER_MILLISECOND)));
    CLOCK_MS.get()
}

/// Any text can be decoded as a link. Any text also survives being encoded as one, and a link that
/// is cut short is reported as damaged and yields a prefix of the text.
pub fn link(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    let decoded = decode_link(text).unwrap_or_else(|_| text.to_owned());
    if decoded.len() > MAX_SOURCE_BYTES {
        return;
    }
    let link = encode_link(&decoded);
    assert_eq!(decode_link(&link).as_ref(), Ok(&decoded));
    let error = decode_link(&link[..link.len() / 2]).expect_err("half of a link is damaged");
    assert!(decoded.starts_with(&error.recovered), "recovered {:?}", error.recovered);
}

/// The spans that the editor receives lie within the text, and printing a valid scenario preserves
/// its meaning.
pub fn scenario(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    let is_span = |start: u32, end: u32| text.get(start as usize..end as usize).is_some();
    let ParsedScenario { scenario, diagnostics } = language::parse(LABS, text);
    for diagnostic in &diagnostics {
        assert!(is_span(diagnostic.start, diagnostic.end), "{diagnostic:?}");
    }
    for highlight in language::highlight(LABS, text) {
        assert!(is_span(highlight.start, highlight.end), "{highlight:?}");
    }
    for cursor in [text.floor_char_boundary(text.len() / 2), text.len()] {
        for completion in language::complete(LABS, text, cursor as u32) {
            assert!(is_span(completion.start, completion.end), "{completion:?}");
        }
    }
    let printed = language::print(&scenario);
    // Printing adds spaces, which can take a very long scenario over the limit.
    if diagnostics.is_empty() && printed.len() <= MAX_SOURCE_BYTES {
        let reparsed = language::parse(LABS, &printed);
        assert_eq!(reparsed.diagnostics, [], "in the printed scenario\n{printed}");
        assert_eq!(language::print(&reparsed.scenario), printed, "printing is not stable");
        assert_eq!(meaning(&reparsed.scenario), meaning(&scenario), "printing changes the meaning");
    }
}

/// The scenario without source positions.
fn meaning(scenario: &Scenario) -> String {
    let Scenario { title, summary, tags, seed, end, clusters, .. } = scenario;
    let Scenario { declarations, groups, bugs, loads, statements, expectations, .. } = scenario;
    let statements: Vec<_> =
        statements.iter().map(|statement| (&statement.when, &statement.command)).collect();
    let expectations: Vec<_> = expectations
        .iter()
        .map(|expectation| (expectation.negated, expectation.quantifier, &expectation.assertion))
        .collect();
    format!(
        "{title} {summary} {tags:?} {seed} {end:?} {clusters:?} {declarations:?} {groups:?} \
         {bugs:?} {loads:?} {statements:?} {expectations:?}"
    )
}

/// The start of a scenario can be run, displayed and replayed, as the page does on opening a link.
/// A second part is the contents of any file of keys that the scenario loads.
pub fn simulation(input: &[u8]) {
    let parts = crate::parts(input);
    let Ok(text) = str::from_utf8(parts[0]) else { return };
    // A statement with an error would only be left out of the run. The fuzzer can reach the same
    // run by deleting that statement, so such inputs are not worth their time.
    if language::parse(LABS, text).diagnostics.iter().any(|diagnostic| !diagnostic.is_warning) {
        return;
    }
    let budget = BUDGET.with(|budget| *budget);
    let mut session = Session::open_with_budget(LABS, text, budget).with_limits(Limits::BATCH);
    if let Some(keys) = parts.get(1) {
        session.missing_files().iter().for_each(|name| session.add_file(name, keys));
    }
    compute(&mut session);
    drop((session.verdicts(), session.final_metrics(), session.runtime_warnings()));
    if session.has_pending_work() {
        return;
    }
    session.seek(Time(session.frontier_time().0 / 2));
    drop((session.snapshot(), session.metrics(), session.actions(), session.lanes()));
    drop((session.events(session.event_count().saturating_sub(20), 20), session.latencies()));
}

fn compute(session: &mut Session) {
    for _ in 0..MAX_STEPS {
        if session.compute(EVENTS_PER_STEP) {
            return;
        }
    }
}
