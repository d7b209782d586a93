//! The session interface of `Cluster`, for drivers that serve clients. A server needs more than
//! running statements: it describes prepared statements, reports the transaction status, and drops
//! the temporary relations of a client that has disconnected.

use crate::gateway::connections::session::Session;
use crate::gateway::routing::{AnalyzedCall, routed_part};
use crate::gateway::transactions::transaction::TxnStatus;
use crate::gateway::{
    Cluster, ColumnDescription, ConstraintModes, Footprint, PreparedStatement, PreparedStatements,
};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::Settings;
use shardlab_sql_query::variables::Variables;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::schema::DropOptions;
use shardlab_sql_syntax::statement::{DropStatement, Statement, TransactionModes};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlResult, Type};

/// The internal session that drops the temporary relations of closed sessions.
const CLEANUP_SESSION: u32 = u32::MAX;

/// The state of an open transaction block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockStatus {
    /// A statement has failed, so the block rejects further ones until a rollback.
    pub has_failed: bool,
    pub has_savepoints: bool,
    /// Ending the block would let other transactions change what it has locked or read.
    pub holds_locks_or_snapshot: bool,
    /// The isolation level promises one snapshot for the whole block.
    pub keeps_snapshot: bool,
    pub modes: TransactionModes,
}

impl Cluster {
    fn session(&mut self, session: u32) -> &mut Session {
        self.gateway.sessions.entry(session).or_default()
    }

    /// Infers the parameter and result types of one statement without running it. `declared` gives
    /// the types of any leading parameters.
    pub fn describe(
        &mut self,
        session: u32,
        text: &str,
        declared: &[Option<Type>],
    ) -> SqlResult<PreparedStatement> {
        self.gateway.with_session(session, |cx| cx.describe(text, declared))
    }

    /// Looks up a prepared statement, and checks it against the current schema.
    pub fn revalidate(&mut self, session: u32, name: &str) -> SqlResult<Rc<PreparedStatement>> {
        self.gateway.with_session(session, |cx| cx.revalidate(name))
    }

    /// Analyzes the route of the query or write that `statement` is or runs, without running it.
    /// Returns `None` if there is no such part. The error says why the analysis could not read it.
    pub fn analyze_call(
        &mut self,
        session: u32,
        statement: &Statement,
    ) -> Option<Result<AnalyzedCall, String>> {
        let catalog = Rc::clone(self.gateway.catalog());
        if let Statement::Execute(_) | Statement::Explain(..) = statement {
            let unexpanded = Rc::new(statement.clone());
            return match self.gateway.with_session(session, |cx| {
                cx.expand_execute(unexpanded, /* form */ &mut None)
            }) {
                Ok(expanded) => Some(self.gateway.analyze_call(&catalog, routed_part(&expanded)?)),
                Err(error) => Some(Err(error.message.clone())),
            };
        }
        Some(self.gateway.analyze_call(&catalog, routed_part(statement)?))
    }

    pub fn prepared_statements(&mut self, session: u32) -> &mut PreparedStatements {
        &mut self.session(session).statements
    }

    /// The result columns of one of the session's cursors, or `None` if it is not open.
    pub fn cursor_columns(&mut self, session: u32, name: &str) -> Option<Vec<ColumnDescription>> {
        self.session(session).cursors.columns(name)
    }

    /// Closes a cursor if it is open. Unlike CLOSE, this also works in a failed block.
    pub fn close_cursor(&mut self, session: u32, name: &str) {
        self.session(session).cursors.close(name);
    }

    /// The effect of SET CONSTRAINTS on the session's transaction.
    pub fn constraint_modes(&mut self, session: u32) -> &mut ConstraintModes {
        &mut self.session(session).txn.constraint_modes
    }

    /// The variables that the session's next statement will see.
    pub fn variables(&mut self, session: u32) -> &mut Rc<Variables> {
        let session = self.session(session);
        session.expire_local_variables();
        &mut session.variables
    }

    /// The settings of the session's latest statement. A `Binder` that is given them finds the
    /// same value for `now()` as that statement did.
    #[must_use]
    pub fn session_settings(&self, session: u32) -> Settings {
        let settings = self.gateway.settings;
        self.gateway.sessions.get(&session).map_or(settings, |session| session.settings(settings))
    }

    /// The shards that the session's latest statement and its transaction have touched.
    pub fn footprint(&mut self, session: u32) -> &Footprint {
        &self.session(session).footprint
    }

    /// Returns `None` if the session is not in a transaction block.
    #[must_use]
    pub fn block_status(&self, session: u32) -> Option<BlockStatus> {
        let txn = &self.gateway.sessions.get(&session)?.txn;
        txn.in_block.then_some(BlockStatus {
            has_failed: txn.status == TxnStatus::Failed,
            has_savepoints: !txn.savepoints.is_empty(),
            holds_locks_or_snapshot: !txn.participants.all.is_empty()
                || (txn.keeps_snapshot() && txn.id.is_some()),
            keeps_snapshot: txn.keeps_snapshot(),
            modes: txn.modes,
        })
    }

    /// Aborts the session's transaction after an error outside the engine, such as a syntax error.
    pub fn fail_session(&mut self, session: u32) {
        self.gateway.fail_session(session);
        self.run_background_jobs();
    }

    /// Cancels the session's statement, rolls back its transaction and forgets its state.
    pub fn close_session(&mut self, session: u32) {
        self.cancel(session);
        let temporary = self.session(session).temporaries.clone();
        self.gateway.close_session(session);
        self.run_background_jobs();
        self.orphaned_relations.extend(temporary);
        self.drop_orphaned_relations();
    }

    /// Drops the temporary relations of closed sessions.
    pub(super) fn drop_orphaned_relations(&mut self) {
        if self.orphaned_relations.is_empty() {
            return;
        }
        let orphaned = core::mem::take(&mut self.orphaned_relations);
        let catalog = Rc::clone(self.gateway.catalog());
        let is_orphaned =
            |name: &&String| catalog.temporary_id(name).is_some_and(|id| orphaned.contains(&id));
        let relations: [(_, Vec<_>); 3] = [
            ("view", catalog.views.keys().filter(is_orphaned).collect()),
            ("table", catalog.tables.keys().filter(is_orphaned).collect()),
            ("sequence", catalog.sequences.keys().filter(is_orphaned).collect()),
        ];
        if relations.iter().all(|(_, names)| names.is_empty()) {
            return;
        }
        for (kind, names) in relations.into_iter().filter(|(_, names)| !names.is_empty()) {
            let ident = |name: &String| Ident { text: name.clone(), span: Span::default() };
            let names = names.into_iter().map(ident).collect();
            let options = DropOptions { if_exists: true, cascade: true };
            // Only its owner can drop a temporary relation, so the cleanup session adopts them for
            // one statement. It gives them up before closing, or they would be orphaned again.
            self.session(CLEANUP_SESSION).temporaries.clone_from(&orphaned);
            self.start(CLEANUP_SESSION, Statement::Drop(DropStatement { kind, names, options }));
            self.session(CLEANUP_SESSION).temporaries.clear();
            self.close_session(CLEANUP_SESSION);
        }
        // The next call retries any relation that remains.
        self.orphaned_relations = orphaned;
    }
}
