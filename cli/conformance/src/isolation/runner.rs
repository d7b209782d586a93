//! Runs one permutation of a PostgreSQL isolation spec, and compares what happens.
//!
//! Each permutation of a spec comes with the events that PostgreSQL produced for it.
//!
//! The runner starts the steps in the permutation's order, on one thread. A step that waits for a
//! lock is recorded as blocked, and the runner goes on to the next. After each step, it resumes the
//! blocked steps that can now continue. The resulting events must equal PostgreSQL's.
//!
//! For example, let `w1` and `w2` update the same row in two transactions, and let `c1` commit the
//! first. At READ COMMITTED, the permutation `w1 w2 c1` gives four events: `w1` is done, `w2` is
//! blocked, `c1` is done, and `w2` is done.
//!
//! If the events differ because we aborted a transaction, the run may still be correct. To decide,
//! the runner replays the surviving sessions one after another, in every order, and looks for an
//! order that gives the same results and the same tables.
//!
//! The parent module defines *spec*, *step* and *permutation*.

use shardlab::sql::error::Span;
use shardlab::sql::parse::parse;
use shardlab::sql::parse::scanner::has_phrase;
use shardlab::sql::parse::statement::Statement;
use shardlab::sql::value::Row;
use shardlab::sql::{
    Dialect, Progress, Reply, SqlError, SqlResult, SqlState, Value, quote_identifier,
};

use super::database::{Backend, Database, Unblocked};
use super::spec::{IsolationSpec, Permutation, SpecSession, StepEvent, StepOutcome};

/// The reason for skipping a permutation.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unsupported {
    #[error("{0}")]
    Sql(SqlError),
    #[error("unknown step `{0}`")]
    Step(String),
}

/// The step that a session is executing.
#[derive(Default)]
struct PendingStep {
    name: String,
    remaining_statements: Vec<String>,
    /// The rows of its queries so far; `None` if it has run no query.
    rows: Option<Vec<Vec<String>>>,
}

/// A fresh database, and what one permutation has done to it so far.
pub(super) struct PermutationRunner {
    database: Box<dyn Database>,
    /// One entry for each session of the spec.
    pending: Vec<PendingStep>,
    /// The events in the order observed.
    events: Vec<StepEvent>,
    /// Names of the steps started so far.
    started: Vec<String>,
}

/// The database's ID for a session of the spec. ID 0 is reserved for the setup.
fn session_id(session_index: usize) -> u32 {
    session_index as u32 + 1
}

/// The inverse of [`session_id`].
fn index_of_session(session_id: u32) -> usize {
    session_id as usize - 1
}

impl PermutationRunner {
    pub(super) fn new(backend: Backend) -> Self {
        Self {
            database: backend.open(),
            pending: Vec::new(),
            events: Vec::new(),
            started: Vec::new(),
        }
    }

    /// Returns a description of the first difference from PostgreSQL, if there is one.
    pub(super) fn run(
        &mut self,
        spec: &IsolationSpec,
        permutation: &Permutation,
    ) -> Result<Option<String>, Unsupported> {
        self.set_up(spec)?;
        // The expected output has no events for the setup, so ours are removed.
        for event in self.events.drain(..) {
            if let StepOutcome::Failed(code) = event.outcome {
                return Ok(Some(format!("a session's setup failed with SQLSTATE {code}")));
            }
        }
        for name in &permutation.steps {
            let step = spec.step(name).ok_or_else(|| Unsupported::Step(name.clone()))?;
            let session_index = step.session_index;
            if self.database.is_blocked(session_id(session_index)) {
                return Ok(Some(format!("cannot start {name}: its session is blocked")));
            }
            self.started.push(name.clone());
            self.pending[session_index] = PendingStep {
                name: name.clone(),
                remaining_statements: split_statements(&step.sql)?,
                rows: None,
            };
            self.resume(session_index, None)?;
            while let Some(Unblocked { session, result }) = self.database.resume_next_blocked() {
                self.resume(index_of_session(session), Some(result))?;
            }
        }
        Ok(self.first_mismatch(spec, permutation))
    }

    /// Runs the spec's setup and then that of each session, which usually begins a transaction.
    fn set_up(&mut self, spec: &IsolationSpec) -> Result<(), Unsupported> {
        for text in &spec.setup {
            for statement in split_statements(text)? {
                self.database.run(&statement).map_err(Unsupported::Sql)?;
            }
        }
        for (session_index, session) in spec.sessions.iter().enumerate() {
            self.pending.push(PendingStep::default());
            if let Some(setup) = &session.setup {
                self.pending[session_index].remaining_statements = split_statements(setup)?;
                self.resume(session_index, None)?;
            }
        }
        Ok(())
    }

    /// Runs a session's step until it completes, fails or blocks, and records that as an event.
    /// `unblocked_result` is the result of the statement on which the step was blocked, if any.
    fn resume(
        &mut self,
        session_index: usize,
        mut unblocked_result: Option<SqlResult<Reply>>,
    ) -> Result<(), Unsupported> {
        let step = &mut self.pending[session_index];
        let outcome = loop {
            let result = match unblocked_result.take() {
                Some(result) => result,
                // A step without any statement yields no event.
                None if step.remaining_statements.is_empty() => return Ok(()),
                None => {
                    let sql = step.remaining_statements.remove(0);
                    match self.database.start(session_id(session_index), &sql) {
                        Progress::Done(result) => result,
                        Progress::Blocked => break StepOutcome::Blocked,
                    }
                }
            };
            match to_outcome(result)? {
                StepOutcome::Rows(rows) => step.rows.get_or_insert_default().extend(rows),
                failure @ StepOutcome::Failed(_) => {
                    step.remaining_statements.clear();
                    break failure;
                }
                StepOutcome::Done | StepOutcome::Blocked => {}
            }
            if step.remaining_statements.is_empty() {
                break step.rows.take().map_or(StepOutcome::Done, StepOutcome::Rows);
            }
        };
        self.events.push(StepEvent { step: step.name.clone(), outcome });
        Ok(())
    }

    fn first_mismatch(&self, spec: &IsolationSpec, permutation: &Permutation) -> Option<String> {
        let describe = |event: Option<StepEvent>| {
            format!("{:?}", event.map(|event| (event.step, event.outcome)))
        };
        let event_count = self.events.len().max(permutation.events.len());
        (0..event_count).find_map(|index| {
            let actual = self.events.get(index).map(|event| normalize(spec, event));
            let expected = permutation.events.get(index).map(|event| normalize(spec, event));
            (actual != expected)
                .then(|| format!("expected {}, found {}", describe(expected), describe(actual)))
        })
    }

    /// Whether the difference from PostgreSQL can be blamed on the choice of which transaction to
    /// abort, and when. An abort here means a serialization failure. Two things are required: we
    /// aborted some transaction, so we did not simply miss a conflict, and the first events that
    /// differ include an abort on either side.
    pub(super) fn differs_first_by_an_abort(
        &self,
        spec: &IsolationSpec,
        permutation: &Permutation,
    ) -> bool {
        let is_abort = StepEvent::is_serialization_failure;
        let mut pairs = self.events.iter().zip(&permutation.events);
        let difference =
            pairs.find(|(ours, theirs)| normalize(spec, ours) != normalize(spec, theirs));
        self.events.iter().any(is_abort)
            && difference.is_some_and(|(ours, theirs)| is_abort(ours) || is_abort(theirs))
    }

    /// Whether some serial order of the committed sessions yields the same results and final state.
    /// Each session is taken to be one transaction, which committed unless one of its steps failed.
    pub(super) fn is_serializable(&mut self, spec: &IsolationSpec) -> bool {
        let committed: Vec<&SpecSession> =
            spec.sessions.iter().filter(|session| !self.has_failed(session)).collect();
        let Ok(final_rows) = dump_tables(spec, &mut *self.database) else { return false };
        let observed = self.completions(spec);
        all_orderings(&committed).into_iter().any(|serial_order| {
            let Some(mut replay) = self.replay_serially(spec, &serial_order) else { return false };
            // The observed events also include those of failed sessions, which are not replayed.
            let has_same_results =
                replay.completions(spec).iter().all(|event| observed.contains(event));
            has_same_results
                && dump_tables(spec, &mut *replay.database).is_ok_and(|rows| rows == final_rows)
        })
    }

    /// Runs the steps that this runner started again on a fresh database, one session at a time.
    fn replay_serially(&self, spec: &IsolationSpec, sessions: &[&SpecSession]) -> Option<Self> {
        let mut steps = Vec::new();
        for session in sessions {
            steps.extend(self.started.iter().filter(|name| session.has_step(name)).cloned());
        }
        let mut replay = Self::new(Backend { shards: 1, replicated: false });
        // The replay has no expected events, so the mismatch that `run` reports is ignored.
        replay.run(spec, &Permutation { steps, events: Vec::new() }).ok()?;
        Some(replay)
    }

    fn has_failed(&self, session: &SpecSession) -> bool {
        let mut session_events = self.events.iter().filter(|event| session.has_step(&event.step));
        session_events.any(|event| matches!(event.outcome, StepOutcome::Failed(_)))
    }

    /// The normalized events without lock waits, which a serial run does not have.
    fn completions(&self, spec: &IsolationSpec) -> Vec<StepEvent> {
        let completions = self.events.iter().filter(|event| event.outcome != StepOutcome::Blocked);
        completions.map(|event| normalize(spec, event)).collect()
    }
}

/// Sorts result rows unless the step has `ORDER BY`, since their order is then unspecified.
fn normalize(spec: &IsolationSpec, event: &StepEvent) -> StepEvent {
    let sql = spec.step(&event.step).map_or("", |step| step.sql.as_str());
    let mut event = event.clone();
    if let StepOutcome::Rows(rows) = &mut event.outcome
        && !has_phrase(sql, &["order", "by"])
    {
        rows.sort();
    }
    event
}

/// The sorted rows of each table that the spec's setup creates.
fn dump_tables(spec: &IsolationSpec, database: &mut dyn Database) -> SqlResult<Vec<Vec<Row>>> {
    let mut tables = Vec::new();
    for text in &spec.setup {
        for parsed in parse(text, Dialect::Postgres)? {
            if let Statement::CreateTable(table) = parsed.statement {
                let name = quote_identifier(&table.name.text);
                let mut rows = database.run(&format!("select * from {name}"))?.rows;
                rows.sort();
                tables.push(rows);
            }
        }
    }
    Ok(tables)
}

/// Inserts the first item at every position of every ordering of the others.
fn all_orderings<T: Copy>(items: &[T]) -> Vec<Vec<T>> {
    let Some((first, rest)) = items.split_first() else { return vec![Vec::new()] };
    let mut orderings = Vec::new();
    for ordering_of_rest in all_orderings(rest) {
        for position in 0..=ordering_of_rest.len() {
            let mut ordering = ordering_of_rest.clone();
            ordering.insert(position, *first);
            orderings.push(ordering);
        }
    }
    orderings
}

/// Puts a statement's result in the form in which PostgreSQL's tester prints it.
fn to_outcome(result: SqlResult<Reply>) -> Result<StepOutcome, Unsupported> {
    let cell = |value: &Value| match value {
        Value::Null => String::new(),
        value => value.to_text(Dialect::Postgres).trim().to_owned(),
    };
    match result {
        Ok(reply) if reply.columns.is_empty() => Ok(StepOutcome::Done),
        Ok(reply) => {
            let rows = reply.rows.iter().map(|row| row.iter().map(cell).collect());
            Ok(StepOutcome::Rows(rows.collect()))
        }
        Err(error) if error.state == SqlState::FeatureNotSupported => Err(Unsupported::Sql(error)),
        Err(error) => Ok(StepOutcome::Failed(error.state.code().into())),
    }
}

/// The text of each statement. They are sent one at a time, because any of them can block.
fn split_statements(text: &str) -> Result<Vec<String>, Unsupported> {
    let parsed = parse(text, Dialect::Postgres).map_err(Unsupported::Sql)?;
    let source_text = |span: Span| {
        text.get(span.start as usize..span.end as usize).unwrap_or_default().to_owned()
    };
    Ok(parsed.into_iter().map(|statement| source_text(statement.span)).collect())
}
