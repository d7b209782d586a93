//! Logical plans: relational operators, before choosing where they run or the join order.
//!
//! Column IDs are unique within a statement. Operators can therefore move without rewriting their
//! expressions, and correlated subqueries reference outer columns directly.

mod column_set;
mod composite;
mod display;
mod expr;
mod function;
mod identity;

pub use column_set::ColumnSet;
pub use composite::{CompositeOp, ElementTest};
pub use display::format_expr;
pub use expr::{Expr, ExprRewriter};
pub use function::{Aggregate, Function, Statistic, WindowFunction};

use crate::catalog::Table;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{FrameBound, FrameExclusion, FrameUnit, SetOperator};
use shardlab_sql_value::{Type, Value};

pub type ColumnId = u32;

/// An expression that refers to columns by ID and whose subqueries are logical plans.
pub type PlanExpr = Expr<ColumnId, Box<LogicalPlan>>;

#[derive(Clone, Debug, PartialEq)]
pub struct LogicalPlan {
    pub operation: LogicalOp,
    /// Output columns, in order.
    pub columns: Vec<ColumnId>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum LogicalOp {
    Values(Vec<Vec<PlanExpr>>),
    /// The last output column is the row ID.
    Scan(Rc<Table>),
    /// Input and conjuncts.
    Filter(Box<LogicalPlan>, Vec<PlanExpr>),
    Project(Box<LogicalPlan>, Vec<PlanExpr>),
    /// Inputs and join conjuncts. The distributed planner chooses the join order.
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
    DistinctOn(Box<LogicalPlan>, Vec<ColumnId>),
    Lateral(Box<LateralJoin>),
    /// UNION, INTERSECT or EXCEPT of the inputs.
    Set(SetOperator, Vec<LogicalPlan>),
    Recursive(Box<RecursiveCte>),
    /// Rows of the previous iteration of the recursive CTE with this ID.
    WorkTable(u32),
}

#[derive(Clone, Debug, PartialEq)]
pub struct LateralJoin {
    pub left: LogicalPlan,
    /// May reference columns of `left`.
    pub right: LogicalPlan,
    /// Preserves left rows without a match.
    pub preserve_unmatched: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct RecursiveCte {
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
    pub full: bool,
    pub on: Vec<PlanExpr>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Aggregation {
    pub input: LogicalPlan,
    /// Grouping keys, which precede the aggregates in the output.
    pub keys: Vec<PlanExpr>,
    pub calls: Vec<AggregateCall>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct AggregateCall {
    pub function: Aggregate,
    /// `None` for `count(*)`.
    pub argument: Option<PlanExpr>,
    /// For example, the delimiter of `string_agg` or the fraction of a percentile.
    pub second_argument: Option<PlanExpr>,
    pub distinct: bool,
    pub filter: Option<PlanExpr>,
    /// Expression, descending, nulls first. Empty unless the aggregate is buffered.
    pub order_by: Vec<(PlanExpr, bool, bool)>,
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
        let order = self.order_by.iter().map(|(expr, ..)| expr);
        self.argument.iter().chain(&self.second_argument).chain(&self.filter).chain(order)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct WindowCall {
    pub function: WindowFunction,
    /// For `WindowFunction::Aggregate`: the aggregate and its DISTINCT flag. Its arguments are in
    /// `args`.
    pub aggregate: Option<(Aggregate, bool)>,
    pub args: Vec<PlanExpr>,
    pub filter: Option<PlanExpr>,
    pub partition_by: Vec<PlanExpr>,
    /// ORDER BY: expression, descending, nulls first.
    pub order_by: Vec<(PlanExpr, bool, bool)>,
    pub frame: WindowFrame,
}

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
        let unit = FrameUnit::Range;
        Self {
            unit,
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
        self.calls.iter().map(|it| it.function.state_width()).sum()
    }
}

impl WindowCall {
    pub fn exprs(&self) -> impl Iterator<Item = &PlanExpr> {
        let order = self.order_by.iter().map(|(expr, ..)| expr);
        self.args.iter().chain(&self.filter).chain(&self.partition_by).chain(order)
    }

    pub fn exprs_mut(&mut self) -> impl Iterator<Item = &mut PlanExpr> {
        let order = self.order_by.iter_mut().map(|(expr, ..)| expr);
        self.args.iter_mut().chain(&mut self.filter).chain(&mut self.partition_by).chain(order)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SortKey {
    pub column: ColumnId,
    pub descending: bool,
    pub nulls_first: bool,
}

#[derive(Clone, Debug)]
pub struct ColumnInfo {
    pub name: String,
    /// `None` if not statically known.
    pub data_type: Option<Type>,
    /// For a column read directly from a table: the table, the column's position in it, and the ID
    /// of the scan's first column, which tells apart several scans of one table.
    pub source: Option<(Rc<Table>, usize, ColumnId)>,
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
        self.for_each_expr(&mut |it| visit_subquery_scans(it, visit));
        self.for_each_input(&mut |input| input.for_each_scan(visit));
    }
}

fn visit_subquery_scans<'p>(expr: &'p PlanExpr, visit: &mut dyn FnMut(&'p LogicalPlan)) {
    if let Some(query) = expr.subquery() {
        query.for_each_scan(visit);
    }
    expr.for_each_child(&mut |child| visit_subquery_scans(child, visit));
}
