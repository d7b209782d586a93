//! Transaction control statements, and planning of `SELECT ... FOR UPDATE` and `FOR SHARE`.
//!
//! The gateway is the node that coordinates statements. A `JobState` is the next step of a running
//! statement, and a `Continuation` says what to do with the rows that it reads.

use super::Gateway;
use super::ddl::command_complete;
use super::dml::Continuation;
use super::job::{JobState, StatementTxn};
use super::row_locks::RowLockTarget;
use super::transaction::TXN_ABORTED_MESSAGE;
use crate::SqlState;
use crate::bind::Binder;
use crate::error::{SqlError, SqlResult};
use crate::parse::ast::{
    self, Expr, ExprKind, Ident, LockStrength, LockWaitPolicy, LockingClause, Query, QueryTerm,
    SelectItem, TableRefKind,
};
use crate::parse::statement::{Statement, TransactionControl};
use crate::shard::TxnId;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct LockingSelect {
    pub(super) targets: Vec<RowLockTarget>,
    pub(super) wait_policy: LockWaitPolicy,
    /// Output column names, without the appended row IDs.
    pub(super) column_names: Vec<String>,
    /// OFFSET and LIMIT count only rows that were locked.
    pub(super) offset: u64,
    pub(super) limit: Option<u64>,
    /// True if the query has no ORDER BY, so that locking order does not depend on row placement.
    pub(super) sort_by_row_id: bool,
}

impl Gateway {
    /// Starts a transaction control statement. Also returns the transaction that it commits or
    /// prepares, if any.
    pub(super) fn run_transaction_control(
        &mut self,
        session: u32,
        control: &TransactionControl,
    ) -> SqlResult<(JobState, Option<StatementTxn>)> {
        let shards = self.settings.shards;
        let open_txn_id = self.transactions.txn_by_session.get(&session).copied();
        let txn = open_txn_id.and_then(|txn_id| self.transactions.open.get_mut(&txn_id));
        let failed = txn.as_ref().is_some_and(|txn| txn.failed);
        let allowed_after_failure = matches!(
            control,
            TransactionControl::Commit
                | TransactionControl::Rollback
                | TransactionControl::RollbackTo(_)
                | TransactionControl::Prepare(_)
        );
        if failed && !allowed_after_failure {
            return Err(SqlError::new(SqlState::InFailedSqlTransaction, TXN_ABORTED_MESSAGE));
        }
        let state = match (control, open_txn_id) {
            (TransactionControl::Begin(modes), None) => {
                let txn_id = self.transactions.begin(*modes, shards);
                self.transactions.txn_by_session.insert(session, txn_id);
                command_complete("BEGIN")
            }
            // PostgreSQL only warns in these two cases.
            (TransactionControl::Begin(_), Some(_)) => command_complete("BEGIN"),
            (TransactionControl::Set(_), None) => command_complete("SET"),
            (TransactionControl::Set(modes), Some(_)) => {
                if let Some(txn) = txn {
                    let enables_writes =
                        modes.read_only == Some(false) && txn.modes.read_only == Some(true);
                    // These modes cannot change once the first query has taken a snapshot.
                    let restricted_modes = [
                        (modes.level.is_some(), "ISOLATION LEVEL"),
                        (modes.deferrable.is_some(), "DEFERRABLE"),
                        (enables_writes, "READ WRITE"),
                    ];
                    if let Some((_, keyword)) = restricted_modes
                        .iter()
                        .find(|(is_set, _)| *is_set && txn.snapshot.is_some())
                    {
                        txn.failed = true;
                        let message =
                            format!("SET TRANSACTION {keyword} must be called before any query");
                        return Err(SqlError::new(SqlState::ActiveSqlTransaction, message));
                    }
                    txn.modes.deferrable = modes.deferrable.or(txn.modes.deferrable);
                    txn.modes.level = modes.level.or(txn.modes.level);
                    txn.modes.read_only = modes.read_only.or(txn.modes.read_only);
                }
                command_complete("SET")
            }
            (TransactionControl::Commit, Some(txn_id)) if !failed => {
                // The caller performs the commit. Here `autocommit` does not mean an implicit
                // transaction, only that the transaction ends with this statement.
                let txn = StatementTxn { txn_id, autocommit: true };
                return Ok((command_complete("COMMIT"), Some(txn)));
            }
            (TransactionControl::Prepare(name), Some(txn_id)) if !failed => {
                // Once all participants have prepared, the transaction is detached from its session
                // and kept under `name`.
                let state = JobState::Send {
                    requests: self.prepare_requests(txn_id),
                    next: JobState::DetachPrepared(name.clone()).into(),
                };
                return Ok((state, Some(StatementTxn { txn_id, autocommit: true })));
            }
            (TransactionControl::FinishPrepared { gid: name, commit: is_commit }, None) => {
                return self.finish_prepared(name, *is_commit);
            }
            (TransactionControl::FinishPrepared { .. }, Some(txn_id)) => {
                self.transactions.fail(txn_id);
                return Err(SqlError::new(
                    SqlState::ActiveSqlTransaction,
                    "COMMIT PREPARED and ROLLBACK PREPARED cannot run inside a transaction block",
                ));
            }
            (TransactionControl::Commit, None) => command_complete("COMMIT"),
            // COMMIT and PREPARE get here only in a failed transaction, which they roll back.
            (
                TransactionControl::Commit
                | TransactionControl::Rollback
                | TransactionControl::Prepare(_),
                Some(txn_id),
            ) => {
                self.transactions.abort(txn_id);
                command_complete("ROLLBACK")
            }
            (TransactionControl::Rollback | TransactionControl::Prepare(_), None) => {
                command_complete("ROLLBACK")
            }
            (TransactionControl::Savepoint(_), None) => {
                return Err(no_transaction_error("SAVEPOINT"));
            }
            (TransactionControl::Release(_), None) => {
                return Err(no_transaction_error("RELEASE SAVEPOINT"));
            }
            (TransactionControl::RollbackTo(_), None) => {
                return Err(no_transaction_error("ROLLBACK TO SAVEPOINT"));
            }
            (TransactionControl::Savepoint(name), Some(txn_id)) => {
                self.transactions.create_savepoint(txn_id, &name.text);
                command_complete("SAVEPOINT")
            }
            (TransactionControl::Release(name), Some(txn_id)) => {
                let roll_back = false;
                self.transactions.release_or_roll_back_savepoint(txn_id, &name.text, roll_back)?;
                command_complete("RELEASE")
            }
            (TransactionControl::RollbackTo(name), Some(txn_id)) => {
                let roll_back = true;
                self.transactions.release_or_roll_back_savepoint(txn_id, &name.text, roll_back)?;
                command_complete("ROLLBACK")
            }
        };
        Ok((state, None))
    }

    /// Rejects any statement in a failed transaction, and writes in a read-only one.
    pub(super) fn check_allowed(&self, txn_id: TxnId, statement: &Statement) -> SqlResult<()> {
        let Some(txn) = self.transactions.open.get(&txn_id) else { return Ok(()) };
        if txn.failed {
            return Err(SqlError::new(SqlState::InFailedSqlTransaction, TXN_ABORTED_MESSAGE));
        }
        let command = match statement {
            Statement::Insert(_) => "INSERT",
            Statement::Update(_) => "UPDATE",
            Statement::Delete(_) => "DELETE",
            Statement::Query(query) if !query.locks.is_empty() => "SELECT FOR UPDATE",
            _ => return Ok(()),
        };
        if txn.modes.read_only == Some(true) {
            let message = format!("cannot execute {command} in a read-only transaction");
            return Err(SqlError::new(SqlState::ReadOnlySqlTransaction, message));
        }
        Ok(())
    }

    /// Appends the row IDs of the locked tables to the select list, and defers OFFSET and LIMIT
    /// until after locking.
    pub(super) fn plan_locking_select(&mut self, query: &Query) -> SqlResult<JobState> {
        let Some(first_clause) = query.locks.first() else {
            return self.plan_query(query, /* explain */ None);
        };
        let QueryTerm::Select(select) = &query.first else {
            return Err(SqlError::at(
                SqlState::FeatureNotSupported,
                first_clause.span,
                "FOR UPDATE and FOR SHARE require a plain SELECT",
            ));
        };
        let is_grouped = !select.group_by.is_empty() || select.having.is_some() || select.distinct;
        if is_grouped || !select.distinct_on.is_empty() || !query.set_operations.is_empty() {
            let message = "FOR UPDATE and FOR SHARE are not allowed with GROUP BY, HAVING, \
             DISTINCT or set operations";
            return Err(SqlError::at(SqlState::FeatureNotSupported, first_clause.span, message));
        }
        let (mut select, mut targets, mut wait_policy) =
            (select.clone(), Vec::new(), LockWaitPolicy::Wait);
        // Each base table's name in the query (its alias, if any) and in the catalog.
        let tables = flatten_from(&select.from).into_iter().filter_map(|source| {
            let TableRefKind::Named(table) = &source.kind else { return None };
            let is_cte = query.with.iter().any(|with| with.name.text == table.text);
            let definition = self.catalog.tables.get(&table.text).filter(|_| !is_cte)?;
            Some((source.alias.clone().unwrap_or_else(|| table.clone()), definition.name.clone()))
        });
        let tables: Vec<(Ident, String)> = tables.collect();
        for lock in &query.locks {
            if let Some(name) = lock.tables.iter().find(|locked_table| {
                !tables.iter().any(|(alias, _)| alias.text == locked_table.text)
            }) {
                let message = format!(
                    "relation \"{}\" in locking clause not found in FROM clause",
                    name.text
                );
                return Err(SqlError::at(SqlState::UndefinedTable, name.span, message));
            }
            if lock.wait_policy != LockWaitPolicy::Wait {
                wait_policy = lock.wait_policy;
            }
        }
        let mut row_id_items = Vec::new();
        for (name, table) in &tables {
            let Some(strength) = lock_strength(&query.locks, name) else { continue };
            let column = Ident { text: "rowid".into(), span: name.span };
            let kind = ExprKind::Column { table: Some(name.clone()), name: column };
            // `height` is that of the expression tree, here a single leaf.
            let row_id = Expr { kind, span: name.span, height: 1 };
            row_id_items.push(SelectItem::Expr(row_id, /* alias */ None));
            targets.push(RowLockTarget {
                table: table.as_str().into(),
                // Set below, after binding.
                row_id_position: 0,
                strength,
            });
        }
        select.items.append(&mut row_id_items);
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let limit = binder.eval_limit(query.limit.as_ref())?;
        let offset = binder.eval_offset(query.offset.as_ref())?.unwrap_or(0);
        let unlimited = Query {
            first: QueryTerm::Select(select),
            limit: None,
            offset: None,
            locks: Vec::new(),
            ..query.clone()
        };
        let mut bound = binder.bind(&unlimited)?;
        let output_width = bound.output_names.len() - targets.len();
        bound.output_names.truncate(output_width);
        targets
            .iter_mut()
            .zip(output_width..)
            .for_each(|(target, position)| target.row_id_position = position);
        let is_explain = false;
        let read = self.plan_read(bound.plan, &binder.columns, is_explain)?;
        let lock = LockingSelect {
            targets,
            wait_policy,
            column_names: bound.output_names,
            offset,
            limit,
            sort_by_row_id: query.order_by.is_empty(),
        };
        Ok(JobState::Read(read.into(), Continuation::LockingSelect(lock.into())))
    }
}

fn no_transaction_error(keyword: &str) -> SqlError {
    SqlError::new(
        SqlState::NoActiveSqlTransaction,
        format!("{keyword} can only be used in transaction blocks"),
    )
}

/// Returns the strongest lock that any locking clause requests on a table.
fn lock_strength(locks: &[LockingClause], name: &Ident) -> Option<LockStrength> {
    let applies = |lock: &&LockingClause| {
        lock.tables.is_empty()
            || lock.tables.iter().any(|locked_table| locked_table.text == name.text)
    };
    locks.iter().filter(applies).map(|lock| lock.strength).max()
}

/// Flattens a FROM clause, including nested joins.
fn flatten_from(from: &[ast::TableWithJoins]) -> Vec<&ast::TableRef> {
    let mut table_refs = Vec::new();
    for from in from {
        for source in core::iter::once(&from.first).chain(from.joins.iter().map(|it| &it.source)) {
            match &source.kind {
                TableRefKind::NestedJoin(inner) => {
                    table_refs.extend(flatten_from(core::slice::from_ref(inner)));
                }
                _ => table_refs.push(source),
            }
        }
    }
    table_refs
}
