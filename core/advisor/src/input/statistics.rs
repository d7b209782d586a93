//! Computes the equivalent of `pg_stats` from a sample of rows.
//!
//! The search rates a key by its number of distinct values and its most common ones, and the user
//! may supply rows instead of statistics. Sorting a column's sample puts equal values into runs.
//! The longest runs are the most common values, and evenly spaced values form the histogram.
//!
//! The number of distinct values must be extrapolated. If every sampled value occurs only once, the
//! column is taken to be unique. If every value repeats, the sample is taken to show them all.
//!
//! For example, the sample `a a b b b` gives two distinct values however large the table is, and
//! `b` is the most common, with 60% of the rows. The sample `a b c` of 1,000 rows gives 1,000
//! distinct values.

use super::formats::starts_with_date;
use crate::model::{ColumnStats, CommonValue, Kind};
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use shardlab_sql::value::{Array, Type, cast};
use shardlab_sql::{Dialect, Value};

const MAX_COMMON_VALUES: usize = 100;
/// The bounds of 20 buckets, each with 5 % of the values.
const HISTOGRAM_BOUNDS: usize = 21;
/// The length of a UUID in text, with its hyphens.
pub(super) const UUID_BYTES: usize = 36;

/// A value in the sample of a column.
#[derive(Clone, Copy)]
struct Occurrence<'a> {
    /// The position in the sample, not counting NULLs.
    position: usize,
    text: &'a str,
}

/// All occurrences of one value.
type Run<'a> = &'a [Occurrence<'a>];

/// Orders the values of a column as their type does. Fields that do not apply to the type are equal
/// for all values.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SortKey<'a> {
    number: i64,
    /// In ISO 8601, whose alphabetical order is that of time.
    timestamp: Option<String>,
    text: &'a str,
}

/// Parses an array literal such as `{a,"b c"}`.
pub(super) fn array_elements(text: &str) -> Option<Vec<String>> {
    let array = Array::parse(text, Type::Text).ok()?;
    Some(array.elements.iter().map(|element| element.to_text(Dialect::Postgres)).collect())
}

/// Casts text to a type as PostgreSQL would. Returns `None` if it is not valid for that type.
pub(super) fn parse_as(text: &str, type_name: &str) -> Option<Value> {
    cast(&Value::text(text), Type::from_name(type_name, Dialect::Postgres)?, Dialect::Postgres).ok()
}

/// At most `limit` evenly spaced items, including the first and last. `limit` is at least 2.
pub(super) fn quantiles<T: Clone>(sorted: &[T], limit: usize) -> Vec<T> {
    if sorted.len() <= limit {
        return sorted.into();
    }
    (0..limit).map(|step| sorted[step * (sorted.len() - 1) / (limit - 1)].clone()).collect()
}

/// Maps numbers to integers of the same order, and any other text to 0. Unlike floats, integers can
/// serve as sort keys.
pub(super) fn numeric_order(text: &str) -> i64 {
    let number: f64 = text.parse().unwrap_or(0.0);
    // Positive floats have the same order as their bit patterns.
    let magnitude = number.abs().to_bits() as i64;
    if number < 0.0 { -magnitude } else { magnitude }
}

fn sort_key(text: &str, kind: Kind) -> SortKey<'_> {
    let mut key = SortKey { number: 0, timestamp: None, text };
    match kind {
        Kind::Integer | Kind::Numeric | Kind::Float => key.number = numeric_order(text),
        Kind::Date | Kind::Timestamp if starts_with_date(text) => key.timestamp = Some(text.into()),
        Kind::Date | Kind::Timestamp => {
            let timestamp = parse_as(text, "timestamp");
            key.timestamp = timestamp.map(|value| value.to_text(Dialect::Postgres));
        }
        _ => {}
    }
    key
}

/// The statistics of a column from its sampled `cells`, in a table of `rows` rows. Returns `None`
/// for an empty sample.
pub(super) fn column_stats(cells: &[Option<&str>], kind: Kind, rows: u64) -> Option<ColumnStats> {
    if cells.is_empty() {
        return None;
    }
    let sampled_rows = cells.len() as f64;
    let texts = cells.iter().flatten().copied();
    let mut values: Vec<_> =
        texts.enumerate().map(|(position, text)| Occurrence { position, text }).collect();
    values.sort_by_cached_key(|value| sort_key(value.text, kind));
    let mut runs: Vec<Run<'_>> = values.chunk_by(|left, right| left.text == right.text).collect();
    // The correlation needs the runs in the order of their values, so it precedes the next sort.
    let correlation = correlation(&runs, values.len());
    let distinct = estimate_distinct(&runs, values.len(), sampled_rows / rows as f64);

    runs.sort_by_key(|run| Reverse(run.len()));
    let common_runs = runs.iter().take(MAX_COMMON_VALUES).filter(|run| run.len() > 1);
    let common_values = common_runs.map(|run| CommonValue {
        text: run[0].text.into(),
        share: run.len() as f64 / sampled_rows,
    });
    let total_bytes: usize = values.iter().map(|value| value.text.len()).sum();
    let bounds = quantiles(&values, HISTOGRAM_BOUNDS);
    Some(ColumnStats {
        distinct,
        null_share: 1.0 - values.len() as f64 / sampled_rows,
        average_bytes: (total_bytes / values.len().max(1)) as u32,
        common_values: common_values.collect(),
        histogram: bounds.iter().map(|bound| bound.text.into()).collect(),
        correlation,
    })
}

/// Estimates the distinct values of the whole column from the share of the `count` sampled values
/// that were seen only once. This is the estimator of Haas and Stokes, as in PostgreSQL's ANALYZE.
///
/// For example, the sample `a a b c` has 3 distinct values, and half of it occurs once. If it is a
/// tenth of the table, the estimate is 3 / (1 - 0.5 + 0.5 * 0.1), or about 5.
fn estimate_distinct(runs: &[Run<'_>], count: usize, sampled_share: f64) -> f64 {
    let singletons = runs.iter().filter(|run| run.len() == 1).count();
    let singleton_share = singletons as f64 / count.max(1) as f64;
    libm::round(runs.len() as f64 / (1.0 - singleton_share + singleton_share * sampled_share))
}

/// The slope of position against rank, where equal values share their mean rank. It is 1 for any
/// sorted column and near 0 for any shuffled one, however often values repeat. Returns `None` if
/// there are fewer than two distinct values.
fn correlation(runs: &[Run<'_>], count: usize) -> Option<f64> {
    // Positions and ranks both run from 0 to `count - 1`, and are measured from this mean.
    let middle = (count as f64 - 1.0) / 2.0;
    let (mut smaller_values, mut covariance, mut variance) = (0.0, 0.0, 0.0);
    for run in runs {
        let length = run.len() as f64;
        let rank = smaller_values + (length - 1.0) / 2.0 - middle;
        covariance += rank * run.iter().map(|value| value.position as f64 - middle).sum::<f64>();
        variance += rank * rank * length;
        smaller_values += length;
    }
    (runs.len() > 1).then(|| covariance / variance)
}
