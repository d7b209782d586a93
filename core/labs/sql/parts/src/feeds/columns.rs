//! Gives a change that was written under an older schema the source's latest columns.
//!
//! A destination is altered at about the same time as its source, however far the worker lags. If
//! changes kept their old columns, those from before a DROP or a RENAME could never be applied.
//! Columns are therefore matched by their IDs. For example, after `drop a, add c int default 0`,
//! the old row `(a = 1, b = 2)` is presented as `(b = 2, c = 0)`.
//!
//! A rewrite cannot be replayed in this way. An older change keeps its old types, and has NULL in a
//! column that the rewrite has computed.
//!
//! The parent module defines *source*, and `delta` defines *image*.

use crate::shape::{identifier, literal};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::{Feed, RowLayout};
use shardlab_sql::{Dialect, Value};

/// A column of the source table, as a statement refers to it.
#[derive(Clone, Debug)]
pub(super) struct Column {
    /// The name as an SQL identifier, quoted if necessary.
    pub(super) name: String,
    /// The names that the column has had since the feed began, oldest first and without quotes.
    pub(super) all_names: Vec<String>,
    data_type: String,
    pub(super) is_key: bool,
    /// The column's position in the images, or `None` if it was added after they were written.
    position: Option<usize>,
    /// The field that the column has in such older images.
    initial_field: Value,
    /// Whether the column was added after the feed began, with one value for all existing rows.
    has_initial_value: bool,
}

impl Column {
    /// The latest columns of the feed's table, for reading images with the layout `written`.
    pub(super) fn all_of(feed: &Feed, written: &RowLayout) -> Vec<Self> {
        let latest = feed.layouts.last().map_or(written, |layout| &**layout);
        let is_rewritten = latest.version.rewritten_in != written.version.rewritten_in;
        let columns = latest.columns.iter().map(|column| {
            let position = written.position_of(column.id);
            let typed_as = match position {
                Some(position) if is_rewritten => &written.columns[position],
                _ => column,
            };
            let definitions = feed.layouts.iter().flat_map(|layout| &layout.columns);
            let history = definitions.filter(|earlier| earlier.id == column.id);
            let initial_value = feed.initial_value(column.id).filter(|value| !value.is_null());
            Self {
                name: identifier(&column.name),
                all_names: history.map(|earlier| earlier.name.clone()).collect(),
                data_type: typed_as.declared_type().sql_name(),
                is_key: latest.primary_key.contains(&column.id),
                position,
                has_initial_value: feed.initial_value(column.id).is_some(),
                initial_field: initial_value
                    .map_or(Value::Null, |value| Value::text(&value.to_text(Dialect::Postgres))),
            }
        });
        columns.collect()
    }

    /// The value that ADD COLUMN gave to all existing rows, as SQL, if the feed knows of one.
    pub(super) fn initial_literal(&self) -> Option<String> {
        self.has_initial_value.then(|| self.typed_literal(&self.initial_field))
    }

    /// This column's value among the fields of an image, as SQL. `None` if there are too few.
    pub(super) fn literal_in(&self, fields: &[Value]) -> Option<String> {
        let field =
            self.position.map_or(Some(&self.initial_field), |position| fields.get(position));
        Some(self.typed_literal(field?))
    }

    /// Formats a field of an image as an SQL expression of this column's type. The cast is left out
    /// where a plain literal has that type already.
    pub(super) fn typed_literal(&self, field: &Value) -> String {
        match (field, &*self.data_type) {
            (Value::Text(digits), "integer") if digits.parse::<i32>().is_ok() => {
                String::from(&**digits)
            }
            (Value::Text(_), "text") | (_, "any") => literal(field),
            (_, data_type) => format!("cast({} as {data_type})", literal(field)),
        }
    }
}

/// Renders `a, b, c`.
pub(super) fn column_list(columns: &[Column]) -> String {
    columns.iter().map(|column| &*column.name).collect::<Vec<_>>().join(", ")
}
