//! The client that loads the tables and audits them.
//!
//! The set-up is a list of statements, each of which is retried until it succeeds. An audit runs
//! its queries in one read-only transaction, so that they share a snapshot: BEGIN, each query,
//! ROLLBACK. Audits load the database too, so each is followed by a pause of many times its
//! duration. For example, an audit that took 40 ms is repeated after 800 ms. A periodic audit that
//! fails is tried again after the shortest pause, and the final audit after a growing backoff.

use super::{ADMIN_CLIENT, Context, error_text, timed_out};
use crate::job_watch::{AttemptOutcome, RepeatGuard};
use crate::workloads::{AuditQuery, AuditRound};
use crate::{JobWatch, Total, TrafficEvent, Unhashed, Workload};
use alloc::{collections::VecDeque, string::String, vec::Vec};
use shardlab_base::{Duration, Time};
use shardlab_runtime::client::Backoff;
use shardlab_sql::parse::parse;
use shardlab_sql::{Dialect, Reply, SqlError, SqlState};

const RETRY_BACKOFF: Backoff =
    Backoff { initial: Duration::millis(16), max: Duration::millis(1_024) };
const MIN_AUDIT_PAUSE: Duration = Duration::millis(500);
const MAX_AUDIT_PAUSE: Duration = Duration::seconds(3);
/// The pause after an audit, as a multiple of its duration.
const AUDIT_PAUSE_FACTOR: u64 = 20;
const UNLISTED_JOB: &str =
    "a schema change was not retried, because SHOW JOBS no longer lists its outcome";

#[derive(Clone, Debug, Default)]
enum Task {
    #[default]
    Idle,
    /// The remaining statements.
    Setup(VecDeque<String>),
    Audit(Audit),
}

#[derive(Clone, Debug)]
struct Audit {
    round: AuditRound,
    started: Time,
    step: AuditStep,
    remaining: VecDeque<AuditQuery>,
    /// The totals that have been read so far.
    totals: Vec<Total>,
}

/// The statement whose result an audit awaits.
#[derive(Clone, Debug)]
enum AuditStep {
    Begin,
    Query(AuditQuery),
    /// The transaction only reads, so it ends in ROLLBACK whatever its outcome.
    Rollback(AuditOutcome),
}

/// How an audit's transaction went.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AuditOutcome {
    /// All queries ran, whether or not they found a violation.
    Completed,
    /// A statement returned an error, so the audit must be repeated.
    Failed,
}

/// The state of the client `ADMIN_CLIENT`, which has at most one task at a time.
#[derive(Clone, Debug, Default)]
pub(super) struct Admin {
    task: Task,
    /// `None` while idle or waiting for a result.
    wakeup: Option<Time>,
    consecutive_failures: u32,
    /// The current set-up has found a table or type that it was to create.
    is_repeated_setup: bool,
    job_watch: JobWatch,
    /// Set if the current statement must not take effect twice.
    repeat_guard: Option<RepeatGuard>,
    /// The current statement is DDL, and an earlier attempt may have taken effect.
    is_ddl_in_doubt: bool,
}

fn changes_schema(sql: &str) -> bool {
    parse(sql, Dialect::Postgres).iter().flatten().any(|parsed| parsed.statement.changes_schema())
}

impl Admin {
    pub(super) fn is_idle(&self) -> bool {
        matches!(self.task, Task::Idle)
    }

    pub(super) fn is_retrying(&self) -> bool {
        self.consecutive_failures > 0
    }

    pub(super) fn next_wakeup(&self) -> Option<Time> {
        self.wakeup
    }

    /// Drops the task unless a statement is outstanding. Returns whether the client is now idle.
    pub(super) fn try_cancel(&mut self) -> bool {
        if self.wakeup.is_some() {
            *self = Self::default();
        }
        self.is_idle()
    }

    fn schedule(&mut self, task: Task, time: Time) {
        self.task = task;
        self.wakeup = Some(time);
    }

    pub(super) fn start_setup(&mut self, shard_count: u32, cx: &mut Context<'_>) {
        let statements = cx.generator.spec.workload.setup(shard_count);
        if !statements.is_empty() {
            self.is_repeated_setup = false;
            cx.emit(TrafficEvent::SetupStarted);
            self.start_statement(statements.into(), cx);
        }
    }

    /// Schedules the first attempt at the first of the remaining statements, if there is one.
    fn start_statement(&mut self, statements: VecDeque<String>, cx: &Context<'_>) {
        let Some(sql) = statements.front() else { return };
        // The built-in set-ups are idempotent.
        let is_user_sql = matches!(cx.generator.spec.workload, Workload::Templates(_));
        self.repeat_guard = if is_user_sql { RepeatGuard::for_statement(sql) } else { None };
        self.schedule(Task::Setup(statements), cx.now);
    }

    /// Whether the set-up must list the jobs before it sends its current statement.
    fn is_polling(&self) -> bool {
        self.job_watch.is_waiting() || self.repeat_guard.is_some_and(RepeatGuard::needs_listing)
    }

    pub(super) fn start_periodic_audits(&mut self, cx: &Context<'_>) {
        self.schedule_audit(AuditRound::Periodic(0), cx.now + MIN_AUDIT_PAUSE, cx);
    }

    pub(super) fn start_final_audit(&mut self, cx: &Context<'_>) {
        self.schedule_audit(AuditRound::Final, cx.now, cx);
    }

    fn schedule_audit(&mut self, round: AuditRound, started: Time, cx: &Context<'_>) {
        let remaining = VecDeque::from(cx.generator.spec.workload.audit(round));
        if !remaining.is_empty() {
            let audit =
                Audit { round, started, step: AuditStep::Begin, remaining, totals: Vec::new() };
            self.schedule(Task::Audit(audit), started);
        }
    }

    /// Sends the first statement of the task, or its next attempt, if that is due.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) {
        if self.wakeup.take_if(|time| *time <= cx.now).is_none() {
            return;
        }
        match &self.task {
            Task::Idle => {}
            Task::Setup(_) if self.is_polling() => {
                cx.execute(ADMIN_CLIENT, JobWatch::POLL);
            }
            Task::Setup(statements) => cx.execute(ADMIN_CLIENT, &statements[0]),
            Task::Audit(audit) => {
                let is_final = Unhashed(audit.round == AuditRound::Final);
                cx.emit(TrafficEvent::AuditStarted { is_final });
                cx.execute(ADMIN_CLIENT, "begin isolation level repeatable read read only");
            }
        }
    }

    pub(super) fn on_result(&mut self, result: &Result<Reply, SqlError>, cx: &mut Context<'_>) {
        match core::mem::take(&mut self.task) {
            Task::Idle => {}
            Task::Setup(statements) => self.continue_setup(statements, result, cx),
            Task::Audit(mut audit) => match audit.on_result(result, cx) {
                Some(outcome) => self.finish_audit(&audit, outcome, cx),
                None => self.task = Task::Audit(audit),
            },
        }
    }

    fn retry_time(&mut self, cx: &mut Context<'_>) -> Time {
        self.consecutive_failures += 1;
        cx.retry_time(RETRY_BACKOFF, self.consecutive_failures)
    }

    fn continue_setup(
        &mut self,
        statements: VecDeque<String>,
        result: &Result<Reply, SqlError>,
        cx: &mut Context<'_>,
    ) {
        let is_poll = self.is_polling();
        self.is_ddl_in_doubt |= self.job_watch.is_waiting();
        if self.job_watch.is_waiting()
            || (!is_poll && result.is_err() && changes_schema(&statements[0]))
        {
            self.job_watch.on_setup_result(result);
        }
        if is_poll {
            if let (Some(guard), Ok(listing)) = (&mut self.repeat_guard, result)
                && !self.job_watch.is_waiting()
            {
                match guard.on_listing(&listing.rows) {
                    AttemptOutcome::NotApplied => {}
                    AttemptOutcome::Applied => return self.finish_statement(statements, cx),
                    // Running the statement twice would be worse than skipping it.
                    AttemptOutcome::Unknown => {
                        cx.emit(TrafficEvent::SetupFailed { error: UNLISTED_JOB.into() });
                        return self.finish_statement(statements, cx);
                    }
                }
            }
            let time = if self.is_polling() { self.retry_time(cx) } else { cx.now };
            return self.schedule(Task::Setup(statements), time);
        }
        // A user's set-up may have run before, so a statement that finds a duplicate is skipped.
        let is_user_sql = matches!(cx.generator.spec.workload, Workload::Templates(_));
        if let Err(error) = result {
            let failure = TrafficEvent::SetupFailed { error: error_text(error) };
            match error.state {
                SqlState::DuplicateTable | SqlState::DuplicateObject if is_user_sql => {
                    self.is_repeated_setup = true;
                }
                // The earlier attempt's job has already added, dropped or renamed the object.
                SqlState::DuplicateColumn
                | SqlState::InvalidTableDefinition
                | SqlState::UndefinedColumn
                | SqlState::UndefinedObject
                | SqlState::UndefinedTable
                    if self.is_ddl_in_doubt => {}
                SqlState::UniqueViolation if is_user_sql => {
                    // Without a sign of an earlier run, the statement's own rows may conflict, and
                    // the user must learn that none of them was inserted.
                    if !self.is_repeated_setup && !self.is_retrying() {
                        cx.emit(failure);
                    }
                }
                _ => {
                    cx.emit(failure);
                    let retry_time = self.retry_time(cx);
                    return self.schedule(Task::Setup(statements), retry_time);
                }
            }
        }
        self.finish_statement(statements, cx);
    }

    fn finish_statement(&mut self, mut statements: VecDeque<String>, cx: &Context<'_>) {
        statements.pop_front();
        self.is_ddl_in_doubt = false;
        self.consecutive_failures = 0;
        self.start_statement(statements, cx);
    }

    fn finish_audit(&mut self, audit: &Audit, outcome: AuditOutcome, cx: &mut Context<'_>) {
        if outcome == AuditOutcome::Failed {
            let time = match audit.round {
                AuditRound::Periodic(_) => cx.now + MIN_AUDIT_PAUSE,
                AuditRound::Final => self.retry_time(cx),
            };
            return self.schedule_audit(audit.round, time, cx);
        }
        self.consecutive_failures = 0;
        if let AuditRound::Periodic(round) = audit.round {
            let pause = Duration(cx.now.since(audit.started).0 * AUDIT_PAUSE_FACTOR);
            let time = cx.now + pause.clamp(MIN_AUDIT_PAUSE, MAX_AUDIT_PAUSE);
            self.schedule_audit(AuditRound::Periodic(round + 1), time, cx);
        }
    }
}

impl Audit {
    /// Handles a result and sends the next statement. Returns `None` until the transaction has
    /// ended.
    fn on_result(
        &mut self,
        result: &Result<Reply, SqlError>,
        cx: &mut Context<'_>,
    ) -> Option<AuditOutcome> {
        match (&self.step, result) {
            // The block may still be open, so the step stays the same and ROLLBACK is sent again.
            (AuditStep::Rollback(_), _) if timed_out(result) => {}
            (AuditStep::Rollback(outcome), _) => return Some(*outcome),
            (_, Err(error)) => {
                cx.emit(TrafficEvent::AuditFailed { error: error_text(error) });
                self.step = AuditStep::Rollback(AuditOutcome::Failed);
            }
            (_, Ok(reply)) => {
                if let AuditStep::Query(query) = &self.step
                    && let Err(problem) = query.read(&reply.rows, &mut self.totals)
                {
                    cx.emit(TrafficEvent::WrongResult {
                        txn: Unhashed(None),
                        description: problem.into(),
                    });
                }
                self.step = self.next_step(cx);
            }
        }
        let sql = match &self.step {
            AuditStep::Query(query) => query.sql(),
            _ => "rollback",
        };
        cx.execute(ADMIN_CLIENT, sql);
        None
    }

    fn next_step(&mut self, cx: &mut Context<'_>) -> AuditStep {
        if let Some(query) = self.remaining.pop_front() {
            return AuditStep::Query(query);
        }
        cx.emit(TrafficEvent::AuditFinished { totals: self.totals.as_slice().into() });
        AuditStep::Rollback(AuditOutcome::Completed)
    }
}
