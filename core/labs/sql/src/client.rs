//! The client side of SQL sessions, which survives gateway crashes.
//!
//! A real driver learns from its broken connection that its transaction is lost. Scripted clients
//! have no connection and do not wait for responses, so each request says whether it continues a
//! transaction block. The gateway rejects a statement whose block it does not know instead of
//! running it in autocommit mode.

use super::command::SqlCommand;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_sql::Dialect;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{Statement, TransactionControl};

/// The error for a statement whose transaction block is unknown to the gateway.
pub const TRANSACTION_LOST: &str =
    "current transaction was lost, commands ignored until end of transaction block";

/// A session's transaction status, as implied by the statements that its client has sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClientStatus {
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
pub(super) fn ends_txn_block(statement: &Statement) -> bool {
    matches!(
        statement,
        Statement::Transaction(
            TransactionControl::Commit
                | TransactionControl::Rollback
                | TransactionControl::Prepare(_)
        )
    )
}

/// The clients of one gateway, by name.
#[derive(Clone, Debug, Default)]
pub(super) struct Clients(BTreeMap<Rc<str>, ClientStatus>);

impl Clients {
    /// Records a request, whether or not it arrives, and returns the client's status before it.
    pub(super) fn record_request(&mut self, command: &SqlCommand) -> ClientStatus {
        let status = self.0.entry(command.client.clone()).or_default();
        let before = *status;
        for (statement, _) in parse(&command.text, Dialect::Postgres).unwrap_or_default() {
            status.record_sent(&statement);
        }
        before
    }
}
