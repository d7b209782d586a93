//! Follows the rounding error of floating-point sums through a plan.
//!
//! Adding `n` floats in another order changes their sum by at most about `n * EPSILON` times the
//! sum of their magnitudes (Higham, "Accuracy and Stability of Numerical Algorithms", section 4.2).
//! That is negligible unless the terms cancel, or a later expression magnifies it.
//!
//! To see whether an expression magnifies the error, the checker evaluates it again with the sum
//! *nudged*, that is, slightly increased and slightly decreased. For example, `round(avg(x))` stays
//! 3 if the average is 3.2, so any other answer is wrong. If the average is 3.5, the nudges give
//! both 3 and 4, so the column is arbitrary and is not compared. The same is true of
//! `sum(x)::text`, which shows every digit.
//!
//! Every intermediate value must withstand the nudges too. If the sum is 0.3, both nudges make
//! `abs(sum(x) - 0.3) > 0` true, and only the difference reveals that it could be false.

use super::compare::{are_identical, rows_match};
use super::variation::{Analysis, Fold, Variation, operands};
use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql::operator::Comparison;
use shardlab_sql::plan::{Aggregate, ColumnId, Expr, LogicalOp, LogicalPlan, PlanExpr};
use shardlab_sql::value::{Row, Type};
use shardlab_sql::{SqlResult, Value};

/// The largest relative error of a rounded column. The comparison of results tolerates ten times
/// that.
const MAX_ERROR: f64 = 1e-10;

/// Functions that do not test for equality, so that nudging an argument reveals any jump nearby.
const NUDGEABLE_FUNCTIONS: [&str; 14] = [
    "round", "trunc", "floor", "ceil", "ceiling", "abs", "sqrt", "ln", "log", "exp", "power",
    "coalesce", "greatest", "least",
];

/// How far the order of additions may change the results of an aggregate.
pub(super) fn of_aggregate(analysis: &mut Analysis<'_>, fold: &Fold<'_>) -> Variation {
    use Aggregate::{Avg, Regression, Sum, Total, Variance};
    if !matches!(fold.function, Sum | Total | Avg | Variance { .. } | Regression(_)) {
        return Variation::Exact;
    }
    match analysis.data_type(fold.column) {
        Some(Type::Real) | None => of_float_sum(analysis, fold).unwrap_or(Variation::Arbitrary),
        // Single precision is coarser than the tolerance.
        Some(Type::Float4) => Variation::Arbitrary,
        Some(_) => Variation::Exact,
    }
}

/// Bounds the rounding error from the actual terms. The result is only rounded if that error is
/// negligible beside every result of the aggregate.
fn of_float_sum(analysis: &mut Analysis<'_>, fold: &Fold<'_>) -> SqlResult<Variation> {
    let terms = floats(&analysis.project(fold.input, fold.arguments.clone())?);
    if terms.is_empty() {
        return Ok(Variation::Exact);
    }
    let error_per_magnitude = terms.len() as f64 * f64::EPSILON;
    let subtracts_mean =
        matches!(fold.function, Aggregate::Variance { .. } | Aggregate::Regression(_));
    let has_both_signs =
        terms.iter().any(|term| *term > 0.0) && terms.iter().any(|term| *term < 0.0);
    let may_cancel = subtracts_mean || has_both_signs;
    let is_accurate = if may_cancel {
        let error = error_per_magnitude * terms.iter().map(|term| term.abs()).sum::<f64>();
        let min_result = error / MAX_ERROR;
        // A variance is the square of the deviations in which the error arises.
        let min_result =
            if subtracts_mean { min_result.max(min_result * min_result) } else { min_result };
        let results = floats(&analysis.project(fold.plan, vec![Expr::Column(fold.column)])?);
        results.iter().all(|result| result.abs() >= min_result)
    } else {
        error_per_magnitude <= MAX_ERROR
    };
    Ok(if is_accurate { Variation::Rounded } else { Variation::Arbitrary })
}

fn floats(rows: &[Row]) -> Vec<f64> {
    let as_float = |value: &Value| if let Value::Real(float) = value { Some(*float) } else { None };
    rows.iter().flat_map(|row| row.iter()).filter_map(as_float).collect()
}

/// How far the varying columns of `input` may change an expression. `None` if nudges cannot tell.
pub(super) fn of_expression(
    analysis: &mut Analysis<'_>,
    expr: &PlanExpr,
    input: &LogicalPlan,
) -> Option<Variation> {
    let mut rounded = BTreeSet::new();
    if !collect_rounded_columns(analysis, expr, &mut rounded) {
        return None;
    }
    if rounded.is_empty() {
        return Some(Variation::Exact);
    }
    let rows = analysis.run(input).ok()?;
    let mut variation = Variation::Exact;
    if rows.is_empty() {
        return Some(variation);
    }
    let exprs = with_intermediate_values(expr, &rounded);
    for column in rounded {
        let position = input.columns.iter().position(|other| *other == column)?;
        let mut evaluate = |factor: f64| {
            analysis.project(&scaled(input, &rows, position, factor), exprs.clone()).ok()
        };
        let (low, high) = (evaluate(1.0 - MAX_ERROR)?, evaluate(1.0 + MAX_ERROR)?);
        for (low, high) in low.iter().zip(&high) {
            if !rows_match(low, high) {
                return Some(Variation::Arbitrary);
            }
            if !are_identical(&low[..1], &high[..1]) {
                variation = Variation::Rounded;
            }
        }
    }
    Some(variation)
}

/// `expr`, followed by its subexpressions that read a `rounded` column. Empty if `expr` reads none.
fn with_intermediate_values(expr: &PlanExpr, rounded: &BTreeSet<ColumnId>) -> Vec<PlanExpr> {
    let mut exprs = Vec::new();
    for operand in operands(expr) {
        exprs.extend(with_intermediate_values(operand, rounded));
    }
    if !exprs.is_empty() || matches!(expr, Expr::Column(column) if rounded.contains(column)) {
        exprs.insert(0, expr.clone());
    }
    exprs
}

/// Adds the rounded columns that `expr` reads to `rounded`. Returns false if the expression reads
/// an arbitrary value, or may test a rounded one for equality. Nudges would miss that `sum(x) =
/// 0.3` is true for one particular order of the terms.
///
/// Each subquery is analyzed only once, since a second visit would double the work at every level
/// of nesting.
fn collect_rounded_columns(
    analysis: &mut Analysis<'_>,
    expr: &PlanExpr,
    rounded: &mut BTreeSet<ColumnId>,
) -> bool {
    let is_nudgeable = match expr {
        Expr::Column(column) if analysis.variation(*column) == Variation::Rounded => {
            rounded.insert(*column);
            return true;
        }
        Expr::Compare(comparison, _) => {
            !matches!(comparison, Comparison::Equal | Comparison::NotEqual)
        }
        Expr::Call(function, _) => NUDGEABLE_FUNCTIONS.contains(&function.name()),
        Expr::Case { operand, .. } => operand.is_none(),
        Expr::Chain { .. } | Expr::Negate(_) | Expr::Cast(..) | Expr::IsNull { .. } => true,
        _ => false,
    };
    if !is_nudgeable {
        return analysis.reads_exact_values(expr);
    }
    operands(expr).into_iter().all(|operand| collect_rounded_columns(analysis, operand, rounded))
}

/// A stand-in for `plan` that returns `rows`, with the floats at `position` multiplied by `factor`.
fn scaled(plan: &LogicalPlan, rows: &[Row], position: usize, factor: f64) -> LogicalPlan {
    let scale = |row: &Row| -> Vec<PlanExpr> {
        let mut values = row.to_vec();
        if let Value::Real(float) = &mut values[position] {
            *float *= factor;
        }
        values.into_iter().map(Expr::Literal).collect()
    };
    let operation = LogicalOp::Values(rows.iter().map(scale).collect());
    LogicalPlan { operation, columns: plan.columns.clone() }
}
