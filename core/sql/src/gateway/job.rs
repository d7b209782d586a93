//! Statement execution as a state machine without I/O: each step consumes shard responses and
//! yields the next round of requests.
//!
//! Jobs run on the `Gateway`, the node that plans statements and coordinates transactions. A
//! statement *scatters* if it reads from all shards; `check_scatter` rejects such a statement
//! after `SET scatter = off`.

use super::ddl::command_complete;
use super::dml::Continuation;
use super::foreign_keys::ForeignKeyAction;
use super::read::{QueryExecution, QueryStep};
use super::row_locks::{LockProgress, RowLocker};
use super::write::{WriteExecution, WriteStep};
use super::{Gateway, Reply, Traffic};
use crate::SqlState;
use crate::distributed_planner::ExplainNode;
use crate::error::{SqlError, SqlResult};
use crate::parse::statement::{Statement, TransactionModes};
use crate::shard::{RecheckRows, ShardRequest, ShardResponse, TxnId};
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

/// A running statement.
#[derive(Clone, Debug)]
pub struct StatementJob {
    state: JobState,
    /// Counters of the network traffic that the statement has caused.
    traffic: Traffic,
    session: u32,
    txn: Option<StatementTxn>,
    /// Under READ COMMITTED, the concurrently updated rows that the statement reads again at their
    /// latest version, to check whether they still match.
    recheck_rows: RecheckRows,
    /// Checks and cascades still to run.
    foreign_key_actions: Vec<ForeignKeyAction>,
    /// The row count that the running foreign key check must return, and the error if it does not.
    row_count_check: Option<(usize, SqlError)>,
    /// The statement's own reply, saved while foreign key actions run.
    pending_reply: Option<Reply>,
}

/// The transaction of a statement.
#[derive(Clone, Copy, Debug)]
pub(super) struct StatementTxn {
    pub(super) txn_id: TxnId,
    /// The transaction ends with this statement.
    pub(super) autocommit: bool,
}

/// The action that a job needs from its driver.
#[derive(Clone, Debug)]
pub enum JobStep {
    /// Send each request to the shard with that index, and pass the responses to `step` in order.
    Send(Vec<(usize, ShardRequest)>),
    /// Blocked on another transaction. Call `step` without responses whenever a transaction ends.
    Wait,
    Done(Reply),
}

#[derive(Clone, Debug)]
pub(super) enum JobState {
    /// A running query, and the consumer of its rows.
    Read(Box<QueryExecution>, Continuation),
    LockRows(Box<RowLocker>),
    Write(Box<WriteExecution>),
    /// DDL waiting until no transaction is open.
    AwaitIdle(Box<Statement>),
    /// All participants have prepared; the commit decision is next.
    DecideCommit(Reply),
    /// All participants have prepared for PREPARE TRANSACTION with this identifier. Detaching the
    /// transaction from its session is next.
    DetachPrepared(String),
    /// All participants have acknowledged ROLLBACK PREPARED.
    RolledBack,
    /// All participants have acknowledged the commit.
    Committed(Reply),
    /// Send the requests, and enter the inner state once they are acknowledged.
    Send {
        requests: Vec<(usize, ShardRequest)>,
        next: Box<Self>,
    },
    AwaitAcks(Box<Self>),
    Done(Reply),
}

impl StatementJob {
    /// Starts a statement in session 0.
    pub fn new(gateway: &mut Gateway, statement: &Statement) -> SqlResult<Self> {
        Self::for_session(gateway, 0, statement)
    }

    pub fn for_session(
        gateway: &mut Gateway,
        session: u32,
        statement: &Statement,
    ) -> SqlResult<Self> {
        gateway.session = session;
        let mut job = Self::begin(gateway, session, statement)?;
        job.traffic.scatters = gateway.scatters(&job.state);
        Ok(job)
    }

    fn begin(gateway: &mut Gateway, session: u32, statement: &Statement) -> SqlResult<Self> {
        let job = |state, txn| Self {
            session,
            state,
            traffic: Traffic::default(),
            txn,
            recheck_rows: None,
            foreign_key_actions: Vec::new(),
            row_count_check: None,
            pending_reply: None,
        };
        if let Statement::Transaction(control) = statement {
            let (state, txn) = gateway.run_transaction_control(session, control)?;
            return Ok(job(state, txn));
        }
        let open_txn_id = gateway.transactions.txn_by_session.get(&session).copied();
        // If no session has an open transaction, there are no locks or snapshots to respect. The
        // statement then runs without a transaction, unless a foreign key check may have to undo
        // it.
        if open_txn_id.is_none()
            && gateway.transactions.is_idle()
            && !gateway.involves_foreign_keys(statement)
        {
            let state = gateway.plan_statement(statement)?;
            return Ok(job(gateway.check_scatter(state)?, None));
        }
        let txn = match open_txn_id {
            Some(txn_id) => StatementTxn { txn_id, autocommit: false },
            None if is_ddl(statement) => {
                return Ok(job(JobState::AwaitIdle(Box::new(statement.clone())), None));
            }
            None => {
                let txn_id = gateway
                    .transactions
                    .begin(TransactionModes::default(), gateway.settings.shards);
                StatementTxn { txn_id, autocommit: true }
            }
        };
        let planned = gateway.check_allowed(txn.txn_id, statement).and_then(|()| {
            if is_ddl(statement) {
                let message = "DDL cannot run inside a transaction block";
                return Err(SqlError::new(SqlState::ActiveSqlTransaction, message));
            }
            gateway.transactions.begin_statement(txn.txn_id);
            gateway.current_txn = Some(txn.txn_id);
            let mut planned =
                gateway.plan_statement(statement).and_then(|it| gateway.check_scatter(it));
            gateway.current_txn = None;
            if let Ok(JobState::Read(read, _)) = &mut planned {
                let predicate_locks = core::mem::take(&mut read.predicate_locks);
                gateway.transactions.ssi.record_reads(txn.txn_id, predicate_locks)?;
            }
            planned
        });
        match planned {
            Ok(state) => Ok(job(with_row_locks(state), Some(txn))),
            Err(error) => {
                gateway.fail_statement(txn);
                Err(error)
            }
        }
    }

    /// Cancels the statement, with the same effect on its transaction as an error.
    pub fn abort(&mut self, gateway: &mut Gateway) {
        if let Some(txn) = self.txn.take() {
            gateway.fail_statement(txn);
        }
    }

    #[must_use]
    pub fn transaction(&self) -> Option<TxnId> {
        self.txn.map(|txn| txn.txn_id)
    }

    /// Whether the transaction's outcome is decided. If so, the job must be driven to completion.
    #[must_use]
    pub fn is_decided(&self) -> bool {
        matches!(&self.state, JobState::AwaitAcks(next) if matches!(**next, JobState::Committed(_) | JobState::RolledBack))
    }

    /// The EXPLAIN tree of the running query. Empty unless the gateway records plans for display.
    #[must_use]
    pub fn explain_tree(&self) -> Option<&ExplainNode> {
        if let JobState::Read(read, _) = &self.state { Some(read.explain_tree()) } else { None }
    }

    /// For each request of the last round, the index of the plan stage (a fragment that runs on
    /// shards) that issued it. Empty for writes.
    #[must_use]
    pub fn request_stages(&self) -> Vec<usize> {
        match &self.state {
            // ON CONFLICT and RETURNING queries are not part of the displayed plan.
            JobState::Read(_, Continuation::Write(_)) => Vec::new(),
            JobState::Read(read, _) => read.outstanding_stages(),
            _ => Vec::new(),
        }
    }

    /// Advances with the responses to the last round, which are empty on the first call.
    pub fn step(
        &mut self,
        gateway: &mut Gateway,
        responses: Vec<ShardResponse>,
    ) -> SqlResult<JobStep> {
        self.traffic.record_responses(&responses);
        (gateway.current_txn, gateway.session) = (self.transaction(), self.session);
        let step = self.advance(gateway, responses);
        gateway.current_txn = None;
        if step.is_err() {
            self.abort(gateway);
        }
        step
    }

    fn advance(
        &mut self,
        gateway: &mut Gateway,
        mut responses: Vec<ShardResponse>,
    ) -> SqlResult<JobStep> {
        // A DEFERRABLE transaction waits for a snapshot that is free of serialization anomalies.
        if gateway.current_txn.is_some_and(|txn| gateway.transactions.awaits_safe_snapshot(txn)) {
            return Ok(JobStep::Wait);
        }
        loop {
            let received = core::mem::take(&mut responses);
            let state = core::mem::replace(&mut self.state, JobState::Done(Reply::default()));
            let requests = match state {
                JobState::Read(mut read, next) => match read.advance(received)? {
                    QueryStep::Send(requests) => {
                        self.state = JobState::Read(read, next);
                        requests
                    }
                    QueryStep::Rows(rows) => {
                        self.recheck_rows = None;
                        self.state = match next {
                            Continuation::ExplainAnalyze(explain) => JobState::Done(
                                read.explain_output(explain, Some((rows.len(), &self.traffic))),
                            ),
                            next => gateway.continue_with_rows(next, rows)?,
                        };
                        continue;
                    }
                },
                JobState::LockRows(mut locker) => {
                    match locker.acquire_locks(gateway, gateway.current_txn.unwrap_or_default())? {
                        LockProgress::Blocked => {
                            self.state = JobState::LockRows(locker);
                            return Ok(JobStep::Wait);
                        }
                        LockProgress::Recheck(recheck_rows) => {
                            // A row may have changed shards; reread its global index entries too.
                            self.recheck_rows = gateway.include_index_entries(recheck_rows);
                            self.state = JobState::Read(
                                locker.recheck_query(),
                                Continuation::LockRows(locker),
                            );
                        }
                        LockProgress::Done(rows) => {
                            self.state = gateway.continue_with_rows(locker.continuation, rows)?;
                        }
                    }
                    continue;
                }
                JobState::Write(mut write) => match write.advance(gateway, received)? {
                    WriteStep::Send(requests) => {
                        self.state = JobState::Write(write);
                        requests
                    }
                    WriteStep::Wait => {
                        self.state = JobState::Write(write);
                        return Ok(JobStep::Wait);
                    }
                    WriteStep::Read(read) => {
                        self.state = JobState::Read(read, Continuation::Write(write));
                        continue;
                    }
                    WriteStep::Done => {
                        self.foreign_key_actions.append(&mut write.foreign_key_actions);
                        self.state = JobState::Done(write.reply());
                        continue;
                    }
                },
                JobState::AwaitIdle(statement) => {
                    if !gateway.transactions.is_idle() {
                        self.state = JobState::AwaitIdle(statement);
                        return Ok(JobStep::Wait);
                    }
                    self.state = gateway.plan_statement(&statement)?;
                    continue;
                }
                JobState::Send { requests, next } => {
                    self.state = JobState::AwaitAcks(next);
                    requests
                }
                // Ignore errors: a shard that has already discarded the transaction rejects the
                // request.
                JobState::AwaitAcks(next) if matches!(*next, JobState::RolledBack) => {
                    self.state = *next;
                    continue;
                }
                JobState::RolledBack => {
                    self.abort(gateway);
                    self.state = command_complete("ROLLBACK PREPARED");
                    continue;
                }
                JobState::DetachPrepared(name) => {
                    self.state = gateway.detach_prepared(name)?;
                    self.txn = None;
                    continue;
                }
                JobState::AwaitAcks(next) => {
                    for response in received {
                        if let ShardResponse::Failed(error) = response {
                            return Err(error);
                        }
                    }
                    self.state = *next;
                    continue;
                }
                JobState::DecideCommit(reply) => {
                    let requests = gateway.decide_commit()?;
                    self.state =
                        JobState::Send { requests, next: JobState::Committed(reply).into() };
                    continue;
                }
                JobState::Committed(reply) => {
                    gateway.finish_commit();
                    self.txn = None;
                    self.state = JobState::Done(reply);
                    continue;
                }
                JobState::Done(reply) => {
                    // The statement or one of its foreign key actions has finished. Verify that
                    // action's row count, start the next one, and commit after the last.
                    if let Some((_, error)) =
                        self.row_count_check.take().filter(|(count, _)| *count != reply.rows.len())
                    {
                        return Err(error);
                    }
                    let reply = self.pending_reply.take().unwrap_or(reply);
                    if let (Some(action), Some(txn)) = (self.foreign_key_actions.pop(), self.txn) {
                        (self.pending_reply, self.row_count_check) =
                            (Some(reply), action.row_count_check);
                        // A check that requires rows is looking for the referenced parent rows.
                        // Above READ COMMITTED, it reads the transaction's snapshot; all other
                        // actions read the latest one.
                        let checks_parent =
                            self.row_count_check.as_ref().is_some_and(|(count, _)| *count > 0);
                        gateway.transactions.use_foreign_key_snapshot(txn.txn_id, checks_parent);
                        self.state = with_row_locks(gateway.plan_statement(&action.statement)?);
                        continue;
                    }
                    if let Some(txn) = self.txn.filter(|txn| txn.autocommit) {
                        self.state = gateway.begin_commit(txn.txn_id, reply)?;
                        if matches!(self.state, JobState::Done(_)) {
                            self.txn = None;
                        }
                        continue;
                    }
                    return Ok(JobStep::Done(Reply { traffic: self.traffic, ..reply }));
                }
            };
            let requests = match gateway.current_txn {
                Some(txn) => gateway.transactions.attach_context(txn, &self.recheck_rows, requests),
                None => requests,
            };
            self.traffic.record_requests(&requests);
            return Ok(JobStep::Send(requests));
        }
    }
}

/// Adds a locking phase after the read if the statement needs one.
fn with_row_locks(state: JobState) -> JobState {
    let JobState::Read(read, next) = state else { return state };
    let next = match RowLocker::for_continuation(next, &read) {
        Ok(locker) => Continuation::LockRows(Box::new(locker)),
        // The continuation needs no row locks and is handed back unchanged.
        Err(next) => next,
    };
    JobState::Read(read, next)
}

fn is_ddl(statement: &Statement) -> bool {
    matches!(
        statement,
        Statement::CreateTable(_)
            | Statement::CreateIndex(_)
            | Statement::CreateView(_)
            | Statement::Drop(_)
            | Statement::AlterTable(..)
            | Statement::RefreshIndex(_)
    )
}

impl Gateway {
    fn plan_statement(&mut self, statement: &Statement) -> SqlResult<JobState> {
        match statement {
            Statement::Query(query) => self.plan_query(query, /* explain */ None),
            Statement::Explain(explain, statement) => match &**statement {
                Statement::Query(query) => self.plan_query(query, Some(*explain)),
                _ if explain.analyze => Err(SqlError::new(
                    SqlState::FeatureNotSupported,
                    "EXPLAIN ANALYZE supports only queries",
                )),
                Statement::Update(update) => self
                    .with_ctes(&update.with, |gateway| gateway.plan_update(update, Some(*explain))),
                Statement::Delete(delete) => self
                    .with_ctes(&delete.with, |gateway| gateway.plan_delete(delete, Some(*explain))),
                _ => Err(SqlError::new(
                    SqlState::FeatureNotSupported,
                    "EXPLAIN supports only queries, UPDATE and DELETE",
                )),
            },
            Statement::CreateTable(create) => self.create_table(create),
            Statement::CreateIndex(create) => self.create_index(create),
            Statement::CreateView(create) => self.create_view(create),
            Statement::Drop(drop) => self.drop_object(drop),
            Statement::Insert(insert) => {
                self.with_ctes(&insert.with, |gateway| gateway.plan_insert(insert))
            }
            Statement::Update(update) => {
                self.with_ctes(&update.with, |gateway| {
                    gateway.plan_update(update, /* explain */ None)
                })
            }
            Statement::Delete(delete) => {
                self.with_ctes(&delete.with, |gateway| {
                    gateway.plan_delete(delete, /* explain */ None)
                })
            }
            Statement::Reindex(name) => self.reindex(name.as_ref()),
            Statement::AlterTable(name, alteration) => self.plan_alter_table(name, alteration),
            Statement::RefreshIndex(name) => self.refresh_index(name),
            Statement::Set { name, value } => self.set_option(name, value.as_ref()),
            Statement::Transaction(_) => Err(SqlError::new(
                SqlState::InternalError,
                "transaction control statements cannot be planned",
            )),
        }
    }
}
