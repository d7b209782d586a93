//! Drives one job: sends its rounds, charges its computation and enforces its timeout.
//!
//! The engine does no I/O and knows no time, so a *task* supplies both. It steps the job, waits
//! until the CPU time of that step has passed, and does what the step asks for: send a round,
//! sleep, or reply to the client. The answers to a round are the input of the next step. For
//! example, a SELECT typically needs one round for its snapshot and one for the shards' rows.
//!
//! The timeout only detects silent nodes, so waiting for a lock or a schema change restarts it. A
//! lock wait does time out if the lock is abandoned and a silent node prevents its release.
//!
//! A task that is being advanced is taken out of `Gateway::tasks` and passed by value. Each
//! function here either puts it back with its new state or finishes it.

use super::Gateway;
use super::admission::{self, Decision};
use super::job_waits::LeaseWait;
use super::round::{LOCK_WAIT_PERCENT, PendingRound, RoundTerms};
use super::router::Router;
use crate::system::bugs::Bug;
use crate::system::cost::StatementCost;
use crate::system::cpu_costs::Work;
use crate::system::event::{HedgeStats, HedgedRead, Peer, StatementOutcome, StatementResult};
use crate::system::machine::ProcessContext;
use crate::system::message::{CallId, StatementRequest};
use crate::system::work::Priority;
use crate::{SqlEvent, Timer};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_sharding::configuration::ShardId;
use shardlab_sql::gateway::{Job, JobStep, JobSummary, Responses, Round, RoutedRequest};
use shardlab_sql::metadata::{JobId, JobPhase};
use shardlab_sql::metadata::{JobRequest, MetadataRequest};
use shardlab_sql::shard::ShardRequest;
use shardlab_sql::txn::TxnId;
use shardlab_sql::{SqlError, SqlResult, SqlState};

const MIN_SLEEP: Duration = Duration::millis(5);
/// A job that is under way outlasts an outage of this many ticks, unless it holds back statements.
const JOB_PATIENCE_TICKS: u64 = 100;
/// A page of this size does not keep heartbeats off a slow link for long.
pub(super) const MAX_FEED_PAGE_BYTES: u64 = 32_000;
const MIN_FEED_PAGE_BYTES: u64 = 1_000;
const MAX_TIMEOUT_DOUBLINGS: u32 = 16;

/// The reason why a task runs, which decides who gets its result.
#[derive(Clone, Debug)]
pub(super) enum Origin {
    Client(Rc<StatementRequest>),
    /// A statement that the cluster needs; see `duties`.
    Duty(Rc<StatementRequest>),
    /// Resolves an abandoned transaction on a shard.
    Resolver {
        shard: ShardId,
        txn: TxnId,
    },
    /// Clean-up for which nobody waits, such as informing the participants of a commit.
    Background {
        is_setup: bool,
    },
    /// The abort of a transaction whose first request has timed out. That request has probably been
    /// dropped. Were its abort served first, an overloaded shard would do nothing but abort.
    UnconfirmedAbort,
}

impl Origin {
    /// Whether the task runs a statement of a part or a duty.
    fn is_background_statement(&self) -> bool {
        self.statement().is_some_and(|request| request.is_background)
    }

    /// The SQL statement that the task runs, if it runs one.
    pub(super) fn statement(&self) -> Option<&StatementRequest> {
        if let Self::Client(request) | Self::Duty(request) = self { Some(request) } else { None }
    }

    pub(super) fn is_setup(&self) -> bool {
        matches!(self, Self::Background { is_setup: true })
            || self.statement().is_some_and(|request| request.is_setup)
    }

    fn scripted(&self) -> Option<&StatementRequest> {
        self.statement().filter(|request| request.is_scripted)
    }
}

/// A running job with its deadline and its costs so far.
#[derive(Clone, Debug)]
pub(super) struct Task {
    /// The task's ID and its current round.
    id: CallId,
    pub(super) job: Job,
    pub(super) origin: Origin,
    state: State,
    started_at: Time,
    deadline: Time,
    /// How often the job has asked to wait, which lengthens each further sleep.
    sleeps: u64,
    /// The clients that the statement last had to wait for.
    blockers: Option<Rc<[Rc<str>]>>,
    /// False once the locks of `blockers` have been released.
    is_blocked: bool,
    /// The shards that a partial result does without.
    skipped: Vec<Peer>,
    cost: StatementCost,
    hedge_stats: HedgeStats,
    pub(super) lease_wait: Option<Box<LeaseWait>>,
}

/// What a task is waiting for.
#[derive(Clone, Debug, Default)]
enum State {
    /// The job has asked to be stepped again later, as when a schema change holds it back.
    #[default]
    Sleeping,
    /// The step takes effect once its CPU time has been charged.
    Computing(Box<SqlResult<JobStep>>),
    /// The round has been sent, and some of its answers are missing.
    Awaiting(PendingRound),
    /// The round waits for pooled connections.
    Queued(Box<Round>),
}

impl Task {
    /// The clients whose locks a scripted statement is still waiting for.
    pub(super) fn current_blockers(&self) -> &[Rc<str>] {
        self.blockers.as_deref().filter(|_| self.is_blocked).unwrap_or_default()
    }

    pub(super) fn pending_round(&self) -> Option<&PendingRound> {
        if let State::Awaiting(round) = &self.state { Some(round) } else { None }
    }

    fn record_round(&mut self, round: &PendingRound, now: Time) {
        round.slots.iter().for_each(|slot| self.cost.add_to_totals(slot));
        if self.origin.scripted().is_some() && !round.slots.is_empty() {
            self.cost.add_round(&round.slots, now.since(round.started_at));
            self.hedge_stats.reads +=
                round.slots.iter().filter(|slot| slot.call.request.is_read()).count() as u32;
        }
        for slot in &round.slots {
            if let Some(won) = slot.hedge_won {
                self.hedge_stats.hedges.push(HedgedRead { shard: slot.call.shard.0.into(), won });
            }
        }
    }

    /// Traces the progress of the task's schema job, if it has one and that differs from `earlier`.
    fn report_progress(&mut self, earlier: Option<JobSummary>, ctx: &mut ProcessContext<'_>) {
        if let Some(progress) = self.job.progress()
            && Some(progress) != earlier
            && let Some(request) = self.origin.statement()
        {
            let starts_phase = earlier.is_none_or(|earlier| earlier.phase != progress.phase);
            ctx.trace(SqlEvent::Job { text: request.text.clone(), progress, starts_phase });
            self.sleeps = 0;
            self.is_blocked = false;
        }
    }

    /// Traces that a scripted statement waits, unless it has already said so for the same clients.
    fn report_blocked(&mut self, blockers: Rc<[Rc<str>]>, ctx: &mut ProcessContext<'_>) {
        self.is_blocked = true;
        let is_reported = self.blockers.as_ref() == Some(&blockers);
        if !is_reported && let Some(request) = self.origin.scripted() {
            self.blockers = Some(Rc::clone(&blockers));
            ctx.trace(SqlEvent::Blocked {
                client: request.client.clone(),
                text: request.text.clone(),
                blockers,
            });
        }
    }
}

impl Gateway {
    pub(super) fn start_task(&mut self, job: Job, origin: Origin, ctx: &mut ProcessContext<'_>) {
        let is_scripted = origin.scripted().is_some();
        let timeout = if is_scripted {
            self.config.script_timeout()
        } else {
            self.config.statement_timeout()
        };
        let task = Task {
            id: CallId { task: self.next_task_id(), ..CallId::default() },
            job,
            origin,
            state: State::Sleeping,
            started_at: ctx.now,
            deadline: ctx.now + timeout,
            sleeps: 0,
            blockers: None,
            is_blocked: false,
            skipped: Vec::new(),
            cost: StatementCost::default(),
            hedge_stats: HedgeStats::default(),
            lease_wait: None,
        };
        self.step_task(Box::new(task), None, ctx);
    }

    /// Starts a task for each clean-up that the engine has left.
    pub(super) fn start_clean_ups(&mut self, origin: &Origin, ctx: &mut ProcessContext<'_>) {
        while let Some(job) = self.engine.take_background_job() {
            self.start_task(job, origin.clone(), ctx);
        }
    }

    /// Feeds the job the responses to its last round, if it had one.
    fn step_task(
        &mut self,
        mut task: Box<Task>,
        round: Option<PendingRound>,
        ctx: &mut ProcessContext<'_>,
    ) {
        // The first step of a statement pays for the message that has brought it.
        let is_first_step = task.id.round == 0 && task.sleeps == 0;
        let messages = u64::from(is_first_step && matches!(task.origin, Origin::Client(_)));
        let mut work = Work { messages, is_setup: task.origin.is_setup(), ..Work::default() };
        if let Some(round) = &round {
            task.record_round(round, ctx.now);
            task.is_blocked &= !round.ends_lock_wait();
            admission::report_served(&task.origin, round, ctx);
            for slot in &round.slots {
                work.sent_rows += slot.call.size.rows;
                if let Some(reply) = &slot.reply {
                    work.messages += 1;
                    work.received_rows += reply.size.rows;
                }
            }
        }

        self.engine.settings.keep_explain_trees = task.origin.scripted().is_some();
        self.engine.feed_page_bytes =
            task.origin.is_background_statement().then_some(self.feed_page_bytes);
        let old_progress = task.job.progress();
        let responses = round.map_or_else(Responses::default, PendingRound::into_responses);
        let step = task.job.step(&mut self.engine, responses);

        task.report_progress(old_progress, ctx);

        // The step has been computed, but takes effect only when its CPU time has passed.
        work.scanned_rows = task.job.take_rows_processed();
        if let Ok(JobStep::Done(reply)) = &step {
            work.sent_rows += reply.rows.len() as u64;
        }
        task.cost.add_cpu_time(work.total_nanos(&self.config.spec, ctx));
        let time = work.cpu_time(&self.config.spec, ctx);
        let priority = Priority::low_if(task.job.progress().is_some());
        let is_negligible = self.work.charge(time, priority, task.id.task, ctx).is_some();
        if is_negligible {
            return self.perform(task, step, ctx);
        }
        ctx.cancel_timer(Timer::Task(task.id.task));
        task.state = State::Computing(Box::new(step));
        self.tasks.insert(task.id.task, task);
    }

    /// How long a round of a schema job may go unanswered before the job is left to the worker. The
    /// time doubles with each resumption, so that a round that is merely slow completes in the end.
    fn job_timeout(&self, job: JobSummary) -> Duration {
        let timeout = Duration(
            self.config
                .statement_timeout()
                .0
                .saturating_mul(1 << job.resumptions.min(MAX_TIMEOUT_DOUBLINGS)),
        );
        let is_patient = job.phase != JobPhase::Pending && !job.is_holding;
        if is_patient { timeout.max(self.config.ticks(JOB_PATIENCE_TICKS)) } else { timeout }
    }

    /// Gives the rounds of cancelled jobs the ordinary timeout, since the shard for which they wait
    /// may never return. The worker then resumes each job and rolls it back.
    pub(super) fn shorten_timeouts(&mut self, cancelled_jobs: &[JobId]) {
        let timeout = self.config.statement_timeout();
        for task in self.tasks.values_mut() {
            if let State::Awaiting(round) = &task.state
                && task.job.progress().is_some_and(|job| cancelled_jobs.contains(&job.id))
            {
                task.deadline = task.deadline.min(round.started_at + timeout);
            }
        }
    }

    /// Whether the statement of a client or a duty is using the CPU or waiting for it.
    pub(crate) fn is_computing_for_statement(&self) -> bool {
        self.tasks.values().any(|task| {
            matches!(task.state, State::Computing(_)) && task.origin.statement().is_some()
        })
    }

    pub(super) fn on_computed(&mut self, id: u64, ctx: &mut ProcessContext<'_>) {
        if let Some(mut task) = self.tasks.remove(&id)
            && let State::Computing(step) = core::mem::take(&mut task.state)
        {
            self.perform(task, *step, ctx);
        }
    }

    /// Does what the job's latest step asks for.
    fn perform(
        &mut self,
        mut task: Box<Task>,
        step: SqlResult<JobStep>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let result = match step {
            Ok(JobStep::Send(round)) => {
                let round = super::planted_bugs::corrupt_round(round, &self.config);
                return self.request_round(task, round, ctx);
            }
            Ok(JobStep::Throttle(pause)) => {
                ctx.set_timer(Timer::Task(task.id.task), pause);
                self.tasks.insert(task.id.task, task);
                return;
            }
            Ok(JobStep::Sleep) => return self.sleep(task, ctx),
            Ok(JobStep::Done(reply))
                if task.skipped.is_empty() || self.config.has_bug(Bug::HiddenPartialResults) =>
            {
                StatementResult::Done(reply)
            }
            Ok(JobStep::Done(reply)) => {
                StatementResult::Partial { reply, unresponsive: core::mem::take(&mut task.skipped) }
            }
            Err(error) => StatementResult::Error(error),
        };
        self.finish_task(*task, result, ctx);
    }

    fn sleep(&mut self, mut task: Box<Task>, ctx: &mut ProcessContext<'_>) {
        // Polls often at first, because a cut-over is usually short.
        task.sleeps += 1;
        let delay = Duration::millis(task.sleeps).clamp(MIN_SLEEP, self.config.tick());
        // A short wait is not worth an event. Age alone does not show a long one, since the task
        // may have spent its time working. A sleeping job does not know who holds it back.
        let is_old = ctx.now.since(task.started_at) > self.config.tick();
        let has_slept_often = delay > MIN_SLEEP;
        if is_old && has_slept_often {
            task.report_blocked(/* blockers */ Rc::default(), ctx);
        }
        task.deadline = ctx.now + delay + self.config.statement_timeout();
        ctx.set_timer(Timer::Task(task.id.task), delay);
        self.tasks.insert(task.id.task, task);
    }

    fn request_round(&mut self, mut task: Box<Task>, round: Round, ctx: &mut ProcessContext<'_>) {
        if let Some(job) = task.job.progress() {
            task.deadline = ctx.now + self.job_timeout(job);
        } else if matches!(round.metadata[..], [MetadataRequest::Job(JobRequest::Resume { .. })]) {
            // Giving up would orphan the job again, and add to the load of a slow controller.
            task.deadline = task.deadline.max(ctx.now + self.config.ticks(JOB_PATIENCE_TICKS));
        } else if matches!(task.origin, Origin::Duty(_)) {
            // An index that has fallen behind needs many rounds, and would start over if it gave up.
            task.deadline = ctx.now
                + self.config.statement_timeout().max(self.config.ticks(JOB_PATIENCE_TICKS));
        }
        match self.admit(task.id.task, &task.origin, &round, ctx) {
            Decision::Send => self.send_round(task, round, ctx),
            Decision::Reject(error) => self.reject(*task, error, ctx),
            Decision::Queue => {
                ctx.set_timer(Timer::Task(task.id.task), task.deadline.since(ctx.now));
                task.state = State::Queued(Box::new(round));
                self.tasks.insert(task.id.task, task);
            }
        }
    }

    pub(super) fn on_connections_ready(&mut self, id: u64, ctx: &mut ProcessContext<'_>) {
        if let Some(mut task) = self.tasks.remove(&id)
            && let State::Queued(round) = core::mem::take(&mut task.state)
        {
            self.request_round(task, *round, ctx);
        }
    }

    /// Fails a statement instead of sending its next round, so it cannot have committed. A schema
    /// job, however, goes on without its statement.
    pub(super) fn reject(&mut self, mut task: Task, error: SqlError, ctx: &mut ProcessContext<'_>) {
        let error = match task.job.progress() {
            Some(job) => SqlError::new(
                SqlState::StatementCompletionUnknown,
                alloc::format!("{}, so job {} continues in the background", error.message, job.id),
            ),
            None => error,
        };
        task.job.cancel(&mut self.engine);
        self.finish_task(task, StatementResult::Error(error), ctx);
    }

    fn send_round(&mut self, mut task: Box<Task>, round: Round, ctx: &mut ProcessContext<'_>) {
        if let [RoutedRequest { request: ShardRequest::AwaitLock(blockers), .. }] =
            &round.shards[..]
        {
            // The shard answers a lock wait at the latest when it is retransmitted, so only the
            // silence after that counts towards the timeout.
            task.deadline = ctx.now
                + self.config.retransmit_timeout().scaled(LOCK_WAIT_PERCENT)
                + self.config.statement_timeout();
            task.report_blocked(
                blockers.iter().map(|blocker| Rc::clone(&blocker.client)).collect(),
                ctx,
            );
        }
        LeaseWait::update(&mut task.lease_wait, &round, ctx.now);
        task.id.round += 1;
        // A transaction holds locks from its first command on, and so goes before those that wait.
        let has_sent_commands = round.context.seq as usize
            > round.shards.iter().filter(|routed| !routed.request.is_read()).count();
        let is_for_client =
            matches!(&task.origin, Origin::Client(request) if !request.is_background);
        let is_new_work = matches!(task.origin, Origin::UnconfirmedAbort)
            || (is_for_client && !has_sent_commands && task.job.progress().is_none());
        let limits = task.origin.statement().and_then(|request| request.limits.as_deref());
        let deadline = limits.is_none_or(|limits| limits.retry.is_none()).then_some(task.deadline);
        let round = PendingRound::start(
            RoundTerms { id: task.id, deadline, is_new_work, is_setup: task.origin.is_setup() },
            round,
            &task.job.request_stages(),
            &task.skipped,
            &mut self.router,
            ctx,
        );
        self.await_round(task, round, ctx);
    }

    /// Steps the job if the round is complete, and otherwise waits for the next attempt or the
    /// deadline.
    fn await_round(
        &mut self,
        mut task: Box<Task>,
        round: PendingRound,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(next_attempt) = round.next_attempt() else {
            return self.step_task(task, Some(round), ctx);
        };
        ctx.set_timer(Timer::Task(task.id.task), next_attempt.min(task.deadline).since(ctx.now));
        task.state = State::Awaiting(round);
        self.tasks.insert(task.id.task, task);
    }

    /// Applies a response to the round that awaits it, if there still is one.
    pub(super) fn update_round(
        &mut self,
        id: CallId,
        ctx: &mut ProcessContext<'_>,
        update: impl FnOnce(&mut PendingRound, &mut Router, &mut ProcessContext<'_>),
    ) {
        let is_awaited = self.tasks.get(&id.task).is_some_and(|task| {
            task.id.round == id.round && matches!(task.state, State::Awaiting(_))
        });
        if is_awaited
            && let Some(mut task) = self.tasks.remove(&id.task)
            && let State::Awaiting(mut round) = core::mem::take(&mut task.state)
        {
            update(&mut round, &mut self.router, ctx);
            self.await_round(task, round, ctx);
        }
    }

    pub(super) fn on_task_timer(&mut self, id: u64, ctx: &mut ProcessContext<'_>) {
        let Some(mut task) = self.tasks.remove(&id) else { return };
        match core::mem::take(&mut task.state) {
            State::Sleeping => self.step_task(task, None, ctx),
            State::Computing(step) => self.perform(task, *step, ctx),
            State::Queued(_) => self.reject(*task, admission::pool_timeout(), ctx),
            State::Awaiting(round) if ctx.now >= task.deadline => self.time_out(task, round, ctx),
            State::Awaiting(mut round) => {
                round.retransmit(&mut self.router, ctx);
                self.await_round(task, round, ctx);
            }
        }
    }

    /// Handles a round that is incomplete at the deadline. With the cluster option `partial`, an
    /// autocommit query continues without the silent shards. In every other case the task fails.
    fn time_out(&mut self, mut task: Box<Task>, round: PendingRound, ctx: &mut ProcessContext<'_>) {
        let unresponsive = round.unresponsive();
        let allows_partial =
            self.config.spec.allow_partial || self.config.has_bug(Bug::HiddenPartialResults);
        let is_autocommit = task
            .origin
            .statement()
            .is_some_and(|request| !self.engine.in_transaction_block(request.connection));
        // Inside a block, later writes could be based on the incomplete result.
        if allows_partial && is_autocommit && task.job.is_plain_query() {
            task.skipped.extend(unresponsive);
            task.deadline = ctx.now + self.config.statement_timeout();
            return self.step_task(task, Some(round), ctx);
        }
        if let Origin::Resolver { txn, .. } = task.origin {
            self.time_out_waiters(txn, &unresponsive, ctx);
        }
        task.record_round(&round, ctx.now);
        admission::report_served(&task.origin, &round, ctx);
        if task.origin.is_background_statement() {
            self.feed_page_bytes = MIN_FEED_PAGE_BYTES.max(self.feed_page_bytes / 2);
        }
        self.give_up(*task, unresponsive, ctx);
        if round.is_unanswered_new_work() {
            self.start_clean_ups(&Origin::UnconfirmedAbort, ctx);
        }
    }

    /// Ends the statements that wait for an abandoned transaction whose outcome is unavailable.
    fn time_out_waiters(
        &mut self,
        txn: TxnId,
        unresponsive: &[Peer],
        ctx: &mut ProcessContext<'_>,
    ) {
        let is_waiter = |_: &u64, task: &mut Box<Task>| match &task.state {
            State::Awaiting(round) => round.is_blocked_by(txn),
            _ => false,
        };
        let waiters: Vec<_> = self.tasks.extract_if(.., is_waiter).collect();
        for (_, waiter) in waiters {
            self.give_up(*waiter, unresponsive.to_vec(), ctx);
        }
    }

    fn give_up(&mut self, mut task: Task, unresponsive: Vec<Peer>, ctx: &mut ProcessContext<'_>) {
        let may_have_committed = task.job.cancel(&mut self.engine);
        self.router.queued_metadata.retain(|call| call.id.task != task.id.task);
        let result = if may_have_committed {
            StatementResult::Unknown(unresponsive)
        } else {
            StatementResult::TimedOut(unresponsive)
        };
        self.finish_task(task, result, ctx);
    }

    fn finish_task(&mut self, task: Task, result: StatementResult, ctx: &mut ProcessContext<'_>) {
        self.has_finished_setup_task |= task.origin.is_setup();
        ctx.cancel_timer(Timer::Task(task.id.task));
        let Some(request) = task.origin.statement() else { return };
        if let StatementResult::Error(error) = &result
            && error.state == SqlState::DeadlockDetected
        {
            ctx.trace(SqlEvent::Deadlock(request.client.clone()));
        }
        if result.reply().is_some_and(|reply| reply.has_more) {
            self.feed_page_bytes = MAX_FEED_PAGE_BYTES.min(self.feed_page_bytes * 2);
        }
        let outcome = StatementOutcome {
            latency: ctx.now.since(task.started_at),
            trace: task.job.trace().clone(),
            cost: StatementCost { shard_count: self.engine.settings.shards as u32, ..task.cost },
            hedge_stats: task.hedge_stats,
            plan: task.job.plan().cloned(),
            catalog: result.reply().map(|_| Rc::clone(self.engine.catalog())),
            ..StatementOutcome::new(request.client.clone(), request.text.clone(), result)
        };
        match task.origin {
            Origin::Duty(_) => self.finish_duty(request, outcome, ctx),
            _ => self.reply(request.connection, outcome, ctx),
        }
    }
}
