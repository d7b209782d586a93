//! Lets users and drivers watch and steer jobs: SHOW JOBS, CANCEL JOB and ALTER JOB ... THROTTLE.
//!
//! The statements only read or change the job's record, so they work on any gateway. The gateway
//! that runs the job learns of a change with its next request to the metadata service.

use super::JobRunner;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use crate::gateway::{ColumnDescription, Gateway, Reply, Responses};
use crate::metadata::{
    JobId, JobPhase, JobProgress, JobRequest, MetadataRequest, MetadataResponse, SchemaJob,
};
use crate::txn::TxnId;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use shardlab_sql_syntax::statement::JobCommand;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlResult, Type, Value};

/// The state of a job in a few numbers, as `Job::progress` reports it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct JobSummary {
    pub id: JobId,
    pub phase: JobPhase,
    pub is_resharding: bool,
    /// The job is holding back statements.
    pub is_holding: bool,
    pub resumptions: u32,
    /// The estimated number of rows that the latest scans cover.
    pub total_rows: u64,
    pub scanned_rows: u64,
    pub copied_rows: u64,
    pub replayed_changes: u64,
}

/// A job as the gateway that runs it sees it.
#[derive(Clone, Copy, Debug)]
pub struct RunningJob<'g> {
    pub job: &'g SchemaJob,
    /// The live progress, which may be ahead of the saved one in `job.progress`.
    pub progress: &'g JobProgress,
    pub is_holding: bool,
    /// The transactions for which the job is waiting.
    pub awaited: &'g BTreeSet<TxnId>,
}

impl Gateway {
    pub fn running_jobs(&self) -> impl Iterator<Item = RunningJob<'_>> {
        let runners = self.sessions.values().filter_map(|session| session.runner.as_deref());
        runners.filter(|runner| runner.job.step.is_some()).map(|runner| RunningJob {
            job: &runner.job,
            progress: &runner.progress,
            is_holding: runner.step.hold.is_placed,
            awaited: &runner.barriers.awaited,
        })
    }
}

impl JobRunner {
    /// `None` until the job has been registered.
    pub(crate) fn summary(&self) -> Option<JobSummary> {
        let Self { job, progress, .. } = self;
        (job.id > 0).then(|| JobSummary {
            id: job.id,
            phase: progress.phase,
            is_resharding: job.is_resharding(),
            is_holding: self.step.hold.is_placed,
            resumptions: job.resumptions,
            total_rows: progress.total_rows(),
            scanned_rows: progress.scanned_rows(),
            copied_rows: progress.copied_rows,
            replayed_changes: progress.replayed_changes,
        })
    }
}

/// Plans any command but RESUME JOB, which runs the job itself.
pub(crate) fn plan_job_command(command: JobCommand) -> SqlResult<JobState> {
    let (request, next) = match command {
        JobCommand::Show => (JobRequest::List, JobState::ShowJobs),
        JobCommand::Cancel(job) => (JobRequest::Cancel(Some(job)), command_complete("CANCEL JOB")),
        JobCommand::CancelResharding => {
            (JobRequest::Cancel(None), command_complete("CANCEL RESHARDING"))
        }
        JobCommand::Throttle { job, rows_per_second } => {
            (JobRequest::Throttle { job, rows_per_second }, command_complete("ALTER JOB"))
        }
        JobCommand::Resume(_) => return Err(protocol_error()),
    };
    Ok(JobState::ask(MetadataRequest::Job(request), next))
}

/// The columns of SHOW JOBS.
const JOB_COLUMNS: [&str; 8] =
    ["job", "description", "state", "rows_done", "rows_total", "throttle", "error", "client"];

/// Like those of other SHOW statements, all columns are text.
pub(crate) fn job_columns() -> Vec<ColumnDescription> {
    JOB_COLUMNS.map(|name| ColumnDescription::new(name, Type::Text)).into()
}

fn job_row(job: &SchemaJob) -> Row {
    let number = |number: u64| Value::text(&alloc::format!("{number}"));
    let progress = &job.progress;
    let state = match progress.phase {
        phase if phase.has_ended() || phase == JobPhase::RollingBack => phase.name(),
        _ if job.is_cancelled => "cancelling",
        _ if job.is_queued() => "queued",
        phase => phase.name(),
    };
    Row::from([
        number(job.id.into()),
        Value::text(&job.description),
        Value::text(state),
        number(progress.scanned_rows()),
        number(progress.total_rows()),
        job.rows_per_second.map_or(Value::Null, |rate| number(rate.into())),
        progress.error.as_ref().map_or(Value::Null, |error| Value::text(&error.message)),
        Value::text(&job.client),
    ])
}

pub(crate) fn show_jobs(input: &Responses) -> SqlResult<JobState> {
    let Some(MetadataResponse::Jobs(jobs)) = input.answer() else { return Err(protocol_error()) };
    let mut jobs = jobs.clone();
    jobs.sort_by_key(|job| job.id);
    let rows = jobs.iter().map(|job| job_row(job)).collect();
    Ok(JobState::Done(Reply {
        columns: JOB_COLUMNS.map(Into::into).into(),
        rows,
        command_tag: "SHOW".into(),
        ..Reply::default()
    }))
}
