//! The registry of schema jobs, which outlive the gateways that run them.
//!
//! Building an index or moving rows can take minutes, and a half-built index must be neither used
//! nor forgotten. Every DDL statement therefore becomes a replicated [`SchemaJob`]. A gateway runs
//! it in *steps*. Each step is a transaction, and ends with a checkpoint that saves the job's
//! progress, may publish a new catalog, and begins the next step.
//!
//! The record names the transaction of the current step, and only that one may advance the job.
//! When it stops being live, the job is an *orphan*, and another gateway resumes it from the
//! checkpoint. For example, gateway A saves that a backfill has reached row 5,000, and is then cut
//! off. Gateway B continues from row 5,000. If A comes back, its checkpoint is refused.
//!
//! Jobs lock the objects that they change, so those on different tables run side by side. A job
//! gets all of its locks at once or none, which rules out deadlocks. Only a resharding keeps its
//! locks while it asks for more, and there is only one resharding at a time.

use super::{
    JobId, JobLocks, JobPhase, JobProgress, LeaseQuery, Metadata, MetadataResponse,
    MetadataService, SchemaJob,
};
use crate::txn::{Outcome, Timestamp, TxnId, restart_error};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The number of ended jobs that SHOW JOBS still lists.
const MAX_ENDED_JOBS: usize = 16;
/// Jobs outlive their statements, so a client that retries DDL could otherwise queue any number.
const MAX_UNFINISHED_JOBS: usize = 100;

/// A request about schema jobs. Unless stated otherwise, the response is the job's new record.
#[derive(Clone, Debug)]
pub enum JobRequest {
    /// Numbers and stores a job, and tries to acquire its locks.
    Create(Rc<SchemaJob>),
    /// Makes `step` the next step of an orphaned job.
    Resume {
        job: JobId,
        step: TxnId,
    },
    /// A request from a job's current step. It fails if the job has been cancelled or taken over.
    Step(TxnId, StepRequest),
    /// Returns the `Outcome` of a step, which has committed if it has published a catalog. A step
    /// that is still running loses its job, so that it cannot publish after being called aborted.
    Resolve(TxnId),
    /// Makes the job roll back. `None` stands for the oldest resharding.
    Cancel(Option<JobId>),
    Throttle {
        job: JobId,
        rows_per_second: Option<u32>,
    },
    /// Returns the `Jobs` that are unfinished or have ended recently.
    List,
}

/// The requests with which a gateway advances the job that it is running.
#[derive(Clone, Debug)]
pub enum StepRequest {
    /// Tries to acquire these locks in place of the job's present ones.
    Lock(JobLocks),
    /// The response is `Done` or `Awaited`.
    AwaitLeases(LeaseQuery),
    /// Shows the progress of a long step to users, without ending the step.
    Report(Rc<JobProgress>),
    /// Ends the step and begins the next. This is the commit point of `catalog`, whose version must
    /// be that of the catalog which it replaces. If it is older, the response is `RetryLater`.
    Checkpoint { progress: Rc<JobProgress>, catalog: Option<Rc<Catalog>> },
}

/// The replicated state of all jobs.
#[derive(Clone, Debug, Default)]
pub(super) struct JobRegistry {
    last_id: JobId,
    unfinished: BTreeMap<JobId, Rc<SchemaJob>>,
    /// The latest jobs to end, oldest first.
    ended: VecDeque<Rc<SchemaJob>>,
    /// The catalog version that each step has published, until all shards have learned of it.
    publications: BTreeMap<TxnId, Timestamp>,
    base_version: Timestamp,
}

impl Metadata {
    /// The unfinished jobs, oldest first.
    pub fn jobs(&self) -> impl Iterator<Item = &Rc<SchemaJob>> {
        self.jobs.unfinished.values()
    }

    /// The jobs that have ended recently, in the order in which they did.
    pub fn ended_jobs(&self) -> impl DoubleEndedIterator<Item = &Rc<SchemaJob>> {
        self.jobs.ended.iter()
    }

    /// The unfinished jobs that no gateway is running.
    pub fn orphaned_jobs(&self) -> impl Iterator<Item = JobId> {
        self.jobs().filter(|job| job.step.is_none()).map(|job| job.id)
    }

    /// The jobs that have been cancelled, but have yet to begin their rollback.
    pub(super) fn cancelled_jobs(&self) -> impl Iterator<Item = JobId> {
        self.jobs().filter(|job| job.check_not_cancelled().is_err()).map(|job| job.id)
    }

    /// By step, the catalog versions that have been published recently.
    #[must_use]
    pub fn publications(&self) -> &BTreeMap<TxnId, Timestamp> {
        &self.jobs.publications
    }

    /// The version of the catalog from which a gateway derived the current one.
    #[must_use]
    pub fn base_catalog_version(&self) -> Timestamp {
        self.jobs.base_version
    }

    fn job_of_step(&self, step: TxnId) -> Option<&Rc<SchemaJob>> {
        self.jobs().find(|job| job.step == Some(step))
    }

    /// The unfinished job with this number or, with `None`, the oldest resharding.
    pub(super) fn find_job(&self, id: Option<JobId>) -> SqlResult<&Rc<SchemaJob>> {
        let job = self.jobs().find(|job| id.map_or_else(|| job.is_resharding(), |id| job.id == id));
        job.ok_or_else(|| {
            let message = match id {
                None => "no resharding is in progress".into(),
                Some(id) if id <= self.jobs.last_id => format!("job {id} has already ended"),
                Some(id) => format!("job {id} does not exist"),
            };
            SqlError::new(SqlState::UndefinedObject, message).hint("SHOW JOBS lists the jobs")
        })
    }

    /// Installs a catalog, and forgets the counters and cursors of the objects that it lacks.
    fn install_catalog(&mut self, mut catalog: Catalog) {
        for (name, feed) in &mut catalog.feeds {
            feed.prune_layouts(self.feed_cursors.get(name).copied().unwrap_or_default());
        }
        self.sequence_states
            .retain(|id, _| catalog.sequences.values().any(|sequence| sequence.id == *id));
        Rc::make_mut(&mut self.setval_times).retain(|id, _| self.sequence_states.contains_key(id));
        self.row_ids.retain(|table, _| catalog.table_by_id(*table).is_some());
        let removed: Vec<_> =
            self.feed_cursors.extract_if(.., |name, _| !catalog.feeds.contains_key(name)).collect();
        for (old_name, cursor) in removed {
            // The feed of an asynchronous index keeps its cursor when the index is renamed.
            let old_feeds = &self.catalog.feeds;
            let renamed = catalog.feeds.iter().find(|(name, feed)| {
                !old_feeds.contains_key(*name) && old_feeds.get(&old_name) == Some(feed)
            });
            self.feed_cursors.extend(renamed.map(|(name, _)| (name.clone(), cursor)));
        }
        self.catalog = Rc::new(catalog);
    }
}

impl MetadataService {
    pub(super) fn handle_job_request(
        &mut self,
        request: &JobRequest,
        now: Time,
    ) -> SqlResult<MetadataResponse> {
        let find = |id| self.durable.find_job(id).map(|job| SchemaJob::clone(job));
        let job = match *request {
            JobRequest::Create(ref job) => self.create_job(job)?,
            JobRequest::Resume { job, step } => {
                let job = find(Some(job))?;
                if job.step.is_some() {
                    let message = format!("job {} is already running", job.id);
                    return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
                }
                SchemaJob { step: Some(step), resumptions: job.resumptions + 1, ..job }
            }
            JobRequest::Cancel(job) => SchemaJob { is_cancelled: true, ..find(job)? },
            JobRequest::Throttle { job, rows_per_second } => {
                SchemaJob { rows_per_second, ..find(Some(job))? }
            }
            JobRequest::Step(step, ref request) => return self.handle_step(step, request, now),
            JobRequest::Resolve(step) => {
                self.orphan_job_of(step);
                let published = self.durable.jobs.publications.get(&step).copied();
                return Ok(MetadataResponse::Outcome(
                    published.map_or(Outcome::Aborted, Outcome::Committed),
                ));
            }
            JobRequest::List => {
                let jobs = self.durable.ended_jobs().chain(self.durable.jobs());
                return Ok(MetadataResponse::Jobs(jobs.cloned().collect()));
            }
        };
        Ok(self.store_job(job))
    }

    fn create_job(&mut self, job: &SchemaJob) -> SqlResult<SchemaJob> {
        // A delayed request must not start a job long after its client has given up.
        if !job.step.is_some_and(|step| self.live.contains(step)) {
            return Err(restart_error("its gateway lost contact with the controller"));
        }
        if self.durable.jobs.unfinished.len() >= MAX_UNFINISHED_JOBS {
            let message =
                format!("a cluster can have at most {MAX_UNFINISHED_JOBS} unfinished jobs");
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message)
                .hint("SHOW JOBS lists them, and CANCEL JOB ends one"));
        }
        let registry = &mut self.schema_mut().jobs;
        registry.last_id += 1;
        let mut job = SchemaJob { id: registry.last_id, created_at: self.clock, ..job.clone() };
        self.try_lock(&mut job);
        Ok(job)
    }

    fn handle_step(
        &mut self,
        step: TxnId,
        request: &StepRequest,
        now: Time,
    ) -> SqlResult<MetadataResponse> {
        let Some(stored) = self.durable.job_of_step(step).cloned() else {
            let message = "the gateway lost contact with the controller, so the job continues in the background";
            return Err(SqlError::new(SqlState::StatementCompletionUnknown, message)
                .hint("SHOW JOBS reports its outcome"));
        };
        let mut job = SchemaJob::clone(&stored);
        if let StepRequest::Report(progress) | StepRequest::Checkpoint { progress, .. } = request {
            job.progress = JobProgress::clone(progress);
        }
        job.check_not_cancelled()?;
        match request {
            StepRequest::AwaitLeases(query) => return Ok(self.await_leases(query, now)),
            StepRequest::Report(_) => {}
            StepRequest::Lock(locks) => {
                job.wanted = locks.clone();
                self.try_lock(&mut job);
                // A queued job repeats this request. If nothing has changed, the record is not
                // stored again, which saves a round of replication.
                if job.wanted == stored.wanted
                    && job.held == stored.held
                    && job.can_be_overtaken == stored.can_be_overtaken
                {
                    return Ok(MetadataResponse::Job(stored));
                }
            }
            StepRequest::Checkpoint { catalog, .. } => {
                if let Some(catalog) = catalog {
                    // A catalog derived from an older one would undo another job's change, so the
                    // gateway must derive it again. One derived from a newer catalog is accepted.
                    // That happens only if the controllers' disks have lost a catalog, and
                    // publishing then restores what was lost.
                    if catalog.version < self.durable.catalog.version {
                        return Ok(MetadataResponse::RetryLater);
                    }
                    self.publish(step, catalog);
                }
                job.step = Some(self.clock);
            }
        }
        Ok(self.store_job(job))
    }

    /// Grants the job all of its wanted locks, unless another job is in its way (see
    /// `SchemaJob::is_blocked_by`).
    fn try_lock(&mut self, job: &mut SchemaJob) {
        // A job with no work to protect releases its locks before it asks for others, which
        // prevents deadlocks. That applies to a pending job, and to a resumed rewrite, which starts
        // over anyway.
        if matches!(job.progress.phase, JobPhase::Pending | JobPhase::Rewrite) {
            job.held.clear();
        }
        let oldest_blocker = self.durable.jobs().find(|other| job.is_blocked_by(other));
        job.can_be_overtaken =
            job.is_resharding() && oldest_blocker.is_some_and(|other| other.id < job.id);
        if oldest_blocker.is_none() {
            job.held.clone_from(&job.wanted.objects);
            let durable = self.schema_mut();
            durable.required_shards = durable.required_shards.max(job.wanted.shard_count);
        }
    }

    fn publish(&mut self, step: TxnId, catalog: &Catalog) {
        let (version, mut catalog) = (self.clock, catalog.clone());
        let base_version = catalog.version;
        catalog.set_version(version, step);
        let settled_below = self.resolved.settled_below(self.durable.required_shards);
        let durable = self.schema_mut();
        durable.install_catalog(catalog);
        durable.jobs.base_version = base_version;
        durable.jobs.publications.retain(|_, published| *published >= settled_below);
        durable.jobs.publications.insert(step, version);
    }

    /// Forgets which steps have published. This is safe only for a driver whose shards learn of
    /// every publication at once, so that nobody asks for a step's outcome later.
    pub(crate) fn forget_publications(&mut self) {
        if !self.durable.jobs.publications.is_empty() {
            self.durable_mut().jobs.publications.clear();
        }
    }

    fn store_job(&mut self, mut job: SchemaJob) -> MetadataResponse {
        let registry = &mut self.schema_mut().jobs;
        let has_ended = job.progress.phase.has_ended();
        if has_ended {
            job.statement = None;
            job.step = None;
        }
        let job = Rc::new(job);
        if has_ended {
            registry.unfinished.remove(&job.id);
            if registry.ended.len() == MAX_ENDED_JOBS {
                // The newest job stays listed, so that clients can tell how many they have missed.
                let is_newest = registry.ended[0].id == registry.last_id;
                registry.ended.remove(usize::from(is_newest));
            }
            registry.ended.push_back(Rc::clone(&job));
        } else {
            registry.unfinished.insert(job.id, Rc::clone(&job));
        }
        MetadataResponse::Job(job)
    }

    fn orphan_job_of(&mut self, step: TxnId) {
        if let Some(job) = self.durable.job_of_step(step) {
            self.store_job(SchemaJob { step: None, ..SchemaJob::clone(job) });
        }
    }

    /// Frees the jobs whose steps are no longer live, so that another gateway can resume them.
    pub(super) fn orphan_abandoned_jobs(&mut self) {
        let steps = self.durable.jobs().filter_map(|job| job.step);
        let abandoned: Vec<TxnId> = steps.filter(|step| !self.live.contains(*step)).collect();
        abandoned.into_iter().for_each(|step| self.orphan_job_of(step));
    }
}
