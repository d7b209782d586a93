//! Time partitions: equal ranges of one column, which each shard stores and indexes separately.
//!
//! They let old data be dropped or moved to a slower *cold tier* a whole range at a time, and let a
//! query skip the ranges that its filter excludes. In this module, a *position* is a point on the
//! partitioned axis: an integer value, or the microseconds of a date or timestamp. A partition is
//! identified by its first position.
//!
//! To prune, each comparison of the column with a literal becomes a range of positions. AND
//! intersects such ranges, while OR and IN take the smallest range that covers them. For example,
//! with partitions of width 10, `t >= 25 AND t < 42` leaves the partitions 20, 30 and 40.

use crate::plan::Expr;
use alloc::format;
use alloc::string::String;
use core::ops::Range;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{MICROS_PER_DAY, Value};

/// Bounds the cost of a lookup that cannot be pruned.
pub const MAX_PARTITIONS: i64 = 512;

/// The range of a scan that is not pruned.
pub const ALL_PARTITIONS: Range<i64> = i64::MIN..i64::MAX;

/// The partitions of one table, which cover the positions `start..end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimePartitions {
    /// The index of the partitioning column in a row.
    pub column: usize,
    /// Whether the column is an integer, as opposed to a date or timestamp.
    pub is_integer: bool,
    /// The number of positions in each partition.
    pub width: i64,
    /// The oldest partition. Dropping partitions advances both `start` and `end`.
    pub start: i64,
    /// The first position after the newest partition.
    pub end: i64,
    /// Earlier partitions are in the cold tier.
    pub cold_before: i64,
}

/// The position of `value`, or `None` if it is NULL or of a type that cannot be partitioned.
#[must_use]
pub fn position(value: &Value) -> Option<i64> {
    match *value {
        Value::Integer(position) | Value::Timestamp(position) | Value::TimestampTz(position) => {
            Some(position)
        }
        Value::Date(days) => Some(i64::from(days).saturating_mul(MICROS_PER_DAY)),
        _ => None,
    }
}

impl TimePartitions {
    /// The partition that holds `row`, or `None` if no partition accepts it.
    #[must_use]
    pub fn partition_of(&self, row: &[Value]) -> Option<i64> {
        let position = position(row.get(self.column)?)?;
        (self.start..self.end).contains(&position).then(|| self.round_down(position))
    }

    /// The nearest boundary in `start..=end` that is not after `position`, or else `start`.
    pub fn round_down(&self, position: i64) -> i64 {
        let position = position.clamp(self.start, self.end);
        position - (position - self.start) % self.width
    }

    /// Formats a position as a value of the column. A timestamp at midnight is shown as a date.
    #[must_use]
    pub fn format_position(&self, position: i64) -> String {
        let value =
            if self.is_integer { Value::Integer(position) } else { Value::Timestamp(position) };
        value.to_text(shardlab_sql_value::Dialect::Postgres).trim_end_matches(" 00:00:00").into()
    }

    /// The partitions that may hold rows that satisfy all `conditions`, as a range that contains
    /// their first positions. Its end need not be a boundary, and never precedes its start.
    pub fn prune<C: PartialEq, Q>(&self, column: &C, conditions: &[Expr<C, Q>]) -> Range<i64> {
        let positions = self.conjunction_bounds(column, conditions);
        if positions.is_empty() {
            self.start..self.start
        } else {
            self.round_down(positions.start)..positions.end
        }
    }

    /// Describes the result of `prune` for EXPLAIN.
    pub(crate) fn describe(&self, pruned: &Range<i64>) -> String {
        if pruned.is_empty() {
            return "no partition".into();
        }
        let end = self.round_down(pruned.end - 1) + self.width;
        let (from, to) = (self.format_position(pruned.start), self.format_position(end));
        let tier = if pruned.start < self.cold_before { " (reads the cold tier)" } else { "" };
        let (skips_oldest, skips_newest) = (pruned.start > self.start, end < self.end);
        if skips_oldest && skips_newest {
            format!("partitions [{from}, {to}){tier}")
        } else if skips_oldest {
            format!("partitions from {from}{tier}")
        } else if skips_newest {
            format!("partitions before {to}{tier}")
        } else {
            format!("all partitions{tier}")
        }
    }

    /// The positions that may satisfy all `terms`, which is the intersection of their ranges.
    fn conjunction_bounds<C: PartialEq, Q>(&self, column: &C, terms: &[Expr<C, Q>]) -> Range<i64> {
        let bounds = terms.iter().filter_map(|term| self.bounds(column, term));
        bounds.fold(self.start..self.end, |common, range| {
            common.start.max(range.start)..common.end.min(range.end)
        })
    }

    /// The positions that may satisfy `condition`; `None` means all.
    fn bounds<C: PartialEq, Q>(&self, column: &C, condition: &Expr<C, Q>) -> Option<Range<i64>> {
        let is_key = |expr: &Expr<C, Q>| matches!(expr, Expr::Column(found) if found == column);
        match condition {
            Expr::Compare(op, operands) => match &**operands {
                (left, right) if is_key(left) => self.compare(*op, right),
                (left, right) if is_key(right) => self.compare(op.commuted(), left),
                _ => None,
            },
            Expr::Between { operands, negated: false } if is_key(&operands.0) => {
                let (_, low, high) = &**operands;
                Some(self.point(low)?.start..self.point(high)?.end)
            }
            Expr::In { operand, list, negated: false } if is_key(operand) => {
                hull(list.iter().map(|member| self.point(member)))
            }
            Expr::InKeys(operands, keys) => {
                let index = operands.iter().position(is_key)?;
                hull(keys.keys().map(|key| self.point::<C, Q>(&Expr::Literal(key[index].clone()))))
            }
            Expr::And(terms) => Some(self.conjunction_bounds(column, terms)),
            Expr::Or(terms) => hull(terms.iter().map(|term| self.bounds(column, term))),
            _ => None,
        }
    }

    /// The positions at which `column op operand` may hold; `None` means all.
    fn compare<C, Q>(&self, op: Comparison, operand: &Expr<C, Q>) -> Option<Range<i64>> {
        let point = self.point(operand)?;
        match op {
            Comparison::Equal => Some(point),
            Comparison::NotEqual => None,
            Comparison::Less => Some(self.start..point.start),
            Comparison::LessEqual => Some(self.start..point.end),
            Comparison::Greater => Some(point.end..self.end),
            Comparison::GreaterEqual => Some(point.start..self.end),
        }
    }

    /// The range that holds only the position of `expr`, if that is a literal of the column's kind.
    fn point<C, Q>(&self, expr: &Expr<C, Q>) -> Option<Range<i64>> {
        let Expr::Literal(value) = expr else { return None };
        let is_comparable = matches!(value, Value::Integer(_)) == self.is_integer;
        if !is_comparable {
            return None;
        }
        let start = position(value)?;
        Some(start..start.saturating_add(1))
    }
}

/// The smallest range that covers all `ranges`. Returns `None`, which means all positions, if one
/// of them is `None` or if there are none.
fn hull(mut ranges: impl Iterator<Item = Option<Range<i64>>>) -> Option<Range<i64>> {
    let first = ranges.next()??;
    ranges.try_fold(first, |covered, range| {
        let range = range?;
        Some(covered.start.min(range.start)..covered.end.max(range.end))
    })
}
