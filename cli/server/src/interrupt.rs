//! Cancel requests and timeouts.

use crate::transport::Client;
use shardlab_base::ExecutionBudget;
use shardlab_sql::{Cluster, SqlError, SqlState};
use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

/// Exceeds any time limit of an `ExecutionBudget`.
const CLOCK_JUMP_MS: u32 = 3_600_000;

thread_local! {
    static BUDGET: &'static ExecutionBudget = Box::leak(Box::new(ExecutionBudget::new(clock)));
    static CLOCK_MS: Cell<u32> = const { Cell::new(0) };
    static RUNNING: RefCell<Option<Interrupt>> = const { RefCell::new(None) };
}

/// The budget's clock stands still until the running query is interrupted.
fn clock(_rows: u32) -> u32 {
    if RUNNING.with_borrow(|it| it.as_ref().and_then(Interrupt::error).is_some()) {
        CLOCK_MS.set(CLOCK_MS.get().wrapping_add(CLOCK_JUMP_MS));
    }
    CLOCK_MS.get()
}

pub(crate) fn install(cluster: &mut Cluster) {
    cluster.set_budget(Some(BUDGET.with(|it| *it)));
}

pub(crate) fn has_passed(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|it| it <= Instant::now())
}

/// The conditions that end a statement early.
#[derive(Clone)]
pub(crate) struct Interrupt {
    pub(crate) client: Arc<Client>,
    pub(crate) deadline: Option<Instant>,
}

impl Interrupt {
    pub(crate) fn error(&self) -> Option<SqlError> {
        let reason = if self.client.is_canceled.load(Ordering::Relaxed) {
            "user request"
        } else if self.client.is_closed.load(Ordering::Relaxed) {
            "a closed connection"
        } else {
            has_passed(self.deadline).then_some("statement timeout")?
        };
        Some(SqlError::new(SqlState::QueryCanceled, format!("canceling statement due to {reason}")))
    }

    /// Makes the executor check the conditions periodically during `run`.
    pub(crate) fn watch<T>(&self, run: impl FnOnce() -> T) -> T {
        RUNNING.set(Some(self.clone()));
        BUDGET.with(|it| it.begin());
        let result = run();
        BUDGET.with(|it| it.end());
        RUNNING.set(None);
        result
    }
}
