//! Finds the rows that a physical plan may read, without running it.
//!
//! Transactions use this to detect conflicts. `for_each_scan` reports each table with the
//! conditions of the filter directly above its scan, and [`may_satisfy`] tests a written row
//! against them. For example, a plan for `WHERE balance < 0` is not affected by a row whose balance
//! is 10. Both functions err on the side of reporting a conflict.

use super::{Executor, PhysicalAggregate, PhysicalExpr, PhysicalPlan, ResourceMeter, SubPlan};
use crate::optimizer::has_volatile_call;
use crate::plan::Expr;
use crate::storage::AccessPath;
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{Dialect, Value};

/// Receives a table name and conditions that all rows read from it satisfy.
type ScanVisitor<'v> = &'v mut dyn FnMut(&str, &[PhysicalExpr]);

/// The nodes of a plan that a traversal reports.
enum PlanPart<'p> {
    /// A table, and the conditions that all rows read from it satisfy.
    Scan(&'p str, &'p AccessPath, &'p [PhysicalExpr]),
    Expr(&'p PhysicalExpr),
}

type PlanVisitor<'v, 'f> = &'v mut Visitor<'f>;

struct Visitor<'f> {
    on_part: &'f mut dyn FnMut(PlanPart<'_>),
    /// Columns and literals are most of the nodes, and a search for scans can skip them.
    needs_leaves: bool,
}

impl PhysicalPlan {
    /// Visits every table scan, including those in subqueries.
    pub fn for_each_scan(&self, visit: ScanVisitor<'_>) {
        let on_part = &mut |part: PlanPart<'_>| {
            if let PlanPart::Scan(table, _, filter) = part {
                visit(table, filter);
            }
        };
        self.visit_parts(&[], &mut Visitor { on_part, needs_leaves: false });
    }

    /// Visits every expression and subexpression, including those in subqueries.
    pub(crate) fn for_each_expr(&self, visit: &mut dyn FnMut(&PhysicalExpr)) {
        let on_part = &mut |part: PlanPart<'_>| {
            if let PlanPart::Expr(expr) = part {
                visit(expr);
            }
        };
        self.visit_parts(&[], &mut Visitor { on_part, needs_leaves: true });
    }

    /// Visits the table and the access path of every scan, including those in subqueries.
    pub fn for_each_access(&self, visit: &mut dyn FnMut(&str, &AccessPath)) {
        let on_part = &mut |part: PlanPart<'_>| {
            if let PlanPart::Scan(table, access, _) = part {
                visit(table, access);
            }
        };
        self.visit_parts(&[], &mut Visitor { on_part, needs_leaves: false });
    }

    /// `filter` holds the conditions of the parent operator, if that is a filter.
    fn visit_parts(&self, filter: &[PhysicalExpr], visit: PlanVisitor<'_, '_>) {
        match self {
            Self::Scan(table, access, _) => {
                (visit.on_part)(PlanPart::Scan(table, access, filter));
                if let AccessPath::Index { ranges, .. } = access {
                    for range in ranges {
                        visit_exprs(
                            range.prefix.iter().chain(&range.low).chain(&range.high),
                            visit,
                        );
                    }
                }
            }
            Self::StageOutput(_) => {}
            Self::Values(rows) => visit_exprs(rows.iter().flatten(), visit),
            Self::FunctionScan { calls, .. } => visit_exprs(calls, visit),
            Self::Probe(probe) => probe.input.visit_parts(&[], visit),
            Self::Filter(input, conditions) => {
                input.visit_parts(conditions, visit);
                visit_exprs(conditions, visit);
            }
            Self::Project(input, exprs) => {
                input.visit_parts(&[], visit);
                visit_exprs(exprs, visit);
            }
            Self::Join(join) => {
                join.left.visit_parts(&[], visit);
                join.right.visit_parts(&[], visit);
                visit_exprs(join.keys.iter().flat_map(|key| [&key.probe, &key.build]), visit);
                visit_exprs(&join.residual, visit);
            }
            Self::Aggregate(aggregate) => {
                aggregate.input.visit_parts(&[], visit);
                visit_exprs(aggregate.calls.iter().flat_map(PhysicalAggregate::exprs), visit);
                visit_exprs(&aggregate.keys, visit);
            }
            Self::Window(input, windows) => {
                input.visit_parts(&[], visit);
                for window in windows {
                    visit_exprs(window.aggregate.iter().flat_map(PhysicalAggregate::exprs), visit);
                    visit_exprs(&window.args, visit);
                    visit_exprs(window.order_by.iter().map(|key| &key.expr), visit);
                    visit_exprs(&window.partition_by, visit);
                }
            }
            Self::Lateral { input, subquery, .. } => {
                input.visit_parts(&[], visit);
                visit_subquery(subquery, visit);
            }
            Self::Sort { input, .. }
            | Self::Limit { input, .. }
            | Self::Distinct(input)
            | Self::DistinctOn(input, _) => input.visit_parts(&[], visit),
            Self::Set(_, inputs) => inputs.iter().for_each(|input| input.visit_parts(&[], visit)),
        }
    }
}

fn visit_exprs<'e>(exprs: impl IntoIterator<Item = &'e PhysicalExpr>, visit: PlanVisitor<'_, '_>) {
    for expr in exprs {
        visit_expr(expr, visit);
    }
}

#[inline]
fn visit_expr(expr: &PhysicalExpr, visit: PlanVisitor<'_, '_>) {
    if visit.needs_leaves || !matches!(expr, Expr::Column(_) | Expr::Literal(_)) {
        visit_tree(expr, visit);
    }
}

fn visit_tree(expr: &PhysicalExpr, visit: PlanVisitor<'_, '_>) {
    (visit.on_part)(PlanPart::Expr(expr));
    if let Some(subquery) = expr.subquery() {
        visit_subquery(subquery, visit);
    }
    expr.for_each_child(&mut |child| visit_expr(child, visit));
}

/// A materialized subquery is a stage of its own, and so is not part of this plan.
fn visit_subquery(subquery: &SubPlan, visit: PlanVisitor<'_, '_>) {
    if let SubPlan::Correlated { plan, .. } = subquery {
        plan.visit_parts(&[], visit);
    }
}

/// Whether `expr` contains a subquery at any depth.
pub fn has_subquery(expr: &PhysicalExpr) -> bool {
    let mut found = expr.subquery().is_some();
    expr.for_each_child(&mut |child| found = found || has_subquery(child));
    found
}

/// Whether evaluating `expr` may call a volatile function, including in a correlated subquery.
pub(super) fn is_volatile(expr: &PhysicalExpr) -> bool {
    let mut found = false;
    let on_part = &mut |part: PlanPart<'_>| {
        if let PlanPart::Expr(subexpression) = part {
            found = found || has_volatile_call(subexpression);
        }
    };
    visit_exprs([expr], &mut Visitor { on_part, needs_leaves: true });
    found
}

/// False only if a condition certainly rejects the row. One that cannot be evaluated from the row
/// alone, or that raises an error, counts as satisfied.
pub fn may_satisfy(row: &[Value], conditions: &[PhysicalExpr], dialect: Dialect) -> bool {
    // No statement pays for this test. Running out of memory only makes its answer cautious.
    const WORKING_MEMORY: u64 = 1 << 20;
    let memory = MemoryBudget::new(WORKING_MEMORY);
    let meter = ResourceMeter::default().with_memory(memory);
    let executor = Executor::scalar(dialect, &meter);
    let rejects = |condition: &PhysicalExpr| {
        !has_subquery(condition)
            && executor.evaluate_predicate(condition, row).is_ok_and(|truth| truth != Some(true))
    };
    !conditions.iter().any(rejects)
}
