//! Runs schema changes and resharding as durable jobs, while other transactions go on.
//!
//! The simplest way to change a schema is to stop the database. Instead, a job here publishes new
//! *versions* of just the tables that it changes, as in "Online, Asynchronous Schema Change in F1"
//! (Rae et al., 2013). There are four kinds of job:
//!
//! | Kind | Example | Phases | Holds back |
//! | --- | --- | --- | --- |
//! | Metadata only | ADD COLUMN | One step | Nothing, unless a table or its name disappears |
//! | `online` | CREATE INDEX | Delete-only, write-only, backfill, validation | Nothing |
//! | `rewrite` | ALTER COLUMN TYPE | Rewrite | Its table |
//! | `resharding` | SPLIT SHARD | Copy, catch-up, verification, cut-over | The keys that move |
//!
//! A job advances in *steps*, and `metadata::jobs` keeps the checkpoint after each. A step is a
//! transaction that commits at the metadata service. To publish a version, it waits until the one
//! before the current has gone out of use (`barriers`), stages its `operations` on the shards, and
//! saves the new catalog with its checkpoint. For example, if the gateway crashes after staging
//! `ADD COLUMN` on two of four shards, those two discard it, and another gateway repeats the step.
//!
//! The runner does not remember where in its code it was. After every response, `next_action` works
//! out what is still to be done from the job's progress and a fresh `plan`. Resuming a job,
//! repeating a step and following another job's change of the catalog thus all take the ordinary
//! path.

mod barriers;
mod control;
mod difference;
mod feeds;
mod online;
mod operations;
mod plan;
mod provisional;
mod rewrite;
mod scan;
mod steps;
mod validation;

pub use control::{JobSummary, RunningJob};
pub(super) use control::{job_columns, plan_job_command, show_jobs};
pub(super) use plan::Plan;
pub(super) use scan::ScannedPage;

use super::ddl::EditInputs;
use super::resharding::copy::LastChanges;
use super::state::JobState;
use super::{Responses, SessionContext};
use crate::metadata::{
    JobPhase, JobProgress, JobRequest, MetadataRequest, MetadataResponse, SchemaJob, StepRequest,
};
use crate::txn::Timestamp;
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_syntax::statement::{JobCommand, ReshardAction, Statement};
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState};

/// The parameters with which a gateway runs jobs.
#[derive(Clone, Copy, Debug, Default)]
pub struct JobSettings {
    /// The throttle of a new job.
    pub rows_per_second: Option<u32>,
    /// How long a job may at first hold back statements while it waits for open transactions.
    pub hold_timeout: Duration,
}

/// The state of a job on the gateway that is running it.
#[derive(Clone, Debug, Default)]
pub(crate) struct JobRunner {
    /// The job's record, as the metadata service last returned it. Until the job has been
    /// registered, this is a placeholder whose ID is zero.
    job: Rc<SchemaJob>,
    /// The progress of the record, plus that of the current step.
    pub(super) progress: JobProgress,
    pub(super) step: Step,
    barriers: barriers::Barriers,
    /// The tables that a rewrite has turned out to need, and that its next step holds from the
    /// start.
    further_inputs: BTreeSet<TableId>,
    /// The time to rest before the next page, because of the throttle.
    pause: Option<Duration>,
    /// The number of steps that have failed since `checkpoint` last saved progress. Steps that were
    /// rejected by another job's hold do not count.
    failures: u32,
    /// A session that resumes a job borrows the temporary relations of the session that created it.
    /// Its own are kept here, to be restored afterwards.
    pub(super) own_temporaries: Option<Vec<Timestamp>>,
}

/// The state that the end of a step discards.
#[derive(Clone, Debug, Default)]
pub(super) struct Step {
    /// The change that the step is working towards, planned without reading any rows.
    plan: Option<Rc<Plan>>,
    hold: barriers::HoldState,
    /// The rows that a rewrite has read.
    inputs: EditInputs,
    /// The plan of a rewrite, once it has had all its inputs.
    rewrite: Option<Rc<Plan>>,
    /// A cut-over has replayed the last changes.
    pub(super) has_caught_up: bool,
    pub(super) last_changes: LastChanges,
    /// The operations that remain to be staged; `None` before the first has been sent.
    unstaged: Option<operations::Operations>,
}

/// The responses that a job is about to receive.
#[derive(Clone, Debug)]
pub(crate) enum Awaited {
    /// No response matters, apart from errors.
    Nothing,
    /// The job's record, after it has been created or resumed.
    Registration,
    /// The job's record, after a request that did not end the step.
    Record,
    Barrier(barriers::BarrierResponse),
    Pages(Vec<scan::PageRequest>),
    LookUps(Vec<validation::KeyCheck>),
    /// The acknowledgements that complete the work of a step.
    StepDone,
    Changes,
    Checksums,
    /// The query of CREATE TABLE AS has finished and returned these rows.
    Query(Vec<Row>),
    Checkpoint(steps::StepEnd),
}

impl SessionContext<'_> {
    /// Creates the job for a DDL statement, unless the statement is invalid or changes nothing.
    pub(super) fn start_job(&mut self, statement: Rc<Statement>) -> SqlResult<JobState> {
        if let Statement::Reshard(ReshardAction::AddShard { source, medians: None }) = &*statement
            && let Some(search) = self.search_medians(source)?
        {
            return search.sample_next(self);
        }
        let (step, mut runner) = (self.txn_id(), JobRunner::default());
        self.session.trace.txn = Some(step);
        let request = if let Statement::Job(JobCommand::Resume(job)) = *statement {
            JobRequest::Resume { job, step }
        } else {
            let plan = Plan::of_statement(self, &statement, &EditInputs::default())?;
            if plan.changes_nothing() {
                return Ok(plan.edit.reply);
            }
            let job = SchemaJob {
                statement: Some(statement),
                description: plan.describe(),
                command_tag: plan.command_tag().into(),
                client: Rc::clone(&self.session.client),
                started_at: self.session.txn_started_at,
                temporaries: self.session.temporaries.clone(),
                step: Some(step),
                wanted: plan.locks(),
                rows_per_second: self.gateway.job_settings.rows_per_second,
                ..SchemaJob::default()
            };
            runner.step.plan = Some(Rc::new(plan));
            JobRequest::Create(Rc::new(job))
        };
        self.session.txn.is_schema_change = true;
        self.session.runner = Some(Box::new(runner));
        Ok(JobState::ask(MetadataRequest::Job(request), JobState::RunJob(Awaited::Registration)))
    }

    /// Calls `action` with the session's runner, which is absent from the session meanwhile.
    pub(super) fn with_runner(
        &mut self,
        action: impl FnOnce(&mut JobRunner, &mut Self) -> SqlResult<JobState>,
    ) -> SqlResult<JobState> {
        let mut runner = self.session.runner.take().ok_or_else(protocol_error)?;
        let next = action(&mut runner, self);
        self.session.runner = Some(runner);
        next
    }

    /// Sends a request on behalf of the job's current step.
    fn ask_for_step(&self, request: StepRequest, awaited: Awaited) -> JobState {
        JobState::ask(
            MetadataRequest::Job(JobRequest::Step(self.txn_id(), request)),
            JobState::RunJob(awaited),
        )
    }
}

/// Chooses the job's next action after a short delay.
fn poll_again() -> JobState {
    JobState::Sleep(Box::new(JobState::RunJob(Awaited::Nothing)))
}

impl JobRunner {
    /// Takes in the responses that the job was waiting for, and returns its next state.
    pub(super) fn advance(
        &mut self,
        cx: &mut SessionContext<'_>,
        awaited: Awaited,
        input: Responses,
    ) -> SqlResult<JobState> {
        if let Some(MetadataResponse::Job(job)) = input.answer() {
            self.job = Rc::clone(job);
        }
        match awaited {
            Awaited::Registration => self.take_over(cx),
            Awaited::Record if self.job.is_queued() => return Ok(poll_again()),
            Awaited::Nothing | Awaited::Record => {}
            Awaited::Barrier(response) => return self.on_barrier(cx, response, &input),
            Awaited::Pages(requests) => return self.on_pages(cx, requests, input.shards),
            Awaited::LookUps(checks) => return validation::check_keys(&checks, &input.shards),
            Awaited::StepDone => return Ok(self.checkpoint(cx)),
            Awaited::Changes => {
                return self.import_changes(cx, &*self.current_plan()?, input.shards);
            }
            Awaited::Checksums => self.accept_checksums(&input.shards)?,
            Awaited::Query(rows) => {
                cx.session.statement_catalog = None;
                self.step.inputs.query_rows = Some(rows);
            }
            Awaited::Checkpoint(end) => return self.on_checkpoint(cx, end, &input),
        }
        self.next_action(cx)
    }

    /// Loads the job's saved progress, and gives this session the start time and temporary
    /// relations of the one that created the job. The statement then means the same on whichever
    /// gateway runs it.
    fn take_over(&mut self, cx: &mut SessionContext<'_>) {
        self.progress = self.saved_progress();
        let session = &mut *cx.session;
        session.txn.job = Some(self.job.id);
        session.txn_started_at = self.job.started_at;
        session.statement_started_at = self.job.started_at;
        if self.job.resumptions > 0 {
            let borrowed = self.job.temporaries.clone();
            self.own_temporaries = Some(core::mem::replace(&mut session.temporaries, borrowed));
        }
    }

    fn current_plan(&self) -> SqlResult<Rc<Plan>> {
        self.step.plan.clone().ok_or_else(protocol_error)
    }

    /// Plans the step for the latest catalog. `None` if another job has changed something on which
    /// the step's work so far depends.
    fn refresh_plan(&mut self, cx: &mut SessionContext<'_>) -> SqlResult<Option<Rc<Plan>>> {
        let latest = cx.gateway.committed_catalog.version;
        if self.step.plan.as_ref().is_none_or(|plan| plan.base.version < latest) {
            let plan = if self.progress.table.is_some() {
                self.plan_next_state(cx)?
            } else {
                self.plan_statement(cx, &EditInputs::default())?
            };
            if self
                .step
                .plan
                .as_ref()
                .is_some_and(|earlier| !plan.can_replace(earlier, &self.step.inputs))
            {
                return Ok(None);
            }
            self.step.plan = Some(Rc::new(plan));
        }
        Ok(self.step.plan.clone())
    }

    fn plan_statement(&self, cx: &mut SessionContext<'_>, inputs: &EditInputs) -> SqlResult<Plan> {
        let statement = self.job.statement.as_ref().ok_or_else(protocol_error)?;
        let mut plan = Plan::of_statement(cx, statement, inputs)?;
        self.further_inputs.iter().for_each(|table| plan.hold_for_reading(*table));
        // A temporary relation belongs to the session that asked for it, which a resumed job has
        // lost. Nobody could use the relation, drop it or reuse its name.
        if self.job.resumptions > 0 && cx.session.temporaries.contains(&cx.txn_id()) {
            let message = "a job that has lost its session cannot create a temporary relation";
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        }
        Ok(plan)
    }

    /// Works out what the job must do next. In order, a job acquires its locks, waits for old
    /// versions to go out of use, places a hold if it needs one, and publishes. A resharding, and
    /// an online job after its first state, follow sequences of their own.
    fn next_action(&mut self, cx: &mut SessionContext<'_>) -> SqlResult<JobState> {
        // The metadata service reports a cancellation when a step next contacts it. A step that is
        // stuck on a dead shard never gets that far, so the runner also checks for itself.
        self.job.check_not_cancelled()?;
        // A queued job is not planned again until its turn, since the job ahead may yet roll back.
        if self.job.is_queued() {
            return Ok(cx.ask_for_step(StepRequest::Lock(self.job.wanted.clone()), Awaited::Record));
        }
        let Some(plan) = self.refresh_plan(cx)? else {
            return Ok(self.repeat_step(cx, steps::StepEnd::Saved));
        };
        if self.progress.table.is_some() {
            return self.continue_online(cx, &plan);
        }
        let locks = plan.locks();
        if locks != self.job.wanted {
            return Ok(cx.ask_for_step(StepRequest::Lock(locks), Awaited::Record));
        }
        if let Some(movement) = &plan.edit.movement {
            return Ok(self.reshard(cx, &plan, movement));
        }
        if let Some(wait) = self.retire_old_versions(cx, &plan).or_else(|| self.hold(&plan)) {
            return Ok(wait);
        }
        match &plan.online {
            Some(change) => Ok(self.publish(cx, &plan, change.next_phase)),
            None if plan.edit.lacks_inputs() => self.rewrite(cx, &plan),
            None => Ok(self.publish(cx, &plan, JobPhase::Succeeded)),
        }
    }
}
