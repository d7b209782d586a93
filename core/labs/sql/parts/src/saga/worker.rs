//! Polls the saga table for unfinished sagas, and runs each on a session of its own.
//!
//! The worker keeps nothing durable, because each saga's row holds its progress. After a crash, an
//! error or a takeover by another worker, a later poll finds the row and starts a new `Execution`.
//!
//! The parent module explains sagas, and the crate root defines *worker* and *token*.

use super::SagaSpec;
use super::execution::Execution;
use crate::padding::stored_rows;
use crate::shape::identifier;
use crate::{Part, PartContext, PartResult};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use shardlab_sql::{Reply, SqlState};

/// The token of the poll and its timer. All other tokens are session numbers.
const POLL: u64 = u64::MAX;

/// The saga part on one worker node.
#[derive(Clone, Debug)]
pub(super) struct Worker {
    spec: Rc<SagaSpec>,
    /// The sagas in progress, by session number.
    executions: BTreeMap<u64, Execution>,
}

impl Worker {
    pub(super) fn start(spec: Rc<SagaSpec>, cx: &mut PartContext<'_>) -> Self {
        cx.set_timer(POLL, spec.poll);
        Self { spec, executions: BTreeMap::new() }
    }

    fn free_session(&self) -> Option<u32> {
        (0..self.spec.concurrency)
            .find(|session| !self.executions.contains_key(&u64::from(*session)))
    }

    fn is_running(&self, key: &str) -> bool {
        self.executions.values().any(|execution| execution.key == key)
    }

    /// Starts an execution for each polled saga that has none, while sessions are free. The rows
    /// may be outdated, in which case their executions fail to claim a step and end.
    fn admit(&mut self, reply: &Reply, cx: &mut PartContext<'_>) {
        for row in &stored_rows(reply) {
            let Some(session) = self.free_session() else { return };
            match Execution::new(&self.spec, session, &reply.columns, row) {
                Ok(execution) if self.is_running(&execution.key) => {}
                Ok(mut execution) => {
                    execution.schedule(cx);
                    self.executions.insert(session.into(), execution);
                }
                // The cause is usually the table's definition, so one report suffices. The sagas
                // with higher IDs wait until this row has been corrected.
                Err(message) => {
                    return cx.report_error(format!("saga {}: {message}", self.spec.table));
                }
            }
        }
    }

    /// Asks for the unfinished sagas, or waits for the next poll if another worker is on duty.
    fn poll(&self, cx: &mut PartContext<'_>) {
        if !cx.is_on_duty() {
            return cx.set_timer(POLL, self.spec.poll);
        }
        let filter = self.spec.filter.as_ref().map(|condition| format!(" and ({condition})"));
        let filter = filter.unwrap_or_default();
        let (table, limit) = (identifier(&self.spec.table), self.spec.concurrency);
        let sql = format!(
            "select * from {table} where state in ('running', 'undoing'){filter} \
             order by id limit {limit}"
        );
        cx.query(sql, POLL);
    }

    fn on_polled(&mut self, result: PartResult, cx: &mut PartContext<'_>) {
        cx.set_timer(POLL, self.spec.poll);
        match result {
            Ok(reply) => self.admit(&reply, cx),
            // The scenario may create the table later.
            Err(error) if error.state == SqlState::UndefinedTable => {}
            Err(error) => cx.report_if_permanent(&format!("saga {}", self.spec.table), &error),
        }
    }
}

impl Part for Worker {
    fn on_timer(&mut self, token: u64, cx: &mut PartContext<'_>) {
        if token == POLL {
            self.poll(cx);
        } else if let Some(execution) = self.executions.get_mut(&token) {
            execution.begin(cx);
        }
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        if token == POLL {
            self.on_polled(result, cx);
        } else if let Some(execution) = self.executions.get_mut(&token) {
            execution.on_result(result, cx);
            if execution.has_ended() {
                self.executions.remove(&token);
            }
        }
    }
}
