//! Keeps a client from repeating a schema change whose job is still running.
//!
//! DDL that times out has an unknown outcome, because its job goes on in the background. Every
//! retry would queue one more job behind that one. For example, a client that retries CREATE TABLE
//! while a shard is down would pile up jobs until the shard returns. The client therefore polls
//! SHOW JOBS, and repeats its statement only when the job has ended.
//!
//! Most DDL then fails harmlessly if the job has succeeded, but ADD SHARD would add another shard.
//! A `RepeatGuard` therefore notes the latest job before such a statement is sent, and looks for
//! the statement's job among the later ones.

use alloc::vec::Vec;
use shardlab_sql::metadata::{JobId, JobPhase};
use shardlab_sql::parse::parse;
use shardlab_sql::parse::schema::{AlterTableAction, ColumnAction};
use shardlab_sql::parse::statement::{ReshardAction, ShardSource, Statement};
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
    /// not know its job's number, so it waits for all jobs on `table`, or with `None` for all jobs.
    pub fn on_result(&mut self, result: &SqlResult<Reply>, table: Option<&str>) {
        match result {
            Ok(reply) => self.is_waiting &= reply.rows.iter().any(|job| is_unfinished(job, table)),
            Err(error) => self.is_waiting |= error.state == SqlState::StatementCompletionUnknown,
        }
    }
}

fn is_unfinished(job: &Row, table: Option<&str>) -> bool {
    let [_number, Value::Text(description), Value::Text(state), ..] = &job[..] else {
        return false;
    };
    let final_phases = [JobPhase::Succeeded, JobPhase::Failed, JobPhase::Cancelled];
    final_phases.iter().all(|phase| phase.name() != &**state)
        && table.is_none_or(|table| description.contains(table))
}

/// Keeps a statement that is not idempotent from taking effect twice.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RepeatGuard {
    /// The words with which the description of the statement's job begins.
    command_tag: &'static str,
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
        let command_tag = match parse(sql, Dialect::Postgres).ok()?.pop()?.statement {
            Statement::Reshard(
                ReshardAction::AddShard {
                    source: ShardSource::Cluster | ShardSource::Shard(_),
                    ..
                }
                | ReshardAction::MergeShard { .. },
            ) => "ALTER CLUSTER",
            Statement::Reshard(_) => "ALTER TABLE",
            Statement::AlterTable(alter) if alter.actions.iter().any(is_cumulative) => {
                "ALTER TABLE"
            }
            Statement::CreateIndex(create) if create.name.is_none() => "CREATE INDEX",
            _ => return None,
        };
        Some(Self { command_tag, last_job: None })
    }

    pub(crate) fn needs_listing(self) -> bool {
        self.last_job.is_none()
    }

    /// Takes the rows of SHOW JOBS, and returns whether the statement may have succeeded since the
    /// previous listing. Another client's job of the same kind counts too, and so does a job that
    /// is no longer listed, because running the statement twice is the worse mistake.
    pub(crate) fn on_listing(&mut self, jobs: &[Row]) -> bool {
        let latest = jobs.iter().filter_map(job_id).max().unwrap_or(0);
        let Some(previous) = self.last_job.replace(latest) else { return false };
        let later: Vec<&Row> = jobs.iter().filter(|job| job_id(job) > Some(previous)).collect();
        let is_incomplete = later.len() < latest.saturating_sub(previous) as usize;
        is_incomplete || later.iter().any(|job| has_succeeded(job, self.command_tag))
    }
}

fn job_id(job: &Row) -> Option<JobId> {
    job.first()?.to_text(Dialect::Postgres).parse().ok()
}

fn has_succeeded(job: &Row, command_tag: &str) -> bool {
    matches!(&job[..], [_number, Value::Text(description), Value::Text(state), ..]
        if description.starts_with(command_tag) && &**state == JobPhase::Succeeded.name())
}
