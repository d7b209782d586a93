//! The distribution of a column, summarized from a sample as in PostgreSQL's `pg_stats`: the most
//! common values, and an equi-depth histogram of the others. All fractions are of the whole table.

use crate::contents::ValueVisitor;
use alloc::vec::Vec;
use core::cmp::Reverse;
use shardlab_sql_value::{MICROS_PER_DAY, Value};

const MAX_COMMON_VALUES: usize = 100;
const MAX_BUCKETS: usize = 100;
/// Fewer occurrences in a sample say little about a value's frequency.
const MIN_COMMON_OCCURRENCES: usize = 5;

#[derive(Clone, Debug)]
pub struct Distribution {
    pub null_fraction: f64,
    common_values: Vec<(Value, f64)>,
    /// Equally many rows lie between any two consecutive bounds.
    histogram_bounds: Vec<Value>,
    histogram_fraction: f64,
}

impl Distribution {
    pub(super) fn from_sample(mut sample: Vec<&Value>) -> Self {
        let size = sample.len();
        let fraction = |count: usize| count as f64 / size.max(1) as f64;
        sample.retain(|it| !it.is_null());
        sample.sort();
        let mut runs: Vec<&[&Value]> = sample.chunk_by(|left, right| left == right).collect();
        runs.sort_by_key(|run| Reverse(run.len()));
        let frequent = runs.partition_point(|run| run.len() >= MIN_COMMON_OCCURRENCES);
        let (common, others) = runs.split_at(frequent.min(MAX_COMMON_VALUES));
        let mut others = others.concat();
        others.sort();
        let bound_count = others.len().min(MAX_BUCKETS + 1);
        let bound =
            |pos: usize| others[pos * (others.len() - 1) / (bound_count - 1).max(1)].clone();
        Self {
            null_fraction: fraction(size - sample.len()),
            common_values: common.iter().map(|run| (run[0].clone(), fraction(run.len()))).collect(),
            histogram_bounds: (0..bound_count).map(bound).collect(),
            histogram_fraction: fraction(others.len()),
        }
    }

    pub(super) fn visit_values(&self, visit: ValueVisitor<'_>) {
        for (value, _) in &self.common_values {
            visit(None, core::slice::from_ref(value));
        }
        visit(None, &self.histogram_bounds);
    }

    /// The uncommon ones among the column's `distinct_count` values count as equally frequent.
    #[must_use]
    pub fn fraction_equal(&self, value: &Value, distinct_count: u64) -> f64 {
        let uncommon_count = distinct_count.saturating_sub(self.common_values.len() as u64).max(1);
        match self.common_values.iter().find(|(common, _)| common == value) {
            Some((_, fraction)) => *fraction,
            None => self.histogram_fraction / uncommon_count as f64,
        }
    }

    #[must_use]
    pub fn fraction_below(&self, limit: &Value, inclusive: bool) -> f64 {
        let is_below = |value: &Value| value < limit || inclusive && value == limit;
        let common = self.common_values.iter().filter(|(value, _)| is_below(value));
        let bounds = &self.histogram_bounds;
        let histogram_share = match bounds.partition_point(is_below) {
            0 => 0.0,
            end if end == bounds.len() => 1.0,
            end => {
                let partial = interpolate(&bounds[end - 1], limit, &bounds[end]).unwrap_or(0.5);
                ((end - 1) as f64 + partial) / (bounds.len() - 1) as f64
            }
        };
        common.map(|(_, fraction)| fraction).sum::<f64>()
            + histogram_share * self.histogram_fraction
    }
}

/// The position of `value` between `low` (0) and `high` (1), for types that have distances.
fn interpolate(low: &Value, value: &Value, high: &Value) -> Option<f64> {
    let number = |value: &Value| match value {
        Value::Integer(it) | Value::Timestamp(it) | Value::TimestampTz(it) => Some(*it as f64),
        Value::Date(day) => Some(f64::from(*day) * MICROS_PER_DAY as f64),
        Value::Real(real) => Some(*real),
        Value::Float4(real) => Some(f64::from(*real)),
        Value::Numeric(decimal) => Some(decimal.to_f64()),
        _ => None,
    };
    let position = (number(value)? - number(low)?) / (number(high)? - number(low)?);
    position.is_finite().then_some(position)
}
