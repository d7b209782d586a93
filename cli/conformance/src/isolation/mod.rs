//! `shardlab conformance isolation`: replays PostgreSQL's isolation tests and Hermitage.
//!
//! Both suites run the statements of a few concurrent sessions in a fixed order, and record which
//! statements waited, which failed and what they read. We run the same order and compare.
//!
//! - A PostgreSQL *spec* defines sessions, each with named *steps* of SQL. A *permutation* is one
//!   order of those steps. [`spec`] parses these files, and `runner` replays them on our SQL
//!   engine.
//! - Hermitage tests several products. A *listing* is the annotated transcript of one test on one
//!   product. [`hermitage`] and [`listing`] replay them on the transactions lab's model of it.
//!
//! Two serializable databases can choose different transactions to abort. A permutation that
//! differs in this way is counted separately from a wrong result, although it does not pass.

mod database;
pub mod hermitage;
pub mod listing;
mod replicated;
mod runner;
pub mod spec;

use std::path::{Path, PathBuf};

use shardlab::base::number::pluralize;
use shardlab::sql::SqlState;
use shardlab_cli_support::fs;

pub use self::database::Backend;
use self::runner::{PermutationRunner, Unsupported};
use self::spec::{IsolationSpec, Permutation, StepEvent};

/// The errors that a cluster returns when it times out or malfunctions. During setup they count as
/// a mismatch, whereas any other error means that the spec uses SQL that we lack.
const CLUSTER_ERRORS: [SqlState; 4] = [
    SqlState::QueryCanceled,
    SqlState::StatementCompletionUnknown,
    SqlState::SerializationFailure,
    SqlState::InternalError,
];

/// Isolation tests could not be run.
#[derive(Debug, thiserror::Error)]
pub enum IsolationError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("cannot parse {path}")]
    Spec { path: PathBuf, source: spec::SpecError },
    #[error("cannot replay {path}")]
    Listing { path: PathBuf, source: listing::ListingError },
    #[error("the scenario for `{0}` is invalid")]
    InvalidCase(String),
    #[error("expected the table of published results in Hermitage's README.md")]
    NoPublishedResults,
}

/// Arguments of `shardlab conformance isolation`.
#[derive(Debug, Clone, clap::Args)]
pub struct IsolationArgs {
    /// Shard counts to run each specification with.
    #[arg(long, value_delimiter = ',', default_value = "1,3")]
    #[arg(value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(1..))]
    pub shards: Vec<usize>,
    /// Run the specifications over the simulated network, with 3 replicas per shard and 2 gateways.
    #[arg(long)]
    pub replicated: bool,
    /// Maximum number of differences to print per specification.
    #[arg(long, alias = "show", default_value_t = 1)]
    pub max_failures: usize,
    /// A Hermitage checkout, or PostgreSQL `.spec` files or directories of them. Expected output is
    /// read from `../expected`, relative to each file.
    #[arg(required = true)]
    pub paths: Vec<PathBuf>,
}

/// Permutation counts by outcome.
#[derive(Debug, Default)]
pub struct SpecResults {
    /// Identical to PostgreSQL.
    pub matched: usize,
    /// Serializable, but a different transaction or statement failed than in PostgreSQL.
    pub different_abort: usize,
    /// Serializable, with a serialization failure where PostgreSQL had none.
    pub extra_abort: usize,
    /// A description of each permutation with a wrong result.
    pub mismatches: Vec<String>,
    /// The skipped permutations, in the order in which their reasons first occurred.
    pub unsupported: Vec<Skipped>,
}

/// The permutations that were skipped for the same reason.
#[derive(Debug)]
pub struct Skipped {
    pub reason: String,
    pub count: usize,
}

impl SpecResults {
    /// The number of permutations that use SQL that we do not support.
    #[must_use]
    pub fn skipped(&self) -> usize {
        self.unsupported.iter().map(|skipped| skipped.count).sum()
    }

    fn skip(&mut self, reason: String) {
        match self.unsupported.iter_mut().find(|skipped| skipped.reason == reason) {
            Some(skipped) => skipped.count += 1,
            None => self.unsupported.push(Skipped { reason, count: 1 }),
        }
    }
}

/// Returns whether there were tests, and all of them reproduced the expected output.
pub fn isolation(args: &IsolationArgs) -> Result<bool, IsolationError> {
    let (mut passed, mut ran_hermitage) = (true, false);
    let (mut total, mut matched, mut skipped) = (0, 0, 0);
    for path in &args.paths {
        // This file identifies a Hermitage checkout.
        if path.join("postgres.md").is_file() {
            passed &= hermitage::run(path)?;
            ran_hermitage = true;
            continue;
        }
        for path in fs::expand_dirs(&[path], &["spec"])? {
            let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let LoadedSpec { spec, permutations } = load_spec(&path, &name)?;
            for shards in &args.shards {
                let backend = Backend { shards: *shards, replicated: args.replicated };
                let results = run_spec(&spec, &permutations, backend);
                println!("{}", summary_line(&name, *shards, permutations.len(), &results));
                for mismatch in results.mismatches.iter().take(args.max_failures) {
                    eprintln!("  {mismatch}");
                }
                total += permutations.len();
                matched += results.matched;
                skipped += results.skipped();
            }
        }
    }
    // A run of Hermitage alone needs no specs. Otherwise, finding no permutation is a failure.
    if total > 0 || !ran_hermitage {
        println!(
            "{matched} of {total} permutations match PostgreSQL, {skipped} skipped as unsupported"
        );
        passed &= total > 0 && matched == total;
    }
    Ok(passed)
}

/// A spec together with PostgreSQL's results for it.
#[derive(Debug)]
pub struct LoadedSpec {
    pub spec: IsolationSpec,
    pub permutations: Vec<Permutation>,
}

/// Reads a spec, and its permutations from `../expected/<name>.out`.
pub fn load_spec(path: &Path, name: &str) -> Result<LoadedSpec, IsolationError> {
    let with_path = |source| IsolationError::Spec { path: path.into(), source };
    let spec = spec::parse_spec(&fs::read(path)?).map_err(with_path)?;
    let expected = fs::read(&path.with_file_name(format!("../expected/{name}.out")))?;
    let permutations = spec::parse_expected(&expected, &spec);
    // A truncated file of expected output must not pass by testing less.
    if permutations.len() != spec.permutation_count()
        || permutations.iter().any(|permutation| permutation.steps.is_empty())
    {
        return Err(with_path(spec::SpecError::MissingPermutations));
    }
    Ok(LoadedSpec { spec, permutations })
}

fn summary_line(name: &str, shards: usize, permutations: usize, results: &SpecResults) -> String {
    let (matched, rate) = (results.matched, results.matched * 100 / permutations);
    let shards = pluralize(shards, "shard");
    let mut line = format!(
        "{name}: {shards}: {matched} of {permutations} permutations match PostgreSQL ({rate} %)"
    );
    if results.different_abort + results.extra_abort > 0 {
        let (different_abort, extra_abort) = (results.different_abort, results.extra_abort);
        line += &format!(
            "; {different_abort} with a different abort, {extra_abort} with an extra abort, all \
             serializable"
        );
    }
    for Skipped { reason, count } in &results.unsupported {
        line += &format!("; {count} skipped: {reason}");
    }
    line
}

/// Runs each permutation on a fresh cluster.
#[must_use]
pub fn run_spec(
    spec: &IsolationSpec,
    permutations: &[Permutation],
    backend: Backend,
) -> SpecResults {
    let mut results = SpecResults::default();
    for permutation in permutations {
        let mut runner = PermutationRunner::new(backend);
        match runner.run(spec, permutation) {
            Ok(None) => results.matched += 1,
            Ok(Some(_mismatch))
                if runner.differs_first_by_an_abort(spec, permutation)
                    && runner.is_serializable(spec) =>
            {
                let postgres_also_aborted =
                    permutation.events.iter().any(StepEvent::is_serialization_failure);
                if postgres_also_aborted {
                    results.different_abort += 1;
                } else {
                    results.extra_abort += 1;
                }
            }
            Ok(Some(mismatch)) => {
                results.mismatches.push(format!("{}: {mismatch}", permutation.steps.join(" ")));
            }
            Err(Unsupported::Sql(error)) if CLUSTER_ERRORS.contains(&error.state) => {
                results.mismatches.push(format!("{}: {error}", permutation.steps.join(" ")));
            }
            Err(reason) => results.skip(reason.to_string()),
        }
    }
    results
}
