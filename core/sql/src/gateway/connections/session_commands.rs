//! Commands that act on the session rather than on data: SET, RESET, SHOW, DEALLOCATE, DISCARD and
//! `set_config`. As in PostgreSQL, variables are transactional: they are saved at BEGIN and at each
//! savepoint, and a rollback restores them. The sharding options (`SessionOptions`) are also
//! changed with SET, but a rollback leaves them as they are.

use super::cursors::Cursors;
use super::options::SessionOptions;
use super::session::Session;
use super::show::show;
use crate::gateway::SessionContext;
use crate::gateway::dml::sequence_calls::SessionSequences;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use crate::gateway::transactions::control::in_transaction_error;
use crate::gateway::transactions::transaction::TxnStatus;
use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::variables::{OPTION_NAMES, Variables, display_name};
use shardlab_sql_syntax::ast::{
    Cte, Expr, ExprKind, FunctionCall, Ident, Query, QueryTerm, SelectItem,
};
use shardlab_sql_syntax::statement::{
    IsolationLevel, SessionCommand, TransactionControl, TransactionModes,
};
use shardlab_sql_syntax::{Node, walk};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Type, Value, cast};

pub(super) fn on_off(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

/// Whether two names may refer to the same variable. Only literals are known to differ.
fn may_name_same_variable(left: &Expr, right: &Expr) -> bool {
    // `transaction_isolation` falls back to `default_transaction_isolation`.
    let normalize = |name: &str| name.to_lowercase().replace("default_transaction", "transaction");
    match (&left.kind, &right.kind) {
        (ExprKind::Literal(Value::Text(left)), ExprKind::Literal(Value::Text(right))) => {
            normalize(left) == normalize(right)
        }
        _ => true,
    }
}

/// The variable names that `root` passes to `current_setting`. A subquery with a FROM clause is
/// assumed to read all of `ctes`.
fn settings_read_by(root: Node<'_>, ctes: &[Cte]) -> Vec<Expr> {
    let mut names = Vec::new();
    let mut has_source = false;
    walk(root, &mut |node| {
        has_source |= matches!(node, Node::Source(_));
        if let Node::Expr(Expr { kind: ExprKind::Call(call), .. }) = node
            && call.name.text == "current_setting"
        {
            names.extend(call.arguments.first().cloned());
        }
    });
    if has_source {
        names.extend(ctes.iter().flat_map(|cte| settings_read_by(Node::Cte(cte), &[])));
    }
    names
}

/// Whether a call has none of the clauses of aggregates and window functions.
fn is_plain_call(call: &FunctionCall) -> bool {
    !call.distinct && call.filter.is_none() && call.over.is_none() && call.order_by.is_empty()
}

impl Session {
    /// Sets one of the `SessionOptions` or a variable. A `value` of `None` restores the default,
    /// and `is_local` stands for SET LOCAL.
    fn set(&mut self, name: &Ident, value: Option<&Ident>, is_local: bool) -> SqlResult<()> {
        if !OPTION_NAMES.contains(&&*name.text) {
            self.pin_isolation_level();
            let text = value.map(|value| &*value.text);
            let result = Rc::make_mut(&mut self.variables).set(&name.text, text, is_local);
            return result.map_err(|error| error.with_span(name.span));
        }
        if is_local {
            let message = "SET LOCAL is not supported for sharding options";
            return Err(SqlError::at(SqlState::FeatureNotSupported, name.span, message));
        }
        let value = value.map(|value| Ident { text: value.text.to_lowercase(), span: value.span });
        self.options.set(name, value.as_ref())
    }

    /// Publishes the level of a block that chose none. SHOW would otherwise report the session's
    /// default, which may be about to change. Doing this at every BEGIN would copy the variables.
    fn pin_isolation_level(&mut self) {
        if self.txn.in_block && self.txn.modes.level.is_none() {
            Rc::make_mut(&mut self.variables)
                .set_transaction_mode("transaction_isolation", IsolationLevel::default().name());
        }
    }

    fn get(&self, name: &Ident) -> SqlResult<Value> {
        match self.options.get(&name.text) {
            Some(option) => Ok(Value::text(option)),
            None => self.variables.get(&name.text).map(Value::text),
        }
    }

    /// Stores the given modes as the defaults of the session's later transactions.
    fn set_characteristics(&mut self, modes: TransactionModes) -> SqlResult<()> {
        self.pin_isolation_level();
        let settings = [
            ("default_transaction_read_only", modes.read_only.map(on_off)),
            ("default_transaction_deferrable", modes.deferrable.map(on_off)),
            ("default_transaction_isolation", modes.level.map(IsolationLevel::name)),
        ];
        for (name, value) in settings {
            if value.is_some() {
                Rc::make_mut(&mut self.variables).set(name, value, /* is_local */ false)?;
            }
        }
        Ok(())
    }

    /// Drops the saved variables and the cursors after the statement that ends a transaction. Their
    /// fate is open until then, because a COMMIT or PREPARE TRANSACTION that fails rolls it back.
    pub(crate) fn release_transaction_state(&mut self, is_rolled_back: bool) {
        if self.txn.in_block {
            return;
        }
        if is_rolled_back && let Some(saved) = self.saved_variables.first() {
            Rc::make_mut(&mut self.variables).restore(saved);
        }
        self.saved_variables.clear();
        self.cursors.end_transaction(is_rolled_back);
    }

    fn reset_all(&mut self) {
        self.options = SessionOptions::default();
        Rc::make_mut(&mut self.variables).restore(&Variables::default());
        self.publish_modes();
    }

    /// Copies the transaction's modes into the variables through which SHOW reports them.
    fn publish_modes(&mut self) {
        let TransactionModes { level, read_only, .. } = self.txn.modes;
        if let Some(level) = level {
            Rc::make_mut(&mut self.variables)
                .set_transaction_mode("transaction_isolation", level.name());
        }
        if let Some(read_only) = read_only {
            Rc::make_mut(&mut self.variables)
                .set_transaction_mode("transaction_read_only", on_off(read_only));
        }
    }
}

impl SessionContext<'_> {
    pub(crate) fn run_session_command(&mut self, command: &SessionCommand) -> SqlResult<JobState> {
        let session = &mut *self.session;
        Ok(command_complete(match command {
            SessionCommand::Show(name) => {
                return Ok(show(
                    &[display_name(&name.text)],
                    vec![Row::from([session.get(name)?])],
                ));
            }
            SessionCommand::Set { name, value, is_local } => {
                session.set(name, value.as_ref(), *is_local)?;
                "SET"
            }
            SessionCommand::SetCharacteristics(modes) => {
                session.set_characteristics(*modes)?;
                "SET"
            }
            SessionCommand::Reset(Some(name)) => {
                session.set(name, None, /* is_local */ false)?;
                "RESET"
            }
            SessionCommand::Reset(None) => {
                session.reset_all();
                "RESET"
            }
            SessionCommand::Deallocate(Some(name)) => {
                session.statements.remove(&name.text)?;
                "DEALLOCATE"
            }
            SessionCommand::Deallocate(None) => {
                session.statements.clear();
                "DEALLOCATE ALL"
            }
            SessionCommand::DiscardAll => {
                self.discard_all()?;
                "DISCARD ALL"
            }
            SessionCommand::Cursor(command) => {
                return session.cursors.run(command).map(JobState::Done);
            }
            SessionCommand::DiscardPlans => "DISCARD PLANS",
        }))
    }

    /// Resets the session, as a connection pool does before it hands the session to another client.
    ///
    /// PostgreSQL also drops the session's temporary relations. Here that takes a schema change on
    /// all shards, which a session command cannot run. The command therefore fails while any exist,
    /// so that the pool does not pass them on to the next client.
    fn discard_all(&mut self) -> SqlResult<()> {
        if self.session.txn.in_block {
            return Err(in_transaction_error("DISCARD ALL"));
        }
        if self.owns_temporary_relations() {
            return Err(unsupported("DISCARD ALL in a session with temporary relations")
                .hint("drop them first, or close the connection"));
        }
        self.session.reset_all();
        self.session.statements.clear();
        self.session.cursors = Cursors::default();
        self.session.sequences = SessionSequences::default();
        Ok(())
    }

    /// Runs a transaction control statement, and saves or restores the variables accordingly.
    ///
    /// Entry 0 of `saved_variables` is from BEGIN, and entry n from the nth savepoint that still
    /// exists. A rollback therefore restores the entry for the savepoints that it leaves. For
    /// example, after `BEGIN; SAVEPOINT a; SAVEPOINT b`, ROLLBACK TO `a` leaves one savepoint and
    /// restores entry 1, whereas a plain ROLLBACK leaves none and restores entry 0.
    pub(crate) fn control_transaction(
        &mut self,
        control: &TransactionControl,
    ) -> SqlResult<JobState> {
        // In a failed block, any statement that is accepted rolls back, even COMMIT.
        let rolls_back = self.session.txn.status == TxnStatus::Failed
            || matches!(control, TransactionControl::Rollback | TransactionControl::RollbackTo(_));
        let state = self.run_transaction_control(control)?;
        let Session { txn, variables, saved_variables, .. } = &mut *self.session;
        if rolls_back && let Some(saved) = saved_variables.get(txn.savepoints.len()) {
            Rc::make_mut(variables).restore(saved);
        }
        if !txn.in_block {
            return Ok(state);
        }
        let has_just_begun = saved_variables.is_empty();
        if has_just_begun {
            txn.modes.level = txn.modes.level.or(variables.default_isolation());
        }
        // BEGIN and SAVEPOINT add an entry. RELEASE and ROLLBACK TO drop those of ended savepoints.
        saved_variables.resize(txn.savepoints.len() + 1, Rc::clone(variables));
        self.session.publish_modes();
        Ok(state)
    }

    /// Runs the calls in `SELECT set_config(...), ...` and replaces them with their results. The
    /// binder refuses any other call, which might not run exactly once.
    pub(crate) fn apply_set_config<'q>(&mut self, query: &'q Query) -> SqlResult<Cow<'q, Query>> {
        let runs_once = matches!(&query.first, QueryTerm::Select(select)
            if select.from.is_empty() && select.filter.is_none() && select.having.is_none()
                && select.grouping_sets.is_empty());
        if !runs_once || query.limit.is_some() {
            return Ok(Cow::Borrowed(query));
        }
        let mut query = query.clone();
        if let QueryTerm::Select(select) = &mut query.first {
            // PostgreSQL evaluates GROUP BY and OFFSET before the items.
            let mut read_names: Vec<Expr> = Vec::new();
            for expr in select.group_by.iter().chain(&query.offset) {
                read_names.extend(settings_read_by(Node::Expr(expr), &query.with));
            }
            for item in &mut select.items {
                let SelectItem::Expr(expr, alias) = item else { continue };
                if let ExprKind::Call(call) = &expr.kind
                    && is_plain_call(call)
                    && let ("set_config", [name, value, is_local]) =
                        (&*call.name.text, &call.arguments[..])
                {
                    // The other items run after all the calls, so they would see the new value.
                    if read_names.iter().any(|read| may_name_same_variable(read, name)) {
                        return Err(unsupported("set_config after current_setting in a SELECT")
                            .with_span(expr.span)
                            .hint("use two statements"));
                    }
                    alias.get_or_insert_with(|| call.name.clone());
                    expr.kind = ExprKind::Literal(self.set_config(name, value, is_local)?);
                }
                read_names.extend(settings_read_by(Node::Expr(expr), &query.with));
            }
        }
        Ok(Cow::Owned(query))
    }

    /// Performs one call of `set_config`, and returns the variable's new value.
    fn set_config(&mut self, name: &Expr, value: &Expr, is_local: &Expr) -> SqlResult<Value> {
        let (mut binder, dialect) = (self.binder(), self.gateway.settings.dialect);
        is_local.infer_parameter(Type::Boolean);
        let is_local = cast(&binder.eval_constant(is_local)?, Type::Boolean, dialect)?;
        let mut text = |expr: &Expr| {
            expr.infer_parameter(Type::Text);
            let value = binder.eval_constant(expr)?;
            if value.is_null() {
                return Ok(None);
            }
            SqlResult::Ok(Some(Ident { text: value.to_text(dialect), span: expr.span }))
        };
        let (name, value) = (text(name)?, text(value)?);
        // The statement is only being described, so its parameters have no values yet.
        if binder.has_placeholders() {
            return Ok(Value::Null);
        }
        let name = name.ok_or_else(|| {
            SqlError::new(SqlState::NullValueNotAllowed, "SET requires parameter name")
        })?;
        let name = Ident { text: name.text.to_lowercase(), span: name.span };
        // Outside a block, no BEGIN has saved the variables for a failure or a restart.
        if !self.session.txn.in_block && self.session.saved_variables.is_empty() {
            self.session.saved_variables.push(Rc::clone(&self.session.variables));
        }
        self.session.set(&name, value.as_ref(), is_local == Value::Boolean(true))?;
        // The rest of the statement reads variables through the catalog, and must see the change.
        self.gateway.catalog.variables = Some(Rc::clone(&self.session.variables));
        self.session.get(&name)
    }
}

#[cfg(test)]
mod tests {
    use crate::Cluster;
    use shardlab_sql_query::Settings;
    use shardlab_sql_value::Value;

    #[test]
    fn a_restart_or_a_failure_undoes_set_config() {
        let mut cluster = Cluster::new(Settings::default());
        cluster.run("create sequence s; select set_config('a.b', 'x', false)").unwrap();
        // With a grant, the statement begins as a local transaction, which `setval` must leave.
        cluster.gateway.grant.last_id = Some(cluster.gateway.oracle_time);
        let append = "select set_config('a.b', current_setting('a.b') || 'y', false)";
        cluster.run(&alloc::format!("{append}, setval('s', 5)")).unwrap();
        cluster.run(&alloc::format!("{append}, 1 / 0")).unwrap_err();
        let replies = cluster.run("select current_setting('a.b')").unwrap();
        assert_eq!(replies[0].rows[0][0], Value::text("xy"));
    }

    #[test]
    fn set_config_ignores_case_and_cannot_overtake_a_read() {
        let mut cluster = Cluster::new(Settings::default());
        cluster.run("select set_config('a.b', 'x', false), current_setting('a.b')").unwrap();
        cluster.run("select current_setting('a.b'), set_config('a.b', 'y', false)").unwrap_err();
        cluster.run("select current_setting('A.b'), set_config('a.B', 'y', false)").unwrap_err();
        cluster.run("select current_setting('timezone'), set_config('a.b', 'y', false)").unwrap();
        cluster.run("select set_config('SCATTER', 'off', false)").unwrap();
    }

    #[test]
    fn set_config_is_refused_if_running_it_first_would_be_wrong() {
        let mut cluster = Cluster::new(Settings::default());
        cluster.run("set a.b = 'old'").unwrap();
        for sql in [
            "with c as (select current_setting('a.b') x)
                select (select x from c), set_config('a.b', 'new', false)",
            "select set_config('a.b', 'new', false) offset length(current_setting('a.b'))",
            "select set_config('a.b', 'new', false) group by grouping sets ((), ())",
            "select set_config('a.b', 'new', false) filter (where false)",
            "select set_config('a.b', 'new', false) over ()",
            "select set_config(distinct 'a.b', 'new', false)",
        ] {
            cluster.run(sql).expect_err(sql);
            let replies = cluster.run("select current_setting('a.b')").unwrap();
            assert_eq!(replies[0].rows[0][0], Value::text("old"), "{sql}");
        }
    }

    #[test]
    fn a_new_default_does_not_change_the_reported_level_of_a_block() {
        for change in [
            "set default_transaction_isolation = 'serializable'",
            "set session characteristics as transaction isolation level serializable",
        ] {
            let mut cluster = Cluster::new(Settings::default());
            for (sql, level) in [
                ("begin", "read committed"),
                (change, "read committed"),
                ("commit", "serializable"),
            ] {
                cluster.run(sql).unwrap();
                let replies = cluster.run("show transaction_isolation").unwrap();
                assert_eq!(replies[0].rows[0][0], Value::text(level), "{sql}");
            }
        }
    }

    #[test]
    fn current_setting_refers_to_show_for_a_sharding_option() {
        let mut cluster = Cluster::new(Settings::default());
        let error = cluster.run("select current_setting('Scatter')").unwrap_err();
        assert_eq!(error.hint.as_deref(), Some("use SHOW scatter"));
        cluster.run("show scatter").unwrap();
    }
}
