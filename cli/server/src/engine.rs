//! The state that all connections share, and the execution of one statement.
//!
//! All connections run on one thread, so a statement that waits for a lock must not block that
//! thread: the lock's holder could never commit. Instead, the cluster sets the statement aside and
//! its connection is suspended. The server's loop retries blocked statements in every iteration,
//! and stores their results for the connections to collect.
//!
//! For example, if session 2 updates a row that session 1 has locked, session 2 is suspended while
//! session 1 goes on to commit. The next retry finishes the update, and session 2 sends the reply.

use crate::connection::Connection;
use crate::interrupt::{self, Interrupt, has_passed};
use shardlab_base::Time;
use shardlab_sql::gateway::Resumed;
use shardlab_sql::parse::ParsedStatement;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::routing::Tally;
use shardlab_sql::{Cluster, Progress, Reply, SqlError, SqlResult, SqlState};
use std::cell::RefMut;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant, SystemTime};

/// The cluster's wall clock counts from 2026-01-01.
const CLOCK_EPOCH: Duration = Duration::from_secs(1_767_225_600);

/// The cluster and the report, which all connections share.
pub(crate) struct Engine {
    pub(crate) cluster: Cluster,
    pub(crate) report: Tally,
    /// The results of statements that finished after waiting, by session, until their connections
    /// collect them.
    resumed: BTreeMap<u32, SqlResult<Reply>>,
    /// The interrupts of the blocked statements, by session. A statement that may not be stopped
    /// while it runs has `None`.
    blocked: BTreeMap<u32, Option<Interrupt>>,
}

impl Engine {
    pub(crate) fn new(mut cluster: Cluster) -> Self {
        interrupt::install(&mut cluster);
        Self {
            cluster,
            report: Tally::default(),
            resumed: BTreeMap::new(),
            blocked: BTreeMap::new(),
        }
    }

    /// Retries the blocked statements and stores the results of those that finish. Unparking the
    /// thread lets the server's loop deliver the results without sleeping first.
    pub(crate) fn resume_blocked(&mut self) {
        while let Some(Resumed { session, result }) = self.resume_next_watched() {
            self.resumed.insert(session, result);
            std::thread::current().unpark();
        }
    }

    /// Retries the blocked statements, each under its own interrupt, until one finishes.
    fn resume_next_watched(&mut self) -> Option<Resumed> {
        self.blocked.retain(|session, _| self.cluster.is_blocked(*session));
        self.cluster.resume_next_blocked_with(|session, retry| match self.blocked.get(&session) {
            Some(Some(interrupt)) => interrupt.watch(retry),
            _ => retry(),
        })
    }
}

/// Suspends the connection until `poll` returns a value. Every iteration of the server's loop calls
/// `poll` again.
pub(crate) async fn wait_for<T>(mut poll: impl FnMut() -> Option<T>) -> T {
    poll_fn(|_| poll().map_or(Poll::Pending, Poll::Ready)).await
}

/// Suspends the connection for one iteration of the server's loop, so that the others can run.
pub(crate) async fn yield_once() {
    // The loop must not sleep before that next iteration.
    std::thread::current().unpark();
    let mut has_yielded = false;
    wait_for(|| std::mem::replace(&mut has_yielded, true).then_some(())).await;
}

/// Whether the statement may be stopped while it runs. That is safe only if a rollback undoes its
/// partial work, which is not so for a change of the schema.
fn is_interruptible(statement: &Statement) -> bool {
    !statement.changes_schema()
        && matches!(
            statement,
            Statement::Query(_)
                | Statement::Insert(_)
                | Statement::Update(_)
                | Statement::Delete(_)
                | Statement::Execute(_)
                | Statement::Explain(..)
        )
}

/// The executor does not know why it was interrupted, so this substitutes the actual reason.
fn with_cancel_reason(error: SqlError, interrupt: &Interrupt) -> SqlError {
    if error.state == SqlState::QueryCanceled {
        interrupt.take_error().unwrap_or(error)
    } else {
        error
    }
}

/// The session's `statement_timeout` and `lock_timeout`, each `None` if it is disabled.
#[derive(Clone, Copy)]
pub(crate) struct Timeouts {
    statement: Option<Duration>,
    lock: Option<Duration>,
}

impl<'e> Connection<'e> {
    pub(crate) fn cluster(&self) -> RefMut<'e, Cluster> {
        RefMut::map(self.engine.borrow_mut(), |engine| &mut engine.cluster)
    }

    fn timeout(&self, variable: &str) -> Option<Duration> {
        self.cluster().variables(self.id).timeout_millis(variable).map(Duration::from_millis)
    }

    pub(crate) fn timeouts(&self) -> Timeouts {
        Timeouts {
            statement: self.timeout("statement_timeout"),
            lock: self.timeout("lock_timeout"),
        }
    }

    /// The time at which the timeout in `variable` would expire if it started now, or `None` if the
    /// session has no such timeout.
    pub(crate) fn deadline(&self, variable: &str) -> Option<Instant> {
        self.timeout(variable).map(|timeout| Instant::now() + timeout)
    }

    /// Runs a statement in this connection's session, and suspends the connection if the statement
    /// has to wait. A cancel request or a timeout can end the wait, or a running query or write.
    pub(crate) async fn run_on_cluster(
        &self,
        statement: impl Into<ParsedStatement>,
    ) -> SqlResult<Reply> {
        self.run_with_timeouts(statement, self.timeouts()).await
    }

    /// Like `run_on_cluster`, but with the given timeouts instead of the session's current ones.
    pub(crate) async fn run_with_timeouts(
        &self,
        statement: impl Into<ParsedStatement>,
        timeouts: Timeouts,
    ) -> SqlResult<Reply> {
        let parsed: ParsedStatement = statement.into();
        let now = (SystemTime::UNIX_EPOCH + CLOCK_EPOCH).elapsed().unwrap_or_default();
        self.cluster().set_wall_clock(Time(now.as_micros() as u64));
        let interrupt = Interrupt {
            client: Arc::clone(&self.transport.client),
            message_number: self.message_number,
            deadline: timeouts.statement.map(|timeout| Instant::now() + timeout),
        };
        let is_interruptible = is_interruptible(&parsed.statement);
        let start = || self.cluster().start(self.id, parsed);
        // A short statement would finish before the executor noticed a cancel request that arrived
        // while the statement was queued, or while a COPY was receiving its data.
        if is_interruptible && let Some(error) = interrupt.take_cancel() {
            return Err(error);
        }
        let progress = if is_interruptible { interrupt.watch(start) } else { start() };
        match progress {
            Progress::Done(result) => result.map_err(|error| with_cancel_reason(error, &interrupt)),
            Progress::Blocked => {
                let watched = is_interruptible.then(|| interrupt.clone());
                self.engine.borrow_mut().blocked.insert(self.id, watched);
                let lock_deadline = timeouts.lock.map(|timeout| Instant::now() + timeout);
                wait_for(|| self.poll_blocked(&interrupt, lock_deadline)).await
            }
        }
    }

    /// Returns the result of this session's blocked statement, or `None` if it must keep waiting.
    /// An interrupt or an expired `lock_timeout` cancels the statement.
    fn poll_blocked(
        &self,
        interrupt: &Interrupt,
        lock_deadline: Option<Instant>,
    ) -> Option<SqlResult<Reply>> {
        if let Some(result) = self.engine.borrow_mut().resumed.remove(&self.id) {
            return Some(result.map_err(|error| with_cancel_reason(error, interrupt)));
        }
        let error = interrupt.take_error().or_else(|| {
            let message = "canceling statement due to lock timeout";
            has_passed(lock_deadline).then(|| SqlError::new(SqlState::LockNotAvailable, message))
        })?;
        self.cluster().cancel(self.id);
        Some(Err(error))
    }
}
