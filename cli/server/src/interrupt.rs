//! Ends a running statement after a cancel request, a disconnect or `statement_timeout`.
//!
//! A running statement does not yield to the server's loop, so the executor itself must notice the
//! interruption. It already reports its progress to an `ExecutionBudget`, which stops it once too
//! much time has passed. This module gives that budget a fake clock, which stands still until the
//! statement should end and then jumps past every limit.
//!
//! For example, when a user presses Ctrl-C in psql, a socket thread records the cancel request in
//! the `Client`. Each later reading of the clock advances it by an hour, and the query fails.

use crate::transport::Client;
use shardlab_base::ExecutionBudget;
use shardlab_sql::{Cluster, SqlError, SqlState};
use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

/// The step of the fake clock, which exceeds every time limit of an `ExecutionBudget`.
const CLOCK_JUMP_MS: u32 = 3_600_000;

// The budget's clock is a plain function pointer, so its state has to be global. `CLOCK_MS` is the
// fake time, and `RUNNING` has the conditions of the statement that is being watched.
thread_local! {
    static BUDGET: &'static ExecutionBudget = Box::leak(Box::new(ExecutionBudget::new(clock)));
    static CLOCK_MS: Cell<u32> = const { Cell::new(0) };
    static RUNNING: RefCell<Option<Interrupt>> = const { RefCell::new(None) };
}

/// The budget's clock stands still until the running query is interrupted.
fn clock(_rows: u32) -> u32 {
    if RUNNING.with_borrow(|running| running.as_ref().is_some_and(Interrupt::is_pending)) {
        CLOCK_MS.set(CLOCK_MS.get().wrapping_add(CLOCK_JUMP_MS));
    }
    CLOCK_MS.get()
}

/// Makes the cluster's executor report to this thread's budget.
pub(crate) fn install(cluster: &mut Cluster) {
    cluster.set_budget(Some(BUDGET.with(|budget| *budget)));
}

pub(crate) fn has_passed(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| deadline <= Instant::now())
}

/// The conditions that end a statement early.
#[derive(Clone)]
pub(crate) struct Interrupt {
    pub(crate) client: Arc<Client>,
    /// The number of the Query or Execute message that the statement belongs to.
    pub(crate) message_number: u64,
    /// The time at which `statement_timeout` expires, if it is set.
    pub(crate) deadline: Option<Instant>,
}

impl Interrupt {
    /// Whether the statement must end now.
    fn is_pending(&self) -> bool {
        self.client.is_canceled(self.message_number)
            || self.client.is_closed.load(Ordering::Relaxed)
            || has_passed(self.deadline)
    }

    /// Uses up a cancel request for the statement, if there is one, and returns its error.
    pub(crate) fn take_cancel(&self) -> Option<SqlError> {
        self.client.take_cancel(self.message_number).then(|| canceled_by("user request"))
    }

    /// The error with which the statement must end now, or `None` if it may continue. The caller
    /// must report the error, because this uses up a cancel request.
    pub(crate) fn take_error(&self) -> Option<SqlError> {
        self.take_cancel().or_else(|| {
            if self.client.is_closed.load(Ordering::Relaxed) {
                return Some(canceled_by("a closed connection"));
            }
            has_passed(self.deadline).then(|| canceled_by("statement timeout"))
        })
    }

    /// Makes the executor check the conditions periodically during `run`.
    pub(crate) fn watch<T>(&self, run: impl FnOnce() -> T) -> T {
        RUNNING.set(Some(self.clone()));
        BUDGET.with(|budget| budget.begin());
        let result = run();
        BUDGET.with(|budget| budget.end());
        RUNNING.set(None);
        result
    }
}

fn canceled_by(reason: &str) -> SqlError {
    SqlError::new(SqlState::QueryCanceled, format!("canceling statement due to {reason}"))
}
