//! Time partitions: equal ranges of one column, which each shard stores and indexes separately.
//!
//! A *position* is an integer value, or the microseconds of a date or timestamp. A partition is
//! identified by its first position.

use crate::plan::Expr;
use alloc::format;
use alloc::string::String;
use core::ops::Range;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{MICROS_PER_DAY, Value};

/// Bounds the cost of a lookup that cannot be pruned.
pub const MAX_PARTITIONS: i64 = 512;

pub const ALL_PARTITIONS: Range<i64> = i64::MIN..i64::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimePartitions {
    pub column: usize,
    pub is_integer: bool,
    pub width: i64,
    /// The oldest partition. Dropping partitions advances both `start` and `end`.
    pub start: i64,
    pub end: i64,
    /// Earlier partitions are in the cold tier.
    pub cold_before: i64,
}

#[must_use]
pub fn position(value: &Value) -> Option<i64> {
    match *value {
        Value::Integer(it) | Value::Timestamp(it) | Value::TimestampTz(it) => Some(it),
        Value::Date(days) => Some(i64::from(days).saturating_mul(MICROS_PER_DAY)),
        _ => None,
    }
}

impl TimePartitions {
    /// `None` if no partition accepts the row.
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

    #[must_use]
    pub fn format_position(&self, position: i64) -> String {
        let value =
            if self.is_integer { Value::Integer(position) } else { Value::Timestamp(position) };
        value.to_text(shardlab_sql_value::Dialect::Postgres).trim_end_matches(" 00:00:00").into()
    }

    /// The partitions that may hold rows that satisfy all `conditions`. The range is never reversed.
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
        match (pruned.start > self.start, end < self.end) {
            (false, false) => format!("all partitions{tier}"),
            (true, false) => format!("partitions from {from}{tier}"),
            (false, true) => format!("partitions before {to}{tier}"),
            (true, true) => format!("partitions [{from}, {to}){tier}"),
        }
    }

    fn conjunction_bounds<C: PartialEq, Q>(&self, column: &C, terms: &[Expr<C, Q>]) -> Range<i64> {
        let bounds = terms.iter().filter_map(|it| self.bounds(column, it));
        bounds.fold(self.start..self.end, |a, b| a.start.max(b.start)..a.end.min(b.end))
    }

    /// The positions that may satisfy `condition`; `None` means all.
    fn bounds<C: PartialEq, Q>(&self, column: &C, condition: &Expr<C, Q>) -> Option<Range<i64>> {
        let is_key = |expr: &Expr<C, Q>| matches!(expr, Expr::Column(it) if it == column);
        match condition {
            Expr::Compare(op, operands) if is_key(&operands.0) => self.compare(*op, &operands.1),
            Expr::Compare(op, operands) if is_key(&operands.1) => {
                self.compare(op.commuted(), &operands.0)
            }
            Expr::Between { operands, negated: false } if is_key(&operands.0) => {
                Some(self.point(&operands.1)?.start..self.point(&operands.2)?.end)
            }
            Expr::In { operand, list, negated: false } if is_key(operand) => {
                hull(list.iter().map(|it| self.point(it)))
            }
            Expr::InKeys(operands, keys) => {
                let pos = operands.iter().position(is_key)?;
                hull(keys.keys().map(|key| self.point::<C, Q>(&Expr::Literal(key[pos].clone()))))
            }
            Expr::And(terms) => Some(self.conjunction_bounds(column, terms)),
            Expr::Or(terms) => hull(terms.iter().map(|it| self.bounds(column, it))),
            _ => None,
        }
    }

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

    fn point<C, Q>(&self, expr: &Expr<C, Q>) -> Option<Range<i64>> {
        let Expr::Literal(value) = expr else { return None };
        let is_comparable = matches!(value, Value::Integer(_)) == self.is_integer;
        position(value).filter(|_| is_comparable).map(|it| it..it.saturating_add(1))
    }
}

fn hull(mut ranges: impl Iterator<Item = Option<Range<i64>>>) -> Option<Range<i64>> {
    let first = ranges.next()??;
    ranges.try_fold(first, |a, b| b.map(|b| a.start.min(b.start)..a.end.max(b.end)))
}
