//! `cargo xtask bench`: runs benchmarks and writes their results into `docs/benchmarks.md`.
//!
//! The native benchmarks are in the `tests/peers` crate. The browser benchmarks are in
//! `tests/src/bench` and run through the `harness` binary. All of them print [`Report`]s.
//!
//! Benchmarks can be run one at a time, so each one's latest reports are kept in a data file,
//! together with the revision and the machine. The tables and the chart are rendered from that file
//! alone. The doc comments of [`Benchmark`] are the help text.

mod chart;
mod document;
mod environment;
mod results;

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use shardlab_bench_report::Report;
use xtask::browser::Engine;
use xtask::shell::{self, cargo, command, root};

use super::{build, harness, value_name};
use environment::Environment;
use results::{Results, Run};

const DOCUMENT_PATH: &str = "docs/benchmarks.md";
const RESULTS_PATH: &str = "docs/benchmarks/results.json";
const CHART_PATH: &str = "docs/benchmarks/ratios.svg";

/// The counts need an allocator of their own, which would slow down the other benchmarks.
const COUNTS_ARGS: &str = "run --quiet --profile fast --package shardlab --example counts";
const PEERS_ARGS: &str = "--release --manifest-path tests/peers/Cargo.toml";

/// Arguments of `cargo xtask bench`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Run only these benchmarks.
    benchmarks: Vec<Benchmark>,
    /// Measure the release page that is already in this directory, instead of building it.
    #[arg(long)]
    dist: Option<PathBuf>,
    /// Measure nothing, and only render the document and the chart from the recorded results.
    #[arg(long, conflicts_with_all = ["benchmarks", "dist"])]
    render: bool,
}

/// A benchmark, which has one table in the document. The order is that of the document.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Benchmark {
    /// Plans, events, allocations and instructions per simulated TPC-C transaction.
    Counts,
    /// The CPU time of a simulated TPC-C transaction, against a real one in PostgreSQL.
    TpccCpu,
    /// Lookups and queries on a million rows, against SQLite and DuckDB.
    Sql,
    /// Single-row INSERT and UPDATE, against SQLite.
    Writes,
    /// TPC-H at scale factor 1, against DuckDB.
    Tpch,
    /// Time and memory for loading TPC-C.
    TpccLoad,
    /// The sqllogictest corpus against SQLite, and its parsing against sqlparser.
    Sqllogictest,
    /// pgbench through `shardlab record`, against a direct connection.
    Record,
    /// Raft proposals, against raft-rs.
    Raft,
    /// Many Raft groups on three machines, idle and under load.
    Groups,
    /// The cost of atomic commit protocols, in simulated time.
    Commit,
    /// In-memory transactions, against a plain `BTreeMap`.
    Txn,
    /// The LSM tree and the B-tree, against fjall and redb.
    Store,
    /// Placement strategies, against published crates.
    Placement,
    /// The history checkers, against Porcupine.
    Check,
    /// The bare simulator, against NeXosim.
    Kernel,
    /// A simulation of 100 Raft groups and 1,000 shards.
    Shards,
    /// Jumps to random times in a run of a million events.
    Seek,
    /// In Chromium: downloads, first paint and time to interactive.
    PageLoad,
    /// In Chromium: the engine as WebAssembly, against the native build.
    Wasm,
    /// In Chromium: frame rates and long tasks of crowded pictures.
    Stage,
    /// In Chromium: speed and responsiveness of runs without an end.
    Live,
    /// In Chromium: playback of a minute of TPC-C.
    Tpcc,
    /// In Chromium: the time and memory that each system design needs to show its result.
    Designs,
}

impl Benchmark {
    fn runs_in_browser(self) -> bool {
        use Benchmark::{Designs, Live, PageLoad, Stage, Tpcc, Wasm};
        matches!(self, PageLoad | Wasm | Stage | Live | Tpcc | Designs)
    }

    /// `wasm` needs the native benchmarks for its baselines.
    fn needs_peers(self) -> bool {
        (!self.runs_in_browser() && self != Self::Counts) || self == Self::Wasm
    }
}

/// The page that the browser benchmarks measure, and the browser that shows it.
struct Page {
    dist: PathBuf,
    browser_version: String,
}

impl Page {
    fn prepare(dist: Option<&Path>) -> Result<Self> {
        let browser = Engine::Chromium.find_or_install()?;
        let version = shell::stdout(command(browser.binary).arg("--version"))?;
        // Debian appends the name of its release.
        let browser_version = version.split(" built on").next().unwrap_or_default().to_owned();
        let dist = match dist {
            Some(dist) => dist.to_owned(),
            None => build::release_page(/* public_url */ None)?,
        };
        Ok(Self { dist, browser_version })
    }
}

/// Runs all selected benchmarks, even after a failure. A missed target is not a failure.
pub(crate) fn run(options: &Options) -> Result<()> {
    if options.render {
        return render();
    }
    let is_explicit = !options.benchmarks.is_empty();
    let selected = if is_explicit { &options.benchmarks } else { Benchmark::value_variants() };

    // This comes before the builds, which would otherwise count as other work on the machine.
    let environment = Environment::inspect()?;
    if let Some(warning) = environment.load_warning() {
        eprintln!("warning: {warning}");
    }
    if selected.iter().any(|benchmark| benchmark.needs_peers()) {
        shell::run(&mut cargo(&format!("build {PEERS_ARGS}")))?;
    }
    let needs_page = selected.iter().any(|benchmark| benchmark.runs_in_browser());
    let page = needs_page.then(|| Page::prepare(options.dist.as_deref())).transpose()?;

    let mut failed = Vec::new();
    for &benchmark in selected {
        let name = value_name(&benchmark);
        println!("\n==> {name}");
        let page = page.as_ref().filter(|_| benchmark.runs_in_browser());
        match measure(&name, page, environment.clone()) {
            Ok(run) => record(name, run)?,
            Err(error) => {
                eprintln!("error: {error:#}");
                failed.push(name);
            }
        }
    }
    ensure!(failed.is_empty(), "failed, and not recorded: {}", failed.join(", "));
    Ok(())
}

/// Runs one benchmark: in the browser if there is a page, and otherwise natively.
fn measure(name: &str, page: Option<&Page>, environment: Environment) -> Result<Run> {
    let reports = match page {
        Some(page) => collect_reports(harness("bench")?.arg(name).arg("--dist").arg(&page.dist)),
        None if name == value_name(&Benchmark::Counts) => collect_reports(&mut cargo(COUNTS_ARGS)),
        None => collect_reports(cargo(&format!("run --quiet {PEERS_ARGS} --")).arg(name)),
    }?;
    let browser = page.map(|page| page.browser_version.clone());
    Ok(Run { environment, browser, reports })
}

/// Runs a benchmark's process, and shows each of its reports as it arrives.
fn collect_reports(benchmark: &mut Command) -> Result<Vec<Report>> {
    let mut child = benchmark.stdout(Stdio::piped()).spawn()?;
    let (mut reports, mut stray_lines) = (Vec::new(), Vec::new());
    for line in BufReader::new(child.stdout.take().context("no stdout")?).lines() {
        let line = line?;
        match serde_json::from_str(&line) {
            Ok(report) => {
                println!("{}", document::console_line(&report));
                reports.push(report);
            }
            Err(_) => stray_lines.push(line),
        }
    }
    let status = child.wait()?;
    ensure!(status.success(), "`{}` failed ({status})", shell::describe(benchmark));
    ensure!(stray_lines.is_empty(), "expected only reports, found {stray_lines:?}");
    ensure!(!reports.is_empty(), "the benchmark reported nothing");
    Ok(reports)
}

/// Saves a run at once, so that interrupting a later benchmark does not lose it.
fn record(name: String, run: Run) -> Result<()> {
    let file = root().join(RESULTS_PATH);
    let mut results = Results::read(&file)?;
    results.runs.insert(name, run);
    results.write(&file)?;
    render()
}

fn render() -> Result<()> {
    let results = Results::read(&root().join(RESULTS_PATH))?;
    let document = root().join(DOCUMENT_PATH);
    shell::write(&document, document::render(&shell::read(&document)?, &results)?)?;
    shell::write(&root().join(CHART_PATH), chart::render(&results))
}

/// The names of all benchmarks, in the document's order.
fn benchmark_names() -> impl Iterator<Item = String> {
    Benchmark::value_variants().iter().map(value_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn document_and_chart_show_the_recorded_results() -> Result<()> {
        const ADVICE: &str = "is out of date; run `cargo xtask bench --render`";
        let results = Results::read(&root().join(RESULTS_PATH))?;
        for name in results.runs.keys() {
            assert!(benchmark_names().any(|known| known == *name), "no benchmark `{name}`");
        }
        let document = shell::read(&root().join(DOCUMENT_PATH))?;
        assert!(document::render(&document, &results)? == document, "{DOCUMENT_PATH} {ADVICE}");
        let chart = shell::read(&root().join(CHART_PATH))?;
        assert!(chart::render(&results) == chart, "{CHART_PATH} {ADVICE}");
        Ok(())
    }

    #[test]
    fn a_wrong_answer_fails_but_a_missed_target_does_not() {
        let missed = r#"{"measured":{"name":"A","value":2,"unit":"s","target":{"at_most":1}}}"#;
        let run = |script: &str| collect_reports(command("sh").args(["-c", script, missed]));
        assert_eq!(run(r#"echo "$0""#).expect("a miss is a result").len(), 1);
        assert!(run(r#"echo "$0"; exit 101"#).is_err());
        assert!(run(r#"echo "$0"; echo 2 s"#).is_err());
        assert!(run("true").is_err());
    }
}
