//! Decides whether a statement has only one correct outcome.
//!
//! Results are checked by running each statement again on the reference. The reference uses another
//! plan, reads the rows in another order and lacks the session's state. A statement whose outcome
//! depends on any of these may differ there without being wrong, and is left unchecked.
//!
//! The tests are conservative. Most look only at the statement's tokens, and do not ask whether the
//! construct matters in this case. `reads_unknown_values` also looks at the plan, and
//! `write_may_vary` at the data.
//!
//! For example, `insert into u select * from t limit 1` may copy any row, so the word LIMIT in a
//! write is enough to leave it unchecked. A query with LIMIT is still checked, because `ordering`
//! can tell which results are possible.
//!
//! The parent module defines *reference*.

use super::replay::Step;
use super::variation::Analysis;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::bind::{Binder, DmlTarget};
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::optimizer::is_volatile_plan;
use shardlab_sql::parse::ast::{CteBody, Query};
use shardlab_sql::parse::scanner::{Token, scan};
use shardlab_sql::parse::schema::Deferral;
use shardlab_sql::parse::statement::{ReferentialAction, Statement};
use shardlab_sql::plan::{ColumnId, Expr, LogicalOp, LogicalPlan, PlanExpr};
use shardlab_sql::{Cluster, SqlError};

/// The reference has neither the session's variables nor its sequence values and random numbers.
const SESSION_FUNCTIONS: [&str; 9] = [
    "nextval",
    "currval",
    "lastval",
    "setval",
    "random",
    "gen_random_uuid",
    "uuid_generate_v4",
    "current_setting",
    "set_config",
];

/// The effect of a write that uses one of these may depend on the order in which it reads rows.
const ORDER_SENSITIVE_WORDS: [&str; 4] = ["rowid", "limit", "fetch", "offset"];

/// The results of these aggregates depend on the order of their input.
const ORDER_SENSITIVE_FUNCTIONS: [&str; 6] =
    ["string_agg", "array_agg", "json_agg", "jsonb_agg", "json_object_agg", "jsonb_object_agg"];

/// With one of these, the plan decides for which rows an expression is evaluated at all.
const FILTERING_WORDS: [&str; 11] =
    ["limit", "fetch", "offset", "exists", "in", "any", "some", "all", "join", "where", "having"];

/// Each of these starts a query that can read a table. `TABLE t` is short for `SELECT * FROM t`.
const QUERY_WORDS: [&str; 2] = ["select", "table"];

/// The SQLSTATE codes of a numeric and of a datetime overflow.
const OVERFLOW_ERRORS: [&str; 2] = ["22003", "22008"];

/// The SQLSTATE classes of errors that particular rows cause: cardinality violations and data
/// exceptions.
const ROW_ERROR_CLASSES: [&str; 2] = ["21", "22"];

/// The keywords and identifiers of a step, including those of the statement that it executes.
#[derive(Debug)]
pub(super) struct StatementText {
    tokens: Vec<String>,
    /// The names that a parenthesis follows. A table or column may share its name with a function.
    calls: Vec<String>,
    /// The statement has a window function or DISTINCT, either of which may choose among ties.
    chooses_among_ties: bool,
}

impl StatementText {
    pub(super) fn of(step: &Step) -> Self {
        let prepared = step.prepared.iter().map(|prepared| &*prepared.prepare.text);
        let tokens: Vec<Token<'_>> = prepared.chain([&*step.outcome.text]).flat_map(scan).collect();
        let calls = tokens.windows(2).filter(|pair| pair[1].is("("));
        let chooses_among_ties = tokens.windows(2).any(|pair| {
            let is_window = pair[0].is(")") && pair[1].is("over");
            let is_distinct = pair[1].is("distinct") && !pair[0].is_any(&["is", "not"]);
            is_window || is_distinct
        });
        Self {
            tokens: tokens.iter().filter_map(Token::name).collect(),
            calls: calls.filter_map(|pair| pair[0].name()).collect(),
            chooses_among_ties,
        }
    }

    fn calls_any(&self, functions: &[&str]) -> bool {
        self.calls.iter().any(|name| functions.contains(&name.as_str()))
    }

    pub(super) fn calls_session_function(&self) -> bool {
        self.calls_any(&SESSION_FUNCTIONS)
    }

    fn has_any(&self, words: &[&str]) -> bool {
        self.tokens.iter().any(|token| words.contains(&token.as_str()))
    }

    fn names_view(&self, catalog: &Catalog) -> bool {
        self.tokens.iter().any(|name| catalog.views.contains_key(name))
    }

    /// Whether another correct plan could have avoided `error`, like the division by zero in
    /// `select 1 / v from t limit 1`. A view may hide the LIMIT, the filter or the sum from the
    /// text.
    pub(super) fn may_avoid(&self, error: &SqlError, catalog: &Catalog) -> bool {
        let code = error.state.code();
        // Whether a partial sum overflows depends on the order of its terms.
        let is_sum_overflow = OVERFLOW_ERRORS.contains(&code) && self.calls_any(&["sum", "avg"]);
        let may_skip_rows = self.has_any(&FILTERING_WORDS) || self.names_view(catalog);
        // An expression may fail for only some of the values that the order of rows can produce.
        let may_choose_values = self.chooses_among_ties
            || self.calls_any(&ORDER_SENSITIVE_FUNCTIONS)
            || self.calls_any(&["array"]);
        let is_row_error = ROW_ERROR_CLASSES.contains(&&code[..2]);
        is_sum_overflow || (is_row_error && (may_skip_rows || may_choose_values))
    }

    /// Whether the order of rows in a subquery may change the effect of a write on `cluster`, as it
    /// does in `insert into u select sum(x)::text from t`.
    pub(super) fn write_may_vary(&self, statement: &Statement, cluster: &mut Cluster) -> bool {
        // RETURNING shows whichever of the joined rows matched a deleted row first.
        if let Statement::Delete(delete) = statement
            && !delete.using.is_empty()
            && !delete.returning.is_empty()
        {
            return true;
        }
        let is_write =
            matches!(statement, Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_));
        if !is_write || !self.has_any(&QUERY_WORDS) {
            return false;
        }
        // The subqueries of these clauses read the written rows, which are not known beforehand.
        let is_late_clause = |token: &str| ["returning", "conflict", "duplicate"].contains(&token);
        let mut late_tokens = self.tokens.iter().skip_while(|token| !is_late_clause(token));
        late_tokens.any(|token| QUERY_WORDS.contains(&token.as_str()))
            || has_exact_input(statement, cluster) != Some(true)
    }

    /// Whether the reference can be expected to reproduce the step. `statement` is the step's own,
    /// or the one that it executes.
    pub(super) fn is_deterministic(
        &self,
        step: &Step,
        statement: &Statement,
        catalog: &Catalog,
    ) -> bool {
        match statement {
            Statement::Transaction(_) => true,
            // An EXECUTE only gets here if its prepared statement is unknown.
            Statement::Execute(_) => false,
            _ if self.is_beyond_reference(step, statement, catalog) => false,
            // The IDs of a transaction's own new rows differ on the reference.
            Statement::Query(_) => !(step.outcome.trace.had_writes && self.has_any(&["rowid"])),
            Statement::Truncate(truncate) => !truncate.restart_identity,
            _ => {
                // The replay neither commits nor repeats SET CONSTRAINTS.
                let mut foreign_keys =
                    catalog.tables.values().flat_map(|table| &table.foreign_keys);
                let may_defer = foreign_keys.any(|key| key.deferral != Deferral::NotDeferrable);
                !may_defer
                    && !self.may_generate_values(statement, catalog)
                    && !self.may_write_by_row_order(statement, catalog)
            }
        }
    }

    /// Whether a query or write depends on something that the reference does not reproduce.
    fn is_beyond_reference(&self, step: &Step, statement: &Statement, catalog: &Catalog) -> bool {
        // The reference sees the temporary relations of all sessions.
        let may_miss_temporary = step.outcome.result.reply().is_none()
            && self.tokens.iter().any(|name| catalog.temporary_id(name).is_some());
        // Any part of a compound statement may generate values or depend on row order.
        let is_compound = statement.ctes().iter().any(|cte| matches!(cte.body, CteBody::Write(_)));
        let skips_locked = self.tokens.windows(2).any(|pair| pair == ["skip", "locked"]);
        may_miss_temporary || self.calls_session_function() || is_compound || skips_locked
    }

    /// Whether a write may draw values for an identity column. Each gateway takes those from its
    /// own block of the sequence.
    fn may_generate_values(&self, statement: &Statement, catalog: &Catalog) -> bool {
        let has_identity = |name: &str| {
            let table = catalog.table(name);
            table
                .is_some_and(|table| table.columns.iter().any(|column| column.has_volatile_default))
        };
        let sets_generated_default = |table: &Table| {
            let mut actions =
                table.foreign_keys.iter().flat_map(|key| [key.on_delete, key.on_update]);
            actions.any(|action| action == ReferentialAction::SetDefault)
                && has_identity(&table.name)
        };
        let generates_directly = match statement {
            Statement::Insert(insert) => has_identity(&insert.table.text),
            Statement::Update(update) => {
                has_identity(&update.table.text) && self.has_any(&["default"])
            }
            _ => false,
        };
        generates_directly || catalog.tables.values().any(|table| sets_generated_default(table))
    }

    /// Whether the effect of a write may depend on the order in which it reads rows.
    fn may_write_by_row_order(&self, statement: &Statement, catalog: &Catalog) -> bool {
        // The first of several conflicting or joined rows wins.
        let has_competing_rows = match statement {
            Statement::Insert(_) => {
                self.has_any(&["conflict", "ignore", "replace", "duplicate"])
                    && self.has_any(&["from", "table"])
            }
            Statement::Update(update) => !update.from.is_empty(),
            _ => false,
        };
        has_competing_rows
            || self.has_any(&ORDER_SENSITIVE_WORDS)
            || self.calls_any(&ORDER_SENSITIVE_FUNCTIONS)
            || self.chooses_among_ties
            || self.calls_any(&["array"])
            || self.names_view(catalog)
    }
}

/// Whether a query reads a value that the reference cannot know, which a view may hide from its
/// text: the result of a function like `nextval`, or the ID of a row that its own transaction
/// inserted.
pub(super) fn reads_unknown_values(step: &Step, query: &Query, cluster: &Cluster) -> bool {
    let catalog = cluster.gateway().catalog().clone();
    let mut binder = Binder::new(&catalog, &cluster.session_settings(/* session */ 0));
    let query = Query { locks: Vec::new(), ..query.clone() };
    let Ok(bound) = binder.bind(&query) else { return false };
    is_volatile_plan(&bound.plan)
        || (step.outcome.trace.had_writes && reads_row_id(&bound.plan, &mut Vec::new()))
}

/// Whether an expression of the plan reads a row ID. `row_ids` collects the columns that hold one.
fn reads_row_id(plan: &LogicalPlan, row_ids: &mut Vec<ColumnId>) -> bool {
    if matches!(plan.operation, LogicalOp::Scan(_)) {
        row_ids.extend(plan.columns.last().copied());
    }
    let mut found = false;
    plan.for_each_input(&mut |input| found |= reads_row_id(input, row_ids));
    plan.for_each_expr(&mut |expr| found |= expr_reads_row_id(expr, row_ids));
    found
}

fn expr_reads_row_id(expr: &PlanExpr, row_ids: &mut Vec<ColumnId>) -> bool {
    let mut found = matches!(expr, Expr::Column(column) if row_ids.contains(column));
    expr.for_each_child(&mut |operand| found |= expr_reads_row_id(operand, row_ids));
    found || expr.subquery().is_some_and(|query| reads_row_id(query, row_ids))
}

/// Whether everything that a write reads has only one correct value. `None` if it cannot be bound.
fn has_exact_input(statement: &Statement, cluster: &mut Cluster) -> Option<bool> {
    let catalog = cluster.gateway().catalog().clone();
    let mut binder = Binder::new(&catalog, &cluster.session_settings(/* session */ 0));
    let (table, alias, joined, exprs) = match statement {
        Statement::Insert(insert) => {
            let rows = insert.rows.as_ref()?;
            let with = insert.with.iter().chain(&rows.with).cloned().collect();
            let plan = binder.bind(&Query { with, ..rows.clone() }).ok()?.plan;
            return Some(Analysis::new(cluster, binder.columns).is_exact(&plan));
        }
        Statement::Update(update) => {
            let values = update.assignments.iter().map(|assignment| &assignment.value);
            let exprs = Vec::from_iter(values.chain(&update.filter));
            (&update.table, &update.alias, &update.from, exprs)
        }
        Statement::Delete(delete) => {
            (&delete.table, &delete.alias, &delete.using, Vec::from_iter(&delete.filter))
        }
        _ => return None,
    };
    let table = catalog.tables.get(&table.text)?;
    let DmlTarget { plan, scope } = binder.bind_dml_target(table, alias.as_ref(), joined).ok()?;
    let bound = exprs.into_iter().map(|expr| binder.bind_scalar(expr, &scope).ok());
    let bound: Vec<_> = bound.collect::<Option<_>>()?;
    let mut analysis = Analysis::new(cluster, binder.columns);
    Some(analysis.is_exact(&plan) && bound.iter().all(|expr| analysis.reads_exact_values(expr)))
}
