//! Measures p99 by replaying a small sample in the networked SQL lab.
//!
//! The in-process replay counts shards but has no network, so it cannot show latency. This module
//! writes a scenario that loads a few rows and issues one call every 2 ms, runs it in simulated
//! time, and takes the 99th percentile. The tables are tiny, so the result compares the round trips
//! of designs and does not predict the latency of a real system.

use super::database::{Database, unsharded};
use super::replay::WorkGuard;
use super::sample::{Limits, Sample, SamplingUnit};
use super::scenario::{LABS, Setup, fits_scenario, setup};
use super::{Dataset, Statement};
use crate::Advisor;
use crate::model::Design;
use alloc::{format, string::String, vec::Vec};
use shardlab_lab_sql::command::to_scenario_line;
use shardlab_lab_sql::{Process, fill};
use shardlab_runtime::session::{MAX_SOURCE_BYTES, Session};

const LIMITS: Limits = Limits { tables: 60, rows: 200, calls: 500, unit: SamplingUnit::Call };
/// With fewer calls, the 99th percentile would be just the maximum.
const MIN_CALLS: usize = 100;
const INTERVAL_MS: usize = 2;
/// Calls rotate among this many clients, so that one rarely waits for the previous call to end.
const CLIENTS: usize = 64;
/// The size limit for the scenario without a design. The rest is for a design's keys and indexes.
const MAX_UNSHARDED_BYTES: usize = MAX_SOURCE_BYTES / 8 * 7;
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

/// A scenario that loads a dataset and issues its calls.
struct Script {
    text: String,
    calls: usize,
}

/// Measures a design, or returns the reason why that is not possible.
pub(super) fn measure(advisor: &Advisor, design: &Design) -> Result<Latency, String> {
    let mut sample = fitting_sample(advisor)?;
    let mut latencies = run(&script(&mut sample, design)?)?;
    let count = latencies.len();
    if count < MIN_CALLS {
        return Err(format!("it needs {MIN_CALLS} calls, and {count} ran"));
    }
    latencies.sort_unstable();
    // The nearest rank: the smallest latency that at least 99 % of the calls do not exceed.
    let p99_micros = latencies[(count * 99).div_ceil(100) - 1];
    let mut conditions = format!(
        "p99 comes from a separate run of {count} autocommit statements at {} per second, on small \
         tables without replicas or foreign keys. It compares round trips and does not predict \
         your latency; small differences are noise. At this light load a scatter adds little \
         delay; shards per call shows its cost in capacity.",
        1_000 / INTERVAL_MS
    );
    if let Some(note) = sample.scope.note() {
        conditions += &format!(" {note}");
    }
    Ok(Latency { p99_ms: p99_micros as f64 / 1_000.0, conditions })
}

/// Halves the sample, at most twice, until it fits a scenario. The test uses the unsharded design,
/// so that all finalists get the same sample. A third halving would leave fewer than `MIN_CALLS`.
fn fitting_sample(advisor: &Advisor) -> Result<Sample<'_>, String> {
    let design = unsharded(&advisor.input.schema);
    for divisor in [1, 2, 4] {
        let [tables, rows, calls] =
            [LIMITS.tables, LIMITS.rows, LIMITS.calls].map(|limit| limit / divisor);
        let mut sample = Sample::new(advisor, Limits { tables, rows, calls, ..LIMITS });
        if script(&mut sample, &design)?.text.len() < MAX_UNSHARDED_BYTES {
            return Ok(sample);
        }
    }
    Err("the statements and their rows are too large for a scenario".into())
}

/// A scenario of the calls that succeed in process.
fn script(sample: &mut Sample<'_>, design: &Design) -> Result<Script, String> {
    let dataset = Dataset::new(sample, design);
    let mut database = Database::load(&sample.scope, design, &dataset)?;
    let Setup { mut text, end_ms: mut time } = setup(&database)?;
    let mut calls = 0;
    let mut guard = WorkGuard::default();
    for Statement { template, sql } in dataset.transactions.iter().flatten() {
        if fits_scenario(sql) && guard.run(&mut database.cluster, *template, sql).is_ok() {
            let client = format!("app{}", calls % CLIENTS);
            text += &format!("at {time}ms {}\n", to_scenario_line(&client, sql));
            calls += 1;
        }
        time += INTERVAL_MS;
    }
    text += &format!("end {}ms\n", time + DRAIN_MS);
    Ok(Script { text, calls })
}

/// Latencies in microseconds. A timeout counts, but an error does not, because it may be fast.
fn run(script: &Script) -> Result<Vec<u64>, String> {
    let mut session = Session::open(LABS, &script.text);
    if session.diagnostics().iter().any(|diagnostic| !diagnostic.is_warning) {
        // The diagnostic would quote the scenario, which has the user's rows and arguments.
        return Err("the statements cannot be written as a scenario".into());
    }
    let mut latencies = Vec::new();
    let mut remaining = script.calls;
    // Successive polls overlap, so the sequence number of the last statement seen marks the new
    // ones.
    let mut last_seq = 0;
    while remaining > 0 {
        if session.is_complete() {
            return Err("the run ended before its last call".into());
        }
        session.compute(EVENTS_PER_POLL);
        let view = session.final_lab_views::<Process>().next();
        let Some(metrics) = view.and_then(|view| view.lab_metrics()) else { continue };
        let first_new = metrics.completed.partition_point(|completed| completed.seq <= last_seq);
        for completed in &metrics.completed[first_new..] {
            last_seq = completed.seq;
            let outcome = &completed.outcome;
            let has_succeeded = outcome.result.reply().is_some();
            let is_setup = *outcome.client == *fill::CLIENT;
            if is_setup {
                // A call that was timed before the setup ended may have run on incomplete tables.
                let is_late = !latencies.is_empty();
                if !has_succeeded || is_late {
                    return Err("the tables were not loaded in time".into());
                }
            } else {
                remaining = remaining.saturating_sub(1);
                if has_succeeded || outcome.is_timed_out() {
                    latencies.push(outcome.latency.0);
                }
            }
        }
    }
    Ok(latencies)
}
