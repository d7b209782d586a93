//! `shardlab run`: runs scenarios and checks their expectations.
//!
//! A run may be hours long, so it is simulated once, without checkpoints, and its events are
//! written or dropped as they occur. It is limited by memory rather than by a number of events.
//! The report is in [`super::report`].

use std::fmt::Write as _;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Instant;

use shardlab::LABS;
use shardlab::scenario::end::MAX_END;
use shardlab::scenario::{Edit, apply_edit, parse};
use shardlab::session::{
    EventStream, EventView, Limits, MemoryBudget, Session, StreamStatus, Time, append_line,
};
use shardlab::text::quantity::{Unit, parse_quantity};

use super::ScenarioError;
use super::diagnostic::Severity;
use super::report::{RunReport, open_validated, render_diagnostics, report_of};
use super::vary;
use crate::error::{BatchError, check_all};
use crate::fs;
use crate::terminal::{format_table, percentage_bar, printable_json};

/// The greatest number of rows in the table of `--over-time`.
const TIME_INTERVALS: usize = 20;
/// The events that are simulated between two updates of the progress bar.
const EVENTS_PER_SLICE: u32 = 4_096;
const MEGABYTE: usize = 1_000_000;

/// Arguments of `shardlab run`.
#[derive(Debug, Clone, clap::Args)]
pub struct RunArgs {
    /// Scenario files.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Override the scenario's seed.
    #[arg(long)]
    seed: Option<u64>,
    /// Override the scenario's end with a simulated time, such as `90s` or `60min`.
    #[arg(long, value_name = "TIME", value_parser = parse_end)]
    until: Option<Time>,
    /// Stop with an error when the process uses more than this many megabytes.
    #[arg(long, value_name = "MB", default_value_t = 4_000)]
    max_memory: usize,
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

impl RunArgs {
    fn limits(&self) -> Limits {
        let budget = MemoryBudget {
            bytes_in_use: resident_bytes,
            checkpoint_bytes: 0,
            total_bytes: self.max_memory.saturating_mul(MEGABYTE),
        };
        Limits { memory: Some(budget), ..Limits::LONG_BATCH }
    }
}

/// Zero on a platform that does not report it.
fn resident_bytes() -> usize {
    memory_stats::memory_stats().map_or(0, |stats| stats.physical_mem)
}

fn parse_end(text: &str) -> Result<Time, &'static str> {
    let duration = parse_quantity(text).filter(|quantity| quantity.unit == Unit::Time);
    // Millionths of a second are microseconds.
    let micros = duration.and_then(|quantity| u64::try_from(quantity.millionths).ok());
    micros
        .filter(|micros| (1..=MAX_END.0).contains(micros))
        .map(Time)
        .ok_or("expected a time of up to 24 hours, such as `90s` or `60min`")
}

/// Sets the end without moving other lines, to which diagnostics refer by number.
fn with_end(text: &str, end: Time) -> String {
    if parse(LABS, text).scenario.end.is_some() {
        apply_edit(text, &Edit::End(end), end)
    } else {
        append_line(text, &format!("end {end}"))
    }
}

/// Returns whether all expectations hold.
pub fn run(args: &RunArgs) -> Result<bool, BatchError<ScenarioError>> {
    if args.trace.is_some() && args.files.len() > 1 {
        return Err(BatchError(vec![ScenarioError::TraceOfSeveralFiles(args.files.len())]));
    }
    check_all(&args.files, |file| run_file(file, args))
}

fn run_file(file: &Path, args: &RunArgs) -> Result<bool, ScenarioError> {
    let (name, mut text) = (file.display().to_string(), fs::read(file)?);
    if let Some(end) = args.until {
        text = with_end(&text, end);
    }
    let started = Instant::now();
    let mut session = open_session(&name, &text, args)?;
    let stream;
    let session = if let Some(path) = &args.trace {
        fs::protect_inputs(path, [file])?;
        fs::protect_inputs(
            path,
            session.files().keys().map(|key_file| file.with_file_name(key_file)),
        )?;
        stream = simulate_with_trace(&name, session, path)?;
        stream.session()
    } else {
        simulate(&name, &mut session);
        &session
    };
    if let Some(pause) = session.memory_pause() {
        return Err(ScenarioError::OutOfMemory { file: name, pause });
    }
    let mut report = report_of(session, started);
    report.restore_line_numbers(&text, session.text());
    print(&report, args);
    // A `vary` statement reruns the scenario for each value of a parameter.
    if !args.json
        && let Some(table) = vary::table(&name, session.text())
    {
        print!("{table}");
    }
    if args.over_time {
        print!("{}", rates_over_time(session));
    }
    Ok(report.holds)
}

/// Opens the scenario, and prints what the user should know before waiting for its run.
fn open_session(name: &str, text: &str, args: &RunArgs) -> Result<Session, ScenarioError> {
    let mut session = open_validated(name, text)?;
    // Overriding the seed may add a line, so warnings are rendered from the original.
    eprint!("{}", render_diagnostics(name, text, &session, Severity::Warning));
    if let Some(seed) = args.seed {
        session = open_validated(name, &session.text_with_seed(seed))?;
    }
    if session.scenario().is_endless() {
        let end = session.end();
        eprintln!("{name}: `end never` runs for {end} here; --until TIME sets another end");
    }
    Ok(session.with_limits(args.limits()))
}

/// Returns a function that shows how far the run has got. Dropping it removes the progress bar.
fn progress_reporter(name: &str, end: Time) -> impl Fn(&Session) {
    let bar = percentage_bar(name, end.0);
    move |session: &Session| {
        let micros = session.frontier_time().0;
        bar.set_position(micros);
        bar.set_message(format!("({}s of {end})", micros / 1_000_000));
    }
}

fn simulate(name: &str, session: &mut Session) {
    let show_progress = progress_reporter(name, session.end());
    while !session.compute_without_checkpoints(EVENTS_PER_SLICE) {
        show_progress(session);
    }
}

/// Like `simulate`, but also writes every event to `path`.
fn simulate_with_trace(
    name: &str,
    session: Session,
    path: &Path,
) -> Result<EventStream, fs::FileError> {
    let mut file = fs::create(path)?;
    let show_progress = progress_reporter(name, session.end());
    let mut stream = EventStream::new(session);
    loop {
        let mut lines = String::new();
        let status = stream.read(EVENTS_PER_SLICE, |event| push_trace_line(&mut lines, &event));
        file.write_all(lines.as_bytes()).map_err(fs::write_error(path))?;
        if status != StreamStatus::InProgress {
            return Ok(stream);
        }
        show_progress(stream.session());
    }
}

fn print(report: &RunReport, args: &RunArgs) {
    if args.json {
        println!("{}", printable_json(&report.json().to_string()));
    } else {
        print!("{}", report.render(args.all));
    }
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

/// Appends the event's sequence number, time, the sequence number of its cause, its node and its
/// description.
fn push_trace_line(lines: &mut String, event: &EventView) {
    let EventView { seq, at, node_name, text, .. } = event;
    let cause = event.cause.map_or_else(|| "-".to_owned(), |cause| cause.to_string());
    let _ = writeln!(lines, "{seq:>7} {:>10} {cause:>7} {node_name:<8} {text}", at.0);
}
