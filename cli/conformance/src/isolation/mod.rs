//! `shardlab conformance isolation`: replays PostgreSQL's isolation tests and Hermitage.
//!
//! A PostgreSQL spec defines sessions whose steps are `(name, SQL)` pairs. A *permutation* is one
//! interleaving of those steps. A *listing* is a Hermitage test's SQL transcript.

mod database;
pub mod hermitage;
pub mod listing;
mod replicated;
pub mod spec;

use std::path::{Path, PathBuf};

use shardlab::sql::parse::parse;
use shardlab::sql::parse::statement::Statement;
use shardlab::sql::value::Row;
use shardlab::sql::{Dialect, Progress, Reply, SqlError, SqlResult, SqlState};
use shardlab_cli_support::fs;

pub use self::database::Backend;
use self::database::Database;
use self::spec::{IsolationSpec, Permutation, StepOutcome};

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
}

/// The reason for skipping a permutation.
#[derive(Debug, thiserror::Error)]
enum Unsupported {
    #[error("{0}")]
    Sql(SqlError),
    #[error("unknown step `{0}`")]
    Step(String),
}

/// Arguments of `shardlab conformance isolation`.
#[derive(Debug, Clone, clap::Args)]
pub struct IsolationArgs {
    /// Shard counts to run each specification with.
    #[arg(long, value_delimiter = ',', default_value = "1,3")]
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
    pub mismatches: Vec<String>,
    /// Reasons for skipping, with counts.
    pub unsupported: Vec<(String, usize)>,
}

impl SpecResults {
    #[must_use]
    pub fn skipped(&self) -> usize {
        self.unsupported.iter().map(|(_, count)| count).sum()
    }

    fn skip(&mut self, reason: String, count: usize) {
        match self.unsupported.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, total)) => *total += count,
            None => self.unsupported.push((reason, count)),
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
            let (spec, permutations) = load_spec(&path, &name)?;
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
    if total > 0 || !ran_hermitage {
        println!(
            "{matched} of {total} permutations match PostgreSQL, {skipped} skipped as unsupported"
        );
        passed &= total > 0 && matched == total;
    }
    Ok(passed)
}

/// Reads a spec, and its permutations from `../expected/<name>.out`.
pub fn load_spec(
    path: &Path,
    name: &str,
) -> Result<(IsolationSpec, Vec<Permutation>), IsolationError> {
    let with_path = |source| IsolationError::Spec { path: path.into(), source };
    let spec = spec::parse_spec(&fs::read(path)?).map_err(with_path)?;
    let folder = path.parent().and_then(Path::parent).unwrap_or(Path::new("."));
    let expected = fs::read(&folder.join("expected").join(format!("{name}.out")))?;
    let permutations = spec::parse_expected(&expected, &spec);
    if permutations.len() != spec.permutation_count()
        || permutations.iter().any(|it| it.steps.is_empty())
    {
        return Err(with_path(spec::SpecError::MissingPermutations));
    }
    Ok((spec, permutations))
}

fn summary_line(name: &str, shards: usize, permutations: usize, results: &SpecResults) -> String {
    let (matched, rate) = (results.matched, results.matched * 100 / permutations);
    let mut line = format!(
        "{name}: {shards} shards: {matched} of {permutations} permutations match PostgreSQL ({rate} %)"
    );
    if results.different_abort + results.extra_abort > 0 {
        let (different_abort, extra_abort) = (results.different_abort, results.extra_abort);
        line += &format!(
            "; {different_abort} with a different abort, {extra_abort} with an extra abort, all \
             serializable"
        );
    }
    for (reason, count) in &results.unsupported {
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
                    && runner.check_serializable(spec) =>
            {
                let postgres_also_aborted =
                    permutation.events.iter().any(|(_, outcome)| is_serialization_failure(outcome));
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
            Err(reason) => results.skip(reason.to_string(), 1),
        }
    }
    results
}

fn is_serialization_failure(outcome: &StepOutcome) -> bool {
    matches!(
        outcome,
        StepOutcome::Failed(code) if code == SqlState::SerializationFailure.code()
    )
}

/// The step that a session is executing.
#[derive(Default)]
struct PendingStep {
    name: String,
    remaining_statements: Vec<String>,
    /// The rows of its queries so far.
    rows: Option<Vec<Vec<String>>>,
}

struct PermutationRunner {
    database: Box<dyn Database>,
    /// By session index. The database's session IDs are these indexes plus one.
    pending: Vec<PendingStep>,
    /// Step names and their outcomes, in the order observed.
    events: Vec<(String, StepOutcome)>,
    /// Names of the steps started so far.
    started: Vec<String>,
}

/// Sorts result rows unless the step has `ORDER BY`.
fn normalize(
    spec: &IsolationSpec,
    (name, outcome): &(String, StepOutcome),
) -> (String, StepOutcome) {
    let mut steps = spec.sessions.iter().flat_map(|session| &session.steps);
    let sql = steps.find(|(step, _)| step == name).map_or("", |(_, sql)| sql.as_str());
    let mut outcome = outcome.clone();
    if let StepOutcome::Rows(rows) = &mut outcome
        && !shardlab::sql::parse::scanner::has_phrase(sql, &["order", "by"])
    {
        rows.sort();
    }
    (name.clone(), outcome)
}

/// The sorted rows of each table that the spec's setup creates.
fn dump_tables(spec: &IsolationSpec, database: &mut dyn Database) -> SqlResult<Vec<Vec<Row>>> {
    let mut tables = Vec::new();
    for text in &spec.setup {
        for (statement, _) in parse(text, Dialect::Postgres)? {
            if let Statement::CreateTable(table) = statement {
                let mut rows = database.run(&format!("select * from {}", table.name.text))?.rows;
                rows.sort();
                tables.push(rows);
            }
        }
    }
    Ok(tables)
}

fn all_orderings(items: &[usize]) -> Vec<Vec<usize>> {
    let Some((first, rest)) = items.split_first() else { return vec![Vec::new()] };
    let insert_at = |permutation: &Vec<usize>, index: usize| {
        let mut permutation = permutation.clone();
        permutation.insert(index, *first);
        permutation
    };
    all_orderings(rest)
        .iter()
        .flat_map(|permutation| {
            (0..=permutation.len()).map(|index| insert_at(permutation, index)).collect::<Vec<_>>()
        })
        .collect()
}

/// Timeouts and failures of the cluster itself, which are mismatches.
const CLUSTER_ERRORS: [SqlState; 4] = [
    SqlState::QueryCanceled,
    SqlState::StatementCompletionUnknown,
    SqlState::SerializationFailure,
    SqlState::InternalError,
];

fn classify_reply(reply: Result<Reply, SqlError>) -> Result<StepOutcome, Unsupported> {
    match reply {
        Ok(reply) if reply.columns.is_empty() => Ok(StepOutcome::Done),
        Ok(reply) => {
            let cell = |value: &shardlab::sql::Value| match value {
                shardlab::sql::Value::Null => String::new(),
                value => value.to_text(Dialect::Postgres).trim().to_owned(),
            };
            Ok(StepOutcome::Rows(
                reply.rows.iter().map(|row| row.iter().map(cell).collect()).collect(),
            ))
        }
        Err(error) if error.state == SqlState::FeatureNotSupported => Err(Unsupported::Sql(error)),
        Err(error) => Ok(StepOutcome::Failed(error.state.code().into())),
    }
}

fn statements(text: &str) -> Result<Vec<String>, Unsupported> {
    let parsed = parse(text, Dialect::Postgres).map_err(Unsupported::Sql)?;
    let source_text = |span: shardlab::sql::error::Span| {
        text.get(span.start as usize..span.end as usize).unwrap_or_default().to_owned()
    };
    Ok(parsed.into_iter().map(|(_, span)| source_text(span)).collect())
}

impl PermutationRunner {
    fn new(backend: Backend) -> Self {
        Self {
            database: backend.open(),
            pending: Vec::new(),
            events: Vec::new(),
            started: Vec::new(),
        }
    }

    /// Returns the first mismatch, if any.
    fn run(
        &mut self,
        spec: &IsolationSpec,
        permutation: &Permutation,
    ) -> Result<Option<String>, Unsupported> {
        for text in &spec.setup {
            for statement in statements(text)? {
                self.database.run(&statement).map_err(Unsupported::Sql)?;
            }
        }
        for (index, session) in spec.sessions.iter().enumerate() {
            self.pending.push(PendingStep::default());
            if let Some(setup) = &session.setup {
                self.pending[index].remaining_statements = statements(setup)?;
                self.resume(index, None)?;
            }
        }
        if let Some((_, StepOutcome::Failed(code))) =
            self.events.drain(..).find(|(_, it)| matches!(it, StepOutcome::Failed(_)))
        {
            return Ok(Some(format!("a session's setup failed with SQLSTATE {code}")));
        }
        for name in &permutation.steps {
            let sql_of_step = |session: &spec::SpecSession| {
                session.steps.iter().find(|(step, _)| step == name).map(|(_, sql)| sql.clone())
            };
            let found = spec.sessions.iter().enumerate();
            let found =
                found.filter_map(|(index, session)| Some((index, sql_of_step(session)?))).next();
            let (index, sql) = found.ok_or_else(|| Unsupported::Step(name.clone()))?;
            if self.database.is_blocked(index as u32 + 1) {
                return Ok(Some(format!("cannot start {name}: its session is blocked")));
            }
            self.started.push(name.clone());
            self.pending[index] = PendingStep {
                name: name.clone(),
                remaining_statements: statements(&sql)?,
                rows: None,
            };
            self.resume(index, None)?;
            while let Some((session, reply)) = self.database.resume_next_blocked() {
                self.resume(session as usize - 1, Some(reply))?;
            }
        }
        Ok(self.first_mismatch(spec, permutation))
    }

    /// Runs a session's step until it completes, fails or blocks.
    /// `reply` is the result of the statement on which the step was blocked, if any.
    fn resume(
        &mut self,
        index: usize,
        mut reply: Option<Result<Reply, SqlError>>,
    ) -> Result<(), Unsupported> {
        let name = self.pending[index].name.clone();
        loop {
            let result = match reply.take() {
                Some(reply) => reply,
                None if self.pending[index].remaining_statements.is_empty() => return Ok(()),
                None => {
                    let text = self.pending[index].remaining_statements.remove(0);
                    match self.database.start(index as u32 + 1, &text) {
                        Progress::Done(reply) => reply,
                        Progress::Blocked => {
                            self.events.push((name, StepOutcome::Blocked));
                            return Ok(());
                        }
                    }
                }
            };
            let outcome = classify_reply(result)?;
            let failed = matches!(outcome, StepOutcome::Failed(_));
            if let StepOutcome::Rows(rows) = &outcome {
                self.pending[index].rows.get_or_insert_default().extend_from_slice(rows);
            }
            if failed || self.pending[index].remaining_statements.is_empty() {
                let rows = self.pending[index].rows.take().filter(|_| !failed);
                self.events.push((name, rows.map_or(outcome, StepOutcome::Rows)));
                self.pending[index].remaining_statements.clear();
                return Ok(());
            }
        }
    }

    /// Whether we abort a transaction, and all results agree until only one side aborts.
    fn differs_first_by_an_abort(&self, spec: &IsolationSpec, permutation: &Permutation) -> bool {
        let is_abort = |(_, outcome): &(String, StepOutcome)| is_serialization_failure(outcome);
        let mut pairs = self.events.iter().zip(&permutation.events);
        let difference =
            pairs.find(|(ours, theirs)| normalize(spec, ours) != normalize(spec, theirs));
        self.events.iter().any(is_abort)
            && difference.is_some_and(|(ours, theirs)| is_abort(ours) || is_abort(theirs))
    }

    /// Whether some serial order of the committed sessions yields the same results and final state.
    fn check_serializable(&mut self, spec: &IsolationSpec) -> bool {
        let has_no_failed_step = |index: usize| {
            let in_session =
                |name: &str| spec.sessions[index].steps.iter().any(|(step, _)| step == name);
            let mut session_events = self.events.iter().filter(|(name, _)| in_session(name));
            !session_events.any(|(_, observed)| matches!(observed, StepOutcome::Failed(_)))
        };
        let committed: Vec<usize> =
            (0..spec.sessions.len()).filter(|index| has_no_failed_step(*index)).collect();
        let Ok(final_rows) = dump_tables(spec, &mut *self.database) else { return false };
        let observed: Vec<(String, StepOutcome)> = self.normalized_events(spec);
        all_orderings(&committed).into_iter().any(|session_order| {
            let mut replay = Self::new(Backend { shards: 1, replicated: false });
            let names: Vec<String> = session_order
                .iter()
                .flat_map(|index| {
                    let in_session = |name: &String| {
                        spec.sessions[*index].steps.iter().any(|(step, _)| step == name)
                    };
                    let started = self.started.iter().filter(|name| in_session(name));
                    started.cloned().collect::<Vec<_>>()
                })
                .collect();
            let steps = Permutation { steps: names, events: Vec::new() };
            // The replay has no expected events, so the mismatch that `run` reports is ignored.
            let succeeded = replay.run(spec, &steps).is_ok();
            let replayed = replay.normalized_events(spec);
            succeeded
                && replayed.iter().all(|event| observed.contains(event))
                && dump_tables(spec, &mut *replay.database).is_ok_and(|rows| rows == final_rows)
        })
    }

    /// Excludes lock waits.
    fn normalized_events(&self, spec: &IsolationSpec) -> Vec<(String, StepOutcome)> {
        let completions =
            self.events.iter().filter(|(_, outcome)| *outcome != StepOutcome::Blocked);
        completions.map(|event| normalize(spec, event)).collect()
    }

    fn first_mismatch(&self, spec: &IsolationSpec, permutation: &Permutation) -> Option<String> {
        let count = self.events.len().max(permutation.events.len());
        (0..count).find_map(|index| {
            let (actual, expected) = (self.events.get(index), permutation.events.get(index));
            let (actual, expected) =
                (actual.map(|it| normalize(spec, it)), expected.map(|it| normalize(spec, it)));
            (actual != expected).then(|| format!("expected {expected:?}, found {actual:?}"))
        })
    }
}
