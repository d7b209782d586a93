//! Sessions: the state that the gateway keeps for each client connection.
//!
//! The driver identifies a session by a number of its own choice, and the gateway creates the
//! session on first use. Sessions exist only in memory, so the clients of a gateway that crashes
//! lose their variables, prepared statements and open transactions.

use super::cursors::Cursors;
use super::options::SessionOptions;
use crate::gateway::dml::sequence_calls::SessionSequences;
use crate::gateway::jobs::JobRunner;
use crate::gateway::transactions::trace::TxnTrace;
use crate::gateway::transactions::transaction::Transaction;
use crate::gateway::{Footprint, Gateway, PreparedStatements, SessionContext};
use crate::txn::{Timestamp, TxnId};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql_query::Settings;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_query::variables::Variables;
use shardlab_sql_value::memory::MemoryBudget;

/// The gateway's state for one client connection, including its current transaction.
#[derive(Clone, Debug, Default)]
pub(crate) struct Session {
    /// The client's name in lock wait reports.
    pub(crate) client: Rc<str>,
    pub(crate) options: SessionOptions,
    pub(crate) variables: Rc<Variables>,
    /// The variables at BEGIN and at each savepoint, or before a `set_config` outside a block.
    pub(crate) saved_variables: Vec<Rc<Variables>>,
    pub(crate) statements: PreparedStatements,
    pub(crate) cursors: Cursors,
    pub(crate) footprint: Footprint,
    pub(crate) txn: Transaction,
    /// The catalog with which the running statement was planned.
    pub(crate) statement_catalog: Option<Rc<Catalog>>,
    /// The job that the running statement carries out.
    pub(crate) runner: Option<Box<JobRunner>>,
    pub(crate) sequences: SessionSequences,
    /// The IDs of the transactions in which the session has created temporary relations, which
    /// identify those relations.
    pub(crate) temporaries: Vec<Timestamp>,
    /// Stale reads never go back before this, so that the session reads its own writes.
    pub(crate) last_commit: Timestamp,
    /// The wall clock at the start of the latest transaction.
    pub(crate) txn_started_at: Time,
    pub(crate) statement_started_at: Time,
    /// The description of the running statement for checkers.
    pub(crate) trace: TxnTrace,
    /// The memory that the running statement holds between its steps.
    pub(crate) memory: MemoryBudget,
}

impl Session {
    /// The gateway's `settings` with this session's start times, which `now()` reads.
    pub(crate) fn settings(&self, settings: Settings) -> Settings {
        let Self { txn_started_at, statement_started_at, .. } = *self;
        Settings { txn_started_at, statement_started_at, ..settings }
    }

    /// Discards the state of the statement that has just ended, and returns its trace.
    pub(crate) fn end_statement(&mut self) -> TxnTrace {
        self.statement_catalog = None;
        if let Some(own) = self.runner.take().and_then(|runner| runner.own_temporaries) {
            self.temporaries = own;
        }
        self.txn.earlier_leases = self.txn.leases.len();
        TxnTrace {
            started_at: self.txn_started_at,
            statement_started_at: self.statement_started_at,
            ..core::mem::take(&mut self.trace)
        }
    }

    /// Discards the values of SET LOCAL once their transaction has ended.
    pub(crate) fn expire_local_variables(&mut self) {
        if !self.txn.in_block && self.variables.has_local_values() {
            Rc::make_mut(&mut self.variables).end_transaction();
        }
    }
}

impl Gateway {
    /// Names a session's client in lock wait reports.
    pub fn open_session(&mut self, session: u32, client: Rc<str>) {
        self.sessions.entry(session).or_default().client = client;
    }

    /// Rolls back the session's transaction. The caller must cancel its job first.
    pub fn close_session(&mut self, session: u32) {
        if let Some(mut session) = self.sessions.remove(&session) {
            SessionContext::new(self, &mut session).abort_txn();
        }
    }

    /// Puts the session's transaction into the failed state, as an error in a statement does.
    #[expect(clippy::redundant_closure_for_method_calls, reason = "a path fixes the lifetime")]
    pub fn fail_session(&mut self, session: u32) {
        self.with_session(session, |cx| cx.fail_statement());
    }

    #[must_use]
    pub fn in_transaction_block(&self, session: u32) -> bool {
        self.sessions.get(&session).is_some_and(|session| session.txn.in_block)
    }

    /// Runs `action` in the numbered session, which is created if necessary. The session is absent
    /// from `sessions` meanwhile, because the context borrows it beside the gateway.
    pub(crate) fn with_session<T>(
        &mut self,
        number: u32,
        action: impl FnOnce(&mut SessionContext<'_>) -> T,
    ) -> T {
        let mut session = self.sessions.remove(&number).unwrap_or_default();
        let result = action(&mut SessionContext::new(self, &mut session));
        self.sessions.insert(number, session);
        result
    }

    /// Whether a session other than the executing one is running the transaction.
    pub(crate) fn is_running(&self, txn: TxnId) -> bool {
        self.sessions.values().any(|session| session.txn.id == Some(txn))
    }

    /// The client that has the transaction open on this gateway.
    #[must_use]
    pub fn client_of(&self, txn: TxnId) -> Option<&str> {
        let session = self.sessions.values().find(|session| session.txn.id == Some(txn))?;
        Some(&session.client)
    }

    /// The ID of the session's open transaction, once it has one.
    #[must_use]
    pub fn session_txn_id(&self, session: u32) -> Option<TxnId> {
        self.sessions.get(&session)?.txn.id
    }
}
