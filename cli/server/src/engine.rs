//! The state that all connections share, and the execution of one statement.

use crate::Report;
use crate::connection::Connection;
use crate::interrupt::{self, Interrupt, has_passed};
use shardlab_base::Time;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::{Cluster, Progress, Reply, SqlError, SqlResult, SqlState};
use std::cell::RefMut;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant, SystemTime};

/// The cluster's wall clock counts from 2026-01-01.
const CLOCK_EPOCH: Duration = Duration::from_secs(1_767_225_600);

pub(crate) struct Engine {
    pub(crate) cluster: Cluster,
    pub(crate) report: Report,
    /// By session, the results of statements that had to wait.
    resumed: BTreeMap<u32, SqlResult<Reply>>,
}

impl Engine {
    pub(crate) fn new(mut cluster: Cluster) -> Self {
        interrupt::install(&mut cluster);
        Self { cluster, report: Report::default(), resumed: BTreeMap::new() }
    }

    pub(crate) fn resume_blocked(&mut self) {
        while let Some((session, result)) = self.cluster.resume_next_blocked() {
            self.resumed.insert(session, result);
            std::thread::current().unpark();
        }
    }
}

/// Suspends the connection until `poll` returns a value. Each turn of the server polls it again.
pub(crate) async fn wait_for<T>(mut poll: impl FnMut() -> Option<T>) -> T {
    poll_fn(|_| poll().map_or(Poll::Pending, Poll::Ready)).await
}

impl<'e> Connection<'e> {
    pub(crate) fn cluster(&self) -> RefMut<'e, Cluster> {
        RefMut::map(self.engine.borrow_mut(), |it| &mut it.cluster)
    }

    /// The time at which the timeout in `variable` would expire if it started now.
    pub(crate) fn deadline(&self, variable: &str) -> Option<Instant> {
        let millis = self.cluster().variables(self.id).timeout_millis(variable)?;
        Some(Instant::now() + Duration::from_millis(millis))
    }

    pub(crate) async fn run_on_cluster(&self, statement: &Statement) -> SqlResult<Reply> {
        let now = (SystemTime::UNIX_EPOCH + CLOCK_EPOCH).elapsed().unwrap_or_default();
        self.cluster().set_wall_clock(Time(now.as_micros() as u64));
        let client = Arc::clone(&self.transport.client);
        let interrupt = Interrupt { client, deadline: self.deadline("statement_timeout") };
        let start = || self.cluster().start(self.id, statement);
        let is_interruptible = !statement.changes_schema()
            && matches!(
                statement,
                Statement::Query(_)
                    | Statement::Insert(_)
                    | Statement::Update(_)
                    | Statement::Delete(_)
                    | Statement::Execute(_)
                    | Statement::Explain(..)
            );
        match if is_interruptible { interrupt.watch(start) } else { start() } {
            Progress::Done(Err(error)) if error.state == SqlState::QueryCanceled => {
                Err(interrupt.error().unwrap_or(error))
            }
            Progress::Done(result) => result,
            Progress::Blocked => {
                let lock_deadline = self.deadline("lock_timeout");
                wait_for(|| self.poll_blocked(&interrupt, lock_deadline)).await
            }
        }
    }

    fn poll_blocked(
        &self,
        interrupt: &Interrupt,
        lock_deadline: Option<Instant>,
    ) -> Option<SqlResult<Reply>> {
        if let Some(result) = self.engine.borrow_mut().resumed.remove(&self.id) {
            return Some(result);
        }
        let error = interrupt.error().or_else(|| {
            let message = "canceling statement due to lock timeout";
            has_passed(lock_deadline).then(|| SqlError::new(SqlState::LockNotAvailable, message))
        })?;
        self.cluster().cancel(self.id);
        Some(Err(error))
    }
}
