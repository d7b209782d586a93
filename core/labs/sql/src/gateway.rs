//! The SQL gateway: admits statements, drives their request rounds, and enforces timeouts.
//!
//! This is the simulated node around `Engine`, which plans statements and tracks transactions
//! without I/O. A round is one set of requests to the shards and their responses. A statement is
//! irrevocable once it can no longer be rolled back. If it then times out, it is reported to the
//! client as pending (`reported_pending`) and keeps running.
//!
//! A started statement's `implicit_txn` is `None` outside any transaction, `Some(true)` in a
//! single-statement transaction, and `Some(false)` in a `BEGIN` block.
//! Statements run outside any transaction as a fast path while none is open (`is_idle`), unless
//! they write to either side of a foreign key. Nodes are numbered by their index in `config.nodes`.
//!
//! A *batch* is the statements of one client request. `in_txn_block` means that the client issued a
//! statement inside a `BEGIN` block, and `is_blocked` that it waits for a lock. `is_write` covers
//! everything except queries and EXPLAIN, and `is_two_phase` means PREPARE TRANSACTION or its
//! commit or rollback. `ctx.fence()` holds back later effects until all pending disk writes are
//! durable.
//!
//! A `GatewaySnapshot` is the gateway's persisted state, not an MVCC snapshot.

use super::client::{ClientStatus, TRANSACTION_LOST, ends_txn_block};
use super::command::SqlCommand;
use super::machine::{GatewayConfig, Process, SqlWalRecord};
use super::message::{
    Message, ResponseEnvelope, SqlEvent, StatementOutcome, StatementResult, Timer,
};
use super::spec::HedgePolicy;
use super::statement::{QueuedStatement, RunningStatement};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Context;
use shardlab_base::{Duration, NodeId};
use shardlab_runtime::metric::Histogram;
use shardlab_sql::gateway::{Gateway as Engine, JobStep, StatementJob};
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{Statement, TransactionControl};
use shardlab_sql::shard::{ShardResponse, TxnId};
use shardlab_sql::{Dialect, Settings, SqlError, SqlState};

const MAX_CONCURRENT_STATEMENTS: usize = 64;
const MAX_QUEUE_LEN: usize = 10_000;
/// Samples required before hedging on a latency percentile.
const MIN_LATENCY_SAMPLES: u64 = 50;
/// Transaction IDs reserved per microsecond of the monotonic clock, which keeps running across
/// restarts.
const TRANSACTION_IDS_PER_MICROSECOND: u64 = 1 << 14;
const RETRANSMITS_PER_TIMEOUT: u64 = 4;
// Modeled sizes, used only to charge for simulated disk writes.
const SNAPSHOT_HEADER_BYTES: u64 = 64;
const CATALOG_ENTRY_BYTES: u64 = 256;

/// The gateway's durable state.
#[derive(Clone, Debug)]
pub struct GatewaySnapshot {
    engine: Engine,
    /// Sequence number of the last write sent to the shards.
    last_write_seq: u64,
    /// Irrevocable statements, resumed after a restart.
    in_flight: Vec<RunningStatement>,
    /// Client names by session ID. Empty until the first transaction.
    clients: Vec<Rc<str>>,
}

impl GatewaySnapshot {
    /// Approximate size on disk.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        // A slot holds one shard request of a statement's current round.
        let request_slots = self.in_flight.iter().flat_map(|running| &running.slots);
        let tables = self.engine.catalog().relation_names().count() as u64;
        SNAPSHOT_HEADER_BYTES
            + CATALOG_ENTRY_BYTES * tables
            + request_slots.map(|slot| slot.payload.bytes()).sum::<u64>()
    }
}

#[derive(Clone, Debug)]
pub struct Gateway {
    config: Rc<GatewayConfig>,
    engine: Engine,
    last_write_seq: u64,
    /// Starts at a random value on each boot, so responses from before a restart match no
    /// statement.
    next_statement_id: u64,
    queue: VecDeque<QueuedStatement>,
    in_flight: Vec<RunningStatement>,
    read_latencies: Histogram,
    /// Client names by session ID.
    clients: Vec<Rc<str>>,
    /// A transaction has begun, in this process or before a restart.
    has_seen_transaction: bool,
    /// Orders statement starts, completions and aborts; their trace events carry it as `seq`.
    /// Restarts at 0 on boot.
    event_seq: u64,
}

/// Whether a queued statement may start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Admission {
    Admit,
    /// The statement waits, but other sessions may overtake it.
    BlockSession,
    /// The statement and everything behind it wait.
    BlockQueue,
}

type Ctx<'t, 'a> = &'t mut Context<'a, Process>;

impl Gateway {
    pub(super) fn boot(
        config: &Rc<GatewayConfig>,
        snapshot: Option<&GatewaySnapshot>,
        ctx: Ctx<'_, '_>,
    ) -> Self {
        // `budget` limits the real time that a statement may take, to keep the page responsive.
        let (shards, budget) = (config.shard_count(), config.budget);
        let settings = Settings { shards, keep_explain_trees: true, budget, ..Settings::default() };
        let mut gateway = Self {
            config: config.clone(),
            engine: snapshot
                .map_or_else(|| Engine::new(settings), |snapshot| snapshot.engine.clone()),
            last_write_seq: snapshot.map_or(0, |snapshot| snapshot.last_write_seq),
            next_statement_id: ctx.rng.next_u64(),
            queue: VecDeque::new(),
            in_flight: Vec::new(),
            read_latencies: Histogram::default(),
            clients: snapshot.map_or_else(Vec::new, |snapshot| snapshot.clients.clone()),
            has_seen_transaction: snapshot.is_some_and(|snapshot| !snapshot.clients.is_empty()),
            event_seq: 0,
        };
        // Session options (SET) do not survive a restart.
        gateway.engine.reset_options();
        let in_flight = snapshot.map_or(&[][..], |snapshot| &snapshot.in_flight);
        // Shards may hold uncommitted writes under transaction IDs that never reached this disk. A
        // new transaction with such an ID would commit them, so derive fresh IDs from the clock.
        gateway
            .engine
            .transactions
            .recover_from_crash(TxnId(ctx.now.0 * TRANSACTION_IDS_PER_MICROSECOND));
        if gateway.has_seen_transaction {
            // A transactional statement is in the persisted state only if its commit was decided.
            let committed =
                in_flight.iter().filter(|running| running.queued.implicit_txn.is_some());
            ctx.trace(SqlEvent::Recovered(
                committed.map(|running| running.queued.client.clone()).collect(),
            ));
        }
        for running in in_flight {
            let mut running = running.clone();
            running.resume(ctx.now);
            gateway.send_pending(&running, ctx);
            gateway.in_flight.push(running);
        }
        gateway
    }

    #[must_use]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// Numbers of in-flight and queued statements.
    #[must_use]
    pub fn statement_counts(&self) -> (usize, usize) {
        (self.in_flight.len(), self.queue.len())
    }

    fn session_id(&mut self, client: &Rc<str>) -> u32 {
        let index = self.clients.iter().position(|name| name == client).unwrap_or_else(|| {
            self.clients.push(client.clone());
            self.clients.len() - 1
        });
        index as u32
    }

    /// The client's session ID if it has no queued or running statement, otherwise an unused ID.
    pub(super) fn idle_session_id(&self, client: &str) -> u32 {
        let statements =
            || self.queue.iter().chain(self.in_flight.iter().map(|running| &running.queued));
        let session =
            self.clients.iter().position(|name| **name == *client).map(|index| index as u32);
        session
            .filter(|session| statements().all(|it| it.session != *session))
            .unwrap_or(self.clients.len() as u32)
    }

    /// Clients that are in a transaction or waiting for one, each with its blockers.
    #[must_use]
    pub fn clients_with_blockers(&self) -> Vec<(Rc<str>, Vec<Rc<str>>)> {
        let mut sessions = Vec::new();
        for (session, client) in (0..).zip(&self.clients) {
            let waiting = self
                .in_flight
                .iter()
                .find(|running| running.is_blocked && running.queued.session == session);
            if waiting.is_some() || self.engine.transactions.in_transaction_block(session) {
                sessions.push((
                    client.clone(),
                    waiting.map_or_else(Vec::new, |running| self.blockers(running)),
                ));
            }
        }
        sessions
    }

    fn blockers(&self, running: &RunningStatement) -> Vec<Rc<str>> {
        let blockers = self.engine.transactions.blocking_sessions(running.job.transaction());
        blockers.into_iter().filter_map(|it| self.clients.get(it as usize).cloned()).collect()
    }

    /// Queues a client's statements as one sequential batch.
    pub(super) fn on_request(
        &mut self,
        command: &SqlCommand,
        mut status: ClientStatus,
        ctx: Ctx<'_, '_>,
    ) {
        let session = self.session_id(&command.client);
        // A batch is identified by the ID of its first statement.
        let batch_id = self.next_statement_id;
        let statements = parse(&command.text, Dialect::Postgres).unwrap_or_default();
        for (statement, span) in statements {
            // A full queue drops the rest of the batch. Inside a `BEGIN` block, one statement is
            // still queued as cancelled, so that it fails the transaction when its turn comes.
            let (in_txn_block, is_cancelled) =
                (status.in_txn_block, self.queue.len() >= MAX_QUEUE_LEN);
            if is_cancelled && !in_txn_block {
                break;
            }
            status.record_sent(&statement);
            let text = command.text.get(span.start as usize..span.end as usize).unwrap_or_default();
            // Reparse so that error spans are relative to the statement.
            let reparsed =
                parse(text, Dialect::Postgres).ok().and_then(|mut reparsed| reparsed.pop());
            let statement = Rc::new(reparsed.map_or(statement, |(reparsed, _)| reparsed));
            let (id, client, started_at) =
                (self.next_statement_id, command.client.clone(), ctx.now);
            self.next_statement_id = self.next_statement_id.wrapping_add(1);
            // Later statements start their timeout when their predecessor finishes.
            if id == batch_id && !is_cancelled {
                ctx.set_timer(Timer::Timeout(id), self.config.timeout);
            }
            self.queue.push_back(QueuedStatement {
                id,
                batch_id,
                client,
                text: text.into(),
                statement,
                started_at,
                session,
                implicit_txn: None,
                in_txn_block,
                is_cancelled,
            });
            if is_cancelled {
                break;
            }
        }
        self.schedule(ctx);
    }

    /// Runs everything runnable. Lock waiters take priority over new statements.
    fn schedule(&mut self, ctx: Ctx<'_, '_>) {
        while self.wake_waiter(ctx) || self.admit_next(ctx) {}
    }

    /// Admission control. While no transaction is open or needed (as for foreign keys), queries of
    /// different batches run concurrently and a write runs alone. Otherwise each session runs
    /// sequentially, and a locking statement starts only once all others in flight that take locks
    /// are blocked, so rows are locked in statement start order.
    fn admission(&self, queued: &QueuedStatement) -> Admission {
        let transactions = &self.engine.transactions;
        let admit_if = |can_run: bool, otherwise: Admission| {
            if can_run { Admission::Admit } else { otherwise }
        };
        if queued.is_cancelled {
            return admit_if(
                self.in_flight.iter().all(|running| running.queued.session != queued.session),
                Admission::BlockSession,
            );
        }
        let needs_no_txn =
            !queued.is_txn_control() && !self.engine.involves_foreign_keys(&queued.statement);
        if transactions.is_idle() && needs_no_txn {
            if queued.is_write() {
                return admit_if(self.in_flight.is_empty(), Admission::BlockQueue);
            }
            let is_exclusive = |running: &RunningStatement| running.queued.is_write();
            // The statements of a batch run sequentially.
            let same_batch =
                |running: &RunningStatement| running.queued.batch_id == queued.batch_id;
            let can_run = self.in_flight.len() < MAX_CONCURRENT_STATEMENTS
                && !self.in_flight.iter().any(|it| is_exclusive(it) || same_batch(it));
            return admit_if(can_run, Admission::BlockQueue);
        }
        let is_non_transactional =
            |running: &RunningStatement| running.queued.implicit_txn.is_none();
        // Lock waiters do not count toward the limit. Otherwise they could fill it and keep out the
        // COMMIT that they are waiting for.
        let active = self.in_flight.iter().filter(|running| !running.is_blocked).count();
        if active >= MAX_CONCURRENT_STATEMENTS || self.in_flight.iter().any(is_non_transactional) {
            return Admission::BlockQueue;
        }
        // A commit releases its locks before it completes, but waiters are woken only afterwards.
        // A statement that overlaps it could take a lock ahead of an older waiter, and the result
        // of NOWAIT or SKIP LOCKED would depend on timing. Such statements are kept apart from
        // transaction control. Waiters lose this protection while any statement is
        // `reported_pending`, since it may be stuck on an unresponsive shard indefinitely.
        let protects_waiters = self.in_flight.iter().any(|running| running.is_blocked)
            && !self.in_flight.iter().any(|running| running.reported_pending);
        let must_not_overlap_commit = |queued: &QueuedStatement| {
            queued.skips_lock_wait() || protects_waiters && queued.takes_locks()
        };
        let is_compatible = |running: &RunningStatement| {
            running.queued.session != queued.session
                && !(queued.takes_locks() && running.queued.takes_locks() && !running.is_blocked)
                && !(must_not_overlap_commit(queued) && running.queued.is_txn_control())
                && !(queued.is_txn_control()
                    && must_not_overlap_commit(&running.queued)
                    && !running.is_blocked)
                && !self.races_serializable_commit(queued, running)
        };
        let is_set = matches!(*queued.statement, Statement::Set { .. });
        let is_ddl =
            queued.is_write() && !is_set && !queued.takes_locks() && !queued.is_txn_control();
        // DDL outside a `BEGIN` block waits until all transactions have ended. Inside one, it is
        // admitted so that the engine can reject it.
        let can_run = !is_ddl || transactions.in_transaction_block(queued.session);
        admit_if(can_run && self.in_flight.iter().all(is_compatible), Admission::BlockSession)
    }

    /// Whether both statements belong to serializable or prepared transactions and one may be
    /// committing. The other must not read or write until that commit finishes.
    fn races_serializable_commit(
        &self,
        queued: &QueuedStatement,
        running: &RunningStatement,
    ) -> bool {
        let is_serializable = |queued: &QueuedStatement| {
            queued.is_two_phase() || self.engine.transactions.is_tracked_by_ssi(queued.session)
        };
        (queued.is_txn_control() || running.queued.is_txn_control())
            && queued.id != running.queued.id
            && !running.is_blocked
            && is_serializable(queued)
            && is_serializable(&running.queued)
    }

    /// Dequeues the first admissible statement. Returns false if there is none.
    fn admit_next(&mut self, ctx: Ctx<'_, '_>) -> bool {
        let mut blocked_sessions = Vec::new();
        for index in 0..self.queue.len() {
            let queued = &self.queue[index];
            let is_blocked = blocked_sessions.contains(&queued.session);
            match if is_blocked { Admission::BlockSession } else { self.admission(queued) } {
                Admission::BlockQueue => return false,
                Admission::BlockSession => blocked_sessions.push(queued.session),
                Admission::Admit => {
                    let Some(queued) = self.queue.remove(index) else { return false };
                    if queued.is_cancelled {
                        self.abort(&queued, ctx);
                    } else if self.has_lost_transaction(&queued) {
                        self.reject(&queued, ctx);
                    } else {
                        self.start(queued, ctx);
                    }
                    return true;
                }
            }
        }
        false
    }

    /// Fails the transaction of a cancelled statement.
    fn abort(&mut self, queued: &QueuedStatement, ctx: Ctx<'_, '_>) {
        let transactions = &mut self.engine.transactions;
        if !transactions.in_transaction_block(queued.session) {
            return;
        }
        let ends_block = ends_txn_block(&queued.statement);
        // A cancelled COMMIT or ROLLBACK ends the transaction. Any other statement leaves it open
        // in the failed state, as in PostgreSQL.
        if ends_block {
            transactions.abort_session(queued.session);
        } else {
            transactions.fail_session(queued.session);
        }
        self.event_seq += 1;
        ctx.trace(SqlEvent::Aborted {
            client: queued.client.clone(),
            ends_block,
            seq: self.event_seq,
        });
    }

    /// Whether a statement needs a transaction that died in a crash, or whose BEGIN never ran.
    fn has_lost_transaction(&self, queued: &QueuedStatement) -> bool {
        queued.in_txn_block
            && !self.engine.transactions.in_transaction_block(queued.session)
            && !matches!(*queued.statement, Statement::Transaction(TransactionControl::Rollback))
    }

    /// Rejects a statement of a lost transaction, and skips the rest of its batch.
    fn reject(&mut self, queued: &QueuedStatement, ctx: Ctx<'_, '_>) {
        let error = SqlError::new(SqlState::ConnectionFailure, TRANSACTION_LOST)
            .hint("the gateway restarted or BEGIN never ran; roll back and retry");
        ctx.cancel_timer(Timer::Timeout(queued.id));
        self.queue.retain(|other| other.batch_id != queued.batch_id);
        self.event_seq += 1;
        self.report(queued, StatementResult::Error(error), /* running */ None, ctx);
    }

    fn start(&mut self, mut queued: QueuedStatement, ctx: Ctx<'_, '_>) {
        let transactions = &self.engine.transactions;
        let has_foreign_keys = self.engine.involves_foreign_keys(&queued.statement);
        if !transactions.is_idle() || queued.is_txn_control() || has_foreign_keys {
            queued.implicit_txn = Some(
                !transactions.in_transaction_block(queued.session) && !queued.is_txn_control(),
            );
            if !self.has_seen_transaction {
                // Recovery must know that transactions may have been open.
                self.has_seen_transaction = true;
                self.save_snapshot(None, ctx);
            }
        }
        let (client, text) = (queued.client.clone(), queued.text.clone());
        ctx.trace(match queued.implicit_txn {
            Some(is_implicit) => {
                self.event_seq += 1;
                SqlEvent::StartedInTxn { client, text, is_implicit, seq: self.event_seq }
            }
            None => SqlEvent::Started { client, text },
        });
        // Without a transaction to roll back, a timed-out write is undone by restoring the engine.
        let needs_backup = queued.is_write() && queued.implicit_txn.is_none();
        let engine_backup = needs_backup.then(|| Box::new(self.engine.clone()));
        match StatementJob::for_session(&mut self.engine, queued.session, &queued.statement) {
            Ok(job) => {
                let topology = (self.config.shard_count(), self.config.replicas);
                let mut running = RunningStatement::new(queued, job, engine_backup, topology);
                running.start_seq = self.event_seq;
                self.advance(running, Vec::new(), ctx);
            }
            Err(error) => {
                self.finish(&queued, StatementResult::Error(error), /* running */ None, ctx);
            }
        }
    }

    /// Resumes the oldest lock waiter that can proceed. Returns false if there is none.
    fn wake_waiter(&mut self, ctx: Ctx<'_, '_>) -> bool {
        // Only one locking statement runs at a time. Also wait for a COMMIT or ROLLBACK to complete,
        // although it releases its locks earlier, unless it has timed out.
        let is_finishing = |running: &RunningStatement| {
            running.queued.is_txn_control() && !running.reported_pending
        };
        if self.in_flight.iter().any(|running| {
            (running.queued.takes_locks() || is_finishing(running)) && !running.is_blocked
        }) {
            return false;
        }
        loop {
            // Locks can only have been released if `event_seq` advanced since the last attempt.
            let is_retryable = |running: &RunningStatement| {
                let can_retry = running.is_blocked && running.last_attempt_seq != self.event_seq;
                can_retry
                    && !self
                        .in_flight
                        .iter()
                        .any(|it| self.races_serializable_commit(&running.queued, it))
            };
            let next =
                self.in_flight.iter().enumerate().filter(|(_, running)| is_retryable(running));
            let Some((index, _)) = next.min_by_key(|(_, running)| running.start_seq) else {
                return false;
            };
            let running = self.in_flight.remove(index);
            let id = running.queued.id;
            self.advance(running, Vec::new(), ctx);
            // `advance` appends a statement that is still blocked; try the next waiter then.
            if !self
                .in_flight
                .last()
                .is_some_and(|running| running.queued.id == id && running.is_blocked)
            {
                return true;
            }
        }
    }

    /// Feeds a round's responses to the job, which then starts a round, blocks or finishes.
    fn advance(
        &mut self,
        mut running: RunningStatement,
        mut responses: Vec<ShardResponse>,
        ctx: Ctx<'_, '_>,
    ) {
        let result = loop {
            match running.job.step(&mut self.engine, responses) {
                Ok(JobStep::Send(requests)) if requests.is_empty() => responses = Vec::new(),
                Ok(JobStep::Send(requests)) => {
                    if core::mem::take(&mut running.is_blocked) {
                        ctx.set_timer(Timer::Timeout(running.queued.id), self.config.timeout);
                    }
                    running.write_seq = None;
                    running.start_round(requests, ctx.now);
                    // Shards that a partial query has given up on count as answered at once.
                    if running.is_answered() {
                        responses = running.finish_round(ctx.now);
                        continue;
                    }
                    if running.is_write_round() {
                        self.last_write_seq += 1;
                        running.write_seq = Some(self.last_write_seq);
                        // Transactional writes can be rolled back until the commit decision.
                        if running.queued.implicit_txn.is_none() || running.job.is_decided() {
                            running.is_irrevocable = true;
                            self.save_snapshot(Some(&running), ctx);
                        }
                    }
                    self.send_pending(&running, ctx);
                    if let Some(hedge_delay) =
                        self.hedge_delay().filter(|_| running.write_seq.is_none())
                    {
                        ctx.set_timer(Timer::Hedge(running.queued.id), hedge_delay);
                    }
                    return self.in_flight.push(running);
                }
                Ok(JobStep::Wait) => {
                    running.last_attempt_seq = self.event_seq;
                    if !running.is_blocked {
                        running.is_blocked = true;
                        // Waiting for a lock does not count toward the timeout.
                        ctx.cancel_timer(Timer::Timeout(running.queued.id));
                        ctx.cancel_timer(Timer::Retransmit(running.queued.id));
                        let (client, text) =
                            (running.queued.client.clone(), running.queued.text.clone());
                        ctx.trace(SqlEvent::Blocked {
                            client,
                            text,
                            blockers: self.blockers(&running).into(),
                        });
                    }
                    return self.in_flight.push(running);
                }
                Ok(JobStep::Done(reply)) if running.skipped_nodes.is_empty() => {
                    break StatementResult::Done(reply);
                }
                Ok(JobStep::Done(reply)) => {
                    break StatementResult::Partial {
                        reply,
                        unresponsive: running.skipped_nodes.clone(),
                    };
                }
                Err(error) => break StatementResult::Error(error),
            }
        };
        self.finish(&running.queued, result, Some(&running), ctx);
    }

    /// Persists the gateway's state. `running` is a statement that the caller has temporarily
    /// taken out of `in_flight`.
    fn save_snapshot(&self, running: Option<&RunningStatement>, ctx: Ctx<'_, '_>) {
        let irrevocable =
            self.in_flight.iter().chain(running).filter(|running| running.is_irrevocable);
        let uses_transactions = self.has_seen_transaction || !self.engine.transactions.is_idle();
        let snapshot = GatewaySnapshot {
            engine: self.engine.clone(),
            last_write_seq: self.last_write_seq,
            in_flight: irrevocable.cloned().collect(),
            clients: if uses_transactions { self.clients.clone() } else { Vec::new() },
        };
        ctx.persist(SqlWalRecord::Snapshot(Box::new(snapshot)));
    }

    /// Delay before a read is also sent to another replica.
    fn hedge_delay(&self) -> Option<Duration> {
        match self.config.hedge? {
            HedgePolicy::After(delay) => Some(delay),
            HedgePolicy::Quantile(permille) => (self.read_latencies.sample_count()
                >= MIN_LATENCY_SAMPLES)
                .then(|| self.read_latencies.quantile(permille.into())),
        }
    }

    /// Sends all unanswered requests and arms the retransmission timer.
    fn send_pending(&self, running: &RunningStatement, ctx: Ctx<'_, '_>) {
        for (node, request) in running.pending_requests() {
            if let Some(node) = self.config.nodes.get(node as usize) {
                ctx.send(*node, Message::Request(Rc::new(request)));
            }
        }
        ctx.set_timer(
            Timer::Retransmit(running.queued.id),
            Duration(self.config.timeout.0 / RETRANSMITS_PER_TIMEOUT),
        );
    }

    fn finish(
        &mut self,
        queued: &QueuedStatement,
        result: StatementResult,
        running: Option<&RunningStatement>,
        ctx: Ctx<'_, '_>,
    ) {
        ctx.cancel_timer(Timer::Timeout(queued.id));
        ctx.cancel_timer(Timer::Retransmit(queued.id));
        if self.config.hedge.is_some() {
            ctx.cancel_timer(Timer::Hedge(queued.id));
        }
        let is_irrevocable = running.is_some_and(|running| running.is_irrevocable);
        if queued.is_write()
            && (queued.implicit_txn.is_none() || is_irrevocable || queued.is_two_phase())
        {
            self.save_snapshot(None, ctx);
        }
        let next = self.queue.iter_mut().find(|other| other.batch_id == queued.batch_id);
        match (&result, next) {
            (StatementResult::Done(_) | StatementResult::Partial { .. }, Some(next)) => {
                next.started_at = ctx.now;
                ctx.set_timer(Timer::Timeout(next.id), self.config.timeout);
            }
            (_, None) => {}
            // An error skips the rest of the batch.
            (_, Some(_)) => self.queue.retain(|other| other.batch_id != queued.batch_id),
        }
        self.event_seq += 1;
        self.report(queued, result, running, ctx);
    }

    fn report(
        &self,
        queued: &QueuedStatement,
        result: StatementResult,
        running: Option<&RunningStatement>,
        ctx: Ctx<'_, '_>,
    ) {
        let outcome = StatementOutcome {
            client: queued.client.clone(),
            text: queued.text.clone(),
            latency: ctx.now.since(queued.started_at),
            result,
            implicit_txn: queued.implicit_txn,
            seq: self.event_seq,
            was_pending: running.is_some_and(|running| running.reported_pending),
            cost: running.map(|running| running.cost.clone()).unwrap_or_default(),
            hedge_stats: running.map(|running| running.hedge_stats.clone()).unwrap_or_default(),
            plan: running.and_then(|running| running.plan.clone()),
        };
        ctx.trace(SqlEvent::Completed(Rc::new(outcome)));
    }

    pub(super) fn on_response(
        &mut self,
        from: NodeId,
        response: &ResponseEnvelope,
        ctx: Ctx<'_, '_>,
    ) {
        let is_target =
            |running: &RunningStatement| running.queued.id == response.request_id.statement_id;
        let Some(index) = self.in_flight.iter().position(is_target) else { return };
        let Some(from) = self.config.nodes.iter().position(|node| *node == from) else { return };
        let progress = self.in_flight[index].record_response(from as u32, response, ctx.now);
        if let (Some(latency), Some(HedgePolicy::Quantile(_))) =
            (progress.read_latency, self.config.hedge)
        {
            self.read_latencies.add(latency);
        }
        // The first answer to a hedged read wins; cancel it on the other replicas.
        for other in progress.to_cancel {
            if let Some(node) = self.config.nodes.get(other as usize) {
                ctx.send(*node, Message::Cancel(response.request_id));
            }
        }
        if !progress.is_complete {
            return;
        }
        let mut running = self.in_flight.remove(index);
        let responses = running.finish_round(ctx.now);
        self.advance(running, responses, ctx);
        self.schedule(ctx);
    }

    pub(super) fn on_timer(&mut self, timer: Timer, ctx: Ctx<'_, '_>) {
        match timer {
            Timer::Retransmit(id) | Timer::Hedge(id) => {
                let index = self.in_flight.iter().position(|running| running.queued.id == id);
                if let Some(index) = index {
                    if self.in_flight[index].is_irrevocable {
                        // This timer may date from the previous round and fire before the snapshot
                        // is durable. Shards must not see writes that a crash would make us forget.
                        ctx.fence();
                    }
                    self.in_flight[index].rotate_replicas();
                    self.send_pending(&self.in_flight[index], ctx);
                }
            }
            Timer::Timeout(id) => self.on_timeout(id, ctx),
        }
    }

    fn on_timeout(&mut self, id: u64, ctx: Ctx<'_, '_>) {
        if let Some(index) = self.queue.iter().position(|queued| queued.id == id) {
            // The statement never started. If an unacknowledged write held it up, blame the nodes
            // that the write is waiting for.
            let irrevocable = self.in_flight.iter().find(|running| running.is_irrevocable);
            let unresponsive =
                irrevocable.map(RunningStatement::unresponsive_nodes).unwrap_or_default();
            if let Some(queued) = self.queue.remove(index) {
                self.queue.retain(|other| other.batch_id != queued.batch_id);
                self.event_seq += 1;
                self.report(
                    &queued,
                    StatementResult::TimedOut(unresponsive),
                    /* running */ None,
                    ctx,
                );
                if queued.in_txn_block {
                    // Requeue it as cancelled, so that it fails its transaction in turn.
                    self.queue.insert(index, QueuedStatement { is_cancelled: true, ..queued });
                }
            }
            return self.schedule(ctx);
        }
        let Some(index) = self.in_flight.iter().position(|running| running.queued.id == id) else {
            return;
        };
        let unresponsive = self.in_flight[index].unresponsive_nodes();
        if self.in_flight[index].is_irrevocable {
            // The client is told that the change will complete, so the decision must be durable.
            ctx.fence();
            self.event_seq += 1;
            let running = &self.in_flight[index];
            self.report(
                &running.queued,
                StatementResult::Pending(unresponsive),
                Some(running),
                ctx,
            );
            self.in_flight[index].reported_pending = true;
            return self.schedule(ctx);
        }
        let mut running = self.in_flight.remove(index);
        let responses = running.finish_round(ctx.now);
        let is_query = !running.queued.is_write() && running.queued.implicit_txn.is_none();
        if self.config.allow_partial && is_query {
            running.skipped_nodes.extend(&unresponsive);
            ctx.set_timer(Timer::Timeout(id), self.config.timeout);
        }
        // `omit_partial_flag` is a planted bug that returns a partial result without marking it.
        if (self.config.allow_partial || self.config.omit_partial_flag) && is_query {
            self.advance(running, responses, ctx);
            return self.schedule(ctx);
        }
        if let Some(engine_backup) = running.engine_backup.take() {
            self.engine = *engine_backup;
        }
        running.job.abort(&mut self.engine);
        let queued = running.queued.clone();
        ctx.cancel_timer(Timer::Retransmit(id));
        self.queue.retain(|other| other.batch_id != queued.batch_id);
        self.event_seq += 1;
        self.report(&queued, StatementResult::TimedOut(unresponsive), Some(&running), ctx);
        self.schedule(ctx);
    }
}
