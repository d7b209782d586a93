//! Runs a statement again when a schema change has come in its way, so that its client does not
//! notice.
//!
//! A shard rejects a request whose plan is out of date, or which touches keys that are being moved.
//! Other requests of the same statement may already have taken locks or written intents. The
//! gateway rolls those back, as if there had been a savepoint before the statement, and starts it
//! afresh.
//!
//! For example, an UPDATE of key 150 reaches s1 during a cut-over and is rejected. The gateway
//! tries it again every few milliseconds. Once the new catalog is published, the statement is
//! planned for the new shard and succeeds. Its client sees only that it took longer.
//!
//! One case cannot be hidden. A transaction that is bound to a snapshot fails with SQLSTATE 40001
//! if it needs rows that have been rewritten or moved since, because their old versions are gone.

use super::transaction::{Transaction, TxnStatus};
use crate::gateway::SessionContext;
use crate::gateway::connections::session::Session;
use crate::gateway::dml::foreign_keys::ForeignKeyAction;
use crate::gateway::dml::sequence_calls::SessionSequences;
use crate::gateway::state::JobState;
use crate::metadata::MetadataRequest;
use crate::txn::{Rejection, Timestamp, restart_error};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::variables::Variables;
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// A statement, and the state of its session before it began.
#[derive(Clone, Debug)]
pub(crate) struct StatementStart {
    statement: Rc<Statement>,
    /// An earlier statement had begun the transaction and taken its snapshot.
    had_txn: bool,
    in_block: bool,
    last_seq: u32,
    deferred_checks: Vec<ForeignKeyAction>,
    /// The session's sequence values are restored before a retry. Otherwise `setval('s',
    /// currval('s') + 10)` would add 10 twice.
    sequences: SessionSequences,
    variables: Rc<Variables>,
    saved_variable_count: usize,
}

/// A statement that has been rolled back, and whose gateway is looking for a newer catalog.
#[derive(Clone, Debug)]
pub(crate) struct Replan {
    statement: Rc<Statement>,
    rejection: Rejection,
    /// The version of the catalog with which the statement was rejected.
    planned_with: Timestamp,
}

impl StatementStart {
    pub(crate) fn new(statement: &Rc<Statement>, session: &Session) -> Self {
        Self {
            statement: Rc::clone(statement),
            had_txn: session.txn.id.is_some(),
            in_block: session.txn.in_block,
            last_seq: session.txn.last_seq,
            deferred_checks: session.txn.deferred_checks.clone(),
            sequences: session.sequences.clone(),
            variables: Rc::clone(&session.variables),
            saved_variable_count: session.saved_variables.len(),
        }
    }

    /// Undoes the statement and returns the state that runs it again, or else fails with `error`.
    /// A local transaction or a stale read also comes here, when it turns out to need the oracle.
    pub(crate) fn retry(self, cx: &mut SessionContext<'_>, error: SqlError) -> SqlResult<JobState> {
        let (txn, statement) = (&cx.session.txn, Rc::clone(&self.statement));
        let is_too_stale = txn.is_stale_read && error.state == SqlState::SerializationFailure;
        if is_too_stale || txn.can_restart_at_oracle() {
            self.undo(cx);
            return Ok(JobState::Start(statement));
        }
        let keeps_snapshot = self.had_txn && !txn.is_read_committed();
        let rejection = match Rejection::of(&error) {
            Some(Rejection::SnapshotTooOld) if keeps_snapshot => return Err(error),
            Some(rejection) if txn.status == TxnStatus::Running => rejection,
            _ => return Err(error),
        };
        let planned_with = cx.statement_catalog().version;
        self.undo(cx);
        if planned_with < cx.gateway.committed_catalog.version {
            return Ok(JobState::Start(statement));
        }
        let replan = JobState::Replan(Replan { statement, rejection, planned_with });
        Ok(JobState::ask(MetadataRequest::Timestamp, replan))
    }

    fn undo(self, cx: &mut SessionContext<'_>) {
        if self.had_txn {
            cx.undo_statement(self.last_seq);
            cx.session.txn.leases.truncate(cx.session.txn.earlier_leases);
        } else {
            // The client has seen nothing of the transaction, so it may as well begin anew.
            let Transaction { modes, savepoints, constraint_modes, .. } = cx.session.txn.clone();
            cx.abort_txn();
            cx.session.txn =
                Transaction { modes, constraint_modes, savepoints, ..Transaction::default() };
        }
        let session = &mut *cx.session;
        session.txn.in_block = self.in_block;
        session.txn.deferred_checks = self.deferred_checks;
        session.sequences = self.sequences;
        session.variables = self.variables;
        session.saved_variables.truncate(self.saved_variable_count);
        session.statement_catalog = None;
    }
}

impl Replan {
    /// Decides how to go on, now that a reply of the metadata service has brought the latest
    /// catalog.
    pub(crate) fn advance(
        self,
        cx: &SessionContext<'_>,
        fails_when_held: bool,
    ) -> SqlResult<JobState> {
        let start = JobState::Start(self.statement);
        if self.planned_with < cx.gateway.committed_catalog.version {
            return Ok(start);
        }
        match self.rejection {
            Rejection::Held if fails_when_held => {
                Err(SqlError::new(SqlState::LockNotAvailable, "a schema change holds the table"))
            }
            Rejection::Held => Ok(JobState::Sleep(Box::new(start))),
            Rejection::SnapshotTooOld => Ok(start),
            // The plan was current, so the transaction's lease has been fenced off or the shard has
            // lost its data. Trying again would not help.
            Rejection::OutdatedPlan => {
                Err(restart_error("a shard does not accept its version of a table"))
            }
        }
    }
}
