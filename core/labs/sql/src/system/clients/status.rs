//! A script's view of its transaction.
//!
//! A script does not react to errors. If its transaction is lost, the remaining statements of the
//! block must fail instead of running in autocommit mode.
//!
//! For example, if the gateway crashes after `begin; update a`, then running `update b; commit` on
//! a new connection would commit half of the transaction. [`ClientStatus`] therefore follows the
//! statements that the script has passed, and the caller compares it with the connection's state.

use shardlab_sql::Dialect;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{Statement, TransactionControl};
use shardlab_sql::{SqlError, SqlState};

/// The error for a statement whose transaction block is unknown to the gateway.
pub const TRANSACTION_LOST: &str =
    "current transaction was lost, commands ignored until end of transaction block";

/// The effect of a statement on its transaction block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BlockEffect {
    Begin,
    Savepoint,
    RollbackToSavepoint,
    Rollback,
    /// COMMIT or PREPARE TRANSACTION, which end the block even if they fail.
    Commit,
    None,
}

impl BlockEffect {
    pub(super) fn of(statement: &Statement) -> Self {
        let Statement::Transaction(control) = statement else { return Self::None };
        match control {
            TransactionControl::Begin(_) => Self::Begin,
            TransactionControl::Savepoint(_) => Self::Savepoint,
            TransactionControl::RollbackTo(_) => Self::RollbackToSavepoint,
            TransactionControl::Rollback => Self::Rollback,
            TransactionControl::Commit | TransactionControl::Prepare(_) => Self::Commit,
            _ => Self::None,
        }
    }
}

/// Whether a script means its next statement to be part of a transaction block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ClientStatus {
    /// The script has passed BEGIN, but no COMMIT, ROLLBACK or PREPARE TRANSACTION since.
    pub(super) in_txn_block: bool,
    /// The script has passed a SAVEPOINT inside a block, and has not tried to end a block since.
    ///
    /// This outlives `in_txn_block` if an error skips the COMMIT. For example, if the UPDATE in
    /// `run "begin; savepoint s; update t; commit"` fails, the gateway still has the block. A later
    /// `run "rollback to s"` resumes that block, so the script is inside it again.
    has_savepoint: bool,
}

impl ClientStatus {
    /// Accounts for a statement that the script is about to run.
    pub(super) fn record_attempted(&mut self, effect: BlockEffect) {
        self.pass(effect);
        if matches!(effect, BlockEffect::Commit | BlockEffect::Rollback) {
            self.has_savepoint = false;
        }
    }

    /// Accounts for a statement that is not run, because it follows an error in the same `run`.
    pub(super) fn record_skipped(&mut self, effect: BlockEffect) {
        self.pass(effect);
    }

    /// Moves past a statement. Whether the script is inside a block depends only on its text, and
    /// not on whether the statement runs or succeeds.
    fn pass(&mut self, effect: BlockEffect) {
        match effect {
            BlockEffect::Begin => self.in_txn_block = true,
            BlockEffect::Savepoint => self.has_savepoint |= self.in_txn_block,
            BlockEffect::RollbackToSavepoint => self.in_txn_block |= self.has_savepoint,
            BlockEffect::Commit | BlockEffect::Rollback => self.in_txn_block = false,
            BlockEffect::None => {}
        }
    }
}

/// Whether the statement may have committed something if its connection broke.
pub(super) fn may_commit(text: &str, in_block: bool) -> bool {
    use TransactionControl::{Commit, FinishPrepared, Prepare};
    let statements = parse(text, Dialect::Postgres).unwrap_or_default();
    statements.iter().any(|parsed| match &parsed.statement {
        Statement::Transaction(control) => {
            matches!(control, Commit | Prepare(_) | FinishPrepared { .. })
        }
        Statement::Query(query) => query.has_writing_cte() && !in_block,
        Statement::Explain(..) | Statement::Session(_) => false,
        _ => !in_block,
    })
}

pub(super) fn transaction_lost() -> SqlError {
    SqlError::new(SqlState::ConnectionFailure, TRANSACTION_LOST)
        .hint("the connection to the gateway broke or BEGIN never ran; roll back and retry")
}
