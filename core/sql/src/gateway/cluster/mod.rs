//! Runs a gateway, the metadata service and the shards in one process, without a network.
//!
//! `Cluster` is the simplest driver of a `Job`: it delivers each round by calling the receivers
//! directly. No other session can run in the meantime, so a statement that must wait for one is set
//! aside as *blocked*. The caller runs other statements and then calls `resume_next_blocked`.
//!
//! For example, if session 1 has updated a row in an open transaction, session 2's update of that
//! row is blocked. After session 1 has committed, `resume_next_blocked` continues that update.
//!
//! This module runs statements. The others extend `Cluster` for particular callers:
//! `client_session` for servers, `prepared` for fast point lookups, and `reference` for checkers.

pub(super) mod client_session;
pub(super) mod reference;

use super::{Gateway, Job, JobStep, Reply, Responses, Round, RoutedRequest};
use crate::metadata::JobRequest;
use crate::metadata::{Metadata, MetadataRequest, MetadataService, ServiceConfig};
use crate::shard::{Effects, ShardRequest, ShardResponse, ShardStore};
use crate::txn::{Timestamp, TxnContext};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::{BudgetRef, Duration, Time};
use shardlab_sql_query::Settings;
use shardlab_sql_syntax::ParsedStatement;
use shardlab_sql_syntax::parse;
use shardlab_sql_syntax::statement::JobCommand;
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Time stands still in process, so the gateway's lease never expires .
const SERVICE_CONFIG: ServiceConfig = ServiceConfig { gateways: 1, gateway_lease: Duration::ZERO };

/// The session of the methods that take no session number, such as `Cluster::run`.
const DEFAULT_SESSION: u32 = 0;

/// The session in which cancelled jobs are rolled back.
const ROLLBACK_SESSION: u32 = u32::MAX - 1;

/// An in-process database that delivers requests synchronously. Sessions are identified by number.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(super) gateway: Gateway,
    service: MetadataService,
    pub(super) shards: Vec<ShardStore>,
    /// The statements that wait for another session, oldest first.
    blocked: Vec<BlockedStatement>,
    /// The creation times of closed sessions' temporary relations.
    pub(super) orphaned_relations: Vec<Timestamp>,
    /// A shard has applied a command, or a job has advanced, since garbage was last collected.
    may_have_garbage: bool,
    /// Total rows processed by the shards.
    pub rows_processed: u64,
}

/// A job, and the round that a shard is holding back, if any.
#[derive(Clone, Debug)]
struct Task {
    job: Job,
    round: Option<Round>,
}

/// A statement that has been set aside until another session lets it go on.
#[derive(Clone, Debug)]
struct BlockedStatement {
    session: u32,
    task: Task,
}

/// The result of running a statement as far as possible.
#[derive(Clone, Debug, PartialEq)]
pub enum Progress {
    Done(SqlResult<Reply>),
    /// Waiting for another session.
    Blocked,
}

/// The result of a statement that has finished after being blocked.
#[derive(Clone, Debug, PartialEq)]
pub struct Resumed {
    pub session: u32,
    pub result: SqlResult<Reply>,
}

impl Cluster {
    /// Creates an empty cluster of at least one shard.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let shards = settings.shards.max(1);
        let gateway = Gateway::new(
            Settings { shards, ..settings },
            /* index */ 0,
            /* incarnation */ 0,
        );
        Self::from_parts(
            gateway,
            Rc::new(Metadata::new(shards)),
            vec![ShardStore::packed(); shards],
        )
    }

    /// The number of bytes that one statement may hold on one node.
    #[must_use]
    pub fn memory_limit(&self) -> u64 {
        self.gateway.settings.memory_limit
    }

    /// Changes `Settings::memory_limit` for later statements, and returns the previous limit.
    pub fn set_memory_limit(&mut self, bytes: u64) -> u64 {
        core::mem::replace(&mut self.gateway.settings.memory_limit, bytes)
    }

    /// Continues from copies of a networked cluster's state, as if its controller had failed over.
    #[must_use]
    pub fn from_parts(
        mut gateway: Gateway,
        metadata: Rc<Metadata>,
        shards: Vec<ShardStore>,
    ) -> Self {
        // The new oracle starts in a later term than any timestamp in use.
        let latest =
            shards.iter().map(ShardStore::closed_timestamp).fold(gateway.oracle_time, Ord::max);
        // It is now the only gateway, and has no followers to read from.
        gateway.index = 0;
        gateway.stale_snapshot = None;
        gateway.job_settings = super::JobSettings::default();
        let service = MetadataService::new(SERVICE_CONFIG, metadata, latest.term + 1, Time::ZERO);
        Self {
            gateway,
            service,
            shards,
            blocked: Vec::new(),
            orphaned_relations: Vec::new(),
            may_have_garbage: false,
            rows_processed: 0,
        }
    }

    /// Makes all nodes report their processed rows to `budget`, which may cancel the statement.
    pub fn set_budget(&mut self, budget: BudgetRef) {
        self.gateway.settings.budget = budget;
    }

    /// Sets `now()`, as an offset from the start of 2026, for the transactions that begin later.
    pub fn set_wall_clock(&mut self, wall: Time) {
        self.gateway.wall_clock = wall;
    }

    /// Forces row-at-a-time execution, for differential tests of the vectorized executor.
    pub fn disable_vectorization(&mut self) {
        self.shards.iter_mut().for_each(|store| store.row_at_a_time = true);
    }

    #[must_use]
    pub fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    #[must_use]
    pub fn shards(&self) -> &[ShardStore] {
        &self.shards
    }

    /// Whether no transaction is open or prepared.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.gateway
            .sessions
            .values()
            .all(|session| !session.txn.in_block && session.txn.id.is_none())
            && self.service.durable().prepared_names().next().is_none()
            && self.shards.iter().all(|store| store.active_txns().next().is_none())
    }

    /// Runs a script in session 0, stopping at the first error.
    pub fn run(&mut self, text: &str) -> SqlResult<Vec<Reply>> {
        if let Some(job) = self.gateway.job_from_cache(DEFAULT_SESSION, text) {
            return self.run_job(job).map(|reply| vec![reply]);
        }
        let statements = parse(text, self.gateway.settings.dialect)?;
        statements.into_iter().map(|parsed| self.run_statement(parsed)).collect()
    }

    /// Runs a statement in session 0. Fails instead of blocking.
    pub fn run_statement(&mut self, statement: impl Into<ParsedStatement>) -> SqlResult<Reply> {
        self.run_job(Job::new(DEFAULT_SESSION, statement.into()))
    }

    fn run_job(&mut self, job: Job) -> SqlResult<Reply> {
        let Progress::Done(reply) = self.start_unless_blocked(DEFAULT_SESSION, job) else {
            self.cancel(DEFAULT_SESSION);
            return Err(SqlError::new(
                SqlState::LockNotAvailable,
                "statement would block on another session",
            ));
        };
        reply
    }

    /// Starts a statement. If the session is blocked, the new statement fails and the blocked one
    /// keeps waiting.
    pub fn start(&mut self, session: u32, statement: impl Into<ParsedStatement>) -> Progress {
        self.start_unless_blocked(session, Job::new(session, statement.into()))
    }

    fn start_unless_blocked(&mut self, session: u32, job: Job) -> Progress {
        if let Err(error) = self.check_not_blocked(session) {
            return Progress::Done(Err(error));
        }
        self.drop_orphaned_relations();
        self.start_job(session, job)
    }

    /// A session runs one statement at a time, because two jobs would share its transaction.
    fn check_not_blocked(&self, session: u32) -> SqlResult<()> {
        if self.is_blocked(session) {
            let message = "another command is already in progress";
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        }
        Ok(())
    }

    pub(super) fn start_job(&mut self, session: u32, job: Job) -> Progress {
        let mut task = Task { job, round: None };
        let progress = self.drive(&mut task);
        if matches!(progress, Progress::Blocked) {
            self.blocked.push(BlockedStatement { session, task });
        }
        self.resume_orphaned_jobs();
        self.collect_garbage();
        progress
    }

    /// Retries the blocked statements in order, and returns the first that finishes.
    pub fn resume_next_blocked(&mut self) -> Option<Resumed> {
        self.resume_next_blocked_with(|_session, retry| retry())
    }

    /// Like `resume_next_blocked`, but passes each statement's session and its retry to
    /// `supervise`, which must call the retry once and return its result. A server can thus apply
    /// each session's own timeout while that session's statement runs.
    pub fn resume_next_blocked_with(
        &mut self,
        mut supervise: impl FnMut(u32, &mut dyn FnMut() -> Progress) -> Progress,
    ) -> Option<Resumed> {
        // A statement may be queued behind a rollback, whose own wait has ended since the last try.
        self.resume_orphaned_jobs();
        let mut index = 0;
        while index < self.blocked.len() {
            let BlockedStatement { session, mut task } = self.blocked.remove(index);
            let is_woken = task.round.as_ref().is_some_and(|round| !self.must_wait(round));
            if let Progress::Done(result) = supervise(session, &mut || self.drive(&mut task)) {
                return Some(Resumed { session, result });
            }
            self.blocked.insert(index, BlockedStatement { session, task });
            // A woken statement has made progress before it blocked again, and may have released a
            // lock that an earlier one waits for. The search therefore starts over.
            index = if is_woken { 0 } else { index + 1 };
        }
        None
    }

    #[must_use]
    pub fn is_blocked(&self, session: u32) -> bool {
        self.blocked.iter().any(|blocked| blocked.session == session)
    }

    /// Cancels the session's blocked statement, and its job if it has one.
    pub fn cancel(&mut self, session: u32) {
        if let Some(index) = self.blocked.iter().position(|blocked| blocked.session == session) {
            let mut task = self.blocked.remove(index).task;
            task.job.cancel(&mut self.gateway);
            if let Some(job) = task.job.progress() {
                self.call_service(&MetadataRequest::Job(JobRequest::Cancel(Some(job.id))));
            }
            self.run_background_jobs();
            self.resume_orphaned_jobs();
        }
    }

    /// Runs the jobs that have lost their statements. One that has to wait becomes an orphan again.
    fn resume_orphaned_jobs(&mut self) {
        for id in self.service.durable().orphaned_jobs().collect::<Vec<_>>() {
            let job = Job::new(ROLLBACK_SESSION, Statement::Job(JobCommand::Resume(id)).into());
            self.drive(&mut Task { job, round: None });
            self.gateway.close_session(ROLLBACK_SESSION);
            self.run_background_jobs();
        }
    }

    /// Nothing is replicated in process, so every change of the metadata takes effect at once.
    fn call_service(&mut self, request: &MetadataRequest) -> crate::metadata::MetadataReply {
        // A job can end a feed or abandon its imports without sending any shard a command.
        self.may_have_garbage |= matches!(request, MetadataRequest::Job(_));
        let reply = self.service.handle(request, Time::ZERO);
        self.service.on_replicated(&Rc::clone(self.service.durable()));
        reply
    }

    /// Steps a job and delivers its rounds until it finishes or has to wait.
    fn drive(&mut self, task: &mut Task) -> Progress {
        loop {
            let responses = match &task.round {
                Some(round) if self.must_wait(round) => return Progress::Blocked,
                Some(round) => self.deliver(round),
                None => Responses::default(),
            };
            task.round = None;
            let step = task.job.step(&mut self.gateway, responses);
            self.run_background_jobs();
            match step {
                Ok(JobStep::Send(round)) => task.round = Some(round),
                Ok(JobStep::Throttle(_)) => {}
                Ok(JobStep::Sleep) => return Progress::Blocked,
                Ok(JobStep::Done(reply)) => return Progress::Done(Ok(reply)),
                Err(error) => return Progress::Done(Err(error)),
            }
        }
    }

    pub(super) fn run_background_jobs(&mut self) {
        while let Some(job) = self.gateway.take_background_job() {
            self.drive(&mut Task { job, round: None });
        }
    }

    /// Whether any shard cannot answer its request yet. The whole round is then held back.
    fn must_wait(&self, round: &Round) -> bool {
        round.shards.iter().any(|RoutedRequest { shard, request }| {
            self.shards.get(*shard).is_some_and(|store| store.must_wait(&round.context, request))
        })
    }

    fn deliver(&mut self, round: &Round) -> Responses {
        let metadata = round.metadata.iter().map(|request| self.call_service(request)).collect();
        // Resharding may just have asked for another shard.
        self.shards.resize_with(self.service.durable().required_shards, ShardStore::packed);
        let shards = round.shards.iter().map(|RoutedRequest { shard, request }| {
            self.call_shard(*shard, &round.context, request)
        });
        Responses { shards: shards.collect(), metadata }
    }

    fn call_shard(
        &mut self,
        shard: usize,
        context: &TxnContext,
        request: &ShardRequest,
    ) -> ShardResponse {
        let store = &mut self.shards[shard];
        if request.is_read() {
            let read = store.read(context, request);
            self.rows_processed += read.rows_processed;
            return read.response;
        }
        self.may_have_garbage = true;
        // A one-phase commit must follow every snapshot that the oracle has issued.
        store.close(self.service.clock());
        let mut effects = Effects::without_lists();
        let response = store.apply_into(context, request, &mut effects);
        self.rows_processed += effects.rows_processed;
        response
    }

    /// Removes the row versions that are no longer needed. No timer sends heartbeats in process, so
    /// this first reports the running transactions to the metadata service.
    fn collect_garbage(&mut self) {
        if !core::mem::take(&mut self.may_have_garbage) {
            return;
        }
        self.gateway.observe(&self.service.handle(&MetadataRequest::Timestamp, Time::ZERO));
        let report = Rc::new(self.gateway.report(/* executing */ None));
        self.call_service(&MetadataRequest::Heartbeat(report));
        self.service.forget_publications();
        let horizon = self.service.gc_horizon(Time::ZERO);
        for store in self.shards.iter_mut().filter(|store| store.has_garbage(&horizon)) {
            store.collect_garbage(&horizon);
        }
    }
}
