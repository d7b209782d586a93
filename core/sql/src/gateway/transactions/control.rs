//! Transaction control statements: BEGIN, COMMIT, ROLLBACK, SET TRANSACTION, savepoints and
//! prepared transactions. This module decides which statements the state of a transaction allows,
//! and leaves the commit protocol to `commit`.
//!
//! BEGIN opens a *transaction block*. Outside a block, each statement is a transaction of its own.
//! As in PostgreSQL, an error inside a block leaves it *failed*: the block then rejects every
//! statement until the client ends it or rolls back to a savepoint. For example, after
//! `BEGIN; SELECT 1 / 0`, an INSERT is rejected, and COMMIT replies with ROLLBACK.

use super::commit::CommitPhase;
use super::transaction::{TXN_ABORTED_MESSAGE, Transaction, TxnStatus};
use crate::gateway::SessionContext;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use crate::metadata::MetadataRequest;
use alloc::format;
use shardlab_sql_syntax::statement::{Statement, TransactionControl, TransactionModes};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

impl SessionContext<'_> {
    /// Runs one transaction control statement. The order of the cases matters: those that are
    /// allowed in a failed transaction come before the one that rejects all others.
    pub(crate) fn run_transaction_control(
        &mut self,
        control: &TransactionControl,
    ) -> SqlResult<JobState> {
        use TransactionControl as Control;
        let txn = &mut self.session.txn;
        let (in_block, failed) = (txn.in_block, txn.status == TxnStatus::Failed);
        let tag = match control {
            Control::Commit if !failed => return Ok(self.start_commit()),
            Control::Prepare(name) if in_block && !failed => return self.start_prepare(name),
            // As in PostgreSQL, committing a failed transaction rolls it back.
            Control::Commit | Control::Rollback | Control::Prepare(_) => {
                self.session.trace.txn = txn.id;
                self.abort_txn();
                self.session.cursors.end_transaction(/* is_rolled_back */ true);
                "ROLLBACK"
            }
            Control::Savepoint(_) if !in_block => return Err(no_transaction_error("SAVEPOINT")),
            Control::Release(_) if !in_block => {
                return Err(no_transaction_error("RELEASE SAVEPOINT"));
            }
            Control::RollbackTo(_) if !in_block => {
                return Err(no_transaction_error("ROLLBACK TO SAVEPOINT"));
            }
            Control::RollbackTo(name) => {
                self.roll_back_to_savepoint(&name.text)?;
                "ROLLBACK"
            }
            _ if failed => {
                return Err(SqlError::new(SqlState::InFailedSqlTransaction, TXN_ABORTED_MESSAGE));
            }
            // PostgreSQL only warns in these two cases. A second BEGIN still sets its modes, which
            // matters when a client library has sent the first one unasked.
            Control::Begin(modes) if in_block => {
                set_modes(txn, *modes)?;
                "BEGIN"
            }
            Control::Set(_) if !in_block => "SET",
            Control::Begin(modes) => {
                txn.in_block = true;
                txn.modes = *modes;
                "BEGIN"
            }
            Control::Set(modes) => {
                set_modes(txn, *modes)?;
                "SET"
            }
            Control::Savepoint(name) => {
                txn.add_savepoint(name.text.clone());
                "SAVEPOINT"
            }
            Control::Release(name) => {
                txn.release_savepoint(&name.text)?;
                self.session.cursors.release_savepoint(txn.savepoints.len());
                "RELEASE"
            }
            Control::FinishPrepared { .. } if in_block => {
                return Err(in_transaction_error("COMMIT PREPARED and ROLLBACK PREPARED"));
            }
            &Control::FinishPrepared { ref gid, commit } => {
                txn.status = TxnStatus::Decided;
                return Ok(decide_prepared(gid, commit));
            }
        };
        Ok(command_complete(tag))
    }

    /// Runs COMMIT in a transaction that has not failed.
    fn start_commit(&mut self) -> JobState {
        let txn = &mut self.session.txn;
        txn.in_block = false;
        self.session.trace.txn = txn.id;
        if txn.deferred_checks.is_empty() {
            JobState::commit(command_complete("COMMIT"))
        } else {
            // Ending the block is enough. The job then runs the deferred foreign key checks and
            // commits, as it does after any statement outside a block.
            command_complete("COMMIT")
        }
    }

    /// Runs PREPARE TRANSACTION in a block that has not failed. As in PostgreSQL, the statement
    /// ends the block even if it is refused.
    fn start_prepare(&mut self, name: &str) -> SqlResult<JobState> {
        let txn = &mut self.session.txn;
        txn.in_block = false;
        if !txn.deferred_checks.is_empty() {
            self.session.trace.txn = txn.id;
            return Err(unsupported("PREPARE TRANSACTION with deferred constraints"));
        }
        if self.session.cursors.has_new_holdable() {
            self.session.trace.txn = txn.id;
            return Err(unsupported("PREPARE TRANSACTION with a cursor WITH HOLD"));
        }
        let done = command_complete("PREPARE TRANSACTION");
        let register = JobState::Commit(CommitPhase::Register(name.into()), done.into());
        // A block that has run no query gets its transaction ID only with this snapshot.
        Ok(self.take_snapshot(register))
    }

    /// Rejects any statement in a failed transaction, and writes and row locks in a read-only one.
    /// Also rejects the statements that cannot run in a block, such as DDL.
    pub(crate) fn check_allowed(&self, statement: &Statement) -> SqlResult<()> {
        let txn = &self.session.txn;
        if txn.status == TxnStatus::Failed {
            return Err(SqlError::new(SqlState::InFailedSqlTransaction, TXN_ABORTED_MESSAGE));
        }
        // The statements that return from this match are allowed or refused outright. The others
        // write or lock, and yield their name for the error of a read-only transaction.
        let command = match statement {
            _ if !txn.in_block => return Ok(()),
            _ if statement.changes_schema() => {
                return Err(SqlError::new(
                    SqlState::FeatureNotSupported,
                    "DDL cannot run inside a transaction block",
                ));
            }
            Statement::Maintenance(maintenance) if maintenance.command_tag == "VACUUM" => {
                return Err(in_transaction_error("VACUUM"));
            }
            Statement::Truncate(_) => "TRUNCATE",
            Statement::RefreshIndex(_) => return Err(in_transaction_error("REFRESH INDEX")),
            Statement::FetchChanges { .. } => return Err(in_transaction_error("FETCH CHANGES")),
            Statement::OnShard(_, inner) if matches!(**inner, Statement::Query(_)) => {
                return self.check_allowed(inner);
            }
            Statement::OnShard(..) => return Err(in_transaction_error("a write with ON SHARD")),
            Statement::Insert(_) => "INSERT",
            Statement::Update(_) => "UPDATE",
            Statement::Delete(_) => "DELETE",
            Statement::Query(query) if query.has_writing_cte() => "SELECT",
            Statement::Query(query) if query.takes_locks => "SELECT FOR UPDATE",
            _ => return Ok(()),
        };
        if txn.modes.read_only == Some(true) {
            let message = format!("cannot execute {command} in a read-only transaction");
            return Err(SqlError::new(SqlState::ReadOnlySqlTransaction, message));
        }
        Ok(())
    }
}

/// Runs COMMIT PREPARED or ROLLBACK PREPARED. The metadata service records the decision first, so
/// that another gateway can carry it out if this one crashes.
fn decide_prepared(name: &str, commit: bool) -> JobState {
    let done = command_complete(if commit { "COMMIT PREPARED" } else { "ROLLBACK PREPARED" });
    JobState::ask(
        MetadataRequest::DecidePrepared { name: name.into(), commit },
        JobState::Commit(CommitPhase::Attach, done.into()),
    )
}

/// Applies SET TRANSACTION. Once the transaction has run a query, it can no longer change its
/// isolation level, set DEFERRABLE, or leave read-only mode. The same holds after a savepoint,
/// because ROLLBACK TO could not undo the effect on a snapshot that has been taken meanwhile.
fn set_modes(txn: &mut Transaction, modes: TransactionModes) -> SqlResult<()> {
    let enables_writes = modes.read_only == Some(false) && txn.modes.read_only == Some(true);
    let current_level = txn.modes.level.unwrap_or_default();
    let restricted_mode = if modes.level.is_some_and(|level| level != current_level) {
        Some("ISOLATION LEVEL")
    } else if modes.deferrable.is_some() {
        Some("DEFERRABLE")
    } else if enables_writes {
        Some("READ WRITE")
    } else {
        None
    };
    let has_run_query = txn.id.is_some();
    if has_run_query && let Some(keyword) = restricted_mode {
        let message = format!("SET TRANSACTION {keyword} must be called before any query");
        return Err(SqlError::new(SqlState::ActiveSqlTransaction, message));
    }
    if !txn.savepoints.is_empty()
        && let Some(keyword) = restricted_mode
    {
        let message = format!("SET TRANSACTION {keyword} must not be called in a subtransaction");
        return Err(SqlError::new(SqlState::ActiveSqlTransaction, message));
    }
    txn.modes.deferrable = modes.deferrable.or(txn.modes.deferrable);
    txn.modes.level = modes.level.or(txn.modes.level);
    txn.modes.read_only = modes.read_only.or(txn.modes.read_only);
    Ok(())
}

pub(crate) fn in_transaction_error(command: &str) -> SqlError {
    SqlError::new(
        SqlState::ActiveSqlTransaction,
        format!("{command} cannot run inside a transaction block"),
    )
}

pub(crate) fn no_transaction_error(keyword: &str) -> SqlError {
    SqlError::new(
        SqlState::NoActiveSqlTransaction,
        format!("{keyword} can only be used in transaction blocks"),
    )
}
