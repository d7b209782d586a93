//! Compares rows, with a tolerance for floats because shards sum them in a different order.

use super::Check;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_sql::{Dialect, Value};

const FLOAT_TOLERANCE: f64 = 1e-9;

pub(super) fn values_match(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Real(left), Value::Real(right)) if left.is_finite() && right.is_finite() => {
            (left - right).abs() <= left.abs().max(right.abs()) * FLOAT_TOLERANCE
        }
        _ => left == right,
    }
}

pub(super) fn rows_match(left: &[Value], right: &[Value]) -> bool {
    left.len() == right.len()
        && left.iter().zip(right).all(|(left, right)| values_match(left, right))
}

/// Whether two rows are equal and also print alike, which 1.0 and 1.00 do not.
pub(super) fn are_identical(left: &[Value], right: &[Value]) -> bool {
    left == right && format_row(left) == format_row(right)
}

pub(super) fn format_row(row: &[Value]) -> String {
    let values: Vec<String> = row.iter().map(|it| it.to_text(Dialect::Postgres)).collect();
    if let [value] = &values[..] { value.clone() } else { format!("({})", values.join(", ")) }
}

pub(super) fn check_count(actual: usize, expected: usize) -> Check {
    if actual == expected {
        return Ok(());
    }
    Err(format!("{} instead of {expected}", pluralize(actual, "row")))
}

pub(super) fn check_same_rows(actual: Vec<&[Value]>, expected: Vec<&[Value]>) -> Check {
    check_count(actual.len(), expected.len())?;
    check_subset(actual, expected)
}

/// Checks that each actual row matches a candidate of its own.
pub(super) fn check_subset(mut actual: Vec<&[Value]>, mut candidates: Vec<&[Value]>) -> Check {
    actual.sort_unstable();
    candidates.sort_unstable();
    // Rounding can reorder rows, so a skipped candidate may still match a later row.
    let (mut candidates, mut skipped) = (candidates.into_iter().peekable(), Vec::new());
    for row in actual {
        skipped.extend(core::iter::from_fn(|| {
            candidates.next_if(|it| *it < row && !rows_match(it, row))
        }));
        if candidates.next_if(|it| rows_match(it, row)).is_some() {
            continue;
        }
        if let Some(position) = skipped.iter().rposition(|it| rows_match(it, row)) {
            skipped.swap_remove(position);
        } else if candidates.by_ref().inspect(|it| skipped.push(it)).any(|it| rows_match(it, row)) {
            skipped.pop();
        } else {
            let expected = skipped.first().map_or_else(|| "no row".into(), |it| format_row(it));
            return Err(format!("{} instead of {expected}", format_row(row)));
        }
    }
    Ok(())
}
