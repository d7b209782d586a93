//! Predicate pushdown: moves each condition as close to the scans as is correct.
//!
//! A filter directly above a scan discards rows before they are joined or sent over the network,
//! and lets the planner skip shards and use indexes. The pass walks down the plan with the list of
//! conditions that it has collected. At each operator, it *pushes* those that give the same result
//! below the operator, and *retains* the others in a filter above it.
//!
//! ```text
//! Filter [region = 'eu', sum(total) > 100]        Filter [sum(total) > 100]
//!   Aggregate by region                      =>     Aggregate by region
//!     Scan orders                                     Filter [region = 'eu']
//!                                                       Scan orders
//! ```
//!
//! The condition on `region` removes whole groups, so it may run first. The one on the sum can be
//! evaluated only afterwards.
//!
//! A volatile condition, such as `random() < 0.5`, is never pushed. Below a join, for example, it
//! would be evaluated once per input row instead of once per joined row. Other conditions may still
//! move past it, just as they could be evaluated before it within one WHERE clause.
//!
//! A condition may pass an operator that groups equal rows only if it keeps or removes each group
//! whole: see `treats_equals_alike`.

use super::RewriteContext;
use super::disjunctions::{is_plain_comparison, reads_only};
use super::inlining::inline_definitions;
use super::is_volatile;
use crate::plan::size::{NODE_BYTES, expr_bytes};
use crate::plan::{
    Aggregation, ColumnId, ColumnInfo, ColumnSet, Expr, Function, LateralJoin, LogicalOp,
    LogicalPlan, OuterJoin, PlanExpr, RecursiveCte, WindowCall,
};
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{SetKind, SetOperator};
use shardlab_sql_value::Type;

/// The conditions that arrive at an operator, divided by whether they may move below it.
#[derive(Default)]
pub(super) struct DividedConditions {
    pub(super) pushed: Vec<PlanExpr>,
    pub(super) retained: Vec<PlanExpr>,
}

impl DividedConditions {
    fn by(conditions: Vec<PlanExpr>, is_pushable: impl Fn(&PlanExpr) -> bool) -> Self {
        let (pushed, retained) = conditions.into_iter().partition(is_pushable);
        Self { pushed, retained }
    }
}

/// An operator whose inputs have been rewritten, and the conditions that must stay above it.
struct Rewritten {
    operation: LogicalOp,
    retained: Vec<PlanExpr>,
}

impl Rewritten {
    fn without_filter(operation: LogicalOp) -> Self {
        Self { operation, retained: Vec::new() }
    }
}

/// Pushes the plan's filters, and the extra `conditions`, as close to the scans as possible.
pub(crate) fn push_conditions(
    plan: LogicalPlan,
    mut conditions: Vec<PlanExpr>,
    context: RewriteContext<'_>,
) -> LogicalPlan {
    let LogicalPlan { operation, columns } = plan;
    let push_into =
        |input: Box<LogicalPlan>, pushed| Box::new(push_conditions(*input, pushed, context));
    let Rewritten { operation, retained } = match operation {
        // A filter dissolves into the collected conditions, except for its volatile ones.
        LogicalOp::Filter(input, predicates) if predicates.iter().any(is_volatile) => {
            let (volatile, mut pushed): (Vec<_>, Vec<_>) =
                predicates.into_iter().partition(is_volatile);
            pushed.append(&mut conditions);
            Rewritten::without_filter(LogicalOp::Filter(push_into(input, pushed), volatile))
        }
        LogicalOp::Filter(input, mut predicates) => {
            predicates.append(&mut conditions);
            return push_conditions(*input, predicates, context);
        }
        LogicalOp::InnerJoin(inputs, mut on) => {
            on.append(&mut conditions);
            push_into_inner_join(inputs, on, context)
        }
        LogicalOp::OuterJoin(outer) => push_into_outer_join(*outer, conditions, context),
        LogicalOp::Lateral(lateral) => push_into_lateral(*lateral, conditions, context),
        LogicalOp::Aggregate(aggregation) => {
            push_into_aggregation(*aggregation, &columns, conditions, context)
        }
        LogicalOp::Set(operator, inputs) => {
            push_into_set(operator, inputs, &columns, conditions, context)
        }
        LogicalOp::Project(input, exprs) => {
            let DividedConditions { pushed, retained } =
                inline_definitions(conditions, &columns, &exprs, context);
            Rewritten { operation: LogicalOp::Project(push_into(input, pushed), exprs), retained }
        }
        LogicalOp::Sort(input, keys) => {
            Rewritten::without_filter(LogicalOp::Sort(push_into(input, conditions), keys))
        }
        LogicalOp::Distinct(input) => {
            let DividedConditions { pushed, retained } =
                DividedConditions::by(conditions, |condition| {
                    treats_equals_alike(condition, &columns, context.columns)
                });
            Rewritten { operation: LogicalOp::Distinct(push_into(input, pushed)), retained }
        }
        // Filtering first would let other rows move up into the limit.
        LogicalOp::Limit { input, offset, count } => {
            let input = push_into(input, Vec::new());
            Rewritten { operation: LogicalOp::Limit { input, offset, count }, retained: conditions }
        }
        LogicalOp::DistinctOn(input, keys) => {
            let DividedConditions { pushed, retained } = divide_by_group_keys(conditions, &keys);
            Rewritten { operation: LogicalOp::DistinctOn(push_into(input, pushed), keys), retained }
        }
        LogicalOp::Window(input, calls) => push_into_window(*input, calls, conditions, context),
        LogicalOp::Recursive(cte) => push_within_recursion(*cte, conditions, context),
        operation @ (LogicalOp::Scan(_)
        | LogicalOp::Values(_)
        | LogicalOp::FunctionScan { .. }
        | LogicalOp::WorkTable(_)) => Rewritten { operation, retained: conditions },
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

/// Pushes only conditions on the columns by which every call is partitioned. Removing anything but
/// whole partitions would change the window frames.
fn push_into_window(
    input: LogicalPlan,
    calls: Vec<WindowCall>,
    conditions: Vec<PlanExpr>,
    context: RewriteContext<'_>,
) -> Rewritten {
    let mut keys = input.columns.clone();
    keys.retain(|id| calls.iter().all(|call| call.partition_by.contains(&Expr::Column(*id))));
    let DividedConditions { pushed, retained } = divide_by_group_keys(conditions, &keys);
    let input = push_conditions(input, pushed, context);
    Rewritten { operation: LogicalOp::Window(Box::new(input), calls), retained }
}

/// Pushes down the CTE's own filters, but retains all `conditions`. Filtering one iteration would
/// also drop the rows that later iterations derive from it.
fn push_within_recursion(
    cte: RecursiveCte,
    conditions: Vec<PlanExpr>,
    context: RewriteContext<'_>,
) -> Rewritten {
    let base_term = push_conditions(cte.base_term, Vec::new(), context);
    let recursive_term = push_conditions(cte.recursive_term, Vec::new(), context);
    let cte = RecursiveCte { base_term, recursive_term, ..cte };
    Rewritten { operation: LogicalOp::Recursive(cte.into()), retained: conditions }
}

/// Only conditions on grouping keys commute with aggregation. Without keys nothing is pushed,
/// because the aggregate then returns a row even for an empty input.
fn push_into_aggregation(
    aggregation: Aggregation,
    output_columns: &[ColumnId],
    conditions: Vec<PlanExpr>,
    context: RewriteContext<'_>,
) -> Rewritten {
    let Aggregation { input, keys, calls } = aggregation;
    // The output columns are the keys followed by the aggregates.
    let removes_whole_groups = |condition: &PlanExpr| {
        let referenced = ColumnSet::from_expr(condition);
        !keys.is_empty()
            && !referenced.contains_any(&output_columns[keys.len()..])
            && treats_equals_alike(condition, output_columns, context.columns)
    };
    let DividedConditions { pushed: on_keys, mut retained } =
        DividedConditions::by(conditions, removes_whole_groups);
    let inlined = inline_definitions(on_keys, output_columns, &keys, context);
    retained.extend(inlined.retained);
    let input = push_conditions(input, inlined.pushed, context);
    Rewritten {
        operation: LogicalOp::Aggregate(Aggregation { input, keys, calls }.into()),
        retained,
    }
}

/// Gives each input of UNION, INTERSECT or EXCEPT a copy of the conditions, on its own columns.
fn push_into_set(
    operator: SetOperator,
    inputs: Vec<LogicalPlan>,
    output_columns: &[ColumnId],
    conditions: Vec<PlanExpr>,
    context: RewriteContext<'_>,
) -> Rewritten {
    // UNION ALL is the only set operation that does not compare rows.
    let is_union_all = operator.kind == SetKind::Union && operator.all;
    let DividedConditions { pushed, retained } = DividedConditions::by(conditions, |condition| {
        !has_subquery(condition)
            && (is_union_all || treats_equals_alike(condition, output_columns, context.columns))
            && context.try_grow(expr_bytes(condition) * inputs.len() as u64)
    });
    let inputs = inputs.into_iter().map(|input| {
        let input_columns: Vec<PlanExpr> =
            input.columns.iter().map(|id| Expr::Column(*id)).collect();
        // Nothing is retained here: this only renames columns in subquery-free conditions.
        let renamed =
            inline_definitions(pushed.clone(), output_columns, &input_columns, context).pushed;
        push_conditions(input, renamed, context)
    });
    Rewritten { operation: LogicalOp::Set(operator, inputs.collect()), retained }
}

/// Whether `expr` has equal results for all rows whose `keys` are equal.
///
/// Equal values need not be identical. The numerics `1.0` and `1.00` fall into one group, which
/// `x::text = '1.0'` would split. A plain comparison cannot tell equal values apart, and any other
/// expression is safe if the keys that it reads have only one representation of each value.
pub(crate) fn treats_equals_alike(
    expr: &PlanExpr,
    keys: &[ColumnId],
    column_info: &[ColumnInfo],
) -> bool {
    if is_plain_comparison(expr) {
        return true;
    }
    let referenced = ColumnSet::from_expr(expr);
    keys.iter().filter(|id| referenced.contains(**id)).all(|id| {
        let data_type = column_info.get(*id as usize).and_then(|column| column.data_type);
        data_type.is_some_and(has_unique_representation)
    })
}

/// Whether equal values of a type are always identical. Counterexamples are `0.0` and `-0.0`, the
/// intervals `1 day` and `24 hours`, and containers that may hold such values.
fn has_unique_representation(data_type: Type) -> bool {
    data_type.is_integer()
        || matches!(
            data_type,
            Type::Boolean
                | Type::Oid
                | Type::Decimal(Some(_))
                | Type::Text
                | Type::Varchar(_)
                | Type::Char(Some(_))
                | Type::Name
                | Type::Uuid
                | Type::Bytes
                | Type::Date
                | Type::Timestamp
                | Type::TimestampTz
                | Type::Time
                | Type::Enum(_)
        )
}

/// Pushes the plain comparisons of `keys`, for DISTINCT ON and windows. These pass the test of
/// `treats_equals_alike` whatever their types, and are the conditions that can prune shards.
fn divide_by_group_keys(conditions: Vec<PlanExpr>, keys: &[ColumnId]) -> DividedConditions {
    DividedConditions::by(conditions, |condition| {
        is_plain_comparison(condition) && reads_only(condition, keys)
    })
}

/// Whether `expr` contains a subquery at any depth.
pub fn has_subquery(expr: &PlanExpr) -> bool {
    let mut found = expr.subquery().is_some();
    expr.for_each_child(&mut |child| found = found || has_subquery(child));
    found
}

/// Whether a subquery in `expr` references a column of `source`.
fn is_correlated_with(expr: &PlanExpr, source: &LogicalPlan) -> bool {
    let mut found = expr
        .subquery()
        .is_some_and(|query| ColumnSet::from_plan(query).contains_any(&source.columns));
    expr.for_each_child(&mut |child| found = found || is_correlated_with(child, source));
    found
}

/// Moves each condition that reads a single input to that input. A volatile condition becomes a
/// filter above the join, so that it is evaluated once per joined row, as it would be in WHERE.
fn push_into_inner_join(
    mut inputs: Vec<LogicalPlan>,
    on: Vec<PlanExpr>,
    context: RewriteContext<'_>,
) -> Rewritten {
    let DividedConditions { pushed: on, retained } =
        DividedConditions::by(on, |condition| !is_volatile(condition));
    let mut pushed: Vec<Vec<PlanExpr>> = inputs.iter().map(|_| Vec::new()).collect();
    let mut join_filters = Vec::new();
    for condition in on {
        // A constant is copied to every input. If it rejects all rows, it prunes all their shards.
        if condition.literal().is_some() && context.try_grow(NODE_BYTES * inputs.len() as u64) {
            pushed.iter_mut().for_each(|filter| filter.push(condition.clone()));
            continue;
        }
        let referenced = ColumnSet::from_expr(&condition);
        let mut referenced_inputs =
            (0..inputs.len()).filter(|index| referenced.contains_any(&inputs[*index].columns));
        let first_input = referenced_inputs.next();
        let reads_other_inputs = referenced_inputs.next().is_some();
        let sole_input = if reads_other_inputs { None } else { first_input };
        // A correlated subquery runs once per row, so it stays at the join, which is expected to
        // leave fewer rows. A join of a single input removes none.
        let should_wait_for_join =
            |index: usize| inputs.len() > 1 && is_correlated_with(&condition, &inputs[index]);
        match sole_input.filter(|index| !should_wait_for_join(*index)) {
            Some(index) => pushed[index].push(condition),
            None => join_filters.push(condition),
        }
    }
    for input in &mut inputs {
        reduce_left_joins(input, &join_filters);
    }
    let inputs = inputs
        .into_iter()
        .zip(pushed)
        .map(|(input, pushed)| push_conditions(input, pushed, context));
    Rewritten { operation: LogicalOp::InnerJoin(inputs.collect(), join_filters), retained }
}

/// Turns each LEFT join at the top of `plan` into an inner join, if one of the `conditions` above
/// the plan rejects the rows that it pads with NULLs. Those conditions themselves stay where they
/// are.
fn reduce_left_joins(plan: &mut LogicalPlan, conditions: &[PlanExpr]) {
    match &mut plan.operation {
        LogicalOp::InnerJoin(inputs, _) => {
            inputs.iter_mut().for_each(|input| reduce_left_joins(input, conditions));
        }
        LogicalOp::OuterJoin(join) if !join.full => {
            reduce_left_joins(&mut join.left, conditions);
            let padded = ColumnSet::from_columns(&join.right.columns);
            if conditions.iter().any(|condition| rejects_nulls(condition, &padded))
                && let LogicalOp::OuterJoin(join) =
                    core::mem::replace(&mut plan.operation, LogicalOp::Values(Vec::new()))
            {
                plan.operation = LogicalOp::InnerJoin(alloc::vec![join.left, join.right], join.on);
            }
        }
        _ => {}
    }
}

fn push_into_outer_join(
    outer: OuterJoin,
    conditions: Vec<PlanExpr>,
    context: RewriteContext<'_>,
) -> Rewritten {
    let OuterJoin { left, right, full, mut on } = outer;
    // A condition that rejects all rows padded with NULLs reduces a LEFT join to an inner join.
    let rejects_padded_rows =
        |condition: &PlanExpr| rejects_nulls(condition, &ColumnSet::from_columns(&right.columns));
    if !full && conditions.iter().any(rejects_padded_rows) {
        on.extend(conditions);
        return push_into_inner_join(alloc::vec![left, right], on, context);
    }
    // In a LEFT join, a filter from above may move only to the left input, and an ON condition only
    // to the right one. Any other move would change which rows are padded with NULLs.
    let references_only = |condition: &PlanExpr, side: &LogicalPlan, other: &LogicalPlan| {
        let referenced = ColumnSet::from_expr(condition);
        (referenced.contains_any(&side.columns) || condition.literal().is_some())
            && !referenced.contains_any(&other.columns)
            && !has_subquery(condition)
            && !is_volatile(condition)
    };
    let from_above = DividedConditions::by(conditions, |condition| {
        !full && references_only(condition, &left, &right)
    });
    let on =
        DividedConditions::by(on, |condition| !full && references_only(condition, &right, &left));
    let left = push_conditions(left, from_above.pushed, context);
    let right = push_conditions(right, on.pushed, context);
    let join = OuterJoin { left, right, full, on: on.retained };
    Rewritten { operation: LogicalOp::OuterJoin(join.into()), retained: from_above.retained }
}

/// A condition on the left side alone moves there. The right side sees the left row, so it can take
/// a condition on both.
fn push_into_lateral(
    lateral: LateralJoin,
    conditions: Vec<PlanExpr>,
    context: RewriteContext<'_>,
) -> Rewritten {
    let LateralJoin { left, right, preserve_unmatched } = lateral;
    let (mut to_left, mut to_right, mut retained) = (Vec::new(), Vec::new(), Vec::new());
    for condition in conditions {
        let is_left_only = !ColumnSet::from_expr(&condition).contains_any(&right.columns);
        let target = if has_subquery(&condition) {
            &mut retained
        } else if is_left_only {
            &mut to_left
        } else if preserve_unmatched {
            // A LEFT JOIN LATERAL would pad the left row with NULLs instead of dropping it.
            &mut retained
        } else {
            &mut to_right
        };
        target.push(condition);
    }
    let (left, right) =
        (push_conditions(left, to_left, context), push_conditions(right, to_right, context));
    let join = LateralJoin { left, right, preserve_unmatched };
    Rewritten { operation: LogicalOp::Lateral(join.into()), retained }
}

/// Whether `condition` provably cannot be true when all `columns` are NULL. False if unsure.
fn rejects_nulls(condition: &PlanExpr, columns: &ColumnSet) -> bool {
    fn is_forced_null(expr: &PlanExpr, columns: &ColumnSet) -> bool {
        match expr {
            Expr::Column(id) => columns.contains(*id),
            Expr::Negate(operand)
            | Expr::Not(operand)
            | Expr::Cast(operand, _)
            | Expr::Coerce(operand, _) => is_forced_null(operand, columns),
            Expr::Compare(_, operands) => {
                let (left, right) = &**operands;
                is_forced_null(left, columns) || is_forced_null(right, columns)
            }
            Expr::Between { operands, .. } => {
                let (tested, ..) = &**operands;
                is_forced_null(tested, columns)
            }
            Expr::In { operand, list, .. } => !list.is_empty() && is_forced_null(operand, columns),
            Expr::Like(operands, _) => {
                let (text, ..) = &**operands;
                is_forced_null(text, columns)
            }
            Expr::Call(
                Function::Abs | Function::Length | Function::Lower | Function::Upper,
                args,
            ) => args.iter().any(|arg| is_forced_null(arg, columns)),
            // A chain of binary operators, such as `a + b - c`.
            Expr::Chain { first, rest } => {
                is_forced_null(first, columns)
                    || rest.iter().any(|step| is_forced_null(&step.operand, columns))
            }
            _ => false,
        }
    }
    match condition {
        Expr::InKeys(operands, _) => {
            operands.iter().any(|operand| is_forced_null(operand, columns))
        }
        Expr::IsNull { operand, negated: true } => is_forced_null(operand, columns),
        Expr::And(terms) => terms.iter().any(|term| rejects_nulls(term, columns)),
        Expr::Or(terms) => terms.iter().all(|term| rejects_nulls(term, columns)),
        _ => is_forced_null(condition, columns),
    }
}
