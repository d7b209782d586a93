//! `shardlab place`: compares placement strategies on a set of keys.
//!
//! The measurements come from the placement lab, which assigns keys to nodes without simulating a
//! store. For each strategy, the options are written out as a scenario for that lab. For example,
//! `--strategy jump --add 2` becomes:
//!
//! ```text
//! place jump, 10 nodes, scans 1%
//! load 100000 keys "{tenant}:{n}"
//! at 1ms join n11 n12
//! ```
//!
//! The report compares the distribution of the keys at the start and at the end of this scenario.
//! The engine gives fractions in millionths.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Instant;

use serde_json::{Value, json};
use shardlab::LABS;
use shardlab::labs::placement;
use shardlab::labs::placement::view::views::{AnalysisView, ComparisonRow, STRATEGIES};
use shardlab::session::csv::column_of;
use shardlab::session::key_source::Files;
use shardlab::session::{Diagnostic, Session};
use shardlab_cli_support::terminal::MAX_COLUMN_WIDTH;

use crate::fs;
use crate::scenario::diagnostic::{Severity, SourceDiagnostic};

/// Keys could not be placed.
#[derive(Debug, thiserror::Error)]
pub enum PlaceError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("{path} has no keys in column `{column}`")]
    EmptyColumn { path: PathBuf, column: String },
    #[error("expected a column name or a number from 1, found `0`")]
    ColumnZero,
    #[error("{}", diagnostics.trim_end())]
    InvalidOptions { diagnostics: String },
    #[error("strategy `{0}` does not support placement analysis")]
    UnsupportedStrategy(String),
}

/// Lookups per timing run.
const LOOKUPS: usize = 200_000;
/// The fastest of this many timing runs is reported.
const TIMING_RUNS: usize = 5;
/// Simulation events to process per call of `Session::compute`.
const EVENTS_PER_STEP: u32 = 100_000;
/// The generated scenario has a single cluster.
const CLUSTER_INDEX: usize = 0;
/// The line of the generated scenario that loads the keys.
const LOAD_LINE: u32 = 2;

/// Arguments of `shardlab place`.
#[derive(Debug, Clone, clap::Args)]
pub struct PlaceArgs {
    /// A strategy such as `ring`, `"ring, 150 vnodes"` or `"slots, 1024 slots"`, or `all`.
    /// Repeatable.
    #[arg(long = "strategy", default_value = "all")]
    strategies: Vec<String>,
    /// Number of nodes, named n1, n2 and so on.
    #[arg(long, default_value_t = 10)]
    nodes: u32,
    /// Key file, or `-` for standard input; by default, 100,000 generated keys of 1,000 tenants.
    #[arg(long)]
    keys: Option<PathBuf>,
    /// Key column: a number from 1 if the file has no header row, otherwise a name.
    #[arg(long, default_value = "1")]
    column: String,
    /// Number of nodes to add in one step.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u32).range(..=1000))]
    add: u32,
    /// Name of a node to remove. Repeatable.
    #[arg(long)]
    remove: Vec<String>,
    /// Fraction of the keys that a range query covers.
    #[arg(long, default_value = "1%")]
    scans: String,
    /// Print one line of JSON per strategy.
    #[arg(long)]
    json: bool,
}

/// Prints the comparison. Returns true (success), since the command has no check that could fail.
pub fn place(args: &PlaceArgs) -> Result<bool, PlaceError> {
    let files = Rc::new(read_key_file(args)?);
    if args.column == "0" {
        return Err(PlaceError::ColumnZero);
    }
    let mut strategies: Vec<String> = Vec::new();
    for strategy in &args.strategies {
        match strategy.as_str() {
            "all" => strategies.extend(STRATEGIES.map(String::from)),
            name => strategies.push(name.to_owned()),
        }
    }
    let mut reports = Vec::new();
    // Analyze one strategy at a time to bound memory use.
    for strategy in strategies {
        reports.push(analyze(args, &strategy, &files)?);
    }
    // All strategies load the same keys, so one warning covers them.
    if let Some(warning) = reports.iter().find_map(|report| report.load_warning.as_ref()) {
        eprintln!("{warning}");
    }
    if args.json {
        for report in &reports {
            println!("{}", report.json());
        }
    } else {
        print!("{}", render_table(&reports));
    }
    Ok(true)
}

/// Reads `--keys`, if given, as the file that the generated scenario calls `keys`.
fn read_key_file(args: &PlaceArgs) -> Result<Files, PlaceError> {
    let mut files = Files::new();
    let Some(path) = &args.keys else { return Ok(files) };
    let bytes = fs::read_bytes(path)?;
    if column_of(&bytes, &args.column).next().is_none() {
        return Err(PlaceError::EmptyColumn { path: path.clone(), column: args.column.clone() });
    }
    files.insert("keys".into(), bytes.into());
    Ok(files)
}

/// The cells of a [`ComparisonRow`], in the order in which the placement lab lists them.
#[derive(Clone, Copy)]
enum Measure {
    /// The ratio of the highest node load to the mean.
    Balance,
    /// The coefficient of variation of the load.
    LoadCv,
    MovedIfOneJoins,
    MovedIfOneLeaves,
    /// Nodes per range query.
    FanOut,
    MemoryBytes,
}

/// The measurements of one strategy.
struct StrategyReport {
    strategy: String,
    /// The key distribution before and after applying `--add` and `--remove`.
    before: AnalysisView,
    after: AnalysisView,
    /// One cell for each [`Measure`].
    row: ComparisonRow,
    lookup_ns: f64,
    /// Set if only a part of the key file was loaded.
    load_warning: Option<String>,
}

fn scenario_source(args: &PlaceArgs, strategy: &str) -> String {
    let mut text = format!("place {strategy}, {} nodes, scans {}\n", args.nodes, args.scans);
    if args.keys.is_some() {
        let _ = writeln!(text, "load file keys column \"{}\"", args.column);
    } else {
        text.push_str("load 100000 keys \"{tenant}:{n}\"\n");
    }
    let added_name = |number: u32| format!("n{}", u64::from(args.nodes) + u64::from(number));
    let added: Vec<String> = (1..=args.add).map(added_name).collect();
    if !added.is_empty() {
        let _ = writeln!(text, "at 1ms join {}", added.join(" "));
    }
    if !args.remove.is_empty() {
        let _ = writeln!(text, "at 2ms leave {}", args.remove.join(" "));
    }
    text
}

fn analyze(
    args: &PlaceArgs,
    strategy: &str,
    files: &Rc<Files>,
) -> Result<StrategyReport, PlaceError> {
    let text = scenario_source(args, strategy);
    let mut session = Session::open_with_files(LABS, &text, files.clone());
    let render = |diagnostic: &Diagnostic| {
        let span = diagnostic.start as usize..diagnostic.end as usize;
        let (file, message) = ("<options>", diagnostic.message.as_str());
        SourceDiagnostic { file, text: &text, span, severity: Severity::Error, message }.render()
    };
    let diagnostics: String = session.diagnostics().iter().map(render).collect();
    if !diagnostics.is_empty() {
        return Err(PlaceError::InvalidOptions { diagnostics });
    }
    let unsupported = || PlaceError::UnsupportedStrategy(strategy.into());
    let before = placement::view::views::analysis_view(session.cluster_nodes(CLUSTER_INDEX))
        .ok_or_else(unsupported)?;
    while !session.compute(EVENTS_PER_STEP) {}
    let mut load_warning = None;
    for warning in session.runtime_warnings() {
        // A refused change would otherwise look like one that moved no keys.
        if warning.line != LOAD_LINE {
            return Err(PlaceError::InvalidOptions { diagnostics: warning.message });
        }
        load_warning = Some(warning.message);
    }
    session.seek(session.end());
    let after = placement::view::views::analysis_view(session.cluster_nodes(CLUSTER_INDEX))
        .ok_or_else(unsupported)?;
    let row = placement::view::views::comparison_row(session.cluster_nodes(CLUSTER_INDEX))
        .ok_or_else(unsupported)?;
    let lookup_ns = (0..TIMING_RUNS).map(|_| time_lookup_ns(&session)).fold(f64::MAX, f64::min);
    Ok(StrategyReport {
        strategy: strategy.to_owned(),
        before,
        after,
        row,
        lookup_ns,
        load_warning,
    })
}

/// The mean wall-clock time to find a key's node, in nanoseconds.
fn time_lookup_ns(session: &Session) -> f64 {
    let started = Instant::now();
    let result =
        placement::view::views::benchmark_lookups(session.cluster_nodes(CLUSTER_INDEX), LOOKUPS);
    let lookup_count = std::hint::black_box(result).lookup_count;
    started.elapsed().as_nanos() as f64 / lookup_count.max(1) as f64
}

impl StrategyReport {
    fn moved_fraction(&self) -> f64 {
        self.after.total_moved as f64 / f64::from(self.after.keys.max(1))
    }

    fn json(&self) -> Value {
        let distribution = |view: &AnalysisView| -> BTreeMap<String, Value> {
            let nodes = view.nodes.iter().map(|node| {
                let share = f64::from(node.key_space_ppm) / 1e6;
                // `arc` is the node's fraction of the hash space.
                (node.name.clone(), json!({ "keys": node.keys, "arc": share }))
            });
            nodes.collect()
        };
        let cell = |measure: Measure| {
            self.row.cells.get(measure as usize).map_or(0.0, |cell| cell.millionths as f64 / 1e6)
        };
        json!({
            "strategy": self.strategy,
            "keys": self.after.keys,
            "before": distribution(&self.before),
            "after": distribution(&self.after),
            "moved": self.moved_fraction(),
            // The fraction of keys that should move in theory.
            "expected": self.after.expected_total_moved_ppm as f64 / 1e6,
            "balance": cell(Measure::Balance),
            "load_cv": cell(Measure::LoadCv),
            "moved_if_one_joins": cell(Measure::MovedIfOneJoins),
            "moved_if_one_leaves": cell(Measure::MovedIfOneLeaves),
            "fan_out": cell(Measure::FanOut),
            "memory_bytes": cell(Measure::MemoryBytes),
            "lookup_ns": self.lookup_ns,
        })
    }
}

fn render_table(reports: &[StrategyReport]) -> String {
    let headers = [
        "strategy",
        "keys",
        "moved",
        "expected",
        "max/mean",
        "load CV",
        "moved on join",
        "moved on leave",
        "fan-out",
        "memory",
        "lookup",
    ];
    let percent = |share: f64| format!("{:.1} %", share * 100.0);
    let mut rows: Vec<Vec<String>> = vec![headers.map(String::from).to_vec()];
    for report in reports {
        let expected = report.after.expected_total_moved_ppm as f64 / 1e6;
        let mut row = vec![
            report.strategy.clone(),
            report.after.keys.to_string(),
            percent(report.moved_fraction()),
            // Zero means no prediction, as for strategies that assign keys explicitly.
            if expected > 0.0 { percent(expected) } else { String::from("–") },
        ];
        row.extend(report.row.cells.iter().map(shardlab::session::metric_source::Number::format));
        row.push(format!("{:.0} ns", report.lookup_ns));
        rows.push(row);
    }
    align_columns(&rows)
}

/// Aligns the first column, which holds names, to the left, and the numbers to the right.
fn align_columns(rows: &[Vec<String>]) -> String {
    let column_count = rows.first().map_or(0, Vec::len);
    let widths: Vec<usize> = (0..column_count)
        .map(|index| rows.iter().map(|row| row[index].chars().count()).max().unwrap_or(0))
        .map(|width| width.min(MAX_COLUMN_WIDTH))
        .collect();
    let mut text = String::new();
    for row in rows {
        let cells = row.iter().zip(&widths).enumerate().map(|(index, (cell, width))| match index {
            0 => format!("{cell:<width$}"),
            _ => format!("{cell:>width$}"),
        });
        let _ = writeln!(text, "{}", cells.collect::<Vec<_>>().join("  ").trim_end());
    }
    text
}
