//! Keeps a client from repeating a schema change whose job is still running.
//!
//! DDL that times out has an unknown outcome, because its job goes on in the background. Every
//! retry would queue one more job behind that one. For example, a client that retries CREATE TABLE
//! while a shard is down would pile up jobs until the shard returns. The client therefore polls
//! SHOW JOBS, and repeats its statement only when the job has ended.
//!
//! Most DDL then fails harmlessly if the job has succeeded, but ADD SHARD would add another shard.
//! A `RepeatGuard` therefore notes the latest job before such a statement is sent, and looks for
//! the statement's job among the later ones. The set-up runs one statement at a time, so any later
//! job of its session belongs to that statement.

use crate::{ADMIN_CLIENT, session_name};
use alloc::vec::Vec;
use shardlab_sql::metadata::{JobId, JobPhase};
use shardlab_sql::parse::parse;
use shardlab_sql::parse::schema::{AlterTableAction, ColumnAction};
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::value::Row;
use shardlab_sql::{Dialect, Reply, SqlResult, SqlState, Value};

/// Remembers whether a client's last DDL statement may have left a job behind.
#[derive(Clone, Copy, Debug, Default)]
pub struct JobWatch {
    is_waiting: bool,
}

impl JobWatch {
    /// The statement that the client sends instead of DDL while it is waiting.
    pub const POLL: &'static str = "show jobs";

    #[must_use]
    pub fn is_waiting(self) -> bool {
        self.is_waiting
    }

    /// Takes the result of the DDL statement or, while waiting, of [`Self::POLL`]. The client does
    /// not know its job's number, so it waits for all jobs on `table`.
    pub fn on_result(&mut self, result: &SqlResult<Reply>, table: &str) {
        self.wait_for(result, |job| job.description.contains(table));
    }

    /// Like [`Self::on_result`], but waits only for the jobs of the set-up.
    pub(crate) fn on_setup_result(&mut self, result: &SqlResult<Reply>) {
        self.wait_for(result, |job| job.is_from_setup);
    }

    fn wait_for(&mut self, result: &SqlResult<Reply>, is_awaited: impl Fn(&ListedJob<'_>) -> bool) {
        match result {
            Ok(reply) => {
                let mut jobs = reply.rows.iter().filter_map(ListedJob::from_row);
                self.is_waiting &= jobs.any(|job| job.final_phase.is_none() && is_awaited(&job));
            }
            Err(error) => self.is_waiting |= error.state == SqlState::StatementCompletionUnknown,
        }
    }
}

/// A row of SHOW JOBS.
struct ListedJob<'r> {
    id: JobId,
    description: &'r str,
    /// `None` while the job is unfinished.
    final_phase: Option<JobPhase>,
    is_from_setup: bool,
}

impl<'r> ListedJob<'r> {
    fn from_row(row: &'r Row) -> Option<Self> {
        let [Value::Text(id), Value::Text(description), Value::Text(state), .., client] = &row[..]
        else {
            return None;
        };
        let final_phases = [JobPhase::Succeeded, JobPhase::Failed, JobPhase::Cancelled];
        Some(Self {
            id: id.parse().ok()?,
            description,
            final_phase: final_phases.into_iter().find(|phase| phase.name() == &**state),
            is_from_setup: client.to_text(Dialect::Postgres) == session_name(ADMIN_CLIENT),
        })
    }
}

/// The effect of a statement's attempts so far, according to SHOW JOBS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttemptOutcome {
    Applied,
    NotApplied,
    /// So many jobs have ended since the attempt that its own may have left the list.
    Unknown,
}

/// Keeps a statement that is not idempotent from taking effect twice.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RepeatGuard {
    /// The latest job before the statement's last attempt. `None` until the first listing.
    last_job: Option<JobId>,
}

impl RepeatGuard {
    /// `None` if repeating `sql` changes nothing, or fails with an error that shows the repetition.
    pub(crate) fn for_statement(sql: &str) -> Option<Self> {
        let is_cumulative = |action: &AlterTableAction| match action {
            AlterTableAction::Add(element) => element.columns.is_empty(),
            AlterTableAction::AlterColumn(_, ColumnAction::SetType(_, using)) => using.is_some(),
            _ => false,
        };
        let needs_guard = match parse(sql, Dialect::Postgres).ok()?.pop()?.statement {
            Statement::Reshard(_) => true,
            // One action can make another repeatable, as in `drop a, add a int`.
            Statement::AlterTable(alter) => {
                alter.actions.len() > 1 || alter.actions.iter().any(is_cumulative)
            }
            Statement::CreateIndex(create) => create.name.is_none(),
            _ => false,
        };
        needs_guard.then_some(Self { last_job: None })
    }

    pub(crate) fn needs_listing(self) -> bool {
        self.last_job.is_none()
    }

    /// Takes the rows of SHOW JOBS, and judges the attempts since the previous listing.
    pub(crate) fn on_listing(&mut self, rows: &[Row]) -> AttemptOutcome {
        let mut jobs = Vec::from_iter(rows.iter().filter_map(ListedJob::from_row));
        let latest = jobs.iter().map(|job| job.id).max().unwrap_or(0);
        let Some(previous) = self.last_job.replace(latest) else {
            return AttemptOutcome::NotApplied;
        };
        jobs.retain(|job| job.id > previous);
        let is_incomplete = jobs.len() < latest.saturating_sub(previous) as usize;
        // Jobs leave the list in the order in which they ended. If any attempt is still listed,
        // then so is the last one.
        jobs.retain(|job| job.is_from_setup);
        if jobs.iter().any(|job| job.final_phase == Some(JobPhase::Succeeded)) {
            AttemptOutcome::Applied
        } else if jobs.is_empty() && is_incomplete {
            AttemptOutcome::Unknown
        } else {
            AttemptOutcome::NotApplied
        }
    }
}
