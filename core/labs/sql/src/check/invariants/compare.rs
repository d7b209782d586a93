//! Compares rows and multisets of rows, with a tolerance for floats.
//!
//! Shards add floats in another order than the reference does, so 0.3 must match
//! 0.30000000000000004. Such a match is not an equivalence, so rows cannot simply be counted in a
//! map. Both sides are instead sorted and merged, which pairs almost all rows, and the few that
//! rounding has moved out of order are found by a search.

use super::Check;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_sql::{Dialect, Value};

/// The largest relative difference between two floats that match.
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
    let values: Vec<String> = row.iter().map(|value| value.to_text(Dialect::Postgres)).collect();
    if let [value] = &values[..] { value.clone() } else { format!("({})", values.join(", ")) }
}

pub(super) fn check_count(actual: usize, expected: usize) -> Check {
    if actual == expected {
        return Ok(());
    }
    Err(format!("{} instead of {expected}", pluralize(actual, "row")))
}

/// Checks that both sides have matching rows, in any order.
pub(super) fn check_same_rows(actual: Vec<&[Value]>, expected: Vec<&[Value]>) -> Check {
    check_count(actual.len(), expected.len())?;
    check_subset(actual, expected)
}

/// Checks that each actual row matches a candidate of its own.
pub(super) fn check_subset(mut actual: Vec<&[Value]>, mut candidates: Vec<&[Value]>) -> Check {
    actual.sort_unstable();
    candidates.sort_unstable();
    let mut candidates = candidates.into_iter().peekable();
    // Rounding can reorder rows, so a skipped candidate may still match a later row.
    let mut skipped: Vec<&[Value]> = Vec::new();
    'rows: for row in actual {
        // Normally the match is the first candidate that is not smaller.
        while let Some(smaller) =
            candidates.next_if(|candidate| *candidate < row && !rows_match(candidate, row))
        {
            skipped.push(smaller);
        }
        if candidates.next_if(|candidate| rows_match(candidate, row)).is_some() {
            continue;
        }
        // Otherwise search backwards, and then forwards.
        if let Some(position) = skipped.iter().rposition(|candidate| rows_match(candidate, row)) {
            skipped.swap_remove(position);
            continue;
        }
        for candidate in candidates.by_ref() {
            if rows_match(candidate, row) {
                continue 'rows;
            }
            skipped.push(candidate);
        }
        let expected =
            skipped.first().map_or_else(|| "no row".into(), |unmatched| format_row(unmatched));
        return Err(format!("{} instead of {expected}", format_row(row)));
    }
    Ok(())
}
