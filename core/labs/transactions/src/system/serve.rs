//! Serves the requests of workload clients. The crate root defines the terms.
//!
//! A client sends one statement at a time, identified by its attempt and its index within that
//! attempt. The network can lose, duplicate and reorder requests, so the database remembers each
//! client's latest one and ignores anything that is not newer. There is no request to begin or to
//! roll back. The first statement of an attempt does both.
//!
//! For example, a client times out while its attempt 7 holds a lock, and starts attempt 8. That
//! rolls attempt 7 back. If a delayed statement of attempt 7 arrives afterward, it is ignored.

use super::database::{Ctx, Database};
use super::machine::{CommitBatch, DatabaseWrite};
use super::message::{
    ConflictDetail, DatabaseEvent, EndedTxn, TxnAttemptOutcome, WorkloadCommit, WorkloadOp,
    WorkloadReply, WorkloadRequest, WorkloadResponse,
};
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_isolation::{
    Filter, Statement, StatementOutput, StatementStatus, TransactionId, TxnError, WaitPolicy,
};

/// Identifies a workload client by its node and its ID on that node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ClientKey {
    node: NodeId,
    client: u32,
}

/// Identifies a request among those of its client.
#[derive(Clone, Copy, Debug)]
struct RequestId {
    attempt: u32,
    /// The index of the statement within the attempt.
    step: u32,
}

impl RequestId {
    fn is_newer_than(self, other: Self) -> bool {
        if self.attempt == other.attempt {
            return self.step > other.step;
        }
        // Attempt IDs wrap around, so they are compared by the sign of their difference.
        (self.attempt.wrapping_sub(other.attempt) as i32) > 0
    }
}

/// The database's side of a workload client.
#[derive(Clone, Debug)]
pub(crate) struct ClientConnection {
    last_request: RequestId,
    /// The transaction of the latest attempt; `None` once it has ended.
    pub(crate) txn: Option<TransactionId>,
    /// The first transaction since the last commit. Retries inherit its age, which is their
    /// priority under wound-wait and wait-die.
    first_attempt: Option<TransactionId>,
}

impl Database {
    /// Runs one statement of a workload client, and responds unless the statement blocks.
    pub(crate) fn serve(&mut self, from: NodeId, request: &WorkloadRequest, ctx: Ctx<'_, '_>) {
        let client_key = ClientKey { node: from, client: request.client };
        let request_id = RequestId { attempt: request.attempt, step: request.step };
        let previous = self.clients.get(&client_key).map(|connection| connection.last_request);
        if previous.is_some_and(|previous| !request_id.is_newer_than(previous)) {
            // The request is a duplicate, or part of an abandoned attempt.
            return;
        }
        if request.step == 0 {
            self.begin_attempt(client_key, request_id);
        }
        self.advance_hybrid_clock(ctx);
        // A late duplicate of a first statement begins its attempt again after a restart.
        // That transaction lacks the client's earlier work, so the client must not continue in it.
        let is_current_epoch = request.step == 0 || request.epoch == self.epoch;
        let connection = self.clients.get_mut(&client_key).filter(|_| is_current_epoch);
        let Some(connection) =
            connection.filter(|connection| connection.last_request.attempt == request.attempt)
        else {
            // The attempt is unknown, as after a restart. A commit request may then be a duplicate
            // of one that succeeded before the restart, so it must not be reported as aborted.
            let outcome = if matches!(request.op, WorkloadOp::Commit { .. }) {
                TxnAttemptOutcome::Unknown
            } else {
                TxnAttemptOutcome::Aborted
            };
            return self.send_outcome(client_key, request_id, outcome, ctx);
        };
        connection.last_request = request_id;
        let Some(id) = connection.txn else {
            return self.send_outcome(client_key, request_id, TxnAttemptOutcome::Aborted, ctx);
        };
        match (&request.op, self.execute_op(id, &request.op)) {
            (
                WorkloadOp::Commit { expected_delta },
                StatementStatus::Done(StatementOutput::Ended { committed: true }),
            ) => {
                self.persist_and_acknowledge_commit(client_key, id, *expected_delta, ctx);
            }
            (_, result) => self.respond(client_key, id, result, ctx),
        }
        self.run_unblocked_statements(ctx);
    }

    /// Begins a transaction for a new attempt, and aborts the client's previous one if it is open.
    fn begin_attempt(&mut self, client_key: ClientKey, request_id: RequestId) {
        let previous = self.clients.get(&client_key);
        let open_txn = previous.and_then(|connection| connection.txn);
        let first_attempt = previous.and_then(|connection| connection.first_attempt);
        if let Some(open_txn) = open_txn {
            self.engine.abort(open_txn);
            self.record_end(EndedTxn { id: open_txn, is_committed: false });
        }
        let id = self.engine.begin(self.level);
        let first_attempt = first_attempt.unwrap_or(id);
        self.engine.inherit_age(id, first_attempt);
        self.client_ids.insert(id, client_key.client);
        let connection = ClientConnection {
            last_request: request_id,
            txn: Some(id),
            first_attempt: Some(first_attempt),
        };
        self.clients.insert(client_key, connection);
    }

    /// Translates a client's statement for the engine, and runs it in the transaction `id`.
    fn execute_op(&mut self, id: TransactionId, op: &WorkloadOp) -> StatementStatus {
        let statement = match op {
            WorkloadOp::Commit { .. } => return self.engine.commit(id),
            // `Min` asks for the smallest value of all rows; `respond` computes it.
            WorkloadOp::Min => Some(Statement::Read(Filter::All)),
            WorkloadOp::Scan { start_row, count } => self
                .intern_key(start_row)
                .map(|key| Statement::Read(Filter::Range { first: key, count: *count })),
            WorkloadOp::Insert { row, value } => {
                self.intern_key(row).map(|key| Statement::Insert(key, *value))
            }
            WorkloadOp::Read { row, for_update: false } => {
                self.intern_key(row).map(|key| Statement::Read(Filter::Key(key)))
            }
            WorkloadOp::Read { row, for_update: true } => {
                self.intern_key(row).map(|key| Statement::Lock(Filter::Key(key), WaitPolicy::Wait))
            }
            WorkloadOp::Write(row, assignment) => {
                self.intern_key(row).map(|key| Statement::Update(Filter::Key(key), *assignment))
            }
        };
        match statement {
            Some(statement) => self.engine.execute(id, statement),
            // `intern_key` failed because the database has reached its limit of distinct rows.
            None => StatementStatus::Failed(TxnError::InvalidState),
        }
    }

    /// Sends a statement's result, unless it is blocked.
    pub(crate) fn respond(
        &mut self,
        client_key: ClientKey,
        id: TransactionId,
        result: StatementStatus,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(connection) = self.clients.get_mut(&client_key) else { return };
        let request_id = connection.last_request;
        let reply = match result {
            StatementStatus::Blocked(_) => return,
            StatementStatus::Done(StatementOutput::Rows(rows)) => {
                // A reply carries one value. The minimum is the answer to `Min`, and for a point
                // read it is simply the row's value.
                WorkloadReply::Value(rows.iter().map(|row| row.value).min())
            }
            StatementStatus::Done(StatementOutput::RowsAffected(_)) => WorkloadReply::Done,
            // `serve` handles a successful commit itself, and clients set no savepoints. Any other
            // result ends the attempt, because a client retries whole transactions.
            StatementStatus::Done(StatementOutput::Ended { .. } | StatementOutput::Savepoint)
            | StatementStatus::Failed(_) => WorkloadReply::Ended(TxnAttemptOutcome::Aborted),
        };
        let mut conflict = ConflictDetail::default();
        if reply == WorkloadReply::Ended(TxnAttemptOutcome::Aborted) {
            connection.txn = None;
            conflict = self.describe_conflict(id).unwrap_or_default();
            self.engine.abort(id);
            self.record_end(EndedTxn { id, is_committed: false });
        }
        self.send_response(client_key, request_id, reply, conflict, ctx);
    }

    /// Adds the end of a transaction to the in-memory `access_log`, which the isolation checker
    /// receives in the trace event of the next commit.
    fn record_end(&mut self, ended: EndedTxn) {
        if let Some(access_log) = &mut self.access_log {
            access_log.accesses.extend(self.engine.take_accesses());
            access_log.ended.push(ended);
            access_log.tracked_reads = self.engine.ssi_read_count();
        }
    }

    /// Persists a committed transaction, then acknowledges it. `expected_delta` is its intended
    /// change to the sum of all rows. A read-only commit is persisted only under Raft.
    fn persist_and_acknowledge_commit(
        &mut self,
        client_key: ClientKey,
        id: TransactionId,
        expected_delta: i64,
        ctx: Ctx<'_, '_>,
    ) {
        let Some(connection) = self.clients.get_mut(&client_key) else { return };
        let request_id = connection.last_request;
        connection.txn = None;
        connection.first_attempt = None;
        let write_set = self.write_set(id);
        self.engine.collect_garbage();
        // Forget the clients of transactions that the engine has just garbage-collected.
        self.client_ids.extract_if(..self.engine.first_retained(), |_, _| true).for_each(drop);
        self.record_end(EndedTxn { id, is_committed: true });
        let access_log = self.access_log.as_mut().map_or_default(core::mem::take);
        let event = DatabaseEvent::WorkloadCommitted(Rc::new(WorkloadCommit {
            rows: write_set.clone(),
            expected_delta,
            access_log,
        }));
        if self.early_ack {
            // Planted bug: acknowledge before the commit is durable.
            ctx.trace(event);
            self.send_outcome(client_key, request_id, TxnAttemptOutcome::Committed, ctx);
            ctx.persist(DatabaseWrite::Rows(CommitBatch(write_set)));
            return;
        }
        // Under Raft, read-only commits are logged too, to prove that this node still leads.
        if !write_set.is_empty() || self.log_read_only_commits {
            ctx.persist(DatabaseWrite::Rows(CommitBatch(write_set)));
        }
        ctx.fence();
        ctx.trace(event);
        self.send_outcome(client_key, request_id, TxnAttemptOutcome::Committed, ctx);
    }

    /// Tells a client that its attempt has ended, for a reason other than a conflict.
    fn send_outcome(
        &self,
        client_key: ClientKey,
        request_id: RequestId,
        outcome: TxnAttemptOutcome,
        ctx: Ctx<'_, '_>,
    ) {
        let reply = WorkloadReply::Ended(outcome);
        self.send_response(client_key, request_id, reply, ConflictDetail::default(), ctx);
    }

    /// Responds once pending writes are durable, so that no response depends on state that a crash
    /// could lose.
    fn send_response(
        &self,
        client_key: ClientKey,
        request_id: RequestId,
        reply: WorkloadReply,
        conflict: ConflictDetail,
        ctx: Ctx<'_, '_>,
    ) {
        if !self.early_ack {
            ctx.fence();
        }
        let ClientKey { node, client } = client_key;
        let RequestId { attempt, step } = request_id;
        let epoch = self.epoch;
        ctx.send(node, WorkloadResponse { client, attempt, step, reply, epoch, conflict }.into());
    }
}
