//! The workload's clients. Each runs one transaction at a time, with one statement per round trip,
//! so its locks are held across network delays as in a real application. The crate root defines the
//! terms.
//!
//! For example, a transfer reads two rows, writes both and commits, in five round trips. An aborted
//! or timed-out attempt is retried after exponential backoff with full jitter, so that conflicting
//! clients are unlikely to collide again. A commit that gets no answer is never retried, because it
//! may have succeeded.

use super::database::Ctx;
use super::message::{
    ConflictDetail, DatabaseEvent, Epoch, Timer, TxnAttempt, TxnAttemptOutcome, WorkloadOp,
    WorkloadReply, WorkloadRequest, WorkloadResponse,
};
use super::workload::{MAX_INSERTS, TxnKind, TxnMix, TxnWorkload};
use alloc::format;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_isolation::Assignment;
use shardlab_runtime::client::OpKind;
use shardlab_runtime::client::pacer::Pacer;
use shardlab_runtime::client::workload::{ClientSlot, KeyGenerator};

/// The workload, and the database against which it runs.
#[derive(Clone, Debug)]
pub struct Config {
    /// The nodes of the database; just one if it is not replicated.
    pub replicas: Rc<[NodeId]>,
    pub workload: TxnWorkload,
    /// The names of the initial rows.
    pub row_names: Rc<[Arc<str>]>,
}

/// How long a client waits for the response to one statement.
const TIMEOUT: Duration = Duration::seconds(1);
/// Retry delay while no leader is known.
const ELECTION_BACKOFF: Duration = Duration::millis(50);
/// Clients start at random times within this period, so that they do not run in lockstep.
const START_JITTER_MICROS: u64 = 2_000;
/// Exclusive upper bound of a bank transfer's amount.
const AMOUNT_LIMIT: u64 = 10;
const MAX_SCAN_ROWS: u64 = 100;
/// The first attempt ID is the boot time in microseconds, shifted right by this many bits. IDs thus
/// keep increasing across a restart if attempts took at least 256 µs on average.
const ATTEMPT_ID_TIME_SHIFT: u32 = 8;

/// One client and its current transaction.
#[derive(Clone, Debug, Default)]
struct Client {
    /// Attempt ID, increasing across transactions.
    attempt: u32,
    /// Statements answered in this attempt.
    step: u32,
    /// The epoch of the latest response, in which the attempt must continue.
    epoch: Epoch,
    retries: u32,
    /// Start of the first attempt.
    started_at: Time,
    /// Indexes of the rows to access; only a transfer uses the second.
    rows: [usize; 2],
    txn_kind: TxnKind,
    /// Whether reads lock their rows. A change of the workload does not affect open transactions.
    for_update: bool,
    /// Transfer amount or scan length.
    amount: i64,
    /// The values that this attempt has read from `rows`.
    read_values: [i64; 2],
    /// A statement has been sent and its response is outstanding.
    is_waiting: bool,
    /// Index of the replica to which the last statement was sent.
    sent_to: usize,
}

impl Client {
    /// Whether the current statement is the commit.
    fn is_committing(&self) -> bool {
        self.step + 1 == self.txn_kind.statement_count()
    }

    /// The statement with the index `self.step` in this client's kind of transaction. Each kind
    /// ends in a commit that states the intended change to the sum of all rows.
    fn next_statement(&self, config: &Config) -> WorkloadOp {
        // A slot is an index into `self.rows`. Rows beyond the initial ones have generated names.
        let row = |slot: usize| {
            let index = self.rows[slot];
            config.row_names.get(index).cloned().unwrap_or_else(|| format!("r{}", index + 1).into())
        };
        let for_update = self.for_update;
        let read = |slot: usize| WorkloadOp::Read { row: row(slot), for_update };
        let write = |slot: usize, assignment| WorkloadOp::Write(row(slot), assignment);
        match (self.txn_kind, self.step) {
            (TxnKind::Scan, 0) => WorkloadOp::Scan { start_row: row(0), count: self.amount as u32 },
            (TxnKind::Min, 0) => WorkloadOp::Min,
            (TxnKind::Insert, 0) => WorkloadOp::Insert { row: row(0), value: 1 },
            // `Add` increments on the server, whereas `Increment` reads and then writes.
            (TxnKind::Add, 0) => write(0, Assignment::By(1)),
            (TxnKind::Increment | TxnKind::Transfer | TxnKind::Read, 0) => read(0),
            (TxnKind::Increment, 1) => write(0, Assignment::To(self.read_values[0] + 1)),
            (TxnKind::Transfer, 1) => read(1),
            (TxnKind::Transfer, 2) => write(0, Assignment::To(self.read_values[0] - self.amount)),
            // A transfer from a row to itself restores the balance.
            (TxnKind::Transfer, 3) if self.rows[0] == self.rows[1] => {
                write(1, Assignment::To(self.read_values[0]))
            }
            (TxnKind::Transfer, 3) => write(1, Assignment::To(self.read_values[1] + self.amount)),
            (TxnKind::Add | TxnKind::Increment | TxnKind::Insert, _) => {
                WorkloadOp::Commit { expected_delta: 1 }
            }
            (TxnKind::Transfer | TxnKind::Read | TxnKind::Scan | TxnKind::Min, _) => {
                WorkloadOp::Commit { expected_delta: 0 }
            }
        }
    }
}

/// All clients of a workload, hosted on one node.
#[derive(Clone, Debug)]
pub struct WorkloadClients {
    config: Rc<Config>,
    /// The mix in force, which `change-workload` can replace.
    mix: TxnMix,
    /// How many of the initial rows are in use.
    active_rows: usize,
    keys: KeyGenerator,
    pacer: Pacer,
    clients: Vec<Client>,
    /// Index of the presumed leader in `replicas`.
    target: usize,
    last_response_at: Time,
    /// Number of row names consumed by inserts.
    inserted: usize,
}

impl WorkloadClients {
    pub(crate) fn boot(config: &Rc<Config>, ctx: Ctx<'_, '_>) -> Self {
        let TxnWorkload { clients, key_distribution, .. } = config.workload;
        // Only row indexes are sampled, so no pattern for key names is needed.
        let keys = KeyGenerator::new("", config.row_names.len() as u32, key_distribution);
        // Derive attempt IDs from the clock so that they keep increasing across restarts.
        let first_attempt = (ctx.now.0 >> ATTEMPT_ID_TIME_SHIFT) as u32;
        let mut pacer = Pacer::default();
        for client in 0..clients {
            let delay = Duration(ctx.rng.below(START_JITTER_MICROS));
            ctx.set_timer(Timer::NextTxn(client), delay);
            pacer.record_first_start(client, ctx.now + delay);
        }
        let client_states =
            (0..clients).map(|_| Client { attempt: first_attempt, ..Client::default() }).collect();
        Self {
            config: config.clone(),
            mix: config.workload.mix,
            active_rows: config.row_names.len(),
            keys,
            pacer,
            clients: client_states,
            target: 0,
            last_response_at: ctx.now,
            inserted: 0,
        }
    }

    /// Continues after the row names that the `crashed` incarnation used, since they may exist.
    pub(crate) fn restore(&mut self, crashed: &Self) {
        self.inserted = crashed.inserted;
    }

    #[must_use]
    pub fn waiting_count(&self) -> usize {
        self.clients.iter().filter(|client| client.is_waiting).count()
    }

    /// The number of clients that pause before a retry.
    pub(crate) fn backing_off_count(&self) -> usize {
        // A failed attempt resets `step`, whereas a commit leaves it until the next transaction.
        let paused = self.clients.iter().filter(|client| !client.is_waiting);
        paused.filter(|client| client.retries > 0 && client.step == 0).count()
    }

    /// The initial rows that the attempts under way have picked, once for each attempt.
    pub(crate) fn rows_in_use(&self) -> impl Iterator<Item = &str> {
        let active = self.clients.iter().filter(|client| client.is_waiting);
        let indexes = active.flat_map(|client| {
            let row_count = if client.txn_kind == TxnKind::Transfer { 2 } else { 1 };
            &client.rows[..row_count]
        });
        indexes.filter_map(|index| self.config.row_names.get(*index)).map(|name| &**name)
    }

    pub(crate) fn set_rate(&mut self, rate_millionths: Option<u64>, ctx: Ctx<'_, '_>) {
        for wakeup in self.pacer.set_rate(rate_millionths, ctx.now) {
            ctx.set_timer(Timer::NextTxn(wakeup.client), wakeup.pause);
        }
    }

    /// Applies to the transactions that begin from now on.
    pub(crate) fn set_workload(&mut self, workload: TxnWorkload) {
        let active_rows = workload.active_rows.unwrap_or(self.config.row_names.len() as u32);
        self.mix = workload.mix;
        self.active_rows = active_rows as usize;
        self.keys = KeyGenerator::new("", active_rows, workload.key_distribution);
    }

    pub(crate) fn on_timer(&mut self, timer: Timer, ctx: Ctx<'_, '_>) {
        match timer {
            Timer::NextTxn(client_id) => self.begin(client_id, ctx),
            Timer::Retry(client_id) => self.send(client_id, ctx),
            Timer::Timeout(client_id) => {
                // Switch nodes only if no client got a response. A single timeout may be a lost
                // message or a lock wait.
                if ctx.now.since(self.last_response_at) >= TIMEOUT {
                    self.try_next_replica(client_id);
                }
                self.end_attempt(
                    client_id,
                    TxnAttemptOutcome::TimedOut,
                    ConflictDetail::default(),
                    ctx,
                );
            }
            Timer::Raft(_) | Timer::ResendSteps => {}
        }
    }

    /// Gives up on the replica that failed this client, unless another client already has. If each
    /// advanced the target, three clients of three replicas would return to the failed one.
    fn try_next_replica(&mut self, client_id: u32) {
        if self.clients[client_id as usize].sent_to == self.target {
            self.target = (self.target + 1) % self.config.replicas.len();
        }
    }

    /// Starts a random transaction.
    fn begin(&mut self, client_id: u32, ctx: Ctx<'_, '_>) {
        let TxnMix { txn_kind, secondary_kind, for_update } = self.mix;
        let txn_kind = match secondary_kind {
            Some(secondary) if ctx.rng.bernoulli(secondary.share_ppm) => secondary.kind,
            _ => txn_kind,
        };
        // The sampler can also pick inserted rows, and assumes that each client numbers its own
        // inserts. Here all clients share one counter, `inserted`, so they act as client 0 of 1.
        let mut sample_row = || {
            let key = self.keys.sample(OpKind::Get, ctx.rng, self.inserted as u64, ClientSlot::SOLE)
                as usize;
            // Inserted rows follow all initial rows, including those that are not in use.
            match key.checked_sub(self.active_rows) {
                Some(insert_index) => self.config.row_names.len() + insert_index,
                None => key,
            }
        };
        let from = sample_row();
        let mut to = sample_row();
        if to == from {
            to = (from + 1) % self.active_rows.max(1);
        }
        let max_amount = if txn_kind == TxnKind::Scan { MAX_SCAN_ROWS } else { AMOUNT_LIMIT - 1 };
        let amount = 1 + ctx.rng.below(max_amount) as i64;
        if let Some(client) = self.clients.get_mut(client_id as usize) {
            let (started_at, attempt) = (ctx.now, client.attempt.wrapping_add(1));
            *client = Client {
                attempt,
                started_at,
                rows: [from, to],
                txn_kind,
                for_update,
                amount,
                ..Client::default()
            };
        }
        self.send(client_id, ctx);
    }

    /// Sends the client's next statement.
    fn send(&mut self, client_id: u32, ctx: Ctx<'_, '_>) {
        let Some(client) = self.clients.get_mut(client_id as usize) else { return };
        let rows = &self.config.row_names;
        if (client.txn_kind, client.step) == (TxnKind::Insert, 0) {
            // Use a fresh row name for each attempt, as the previous one may exist by now. After
            // `MAX_INSERTS` names, increment an initial row instead.
            if self.inserted < MAX_INSERTS {
                client.rows[0] = rows.len() + self.inserted;
                self.inserted += 1;
            } else {
                client.txn_kind = TxnKind::Add;
                client.rows[0] = ctx.rng.below(self.active_rows as u64) as usize;
            }
        }
        let op = client.next_statement(&self.config);
        client.is_waiting = true;
        client.sent_to = self.target;
        let Client { attempt, step, epoch, .. } = *client;
        ctx.set_timer(Timer::Timeout(client_id), TIMEOUT);
        if let Some(to) = self.config.replicas.get(self.target) {
            // An overloaded database finishes the open transactions first, since they hold locks.
            let admission =
                if step == 0 { Admission::NEW_WORK.within(TIMEOUT) } else { Admission::default() };
            let request = WorkloadRequest { client: client_id, attempt, step, op, epoch };
            ctx.send_with(*to, request.into(), admission);
        }
    }

    pub(crate) fn on_response(&mut self, response: &WorkloadResponse, ctx: Ctx<'_, '_>) {
        let WorkloadResponse { client: client_id, attempt, step, reply, epoch, ref conflict } =
            *response;
        let Some(client) = self.clients.get_mut(client_id as usize) else { return };
        self.last_response_at = ctx.now;
        if !client.is_waiting || (client.attempt, client.step) != (attempt, step) {
            return;
        }
        client.epoch = epoch;
        match reply {
            WorkloadReply::Value(value) => {
                // Reads are the first statements of a transaction, so statement 0 reads the first
                // row, and statement 1 of a transfer reads the second.
                let slot = client.step.min(1) as usize;
                client.read_values[slot] = value.unwrap_or_default();
                client.step += 1;
                self.send(client_id, ctx);
            }
            WorkloadReply::Done => {
                client.step += 1;
                self.send(client_id, ctx);
            }
            WorkloadReply::Ended(outcome) => {
                self.end_attempt(client_id, outcome, conflict.clone(), ctx);
            }
            WorkloadReply::Redirect(leader) => self.on_redirect(client_id, leader, ctx),
        }
    }

    /// A leader change aborts the open transaction. A redirected commit has an unknown outcome,
    /// since the network may have duplicated the request and an earlier copy may have committed.
    fn on_redirect(&mut self, client_id: u32, leader: Option<NodeId>, ctx: Ctx<'_, '_>) {
        let replicas = &self.config.replicas;
        let leader_index =
            leader.and_then(|leader| replicas.iter().position(|node| *node == leader));
        match leader_index {
            Some(index) => self.target = index,
            None => self.try_next_replica(client_id),
        }
        if self.clients[client_id as usize].step == 0 {
            // No transaction has begun, so this is not an abort. Without a leader, wait for the
            // election.
            return ctx.set_timer(
                Timer::Retry(client_id),
                if leader_index.is_some() { Duration::ZERO } else { ELECTION_BACKOFF },
            );
        }
        let sent_commit = self.clients[client_id as usize].is_committing();
        // `end_attempt` turns `TimedOut` into `Unknown` for a commit.
        self.end_attempt(
            client_id,
            if sent_commit { TxnAttemptOutcome::TimedOut } else { TxnAttemptOutcome::Aborted },
            ConflictDetail::default(),
            ctx,
        );
        if leader_index.is_none() && !sent_commit {
            // Replace the backoff that `end_attempt` chose, and wait for the election instead.
            ctx.set_timer(Timer::Retry(client_id), ELECTION_BACKOFF);
        }
    }

    /// Ends an attempt and schedules a retry or the next transaction.
    fn end_attempt(
        &mut self,
        client_id: u32,
        outcome: TxnAttemptOutcome,
        conflict: ConflictDetail,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(client) = self.clients.get_mut(client_id as usize) else { return };
        ctx.cancel_timer(Timer::Timeout(client_id));
        client.is_waiting = false;
        let latency = ctx.now.since(client.started_at);
        let (statements, is_retry) = (client.step + 1, client.retries > 0);
        let outcome = if outcome == TxnAttemptOutcome::TimedOut && client.is_committing() {
            TxnAttemptOutcome::Unknown
        } else {
            outcome
        };
        ctx.trace(DatabaseEvent::AttemptEnded(
            TxnAttempt { client: client_id, latency, statements, is_retry, outcome, conflict }
                .into(),
        ));
        // Never retry a commit with an unknown outcome: it could apply twice.
        if matches!(outcome, TxnAttemptOutcome::Committed | TxnAttemptOutcome::Unknown) {
            let pause = self.pacer.reserve(client_id, ctx.now, Duration::ZERO);
            ctx.set_timer(Timer::NextTxn(client_id), pause);
            return;
        }
        let delay = self.config.workload.backoff.full_jitter(client.retries, ctx.rng);
        client.retries += 1;
        client.attempt = client.attempt.wrapping_add(1);
        client.step = 0;
        ctx.set_timer(Timer::Retry(client_id), delay);
    }
}
