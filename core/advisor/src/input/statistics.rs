//! Computes the equivalent of `pg_stats` from a sample of rows.
//!
//! The search judges a key by its number of distinct values and its most common ones, and the user
//! may supply rows instead of statistics. Sorting a column's sample puts equal values into runs.
//! The longest runs are the most common values, and evenly spaced values form the histogram.
//!
//! The number of distinct values must be extrapolated. If every sampled value occurs only once, the
//! column is taken to be unique. If every value repeats, the sample is taken to show them all.

use super::formats::starts_with_date;
use crate::model::{ColumnStats, Kind};
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use shardlab_sql::value::{Array, Type, cast};
use shardlab_sql::{Dialect, Value};

const MAX_COMMON_VALUES: usize = 100;
const HISTOGRAM_BOUNDS: usize = 21;

/// The occurrences of one value, each with its position among the values that are not NULL.
type Run<'a> = &'a [(usize, &'a str)];

pub(super) fn array_elements(text: &str) -> Option<Vec<String>> {
    let array = Array::parse(text, Type::Text).ok()?;
    Some(array.elements.iter().map(|it| it.to_text(Dialect::Postgres)).collect())
}

fn convert(text: &str, type_name: &str) -> Option<Value> {
    cast(&Value::text(text), Type::from_name(type_name, Dialect::Postgres)?, Dialect::Postgres).ok()
}

/// The narrowest type that holds all values.
pub(super) fn infer_type(values: &[&str]) -> (&'static str, Kind) {
    let types = [
        ("bigint", Kind::Integer),
        ("numeric", Kind::Numeric),
        ("boolean", Kind::Boolean),
        ("uuid", Kind::Uuid),
        ("date", Kind::Date),
        ("timestamp", Kind::Timestamp),
    ];
    let resembles = |text: &str, kind| match kind {
        // Leading zeros mark a code.
        Kind::Integer | Kind::Numeric => {
            !matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..] | [b'+', ..])
        }
        Kind::Boolean => ["t", "f", "true", "false"].iter().any(|it| it.eq_ignore_ascii_case(text)),
        Kind::Uuid => text.len() == 36,
        Kind::Date => text.len() == 10 && starts_with_date(text),
        _ => starts_with_date(text),
    };
    let fits = |(name, kind): &(&str, Kind)| {
        !values.is_empty()
            && values.iter().all(|it| resembles(it, *kind) && convert(it, name).is_some())
    };
    types.into_iter().find(fits).unwrap_or(("text", Kind::Text))
}

/// At most `limit` evenly spaced items, including the first and last. `limit` is at least 2.
pub(super) fn quantiles<T: Clone>(sorted: &[T], limit: usize) -> Vec<T> {
    if sorted.len() <= limit {
        return sorted.into();
    }
    (0..limit).map(|it| sorted[it * (sorted.len() - 1) / (limit - 1)].clone()).collect()
}

/// Maps numbers to integers of the same order.
pub(super) fn numeric_order(text: &str) -> i64 {
    let number: f64 = text.parse().unwrap_or(0.0);
    number.abs().to_bits() as i64 * if number < 0.0 { -1 } else { 1 }
}

fn sort_key(text: &str, kind: Kind) -> (i64, Option<String>, &str) {
    match kind {
        Kind::Integer | Kind::Numeric | Kind::Float => (numeric_order(text), None, text),
        Kind::Date | Kind::Timestamp if starts_with_date(text) => (0, Some(text.into()), text),
        Kind::Date | Kind::Timestamp => {
            (0, convert(text, "timestamp").map(|it| it.to_text(Dialect::Postgres)), text)
        }
        _ => (0, None, text),
    }
}

/// The statistics of a column from its sampled `cells`, in a table of `rows` rows. Returns `None`
/// for an empty sample.
pub(super) fn column_stats(cells: &[Option<&str>], kind: Kind, rows: u64) -> Option<ColumnStats> {
    let sampled = (!cells.is_empty()).then_some(cells.len() as f64)?;
    let mut values: Vec<(usize, &str)> = cells.iter().flatten().copied().enumerate().collect();
    values.sort_by_cached_key(|it| sort_key(it.1, kind));
    let mut runs: Vec<Run<'_>> = values.chunk_by(|a, b| a.1 == b.1).collect();
    let (correlation, distinct) = (
        correlation(&runs, values.len()),
        estimate_distinct(&runs, values.len(), sampled / rows as f64),
    );
    runs.sort_by_key(|it| Reverse(it.len()));
    let common = runs.iter().take(MAX_COMMON_VALUES).filter(|it| it.len() > 1);
    Some(ColumnStats {
        distinct,
        null_share: 1.0 - values.len() as f64 / sampled,
        average_bytes: (values.iter().map(|it| it.1.len()).sum::<usize>() / values.len().max(1))
            as u32,
        common_values: common.map(|it| (it[0].1.into(), it.len() as f64 / sampled)).collect(),
        histogram: quantiles(&values, HISTOGRAM_BOUNDS).into_iter().map(|it| it.1.into()).collect(),
        correlation,
    })
}

/// Estimates the distinct values of the whole column from the share of values that were seen only
/// once. This is the estimator of Haas and Stokes, as in PostgreSQL's ANALYZE.
fn estimate_distinct(runs: &[Run<'_>], count: usize, sampled_share: f64) -> f64 {
    let singletons = runs.iter().filter(|it| it.len() == 1).count() as f64 / count.max(1) as f64;
    libm::round(runs.len() as f64 / (1.0 - singletons + singletons * sampled_share))
}

/// The slope of position against rank, where equal values share their mean rank. It is 1 for any
/// sorted column and near 0 for any shuffled one, however often values repeat.
fn correlation(runs: &[Run<'_>], count: usize) -> Option<f64> {
    let middle = (count as f64 - 1.0) / 2.0;
    let (mut smaller, mut covariance, mut variance) = (0.0, 0.0, 0.0);
    for run in runs {
        let length = run.len() as f64;
        let rank = smaller + (length - 1.0) / 2.0 - middle;
        covariance += rank * run.iter().map(|it| it.0 as f64 - middle).sum::<f64>();
        variance += rank * rank * length;
        smaller += length;
    }
    (runs.len() > 1).then(|| covariance / variance)
}
