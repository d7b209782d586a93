//! Handles requests from workload clients, which generate transactions and retry aborted ones.
//!
//! An *attempt* is one try at a transaction, and a *step* is the index of a statement within it.
//! `ctx.fence()` holds back later messages and trace events until pending writes are durable.

use super::database::{Ctx, Database};
use super::machine::{CommitBatch, DatabaseWrite};
use super::message::{
    ConflictDetail, DatabaseEvent, TxnAttemptOutcome, WorkloadCommit, WorkloadOp, WorkloadReply,
    WorkloadRequest, WorkloadResponse,
};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_isolation::{
    Filter, Statement, StatementOutput, StatementStatus, TransactionId, TxnError, WaitPolicy,
};

/// The client's node and its client ID on that node.
type ClientKey = (NodeId, u32);

/// Attempt ID and statement index within the attempt.
type RequestId = (u32, u32);

#[derive(Clone, Debug)]
pub(super) struct ClientConnection {
    last_request: RequestId,
    pub(super) txn: Option<TransactionId>,
    /// The first transaction since the last commit. Retries inherit its age, which is their
    /// priority under wound-wait and wait-die.
    first_attempt: Option<TransactionId>,
}

impl Database {
    pub(super) fn serve(&mut self, from: NodeId, request: &WorkloadRequest, ctx: Ctx<'_, '_>) {
        let WorkloadRequest { client, attempt, step, op } = request;
        let client_key = (from, *client);
        let previous = self.clients.get(&client_key).map(|connection| connection.last_request);
        let is_stale =
            |(last_attempt, _): RequestId| (attempt.wrapping_sub(last_attempt) as i32) < 0;
        let is_duplicate =
            |(last_attempt, last_step): RequestId| last_attempt == *attempt && last_step >= *step;
        if previous.is_some_and(|last| is_stale(last) || is_duplicate(last)) {
            // A duplicate, or part of an abandoned attempt.
            return;
        }
        if *step == 0 {
            // A new attempt aborts the client's previous transaction.
            if let Some(open_txn) =
                self.clients.get(&client_key).and_then(|connection| connection.txn)
            {
                self.engine.abort(open_txn);
                self.record_end(open_txn, /* is_committed */ false);
            }
            let id = self.engine.begin(self.level);
            let first_attempt = self
                .clients
                .get(&client_key)
                .and_then(|connection| connection.first_attempt)
                .unwrap_or(id);
            self.engine.inherit_age(id, first_attempt);
            self.client_ids.insert(id, *client);
            self.clients.insert(
                client_key,
                ClientConnection {
                    last_request: (*attempt, 0),
                    txn: Some(id),
                    first_attempt: Some(first_attempt),
                },
            );
        }
        self.advance_hybrid_clock(ctx);
        let Some(connection) =
            self.clients.get_mut(&client_key).filter(|it| it.last_request.0 == *attempt)
        else {
            // The attempt is unknown, as after a restart. A commit request may then be a duplicate
            // of one that succeeded before the restart, so it must not be reported as aborted.
            let outcome = if matches!(op, WorkloadOp::Commit { .. }) {
                TxnAttemptOutcome::Unknown
            } else {
                TxnAttemptOutcome::Aborted
            };
            return self.send_reply(
                client_key,
                (*attempt, *step),
                WorkloadReply::Ended(outcome),
                ctx,
            );
        };
        connection.last_request = (*attempt, *step);
        let Some(id) = connection.txn else {
            return self.send_reply(
                client_key,
                (*attempt, *step),
                WorkloadReply::Ended(TxnAttemptOutcome::Aborted),
                ctx,
            );
        };
        let statement = match op {
            WorkloadOp::Commit { .. } => None,
            // `Min` asks for the smallest value of all rows; `respond` computes it.
            WorkloadOp::Min => Some(Statement::Read(Filter::All)),
            WorkloadOp::Scan { start_row: row, count } => self
                .intern_key(row)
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
        let result = match (op, statement) {
            (WorkloadOp::Commit { .. }, _) => self.engine.commit(id),
            (_, Some(statement)) => self.engine.execute(id, statement),
            // `intern_key` failed because the database has reached its limit of distinct rows.
            (_, None) => StatementStatus::Failed(TxnError::InvalidState),
        };
        match (op, result) {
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

    /// Sends a statement's result, unless it is blocked.
    pub(super) fn respond(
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
                WorkloadReply::Value(rows.iter().map(|(_, value)| *value).min())
            }
            StatementStatus::Done(StatementOutput::RowsAffected(_)) => WorkloadReply::Done,
            StatementStatus::Done(StatementOutput::Ended { .. } | StatementOutput::Savepoint)
            | StatementStatus::Failed(_) => WorkloadReply::Ended(TxnAttemptOutcome::Aborted),
        };
        let mut conflict = ConflictDetail::default();
        if reply == WorkloadReply::Ended(TxnAttemptOutcome::Aborted) {
            connection.txn = None;
            conflict = self.describe_conflict(id).unwrap_or_default();
            self.engine.abort(id);
            self.record_end(id, /* is_committed */ false);
        }
        let ((node, client), (attempt, step)) = (client_key, request_id);
        self.send_response(node, WorkloadResponse { client, attempt, step, reply, conflict }, ctx);
    }

    /// Adds the end of a transaction to the in-memory `access_log`, which the isolation checker
    /// receives in the trace event of the next commit.
    fn record_end(&mut self, id: TransactionId, is_committed: bool) {
        if let Some(access_log) = &mut self.access_log {
            access_log.accesses.extend(self.engine.take_accesses());
            access_log.ended.push((id, is_committed));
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
        (connection.txn, connection.first_attempt) = (None, None);
        let written = self.engine.write_set(id);
        let write_set = written.into_iter().map(|(key, value)| (self.row_name(key), value));
        let write_set: Vec<_> = write_set.collect();
        self.engine.collect_garbage();
        // Forget the clients of transactions that the engine has just garbage-collected.
        self.client_ids.extract_if(..self.engine.first_retained(), |_, _| true).for_each(drop);
        self.record_end(id, /* is_committed */ true);
        let access_log = self.access_log.as_mut().map(core::mem::take).unwrap_or_default();
        let event = DatabaseEvent::WorkloadCommitted(Rc::new(WorkloadCommit {
            rows: write_set.clone(),
            expected_delta,
            access_log,
        }));
        if self.early_ack {
            // Planted bug: acknowledge before the commit is durable.
            ctx.trace(event);
            self.send_reply(
                client_key,
                request_id,
                WorkloadReply::Ended(TxnAttemptOutcome::Committed),
                ctx,
            );
            ctx.persist(DatabaseWrite::Rows(CommitBatch(write_set)));
            return;
        }
        // Under Raft, read-only commits are logged too, to prove that this node still leads.
        if !write_set.is_empty() || self.log_read_only_commits {
            ctx.persist(DatabaseWrite::Rows(CommitBatch(write_set)));
        }
        ctx.fence();
        ctx.trace(event);
        self.send_reply(
            client_key,
            request_id,
            WorkloadReply::Ended(TxnAttemptOutcome::Committed),
            ctx,
        );
    }

    fn send_reply(
        &self,
        client_key: ClientKey,
        request_id: RequestId,
        reply: WorkloadReply,
        ctx: Ctx<'_, '_>,
    ) {
        let conflict = ConflictDetail::default();
        let ((node, client), (attempt, step)) = (client_key, request_id);
        self.send_response(node, WorkloadResponse { client, attempt, step, reply, conflict }, ctx);
    }

    /// Waits for pending writes, so that no response depends on non-durable state.
    fn send_response(&self, to: NodeId, response: WorkloadResponse, ctx: Ctx<'_, '_>) {
        if !self.early_ack {
            ctx.fence();
        }
        ctx.send(to, response.into());
    }
}
