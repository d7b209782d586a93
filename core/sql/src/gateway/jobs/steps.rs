//! Ends the steps of a job: by saving its progress, by publishing a catalog, or after an error.
//!
//! All three go through the same request, the checkpoint. The metadata service accepts it only from
//! the job's current step and then names a new one, so the old step can never publish afterwards.
//! That makes it safe to tell the shards to discard whatever the old step has staged or held.
//!
//! For example, a validation finds a duplicate key. The runner forgets what it has done since the
//! last checkpoint, and saves that checkpoint again with the error and the phase `RollingBack`.
//! Even if the gateway now crashes, whoever resumes the job removes the index.

use super::operations::Operations;
use super::{Awaited, JobRunner, Plan, poll_again};
use crate::gateway::state::JobState;
use crate::gateway::transactions::commit::CommitPhase;
use crate::gateway::{Responses, SessionContext};
use crate::metadata::{JobPhase, JobProgress, StepRequest};
use crate::txn::Rejection;
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// A job fails once this many steps have been aborted without saving progress. The cause is then
/// probably permanent, such as a shard that has lost its disk.
const MAX_FAILURES: u32 = 10;

/// The way in which a step ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepEnd {
    Saved,
    Published,
    /// The step has given up, and the next one tries again after a delay.
    Postponed,
}

/// The phase in which a job ends after `error`.
pub(super) fn failed_phase(error: &SqlError) -> JobPhase {
    if error.state == SqlState::QueryCanceled { JobPhase::Cancelled } else { JobPhase::Failed }
}

fn end_step(
    cx: &mut SessionContext<'_>,
    progress: JobProgress,
    catalog: Option<Rc<Catalog>>,
    end: StepEnd,
) -> JobState {
    // The service chooses the ID of the next step. Until the reply arrives, heartbeats must say
    // that a transaction is beginning, or the service would consider that step abandoned.
    cx.session.txn.begins_after = Some(cx.gateway.oracle_time);
    cx.ask_for_step(
        StepRequest::Checkpoint { progress: Rc::new(progress), catalog },
        Awaited::Checkpoint(end),
    )
}

impl JobRunner {
    /// The progress from which a new step starts. A rewrite is a single step, and so starts over.
    pub(super) fn saved_progress(&self) -> JobProgress {
        if self.job.progress.phase == JobPhase::Rewrite {
            JobProgress::default()
        } else {
            self.job.progress.clone()
        }
    }

    pub(crate) fn checkpoint(&mut self, cx: &mut SessionContext<'_>) -> JobState {
        self.failures = 0;
        end_step(cx, self.progress.clone(), /* catalog */ None, StepEnd::Saved)
    }

    /// Discards the work of the current step.
    pub(super) fn repeat_step(&self, cx: &mut SessionContext<'_>, end: StepEnd) -> JobState {
        end_step(cx, self.saved_progress(), /* catalog */ None, end)
    }

    /// Stages the next of the plan's operations. Once all are staged, publishes the plan's catalog
    /// and enters `phase`.
    pub(crate) fn publish(
        &mut self,
        cx: &mut SessionContext<'_>,
        plan: &Plan,
        phase: JobPhase,
    ) -> JobState {
        let unstaged = self.step.unstaged.get_or_insert_with(|| Operations::of(plan, self.job.id));
        let requests = unstaged.take_round();
        if !requests.is_empty() {
            return JobState::send(requests, JobState::RunJob(Awaited::Nothing));
        }
        let mut progress = JobProgress { phase, ..self.progress.clone() };
        if let Some(change) = &plan.online {
            progress.table = Some(change.table);
            progress.constraints.clone_from(&change.constraints);
        }
        let mut catalog = plan.difference.applied_to(&cx.gateway.committed_catalog);
        self.step.last_changes.date_former_shards(&mut catalog);
        // Give back the unused values of altered sequences while their old definitions still apply.
        let releases = cx.gateway.release_values(&catalog);
        cx.session.txn.notifications.extend(releases);
        cx.gateway.publishing_steps.insert(cx.txn_id());
        end_step(cx, progress, Some(Rc::new(catalog)), StepEnd::Published)
    }

    /// Ends the step's transaction on the shards, and begins the next step or answers the client.
    pub(super) fn on_checkpoint(
        &mut self,
        cx: &mut SessionContext<'_>,
        end: StepEnd,
        input: &Responses,
    ) -> SqlResult<JobState> {
        cx.session.txn.begins_after = None;
        // Another job has published first, and the reply has brought its catalog.
        if input.must_retry() {
            return self.next_action(cx);
        }
        if end == StepEnd::Published {
            self.failures = 0;
            cx.finish_commit(input.metadata.last().ok_or_else(protocol_error)?.now);
        } else {
            // Aborting a step normally asks the service whether it has published anything. This one
            // certainly has not, so it is aborted like an ordinary transaction.
            cx.session.txn.is_schema_change = false;
            cx.abort_txn();
        }
        let step = core::mem::take(&mut self.step);
        self.progress = self.saved_progress();
        let Some(next_step) = self.job.step else {
            return self.reply(cx, step.rewrite.or(step.plan).as_deref());
        };
        cx.reset_memory()?;
        cx.session.trace.commit = None;
        cx.session.trace.txn = Some(next_step);
        let txn = &mut cx.session.txn;
        txn.id = Some(next_step);
        txn.job = Some(self.job.id);
        txn.is_schema_change = true;
        txn.set_snapshot(next_step);
        if end == StepEnd::Postponed { Ok(poll_again()) } else { self.next_action(cx) }
    }

    /// The result of a job that has ended with the plan `last`.
    fn reply(&self, cx: &mut SessionContext<'_>, last: Option<&Plan>) -> SqlResult<JobState> {
        if let Some(error) = &self.progress.error {
            cx.session.trace.commit = None;
            cx.session.trace.txn = None;
            // The error's position refers to the original statement, and not to RESUME JOB.
            return Err(if self.job.resumptions > 0 {
                SqlError::new(error.state, &error.message)
            } else {
                error.clone()
            });
        }
        let last = last.ok_or_else(protocol_error)?;
        let reply = last.edit.reply.clone();
        let alters_table = last.changes.iter().any(|change| change.old.is_some());
        let affects_local_txns = cx.gateway.settings.local_timestamps
            && alters_table
            && last.online.as_ref().is_none_or(|change| change.completes_statement)
            && last.edit.movement.is_none();
        if !affects_local_txns && !last.difference.replaces_unleased_objects() {
            return Ok(reply);
        }
        // Gateways normally learn of a new catalog when they fetch a timestamp from the oracle.
        // Local transactions and stale reads fetch none, so the client's next statement could still
        // see the old definition on another gateway. The reply therefore waits until all live
        // gateways have heard of the change.
        Ok(JobState::survey(JobState::Commit(CommitPhase::Detach, Box::new(reply))))
    }

    /// Repeats the step if `error` may be transient, and otherwise rolls the job back. Returns the
    /// error if the job was never registered, if this gateway has lost it, or if the rollback
    /// itself has failed.
    pub(crate) fn recover(
        &mut self,
        cx: &mut SessionContext<'_>,
        error: SqlError,
    ) -> SqlResult<JobState> {
        if self.job.step.is_none() || error.state == SqlState::StatementCompletionUnknown {
            return Err(error);
        }
        cx.session.statement_catalog = None;
        self.failures += u32::from(Rejection::of(&error) != Some(Rejection::Held));
        if error.state == SqlState::SerializationFailure && self.failures < MAX_FAILURES {
            return Ok(self.repeat_step(cx, StepEnd::Postponed));
        }
        let mut progress = self.saved_progress();
        if progress.error.is_some() {
            return Err(error);
        }
        progress.phase =
            if progress.table.is_some() { JobPhase::RollingBack } else { failed_phase(&error) };
        progress.error = Some(error);
        progress.retained.clear();
        self.failures = 0;
        Ok(end_step(cx, progress, /* catalog */ None, StepEnd::Saved))
    }
}
