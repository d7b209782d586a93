//! Writes INSERT statements, with either literal rows or expressions of the row number `i`.

use crate::Cell;
use alloc::{format, string::String, vec::Vec};
use core::ops::RangeInclusive;
use shardlab_sql::{quote_identifier, quote_literal};

/// The part of an INSERT that precedes its rows: the table and the columns that get a value.
#[derive(Clone, Debug, Default)]
pub struct InsertHead {
    text: String,
    /// The positions of the columns that get a value.
    columns: Vec<usize>,
}

impl InsertHead {
    /// Names the given `columns`, which are positions in `names`.
    pub(crate) fn listing(table: &str, names: &[&str], columns: Vec<usize>) -> Self {
        let listed: Vec<_> =
            columns.iter().map(|column| quote_identifier(names[*column])).collect();
        let text = format!("insert into {} ({})", quote_identifier(table), listed.join(", "));
        Self { text, columns }
    }

    /// Covers all columns but the generated ones, and names them only if some are left out.
    pub fn stored_columns(
        table: &str,
        names: &[&str],
        is_generated: impl Fn(usize) -> bool,
    ) -> Self {
        let columns: Vec<_> = (0..names.len()).filter(|column| !is_generated(*column)).collect();
        if columns.len() < names.len() {
            return Self::listing(table, names, columns);
        }
        Self { text: format!("insert into {}", quote_identifier(table)), columns }
    }

    /// Allows values for identity columns.
    pub(crate) fn override_identities(&mut self) {
        self.text += " overriding system value";
    }

    /// Inserts `rows`, each of which has a cell for every column of the table.
    #[must_use]
    pub fn values(&self, rows: &[Vec<Cell>]) -> String {
        let literal = |cell: &Cell| cell.as_deref().map_or_else(|| "null".into(), quote_literal);
        let mut tuples = Vec::new();
        for row in rows {
            let literals: Vec<_> =
                self.columns.iter().map(|column| literal(&row[*column])).collect();
            tuples.push(literals.join(","));
        }
        format!("{} values ({})", self.text, tuples.join("),("))
    }

    /// Inserts a row for each `i` in `numbers`. `expression` gives the SQL for a column's value.
    pub fn series(
        &self,
        numbers: &RangeInclusive<i64>,
        expression: impl FnMut(usize) -> String,
    ) -> String {
        let expressions = Vec::from_iter(self.columns.iter().copied().map(expression));
        format!("{} select {} from {}", self.text, expressions.join(", "), row_numbers(numbers))
    }
}

/// The FROM item that defines `i`.
pub(crate) fn row_numbers(numbers: &RangeInclusive<i64>) -> String {
    format!("generate_series({}, {}) i", numbers.start(), numbers.end())
}

/// An INSERT, followed by the variant to try if it fails, which skips rows with duplicate keys.
#[must_use]
pub fn with_conflict_fallback(insert: String) -> [String; 2] {
    let fallback = format!("{insert} on conflict do nothing");
    [insert, fallback]
}
