//! The description of the database that a population imitates. Tables and columns are identified
//! by their positions.

use crate::Cell;
use alloc::{string::String, vec::Vec};

/// A table's definition, with whatever is known of its real rows.
#[derive(Clone, Debug, Default)]
pub struct TableSpec<'a> {
    pub name: &'a str,
    pub columns: Vec<ColumnSpec<'a>>,
    /// The columns of each unique index, including the primary key.
    pub unique_keys: Vec<Vec<usize>>,
    /// Whether a unique index is on an expression, so that only the engine can find duplicates.
    pub has_expression_key: bool,
    /// The conditions of the CHECK constraints.
    pub checks: &'a [String],
    /// The links to the table's parents, in the order in which a row satisfies them.
    pub links: Vec<Link>,
    /// The size of the real table, if known.
    pub real_rows: Option<u64>,
    /// Real rows, which are preferred to generated ones.
    pub sample: &'a [Vec<Cell>],
}

/// A column's definition and statistics.
#[derive(Clone, Debug, Default)]
pub struct ColumnSpec<'a> {
    pub name: &'a str,
    /// The type in PostgreSQL's syntax. The engine need not support it.
    pub sql_type: &'a str,
    pub is_integer: bool,
    /// Whether the form of the type's values is unknown, so that NULL is the safest value.
    pub is_opaque: bool,
    pub not_null: bool,
    pub is_in_primary_key: bool,
    /// Whether the engine computes the column from the others, so that its value here is unused.
    pub is_generated: bool,
    /// Whether a sequence numbers the column.
    pub is_serial: bool,
    pub stats: Option<Distribution<'a>>,
}

/// One of a column's most common values, with its share of the rows.
#[derive(Clone, Copy, Debug)]
pub struct CommonValue<'a> {
    pub text: &'a str,
    pub share: f64,
}

/// The distribution of a column's values, as in `pg_stats`.
#[derive(Clone, Debug, Default)]
pub struct Distribution<'a> {
    /// The absolute number of distinct values.
    pub distinct: f64,
    pub null_share: f64,
    /// The most common values, with their shares of the rows.
    pub common_values: Vec<CommonValue<'a>>,
    /// Values that divide the other rows into groups of equal size.
    pub histogram: &'a [String],
}

impl Distribution<'_> {
    /// Whether the column has so few values that the statistics name every one.
    pub(super) fn lists_all_values(&self) -> bool {
        (self.histogram.len() + self.common_values.len()) as f64 >= self.distinct
    }

    /// The number of distinct values that are not among the most common.
    pub(super) fn rare_values(&self) -> u64 {
        (self.distinct - self.common_values.len() as f64) as u64
    }
}

/// A reference from `columns` of a table to `parent_columns` of the table `parent`.
#[derive(Clone, Debug)]
pub struct Link {
    pub columns: Vec<usize>,
    pub parent: usize,
    pub parent_columns: Vec<usize>,
    /// Whether the link is a declared foreign key. An inferred link may lack its parent row.
    pub is_declared: bool,
}
