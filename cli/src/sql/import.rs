//! Loads a CSV file into a table for `shardlab sql`, inferring the column types of a new table.
//!
//! Each column starts with a list of candidate types. A type is dropped as soon as some cell would
//! not survive conversion to it and back to text. The column gets the narrowest type that remains,
//! or TEXT if none does. For example, `1` and `2.5` make a decimal column, but `1` and `01234` make
//! a text column, because a number would lose the leading zero.

use shardlab::sql::value::{Type, cast};
use shardlab::sql::{
    Cluster, Dialect, Reply, SqlError, SqlResult, SqlState, Value, csv, quote_identifier,
};
use shardlab_cli_support::sql::copy;

/// Candidates for type inference, narrowest first. `Decimal(None)` has no fixed precision or scale.
const CANDIDATE_TYPES: [Type; 6] =
    [Type::BigInt, Type::Decimal(None), Type::Date, Type::Timestamp, Type::TimestampTz, Type::Uuid];

/// Whether the cast preserves the text; the postal code 01234 must not become a number.
fn round_trips(data_type: Type, cell: &Value) -> bool {
    let dialect = Dialect::Postgres;
    cast(cell, data_type, dialect)
        .is_ok_and(|value| value.to_text(dialect) == cell.to_text(dialect))
}

/// Loads CSV with a header row, creating the table with inferred types if necessary.
pub fn import(cluster: &mut Cluster, table: &str, text: &str) -> SqlResult<Reply> {
    let existing = cluster.gateway().catalog().tables.get(table).cloned();
    let dialect = cluster.gateway().settings.dialect;
    let (mut names, mut candidates_by_column) = (Vec::new(), Vec::new());
    csv::read(text, &mut |cells| {
        let is_header_row = names.is_empty();
        if is_header_row {
            let is_existing_column = |name: &str| {
                existing.as_ref().is_some_and(|table| table.column_position(name).is_some())
            };
            let header = cells.iter().map(|cell| cell.to_text(dialect));
            // Fold names to lowercase like unquoted identifiers, unless they match a column as is.
            let fold =
                |name: String| if is_existing_column(&name) { name } else { name.to_lowercase() };
            names.extend(header.map(fold));
            // SQLite has no date, timestamp or UUID types.
            let candidates = CANDIDATE_TYPES
                .into_iter()
                .filter(|data_type| data_type.is_number() || !dialect.is_sqlite());
            candidates_by_column = vec![candidates.collect::<Vec<_>>(); cells.len()];
        } else if existing.is_none() {
            for (types, cell) in candidates_by_column.iter_mut().zip(cells) {
                types.retain(|data_type| round_trips(*data_type, cell));
            }
        }
        Ok(())
    })?;
    if names.is_empty() {
        return Err(SqlError::new(
            SqlState::BadCopyFileFormat,
            "expected a header row with column names",
        ));
    }
    if existing.is_none() {
        let column = |(name, types): (&String, &Vec<Type>)| {
            format!("{} {}", quote_identifier(name), types.first().unwrap_or(&Type::Text).name())
        };
        let columns: Vec<String> = names.iter().zip(&candidates_by_column).map(column).collect();
        cluster.run(&format!(
            "create table {} ({})",
            quote_identifier(table),
            columns.join(", ")
        ))?;
    }
    copy(cluster, table, &names, text.to_owned())
}
