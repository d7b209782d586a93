//! Filters a batch by the most common kind of condition: a comparison of a column with a constant.
//!
//! On raw values (see `column_vector`), each such comparison allows a range of integers, and
//! consecutive conditions on the same column allow the intersection of their ranges. For example,
//! `price >= 1.5 AND price < 3` allows 150 to 299 in a column with two decimal places. One pass
//! over the column then yields the selection vector, without a truth value for each condition.

use super::batch::{Batch, positions_where};
use super::column_vector::{PrimitiveType, PrimitiveVector, is_null};
use super::vectorized_expr::is_constant;
use super::{ColumnSlot, Executor, PhysicalExpr};
use crate::plan::Expr;
use alloc::vec::Vec;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{RoundingMode, Value};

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
        // The value may lie between two raw values, as 2.125 does between 212 and 213.
        let floor = || round_to_raw(value, column, RoundingMode::Floor);
        let ceiling = || round_to_raw(value, column, RoundingMode::Ceiling);
        let (low, high) = match op {
            Comparison::Equal => (ceiling()?, floor()?),
            Comparison::Less => (i64::MIN, ceiling()?.checked_sub(1)?),
            Comparison::LessEqual => (i64::MIN, floor()?),
            Comparison::Greater => (floor()?.checked_add(1)?, i64::MAX),
            Comparison::GreaterEqual => (ceiling()?, i64::MAX),
            Comparison::NotEqual => return None,
        };
        Some(Self { low: self.low.max(low), high: self.high.min(high) })
    }

    /// The positions of the values of `column` that lie in this range and are not NULL.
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

/// The raw value that `value` would have in `column`, rounded to the column's scale. Returns `None`
/// if it has none, or if comparing raw values would not give the same result as comparing values.
fn round_to_raw(value: &Value, column: &PrimitiveVector<'_>, mode: RoundingMode) -> Option<i64> {
    let constant = match (value, column.data_type) {
        (Value::Numeric(number), PrimitiveType::Integer) => {
            return number.rounded(/* places */ 0, mode).ok()?.to_i64_exact();
        }
        (Value::Numeric(number), PrimitiveType::Decimal(scale)) => {
            PrimitiveType::encode(&Value::Numeric(number.rounded(scale.into(), mode).ok()?))?
        }
        (Value::Integer(number), PrimitiveType::Decimal(scale)) => {
            return number.checked_mul(10_i64.checked_pow(scale.into())?);
        }
        // The bit patterns of floats do not sort as the numbers do.
        (_, PrimitiveType::Real) => return None,
        _ => PrimitiveType::encode(value)?,
    };
    (constant.data_type == column.data_type).then_some(constant.raw)
}

/// The position of the column, if `condition` is `column op constant` or a BETWEEN of constants.
fn bounded_column(condition: &PhysicalExpr) -> Option<usize> {
    let tested = match condition {
        Expr::Between { operands, negated: false } => {
            let (tested, low, high) = &**operands;
            (is_constant(low) && is_constant(high)).then_some(tested)?
        }
        Expr::Compare(_, operands) => {
            let (tested, bound) = &**operands;
            is_constant(bound).then_some(tested)?
        }
        _ => return None,
    };
    if let Expr::Column(ColumnSlot::Local(position)) = tested { Some(*position) } else { None }
}

impl Executor<'_> {
    /// Applies the leading `conditions` that restrict one primitive column to a range, if any.
    pub(super) fn select_range(
        &self,
        conditions: &[PhysicalExpr],
        batch: &Batch<'_>,
    ) -> Option<RangeSelection> {
        let position = bounded_column(conditions.first()?)?;
        let column = batch.primitives(position)?;
        let (mut range, mut condition_count) = (RawRange::ALL, 0);
        for condition in conditions.iter().take_while(|next| bounded_column(next) == Some(position))
        {
            let Some(narrower) = self.narrow(range, &column, condition) else { break };
            range = narrower;
            condition_count += 1;
        }
        (condition_count > 0)
            .then(|| RangeSelection { selection: range.select(&column), condition_count })
    }

    /// The part of `range` that satisfies `condition`, which `bounded_column` has matched.
    fn narrow(
        &self,
        range: RawRange,
        column: &PrimitiveVector<'_>,
        condition: &PhysicalExpr,
    ) -> Option<RawRange> {
        let restrict = |range: RawRange, op, bound| {
            range.restrict(column, op, &self.evaluate(bound, &[]).ok()?)
        };
        match condition {
            Expr::Between { operands, .. } => {
                let (_, low, high) = &**operands;
                let from_low = restrict(range, Comparison::GreaterEqual, low)?;
                restrict(from_low, Comparison::LessEqual, high)
            }
            Expr::Compare(op, operands) => {
                let (_, bound) = &**operands;
                restrict(range, *op, bound)
            }
            _ => None,
        }
    }
}
