//! Polls the saga table for unfinished sagas, and runs each on a session of its own.
//!
//! The worker keeps nothing durable, because each saga's row holds its progress. After a crash, an
//! error or a takeover by another worker, a later poll finds the row and starts a new `Execution`.
//!
//! For example, if the worker crashes after the first of two steps has committed, the row says
//! (1, running). The next poll finds it, and the saga continues with the second step.
//!
//! A poll reads all unfinished sagas in order to find the first few. If it returned only one for each
//! session, a long backlog would slow the worker down, and grow for ever. Each poll that fills its
//! limit therefore doubles the next one's, and the sagas wait in memory for a free session.
//!
//! The parent module explains sagas, and the crate root defines *worker* and *token*.

use super::SagaSpec;
use super::execution::{Execution, InvalidRow};
use crate::padding::stored_rows;
use crate::shape::identifier;
use crate::{Part, PartContext, PartResult};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::{Reply, SqlState};

/// The token of the poll and its timer. All other tokens are session numbers.
const POLL: u64 = u64::MAX;
const MAX_PREFETCHED_SAGAS: usize = 512;

/// The saga part on one worker node.
#[derive(Clone, Debug)]
pub(super) struct Worker {
    spec: Rc<SagaSpec>,
    /// The sagas in progress, by session number.
    executions: BTreeMap<u64, Execution>,
    /// The number of invalid or duplicate rows that the last poll skipped. Every poll returns them
    /// again, so the next one asks for that many more rows, lest they crowd out the valid sagas.
    skipped_rows: usize,
    /// The number of further rows that each poll asks for. A poll's limit can hide the duplicate of
    /// a row, so this grows whenever only the claim finds one.
    lookahead: usize,
    /// Polled sagas that have no session yet.
    waiting: VecDeque<Execution>,
    /// The number of sagas that the next poll asks for beyond one for each session.
    prefetch: usize,
}

impl Worker {
    pub(super) fn start(spec: Rc<SagaSpec>, cx: &mut PartContext<'_>) -> Self {
        cx.set_timer(POLL, spec.poll);
        Self {
            spec,
            executions: BTreeMap::new(),
            skipped_rows: 0,
            lookahead: 0,
            waiting: VecDeque::new(),
            prefetch: 0,
        }
    }

    fn free_session(&self) -> Option<u32> {
        (0..self.spec.concurrency)
            .find(|session| !self.executions.contains_key(&u64::from(*session)))
    }

    fn is_running(&self, key: &str) -> bool {
        self.executions.values().any(|execution| execution.key == key)
    }

    /// Counts the polled rows that each claim would match. A claim of several rows always fails.
    fn count_rows_by_claim(&self, reply: &Reply) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for row in &stored_rows(reply) {
            if let Ok(execution) =
                Execution::new(&self.spec, /* session */ 0, &reply.columns, row)
            {
                *counts.entry(execution.claim_condition()).or_insert(0) += 1;
            }
        }
        counts
    }

    /// Queues an execution for each polled saga that has none. The rows
    /// may be outdated, in which case their executions fail to claim a step and end. A row with an
    /// invalid step or a duplicate is reported and skipped, so that it holds up no later saga.
    fn admit(&mut self, reply: &Reply, cx: &mut PartContext<'_>) {
        let table = &self.spec.table;
        let mut skipped_keys = Vec::new();
        let mut duplicate_keys = Vec::new();
        let rows_by_claim = self.count_rows_by_claim(reply);
        for row in &stored_rows(reply) {
            match Execution::new(&self.spec, /* session */ 0, &reply.columns, row) {
                Ok(execution) if rows_by_claim[&execution.claim_condition()] > 1 => {
                    duplicate_keys.push(execution.key);
                }
                Ok(execution) if self.is_running(&execution.key) => {}
                Ok(execution) => self.waiting.push_back(execution),
                Err(InvalidRow::InvalidStep { key }) => skipped_keys.push(key),
                Err(InvalidRow::MissingColumn(column)) => {
                    let message = format!("saga {table}: the table has no column `{column}`");
                    return cx.report_error(message);
                }
            }
        }
        self.skipped_rows = skipped_keys.len() + duplicate_keys.len();
        if let Some(key) = duplicate_keys.first() {
            cx.report_error(format!("saga {table}: several rows have {key}"));
        }
        // The rows usually have a common cause, such as a missing default, so one report suffices.
        if let Some(key) = skipped_keys.first() {
            cx.report_error(format!(
                "saga {table}: a row has an invalid step; declare `step int default 0`, \
                 or correct the row with {key}"
            ));
        }
    }

    fn start_waiting(&mut self, cx: &mut PartContext<'_>) {
        while let Some(session) = self.free_session()
            && let Some(mut execution) = self.waiting.pop_front()
        {
            execution.session = session;
            execution.schedule(cx);
            self.executions.insert(session.into(), execution);
        }
    }

    fn poll_limit(&self) -> usize {
        self.spec.concurrency as usize + self.skipped_rows + self.lookahead + self.prefetch
    }

    /// Asks for the unfinished sagas, unless some are still waiting or another worker is on duty.
    fn poll(&mut self, cx: &mut PartContext<'_>) {
        let is_on_duty = cx.is_on_duty();
        self.waiting.retain(|_| is_on_duty);
        if !is_on_duty || !self.waiting.is_empty() {
            return cx.set_timer(POLL, self.spec.poll);
        }
        let filter = self.spec.filter.as_ref().map(|condition| format!(" and ({condition})"));
        let filter = filter.unwrap_or_default();
        let table = identifier(&self.spec.table);
        let limit = self.poll_limit();
        let sql = format!(
            "select * from {table} where state in ('running', 'undoing'){filter} \
             order by id limit {limit}"
        );
        cx.query(sql, POLL);
    }

    fn on_polled(&mut self, result: PartResult, cx: &mut PartContext<'_>) {
        cx.set_timer(POLL, self.spec.poll);
        let is_full = result.as_ref().is_ok_and(|reply| reply.rows.len() >= self.poll_limit());
        self.prefetch = if is_full {
            MAX_PREFETCHED_SAGAS.min(2 * self.prefetch + self.spec.concurrency as usize)
        } else {
            0
        };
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
                self.lookahead += usize::from(execution.found_duplicates);
                self.executions.remove(&token);
            }
        }
        self.start_waiting(cx);
    }
}
