//! Decides which scripted statements can be checked, at which snapshot, and when.
//!
//! A query is checked at its own snapshot. From its first write or lock on, a transaction is replayed
//! as a whole, up to the first statement that another transaction's commit may have affected. A
//! check waits until the shards have applied the commits that it depends on.

use super::Violations;
use super::client_state::{ClientState, Prepared};
use super::commits::CommitChecker;
use super::history::Epoch;
use super::reference::{Finding, Reference};
use crate::config::ClusterConfig;
use crate::event::{StatementOutcome, StatementResult};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::cell::RefCell;
use shardlab_base::number::pluralize;
use shardlab_base::{BudgetRef, Duration, Time};
use shardlab_sql::parse::statement::{IsolationLevel, Statement, TransactionControl};
use shardlab_sql::shard::MISSING_ON_SHARD;
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::{Reply, SqlState};

/// SQLSTATE classes that a lone session on a single node would not see: lost connections,
/// `SET scatter = off`, conflicts, resource limits, locks and cancellations.
const ENVIRONMENT_ERRORS: [&str; 6] = ["08", "2F", "40", "53", "55", "57"];

/// The number of recent queries that are checked again if a commit arrives below their snapshot.
const RECHECK_WINDOW: usize = 16;

#[derive(Clone, Debug)]
pub(super) struct Step {
    seq: u32,
    pub(super) statement: Rc<Statement>,
    /// Set for EXECUTE.
    pub(super) prepared: Option<Rc<Prepared>>,
    pub(super) outcome: Rc<StatementOutcome>,
}

impl Step {
    fn is_plain_query(&self) -> bool {
        let statement =
            self.prepared.as_ref().map_or(&*self.statement, |prepared| &prepared.template);
        matches!(statement, Statement::Query(query) if query.is_read_only())
    }
}

/// Statements to run in one transaction on the reference.
#[derive(Clone, Debug, Default)]
pub(super) struct Replay {
    pub(super) steps: Vec<Step>,
    /// Set if the steps include all writes of a committed transaction.
    pub(super) commit: Option<(TxnId, Timestamp)>,
    snapshot: Timestamp,
    /// The snapshot was taken no earlier than this.
    earliest: Time,
}

impl Replay {
    /// The history must be complete up to this timestamp.
    fn horizon(&self) -> Timestamp {
        self.commit.map_or(self.snapshot, |(_, timestamp)| timestamp)
    }
}

#[derive(Clone, Debug, Default)]
struct Session {
    running: Option<Rc<Statement>>,
    /// The start of the running statement.
    started_at: Option<Time>,
    /// The start of a transaction that has one snapshot for all of its statements.
    began_at: Option<Time>,
    /// The open transaction, once it has written or locked.
    writer: Option<TxnId>,
    /// The rest of the transaction cannot be replayed.
    has_diverged: bool,
    replay: Replay,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ResultChecker {
    pub(super) violations: Violations,
    correct: u64,
    /// A matching error alone does not show that the database can answer anything.
    pub(super) has_correct_reply: bool,
    partial: u64,
    /// Statements that a fault, a conflict or a limit left without a result.
    interrupted: u64,
    unchecked: u64,
    max_staleness: Duration,
    pub(super) budget: BudgetRef,
    clients: BTreeMap<Rc<str>, ClientState>,
    sessions: BTreeMap<Rc<str>, Session>,
    waiting: VecDeque<Rc<Replay>>,
    /// The latest queries that were found correct.
    recent: VecDeque<Rc<Replay>>,
    /// A cache that all checkpoints share. Each use first loads the snapshot that it needs.
    reference: Rc<RefCell<Option<Reference>>>,
}

impl ResultChecker {
    pub(super) fn configure(&mut self, config: &ClusterConfig) {
        self.max_staleness = config.spec.max_staleness.unwrap_or_default();
        self.budget = config.budget;
    }

    pub(super) fn on_started(
        &mut self,
        client: &Rc<str>,
        statement: Option<Rc<Statement>>,
        now: Time,
    ) {
        let session = self.sessions.entry(Rc::clone(client)).or_default();
        // The previous statement is still running only if the clients' node crashed.
        self.interrupted += u64::from(session.running.is_some());
        (session.running, session.started_at) = (statement, Some(now));
    }

    pub(super) fn on_completed(
        &mut self,
        seq: u32,
        outcome: &Rc<StatementOutcome>,
        commits: &CommitChecker,
    ) {
        let Some(mut session) = self.sessions.remove(&outcome.client) else { return };
        let statement = session.running.take();
        if session.writer.zip(outcome.trace.txn).is_some_and(|(open, txn)| open != txn) {
            // The client has restarted in the middle of a transaction.
            let restarted = Session { started_at: session.started_at, ..Session::default() };
            self.end_transaction(core::mem::replace(&mut session, restarted));
        }
        if let Some(statement) = statement {
            let client = self.clients.entry(Rc::clone(&outcome.client)).or_default();
            client.observe(&statement, outcome);
            if client.may_keep_snapshot && outcome.in_block {
                session.began_at = session.began_at.or(session.started_at);
            }
            let prepared = client.prepared_for(&statement);
            let step = Step { seq, statement, prepared, outcome: Rc::clone(outcome) };
            self.add_step(&mut session, step, commits);
        } else {
            self.unchecked += 1;
        }
        if outcome.in_block {
            self.sessions.insert(Rc::clone(&outcome.client), session);
            return;
        }
        if let Some(commit) = &outcome.trace.commit
            && !session.has_diverged
        {
            session.replay.commit = session.writer.zip(Some(commit.timestamp));
        }
        self.end_transaction(session);
    }

    fn end_transaction(&mut self, session: Session) {
        self.waiting.extend(session.writer.map(|_| Rc::new(session.replay)));
    }

    fn add_step(&mut self, session: &mut Session, step: Step, commits: &CommitChecker) {
        use TransactionControl::{Begin, Release, RollbackTo, Savepoint, Set};
        match (&*step.statement, &step.outcome.result) {
            (_, StatementResult::Partial { .. }) => self.partial += 1,
            (_, StatementResult::TimedOut(_) | StatementResult::Unknown(_)) => {
                self.interrupted += 1;
            }
            (_, StatementResult::Error(error))
                if ENVIRONMENT_ERRORS.contains(&&error.state.code()[..2]) =>
            {
                self.interrupted += 1;
            }
            // The reference knows neither the columns of each shard nor DEALLOCATE.
            (_, StatementResult::Error(error))
                if error.message.ends_with(MISSING_ON_SHARD)
                    || error.state == SqlState::InvalidSqlStatementName =>
            {
                self.unchecked += 1;
            }
            (Statement::Transaction(control), StatementResult::Done(_)) => match control {
                Begin(modes) | Set(modes)
                    if modes.level.is_some_and(|it| it != IsolationLevel::ReadCommitted) =>
                {
                    session.began_at = session.began_at.or(session.started_at);
                }
                Savepoint(_) | Release(_) | RollbackTo(_) => session.replay.steps.push(step),
                _ => {}
            },
            (
                Statement::Query(_)
                | Statement::Insert(_)
                | Statement::Update(_)
                | Statement::Delete(_)
                | Statement::Truncate(_)
                | Statement::Execute(_),
                _,
            ) => self.add_data_step(session, step, commits),
            _ if let Some(replay) = table_fill(&step, commits) => {
                self.waiting.push_back(Rc::new(replay));
            }
            (statement, result) => {
                session.has_diverged |= may_write_rows(statement);
                let is_bare_success = result.reply().is_some_and(|reply| reply.columns.is_empty());
                self.unchecked += u64::from(!is_bare_success || may_write_rows(statement));
            }
        }
    }

    fn add_data_step(&mut self, session: &mut Session, step: Step, commits: &CommitChecker) {
        let (txn, Some(snapshot)) = (step.outcome.trace.txn, step.outcome.trace.snapshot) else {
            self.unchecked += 1;
            return;
        };
        // Only a follower read has no transaction ID.
        let staleness = if txn.is_none() { self.max_staleness } else { Duration::ZERO };
        let start = session.began_at.or(session.started_at).unwrap_or_default();
        let earliest = Time(start.0.saturating_sub(staleness.0));
        self.check_freshness(step.seq, snapshot, commits.acknowledged_by(earliest));
        session.has_diverged |= step.outcome.trace.had_writes && session.writer.is_none();
        if session.writer.is_none() && !session.has_diverged {
            if step.is_plain_query() {
                let replay = Replay { steps: vec![step], commit: None, snapshot, earliest };
                return self.waiting.push_back(Rc::new(replay));
            }
            (session.writer, session.replay.snapshot, session.replay.earliest) =
                (txn, snapshot, earliest);
        }
        session.has_diverged |= commits.has_other_writer(txn, session.replay.snapshot);
        if session.has_diverged {
            self.unchecked += 1;
        } else {
            session.replay.steps.push(step);
        }
    }

    fn check_freshness(&mut self, seq: u32, snapshot: Timestamp, required: Timestamp) {
        if snapshot < required {
            let description =
                format!("snapshot {snapshot} lacks the acknowledged commit {required}");
            self.violations.record(Some(seq), Err(description));
        }
    }

    /// A one-phase commit may fall below an earlier query's snapshot only if the result is the same.
    pub(super) fn on_commit(&mut self, timestamp: Timestamp) {
        self.recent.retain(|replay| {
            let is_visible = timestamp <= replay.snapshot;
            if is_visible {
                self.correct -= 1;
                self.waiting.push_back(Rc::clone(replay));
            }
            !is_visible
        });
    }

    pub(super) fn check_settled(&mut self, commits: &CommitChecker) {
        while let Some(replay) = self.waiting.pop_front_if(|it| commits.is_settled(it.horizon())) {
            self.check(&replay, commits);
        }
    }

    pub(super) fn finish(&mut self, commits: &CommitChecker) {
        for session in core::mem::take(&mut self.sessions).into_values() {
            self.interrupted += u64::from(session.running.is_some());
            self.end_transaction(session);
        }
        while let Some(replay) = self.waiting.pop_front() {
            self.check(&replay, commits);
        }
    }

    fn check(&mut self, replay: &Rc<Replay>, commits: &CommitChecker) {
        let (epoch, previous) = commits.history.epochs_at(replay.snapshot, replay.earliest);
        let mut findings = self.evaluate(replay, epoch, commits).unwrap_or_default();
        if let (Some(Finding::Incorrect(_)), Some(previous)) = (findings.last(), previous) {
            let retried = self.evaluate(replay, previous, commits);
            findings = retried
                .filter(|it| !matches!(it.last(), Some(Finding::Incorrect(_))))
                .unwrap_or(findings);
        }
        findings.resize(replay.steps.len(), Finding::Unchecked);
        if findings == [Finding::Correct] && replay.steps[0].is_plain_query() {
            self.recent.truncate(RECHECK_WINDOW - 1);
            self.recent.push_front(Rc::clone(replay));
        }
        for (step, finding) in replay.steps.iter().zip(findings) {
            match finding {
                Finding::Incorrect(description) => {
                    self.violations.record(Some(step.seq), Err(description));
                }
                _ if matches!(*step.statement, Statement::Transaction(_)) => {}
                Finding::Correct => {
                    self.correct += 1;
                    self.has_correct_reply |= step.outcome.result.reply().is_some();
                }
                Finding::Unchecked => self.unchecked += 1,
            }
        }
    }

    /// `None` if the history lacks a part of a commit, or the execution budget ran out.
    fn evaluate(
        &self,
        replay: &Replay,
        epoch: &Epoch,
        commits: &CommitChecker,
    ) -> Option<Vec<Finding>> {
        if replay.steps.is_empty() || commits.first_unapplied() <= replay.horizon() {
            return None;
        }
        let mut reference =
            Reference::load(self.reference.take(), epoch, replay.snapshot, self.budget).ok()?;
        let findings = reference.replay(replay, commits).ok()?;
        self.reference.replace(Some(reference));
        Some(findings)
    }

    pub(super) fn describe(&self) -> String {
        self.violations.describe("incorrect result").unwrap_or_else(|| {
            let mut text = format!("{} correct", pluralize(self.correct, "result"));
            let others = [
                (self.partial, "marked as partial"),
                (self.unchecked, "unchecked"),
                (self.interrupted, "without an answer"),
            ];
            for (count, label) in others.into_iter().filter(|(count, _)| *count > 0) {
                text += &format!(", {count} {label}");
            }
            text
        })
    }
}

/// Turns a successful CREATE TABLE AS into its query, with the new table's rows as the result.
fn table_fill(step: &Step, commits: &CommitChecker) -> Option<Replay> {
    let Statement::CreateTable(create) = &*step.statement else { return None };
    // Declared columns would convert the values.
    let is_plain = create.columns.is_empty() && !create.with_no_data;
    let query = create.query.as_deref().filter(|query| is_plain && query.is_read_only())?;
    let (reply, trace) = (step.outcome.result.reply()?, &step.outcome.trace);
    let snapshot = trace.snapshot?;
    let table = commits.history.epochs_at(snapshot, Time::ZERO).0.table_created_at(trace.txn?)?;
    let rows = table.rows_at(snapshot).into_iter().map(|row| row[..row.len() - 1].into()).collect();
    let result = StatementResult::Done(Reply { rows, ..reply.clone() });
    let step = Step {
        statement: Rc::new(Statement::Query(query.clone())),
        outcome: Rc::new(StatementOutcome { result, ..(*step.outcome).clone() }),
        ..step.clone()
    };
    // The snapshot is the catalog's own version, so no earlier schema can apply.
    Some(Replay { steps: vec![step], commit: None, snapshot, earliest: Time(u64::MAX) })
}

/// Whether a statement that is not replayed can write rows.
fn may_write_rows(statement: &Statement) -> bool {
    match statement {
        Statement::Explain(options, inner) => {
            options.analyze && !matches!(&**inner, Statement::Query(query) if query.is_read_only())
        }
        Statement::CreateTable(create) => create.query.is_some(),
        Statement::OnShard(_, inner) => !matches!(**inner, Statement::Query(_)),
        Statement::CopyIn(_) => true,
        _ => false,
    }
}
