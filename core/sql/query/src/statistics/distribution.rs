//! The distribution of a column's values, from which the planner estimates the fraction of rows
//! that a comparison selects.
//!
//! As in PostgreSQL's `pg_stats`, a sample is summarized in two parts. The *most common values* are
//! listed with their frequencies, because assuming equal frequencies is most wrong for them. The
//! other values form an *equi-depth histogram*: a list of bounds, with equally many rows in the
//! bucket between any two neighbors.
//!
//! For example, suppose that 40% of the rows hold 999, and the rest have the bounds 0, 10, 50 and
//! 100. Then `x < 30` covers one and a half of the three buckets, so it selects half of the
//! remaining 60%, which is 30%.

use crate::contents::ValueVisitor;
use alloc::vec::Vec;
use core::cmp::Reverse;
use shardlab_sql_value::{MICROS_PER_DAY, Value};

// Both limits equal PostgreSQL's `default_statistics_target`.
const MAX_COMMON_VALUES: usize = 100;
const MAX_BUCKETS: usize = 100;
/// Fewer occurrences in a sample say little about a value's frequency.
const MIN_COMMON_OCCURRENCES: usize = 5;

/// The summary of one column. All fractions are of the whole table.
#[derive(Clone, Debug)]
pub struct Distribution {
    pub null_fraction: f64,
    /// The most common values, each with the fraction of rows that hold it.
    common_values: Vec<(Value, f64)>,
    /// Equally many rows lie between any two consecutive bounds.
    histogram_bounds: Vec<Value>,
    /// The fraction of rows that the histogram covers: those neither NULL nor common.
    histogram_fraction: f64,
}

impl Distribution {
    pub(super) fn from_sample(mut sample: Vec<&Value>) -> Self {
        let size = sample.len();
        let fraction = |count: usize| count as f64 / size.max(1) as f64;
        sample.retain(|value| !value.is_null());
        sample.sort();

        // Sorting has put equal values into runs. The longest runs are the common values.
        let mut runs: Vec<&[&Value]> = sample.chunk_by(|left, right| left == right).collect();
        runs.sort_by_key(|run| Reverse(run.len()));
        let frequent = runs.partition_point(|run| run.len() >= MIN_COMMON_OCCURRENCES);
        let (common, others) = runs.split_at(frequent.min(MAX_COMMON_VALUES));

        // The histogram's bounds are evenly spaced among the other values, from first to last.
        let mut others = others.concat();
        others.sort();
        let bound_count = others.len().min(MAX_BUCKETS + 1);
        let bucket_count = bound_count.saturating_sub(1).max(1);
        let bound = |index: usize| others[index * (others.len() - 1) / bucket_count].clone();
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

    /// Estimates the fraction of rows that equal `value`, given the column's number of distinct
    /// values. All values that are not common count as equally frequent.
    #[must_use]
    pub fn fraction_equal(&self, value: &Value, distinct_count: u64) -> f64 {
        let uncommon_count = distinct_count.saturating_sub(self.common_values.len() as u64).max(1);
        match self.common_values.iter().find(|(common, _)| common == value) {
            Some((_, fraction)) => *fraction,
            None => self.histogram_fraction / uncommon_count as f64,
        }
    }

    /// Estimates the fraction of rows that are less than `limit`, or also equal if `inclusive`.
    #[must_use]
    pub fn fraction_below(&self, limit: &Value, inclusive: bool) -> f64 {
        let is_below = |value: &Value| value < limit || (inclusive && value == limit);
        let common = self.common_values.iter().filter(|(value, _)| is_below(value));
        let common_fraction: f64 = common.map(|(_, fraction)| fraction).sum();
        let bounds = &self.histogram_bounds;
        let histogram_share = match bounds.partition_point(is_below) {
            0 => 0.0,
            end if end == bounds.len() => 1.0,
            // The limit falls into the bucket that ends at `bounds[end]`. For a type without
            // distances, such as text, assume that it lies in the middle.
            end => {
                let full_buckets = (end - 1) as f64;
                let partial = interpolate(&bounds[end - 1], limit, &bounds[end]).unwrap_or(0.5);
                (full_buckets + partial) / (bounds.len() - 1) as f64
            }
        };
        common_fraction + histogram_share * self.histogram_fraction
    }
}

/// The position of `value` between `low` (0) and `high` (1), for types that have distances.
fn interpolate(low: &Value, value: &Value, high: &Value) -> Option<f64> {
    let number = |value: &Value| match value {
        Value::Integer(integer) => Some(*integer as f64),
        Value::Timestamp(micros) | Value::TimestampTz(micros) => Some(*micros as f64),
        Value::Date(day) => Some(f64::from(*day) * MICROS_PER_DAY as f64),
        Value::Real(real) => Some(*real),
        Value::Float4(real) => Some(f64::from(*real)),
        Value::Numeric(decimal) => Some(decimal.to_f64()),
        _ => None,
    };
    let position = (number(value)? - number(low)?) / (number(high)? - number(low)?);
    position.is_finite().then_some(position)
}
