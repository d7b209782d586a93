//! Logical plans: relational operators without placement or join order.
//!
//! Column IDs are unique within a statement. Operators can therefore move without rewriting their
//! expressions, and correlated subqueries reference outer columns directly.

mod expr;
mod function;
mod ids;
mod show;

pub use expr::{Expr, Turn};
pub use function::{Aggregate, Function, WindowFunction};
pub use ids::Ids;
pub use show::shown;

use super::catalog::Table;
use super::parse::ast::{Edge, FrameUnit, SetOperator, Without};
use super::value::{Type, Value};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

pub type ColumnId = u32;

pub type PlanExpr = Expr<ColumnId, Box<Plan>>;

#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    pub operation: Operation,
    /// Output columns, in order.
    pub columns: Vec<ColumnId>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Operation {
    Values(Vec<Vec<PlanExpr>>),
    /// The last output column is the row ID.
    Scan(Rc<Table>),
    /// Input and conjuncts.
    Filter(Box<Plan>, Vec<PlanExpr>),
    Project(Box<Plan>, Vec<PlanExpr>),
    /// N-ary join; the distributed planner chooses the order.
    Inner(Vec<Plan>, Vec<PlanExpr>),
    Outer(Box<Outer>),
    Group(Box<Group>),
    /// Appends one column per call.
    Window(Box<Plan>, Vec<WindowCall>),
    /// `generate_series`: start, stop, step.
    Series(Box<[PlanExpr; 3]>),
    Sort(Box<Plan>, Vec<SortKey>),
    /// Input, offset, count.
    Limit(Box<Plan>, u64, Option<u64>),
    Distinct(Box<Plan>),
    First(Box<Plan>, Vec<ColumnId>),
    Lateral(Box<Lateral>),
    Set(SetOperator, Vec<Plan>),
    Recursive(Box<Recursive>),
    /// Rows of the previous iteration of the recursive CTE with this ID.
    Round(u32),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Lateral {
    pub left: Plan,
    /// May reference columns of `left`.
    pub right: Plan,
    /// Preserves left rows without a match.
    pub outer: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Recursive {
    pub number: u32,
    /// The non-recursive term.
    pub base: Plan,
    /// The recursive term.
    pub next: Plan,
    pub all: bool,
    /// Pushed-down limit that ends iteration early.
    pub most: Option<u64>,
}

/// A left or full outer join.
#[derive(Clone, Debug, PartialEq)]
pub struct Outer {
    pub left: Plan,
    pub right: Plan,
    pub full: bool,
    pub on: Vec<PlanExpr>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Group {
    pub input: Plan,
    /// Grouping keys, which precede the aggregates in the output.
    pub keys: Vec<PlanExpr>,
    pub calls: Vec<AggregateCall>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct AggregateCall {
    pub function: Aggregate,
    /// `None` for `count(*)`.
    pub argument: Option<PlanExpr>,
    /// Delimiter of `string_agg`.
    pub separator: Option<PlanExpr>,
    pub distinct: bool,
    pub filter: Option<PlanExpr>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct WindowCall {
    pub function: WindowFunction,
    /// The aggregate and its DISTINCT flag; its arguments are in `args`.
    pub aggregate: Option<(Aggregate, bool)>,
    pub given: Vec<PlanExpr>,
    pub filter: Option<PlanExpr>,
    pub partition: Vec<PlanExpr>,
    /// ORDER BY: expression, descending, nulls first.
    pub order: Vec<(PlanExpr, bool, bool)>,
    pub frame: Frame,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Frame {
    pub unit: FrameUnit,
    pub from: Edge<Value>,
    pub to: Edge<Value>,
    pub without: Without,
}

impl Default for Frame {
    /// `RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW`.
    fn default() -> Self {
        let unit = FrameUnit::Range;
        Self { unit, from: Edge::First, to: Edge::Here, without: Without::Nothing }
    }
}

impl Group {
    /// Total number of partial-state columns.
    #[must_use]
    pub fn width(&self) -> usize {
        self.calls.iter().map(|it| it.function.width()).sum()
    }
}

impl WindowCall {
    pub fn exprs(&self) -> impl Iterator<Item = &PlanExpr> {
        let order = self.order.iter().map(|it| &it.0);
        self.given.iter().chain(&self.filter).chain(&self.partition).chain(order)
    }

    pub fn exprs_mut(&mut self) -> impl Iterator<Item = &mut PlanExpr> {
        let order = self.order.iter_mut().map(|it| &mut it.0);
        self.given.iter_mut().chain(&mut self.filter).chain(&mut self.partition).chain(order)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SortKey {
    pub column: ColumnId,
    pub descending: bool,
    pub nulls_first: bool,
}

#[derive(Clone, Debug)]
pub struct Known {
    pub name: String,
    /// `None` if not statically known.
    pub kind: Option<Type>,
    /// For a base column: its table, its position there, and the ID of the scan's first column.
    pub source: Option<(Rc<Table>, usize, ColumnId)>,
}

impl Plan {
    /// Visits the expressions of this operator, not of its inputs.
    pub fn expressions<'p>(&'p self, see: &mut dyn FnMut(&'p PlanExpr)) {
        match &self.operation {
            Operation::Values(rows) => rows.iter().flatten().for_each(see),
            Operation::Filter(_, parts)
            | Operation::Project(_, parts)
            | Operation::Inner(_, parts) => {
                parts.iter().for_each(see);
            }
            Operation::Outer(outer) => outer.on.iter().for_each(see),
            Operation::Series(parts) => parts.iter().for_each(see),
            Operation::Window(_, calls) => calls.iter().flat_map(WindowCall::exprs).for_each(see),
            Operation::Group(group) => {
                group.keys.iter().for_each(&mut *see);
                for call in &group.calls {
                    call.argument.iter().for_each(&mut *see);
                    call.separator.iter().for_each(&mut *see);
                    call.filter.iter().for_each(&mut *see);
                }
            }
            _ => {}
        }
    }

    pub fn inputs<'p>(&'p self, see: &mut dyn FnMut(&'p Self)) {
        match &self.operation {
            Operation::Values(_)
            | Operation::Scan(_)
            | Operation::Series(..)
            | Operation::Round(_) => {}
            Operation::Filter(input, _)
            | Operation::Project(input, _)
            | Operation::Sort(input, _)
            | Operation::Window(input, _)
            | Operation::Limit(input, ..)
            | Operation::First(input, _)
            | Operation::Distinct(input) => see(input),
            Operation::Lateral(lateral) => {
                see(&lateral.left);
                see(&lateral.right);
            }
            Operation::Inner(inputs, _) | Operation::Set(_, inputs) => inputs.iter().for_each(see),
            Operation::Outer(outer) => {
                see(&outer.left);
                see(&outer.right);
            }
            Operation::Group(group) => see(&group.input),
            Operation::Recursive(recursive) => {
                see(&recursive.base);
                see(&recursive.next);
            }
        }
    }

    /// Visits all scans, including those in subqueries.
    pub fn scans<'p>(&'p self, see: &mut dyn FnMut(&'p Self)) {
        if let Operation::Scan(_) = self.operation {
            see(self);
        }
        self.expressions(&mut |it| scans_of(it, see));
        self.inputs(&mut |input| input.scans(see));
    }
}

fn scans_of<'p>(expr: &'p PlanExpr, see: &mut dyn FnMut(&'p Plan)) {
    if let Some(query) = expr.own_query() {
        query.scans(see);
    }
    expr.parts(&mut |part| scans_of(part, see));
}
