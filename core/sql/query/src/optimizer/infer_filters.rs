//! Adds redundant filters that prune shards and shrink join inputs.
//!
//! In `a.k = b.k AND b.k IN (5, 6)`, nothing restricts the scan of `a` directly, so it would read
//! every shard. But the conditions imply `a.k IN (5, 6)`, which reads at most two.
//!
//! The pass walks the plan from the root. At each filter or join, it collects the values that each
//! column can have (`known_values`) and passes them along equalities. Wherever that shortens a
//! column's list, it adds the list as a condition and pushes it down. The values may also come from
//! a join input such as VALUES, from a subquery, or from the query that encloses a correlated
//! subquery. The pass also adds the conditions that an OR implies (`disjunctions`).

use super::RewriteContext;
use super::disjunctions::{common_conjuncts, restrict_to};
use super::has_subquery;
use super::key_lists::membership;
use super::known_values::KnownValues;
use crate::plan::size::{NODE_BYTES, expr_bytes};
use crate::plan::{ColumnId, Expr, LogicalOp, LogicalPlan, PlanExpr};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::operator::Comparison;

/// Adds implied filters throughout `plan`, whose own filters must have been pushed down. `outer`
/// holds the known values of the enclosing queries' columns.
pub(super) fn infer_filters(
    plan: &mut LogicalPlan,
    outer: &KnownValues,
    context: RewriteContext<'_>,
) {
    add_conditions(plan, implied_by_disjunctions(plan, context), context);
    if plan.conditions().iter().any(passes_values) {
        add_conditions(plan, implied_by_equalities(plan, outer, context), context);
    }

    // Values pass into subqueries, through the operand of IN and through outer references.
    let mut has_subqueries = false;
    plan.for_each_expr(&mut |expr| has_subqueries = has_subqueries || has_subquery(expr));
    if has_subqueries {
        let known = stated_values(plan, outer);
        for condition in plan.conditions_mut().into_iter().flatten() {
            restrict_in_subquery(condition, &known, context);
        }
        plan.rewrite_subqueries(&mut |query| infer_filters(query, &known, context));
    }

    // The right side of a lateral join sees the left row as a subquery sees its outer row.
    if let LogicalOp::Lateral(lateral) = &mut plan.operation {
        infer_filters(&mut lateral.left, outer, context);
        infer_filters(
            &mut lateral.right,
            &KnownValues::of_output(&lateral.left).with(outer),
            context,
        );
    } else {
        plan.rewrite_inputs(&mut |input| infer_filters(input, outer, context));
    }
}

/// Whether `condition` may carry known values from one column to another. A comparison with a
/// literal only states a value.
fn passes_values(condition: &PlanExpr) -> bool {
    let is_equality = matches!(condition, Expr::Compare(Comparison::Equal, _));
    (is_equality && condition.as_column_comparison().is_none()) || condition.subquery().is_some()
}

/// Appends `implied` to the conditions of `plan`, and pushes them down.
fn add_conditions(plan: &mut LogicalPlan, mut implied: Vec<PlanExpr>, context: RewriteContext<'_>) {
    if !implied.is_empty()
        && let Some(conditions) = plan.conditions_mut()
    {
        conditions.append(&mut implied);
        plan.push_down(Vec::new(), context);
    }
}

/// The join inputs into which a condition of `plan` could move. In a LEFT join, an ON condition can
/// move only to the right input, and a filter above the join only to the left one.
fn filterable_inputs(plan: &LogicalPlan) -> &[LogicalPlan] {
    match &plan.operation {
        LogicalOp::InnerJoin(inputs, _) => inputs,
        LogicalOp::OuterJoin(outer) if !outer.full => core::slice::from_ref(&outer.right),
        LogicalOp::Filter(input, _) => match &input.operation {
            LogicalOp::OuterJoin(outer) if !outer.full => core::slice::from_ref(&outer.left),
            _ => &[],
        },
        _ => &[],
    }
}

/// The conditions that the ORs of `plan` imply: first the terms that all branches share, and then,
/// for each join input, the part of each OR that concerns only that input.
fn implied_by_disjunctions(plan: &LogicalPlan, context: RewriteContext<'_>) -> Vec<PlanExpr> {
    let mut common = common_conjuncts(plan.conditions());
    common.retain(|term| context.try_grow(expr_bytes(term)));
    let mut implied = common.clone();
    for condition in plan.conditions() {
        if matches!(condition, Expr::Or(_) | Expr::InKeys(..)) {
            for input in filterable_inputs(plan) {
                let restricted = restrict_to(condition, &input.columns, &common);
                implied.extend(restricted.filter(|term| context.try_grow(expr_bytes(term))));
            }
        }
    }
    implied
}

/// The restrictions that already apply to the rows that `plan` accepts.
fn stated_values(plan: &LogicalPlan, outer: &KnownValues) -> KnownValues {
    let mut known = KnownValues::of_inputs(plan).with(outer);
    known.assume_literals(plan.conditions());
    known
}

/// A condition for each column whose list of values the equalities of `plan` shorten.
fn implied_by_equalities(
    plan: &LogicalPlan,
    outer: &KnownValues,
    context: RewriteContext<'_>,
) -> Vec<PlanExpr> {
    // An outer join keeps the rows of a preserved side even if they fail its conditions, so only
    // the columns of the other side may be filtered.
    let columns: &[ColumnId] = match &plan.operation {
        LogicalOp::OuterJoin(join) if join.full => &[],
        LogicalOp::OuterJoin(join) => &join.right.columns,
        _ => &plan.columns,
    };
    let mut stated = stated_values(plan, outer);
    let mut implied = stated.clone();
    // A list of known values also allows NULL, which the added condition rejects. That loses no
    // row, because each column that this narrows is the operand of an equality, which rejects NULL.
    implied.assume_equalities(plan.conditions());
    let mut conditions = Vec::new();
    for &column in columns {
        // `narrow` succeeds only if the list is shorter than any that is already enforced.
        if let Some(values) = implied.get(column)
            && stated.narrow(column, Some(values.clone()))
            && context.try_grow(NODE_BYTES * values.len() as u64)
        {
            conditions.push(membership(column, values));
        }
    }
    conditions
}

/// In `k IN (subquery)`, only rows with a value that `k` can have matter. Filters the subquery by
/// those values, unless it is already known to return as few.
fn restrict_in_subquery(
    condition: &mut PlanExpr,
    known: &KnownValues,
    context: RewriteContext<'_>,
) {
    if let Expr::InSubquery { operand, query, negated: false } = condition
        && let (Expr::Column(id), &[output]) = (&**operand, &query.columns[..])
        && let Some(values) = known.get(*id)
        && KnownValues::of_first_column(query).is_none_or(|returned| values.len() < returned.len())
        && context.try_grow(NODE_BYTES * values.len() as u64)
    {
        query.push_down(vec![membership(output, values)], context);
    }
}
