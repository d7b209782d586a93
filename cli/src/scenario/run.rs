//! `shardlab run`: runs scenarios and checks their expectations.
//!
//! The run and its report are in [`super::report`]. This module handles the options, and produces
//! the two optional outputs: rates over time and the trace of all events.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use shardlab::session::Session;

use super::ScenarioError;
use super::diagnostic::Severity;
use super::load::open;
use super::report::{RunReport, open_validated, render_diagnostics, run_scenario};
use super::vary;
use crate::error::{BatchError, check_all};
use crate::fs;
use crate::terminal::format_table;

/// The greatest number of rows in the table of `--over-time`.
const TIME_INTERVALS: usize = 20;
/// The number of events that are fetched from the session at a time.
const TRACE_BATCH_SIZE: u32 = 4_096;

/// Arguments of `shardlab run`.
#[derive(Debug, Clone, clap::Args)]
pub struct RunArgs {
    /// Scenario files.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Override the scenario's seed.
    #[arg(long)]
    seed: Option<u64>,
    /// Print one line of JSON per scenario.
    #[arg(long)]
    json: bool,
    /// Include metrics that are zero.
    #[arg(long)]
    all: bool,
    /// Print throughput and failures over time.
    #[arg(long, conflicts_with = "json")]
    over_time: bool,
    /// Write every event to this file, one per line. Only one scenario can be traced at a time.
    #[arg(long)]
    trace: Option<PathBuf>,
}

/// Returns whether all expectations hold.
pub fn run(args: &RunArgs) -> Result<bool, BatchError<ScenarioError>> {
    if args.trace.is_some() && args.files.len() > 1 {
        return Err(BatchError(vec![ScenarioError::TraceOfSeveralFiles(args.files.len())]));
    }
    check_all(&args.files, |file| run_file(file, args))
}

fn run_file(file: &Path, args: &RunArgs) -> Result<bool, ScenarioError> {
    let (name, text) = (file.display().to_string(), fs::read(file)?);
    // Overriding the seed may add a line, so errors and warnings are rendered from the original.
    let mut original_warnings = None;
    let mut seeded = text.clone();
    if let Some(seed) = args.seed {
        let original = open_validated(&name, &text)?;
        original_warnings = Some(render_diagnostics(&name, &text, &original, Severity::Warning));
        seeded = original.text_with_seed(seed);
    }
    let mut report = run_scenario(&name, &seeded)?;
    report.restore_line_numbers(&text, &seeded);
    eprint!("{}", original_warnings.as_ref().unwrap_or(&report.rendered_warnings));
    print(&report, args);
    // A `vary` statement reruns the scenario for each value of a parameter.
    if !args.json
        && let Some(table) = vary::table(&name, &seeded)
    {
        print!("{table}");
    }
    // The report does not keep its session. Runs are deterministic, so a second one is identical.
    if args.over_time || args.trace.is_some() {
        let mut session = open(&name, &seeded)?;
        session.run_to_end();
        if args.over_time {
            print!("{}", rates_over_time(&session));
        }
        if let Some(file) = &args.trace {
            fs::write(file, trace(&session))?;
        }
    }
    Ok(report.holds)
}

fn print(report: &RunReport, args: &RunArgs) {
    if args.json { println!("{}", report.json()) } else { print!("{}", report.render(args.all)) }
}

/// A table with a row per time interval, and two columns per cluster.
fn rates_over_time(session: &Session) -> String {
    let names = session.scenario().cluster_names().flat_map(|cluster| {
        ["throughput", "failed"].map(|metric| match cluster {
            "" => metric.to_owned(),
            _ => format!("{metric}({cluster})"),
        })
    });
    let columns: Vec<_> = names.filter_map(|name| session.series(&name)).collect();
    let Some(first) = columns.first() else { return String::new() };
    // A series has one rate per bucket of time. Each row averages several buckets.
    let buckets_per_row = first.values.len().div_ceil(TIME_INTERVALS).max(1);
    let mut rows = vec![vec!["from".to_owned()]];
    for bucket in (0..first.values.len() as u64).step_by(buckets_per_row) {
        let start_us = bucket * first.bucket_width.0;
        rows.push(vec![format!("{:.2} s", start_us as f64 / 1e6)]);
    }
    for series in &columns {
        rows[0].push(series.name.clone());
        for (row, rates) in rows[1..].iter_mut().zip(series.values.chunks(buckets_per_row)) {
            row.push(format!("{:.0}/s", rates.iter().sum::<f64>() / rates.len() as f64));
        }
    }
    format_table(&rows)
}

/// One line per event: sequence number, time, the sequence number of the event that caused it, node
/// and description.
#[must_use]
pub fn trace(session: &Session) -> String {
    let (mut lines, mut next_seq) = (String::new(), 0);
    loop {
        let events = session.events(next_seq, TRACE_BATCH_SIZE);
        let Some(last) = events.last() else { return lines };
        next_seq = last.seq + 1;
        for event in &events {
            let cause = event.cause.map_or_else(|| "-".to_owned(), |cause| cause.to_string());
            let (seq, time_us) = (event.seq, event.at.0);
            let _ = writeln!(
                lines,
                "{seq:>7} {time_us:>10} {cause:>7} {:<8} {}",
                event.node_name, event.text
            );
        }
    }
}
