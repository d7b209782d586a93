//! Decides which scripted statements can be checked, at which snapshot, and when.
//!
//! A result is checked by running its statement again on the reference, at the snapshot that the
//! statement read. A query that precedes its transaction's first write or lock needs only that
//! snapshot. Later statements must also see the transaction's own writes, so they are replayed
//! together, and the rows that the transaction commits are compared too.
//!
//! The reference cannot reproduce concurrency. For example, under READ COMMITTED, the second UPDATE
//! of a transaction may see a row that another transaction committed after the first. The replay
//! therefore stops before the first write or lock that such a commit may have affected. A query
//! that may have been affected is merely skipped, because it changes nothing for the later
//! statements.
//!
//! A check waits until the shards have applied the commits that it depends on. If the client does
//! not learn the outcome of its transaction, as after PREPARE TRANSACTION or a timeout of COMMIT,
//! the check also waits until the shards reveal that outcome.
//!
//! An asynchronous index may miss the changes since its last refresh. A query that read one and
//! differs from the reference is therefore a violation only if the index had caught up with its
//! table.
//!
//! The parent module defines *reference*.

mod expiry;

use super::Violations;
use super::client_state::ClientState;
use super::commits::CommitChecker;
use super::determinism::StatementText;
use super::reference::{Finding, Reference};
use super::replay::{Commit, Replay, Step, may_write_rows, table_fill};
use crate::system::config::ClusterConfig;
use crate::system::event::{StatementOutcome, StatementResult};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::cell::RefCell;
use shardlab_base::number::pluralize;
use shardlab_base::{BudgetRef, Duration, Time};
use shardlab_sql::SqlState;
use shardlab_sql::parse::statement::{IsolationLevel, Statement, TransactionControl};
use shardlab_sql::txn::{Timestamp, TxnId};

/// SQLSTATE classes that a lone session on a single node would not see: lost connections,
/// conflicts, resource limits, locks and cancellations.
const ENVIRONMENT_ERRORS: [&str; 5] = ["08", "40", "53", "55", "57"];

/// A scripted client's running statement and open transaction.
#[derive(Clone, Debug, Default)]
struct Session {
    running: Option<Rc<Statement>>,
    /// The start of the running statement.
    started_at: Option<Time>,
    /// The start of a transaction that has one snapshot for all of its statements.
    began_at: Option<Time>,
    /// The commits acknowledged by `began_at`, which are saved here before that knowledge expires.
    required_snapshot: Timestamp,
    /// The latest snapshot of the open block, which later statements may read again.
    snapshot: Option<Timestamp>,
    /// The open transaction, once it has written or locked.
    writer: Option<TxnId>,
    /// The rest of the transaction cannot be replayed.
    has_diverged: bool,
    /// The steps since the transaction's first write or lock.
    replay: Replay,
}

/// The state and the counts of `correct-results`.
#[derive(Clone, Debug, Default)]
pub(super) struct ResultChecker {
    pub(super) violations: Violations,
    correct: u64,
    /// A matching error alone does not show that the database can answer anything.
    has_correct_reply: bool,
    has_correct_reply_from_shard: bool,
    partial: u64,
    /// Statements that a fault, a conflict or a limit left without a result.
    interrupted: u64,
    /// Statements that `SET scatter = off` forbade, which a single node would have run.
    rejected: u64,
    unchecked: u64,
    /// Queries whose result differs, but was read from an asynchronous index that lagged.
    lagging: u64,
    /// How old the snapshot of a follower read may be.
    pub(super) max_staleness: Duration,
    pub(super) budget: BudgetRef,
    clients: BTreeMap<Rc<str>, ClientState>,
    sessions: BTreeMap<Rc<str>, Session>,
    /// The replays that wait for the history to settle, oldest first.
    waiting: VecDeque<Rc<Replay>>,
    /// The transactions whose sessions have ended or moved on without learning whether they
    /// committed.
    undecided: BTreeMap<TxnId, Replay>,
    /// The queries that were found correct, by snapshot and trace event.
    correct_queries: Rc<BTreeMap<(Timestamp, u32), Rc<Replay>>>,
    /// The highest snapshot of a query that has been dropped from `correct_queries`.
    pruned_snapshot: Option<Timestamp>,
    /// The commits at or below `pruned_snapshot`, for which those queries were not checked again.
    late_commits: u64,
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
        session.running = statement;
        session.started_at = Some(now);
    }

    /// Ends all sessions. A transaction whose COMMIT was running may still commit.
    pub(super) fn close_sessions(&mut self) {
        for session in core::mem::take(&mut self.sessions).into_values() {
            self.interrupted += u64::from(session.running.is_some());
            self.await_outcome(session);
        }
    }

    /// Adds a completed statement to its session, and queues the replay if the transaction has
    /// ended.
    pub(super) fn on_completed(
        &mut self,
        seq: u32,
        outcome: &Rc<StatementOutcome>,
        commits: &CommitChecker,
    ) {
        let Some(mut session) = self.sessions.remove(&outcome.client) else { return };
        let statement = session.running.take();
        let is_prepare = matches!(
            statement.as_deref(),
            Some(Statement::Transaction(TransactionControl::Prepare(_)))
        );
        if session.writer.zip(outcome.trace.txn).is_some_and(|(open, txn)| open != txn) {
            // The client has restarted in the middle of a transaction.
            let restarted = Session { started_at: session.started_at, ..Session::default() };
            self.await_outcome(core::mem::replace(&mut session, restarted));
        }
        match statement {
            Some(statement) => {
                let step = self.new_step(seq, statement, outcome, &mut session);
                self.add_step(&mut session, step, commits);
            }
            // The statement did not parse.
            None => self.unchecked += 1,
        }
        if outcome.in_block {
            session.snapshot = outcome.trace.snapshot.or(session.snapshot).or(outcome.trace.txn);
            self.sessions.insert(Rc::clone(&outcome.client), session);
            return;
        }
        // The transaction has ended for its client, who may not know whether it will commit.
        if is_prepare || matches!(outcome.result, StatementResult::Unknown(_)) {
            return self.await_outcome(session);
        }
        if let Some(commit) = &outcome.trace.commit
            && !session.has_diverged
        {
            session.replay.commit =
                session.writer.map(|txn| Commit { txn, timestamp: commit.timestamp });
        }
        self.end_transaction(session);
    }

    /// Describes a completed statement, and notes its effect on the state of its client.
    fn new_step(
        &mut self,
        seq: u32,
        statement: Rc<Statement>,
        outcome: &Rc<StatementOutcome>,
        session: &mut Session,
    ) -> Step {
        let client = self.clients.entry(Rc::clone(&outcome.client)).or_default();
        client.observe(&statement, outcome);
        // The client's default isolation level may give the whole block a single snapshot.
        if client.may_keep_snapshot && outcome.in_block {
            session.began_at = session.began_at.or(session.started_at);
        }
        let prepared = client.prepared_for(&statement);
        let started_at = session.started_at.unwrap_or_default();
        Step { seq, started_at, statement, prepared, outcome: Rc::clone(outcome) }
    }

    /// Queues the replay of a transaction that wrote or locked. Other queries have their own
    /// replays.
    fn end_transaction(&mut self, session: Session) {
        if session.writer.is_some() {
            self.waiting.push_back(Rc::new(session.replay));
        }
    }

    /// Sets a transaction aside until the shards reveal whether it committed.
    fn await_outcome(&mut self, session: Session) {
        match session.writer {
            Some(txn) if !session.has_diverged => {
                self.undecided.insert(txn, session.replay);
            }
            _ => self.end_transaction(session),
        }
    }

    /// Queues the undecided transactions whose outcome has become known.
    fn queue_decided(&mut self, commits: &CommitChecker) {
        self.undecided.retain(|txn, replay| {
            let is_decided = commits.outcome(*txn).is_some();
            if is_decided {
                replay.commit =
                    commits.commit_timestamp(*txn).map(|timestamp| Commit { txn: *txn, timestamp });
                self.waiting.push_back(Rc::new(core::mem::take(replay)));
            }
            !is_decided
        });
    }

    /// Sorts a completed statement: it is replayed, or counted as partial, interrupted, rejected or
    /// unchecked.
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
            (_, StatementResult::Error(error))
                if error.state == SqlState::ProhibitedSqlStatementAttempted =>
            {
                self.rejected += 1;
            }
            // The reference does not know DEALLOCATE.
            (_, StatementResult::Error(error))
                if error.state == SqlState::InvalidSqlStatementName =>
            {
                self.unchecked += 1;
            }
            (Statement::Transaction(control), StatementResult::Done(_)) => match control {
                Begin(modes) | Set(modes)
                    if modes.level.is_some_and(|level| level != IsolationLevel::ReadCommitted) =>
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
            // The rest is not replayed. A success without a result or a write, such as that of
            // SET, leaves nothing to check.
            (statement, result) => {
                session.has_diverged |= may_write_rows(statement);
                let is_bare_success = result.reply().is_some_and(|reply| reply.columns.is_empty());
                self.unchecked += u64::from(!is_bare_success || may_write_rows(statement));
            }
        }
    }

    /// Adds a query or write to a replay of its own or to that of its transaction, if possible.
    fn add_data_step(&mut self, session: &mut Session, step: Step, commits: &CommitChecker) {
        let (txn, catalog_version) = (step.outcome.trace.txn, step.outcome.trace.catalog_version);
        let Some(snapshot) = step.outcome.trace.snapshot else {
            self.unchecked += 1;
            return;
        };
        // Only a follower read has no transaction ID.
        let staleness = if txn.is_none() { self.max_staleness } else { Duration::ZERO };
        let start = session.began_at.or(session.started_at).unwrap_or_default();
        let earliest = Time(start.0.saturating_sub(staleness.0));
        let required = commits.acknowledged_by(earliest).max(session.required_snapshot);
        self.check_freshness(step.seq, snapshot, required);
        // The transaction has written in a statement that the replay does not contain.
        session.has_diverged |= step.outcome.trace.had_writes && session.writer.is_none();
        let may_see_other_commit =
            session.writer.is_some() && commits.has_other_writer(txn, session.replay.snapshot);
        if step.is_plain_query()
            && (may_see_other_commit || StatementText::of(&step).calls_session_function())
        {
            // The query changes no row, so the rest of its transaction can be replayed without it.
            self.unchecked += 1;
            return;
        }
        if session.writer.is_none() && !session.has_diverged {
            if step.is_plain_query() {
                let replay =
                    Replay { steps: vec![step], commit: None, snapshot, catalog_version, earliest };
                return self.waiting.push_back(Rc::new(replay));
            }
            // This is the transaction's first write or lock, so its replay begins here.
            session.writer = txn;
            session.replay.snapshot = snapshot;
            session.replay.catalog_version = catalog_version;
            session.replay.earliest = earliest;
        }
        session.has_diverged |= commits.has_other_writer(txn, session.replay.snapshot);
        if session.has_diverged {
            self.unchecked += 1;
        } else {
            session.replay.steps.push(step);
        }
    }

    /// A snapshot must include every commit that was acknowledged before the statement began.
    fn check_freshness(&mut self, seq: u32, snapshot: Timestamp, required: Timestamp) {
        if snapshot < required {
            let description =
                format!("snapshot {snapshot} lacks the acknowledged commit {required}");
            self.violations.record(Some(seq), Err(description));
        }
    }

    /// Queues the queries at or above `timestamp` to be checked again. A one-phase commit may get a
    /// timestamp below the snapshot of a query that has already been answered, which is correct
    /// only if the commit does not change that query's result.
    pub(super) fn on_commit(&mut self, timestamp: Timestamp) {
        self.late_commits += u64::from(Some(timestamp) <= self.pruned_snapshot);
        if self.correct_queries.range((timestamp, 0)..).next().is_some() {
            let affected = Rc::make_mut(&mut self.correct_queries).split_off(&(timestamp, 0));
            self.correct -= affected.len() as u64;
            self.waiting.extend(affected.into_values());
        }
    }

    /// Checks the waiting replays whose part of the history is complete.
    pub(super) fn check_settled(&mut self, commits: &CommitChecker) {
        self.queue_decided(commits);
        while let Some(replay) =
            self.waiting.pop_front_if(|replay| commits.is_settled(replay.horizon()))
        {
            self.check(&replay, commits);
        }
    }

    /// Checks all remaining replays at the end of the run.
    pub(super) fn finish(&mut self, commits: &CommitChecker) {
        self.close_sessions();
        self.queue_decided(commits);
        self.waiting.extend(core::mem::take(&mut self.undecided).into_values().map(Rc::new));
        while let Some(replay) = self.waiting.pop_front() {
            self.check(&replay, commits);
        }
    }

    /// Runs a replay and counts its findings.
    fn check(&mut self, replay: &Rc<Replay>, commits: &CommitChecker) {
        let mut findings = self.evaluate(replay, commits).unwrap_or_default();
        // A replay stops at the first step after which it cannot continue.
        findings.resize(replay.steps.len(), Finding::Unchecked);
        if findings == [Finding::Correct] && replay.steps[0].is_plain_query() {
            let key = (replay.snapshot, replay.steps[0].seq);
            Rc::make_mut(&mut self.correct_queries).insert(key, Rc::clone(replay));
        }
        for (step, finding) in replay.steps.iter().zip(findings) {
            match finding {
                Finding::Incorrect(description) => {
                    self.violations.record(Some(step.seq), Err(description));
                }
                _ if matches!(*step.statement, Statement::Transaction(_)) => {}
                Finding::Correct => {
                    self.correct += 1;
                    let has_reply = step.outcome.result.reply().is_some();
                    self.has_correct_reply |= has_reply;
                    self.has_correct_reply_from_shard |=
                        has_reply && !step.outcome.cost.shards.is_empty();
                }
                Finding::Stale => self.lagging += 1,
                Finding::Unchecked => self.unchecked += 1,
            }
        }
    }

    /// The findings of a replay. Returns `None` if the history lacks its snapshot or a part of a
    /// commit, or if the execution budget ran out.
    fn evaluate(&self, replay: &Replay, commits: &CommitChecker) -> Option<Vec<Finding>> {
        let is_pruned = replay.commit.is_some_and(|commit| !commits.has_all_changes(commit.txn));
        if replay.steps.is_empty() || is_pruned || commits.first_unapplied() <= replay.horizon() {
            return None;
        }
        // A gateway that has planned with too old a catalog is held to the one that it has missed.
        let required = commits.history.required_catalog(replay.snapshot, replay.earliest);
        let epoch = commits.history.view(replay.catalog_version.max(required), replay.snapshot)?;
        let mut reference =
            Reference::load(self.reference.take(), &epoch, replay.snapshot, self.budget).ok()?;
        let findings = reference.replay(replay, commits).ok()?;
        self.reference.replace(Some(reference));
        Some(findings)
    }

    /// Whether enough was checked for a pass. A statement like `select 1` reaches no shard, so its
    /// correct result suffices only if no other statement went unchecked.
    pub(super) fn has_evidence(&self) -> bool {
        let is_all_checked =
            self.partial + self.unchecked + self.lagging + self.interrupted + self.rejected == 0;
        self.has_correct_reply_from_shard || (self.has_correct_reply && is_all_checked)
    }

    pub(super) fn describe(&self) -> String {
        self.violations.describe("incorrect result").unwrap_or_else(|| {
            let mut text = format!("{} correct", pluralize(self.correct, "result"));
            let others = [
                (self.partial, "marked as partial"),
                (self.unchecked, "unchecked"),
                (self.lagging, "stale from an asynchronous index"),
                (self.rejected, "rejected by strict mode"),
                (self.interrupted, "without an answer"),
            ];
            for (count, label) in others.into_iter().filter(|(count, _)| *count > 0) {
                text += &format!(", {count} {label}");
            }
            if self.late_commits > 0 {
                let commits = pluralize(self.late_commits, "late commit");
                text += &format!("; not checked: the effect of {commits} on earlier queries");
            }
            text
        })
    }
}
