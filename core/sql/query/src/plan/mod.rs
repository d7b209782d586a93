//! Logical plans: trees of relational operators that say what a query computes, but not where the
//! operators run or in which order tables are joined.
//!
//! The binder builds a logical plan from the syntax tree, the optimizer rewrites it, and the
//! distributed planner turns it into physical plans. For example,
//! `SELECT name FROM users WHERE age > 30` becomes:
//!
//! ```text
//! Project [#1]            columns: #1
//!   Filter [#2 > 30]      columns: #0 #1 #2 #3
//!     Scan users          columns: #0 (id), #1 (name), #2 (age), #3 (row ID)
//! ```
//!
//! Expressions refer to a column by its ID, which is unique within the statement, and not by its
//! position in a row. Operators can therefore move without rewriting their expressions, and a
//! correlated subquery refers to the columns of the enclosing query directly.
//!
//! A condition is stored as a list of its conjuncts, which the optimizer can move one by one.

mod column_set;
mod composite;
mod display;
mod expr;
mod function;
mod identity;
mod parameter;
pub mod size;

pub use column_set::ColumnSet;
pub use composite::{CompositeOp, ElementTest};
pub use display::format_expr;
pub(crate) use expr::SetReturningCall;
pub use expr::{ChainStep, ColumnComparison, Expr, ExprRewriter, WhenClause};
pub use function::{Aggregate, Function, Signature, Statistic, WindowFunction};
pub(crate) use parameter::unknown_value;
pub use parameter::{Arguments, Parameter};

use crate::catalog::Table;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{FrameBound, FrameExclusion, FrameUnit, SetOperator};
use shardlab_sql_value::{Type, Value};

/// Identifies a column within one statement. It indexes the statement's list of [`ColumnInfo`].
pub type ColumnId = u32;

/// An expression that refers to columns by ID and whose subqueries are logical plans.
pub type PlanExpr = Expr<ColumnId, Box<LogicalPlan>>;

/// An operator with its inputs, and the columns that it produces.
#[derive(Clone, Debug, PartialEq)]
pub struct LogicalPlan {
    pub operation: LogicalOp,
    /// Output columns, in order.
    pub columns: Vec<ColumnId>,
}

/// A relational operator. Its inputs are nested plans.
#[derive(Clone, Debug, PartialEq)]
pub enum LogicalOp {
    /// Rows that are given as expressions.
    Values(Vec<Vec<PlanExpr>>),
    /// Reads a table. The last output column is the hidden row ID.
    Scan(Rc<Table>),
    /// Keeps the input rows that satisfy all conjuncts.
    Filter(Box<LogicalPlan>, Vec<PlanExpr>),
    /// Computes one expression for each output column.
    Project(Box<LogicalPlan>, Vec<PlanExpr>),
    /// Joins any number of inputs on the conjuncts. The distributed planner chooses the join order.
    InnerJoin(Vec<LogicalPlan>, Vec<PlanExpr>),
    OuterJoin(Box<OuterJoin>),
    Aggregate(Box<Aggregation>),
    /// Appends one column per call.
    Window(Box<LogicalPlan>, Vec<WindowCall>),
    /// Runs set-returning functions in lockstep. Any other expression yields one row.
    FunctionScan {
        calls: Vec<PlanExpr>,
        with_ordinality: bool,
    },
    Sort(Box<LogicalPlan>, Vec<SortKey>),
    Limit {
        input: Box<LogicalPlan>,
        offset: u64,
        count: Option<u64>,
    },
    Distinct(Box<LogicalPlan>),
    /// Keeps the first input row for each value of these columns.
    DistinctOn(Box<LogicalPlan>, Vec<ColumnId>),
    Lateral(Box<LateralJoin>),
    /// UNION, INTERSECT or EXCEPT of the inputs.
    Set(SetOperator, Vec<LogicalPlan>),
    Recursive(Box<RecursiveCte>),
    /// Rows of the previous iteration of the recursive CTE with this ID.
    WorkTable(u32),
}

/// A join that evaluates its right side once for each row of its left side.
#[derive(Clone, Debug, PartialEq)]
pub struct LateralJoin {
    pub left: LogicalPlan,
    /// May reference columns of `left`.
    pub right: LogicalPlan,
    /// Whether a left row without a match is padded with NULLs, as in `LEFT JOIN LATERAL`.
    pub preserve_unmatched: bool,
}

/// `WITH RECURSIVE`: evaluates `base_term`, and then `recursive_term` on the latest rows until it
/// finds no more.
#[derive(Clone, Debug, PartialEq)]
pub struct RecursiveCte {
    /// The ID by which `LogicalOp::WorkTable` refers to this CTE.
    pub id: u32,
    /// The non-recursive term.
    pub base_term: LogicalPlan,
    pub recursive_term: LogicalPlan,
    pub union_all: bool,
    /// Pushed-down limit that ends iteration early.
    pub limit: Option<u64>,
}

/// A left or full outer join.
#[derive(Clone, Debug, PartialEq)]
pub struct OuterJoin {
    pub left: LogicalPlan,
    pub right: LogicalPlan,
    /// Whether this is a FULL join. Otherwise it is a LEFT join.
    pub full: bool,
    pub on: Vec<PlanExpr>,
}

/// Groups the input by `keys` and evaluates `calls` on each group.
#[derive(Clone, Debug, PartialEq)]
pub struct Aggregation {
    pub input: LogicalPlan,
    /// Grouping keys, which precede the aggregates in the output.
    pub keys: Vec<PlanExpr>,
    pub calls: Vec<AggregateCall>,
}

/// One call of an aggregate function, such as `sum(DISTINCT x) FILTER (WHERE y)`.
#[derive(Clone, Debug, PartialEq)]
pub struct AggregateCall {
    pub function: Aggregate,
    /// `None` for `count(*)`.
    pub argument: Option<PlanExpr>,
    /// For example, the delimiter of `string_agg` or the fraction of a percentile.
    pub second_argument: Option<PlanExpr>,
    pub distinct: bool,
    pub filter: Option<PlanExpr>,
    /// Empty unless the result depends on the order of the input (see `Aggregate::is_buffered`).
    pub order_by: Vec<OrderKey<PlanExpr>>,
}

/// One item of the ORDER BY clause of an aggregate or a window. `E` is a logical or a physical
/// expression.
#[derive(Clone, Debug, PartialEq)]
pub struct OrderKey<E> {
    pub expr: E,
    pub descending: bool,
    pub nulls_first: bool,
}

impl AggregateCall {
    pub(crate) fn new(function: Aggregate, argument: PlanExpr) -> Self {
        Self {
            function,
            argument: Some(argument),
            second_argument: None,
            distinct: false,
            filter: None,
            order_by: Vec::new(),
        }
    }

    pub(crate) fn exprs(&self) -> impl Iterator<Item = &PlanExpr> {
        let order = self.order_by.iter().map(|key| &key.expr);
        self.argument.iter().chain(&self.second_argument).chain(&self.filter).chain(order)
    }
}

/// One call of a window function, together with its OVER clause.
#[derive(Clone, Debug, PartialEq)]
pub struct WindowCall {
    pub function: WindowFunction,
    /// Set if `function` is `WindowFunction::Aggregate`. The aggregate's arguments are in `args`.
    pub aggregate: Option<WindowAggregate>,
    pub args: Vec<PlanExpr>,
    pub filter: Option<PlanExpr>,
    pub partition_by: Vec<PlanExpr>,
    pub order_by: Vec<OrderKey<PlanExpr>>,
    pub frame: WindowFrame,
}

/// An aggregate function that is called with an OVER clause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WindowAggregate {
    pub function: Aggregate,
    pub distinct: bool,
}

/// The rows around the current one that a window function sees, as in
/// `ROWS BETWEEN 2 PRECEDING AND CURRENT ROW`.
#[derive(Clone, Debug)]
pub struct WindowFrame {
    pub unit: FrameUnit,
    pub start: FrameBound<Value>,
    pub end: FrameBound<Value>,
    pub exclusion: FrameExclusion,
}

impl Default for WindowFrame {
    /// `RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW`.
    fn default() -> Self {
        Self {
            unit: FrameUnit::Range,
            start: FrameBound::UnboundedPreceding,
            end: FrameBound::CurrentRow,
            exclusion: FrameExclusion::NoOthers,
        }
    }
}

impl Aggregation {
    /// Number of columns that hold the calls' partial states, such as the sum and count of `avg`.
    #[must_use]
    pub fn state_width(&self) -> usize {
        self.calls.iter().map(|call| call.function.state_width()).sum()
    }
}

impl WindowCall {
    pub fn exprs(&self) -> impl Iterator<Item = &PlanExpr> {
        let order = self.order_by.iter().map(|key| &key.expr);
        self.args.iter().chain(&self.filter).chain(&self.partition_by).chain(order)
    }

    pub fn exprs_mut(&mut self) -> impl Iterator<Item = &mut PlanExpr> {
        let order = self.order_by.iter_mut().map(|key| &mut key.expr);
        self.args.iter_mut().chain(&mut self.filter).chain(&mut self.partition_by).chain(order)
    }
}

/// One item of a query's ORDER BY clause. The binder has made its expression a column of the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SortKey {
    pub column: ColumnId,
    pub descending: bool,
    pub nulls_first: bool,
}

/// The name, type and origin of the column with a given [`ColumnId`].
#[derive(Clone, Debug)]
pub struct ColumnInfo {
    pub name: String,
    /// `None` if not statically known.
    pub data_type: Option<Type>,
    /// `None` if the column is computed, and not read directly from a table.
    pub source: Option<ColumnSource>,
}

/// The table column that a scan reads.
#[derive(Clone, Debug)]
pub struct ColumnSource {
    pub table: Rc<Table>,
    /// The column's position in the table. The row ID follows the declared columns.
    pub position: usize,
    /// The ID of the scan's first column, which tells apart several scans of one table.
    pub first_column_id: ColumnId,
}

impl LogicalPlan {
    /// Visits the expressions of this operator, not of its inputs.
    pub fn for_each_expr<'p>(&'p self, visit: &mut dyn FnMut(&'p PlanExpr)) {
        match &self.operation {
            LogicalOp::Values(rows) => rows.iter().flatten().for_each(visit),
            LogicalOp::Filter(_, exprs)
            | LogicalOp::Project(_, exprs)
            | LogicalOp::InnerJoin(_, exprs) => {
                exprs.iter().for_each(visit);
            }
            LogicalOp::OuterJoin(outer) => outer.on.iter().for_each(visit),
            LogicalOp::FunctionScan { calls, .. } => calls.iter().for_each(visit),
            LogicalOp::Window(_, calls) => calls.iter().flat_map(WindowCall::exprs).for_each(visit),
            LogicalOp::Aggregate(aggregation) => {
                aggregation.keys.iter().for_each(&mut *visit);
                aggregation.calls.iter().flat_map(AggregateCall::exprs).for_each(visit);
            }
            _ => {}
        }
    }

    pub fn for_each_input<'p>(&'p self, visit: &mut dyn FnMut(&'p Self)) {
        match &self.operation {
            LogicalOp::Values(_)
            | LogicalOp::Scan(_)
            | LogicalOp::FunctionScan { .. }
            | LogicalOp::WorkTable(_) => {}
            LogicalOp::Filter(input, _)
            | LogicalOp::Project(input, _)
            | LogicalOp::Sort(input, _)
            | LogicalOp::Window(input, _)
            | LogicalOp::Limit { input, .. }
            | LogicalOp::DistinctOn(input, _)
            | LogicalOp::Distinct(input) => visit(input),
            LogicalOp::Lateral(lateral) => {
                visit(&lateral.left);
                visit(&lateral.right);
            }
            LogicalOp::InnerJoin(inputs, _) | LogicalOp::Set(_, inputs) => {
                inputs.iter().for_each(visit);
            }
            LogicalOp::OuterJoin(outer) => {
                visit(&outer.left);
                visit(&outer.right);
            }
            LogicalOp::Aggregate(aggregation) => visit(&aggregation.input),
            LogicalOp::Recursive(recursive) => {
                visit(&recursive.base_term);
                visit(&recursive.recursive_term);
            }
        }
    }

    /// Visits all scans, including those in subqueries.
    pub fn for_each_scan<'p>(&'p self, visit: &mut dyn FnMut(&'p Self)) {
        if let LogicalOp::Scan(_) = self.operation {
            visit(self);
        }
        self.for_each_expr(&mut |expr| visit_subquery_scans(expr, visit));
        self.for_each_input(&mut |input| input.for_each_scan(visit));
    }
}

fn visit_subquery_scans<'p>(expr: &'p PlanExpr, visit: &mut dyn FnMut(&'p LogicalPlan)) {
    if let Some(query) = expr.subquery() {
        query.for_each_scan(visit);
    }
    expr.for_each_child(&mut |child| visit_subquery_scans(child, visit));
}
