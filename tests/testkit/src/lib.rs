//! Helpers for tests that run scenarios.
//!
//! This crate depends on the runtime only. Callers pass their own [`Registry`], so testing one lab
//! never builds another.

pub mod bugs;
pub mod evidence;
pub mod files;
pub mod options;
pub mod replay;

use shardlab_runtime::lab::Registry;
use shardlab_runtime::session::{EventView, Session};
pub use shardlab_test_scale::{self as scale, report_skipped};

/// Events simulated per call to `Session::compute`.
const EVENT_BATCH: u32 = 100_000;

/// Opens a scenario, which may have warnings but no errors.
#[track_caller]
pub fn open(labs: Registry, scenario: &str) -> Session {
    // Show the scenario when `SHARDLAB_TEST_SEED` replays a single seed.
    if scale::is_replay() {
        println!("{scenario}");
    }
    let session = Session::open(labs, scenario);
    let diagnostics = session.diagnostics();
    assert!(
        diagnostics.iter().all(|diagnostic| diagnostic.is_warning),
        "{diagnostics:?}\n{scenario}"
    );
    session
}

/// Runs a scenario with checkpoints for seeking. The playback position stays at the start.
#[track_caller]
pub fn run(labs: Registry, scenario: &str) -> Session {
    let mut session = open(labs, scenario);
    while !session.compute(EVENT_BATCH) {}
    session
}

/// Runs a scenario without checkpoints, which is faster when only the results matter.
#[track_caller]
pub fn run_headless(labs: Registry, scenario: &str) -> Session {
    let mut session = open(labs, scenario);
    session.run_to_end();
    session
}

/// Runs a scenario and moves the playback position to its end, so that views show the final state.
#[track_caller]
pub fn run_to_end(labs: Registry, scenario: &str) -> Session {
    let mut session = run(labs, scenario);
    session.seek(session.end());
    session
}

/// Like [`run_to_end`], but also rejects warnings.
#[track_caller]
pub fn run_strict(labs: Registry, scenario: &str) -> Session {
    let session = run_to_end(labs, scenario);
    assert_eq!(session.diagnostics(), [], "{scenario}");
    session
}

/// The whole trace.
pub fn events(session: &Session) -> Vec<EventView> {
    session.events(0, session.event_count())
}

/// The final value of a metric, in millionths of its unit.
#[track_caller]
pub fn metric_millionths(session: &Session, name: &str) -> i64 {
    match session.final_metrics().iter().find(|metric| metric.name == name) {
        Some(metric) => metric.value,
        None => panic!("no metric `{name}` in\n{}", session.text()),
    }
}

/// The final value of a metric, truncated to whole units.
#[track_caller]
pub fn metric(session: &Session, name: &str) -> i64 {
    metric_millionths(session, name) / 1_000_000
}

/// The final values of counters. A counter that the scenario does not report is zero.
pub fn counters<const N: usize>(session: &Session, names: [&str; N]) -> [u64; N] {
    let metrics = session.final_metrics();
    names.map(|name| {
        let metric = metrics.iter().find(|metric| metric.name == name);
        metric.map_or(0, |metric| (metric.value / 1_000_000).unsigned_abs())
    })
}

/// Describes each expectation that failed or is undecided (`holds` is `None`), except those that
/// the run never exercised.
pub fn violations(session: &Session) -> Vec<String> {
    let verdicts = session.verdicts().into_iter();
    let failed = verdicts.filter(|verdict| verdict.holds != Some(true) && !verdict.is_untested());
    failed.map(|verdict| format!("{}: {}", verdict.text, verdict.reason)).collect()
}

/// Asserts that the scenario has expectations, and that each was exercised and holds.
#[track_caller]
pub fn assert_holds(session: &Session) {
    let verdicts = session.verdicts();
    assert!(
        session.all_expectations_hold() && !verdicts.is_empty(),
        "{}\n{verdicts:#?}",
        session.text()
    );
}

/// The result of running one seed of a [`sweep`].
#[derive(Debug)]
pub struct SeedReport<const N: usize> {
    /// Counters that show which situations the run exercised.
    pub counts: [u64; N],
    /// A description of each check that failed.
    pub violations: Vec<String>,
}

/// Runs `check` for each seed on all cores, and fails if it returns any violations.
///
/// Returns the sums of the counters that `check` reports, for coverage assertions.
#[track_caller]
pub fn sweep<const N: usize>(
    seeds: &[u64],
    check: impl Fn(u64) -> SeedReport<N> + Sync,
) -> [u64; N] {
    let (mut totals, mut failures) = ([0; N], Vec::new());
    let results = scale::par_map(seeds, |seed| check(*seed));
    for (seed, SeedReport { counts, violations }) in seeds.iter().zip(results) {
        totals = std::array::from_fn(|index| totals[index] + counts[index]);
        failures.extend(
            violations.iter().map(|violation| format!("SHARDLAB_TEST_SEED={seed}: {violation}")),
        );
    }
    println!("totals over {} seeds: {totals:?}", seeds.len());
    assert!(failures.is_empty(), "{} violations:\n{}", failures.len(), failures.join("\n"));
    totals
}
