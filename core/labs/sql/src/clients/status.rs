//! A script's view of its transaction.
//!
//! A script does not react to errors. If its transaction is lost, the remaining statements of the
//! block must fail instead of running in autocommit mode.

use shardlab_sql::Dialect;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{Statement, TransactionControl};
use shardlab_sql::{SqlError, SqlState};

/// The error for a statement whose transaction block is unknown to the gateway.
pub const TRANSACTION_LOST: &str =
    "current transaction was lost, commands ignored until end of transaction block";

/// A session's transaction status, as implied by the statements that its client has sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ClientStatus {
    /// The client has sent BEGIN, but no COMMIT, ROLLBACK or PREPARE TRANSACTION since.
    pub(super) in_txn_block: bool,
    /// The client has set a savepoint in this or an earlier block. The flag is never cleared: an
    /// error skips the rest of its request, so a COMMIT that was sent may not have run, leaving the
    /// savepoint's block open. A later ROLLBACK TO is therefore assumed to resume that block.
    has_savepoint: bool,
}

impl ClientStatus {
    /// Accounts for one more statement sent.
    pub(super) fn record_sent(&mut self, statement: &Statement) {
        match statement {
            Statement::Transaction(TransactionControl::Begin(_)) => self.in_txn_block = true,
            Statement::Transaction(TransactionControl::Savepoint(_)) => {
                self.has_savepoint |= self.in_txn_block;
            }
            Statement::Transaction(TransactionControl::RollbackTo(_)) => {
                self.in_txn_block |= self.has_savepoint;
            }
            _ if ends_txn_block(statement) => self.in_txn_block = false,
            _ => {}
        }
    }
}

/// Whether a statement ends its transaction block, even if it fails.
fn ends_txn_block(statement: &Statement) -> bool {
    matches!(
        statement,
        Statement::Transaction(
            TransactionControl::Commit
                | TransactionControl::Rollback
                | TransactionControl::Prepare(_)
        )
    )
}

/// Whether the statement may have committed something if its connection broke.
pub(super) fn may_commit(text: &str, in_block: bool) -> bool {
    use TransactionControl::{Commit, FinishPrepared, Prepare};
    parse(text, Dialect::Postgres).unwrap_or_default().iter().any(
        |(statement, _)| match statement {
            Statement::Transaction(control) => {
                matches!(control, Commit | Prepare(_) | FinishPrepared { .. })
            }
            Statement::Query(query) => query.has_writing_cte() && !in_block,
            Statement::Explain(..) | Statement::Session(_) => false,
            _ => !in_block,
        },
    )
}

pub(super) fn transaction_lost() -> SqlError {
    SqlError::new(SqlState::ConnectionFailure, TRANSACTION_LOST)
        .hint("the connection to the gateway broke or BEGIN never ran; roll back and retry")
}
