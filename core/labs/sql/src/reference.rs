//! Replays transactional statements on the single-node reference database, one session per client.

use super::invariants::ResultChecker;
use super::message::{StatementOutcome, StatementResult};
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{Statement, TransactionControl, TransactionModes};
use shardlab_sql::{Dialect, Progress, SqlState};

/// Whether a statement commits or prepares a transaction, or ends a prepared one.
fn is_commit_point(statement: &Statement) -> bool {
    matches!(
        statement,
        Statement::Transaction(
            TransactionControl::Commit
                | TransactionControl::Prepare(_)
                | TransactionControl::FinishPrepared { .. }
        )
    )
}

fn parse_statement(text: &str) -> Option<Statement> {
    parse(text, Dialect::Postgres).ok()?.pop().map(|(statement, _)| statement)
}

impl ResultChecker {
    /// The client's session ID. Session 0 is reserved for non-transactional statements.
    fn session_id(&mut self, client: &Rc<str>) -> u32 {
        let index = self.clients.iter().position(|name| name == client).unwrap_or_else(|| {
            self.clients.push(client.clone());
            self.clients.len() - 1
        });
        index as u32 + 1
    }

    /// Executes a statement, then resumes any sessions that it unblocked.
    fn execute(&mut self, session: u32, statement: &Statement) {
        if let Progress::Done(expected) = self.reference.start(session, statement) {
            self.expected_results.insert(session, expected);
        }
        self.resume_waiters();
    }

    fn resume_waiters(&mut self) {
        while let Some((session, expected)) = self.reference.resume_next_blocked() {
            self.expected_results.insert(session, expected);
        }
    }

    /// Replays a statement as the gateway starts it. Commit points wait for `on_statement_end`.
    /// `is_implicit` means that the statement runs in a transaction of its own.
    pub(super) fn on_statement_start(&mut self, client: &Rc<str>, text: &str, is_implicit: bool) {
        let session = self.session_id(client);
        let Some(statement) = parse_statement(text).filter(|it| !is_commit_point(it)) else {
            return;
        };
        self.expected_results.remove(&session);
        if is_implicit {
            self.execute(
                session,
                &Statement::Transaction(TransactionControl::Begin(TransactionModes::default())),
            );
            self.expected_results.remove(&session);
        }
        self.execute(session, &statement);
    }

    /// Checks a completed statement and describes the mismatch, if any.
    pub(super) fn on_statement_end(&mut self, outcome: &StatementOutcome) -> Option<String> {
        let StatementOutcome { client, text, result, implicit_txn, .. } = outcome;
        // `implicit_txn` is `Some(true)` if the statement ran in a transaction of its own,
        // `Some(false)` in a BEGIN block, and `None` if it bypassed the transaction layer.
        let session = self.session_id(client);
        let commit = Statement::Transaction(TransactionControl::Commit);
        let commit_statement = parse_statement(text).filter(is_commit_point);
        let is_unreproducible_failure = match result {
            // Some nodes have not responded, so there is no complete result to compare.
            StatementResult::Pending(_) | StatementResult::Partial { .. } => return None,
            StatementResult::TimedOut(_) => true,
            StatementResult::Error(error) => {
                // The reference cannot reproduce writes lost in a shard restart, a rejected
                // scatter-gather query or a per-node resource limit.
                matches!(
                    error.state,
                    SqlState::TransactionRollback | SqlState::ProhibitedSqlStatementAttempted
                ) || error.is_interrupted()
            }
            StatementResult::Done(_) => false,
        };
        if is_unreproducible_failure {
            self.abort(client, commit_statement.is_some() || *implicit_txn == Some(true));
            return None;
        }
        if let Some(commit_statement) = &commit_statement {
            self.execute(session, commit_statement);
        }
        let mismatch = match self.expected_results.remove(&session) {
            Some(expected) => self.compare(text, result, expected),
            None => {
                Some(String::from("completed, but the reference is blocked on another transaction"))
            }
        };
        if *implicit_txn == Some(true) {
            self.execute(session, &commit);
            self.expected_results.remove(&session);
        }
        mismatch
    }

    /// Fails a client's transaction. Unless `ends_block`, its BEGIN block stays open as failed.
    pub(super) fn abort(&mut self, client: &Rc<str>, ends_block: bool) {
        let session = self.session_id(client);
        self.expected_results.remove(&session);
        self.reference.fail_transaction(session, ends_block);
        self.resume_waiters();
    }

    /// Aborts all open transactions except those of the `committed` clients, which will commit.
    pub(super) fn on_gateway_restart(&mut self, committed: &[Rc<str>]) {
        for index in 0..self.clients.len() {
            if !committed.contains(&self.clients[index]) {
                let (session, ends_block) = (index as u32 + 1, true);
                self.reference.fail_transaction(session, ends_block);
            }
        }
        self.resume_waiters();
    }
}
