//! Predicate pushdown.
//!
//! *Retained* predicates cannot be pushed into an operator and stay in a filter above it. The
//! helpers that return an operator and a list of predicates return the retained ones.

use super::disjunctions::{is_plain_comparison, reads_only};
use super::{has_volatile_call, is_volatile};
use crate::plan::{
    Aggregation, ColumnId, ColumnSet, Expr, ExprRewriter, LateralJoin, LogicalOp, LogicalPlan,
    OuterJoin, PlanExpr, RecursiveCte,
};
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;

/// The number of expression nodes that inlining column definitions may add to a predicate.
const MAX_INLINING_GROWTH: usize = 256;

/// Pushes the plan's filters, and the extra `conditions`, as close to the scans as possible.
pub fn push_down_filters(plan: LogicalPlan, mut conditions: Vec<PlanExpr>) -> LogicalPlan {
    let LogicalPlan { operation, columns } = plan;
    let (operation, retained) = match operation {
        LogicalOp::Filter(input, predicates) if predicates.iter().any(is_volatile) => {
            let (volatile, mut pushed): (Vec<_>, Vec<_>) =
                predicates.into_iter().partition(is_volatile);
            pushed.append(&mut conditions);
            (LogicalOp::Filter(push_down_filters(*input, pushed).into(), volatile), Vec::new())
        }
        LogicalOp::Filter(input, mut predicates) => {
            predicates.append(&mut conditions);
            return push_down_filters(*input, predicates);
        }
        LogicalOp::InnerJoin(inputs, mut on) => {
            on.append(&mut conditions);
            (push_into_inner_join(inputs, on), Vec::new())
        }
        LogicalOp::OuterJoin(outer) => push_into_outer_join(*outer, conditions),
        LogicalOp::Project(input, exprs) => {
            let substitutions = columns.iter().copied().zip(exprs.iter());
            let (pushed, retained) =
                substitute_columns(conditions, &substitutions.collect::<Vec<_>>());
            (LogicalOp::Project(push_down_filters(*input, pushed).into(), exprs), retained)
        }
        LogicalOp::Aggregate(aggregation) => {
            let Aggregation { input, keys, calls } = *aggregation;
            // Only predicates on grouping keys commute with aggregation. The output columns are
            // the keys followed by the aggregates. Without keys nothing is pushed, because the
            // aggregate then returns a row even for an empty input.
            let references_only_keys = |condition: &PlanExpr| {
                let referenced = ColumnSet::from_expr(condition);
                !keys.is_empty() && !referenced.contains_any(&columns[keys.len()..])
            };
            let (key_predicates, mut retained): (Vec<_>, Vec<_>) =
                conditions.into_iter().partition(references_only_keys);
            let substitutions = columns.iter().copied().zip(keys.iter());
            let (pushed, mut rest) =
                substitute_columns(key_predicates, &substitutions.collect::<Vec<_>>());
            retained.append(&mut rest);
            (
                LogicalOp::Aggregate(
                    Aggregation { input: push_down_filters(input, pushed), keys, calls }.into(),
                ),
                retained,
            )
        }
        LogicalOp::Sort(input, keys) => {
            (LogicalOp::Sort(push_down_filters(*input, conditions).into(), keys), Vec::new())
        }
        LogicalOp::Distinct(input) => {
            (LogicalOp::Distinct(push_down_filters(*input, conditions).into()), Vec::new())
        }
        LogicalOp::Limit { input, offset, count } => (
            LogicalOp::Limit { input: push_down_filters(*input, Vec::new()).into(), offset, count },
            conditions,
        ),
        LogicalOp::DistinctOn(input, keys) => {
            let (pushed, retained) = split_by_group_keys(conditions, &keys);
            (LogicalOp::DistinctOn(push_down_filters(*input, pushed).into(), keys), retained)
        }
        LogicalOp::Lateral(lateral) => push_into_lateral(*lateral, conditions),
        // Removing anything but whole partitions would change the window frames.
        LogicalOp::Window(input, calls) => {
            let mut keys = input.columns.clone();
            keys.retain(|id| calls.iter().all(|it| it.partition_by.contains(&Expr::Column(*id))));
            let (pushed, retained) = split_by_group_keys(conditions, &keys);
            (LogicalOp::Window(push_down_filters(*input, pushed).into(), calls), retained)
        }
        // UNION, INTERSECT or EXCEPT: every input gets a copy of the predicates.
        LogicalOp::Set(operator, inputs) => {
            let is_pushable = |it: &PlanExpr| !has_subquery(it);
            let (pushed, retained): (Vec<_>, Vec<_>) =
                conditions.into_iter().partition(is_pushable);
            let inputs = inputs.into_iter().map(|input| {
                let input_columns: Vec<PlanExpr> =
                    input.columns.iter().map(|id| Expr::Column(*id)).collect();
                let substitutions = columns.iter().copied().zip(input_columns.iter());
                // Nothing is retained here: this only renames columns in subquery-free predicates.
                let (pushed, _) =
                    substitute_columns(pushed.clone(), &substitutions.collect::<Vec<_>>());
                push_down_filters(input, pushed)
            });
            (LogicalOp::Set(operator, inputs.collect()), retained)
        }
        // Filtering one iteration would also drop the rows derived from it.
        LogicalOp::Recursive(recursive) => {
            let (base_term, recursive_term) = (recursive.base_term, recursive.recursive_term);
            let (base_term, recursive_term) = (
                push_down_filters(base_term, Vec::new()),
                push_down_filters(recursive_term, Vec::new()),
            );
            (
                LogicalOp::Recursive(
                    RecursiveCte { base_term, recursive_term, ..*recursive }.into(),
                ),
                conditions,
            )
        }
        operation @ (LogicalOp::Scan(_)
        | LogicalOp::Values(_)
        | LogicalOp::FunctionScan { .. }
        | LogicalOp::WorkTable(_)) => (operation, conditions),
    };
    let plan = LogicalPlan { operation, columns };
    if retained.is_empty() {
        return plan;
    }
    LogicalPlan {
        columns: plan.columns.clone(),
        operation: LogicalOp::Filter(plan.into(), retained),
    }
}

/// Separates the conditions that treat all rows with equal `keys` alike from the others.
fn split_by_group_keys(
    conditions: Vec<PlanExpr>,
    keys: &[ColumnId],
) -> (Vec<PlanExpr>, Vec<PlanExpr>) {
    conditions.into_iter().partition(|it| is_plain_comparison(it) && reads_only(it, keys))
}

pub fn has_subquery(expr: &PlanExpr) -> bool {
    let mut found = expr.subquery().is_some();
    expr.for_each_child(&mut |child| found = found || has_subquery(child));
    found
}

fn is_correlated_with(expr: &PlanExpr, source: &LogicalPlan) -> bool {
    let mut found =
        expr.subquery().is_some_and(|it| ColumnSet::from_plan(it).contains_any(&source.columns));
    expr.for_each_child(&mut |child| found = found || is_correlated_with(child, source));
    found
}

fn push_into_inner_join(inputs: Vec<LogicalPlan>, on: Vec<PlanExpr>) -> LogicalOp {
    let mut pushed: Vec<Vec<PlanExpr>> = inputs.iter().map(|_| Vec::new()).collect();
    let mut join_filters = Vec::new();
    for condition in on {
        // A constant that rejects all rows prunes every shard of every input.
        if condition.literal().is_some() {
            pushed.iter_mut().for_each(|it| it.push(condition.clone()));
            continue;
        }
        let referenced = ColumnSet::from_expr(&condition);
        let mut referenced_inputs =
            (0..inputs.len()).filter(|pos| referenced.contains_any(&inputs[*pos].columns));
        match (referenced_inputs.next(), referenced_inputs.next()) {
            // Push a predicate that references exactly one input. A correlated subquery runs once
            // per row, so it stays at the join, which is expected to leave fewer rows.
            (Some(pos), None)
                if inputs.len() == 1 || !is_correlated_with(&condition, &inputs[pos]) =>
            {
                pushed[pos].push(condition);
            }
            _ => join_filters.push(condition),
        }
    }
    let inputs =
        inputs.into_iter().zip(pushed).map(|(input, pushed)| push_down_filters(input, pushed));
    LogicalOp::InnerJoin(inputs.collect(), join_filters)
}

fn push_into_outer_join(outer: OuterJoin, conditions: Vec<PlanExpr>) -> (LogicalOp, Vec<PlanExpr>) {
    // The join is a FULL join if `full` is set, and otherwise a LEFT join.
    let OuterJoin { left, right, full, mut on } = outer;
    let references_only = |condition: &PlanExpr, side: &LogicalPlan, other: &LogicalPlan| {
        let referenced = ColumnSet::from_expr(condition);
        (referenced.contains_any(&side.columns) || condition.literal().is_some())
            && !referenced.contains_any(&other.columns)
            && !has_subquery(condition)
    };
    // A null-rejecting predicate reduces a left join to an inner join.
    let is_null_rejecting =
        |it: &PlanExpr| rejects_nulls(it, &ColumnSet::from_columns(&right.columns));
    if !full && conditions.iter().any(is_null_rejecting) {
        on.extend(conditions);
        return (push_into_inner_join(alloc::vec![left, right], on), Vec::new());
    }
    let (mut to_left, mut to_right, mut retained, mut join_filters) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    // In a LEFT join, a filter from above may move only to the left input, and an ON predicate only
    // to the right one. Any other move would change which rows are padded with NULLs.
    for condition in conditions {
        let target = if !full && references_only(&condition, &left, &right) {
            &mut to_left
        } else {
            &mut retained
        };
        target.push(condition);
    }
    for condition in on {
        let target = if !full && references_only(&condition, &right, &left) {
            &mut to_right
        } else {
            &mut join_filters
        };
        target.push(condition);
    }
    let (left, right) = (push_down_filters(left, to_left), push_down_filters(right, to_right));
    (LogicalOp::OuterJoin(OuterJoin { left, right, full, on: join_filters }.into()), retained)
}

/// The right side sees the left row, so it can evaluate predicates on both.
fn push_into_lateral(
    lateral: LateralJoin,
    conditions: Vec<PlanExpr>,
) -> (LogicalOp, Vec<PlanExpr>) {
    let LateralJoin { left, right, preserve_unmatched } = lateral;
    let (mut to_left, mut to_right, mut retained) = (Vec::new(), Vec::new(), Vec::new());
    for condition in conditions {
        let is_left_only = !ColumnSet::from_expr(&condition).contains_any(&right.columns);
        let target = match has_subquery(&condition) {
            true => &mut retained,
            false if is_left_only => &mut to_left,
            // A LEFT JOIN LATERAL would pad the left row with NULLs instead of dropping it.
            false if preserve_unmatched => &mut retained,
            false => &mut to_right,
        };
        target.push(condition);
    }
    let (left, right) = (push_down_filters(left, to_left), push_down_filters(right, to_right));
    (LogicalOp::Lateral(LateralJoin { left, right, preserve_unmatched }.into()), retained)
}

/// Whether `condition` provably cannot be true when all `columns` are NULL. False if unsure.
fn rejects_nulls(condition: &PlanExpr, columns: &ColumnSet) -> bool {
    fn is_forced_null(expr: &PlanExpr, columns: &ColumnSet) -> bool {
        match expr {
            Expr::Column(id) => columns.contains(*id),
            Expr::Negate(operand) | Expr::Cast(operand, _) | Expr::Coerce(operand, _) => {
                is_forced_null(operand, columns)
            }
            // A chain of binary operators, such as `a + b - c`.
            Expr::Chain { first, rest } => {
                is_forced_null(first, columns)
                    || rest.iter().any(|(_, it)| is_forced_null(it, columns))
            }
            _ => false,
        }
    }
    match condition {
        Expr::Compare(_, operands) => {
            is_forced_null(&operands.0, columns) || is_forced_null(&operands.1, columns)
        }
        // For BETWEEN and LIKE, the first operand is the value being tested.
        Expr::Between { operands, negated: false } => is_forced_null(&operands.0, columns),
        Expr::In { operand, list, .. } => !list.is_empty() && is_forced_null(operand, columns),
        Expr::InKeys(operands, _) => operands.iter().any(|it| is_forced_null(it, columns)),
        Expr::IsNull { operand, negated: true } => is_forced_null(operand, columns),
        Expr::Like(operands, _) => is_forced_null(&operands.0, columns),
        Expr::And(terms) => terms.iter().any(|it| rejects_nulls(it, columns)),
        Expr::Or(terms) => terms.iter().all(|it| rejects_nulls(it, columns)),
        _ => false,
    }
}

/// Replaces each listed column by its defining expression. Subqueries are left unchanged.
struct ColumnSubstitution<'p>(&'p [(ColumnId, &'p PlanExpr)]);

impl ExprRewriter<ColumnId, Box<LogicalPlan>, ColumnId, Box<LogicalPlan>>
    for ColumnSubstitution<'_>
{
    fn column(&mut self, column: &ColumnId) -> SqlResult<PlanExpr> {
        let definition = self.0.iter().find(|(id, _)| id == column);
        Ok(definition.map_or(Expr::Column(*column), |(_, expr)| (*expr).clone()))
    }

    fn query(&mut self, query: &Box<LogicalPlan>) -> SqlResult<Box<LogicalPlan>> {
        Ok(query.clone())
    }
}

fn node_count(expr: &PlanExpr) -> usize {
    let mut count = 1;
    expr.for_each_child(&mut |child| count += node_count(child));
    count
}

/// Inlines column definitions. Returns the pushable and the retained predicates.
fn substitute_columns(
    conditions: Vec<PlanExpr>,
    substitutions: &[(ColumnId, &PlanExpr)],
) -> (Vec<PlanExpr>, Vec<PlanExpr>) {
    let (mut pushed, mut retained) = (Vec::new(), Vec::new());
    for condition in conditions {
        let referenced = ColumnSet::from_expr(&condition);
        let mut definitions = substitutions.iter().filter(|(id, _)| referenced.contains(*id));
        let needs_rewrite = definitions.clone().any(|(id, expr)| **expr != Expr::Column(*id));
        // Inlining a definition with a subquery would run that subquery twice. A predicate with a
        // subquery of its own is retained too, because substitution does not reach into it.
        let inlines_subquery =
            definitions.any(|(_, expr)| has_subquery(expr) || has_volatile_call(expr));
        if !needs_rewrite {
            pushed.push(condition);
        } else if inlines_subquery || has_subquery(&condition) {
            retained.push(condition);
        } else {
            match condition.rewrite(&mut ColumnSubstitution(substitutions)) {
                // Nested projections could grow the predicate exponentially.
                Ok(rewritten)
                    if node_count(&rewritten) <= node_count(&condition) + MAX_INLINING_GROWTH =>
                {
                    pushed.push(rewritten);
                }
                _ => retained.push(condition),
            }
        }
    }
    (pushed, retained)
}
