//! What a query asks for, said in operations on rows. It does not say yet where they are done, nor in which order tables
//! are joined.
//!
//! Every column that comes into being has a number of its own in the whole statement. So an operation can move below
//! another without a change to its expressions, and a query within a row's expression simply names columns of that row.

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

/// The number of a column in a statement.
pub type ColumnId = u32;

/// An expression in a plan.
pub type PlanExpr = Expr<ColumnId, Box<Plan>>;

/// An operation with those that give it rows.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// What is done.
    pub operation: Operation,
    /// The columns of what comes out, in their order.
    pub columns: Vec<ColumnId>,
}

/// What is done with rows.
#[derive(Clone, Debug, PartialEq)]
pub enum Operation {
    /// Rows that were written out.
    Values(Vec<Vec<PlanExpr>>),
    /// The rows of a table; the number of each row is the last column.
    Scan(Rc<Table>),
    /// Rows for which all conditions hold.
    Filter(Box<Plan>, Vec<PlanExpr>),
    /// A value for each column, of each row.
    Project(Box<Plan>, Vec<PlanExpr>),
    /// Rows of several sources together, if all conditions hold. The order does not matter.
    Inner(Vec<Plan>, Vec<PlanExpr>),
    /// Partners, and rows without any.
    Outer(Box<Outer>),
    /// One row for all that are equal in the keys.
    Group(Box<Group>),
    /// Each row with values from those round it; their columns come last.
    Window(Box<Plan>, Vec<WindowCall>),
    /// Numbers from one to another, with a step between them.
    Series(Box<[PlanExpr; 3]>),
    /// Rows in an order.
    Sort(Box<Plan>, Vec<SortKey>),
    /// So many rows at most, after so many that are skipped.
    Limit(Box<Plan>, u64, Option<u64>),
    /// Each row once.
    Distinct(Box<Plan>),
    /// Of rows that are equal in some columns, the first one.
    First(Box<Plan>, Vec<ColumnId>),
    /// Each row with those that a query gives for it.
    Lateral(Box<Lateral>),
    /// UNION and its like.
    Set(SetOperator, Vec<Plan>),
    /// Rows from which others follow, and from these others again.
    Recursive(Box<Recursive>),
    /// The rows that the last round of a recursive query gave, by its number.
    Round(u32),
}

/// Each row with those that a query gives for it.
#[derive(Clone, Debug, PartialEq)]
pub struct Lateral {
    /// Where rows come from.
    pub left: Plan,
    /// The query, which names columns of such a row.
    pub right: Plan,
    /// Whether a row stays for which it gives none.
    pub outer: bool,
}

/// Rows from which others follow, until no new ones come.
#[derive(Clone, Debug, PartialEq)]
pub struct Recursive {
    /// Its number in the statement.
    pub number: u32,
    /// The first rows.
    pub base: Plan,
    /// What follows from the rows of a round.
    pub next: Plan,
    /// Whether equal rows stay.
    pub all: bool,
    /// How many rows are wanted at most.
    pub most: Option<u64>,
}

/// A join that keeps rows without a partner.
#[derive(Clone, Debug, PartialEq)]
pub struct Outer {
    /// Whose rows stay.
    pub left: Plan,
    /// The other side.
    pub right: Plan,
    /// Whether those of the right side stay too.
    pub full: bool,
    /// Which rows are partners.
    pub on: Vec<PlanExpr>,
}

/// One row for all that are equal in the keys.
#[derive(Clone, Debug, PartialEq)]
pub struct Group {
    /// Where rows come from.
    pub input: Plan,
    /// The keys. Their columns come first.
    pub keys: Vec<PlanExpr>,
    /// What is counted and summed.
    pub calls: Vec<AggregateCall>,
}

/// An aggregate function with what it is given.
#[derive(Clone, Debug, PartialEq)]
pub struct AggregateCall {
    /// Which one.
    pub function: Aggregate,
    /// Of what; none means of rows.
    pub argument: Option<PlanExpr>,
    /// What stands between texts that are joined.
    pub separator: Option<PlanExpr>,
    /// Whether equal values count once.
    pub distinct: bool,
    /// Which rows count.
    pub filter: Option<PlanExpr>,
}

/// A window function with what it looks at.
#[derive(Clone, Debug, PartialEq)]
pub struct WindowCall {
    /// Which one.
    pub function: WindowFunction,
    /// The aggregate, if it is one; its expressions stand in `given` too.
    pub aggregate: Option<(Aggregate, bool)>,
    /// What it is given.
    pub given: Vec<PlanExpr>,
    /// Which rows count for the aggregate.
    pub filter: Option<PlanExpr>,
    /// PARTITION BY.
    pub partition: Vec<PlanExpr>,
    /// ORDER BY: by what, whether the greatest comes first, whether NULL does.
    pub order: Vec<(PlanExpr, bool, bool)>,
    /// Which rows round each row count.
    pub frame: Frame,
}

/// Which rows round a row count.
#[derive(Clone, Debug, PartialEq)]
pub struct Frame {
    /// In what it is measured.
    pub unit: FrameUnit,
    /// The first row.
    pub from: Edge<Value>,
    /// The last row.
    pub to: Edge<Value>,
    /// Which of them do not count after all.
    pub without: Without,
}

impl Default for Frame {
    /// What counts if nothing is said: all rows up to this one and its peers.
    fn default() -> Self {
        let unit = FrameUnit::Range;
        Self { unit, from: Edge::First, to: Edge::Here, without: Without::Nothing }
    }
}

impl Group {
    /// How many values carry the partial results of a group.
    #[must_use]
    pub fn width(&self) -> usize {
        self.calls.iter().map(|it| it.function.width()).sum()
    }
}

impl WindowCall {
    /// All of its expressions.
    pub fn exprs(&self) -> impl Iterator<Item = &PlanExpr> {
        let order = self.order.iter().map(|it| &it.0);
        self.given.iter().chain(&self.filter).chain(&self.partition).chain(order)
    }

    /// All of its expressions, to be changed.
    pub fn exprs_mut(&mut self) -> impl Iterator<Item = &mut PlanExpr> {
        let order = self.order.iter_mut().map(|it| &mut it.0);
        self.given.iter_mut().chain(&mut self.filter).chain(&mut self.partition).chain(order)
    }
}

/// A column by which rows are put in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SortKey {
    /// The column.
    pub column: ColumnId,
    /// Whether the greatest comes first.
    pub descending: bool,
    /// Whether NULL comes before all others.
    pub nulls_first: bool,
}

/// What is known of a column of a statement.
#[derive(Clone, Debug)]
pub struct Known {
    /// Its name.
    pub name: String,
    /// What it holds, if that can be known before the rows.
    pub kind: Option<Type>,
    /// The table from which it comes as it is, the place there, and the number of the table's first column.
    pub source: Option<(Rc<Table>, usize, ColumnId)>,
}

impl Plan {
    /// Shows each expression of this operation alone.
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

    /// The plans that give this one its rows.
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

    /// The tables that this plan reads, those of queries in its expressions too.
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
