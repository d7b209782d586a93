//! Finds an expression for a column that passes its CHECK constraints.
//!
//! The column keeps its plausible value if that passes. Otherwise its candidates (see `checks`) are
//! tested one by one, and it chooses among those that pass. For `grade BETWEEN 1 AND 6`, these are
//! 1, 2, 5 and 6. Integers suggest a range, so `uniform(…, 1, 6)` is tested too, and is preferred.
//!
//! Each column is tested alone, with NULL in the others. A constraint is violated only if it is
//! false, so `quantity > 0 AND price < 50` then tests just the half that concerns the column.

use super::{Filler, plausible};
use crate::checks::candidates;
use crate::insert::row_numbers;
use alloc::{format, string::String, vec, vec::Vec};
use core::ops::RangeInclusive;
use shardlab_sql::catalog::{Check, Table};
use shardlab_sql::executor::PhysicalExpr;
use shardlab_sql::memory::MemoryBudget;
use shardlab_sql::{Dialect, Value, quote_literal};

/// The number of values in a range for which the constraints give only the start.
const OPEN_RANGE_LENGTH: i64 = 9;

/// An expression for the column at `position` that passes its checks in the rows with the given
/// `numbers`. If none is found, the result is the plausible value, and the INSERT will fail.
pub(super) fn value(
    filler: &mut Filler<'_>,
    table: &Table,
    position: usize,
    numbers: &RangeInclusive<i64>,
) -> String {
    let column = &table.columns[position];
    let checks: Vec<_> =
        table.checks.iter().filter(|check| check.references_column(position)).collect();
    let mut passes = |expression: &str, numbers: &RangeInclusive<i64>| {
        checks.is_empty() || passes_checks(filler, table, &checks, position, expression, numbers)
    };
    let preferred = plausible::value(table, position);
    if passes(&preferred, numbers) {
        return preferred;
    }

    let (declared, is_number) = (column.declared_type(), column.data_type.is_number());
    let mut literals = Vec::new();
    let constants = checks.iter().flat_map(|check| sql_constants(&check.condition.expr));
    for candidate in constants.flat_map(|constant| candidates(&constant, &declared)) {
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

/// The constants of a compiled condition, as SQL. The text of a check may omit some of them.
fn sql_constants(condition: &PhysicalExpr) -> Vec<String> {
    let mut constants = Vec::new();
    if let PhysicalExpr::Literal(value) = condition
        && !value.is_null()
    {
        let text = value.to_text(Dialect::Postgres);
        constants.push(if value.is_number_or_null() { text } else { quote_literal(&text) });
    }
    condition.for_each_child(&mut |child| constants.extend(sql_constants(child)));
    constants
}

/// Whether all rows with the given `numbers` pass `checks` if the column at `position` holds
/// `expression`. An error, such as an overflow, counts as a failure.
fn passes_checks(
    filler: &mut Filler<'_>,
    table: &Table,
    checks: &[&Check],
    position: usize,
    expression: &str,
    numbers: &RangeInclusive<i64>,
) -> bool {
    let sql_type = table.columns[position].declared_type().sql_name();
    let query = format!("select ({expression})::{sql_type} from {}", row_numbers(numbers));
    let Ok(reply) = filler.run(&query) else { return false };
    let settings = filler.copy.session_settings(/* session */ 0);
    // A stored row ends with its row ID.
    let mut row = vec![Value::Null; table.columns.len() + 1];
    reply.rows.iter().all(|output| {
        row[position] = output[0].clone();
        let memory = MemoryBudget::new(settings.memory_limit);
        checks.iter().all(|check| table.enforce_check(check, &row, &settings, &memory).is_ok())
    })
}
