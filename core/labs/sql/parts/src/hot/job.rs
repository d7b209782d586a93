//! Runs a few statements in order, optionally as one transaction.
//!
//! The hot key parts often need several statements for one purpose. A `Job` only decides which
//! statement comes next; the router sends it and passes the result back.
//!
//! For example, a write to a copied row runs as BEGIN, an UPDATE of the row, an UPDATE of its copy,
//! and COMMIT. The application sent only the first UPDATE, so the job's result is the reply to that
//! statement, unless some step fails. After an error, the remaining steps are dropped. By default
//! they are also dropped if the first statement finds no row, since there is then no copy to
//! update. In both cases, a job that has its own transaction ends with a ROLLBACK.

use super::router::Owner;
use super::statement::row_count;
use crate::{PartResult, Sql};
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Identifies the step that a job is running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The job's own BEGIN, whose reply is not the job's result.
    Begin,
    /// One of the owner's statements, counted from 0.
    Statement(usize),
    /// The job's own COMMIT or ROLLBACK, if it has one.
    End,
}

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
    phase: Phase,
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
            phase: Phase::Statement(0),
        }
    }

    /// A job that puts its own BEGIN and COMMIT around the statements.
    pub(super) fn transaction(owner: Owner, steps: Vec<Sql>) -> Self {
        let mut job = Self { is_transaction: true, phase: Phase::Begin, ..Self::new(owner, steps) };
        job.steps.push_front("begin".into());
        job.steps.push_back("commit".into());
        job
    }

    /// Replaces the second statement, if any, with `sql`. Has no effect unless the first
    /// has just succeeded, so that the second is about to be sent.
    pub(super) fn replace_second_statement(&mut self, sql: Sql) {
        if self.phase == Phase::Statement(1) {
            self.steps[0] = sql;
        }
    }

    /// Takes the result of the running step, and decides which steps remain.
    pub(super) fn record(&mut self, result: PartResult) {
        self.steps.pop_front();
        let is_first_statement = self.result.is_none() && self.phase != Phase::Begin;
        let has_statements = self.steps.len() > usize::from(self.is_transaction);
        self.phase = match self.phase {
            Phase::Begin if has_statements => Phase::Statement(0),
            Phase::Statement(index) if has_statements => Phase::Statement(index + 1),
            _ => Phase::End,
        };
        let has_failed = matches!(self.result, Some(Err(_)));
        if has_failed {
            // This step was the ROLLBACK, whose result must not hide the error that caused it.
            return;
        }
        match &result {
            // The replies to BEGIN and to the later steps are not the job's result.
            Ok(_) if !is_first_statement => return,
            // The first statement has succeeded, and the job goes on.
            Ok(reply) if row_count(reply) > 0 || !self.stops_without_rows => {}
            // The first statement has found no row, or some step has failed.
            Ok(_) | Err(_) => self.abort(),
        }
        self.result = Some(result);
    }

    /// Drops the remaining steps, and rolls back the job's own transaction if it has one.
    fn abort(&mut self) {
        self.phase = Phase::End;
        self.steps.clear();
        if self.is_transaction {
            self.steps.push_back("rollback".into());
        }
    }
}
