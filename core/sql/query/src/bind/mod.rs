//! The binder: resolves names, checks types and turns a syntax tree into a logical plan.
//!
//! A [`Binder`] walks one statement. Each table scan and each computed value gets a new column ID,
//! which indexes [`Binder::columns`], and bound expressions refer to columns only by those IDs. For
//! example, `SELECT a + 1 FROM t WHERE b = '5'` over two integer columns becomes:
//!
//! ```text
//! Project #0 + 1       defines #3
//!   Filter #1 = 5      the untyped '5' has become an integer
//!     Scan t           defines #0 (a), #1 (b) and #2 (the row ID)
//! ```
//!
//! The files of this module each add the methods for one part of SQL. To follow a query, read
//! `query`, `select`, `from_clause` and `expression`, in that order. Most methods take these three
//! parameters:
//!
//! - `scope`, a [`Scope`], holds the columns that a name can refer to.
//! - `ctes`, a `CteScope`, holds the WITH queries that a table name can refer to.
//! - `calls`, a `CallCollector`, receives the aggregate, window and set-returning calls. Those need
//!   operators of their own, so the expression keeps only a column for each result.
//!
//! To *coerce* an expression is to convert it implicitly to the type that its context needs. The
//! crate's documentation defines the other terms, such as *untyped*, *chain* and *substatement*.

mod aggregate;
mod array;
mod builtin;
mod call;
mod call_collector;
mod cast;
mod chain;
mod clock;
mod coercion;
mod column_name;
mod cte;
mod definition;
mod dml;
mod expression;
mod from_clause;
mod group;
mod grouping_sets;
mod json;
mod key_list;
mod limit;
mod locking;
mod operator;
mod parameter;
mod quantified;
mod query;
mod record;
mod recursive;
mod refinement;
mod repeated_evaluation;
mod row_comparison;
mod scope;
mod select;
mod sequence;
mod sequence_guards;
mod session_info;
mod set_function;
mod subquery;
mod substatement;
mod temporal;
mod type_check;
mod window;
mod window_frame;

pub use clock::BoundCheck;
pub use definition::TypedExpr;
pub use dml::{DmlTarget, RowProjection};
pub use locking::{LockingQuery, LockingSelect, RowLockTarget};
pub use scope::Scope;
pub use sequence::{DeferredOutput, DeferredOutputs};
pub use substatement::{
    Substatement, SubstatementMode, SubstatementRequest, SubstatementResult, Substatements,
    writing_cte,
};

use crate::Settings;
pub(crate) use type_check::literal_type;

use crate::catalog::{Catalog, Table, TableColumn};
use crate::clock::readings;
use crate::executor::evaluate_constant;
use crate::optimizer::{RewriteContext, compile_scalar, push_conditions};
use crate::plan::size::{column_bytes, plan_bytes};
use crate::plan::{
    ColumnId, ColumnInfo, ColumnSet, ColumnSource, LogicalOp, LogicalPlan, PlanExpr,
};
use crate::system_names::catalog_refusal;
use crate::types::DeclaredType;
use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use call_collector::{CallCollector, ScalarContext};
use core::ops::Range;
use from_clause::FromItem;
use recursive::RecursiveReference;
use shardlab_base::text::nearest;
use shardlab_sql_syntax::ast::{Cte, Expr, Ident, Query};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::memory::{MemoryBudget, value_bytes};
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, limits};

/// Binds one statement.
#[derive(Debug)]
pub struct Binder<'c> {
    catalog: &'c Catalog,
    dialect: Dialect,
    /// The start times of the transaction and the statement.
    clock: [PlanExpr; 2],
    /// Whether an expression bound so far depends on the time.
    pub reads_clock: bool,
    /// Whether an expression bound so far calls `nextval` or one of its relatives.
    calls_sequences: bool,
    /// Column metadata, indexed by `ColumnId`.
    pub columns: Vec<ColumnInfo>,
    /// The table columns that expressions refer to by name, as opposed to through `*`.
    pub named_columns: Vec<TableColumn>,
    /// The computed columns whose type is refined (see `refinement`).
    refined_columns: BTreeMap<ColumnId, DeclaredType>,
    /// The name of the first column of each subquery in an expression, by the subquery's span.
    subquery_names: Vec<(Span, String)>,
    /// The occurrences of parameters that have no value, because the statement is only described.
    placeholders: Vec<parameter::Placeholder>,
    /// The columns that an outer join may pad with NULLs.
    null_extended_columns: ColumnSet,
    /// The outputs of grouping sets. A set makes the keys that it omits NULL, so these columns no
    /// longer obey their tables' constraints.
    grouping_set_columns: ColumnSet,
    /// Tables, views and CTEs bound so far; limited by `MAX_TABLE_REFS`.
    table_ref_count: usize,
    /// The FROM items bound so far, at any depth. Nested items precede their parents.
    from_items: Vec<FromItem>,
    /// The columns of inlined CTEs, to which locking clauses do not apply.
    cte_columns: Vec<Range<ColumnId>>,
    /// The output columns of the substatements bound so far, by their spans.
    substatement_outputs: Vec<(Span, Vec<ColumnInfo>)>,
    /// Comparisons of row values, such as `(a, b) < (1, 2)`; limited by `MAX_ROW_COMPARISONS`.
    row_comparison_count: usize,
    /// Pays for the plan (see `plan::size`), and for the values that `eval_constant` returns.
    memory: Cow<'c, MemoryBudget>,
    /// Nesting depth of view and CTE expansion.
    depth: u16,
    next_recursive_cte_id: u32,
    /// Length of the prefix of `catalog.statement_ctes` (the WITH clause of the enclosing INSERT,
    /// UPDATE or DELETE) that is in scope. A CTE sees only those before it, and a view sees none.
    visible_statement_ctes: usize,
    /// Leaves the expressions of the outermost VALUES for the target columns to coerce.
    pub is_insert_source: bool,
}

/// The plan of a query, with the names of its result.
#[derive(Clone, Debug)]
pub struct BoundQuery {
    pub plan: LogicalPlan,
    /// Names the leading columns of `plan`. Any others serve only ORDER BY, and are dropped later.
    pub output_names: Vec<String>,
}

/// A column of a query's result.
#[derive(Clone, Debug, PartialEq)]
pub struct ResultColumn {
    pub name: String,
    /// `None` if the column is untyped.
    pub data_type: Option<Type>,
}

impl From<ResultColumn> for ColumnInfo {
    fn from(ResultColumn { name, data_type }: ResultColumn) -> Self {
        Self { name, data_type, source: None }
    }
}

/// Puts an operator on top of `input` that has the same columns, such as a filter or a sort.
fn with_same_columns(
    input: LogicalPlan,
    operation: impl FnOnce(Box<LogicalPlan>) -> LogicalOp,
) -> LogicalPlan {
    LogicalPlan { columns: input.columns.clone(), operation: operation(input.into()) }
}

/// The visible CTEs of one WITH clause, linked to the enclosing clauses.
#[derive(Clone, Copy, Debug, Default)]
struct CteScope<'w> {
    ctes: &'w [Cte],
    /// The enclosing queries' columns, which the CTEs may refer to.
    outer_scope: Option<&'w Scope<'w>>,
    /// The recursive CTE being bound.
    recursive: Option<&'w RecursiveReference>,
    parent: Option<&'w Self>,
}

impl<'c> Binder<'c> {
    #[must_use]
    pub fn new(catalog: &'c Catalog, settings: &Settings) -> Self {
        let visible_statement_ctes = catalog.statement_ctes.len();
        Self {
            catalog,
            dialect: settings.dialect,
            clock: readings(settings).map(PlanExpr::Literal),
            reads_clock: false,
            calls_sequences: false,
            columns: Vec::new(),
            named_columns: Vec::new(),
            refined_columns: BTreeMap::new(),
            subquery_names: Vec::new(),
            placeholders: Vec::new(),
            null_extended_columns: ColumnSet::default(),
            grouping_set_columns: ColumnSet::default(),
            table_ref_count: 0,
            from_items: Vec::new(),
            cte_columns: Vec::new(),
            substatement_outputs: Vec::new(),
            row_comparison_count: 0,
            memory: Cow::Owned(MemoryBudget::new(settings.memory_limit)),
            depth: 0,
            next_recursive_cte_id: 0,
            visible_statement_ctes,
            is_insert_source: false,
        }
    }

    /// Binds within the room that is left in `memory`, but leaves no charge there. This suits a
    /// result that is dropped, or that goes on to the distributed planner, which charges it.
    #[must_use]
    pub fn within(self, memory: &MemoryBudget) -> Self {
        Self { memory: Cow::Owned(memory.clone()), ..self }
    }

    /// Charges `memory` for everything that is bound. This suits a result that the statement keeps,
    /// such as a CHECK constraint.
    #[must_use]
    pub fn charging(self, memory: &'c MemoryBudget) -> Self {
        Self { memory: Cow::Borrowed(memory), ..self }
    }

    /// Binds a query that has no enclosing query.
    pub fn bind(&mut self, query: &Query) -> SqlResult<BoundQuery> {
        let outer_ctes = None;
        self.bind_query(query, &Scope::default(), outer_ctes)
    }

    /// Counts a reference to a table, view or CTE against `MAX_TABLE_REFS`.
    fn count_table_ref(&mut self) -> SqlResult<()> {
        self.table_ref_count += 1;
        if self.table_ref_count > limits::MAX_TABLE_REFS {
            let message = format!(
                "statement has more than {} table references, including those in views",
                limits::MAX_TABLE_REFS
            );
            return Err(SqlError::new(SqlState::StatementTooComplex, message));
        }
        Ok(())
    }

    /// Pushes down the filters of a subquery, and charges any copies of them to the statement.
    fn push_down_filters(&self, plan: LogicalPlan) -> LogicalPlan {
        let context = RewriteContext { columns: &self.columns, memory: &self.memory };
        push_conditions(plan, Vec::new(), context)
    }

    fn result_columns(&self, bound: &BoundQuery) -> Vec<ResultColumn> {
        let column = |(name, id): (&String, &ColumnId)| ResultColumn {
            name: name.clone(),
            data_type: self.columns[*id as usize].data_type,
        };
        bound.output_names.iter().zip(&bound.plan.columns).map(column).collect()
    }

    /// Resolves untyped subquery outputs to TEXT, as PostgreSQL does.
    fn resolve_unknown_types(&mut self, plan: &LogicalPlan) {
        if self.dialect.is_sqlite() {
            return;
        }
        for id in &plan.columns {
            self.columns[*id as usize].data_type.get_or_insert(Type::Text);
        }
    }

    /// Plans a table scan, with the row ID as the last column.
    pub fn bind_scan(&mut self, table: &Rc<Table>) -> SqlResult<LogicalPlan> {
        self.count_table_ref()?;
        let first_column_id = self.columns.len() as ColumnId;
        let mut columns = Vec::with_capacity(table.columns.len() + 1);
        let types = table.columns.iter().map(|column| (column.name.as_str(), column.data_type));
        for (position, (name, data_type)) in types.chain([("rowid", Type::BigInt)]).enumerate() {
            // `first_column_id` tells apart several scans of the same table.
            let source = Some(ColumnSource { table: Rc::clone(table), position, first_column_id });
            let name = [&table.name, ".", name].concat();
            self.memory.charge(column_bytes(&name))?;
            columns.push(self.add_column(ColumnInfo { name, data_type: Some(data_type), source }));
        }
        let plan = definition::filter_partition(
            table,
            LogicalPlan { operation: LogicalOp::Scan(Rc::clone(table)), columns },
        )?;
        self.memory.charge(plan_bytes(&plan))?;
        Ok(plan)
    }

    /// Binds an expression in which aggregates and window functions are not allowed.
    pub fn bind_scalar(&mut self, expr: &Expr, scope: &Scope<'_>) -> SqlResult<PlanExpr> {
        let ctes = None;
        self.bind_expr(expr, scope, ctes, &mut CallCollector::forbidden(ScalarContext::Other))
    }

    /// Like `bind_scalar`, but the result must be boolean.
    pub fn bind_predicate(&mut self, expr: &Expr, scope: &Scope<'_>) -> SqlResult<PlanExpr> {
        let condition = self.bind_scalar(expr, scope)?;
        self.require_boolean(&condition, expr.span)?;
        Ok(condition)
    }

    /// Binds and evaluates an expression without column references. If it has a parameter without a
    /// value, the result is NULL. Any failure to evaluate it, except for lack of memory or a data
    /// exception (SQLSTATE class 22), is reported as "expected a constant expression".
    pub fn eval_constant(&mut self, expr: &Expr) -> SqlResult<Value> {
        let placeholder_count = self.placeholders.len();
        let bound = self.bind_scalar(expr, &Scope::default())?;
        if self.placeholders.len() > placeholder_count {
            return Ok(Value::Null);
        }
        let input_columns = &[];
        let value = compile_scalar(&bound, input_columns)
            .and_then(|compiled| evaluate_constant(&compiled, self.dialect, &self.memory));
        let value = value.map_err(|error| match error.state {
            SqlState::OutOfMemory => error,
            state if state.code().starts_with("22") => error.with_span(expr.span),
            _ => {
                let message = "expected a constant expression";
                SqlError::at(SqlState::FeatureNotSupported, expr.span, message)
            }
        })?;
        self.memory.charge(value_bytes(&value))?;
        Ok(value)
    }

    /// A reference to a column that the statement names, which is recorded in `named_columns`.
    fn bind_named_column(&mut self, id: ColumnId) -> PlanExpr {
        if let Some(ColumnInfo { source: Some(ColumnSource { table, position, .. }), .. }) =
            self.columns.get(id as usize)
        {
            self.named_columns.push(TableColumn { table: Rc::clone(table), position: *position });
        }
        PlanExpr::Column(id)
    }

    fn next_column_id(&self) -> ColumnId {
        self.columns.len() as ColumnId
    }

    fn add_column(&mut self, info: ColumnInfo) -> ColumnId {
        self.columns.push(info);
        self.columns.len() as ColumnId - 1
    }

    /// Adds a column that has the type of `expr`.
    fn add_computed_column(&mut self, name: &str, expr: &PlanExpr) -> ColumnId {
        let data_type = self.infer_type(expr);
        let id = self.add_column(ColumnInfo { name: name.into(), data_type, source: None });
        self.set_refined_type(id, self.refined_type_of(expr));
        id
    }

    fn unknown_table_error(&self, name: &Ident) -> SqlError {
        if let Some(refusal) = catalog_refusal(name) {
            return refusal;
        }
        if self.catalog.sequences.contains_key(&name.text) {
            return unsupported("reading a sequence as a table").with_span(name.span);
        }

        let error = SqlError::at(
            SqlState::UndefinedTable,
            name.span,
            format!("relation \"{}\" does not exist", name.text),
        );
        error.with_suggestion(nearest(&name.text, self.catalog.relation_names()))
    }
}
