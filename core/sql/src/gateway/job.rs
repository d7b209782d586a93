//! Runs a statement or a background task as a state machine without I/O.
//!
//! A statement may need many round trips, and the same code must work in process and over the
//! simulated network. A `Job` therefore never sends or waits by itself. `Job::step` passes through
//! `JobState`s until one needs another node, and returns the requests as a `Round`. The driver
//! delivers them and calls `step` again with the `Responses`.
//!
//! For example, a simple SELECT takes three steps. The first asks the oracle for a snapshot. The
//! second plans the query and returns the requests for the shards. The third combines their rows
//! and returns the reply.
//!
//! When a statement has its result, the same job runs its foreign key checks and cascades. Outside
//! a transaction block, it then commits, and only afterwards replies.
//!
//! The crate root defines the terms. A *stale read* (`transactions::snapshot`) and a local
//! transaction both begin without the oracle, and restart with it if that does not work out.

use super::connections::session::Session;
use super::dml::foreign_keys::{ForeignKeyAction, ForeignKeyCheck};
use super::dml::plan::Continuation;
use super::queries::explain::Measurements;
use super::queries::read::{QueryExecution, QueryStep};
use super::reply::command_complete;
use super::state::{JobState, RoutedRequest, ShardRequests};
use super::transactions::replan::StatementStart;
use super::transactions::transaction::{Transaction, TxnStatus};
use super::{Gateway, JobSummary, Reply, SessionContext, Traffic, TxnTrace};
use crate::gateway::queries::plan_cache::StatementForm;
use crate::metadata::{JobRequest, MetadataReply, MetadataRequest, MetadataResponse};
use crate::shard::{ShardRequest, ShardResponse};
use crate::txn::{Outcome, Rejection, Timestamp, TxnContext};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_sql_query::distributed_planner::ExplainNode;
use shardlab_sql_query::types::padding::pad_rows;
use shardlab_sql_syntax::ParsedStatement;
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{SqlError, SqlResult, Type};
use smallvec::SmallVec;

/// A running statement, or a background task such as releasing a transaction's locks.
#[derive(Clone, Debug)]
pub struct Job {
    state: JobState,
    owner: Owner,
    /// The statement is in its first attempt, which may do without the oracle.
    may_skip_oracle: bool,
    /// The statement is a health check, which reports a schema change's hold instead of waiting.
    pub fails_when_held: bool,
    /// The key of the client's statement in the plan cache.
    form: Option<StatementForm>,
    /// The point to which the statement returns if it has to run again.
    start: Option<StatementStart>,
    /// The destination of each outstanding shard request.
    awaited_shards: SmallVec<usize, 2>,
    /// The outstanding round cancels or throttles a job, which takes effect without a transaction.
    controls_job: bool,
    /// Checks and cascades still to run, with the next one last.
    foreign_key_actions: Vec<ForeignKeyAction>,
    /// The required result of the running foreign key check.
    foreign_key_check: Option<ForeignKeyCheck>,
    /// The statement's own reply, saved while foreign key actions run (see `is_running_action`).
    pending_reply: Option<Reply>,
    /// The statements that precede `foreign_key_actions`, with the next one last: the rest of a
    /// `JobState::Script`, and the follow-up of a check that found a parent missing.
    script: Vec<ForeignKeyAction>,
    /// The types of the result columns, which are known from planning and go into the reply.
    column_types: Vec<Type>,
    traffic: Traffic,
    /// The gateway's own work since `take_rows_processed` was last called.
    rows_processed: u64,
    plan: Option<Rc<ExplainNode>>,
    progress: Option<JobSummary>,
    trace: TxnTrace,
}

/// The session in which a job runs.
#[derive(Clone, Debug)]
pub(super) enum Owner {
    /// The client session with this number.
    Client(u32),
    /// A background job has a private copy of the transaction.
    Background(Box<Session>),
}

/// The action that a job needs from its driver.
#[derive(Clone, Debug)]
pub enum JobStep {
    Send(Round),
    /// Call `step` without responses after a short delay.
    Sleep,
    /// Call `step` without responses after this time. A driver without a clock may do so at once.
    Throttle(Duration),
    Done(Reply),
}

/// Requests that may be sent in parallel and retransmitted.
#[derive(Clone, Debug)]
pub struct Round {
    /// Applies to all shard requests.
    pub context: TxnContext,
    pub shards: Vec<RoutedRequest>,
    /// The requests to the metadata service, which must handle them in order.
    pub metadata: Vec<MetadataRequest>,
    /// The latest timestamp that the gateway has received.
    pub sent_after: Timestamp,
}

/// One response for each request of a round, in the same order.
#[derive(Clone, Debug, Default)]
pub struct Responses {
    pub shards: Vec<ShardResponse>,
    pub metadata: Vec<MetadataReply>,
}

impl Responses {
    /// The response to `JobState::Ask`.
    pub(super) fn answer(&self) -> Option<&MetadataResponse> {
        self.metadata.last()?.response.as_ref().ok()
    }

    /// Whether the metadata service has asked for the request to be repeated later.
    pub(super) fn must_retry(&self) -> bool {
        matches!(self.answer(), Some(MetadataResponse::RetryLater))
    }

    pub(super) fn timestamp(&self) -> SqlResult<Timestamp> {
        match self.answer() {
            Some(MetadataResponse::Timestamp(timestamp)) => Ok(*timestamp),
            _ => Err(protocol_error()),
        }
    }
}

impl Job {
    /// Starts a statement. A session runs one at a time.
    #[must_use]
    pub fn new(session: u32, parsed: ParsedStatement) -> Self {
        Self::for_statement(
            session,
            parsed.statement.into(),
            parsed.template.map(StatementForm::Parsed),
        )
    }

    pub(super) fn for_statement(
        session: u32,
        statement: Rc<Statement>,
        form: Option<StatementForm>,
    ) -> Self {
        Self {
            may_skip_oracle: true,
            form,
            ..Self::in_state(Owner::Client(session), JobState::Start(statement))
        }
    }

    pub(super) fn background(client: Rc<str>, state: JobState, txn: Transaction) -> Self {
        Self::in_state(
            Owner::Background(Box::new(Session { client, txn, ..Session::default() })),
            state,
        )
    }

    pub(super) fn in_state(owner: Owner, state: JobState) -> Self {
        Self {
            state,
            owner,
            may_skip_oracle: false,
            fails_when_held: false,
            form: None,
            start: None,
            awaited_shards: SmallVec::new(),
            controls_job: false,
            foreign_key_actions: Vec::new(),
            foreign_key_check: None,
            pending_reply: None,
            script: Vec::new(),
            column_types: Vec::new(),
            traffic: Traffic::default(),
            rows_processed: 0,
            plan: None,
            progress: None,
            trace: TxnTrace::default(),
        }
    }

    /// The statement's plan, if `Settings::keep_explain_trees` is set.
    #[must_use]
    pub fn plan(&self) -> Option<&Rc<ExplainNode>> {
        self.plan.as_ref()
    }

    /// The statement's transaction and timestamps, for checkers. The trace is complete once the
    /// statement has ended.
    #[must_use]
    pub fn trace(&self) -> &TxnTrace {
        &self.trace
    }

    /// Whether the outstanding requests belong to a SELECT that takes no locks.
    #[must_use]
    pub fn is_plain_query(&self) -> bool {
        matches!(self.state, JobState::Read(_, Continuation::Return(_)))
    }

    /// The progress of the job that a DDL statement has started.
    #[must_use]
    pub fn progress(&self) -> Option<JobSummary> {
        self.progress
    }

    /// The number of rows that the gateway itself has processed since the last call.
    pub fn take_rows_processed(&mut self) -> u64 {
        core::mem::take(&mut self.rows_processed)
    }

    /// The plan stage that issued each shard request of the last round; empty if none did.
    #[must_use]
    pub fn request_stages(&self) -> Vec<usize> {
        match &self.state {
            // ON CONFLICT, RETURNING and foreign key queries are not part of the displayed plan.
            JobState::Read(_, Continuation::Write(_)) => Vec::new(),
            _ if self.is_running_action() => Vec::new(),
            JobState::Read(read, _) => read.outstanding_stages(),
            JobState::Pushdown(_) => vec![0; self.awaited_shards.len()],
            _ => Vec::new(),
        }
    }

    /// Whether the client's statement has its result, and a generated one is running after it.
    fn is_running_action(&self) -> bool {
        self.pending_reply.is_some()
    }

    /// Gives up on a statement. Returns true if it may have committed, or may yet commit.
    pub fn cancel(&mut self, gateway: &mut Gateway) -> bool {
        let Owner::Client(session) = self.owner else { return false };
        gateway.with_session(session, |cx| {
            let has_job = cx.session.runner.is_some();
            self.trace = cx.session.end_statement();
            let txn = &mut cx.session.txn;
            let is_in_doubt = !matches!(txn.status, TxnStatus::Running | TxnStatus::Failed);
            if txn.status == TxnStatus::Registering {
                // Unless the registration arrived, the shards will find the transaction abandoned.
                *txn = Transaction::default();
            }
            cx.fail_statement();
            // Besides a commit whose request is outstanding, the statement may have a job that goes
            // on without it, or a CANCEL JOB on its way. It may also have committed and merely not
            // have replied.
            let may_commit =
                is_in_doubt || has_job || self.controls_job || self.trace.commit.is_some();
            cx.session.release_transaction_state(/* is_rolled_back */ !may_commit);
            may_commit
        })
    }

    /// Advances with the responses to the last round, which are empty on the first call.
    pub fn step(&mut self, gateway: &mut Gateway, responses: Responses) -> SqlResult<JobStep> {
        match &mut self.owner {
            Owner::Client(session) => {
                gateway.with_session(*session, |cx| self.step_statement(cx, responses))
            }
            Owner::Background(session) => {
                // The session leaves the job for this step, so that both can be borrowed.
                let mut session = core::mem::take(session);
                let cx = &mut SessionContext::new(gateway, &mut session);
                let step = self.absorb(cx, &responses).and_then(|()| self.advance(cx, responses));
                self.owner = Owner::Background(session);
                step
            }
        }
    }

    /// Steps a client's statement. After an error, it recovers if it can, and is rolled back
    /// otherwise.
    fn step_statement(
        &mut self,
        cx: &mut SessionContext<'_>,
        responses: Responses,
    ) -> SqlResult<JobStep> {
        let mut step =
            self.absorb(cx, &responses).and_then(|()| self.advance_with_own_catalog(cx, responses));
        while let Err(error) = step {
            match self.recover(cx, error) {
                Ok(state) => self.state = state,
                Err(error) => {
                    step = Err(cx.session.txn.error_for_client(error));
                    cx.fail_statement();
                    break;
                }
            }
            step = self.advance(cx, Responses::default());
        }
        if let Some(runner) = &cx.session.runner {
            self.progress = runner.summary();
        }
        if matches!(step, Ok(JobStep::Done(_)) | Err(_)) {
            self.trace = cx.session.end_statement();
            cx.session.release_transaction_state(/* is_rolled_back */ step.is_err());
        }
        step
    }

    /// Advances with the catalog that the statement began with, even if a newer one has arrived.
    fn advance_with_own_catalog(
        &mut self,
        cx: &mut SessionContext<'_>,
        responses: Responses,
    ) -> SqlResult<JobStep> {
        if cx.statement_catalog().version == cx.gateway.committed_catalog.version {
            return self.advance(cx, responses);
        }
        let (own, latest) =
            (Rc::clone(cx.statement_catalog()), Rc::clone(&cx.gateway.committed_catalog));
        cx.gateway.plan_with(&own);
        let step = self.advance(cx, responses);
        cx.gateway.plan_with(&latest);
        step
    }

    /// The state in which the statement goes on despite `error`, if there is one.
    fn recover(&mut self, cx: &mut SessionContext<'_>, error: SqlError) -> SqlResult<JobState> {
        if cx.session.runner.is_some() {
            return cx.with_runner(|runner, cx| runner.recover(cx, error));
        }
        let Some(start) = self.start.take() else { return Err(error) };
        let retry = start.retry(cx, error)?;
        let Self { traffic, rows_processed, fails_when_held, .. } = *self;
        let fresh = Self::in_state(self.owner.clone(), JobState::Exit);
        *self = Self { traffic, rows_processed, fails_when_held, form: self.form.take(), ..fresh };
        Ok(retry)
    }

    /// Learns the time, the catalog, row counts and the transaction's outcome from the responses,
    /// whatever the job's state. Fails on the first error among them.
    fn absorb(&mut self, cx: &mut SessionContext<'_>, responses: &Responses) -> SqlResult<()> {
        self.traffic.record_responses(&responses.shards);
        for reply in &responses.metadata {
            cx.gateway.observe(reply);
            if let Err(error) = &reply.response {
                return Err(error.clone());
            }
        }
        for (shard, response) in self.awaited_shards.drain(..).zip(&responses.shards) {
            match response {
                // A query decides for itself whether it needs the rows of a stage that has failed.
                ShardResponse::Failed(error)
                    if error.state.is_caused_by_data()
                        && matches!(self.state, JobState::Read(..)) => {}
                ShardResponse::Failed(error) => {
                    // A shard never executes a command that it has rejected, so it has not
                    // committed.
                    if Rejection::of(error).is_some() {
                        cx.session.txn.status = TxnStatus::Running;
                    }
                    return Err(error.clone());
                }
                ShardResponse::Receipt(receipt) => {
                    Rc::make_mut(&mut cx.gateway.estimates)
                        .record_counts(shard, &receipt.row_counts);
                }
                _ => {}
            }
            let txn = &mut cx.session.txn;
            match response.outcome() {
                Some(Outcome::Committed(timestamp)) => txn.status = TxnStatus::Committed(timestamp),
                // The request that might have committed has been answered, and did not.
                _ if txn.status == TxnStatus::InDoubt => txn.status = TxnStatus::Running,
                _ => {}
            }
        }
        Ok(())
    }

    /// Passes from state to state until the job must send, sleep or reply. Only the first state
    /// receives `responses`.
    fn advance(
        &mut self,
        cx: &mut SessionContext<'_>,
        mut responses: Responses,
    ) -> SqlResult<JobStep> {
        loop {
            if matches!(self.owner, Owner::Client(_)) {
                cx.check_local(&self.state, self.traffic.rounds)?;
            }
            let input = core::mem::take(&mut responses);
            // Notifications are metadata requests that wait for the next round (see `send`).
            let has_notifications = !cx.session.txn.notifications.is_empty();
            self.state = match core::mem::take(&mut self.state) {
                JobState::Send(requests, next) if requests.is_empty() && !has_notifications => {
                    *next
                }
                JobState::Send(requests, next) => return self.send(cx, requests, *next),
                JobState::Ask(request, next) => {
                    cx.session.txn.notifications.push(request);
                    return self.send(cx, Vec::new(), *next);
                }
                JobState::Sleep(next) => {
                    self.state = *next;
                    return Ok(JobStep::Sleep);
                }
                JobState::Throttle(pause, next) => {
                    self.state = *next;
                    return Ok(JobStep::Throttle(pause));
                }
                JobState::Start(statement) => {
                    self.start = Some(StatementStart::new(&statement, cx.session));
                    cx.start_statement(statement, &mut self.form, self.may_skip_oracle)?
                }
                JobState::Replan(replan) => replan.advance(cx, self.fails_when_held)?,
                JobState::Snapshot(phase, next) => cx.advance_snapshot(phase, *next, &input)?,
                JobState::Survey(phase, next) => cx.advance_survey(phase, next, &input)?,
                JobState::Plan(statement) => self.plan_statement(cx, &statement)?,
                JobState::Read(read, next) => self.advance_read(cx, read, next, input)?,
                JobState::Insert(insert) => insert.advance(cx, &input)?,
                JobState::CallSequences(calls) => calls.advance(cx)?,
                JobState::AwaitSequence(request, next) => request.advance(cx, *next, &input),
                JobState::Script(statements, command_tag) => {
                    self.script.extend(statements.into_iter().rev());
                    command_complete(command_tag)
                }
                JobState::TableFilled(name, rows) => cx.gateway.finish_table_fill(name, &rows),
                JobState::LockRows(locker) => locker.advance(cx, input.shards)?,
                JobState::LockWait(wait, next) => wait.advance(cx, *next, input.shards),
                JobState::Write(write) => {
                    write.advance(cx, input.shards, &mut self.foreign_key_actions)?
                }
                JobState::Pushdown(pushdown) => pushdown.advance(cx, input.shards),
                JobState::Feed(feed) => feed.advance(cx, input)?,
                JobState::StartJob(statement) => cx.start_job(statement)?,
                JobState::RunJob(awaited) => {
                    cx.with_runner(|runner, cx| runner.advance(cx, awaited, input))?
                }
                JobState::ShowJobs => super::jobs::show_jobs(&input)?,
                JobState::Commit(phase, next) => cx.advance_commit(phase, *next, &input)?,
                JobState::Cleanup(cleanup) => cx.advance_cleanup(cleanup, &input)?,
                // Send the queued requests before replying, because the certifier may yet refuse
                // the statement.
                done @ JobState::Done(_) if has_notifications => JobState::send(Vec::new(), done),
                JobState::Done(reply) if cx.session.txn.compound.is_some() => {
                    cx.session.txn.finish_substatement(reply)?
                }
                JobState::Done(reply) => match self.after_result(cx, reply)? {
                    JobState::Done(reply) => return self.finish(cx, reply),
                    next => next,
                },
                JobState::Exit => return Ok(JobStep::Done(Reply::default())),
            };
        }
    }

    /// Completes the client's reply with the column types and the traffic.
    fn finish(&mut self, cx: &mut SessionContext<'_>, reply: Reply) -> SqlResult<JobStep> {
        let mut column_types = core::mem::take(&mut self.column_types);
        column_types.resize(reply.columns.len(), Type::Text);
        let reply = Reply { traffic: self.traffic, column_types, ..reply };
        cx.session.cursors.capture(reply, cx.gateway.settings.memory_limit).map(JobStep::Done)
    }

    /// Builds a round from the shard requests and any queued metadata requests, and records the
    /// transaction's new participants. The state `next` will receive the responses.
    fn send(
        &mut self,
        cx: &mut SessionContext<'_>,
        mut shards: ShardRequests,
        next: JobState,
    ) -> SqlResult<JobStep> {
        let tables = cx.lease_tables(&shards)?;
        let txn = &mut cx.session.txn;
        for RoutedRequest { shard, request } in &mut shards {
            if matches!(request, ShardRequest::Run { any_shard: true, .. }) {
                // Prefer a shard on which the transaction already depends. Otherwise the snapshot's
                // tick spreads such reads over the shards.
                let arbitrary_shard = txn.snapshot.tick as usize % cx.gateway.settings.shards;
                *shard = cx.gateway.catalog.layout.heir(txn.primary.unwrap_or(arbitrary_shard));
                // A shard that was added after the snapshot lacks the old versions, unlike s0.
                if txn.id.is_some_and(|id| !id.is_local())
                    && tables
                        .iter()
                        .any(|used| txn.conflict_snapshot < used.table.version.published_at)
                {
                    *shard = 0;
                }
            }
        }
        txn.enlist(&shards);
        cx.session.footprint.record(&shards);
        let metadata = core::mem::take(&mut txn.notifications);
        self.state = next;
        self.controls_job = matches!(
            metadata[..],
            [.., MetadataRequest::Job(JobRequest::Cancel(_) | JobRequest::Throttle { .. })]
        );
        self.awaited_shards = shards.iter().map(|routed| routed.shard).collect();
        self.traffic.record_requests(&shards);
        let plan_bytes = match &self.state {
            JobState::Read(read, _) => read.distributed_plan().size_bytes,
            JobState::Pushdown(pushdown) => pushdown.plan_bytes(),
            _ => 0,
        };
        let context = TxnContext { tables, fan_out: shards.len(), plan_bytes, ..cx.txn_context() };
        Ok(JobStep::Send(Round { context, shards, metadata, sent_after: cx.gateway.oracle_time }))
    }

    /// Plans the client's statement, a substatement or a foreign key action. The trace, the column
    /// types and the displayed plan describe only what the client sent.
    fn plan_statement(
        &mut self,
        cx: &mut SessionContext<'_>,
        statement: &Rc<Statement>,
    ) -> SqlResult<JobState> {
        let is_foreign_key_action = self.is_running_action();
        let catalog = cx
            .session
            .statement_catalog
            .get_or_insert_with(|| Rc::clone(&cx.gateway.committed_catalog));
        let catalog_version = catalog.version;
        let is_client_statement = !is_foreign_key_action && cx.session.txn.compound.is_none();
        if is_client_statement {
            let Session { txn, trace, .. } = &mut *cx.session;
            *trace = TxnTrace {
                txn: txn.id,
                snapshot: txn.id.is_none_or(|id| !id.is_local()).then_some(txn.snapshot),
                catalog_version,
                had_writes: !txn.participants.written.is_empty(),
                ..TxnTrace::default()
            };
        }
        let state = match &self.form {
            Some(form) if is_client_statement => cx.plan_with_cache(statement, form)?,
            _ => cx.plan_next_part(statement)?,
        };
        if is_client_statement {
            cx.check_scatter(statement)?;
        }
        if !is_foreign_key_action && !cx.session.txn.is_in_substatement() {
            self.column_types = state.result_columns().types.to_vec();
        }
        let (mut read, next) = match state {
            JobState::Read(read, next) => (read, next),
            state => return Ok(state),
        };
        if !is_foreign_key_action {
            self.traffic.scatters |= read.distributed_plan().scatters(&cx.gateway.catalog);
            let keeps_plan = cx.gateway.settings.keep_explain_trees;
            self.plan = keeps_plan.then(|| Rc::new(read.explain_tree().clone()));
        }
        cx.session
            .txn
            .certify_reads(core::mem::take(&mut read.predicate_locks), &cx.session.memory)?;
        Ok(cx.push_down_or_lock(read, next))
    }

    /// Gives a query its responses. Once the query is complete, passes its rows to `next`.
    fn advance_read(
        &mut self,
        cx: &mut SessionContext<'_>,
        mut read: Box<QueryExecution>,
        next: Continuation,
        input: Responses,
    ) -> SqlResult<JobState> {
        // Subqueries in RETURNING and DO UPDATE are planned after the statement's main read.
        if matches!(next, Continuation::Write(_)) && !read.predicate_locks.is_empty() {
            cx.session
                .txn
                .certify_reads(core::mem::take(&mut read.predicate_locks), &cx.session.memory)?;
        }
        read.random_seed.set(cx.gateway.next_random_seed());
        let step = read.advance(input.shards, &cx.session.memory);
        self.rows_processed += read.rows_processed.take();
        match (step?, next) {
            (QueryStep::Send(requests), next) => {
                Ok(JobState::send(requests, JobState::Read(read, next)))
            }
            (QueryStep::Rows(rows), Continuation::ExplainAnalyze(explain)) => {
                let actual = Measurements { result_rows: rows.len(), traffic: self.traffic };
                Ok(JobState::Done(read.explain_output(explain, Some(actual))))
            }
            (QueryStep::Rows(rows), next) => {
                cx.session.txn.recheck_rows.clear();
                cx.continue_with_rows(next, rows)
            }
        }
    }

    /// Takes the next generated statement: first from the script, then an immediate foreign key
    /// action, and finally, if the transaction is about to commit, a deferred check.
    fn next_action(&mut self, txn: &mut Transaction) -> Option<ForeignKeyAction> {
        txn.deferred_checks
            .extend(self.foreign_key_actions.extract_if(.., |action| action.deferred.is_some()));
        if let Some(immediate) = self.script.pop().or_else(|| self.foreign_key_actions.pop()) {
            return Some(immediate);
        }
        // COMMIT clears `in_block` before it gets here, so it passes this test too.
        let is_about_to_commit = !txn.in_block;
        if is_about_to_commit { txn.deferred_checks.pop() } else { None }
    }

    /// Follows the statement, or one of its foreign key actions, with the next action or the
    /// commit. `reply` is the result of whichever of them has just finished.
    fn after_result(
        &mut self,
        cx: &mut SessionContext<'_>,
        mut reply: Reply,
    ) -> SqlResult<JobState> {
        match self.foreign_key_check.take() {
            Some(check) => self.script.extend(check.verify(&reply.rows)?),
            None => pad_rows(&mut reply.rows, &self.column_types, &cx.session.memory)?,
        }
        // The client gets the reply of its own statement, never that of an action.
        let reply = self.pending_reply.take().unwrap_or(reply);
        while let Some(action) = self.next_action(&mut cx.session.txn) {
            let Some(action) = cx.follow_schema_changes(action) else { continue };
            let kind = action.kind();
            self.pending_reply = Some(reply);
            self.foreign_key_check = action.check;
            let plan = JobState::Plan(Rc::new(action.statement));
            return Ok(cx.take_foreign_key_snapshot(kind, plan));
        }
        // The commit returns to `Done` and thus to this function. By then it has reset the
        // transaction, so the reply goes out.
        let txn = &cx.session.txn;
        let autocommits = !txn.in_block && (txn.id.is_some() || txn.is_stale_read);
        Ok(if autocommits {
            JobState::commit(JobState::Done(reply))
        } else {
            JobState::Done(reply)
        })
    }
}

impl SessionContext<'_> {
    /// Queues a background job on behalf of `txn`.
    pub(super) fn spawn(&mut self, txn: Transaction, state: JobState) {
        self.gateway.background_jobs.push_back(Job::background(
            Rc::clone(&self.session.client),
            state,
            txn,
        ));
    }
}
