//! Adds redundant filters that prune shards and shrink join inputs.
//!
//! `a.k = b.k AND b.k IN (5, 6)` implies `a.k IN (5, 6)`. The values may also come from a join
//! input such as VALUES, from a subquery, or from the query that encloses a correlated subquery.

use super::disjunctions::{common_conjuncts, restrict_to};
use super::has_subquery;
use super::key_lists::membership;
use super::known_values::KnownValues;
use crate::plan::{ColumnId, Expr, LogicalOp, LogicalPlan, PlanExpr};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::operator::Comparison;

/// Requires that filters have been pushed down. `outer` describes the enclosing queries' rows.
pub(super) fn infer_filters(plan: &mut LogicalPlan, outer: &KnownValues) {
    add_conditions(plan, implied_by_disjunctions(plan));
    if plan.conditions().iter().any(passes_values) {
        add_conditions(plan, implied_by_equalities(plan, outer));
    }
    let mut has_subqueries = false;
    plan.for_each_expr(&mut |expr| has_subqueries = has_subqueries || has_subquery(expr));
    if has_subqueries {
        let known = stated_values(plan, outer);
        plan.conditions_mut().into_iter().flatten().for_each(|it| restrict_in_subquery(it, &known));
        plan.rewrite_subqueries(&mut |query| infer_filters(query, &known));
    }
    if let LogicalOp::Lateral(lateral) = &mut plan.operation {
        infer_filters(&mut lateral.left, outer);
        infer_filters(&mut lateral.right, &KnownValues::of_output(&lateral.left).with(outer));
    } else {
        plan.rewrite_inputs(&mut |input| infer_filters(input, outer));
    }
}

fn passes_values(condition: &PlanExpr) -> bool {
    let is_equality = matches!(condition, Expr::Compare(Comparison::Equal, _));
    is_equality && condition.as_column_comparison().is_none() || condition.subquery().is_some()
}

fn add_conditions(plan: &mut LogicalPlan, mut implied: Vec<PlanExpr>) {
    if let Some(conditions) = plan.conditions_mut().filter(|_| !implied.is_empty()) {
        conditions.append(&mut implied);
        plan.push_down(Vec::new());
    }
}

/// The join inputs into which a condition of `plan` could move.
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

fn implied_by_disjunctions(plan: &LogicalPlan) -> Vec<PlanExpr> {
    let common = common_conjuncts(plan.conditions());
    let mut implied = common.clone();
    for condition in plan.conditions() {
        if matches!(condition, Expr::Or(_) | Expr::InKeys(..)) {
            let inputs = filterable_inputs(plan).iter();
            implied.extend(inputs.filter_map(|it| restrict_to(condition, &it.columns, &common)));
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

fn implied_by_equalities(plan: &LogicalPlan, outer: &KnownValues) -> Vec<PlanExpr> {
    let columns: &[ColumnId] = match &plan.operation {
        LogicalOp::OuterJoin(join) if join.full => &[],
        LogicalOp::OuterJoin(join) => &join.right.columns,
        _ => &plan.columns,
    };
    let mut stated = stated_values(plan, outer);
    let mut implied = stated.clone();
    // Each column that this narrows is the operand of an equality, and therefore not NULL.
    implied.assume_equalities(plan.conditions());
    let narrowed = columns.iter().filter(|id| stated.narrow(**id, implied.get(**id).cloned()));
    narrowed.filter_map(|id| Some(membership(*id, implied.get(*id)?))).collect()
}

/// In `k IN (subquery)`, only rows with a value that `k` can have matter.
fn restrict_in_subquery(condition: &mut PlanExpr, known: &KnownValues) {
    if let Expr::InSubquery { operand, query, negated: false } = condition
        && let (Expr::Column(id), &[output]) = (&**operand, &query.columns[..])
        && let Some(values) = known.get(*id)
        && KnownValues::of_first_column(query).is_none_or(|it| values.len() < it.len())
    {
        query.push_down(vec![membership(output, values)]);
    }
}
