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

    /// Starts an execution for each polled saga that has none, while sessions are free. The rows
    /// may be outdated, in which case their executions fail to claim a step and end.
    fn admit(&mut self, reply: &Reply, cx: &mut PartContext<'_>) {
        for row in &stored_rows(reply) {
            let Some(session) = self.free_session() else { return };
            match Execution::new(&self.spec, session, &reply.columns, row) {
                Ok(new) if self.executions.values().any(|running| running.key == new.key) => {}
                Ok(mut new) => {
                    new.schedule(cx);
                    self.executions.insert(session.into(), new);
                }
                Err(message) => {
                    return cx.report_error(format!("saga {}: {message}", self.spec.table));
                }
            }
        }
    }
}

impl Part for Worker {
    fn on_timer(&mut self, token: u64, cx: &mut PartContext<'_>) {
        if let Some(execution) = self.executions.get_mut(&token) {
            return execution.begin(cx);
        }
        if !cx.is_on_duty() {
            return cx.set_timer(POLL, self.spec.poll);
        }
        let filter = &self.spec.filter;
        let (table, limit) = (identifier(&self.spec.table), self.spec.concurrency);
        let sql = format!(
            "select * from {table} where state in ('running', 'undoing'){filter} \
             order by id limit {limit}"
        );
        cx.query(sql, POLL);
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        if let Some(execution) = self.executions.get_mut(&token) {
            execution.on_result(result, cx);
            if execution.has_ended() {
                self.executions.remove(&token);
            }
            return;
        }
        cx.set_timer(POLL, self.spec.poll);
        match result {
            Ok(reply) => self.admit(&reply, cx),
            // The scenario may create the table later.
            Err(error) if error.state == SqlState::UndefinedTable => {}
            Err(error) => cx.report_if_permanent(&format!("saga {}", self.spec.table), &error),
        }
    }
}
