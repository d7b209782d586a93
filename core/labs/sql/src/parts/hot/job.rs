//! Runs a few statements in order, optionally as one transaction.

use super::router::Owner;
use super::statement::row_count;
use crate::parts::{PartResult, Sql};
use alloc::collections::VecDeque;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct Job {
    pub owner: Owner,
    /// The first step is running.
    pub steps: VecDeque<Sql>,
    /// The first error, or else the reply to the first statement.
    pub result: Option<PartResult>,
    /// Whether the job is abandoned if its first statement finds no row.
    pub stops_without_rows: bool,
    is_transaction: bool,
    is_beginning: bool,
}

impl Job {
    pub(super) fn new(owner: Owner, steps: Vec<Sql>, is_transaction: bool) -> Self {
        let mut steps = VecDeque::from(steps);
        if is_transaction {
            steps.push_front("begin".into());
            steps.push_back("commit".into());
        }
        Self {
            owner,
            steps,
            result: None,
            stops_without_rows: true,
            is_transaction,
            is_beginning: is_transaction,
        }
    }

    /// Replaces the last of two statements. Has no effect unless the first has just succeeded.
    pub(super) fn replace_second_statement(&mut self, sql: Sql) {
        let has_succeeded = self.result.as_ref().is_some_and(Result::is_ok);
        if has_succeeded && self.steps.len() == 1 + usize::from(self.is_transaction) {
            self.steps[0] = sql;
        }
    }

    /// Takes the result of the running step, and decides which steps remain.
    pub(super) fn record(&mut self, result: PartResult) {
        self.steps.pop_front();
        let was_begin = core::mem::take(&mut self.is_beginning);
        match (&self.result, &result) {
            (Some(Err(_)), _) | (Some(_), Ok(_)) => return,
            (None, Ok(_)) if was_begin => return,
            (None, Ok(reply)) if row_count(reply) > 0 || !self.stops_without_rows => {}
            _ => self.steps = self.is_transaction.then(|| "rollback".into()).into_iter().collect(),
        }
        self.result = Some(result);
    }
}
