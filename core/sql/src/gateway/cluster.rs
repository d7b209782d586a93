//! Runs a gateway and its shards in one process, without a network.
//!
//! The *gateway* plans SQL and coordinates transactions; the shards store the rows. A *session* is
//! a client connection, identified by a number.

use super::{Gateway, JobStep, Reply, Settings, StatementJob};
use crate::SqlState;
use crate::error::{SqlError, SqlResult};
use crate::parse::{parse, statement::Statement};
use crate::shard::{ShardResponse, ShardStore};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::BudgetRef;

/// An in-process database that delivers shard requests synchronously.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(super) gateway: Gateway,
    pub(super) shards: Vec<ShardStore>,
    /// Blocked statements and their sessions, oldest first.
    waiting: Vec<(u32, StatementJob)>,
    /// Total rows processed by the shards.
    pub rows_processed: u64,
}

/// The result of running a statement as far as possible.
#[derive(Clone, Debug, PartialEq)]
pub enum Progress {
    Done(SqlResult<Reply>),
    /// Waiting for another session.
    Blocked,
}

impl Cluster {
    /// Creates an empty cluster of at least one shard.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let settings = Settings { shards: settings.shards.max(1), ..settings };
        let shards = (0..settings.shards)
            .map(|_| ShardStore::new(settings.dialect, settings.work_limit))
            .collect();
        Self::from_parts(Gateway::new(settings), shards)
    }

    #[must_use]
    pub fn from_parts(gateway: Gateway, shards: Vec<ShardStore>) -> Self {
        Self { gateway, shards, waiting: Vec::new(), rows_processed: 0 }
    }

    /// Makes all nodes report their processed rows to `budget`, which may cancel the statement.
    pub fn set_budget(&mut self, budget: BudgetRef) {
        self.gateway.settings.budget = budget;
        self.shards.iter_mut().for_each(|store| store.budget = budget);
    }

    /// Forces row-at-a-time execution, for differential tests of the vectorized executor.
    pub fn disable_vectorization(&mut self) {
        self.shards.iter_mut().for_each(|store| store.row_at_a_time = true);
    }

    #[must_use]
    pub fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    /// Runs a script, stopping at the first error.
    pub fn run(&mut self, text: &str) -> SqlResult<Vec<Reply>> {
        let statements = parse(text, self.gateway.settings.dialect)?;
        let mut replies = Vec::with_capacity(statements.len());
        for (statement, _) in &statements {
            replies.push(self.run_statement(statement)?);
        }
        Ok(replies)
    }

    /// Runs a statement in session 0. Fails instead of blocking.
    pub fn run_statement(&mut self, statement: &Statement) -> SqlResult<Reply> {
        match self.start(0, statement) {
            Progress::Done(reply) => reply,
            Progress::Blocked => {
                self.cancel(0);
                Err(SqlError::new(
                    SqlState::LockNotAvailable,
                    "statement would block on another session",
                ))
            }
        }
    }

    /// Starts a statement. The session must not be blocked.
    pub fn start(&mut self, session: u32, statement: &Statement) -> Progress {
        match StatementJob::for_session(&mut self.gateway, session, statement) {
            Ok(job) => self.drive(session, job),
            Err(error) => Progress::Done(Err(error)),
        }
    }

    /// Retries blocked statements in order and returns the session and result of the first to
    /// finish.
    pub fn resume_next_blocked(&mut self) -> Option<(u32, SqlResult<Reply>)> {
        for index in 0..self.waiting.len() {
            let (session, job) = self.waiting.remove(index);
            match self.drive(session, job) {
                Progress::Done(reply) => return Some((session, reply)),
                // `drive` requeued the statement at the back; restore its position.
                Progress::Blocked => {
                    if let Some(entry) = self.waiting.pop() {
                        self.waiting.insert(index, entry);
                    }
                }
            }
        }
        None
    }

    #[must_use]
    pub fn is_blocked(&self, session: u32) -> bool {
        self.waiting.iter().any(|(other, _)| *other == session)
    }

    /// Cancels the session's blocked statement.
    pub fn cancel(&mut self, session: u32) {
        if let Some(index) = self.waiting.iter().position(|(other, _)| *other == session) {
            let (_, mut job) = self.waiting.remove(index);
            job.abort(&mut self.gateway);
        }
    }

    /// Cancels any blocked statement, then rolls the session's transaction back or marks it failed.
    pub fn fail_transaction(&mut self, session: u32, roll_back: bool) {
        self.cancel(session);
        if roll_back {
            self.gateway.transactions.abort_session(session);
        } else {
            self.gateway.transactions.fail_session(session);
        }
    }

    fn drive(&mut self, session: u32, mut job: StatementJob) -> Progress {
        let mut responses = Vec::new();
        loop {
            let requests = match job.step(&mut self.gateway, responses) {
                Ok(JobStep::Send(requests)) => requests,
                Ok(JobStep::Done(reply)) => return Progress::Done(Ok(reply)),
                Ok(JobStep::Wait) => {
                    self.waiting.push((session, job));
                    return Progress::Blocked;
                }
                Err(error) => return Progress::Done(Err(error)),
            };
            responses = requests
                .iter()
                .map(|(shard, request)| match self.shards.get_mut(*shard) {
                    Some(store) => {
                        let (response, rows_processed) = store.handle_metered(request);
                        self.rows_processed += rows_processed;
                        response
                    }
                    None => ShardResponse::Failed(SqlError::new(
                        SqlState::InternalError,
                        format!("shard {shard} does not exist"),
                    )),
                })
                .collect();
        }
    }
}
