//! Runs a few statements in order, optionally as one transaction.
//!
//! The hot key parts often need several statements for one purpose, such as a write to a row and
//! then to its copy. A `Job` only decides which statement comes next; the router sends it and
//! passes the result back. After an error, the remaining statements are dropped and the transaction
//! is rolled back.

use super::router::Owner;
use super::statement::row_count;
use crate::{PartResult, Sql};
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// A sequence of statements in progress, and the result that its owner will get.
#[derive(Clone, Debug)]
pub(super) struct Job {
    /// The purpose of the job, which decides what the router does with its result.
    pub owner: Owner,
    /// The remaining statements, of which the first is running. The job has ended when none is
    /// left.
    pub steps: VecDeque<Sql>,
    /// The first error, or else the reply to the first statement.
    pub result: Option<PartResult>,
    /// Whether the job is abandoned if its first statement finds no row.
    pub stops_without_rows: bool,
    /// Whether the job has put its own BEGIN and COMMIT around the statements.
    is_transaction: bool,
    /// Whether the running step is that BEGIN, whose reply is not the job's result.
    is_beginning: bool,
}

impl Job {
    /// A job that runs the statements as they are, in the session's open transaction block if it
    /// has one.
    pub(super) fn new(owner: Owner, steps: Vec<Sql>) -> Self {
        Self {
            owner,
            steps: steps.into(),
            result: None,
            stops_without_rows: true,
            is_transaction: false,
            is_beginning: false,
        }
    }

    /// A job that puts its own BEGIN and COMMIT around the statements.
    pub(super) fn transaction(owner: Owner, steps: Vec<Sql>) -> Self {
        let mut job = Self { is_transaction: true, is_beginning: true, ..Self::new(owner, steps) };
        job.steps.push_front("begin".into());
        job.steps.push_back("commit".into());
        job
    }

    /// Replaces the last of two statements. Has no effect unless the first has just succeeded.
    pub(super) fn replace_second_statement(&mut self, sql: Sql) {
        let has_succeeded = self.result.as_ref().is_some_and(Result::is_ok);
        // The second statement is next if nothing but the job's own COMMIT follows it.
        let is_second_next = self.steps.len() == 1 + usize::from(self.is_transaction);
        if has_succeeded && is_second_next {
            self.steps[0] = sql;
        }
    }

    /// Takes the result of the running step, and decides which steps remain.
    pub(super) fn record(&mut self, result: PartResult) {
        self.steps.pop_front();
        let was_begin = core::mem::take(&mut self.is_beginning);
        match (&self.result, &result) {
            // An earlier error stands, and a later success does not replace the first reply.
            (Some(Err(_)), _) | (Some(_), Ok(_)) => return,
            (None, Ok(_)) if was_begin => return,
            // The first statement has succeeded, and the job goes on.
            (None, Ok(reply)) if row_count(reply) > 0 || !self.stops_without_rows => {}
            // A step has failed, or the first statement found no row.
            _ => {
                self.steps.clear();
                if self.is_transaction {
                    self.steps.push_back("rollback".into());
                }
            }
        }
        self.result = Some(result);
    }
}
