//! Measures p99 by replaying a small sample in the networked SQL lab.
//!
//! The in-process replay counts shards but has no network, so it cannot show latency. This module
//! writes a scenario that loads a few rows and issues one call every 2 ms, runs it in simulated
//! time, and takes the 99th percentile. The tables are tiny, so the result compares the round trips
//! of designs and does not predict the latency of a real system.

use super::Dataset;
use super::database::{Database, unsharded};
use super::replay::WorkGuard;
use super::sample::{Limits, Sample};
use super::scenario::{LABS, fits_scenario, setup};
use crate::Advisor;
use crate::model::Design;
use alloc::{format, string::String, vec::Vec};
use shardlab_lab_sql::command::to_scenario_line;
use shardlab_lab_sql::{Process, fill};
use shardlab_runtime::session::{MAX_SOURCE_BYTES, Session};

const LIMITS: Limits = Limits { tables: 60, rows: 200, calls: 500, has_transactions: false };
const MIN_CALLS: usize = 100;
const INTERVAL_MS: usize = 2;
const CLIENTS: usize = 64;
/// Longer than the statement timeout, so that every call ends.
const DRAIN_MS: usize = 2_500;
/// The lab remembers only its latest statements, so it is polled after this many events.
const EVENTS_PER_POLL: u32 = 64;

/// The result of a latency run.
pub(super) struct Latency {
    pub(super) p99_ms: f64,
    /// A note for the report on how the number was measured.
    pub(super) conditions: String,
}

pub(super) fn measure(advisor: &Advisor, design: &Design) -> Result<Latency, String> {
    let mut sample = fitting_sample(advisor)?;
    let (text, calls) = script(&mut sample, design)?;
    let mut latencies = run(&text, calls)?;
    let count = latencies.len();
    if count < MIN_CALLS {
        return Err(format!("it needs {MIN_CALLS} calls, and {count} ran"));
    }
    latencies.sort_unstable();
    let conditions = format!(
        "p99 comes from a separate run of {count} autocommit statements at {} per second, on small \
         tables without replicas. It compares round trips and does not predict your latency; small \
         differences are noise. At this light load a scatter adds little delay; shards per call \
         shows its cost in capacity.",
        1_000 / INTERVAL_MS
    );
    Ok(Latency {
        p99_ms: latencies[(count * 99).div_ceil(100) - 1] as f64 / 1_000.0,
        conditions: Vec::from_iter([conditions].into_iter().chain(sample.scope.note())).join(" "),
    })
}

/// Shrinks the sample until it fits a scenario, with room for any design's keys and indexes.
fn fitting_sample(advisor: &Advisor) -> Result<Sample<'_>, String> {
    let design = unsharded(&advisor.input.schema);
    for divisor in [1, 2, 4] {
        let [tables, rows, calls] =
            [LIMITS.tables, LIMITS.rows, LIMITS.calls].map(|it| it / divisor);
        let mut sample = Sample::new(advisor, Limits { tables, rows, calls, ..LIMITS });
        if script(&mut sample, &design)?.0.len() < MAX_SOURCE_BYTES / 8 * 7 {
            return Ok(sample);
        }
    }
    Err("the statements and their rows are too large for a scenario".into())
}

/// A scenario of the calls that succeed in process, and their number.
fn script(sample: &mut Sample<'_>, design: &Design) -> Result<(String, usize), String> {
    let dataset = Dataset::new(sample, design);
    let mut database = Database::load(&sample.scope, design, &dataset)?;
    let (mut text, mut time) = setup(&database)?;
    let (mut calls, mut guard) = (0, WorkGuard::default());
    for (template, sql) in dataset.transactions.iter().flatten() {
        if fits_scenario(sql) && guard.run(&mut database.cluster, *template, sql).is_ok() {
            text += &format!(
                "at {time}ms {}\n",
                to_scenario_line(&format!("app{}", calls % CLIENTS), sql)
            );
            calls += 1;
        }
        time += INTERVAL_MS;
    }
    Ok((text + &format!("end {}ms\n", time + DRAIN_MS), calls))
}

/// Latencies in microseconds. A timeout counts, but an error does not, because it may be fast.
fn run(text: &str, mut remaining: usize) -> Result<Vec<u64>, String> {
    let mut session = Session::open(LABS, text);
    if session.diagnostics().iter().any(|diagnostic| !diagnostic.is_warning) {
        // The diagnostic would quote the scenario, which has the user's rows and arguments.
        return Err("the statements cannot be written as a scenario".into());
    }
    let (mut latencies, mut seen) = (Vec::new(), 0);
    while remaining > 0 {
        if session.is_complete() {
            return Err("the run ended before its last call".into());
        }
        session.compute(EVENTS_PER_POLL);
        let view = session.final_lab_views::<Process>().next();
        let Some(metrics) = view.and_then(|it| it.lab_metrics()) else { continue };
        for completed in
            &metrics.completed[metrics.completed.partition_point(|it| it.seq <= seen)..]
        {
            let (outcome, is_done) =
                (&completed.outcome, completed.outcome.result.reply().is_some());
            seen = completed.seq;
            if *outcome.client != *fill::CLIENT {
                remaining = remaining.saturating_sub(1);
                latencies.extend((is_done || outcome.is_timed_out()).then_some(outcome.latency.0));
            } else if !is_done || !latencies.is_empty() {
                return Err("the tables were not loaded in time".into());
            }
        }
    }
    Ok(latencies)
}
