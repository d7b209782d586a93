//! Finds an expression for a column that passes its CHECK constraints.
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

/// A choice among the candidates that pass. Returns `None` if there are none, or if `preferred`
/// passes in all the rows that have the given `numbers`.
pub(super) fn replacement(
    filler: &mut Filler,
    table: &Table,
    position: usize,
    preferred: &str,
    numbers: &RangeInclusive<i64>,
) -> Option<String> {
    let column = &table.columns[position];
    let checks = table.checks.iter().map(|check| check.text.as_str());
    let checks: Vec<_> = checks.filter(|check| mentions_column(check, &column.name)).collect();
    let mut passes = |expression: &str, numbers: &RangeInclusive<i64>| {
        checks.iter().all(|check| {
            let query = violations_query(table, check, position, expression, numbers);
            filler.select_integer(&query) == Some(0)
        })
    };
    if passes(preferred, numbers) {
        return None;
    }
    let (declared, is_number) = (column.declared_type(), column.data_type.is_number());
    let mut literals = Vec::new();
    for candidate in checks.iter().flat_map(|check| candidates(check, &declared)) {
        let text = candidate.to_text(Dialect::Postgres);
        let literal = if is_number { text } else { quote_literal(&text) };
        if !literals.contains(&literal) && passes(&literal, &(1..=1)) {
            literals.push(literal);
        }
    }
    if literals.is_empty() {
        return None;
    }
    let choice = plausible::one_of(position, literals);
    let needs_cast = !is_number && !column.data_type.is_string();
    Some(if needs_cast { format!("({choice})::{}", declared.sql_name()) } else { choice })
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
