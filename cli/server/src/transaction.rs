//! Runs a client's statements in explicit and implicit transaction blocks, and passes them to the
//! `recorder`.
//!
//! In PostgreSQL, the statements of a batch are atomic even without BEGIN. The server achieves this
//! by opening an implicit block, which it commits at the end of the batch. For example, if a query
//! contains two INSERTs and the second fails, the first is rolled back too.
//!
//! The engine's DDL is not transactional, but drivers and migration tools send it inside blocks. As
//! in MySQL, DDL therefore commits the block so far. A later rollback fails, so that no client
//! believes that the DDL was undone.
//!
//! That would be too late for a test that relies on its rollback to remove its rows, and for a
//! client that relies on its locks or its snapshot. DDL is
//! therefore refused in a block that has any of these, unless the session has set
//! `shardlab.ddl_commits`, as a migration that mixes the two must.
//!
//! The crate root defines *batch* and *block*.

use crate::connection::Connection;
use crate::cursors::cursor_command;
use crate::recorder::has_route;
use crate::report::ReportCommand;
use crate::response::unsupported;
use shardlab_sql::gateway::BlockStatus;
use shardlab_sql::parse::ParsedStatement;
use shardlab_sql::parse::cursor::CursorCommand;
use shardlab_sql::parse::statement::{
    SessionCommand, Statement, TransactionControl as Control, TransactionModes,
};
use shardlab_sql::value::parse_boolean;
use shardlab_sql::{Reply, SqlError, SqlResult, SqlState};
use std::rc::Rc;

/// The session variable that lets DDL commit the writes before it.
const DDL_COMMITS_VARIABLE: &str = "shardlab.ddl_commits";

/// The server's bookkeeping for a connection's current transaction, as the client sees it. The
/// locks and writes belong to the cluster's session.
#[derive(Default)]
pub(crate) struct Transaction {
    /// The server opened the block, for a multi-statement query or a pipeline.
    is_implicit: bool,
    /// DDL has committed part of the block, so ROLLBACK can no longer undo all of it.
    has_committed_ddl: bool,
}

/// Whether the statement has effects that a rollback cannot undo.
fn is_irreversible(statement: &Statement) -> bool {
    statement.changes_schema()
        || matches!(statement, Statement::Truncate(truncate) if truncate.restart_identity)
}

/// Whether the statement needs a block to be atomic with those that follow it.
fn joins_implicit_block(statement: &Statement) -> bool {
    match statement {
        // A block could not undo such a statement anyway.
        _ if is_irreversible(statement) => false,
        // SET TRANSACTION configures a block, while the others open or end one themselves.
        Statement::Transaction(control) => matches!(control, Control::Set(_)),
        // These administrative commands are not part of a transaction.
        Statement::Session(SessionCommand::DiscardAll)
        | Statement::OnShard(..)
        | Statement::FetchChanges { .. }
        | Statement::Maintenance(_)
        | Statement::RefreshIndex(_) => false,
        _ => true,
    }
}

fn ddl_commits_hint() -> String {
    format!(
        "DDL cannot be rolled back, and commits the transaction so far; \
         commit first, or allow that with SET {DDL_COMMITS_VARIABLE} = on"
    )
}

impl Connection<'_> {
    /// The status of the session's explicit or implicit block, or `None` outside a block.
    pub(crate) fn block(&self) -> Option<BlockStatus> {
        self.cluster().block_status(self.id)
    }

    fn is_in_explicit_block(&self) -> bool {
        self.block().is_some() && !self.transaction.is_implicit
    }

    pub(crate) fn check_block_not_failed(&self) -> SqlResult<()> {
        if self.block().is_some_and(|block| block.has_failed) {
            let message = "cannot use a portal in an aborted transaction";
            return Err(SqlError::new(SqlState::InFailedSqlTransaction, message));
        }
        Ok(())
    }

    /// Checks a statement that is useless outside an explicit block. There, SET CONSTRAINTS gets a
    /// warning, and DECLARE without WITH HOLD fails. As in PostgreSQL, the implicit block of a
    /// pipeline does not count.
    pub(crate) fn check_explicit_block(&mut self, statement: &Statement) -> SqlResult<()> {
        if self.is_in_explicit_block() {
            return Ok(());
        }
        let objection = |command: &str| {
            let message = format!("{command} can only be used in transaction blocks");
            SqlError::new(SqlState::NoActiveSqlTransaction, message)
        };
        if let Statement::SetConstraints { .. } = statement {
            self.send_warning(&objection("SET CONSTRAINTS"));
        }
        match cursor_command(statement) {
            Some(CursorCommand::Declare { is_holdable: false, .. }) => {
                Err(objection("DECLARE CURSOR"))
            }
            _ => Ok(()),
        }
    }

    /// Runs one of the client's statements, in either protocol, and records it in the report.
    ///
    /// `is_batched` is set if more statements may follow before the client waits for the server.
    /// The statement may then open an implicit block.
    pub(crate) async fn run_statement(
        &mut self,
        parsed: &ParsedStatement,
        text: &str,
        is_batched: bool,
    ) -> SqlResult<Reply> {
        let statement = &parsed.statement;
        if let Some(command) = ReportCommand::of(statement) {
            return Ok(command.run(&mut self.engine.borrow_mut().report));
        }
        self.check_names_no_portal(statement)?;
        if is_batched && self.block().is_none() && joins_implicit_block(statement) {
            self.control(Control::Begin(TransactionModes::default())).await?;
            self.transaction.is_implicit = true;
        }
        let result = match statement {
            Statement::Transaction(control) => self.run_client_control(control).await,
            _ if statement.changes_schema() => self.run_ddl(statement).await,
            _ if self.would_take_second_snapshot(statement) => {
                Err(unsupported("a query or write after DDL above READ COMMITTED")
                    .hint(ddl_commits_hint()))
            }
            Statement::CopyIn(copy) => self.copy_in(copy).await,
            _ => self.run_on_cluster(parsed.clone()).await,
        };
        if result.is_ok() {
            // Within a block, only a change of the schema commits by itself.
            let has_committed = statement.changes_schema() || self.block().is_none();
            self.batch_has_ddl |= has_committed && is_irreversible(statement);
        }
        if result.as_ref().err().is_none_or(has_route) {
            self.record_call(statement, text);
        }
        if self.block().is_none() {
            self.end_transaction(!matches!(statement, Statement::Transaction(Control::Rollback)));
        }
        result.map_err(|error| self.record_error(text, error))
    }

    async fn control(&self, control: Control) -> SqlResult<Reply> {
        self.run_on_cluster(&Statement::Transaction(control)).await
    }

    /// Runs a transaction control statement that the client sent. BEGIN inside an implicit block
    /// makes that block explicit, so the statements before it become part of the transaction.
    async fn run_client_control(&mut self, control: &Control) -> SqlResult<Reply> {
        if matches!(control, Control::Begin(_)) && !self.is_in_explicit_block() {
            self.grouping.mode = self.transaction_mode()?;
        }
        match control {
            Control::Begin(modes) if self.transaction.is_implicit => {
                self.control(Control::Set(*modes)).await?;
                self.transaction.is_implicit = false;
            }
            Control::Savepoint(_) if self.transaction.is_implicit => {
                let message = "SAVEPOINT can only be used in transaction blocks";
                return Err(SqlError::new(SqlState::NoActiveSqlTransaction, message));
            }
            _ => {}
        }
        let was_in_block = self.block().is_some();
        let reply = self.control(control.clone()).await?;
        self.record_control(control);
        // Portals end with their block, even if the same batch goes on to open another.
        if was_in_block && self.block().is_none() {
            self.portals.clear();
        }
        // The COMMIT of a failed block has this tag too. So does ROLLBACK TO, which ends no block.
        let is_rolled_back = reply.command_tag == "ROLLBACK" && self.block().is_none();
        // To the client, DDL earlier in the batch belongs to this transaction, even before BEGIN.
        self.transaction.has_committed_ddl |= self.batch_has_ddl;
        if self.block().is_none() {
            self.batch_has_ddl = false;
        }
        if is_rolled_back && self.transaction.has_committed_ddl {
            let hint = "only the statements after the last DDL statement were rolled back";
            return Err(unsupported("rolling back DDL").hint(hint));
        }
        Ok(reply)
    }

    /// Runs DDL. Inside a block, this commits the work so far, runs the statement, and opens a new
    /// block with the same modes and variables, so that the client is still in a transaction.
    ///
    /// A failed or read-only block is not committed; the cluster gets the statement as it is.
    async fn run_ddl(&mut self, statement: &Statement) -> SqlResult<Reply> {
        let Some(block) =
            self.block().filter(|block| !block.has_failed && block.modes.read_only != Some(true))
        else {
            return self.run_on_cluster(statement).await;
        };
        // Committing would destroy savepoints to which the client may still roll back.
        if block.has_savepoints {
            return Err(unsupported("DDL after a savepoint"));
        }
        let has_writes = !self.cluster().footprint(self.id).written.is_empty();
        if (has_writes || block.holds_locks_or_snapshot) && !self.may_ddl_commit_writes() {
            let earlier = if has_writes { "a write" } else { "a row lock or a repeatable read" };
            let feature = format!("DDL after {earlier} in the same transaction");
            return Err(unsupported(&feature).hint(ddl_commits_hint()));
        }
        if !self.transaction.has_committed_ddl {
            self.send_warning(
                &unsupported("transactional DDL").hint("DDL commits the transaction so far"),
            );
        }
        // The commit ends the effect of SET LOCAL. The DDL is therefore given the block's timeouts,
        // on which migrations rely, and the variables are restored below.
        let timeouts = self.timeouts();
        let variables = Rc::clone(self.cluster().variables(self.id));
        let constraint_modes = self.cluster().constraint_modes(self.id).clone();
        let mut result = self.control(Control::Commit).await;
        // The client did not ask for this commit, so the block may still be a test's wrapper.
        // Ending it as a rollback lets `grouping` split its calls into their transactions.
        self.grouping.end(/* is_commit */ false);
        if result.is_ok() {
            result = self.run_with_timeouts(statement, timeouts).await;
            // Even if the DDL has failed, any writes before it are now beyond a rollback.
            self.transaction.has_committed_ddl |= has_writes || result.is_ok();
        }
        self.control(Control::Begin(block.modes)).await?;
        if self.is_in_explicit_block() {
            self.grouping.begin();
        }
        *self.cluster().variables(self.id) = variables;
        *self.cluster().constraint_modes(self.id) = constraint_modes;
        result
    }

    /// DDL may itself read rows, as CREATE TABLE AS does. A block that has promised one snapshot
    /// can therefore not go on to use tables under another.
    fn would_take_second_snapshot(&self, statement: &Statement) -> bool {
        self.transaction.has_committed_ddl
            && !matches!(statement, Statement::Session(_))
            && self.block().is_some_and(|block| block.keeps_snapshot && !block.has_failed)
            && !self.may_ddl_commit_writes()
    }

    fn may_ddl_commit_writes(&self) -> bool {
        let mut cluster = self.cluster();
        let value = cluster.variables(self.id).get(DDL_COMMITS_VARIABLE);
        value.is_ok_and(|value| parse_boolean(value) == Some(true))
    }

    /// Commits the block that the server opened, or rolls it back if it has failed.
    pub(crate) async fn end_implicit_block(&mut self) -> SqlResult<()> {
        if !self.transaction.is_implicit {
            return Ok(());
        }
        let result = self.control(Control::Commit).await;
        self.end_transaction(/* is_commit */ true);
        result.map(drop)
    }

    /// Adds the transaction to the report and resets the bookkeeping. This neither commits nor
    /// rolls back anything. `is_commit` says whether the client asked for a commit.
    pub(crate) fn end_transaction(&mut self, is_commit: bool) {
        self.grouping.end(is_commit);
        self.transaction = Transaction::default();
    }
}
