//! Filters a batch by comparisons of one column with constants, which most conditions are.
//!
//! On raw values (see `column_vector`), each such comparison allows a range of integers, and
//! consecutive conditions on the same column allow the intersection of their ranges. For example,
//! `price >= 1.5 AND price < 3` allows 150 to 299 in a column with two decimal places. One pass
//! over the column then yields the selection vector, without a truth value for each condition.

use super::batch::{Batch, positions_where};
use super::column_vector::{PrimitiveVector, is_null};
use super::{ColumnSlot, PhysicalExpr};
use crate::plan::{ColumnComparison, Expr};
use alloc::vec::Vec;
use shardlab_sql_value::Value;
use shardlab_sql_value::operator::Comparison;

/// The rows of a batch that satisfy the first conditions of a filter.
pub(super) struct RangeSelection {
    pub(super) selection: Vec<u32>,
    /// The number of conditions that were applied, which is at least one.
    pub(super) condition_count: usize,
}

/// An inclusive range of raw values. It is empty if `low` is above `high`.
#[derive(Clone, Copy)]
struct RawRange {
    low: i64,
    high: i64,
}

impl RawRange {
    const ALL: Self = Self { low: i64::MIN, high: i64::MAX };

    /// The part of this range in which `column op value` holds; `None` if that is not a range.
    fn restrict(self, column: &PrimitiveVector<'_>, op: Comparison, value: &Value) -> Option<Self> {
        let raw = column.encode_constant(value)?;
        let (low, high) = match op {
            Comparison::Equal => (raw, raw),
            Comparison::Less => (i64::MIN, raw.checked_sub(1)?),
            Comparison::LessEqual => (i64::MIN, raw),
            Comparison::Greater => (raw.checked_add(1)?, i64::MAX),
            Comparison::GreaterEqual => (raw, i64::MAX),
            Comparison::NotEqual => return None,
        };
        Some(Self { low: self.low.max(low), high: self.high.min(high) })
    }

    /// The part of this range that satisfies `condition`, which `bounded_column` has matched.
    fn apply(self, column: &PrimitiveVector<'_>, condition: &PhysicalExpr) -> Option<Self> {
        if let Expr::Between { operands, .. } = condition {
            let (_, low, high) = &**operands;
            let from_low = self.restrict(column, Comparison::GreaterEqual, low.literal()?)?;
            return from_low.restrict(column, Comparison::LessEqual, high.literal()?);
        }
        let ColumnComparison { op, value, .. } = condition.as_column_comparison()?;
        self.restrict(column, op, value)
    }

    fn select(self, column: &PrimitiveVector<'_>) -> Vec<u32> {
        if self.low > self.high {
            return Vec::new();
        }
        // A value below `low` wraps around to a huge distance, so one comparison tests both ends.
        let distance = |raw: i64| raw.wrapping_sub(self.low) as u64;
        let max_distance = distance(self.high);
        let mut selection = positions_where(&column.values, |raw| distance(raw) <= max_distance);
        if !column.nulls.is_empty() {
            selection.retain(|position| !is_null(&column.nulls, *position as usize));
        }
        selection
    }
}

/// The position of the column that `condition` may restrict to a range.
fn bounded_column(condition: &PhysicalExpr) -> Option<usize> {
    let slot = match condition {
        Expr::Between { operands, negated: false } => match &**operands {
            (Expr::Column(slot), Expr::Literal(_), Expr::Literal(_)) => slot,
            _ => return None,
        },
        _ => condition.as_column_comparison()?.column,
    };
    if let ColumnSlot::Local(position) = slot { Some(*position) } else { None }
}

/// Applies the leading `conditions` that restrict one primitive column to a range, if there are any.
pub(super) fn select_range(
    conditions: &[PhysicalExpr],
    batch: &Batch<'_>,
) -> Option<RangeSelection> {
    let position = bounded_column(conditions.first()?)?;
    let column = batch.primitives(position)?;
    let (mut range, mut condition_count) = (RawRange::ALL, 0);
    for condition in conditions.iter().take_while(|next| bounded_column(next) == Some(position)) {
        let Some(narrower) = range.apply(&column, condition) else { break };
        range = narrower;
        condition_count += 1;
    }
    (condition_count > 0)
        .then(|| RangeSelection { selection: range.select(&column), condition_count })
}
