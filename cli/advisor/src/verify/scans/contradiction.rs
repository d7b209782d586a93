//! Recognizes conditions that no row can satisfy, for which PostgreSQL contacts no shard.
//!
//! AND and OR are taken apart until single comparisons remain, and these are tested in pairs. For
//! example, `a > 5` contradicts `a < 3 OR a = 4`, because it contradicts both alternatives. The
//! test may miss a contradiction, but never reports a false one.

use shardlab_sql::operator::Comparison;
use shardlab_sql::plan::{ColumnComparison, ColumnId, Expr, PlanExpr};

/// Whether no row can satisfy both conditions, considering only comparisons with constants.
pub(super) fn contradicts(left: &PlanExpr, right: &PlanExpr) -> bool {
    match (left, right) {
        (Expr::Or(terms), other) | (other, Expr::Or(terms)) => {
            terms.iter().all(|term| contradicts(term, other))
        }
        (Expr::And(terms), other) | (other, Expr::And(terms)) => {
            terms.iter().any(|term| contradicts(term, other))
        }
        _ => {
            // Every comparison is tried in both roles, so the order of the two does not matter.
            let bounds = [comparisons(left), comparisons(right)].concat();
            bounds.iter().any(|low| bounds.iter().any(|high| is_empty_range(*low, *high)))
        }
    }
}

/// A comparison of a column with a constant.
type Bound<'a> = ColumnComparison<'a, ColumnId>;

/// Whether `low` and `high`, taken as the lower and upper bound of one column, leave no value, as
/// `a > 5` and `a <= 5` do.
fn is_empty_range(low: Bound<'_>, high: Bound<'_>) -> bool {
    use Comparison::{Equal, Greater, GreaterEqual, Less, LessEqual, NotEqual};
    if low.column != high.column {
        return false;
    }
    match (low.op, high.op) {
        (Equal, NotEqual) => low.value == high.value,
        // Two inclusive bounds still admit a value if they are equal, as in `a >= 5 AND a <= 5`.
        (Equal | GreaterEqual, Equal | LessEqual) => low.value > high.value,
        // At least one bound is strict here, so equal bounds admit nothing.
        (Equal | GreaterEqual | Greater, Equal | LessEqual | Less) => low.value >= high.value,
        _ => false,
    }
}

/// The bounds that a condition sets: two for BETWEEN, one for a comparison, and otherwise none.
fn comparisons(condition: &PlanExpr) -> Vec<Bound<'_>> {
    if let Expr::Between { operands, negated: false } = condition
        && let (Expr::Column(id), Expr::Literal(low), Expr::Literal(high)) = &**operands
    {
        return vec![
            Bound { column: id, op: Comparison::GreaterEqual, value: low },
            Bound { column: id, op: Comparison::LessEqual, value: high },
        ];
    }
    Vec::from_iter(condition.as_column_comparison())
}
