//! Finds an expression for a column that passes its CHECK constraints.
//!
//! The column keeps its plausible value if that passes. Otherwise its candidates (see `checks`) are
//! tested one by one, and it chooses among those that pass. For `grade BETWEEN 1 AND 6`, these are
//! 1, 2, 5 and 6. Integers suggest a range, so `uniform(…, 1, 6)` is tested too, and is preferred.
//!
//! Each column is tested alone, with NULL in the others. A constraint is violated only if it is
//! false, so `quantity > 0 AND price < 50` then tests just the half that concerns the column.

use super::{Filler, plausible};
use crate::checks::{candidates, mentions_column};
use crate::insert::row_numbers;
use alloc::{format, string::String, vec::Vec};
use core::ops::RangeInclusive;
use shardlab_sql::catalog::Table;
use shardlab_sql::{Dialect, quote_identifier, quote_literal};

/// The number of values in a range for which the constraints give only the start.
const OPEN_RANGE_LENGTH: i64 = 9;

/// An expression for the column at `position` that passes its checks in the rows with the given
/// `numbers`. If none is found, the result is the plausible value, and the INSERT will fail.
pub(super) fn value(
    filler: &mut Filler,
    table: &Table,
    position: usize,
    numbers: &RangeInclusive<i64>,
) -> String {
    let column = &table.columns[position];
    let checks = table.checks.iter().map(|check| check.text.as_str());
    let checks: Vec<_> = checks.filter(|check| mentions_column(check, &column.name)).collect();
    let mut passes = |expression: &str, numbers: &RangeInclusive<i64>| {
        checks.iter().all(|check| {
            let query = violations_query(table, check, position, expression, numbers);
            filler.select_integer(&query) == Some(0)
        })
    };
    let preferred = plausible::value(table, position);
    if passes(&preferred, numbers) {
        return preferred;
    }

    let (declared, is_number) = (column.declared_type(), column.data_type.is_number());
    let mut literals = Vec::new();
    for candidate in checks.iter().flat_map(|check| candidates(check, &declared)) {
        let text = candidate.to_text(Dialect::Postgres);
        let literal = if is_number { text } else { quote_literal(&text) };
        // A literal is the same in every row, so one row tests it.
        if !literals.contains(&literal) && passes(&literal, &(1..=1)) {
            literals.push(literal);
        }
    }
    if literals.is_empty() {
        return preferred;
    }

    // Text is quoted, so only numbers can parse.
    let integers: Vec<i64> = literals.iter().filter_map(|literal| literal.parse().ok()).collect();
    for range in likely_ranges(&integers) {
        let expression = plausible::uniform(position, *range.start(), *range.end());
        if passes(&expression, numbers) {
            return expression;
        }
    }
    let choice = plausible::one_of(position, literals);
    let needs_cast = !is_number && !column.data_type.is_string();
    if needs_cast { format!("({choice})::{}", declared.sql_name()) } else { choice }
}

/// Ranges that may pass if the `valid` integers do. They suit a constraint with an upper bound, one
/// with a lower bound, and one with both.
fn likely_ranges(valid: &[i64]) -> Vec<RangeInclusive<i64>> {
    let (Some(&low), Some(&high)) = (valid.iter().min(), valid.iter().max()) else {
        return Vec::new();
    };
    let open_end = high.max(low.saturating_add(OPEN_RANGE_LENGTH - 1));
    [low.min(0)..=high, low..=open_end, low..=high].into()
}

/// Counts the rows that violate `check` if the column at `position` holds `expression`.
fn violations_query(
    table: &Table,
    check: &str,
    position: usize,
    expression: &str,
    numbers: &RangeInclusive<i64>,
) -> String {
    let mut outputs = Vec::new();
    for (other, column) in table.columns.iter().enumerate() {
        if mentions_column(check, &column.name) {
            let value = if other == position { expression } else { "null" };
            let sql_type = column.declared_type().sql_name();
            outputs.push(format!("({value})::{sql_type} as {}", quote_identifier(&column.name)));
        }
    }
    format!(
        "select count(*) from (select {} from {}) as {} where not ({check})",
        outputs.join(", "),
        row_numbers(numbers),
        quote_identifier(&table.name)
    )
}
