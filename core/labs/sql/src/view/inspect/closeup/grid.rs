//! The small table in which the close-up shows rows, wherever they are.

use super::Scene;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_sql::{Dialect, Value};

pub(in crate::view::inspect) const MAX_COLUMNS: usize = 5;
const MAX_CELL_CHARS: usize = 20;

/// The first rows of a table, an index, a message or a result.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grid {
    /// Empty for a result.
    pub title: String,
    /// A remark beside the title, such as `by hash(id)`.
    pub caption: String,
    /// The state of an index that queries may not use yet.
    #[serde(skip_deserializing)]
    pub index_state: Option<&'static str>,
    pub columns: Vec<ColumnLabel>,
    pub rows: Vec<GridRow>,
    /// The number of rows that exist beyond those in `rows`.
    pub omitted_rows: usize,
}

/// The name and the origin of a column.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ColumnLabel {
    pub name: String,
    /// The table that stores the column; `None` if the column is computed or part of a result.
    pub table: Option<String>,
    pub is_shard_key: bool,
    /// Set for the row ID, and for the columns that an index entry lacks.
    pub(super) is_hidden: bool,
}

/// One row, with a formatted cell for each column of its grid.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GridRow {
    /// The stored rows that this one is, or was made from, such as `orders 3`.
    pub names: Vec<String>,
    pub cells: Vec<String>,
    /// An index into the page's palette.
    pub color: Option<usize>,
    pub state: RowState,
}

/// Whether other transactions can see and change a stored row.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RowState {
    #[default]
    Committed,
    /// A committed row that the transaction of the named client has locked.
    LockedBy(String),
    /// A write intent that inserts or updates the row.
    UncommittedWrite,
    /// A write intent that deletes the row, which other transactions still see.
    UncommittedDelete,
    /// A resharding has copied the row here, and has yet to cut over.
    Imported,
    /// An entry that an asynchronous index lacks, although its row has committed.
    Pending,
}

impl ColumnLabel {
    pub(super) fn named(name: impl Into<String>) -> Self {
        Self { name: name.into(), ..Self::default() }
    }

    /// The name with its table, if any, such as `orders.customer`.
    #[must_use]
    pub fn qualified_name(&self) -> String {
        match &self.table {
            Some(table) => format!("{table}.{}", self.name),
            None => self.name.clone(),
        }
    }
}

impl Scene<'_> {
    /// An untitled grid of the first `rows`, of which there are `total`.
    pub(super) fn grid(
        &self,
        columns: &[ColumnLabel],
        rows: impl Iterator<Item = impl AsRef<[Value]>>,
        total: usize,
    ) -> Grid {
        let shown = rows.take(self.options.max_rows);
        let rows: Vec<_> = shown.map(|row| self.grid_row(columns, row.as_ref())).collect();
        Grid {
            columns: self.visible(columns).map(|position| columns[position].clone()).collect(),
            omitted_rows: total.saturating_sub(rows.len()),
            rows,
            ..Grid::default()
        }
    }

    pub(super) fn grid_row(&self, columns: &[ColumnLabel], values: &[Value]) -> GridRow {
        let cell = |position| values.get(position).map_or_default(format_cell);
        GridRow {
            cells: self.visible(columns).map(cell).collect(),
            ..self.palette.identify(columns, values)
        }
    }

    /// The positions of the columns that are drawn.
    fn visible(&self, columns: &[ColumnLabel]) -> impl Iterator<Item = usize> {
        let is_visible = move |position: &usize| {
            let column = &columns[*position];
            !column.is_hidden && !self.options.hides(&column.qualified_name())
        };
        (0..columns.len()).filter(is_visible).take(MAX_COLUMNS)
    }
}

pub(in crate::view::inspect) fn format_cell(value: &Value) -> String {
    let text = value.to_text(Dialect::Postgres);
    match value {
        Value::Null => "NULL".into(),
        // An average is padded with zeros to sixteen digits, whereas a price keeps its cents.
        Value::Numeric(_) if text.contains('.') && text.ends_with("000") => {
            abbreviate(text.trim_end_matches('0').trim_end_matches('.'), MAX_CELL_CHARS)
        }
        _ => abbreviate(&text, MAX_CELL_CHARS),
    }
}

pub(in crate::view::inspect) fn abbreviate(text: &str, max_chars: usize) -> String {
    match text.char_indices().nth(max_chars) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.into(),
    }
}
