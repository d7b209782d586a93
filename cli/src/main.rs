//! The `shardlab` command: parses the arguments, calls the subcommand and sets the exit status.
//!
//! The doc comments of [`Command`] are the help text, from which `docs/reference/cli.md` is
//! generated.

use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use clap_complete::Shell;
use include_dir::{Dir, include_dir};
use shardlab_advisor_cli::{advise, verify};
use shardlab_cli::placement::{compare, rebalance};
use shardlab_cli::scenario::compare::CompareArgs;
use shardlab_cli::scenario::{self, interleavings, keywords, link, run};
use shardlab_cli::sql::workload;
use shardlab_cli::{check, course, exercise, maelstrom, plan, sql, sweep};
use shardlab_conformance::command::ConformanceCommand;

/// Simulations make millions of small allocations, which mimalloc serves faster than the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Embedded here and not in the library, so that editing an exercise recompiles only this file.
static EXERCISES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../static/exercises");

const EXIT_STATUS: &str = "Exit status: 0 on success, 1 if a check fails, 2 on invalid input, an I/O error or \
     lack of memory.";

/// Simulate, check and query sharded and replicated systems.
#[derive(Parser)]
#[command(name = "shardlab", version, after_help = EXIT_STATUS)]
enum Command {
    /// Run scenarios and check their expectations.
    ///
    /// Exits with 1 if an expectation does not hold.
    Run(run::RunArgs),
    /// Run a what-if: the same requests and faults, with and without a change.
    ///
    /// `run` runs only the changed side of such a scenario.
    Compare(CompareArgs),
    /// Search the keyword reference of the scenario language.
    ///
    /// Exits with 1 if nothing matches.
    #[command(alias = "words")]
    Keywords {
        /// Search terms. Lists keywords that match all terms or, failing that, any term.
        terms: Vec<String>,
    },
    /// Encode a scenario as a playground link, or decode a link.
    Link(link::LinkArgs),
    /// Compare placement strategies by balance, data movement, fan-out, memory and lookup time.
    Place(compare::PlaceArgs),
    /// Recommend a sharding design for a schema and a query log.
    ///
    /// Exits with 1 if the design exceeds --max-scatter.
    #[command(aliases = ["key", "shard-key"])]
    Advise(advise::AdviseArgs),
    /// Run a design on real PostgreSQL or MongoDB servers, and check the advisor's report.
    ///
    /// Exits with 1 if the rows per shard, a statement's route or a figure of the report differs.
    Verify(verify::VerifyArgs),
    /// Record an application's statements for `advise`, or check them against a design, as a proxy
    /// in front of PostgreSQL.
    ///
    /// Give the command that runs the tests after `--`. Alternatively, point the application at the
    /// proxy, and press Ctrl-C when it is done. Authentication is passed through. Values are
    /// replaced with pseudonyms unless --values is given, and passwords are never stored.
    ///
    /// Exits with 1 if the check of --design fails or nothing was recorded, and with 3 if the
    /// command fails or is interrupted.
    Record(shardlab_record::RecordArgs),
    /// Plan capacity: peak rate, storage, shard count and cost.
    ///
    /// Numbers can end in k, M or bn. Exits with 1 if the plan is too small.
    Plan(Box<plan::PlanArgs>),
    /// Check lessons: their scenarios, figures, predictions and tasks.
    Course(course::CourseArgs),
    /// Write a node in JavaScript: list, start and grade the programming exercises.
    Exercise(exercise::ExerciseArgs),
    /// Plan the shard moves that balance a set of replica groups.
    Rebalance(rebalance::RebalanceArgs),
    /// Run every interleaving of a scenario's transactions and count anomalies and aborts.
    Interleavings(interleavings::InterleavingsArgs),
    /// Run a scenario with many seeds, on all cores.
    ///
    /// Exits with 1 unless every expectation holds for every seed.
    Sweep(sweep::SweepArgs),
    /// Merge the results of several sweeps, counting each seed once.
    ///
    /// Exits with 1 if a seed failed or is missing.
    Merge {
        /// Output files of `sweep --json`.
        #[arg(required = true)]
        files: Vec<PathBuf>,
        /// Print the summary as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Check recorded histories for linearizability or transaction isolation.
    ///
    /// Exits with 1 if a verdict is unknown or not the expected one.
    Check(check::CheckArgs),
    /// Run SQL on sharded tables and show results, plans and network traffic.
    ///
    /// Exits with 1 if a statement fails.
    Sql(sql::SqlArgs),
    /// Run TPC-C, SmallBank or YCSB and report the cost of each transaction type.
    ///
    /// Exits with 2 if the tables are inconsistent afterwards.
    Workload(workload::WorkloadArgs),
    /// Run other projects' test suites against Shardlab.
    #[command(subcommand)]
    Conformance(ConformanceCommand),
    /// Test a Maelstrom node in any language under partitions, crashes and pauses.
    ///
    /// The nodes exchange JSON lines over standard input and output, and can use the lin-kv
    /// service. They are real processes with real clocks, so a run cannot be replayed, rewound or
    /// shrunk. For runs that can, see `shardlab exercise`.
    ///
    /// Exits with 1 if the history is invalid or undecided, a reply is malformed or the nodes do
    /// not recover, and with 2 if a node fails.
    #[command(alias = "route")]
    Maelstrom(maelstrom::MaelstromArgs),
    /// Print the script with which a shell completes subcommands and options.
    ///
    /// For example, add `eval "$(shardlab completions bash)"` to ~/.bashrc.
    Completions {
        /// The shell that will read the script.
        shell: Shell,
    },
}

/// Returns the exit status of a command that was able to run.
fn execute(command: Command) -> Result<ExitCode, Box<dyn Error>> {
    let has_passed = match command {
        Command::Keywords { terms } => keywords::print_keywords(&terms),
        Command::Merge { files, json } => sweep::merge::merge(&files, json)?,
        Command::Run(args) => run::run(&args)?,
        Command::Compare(args) => scenario::compare::compare(&args)?,
        Command::Link(args) => link::link(&args)?,
        Command::Place(args) => compare::place(&args)?,
        Command::Advise(args) => advise::advise(&args).map_err(|error| error as Box<dyn Error>)?,
        Command::Verify(args) => verify::verify(&args).map_err(|error| error as Box<dyn Error>)?,
        Command::Record(args) => return Ok(shardlab_record::record(&args)?.into()),
        Command::Plan(args) => plan::plan(&args)?,
        Command::Course(args) => course::check_documents(&args)?,
        Command::Exercise(args) => exercise::exercise(&args, &EXERCISES)?,
        Command::Rebalance(args) => rebalance::run(&args)?,
        Command::Interleavings(args) => interleavings::interleavings(&args)?,
        Command::Sweep(args) => sweep::sweep(&args)?,
        Command::Check(args) => check::check(&args)?,
        Command::Sql(args) => sql::sql(&args)?,
        Command::Workload(args) => workload::workload(&args)?,
        Command::Conformance(command) => command.run()?,
        Command::Maelstrom(args) => maelstrom::run(&args)?,
        Command::Completions { shell } => print_completions(shell),
    };
    Ok(if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn print_completions(shell: Shell) -> bool {
    // The script is buffered because the generator's own panic on a closed pipe has a message that
    // `exit_on_broken_pipe` does not recognize.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Command::command(), "shardlab", &mut script);
    print!("{}", String::from_utf8_lossy(&script));
    true
}

/// `println!` panics when a reader such as `head` closes the pipe; exit quietly instead. The
/// command has not finished its checks by then, so the status must not claim success.
fn exit_on_broken_pipe() {
    /// The status that a shell reports for a process that SIGPIPE ended.
    const SIGPIPE_STATUS: i32 = 141;
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        let closed = info.payload_as_str().is_some_and(|text| {
            text.starts_with("failed printing to stdout") && text.contains("Broken pipe")
        });
        if closed {
            std::process::exit(SIGPIPE_STATUS);
        }
        default_hook(info);
    }));
}

fn main() -> ExitCode {
    exit_on_broken_pipe();
    shardlab_quickjs::install();
    match execute(Command::parse()) {
        Ok(status) => status,
        Err(error) => {
            eprintln!("{}", shardlab_cli::error::format_chain(&*error));
            ExitCode::from(2)
        }
    }
}
