//! Loads a CSV file into a table for `shardlab sql`, inferring the column types of a new table.
//!
//! Each column starts with a list of candidate types. A type is dropped as soon as some cell would
//! not survive conversion to it and back to text. The column gets the narrowest type that remains,
//! or TEXT if none does. For example, `1` and `2.5` make a decimal column, but `1` and `01234` make
//! a text column, because a number would lose the leading zero. A NULL converts to every type, so
//! a column without values gets the narrowest one, BIGINT.

use shardlab::sql::value::{Type, cast};
use shardlab::sql::{
    Cluster, Dialect, Reply, SqlError, SqlResult, SqlState, Value, csv, quote_identifier,
};
use shardlab_cli_support::sql::copy;

/// Candidates for type inference, narrowest first. `Decimal(None)` has no fixed precision or scale.
const CANDIDATE_TYPES: [Type; 6] =
    [Type::BigInt, Type::Decimal(None), Type::Date, Type::Timestamp, Type::TimestampTz, Type::Uuid];

/// Whether the cast preserves the text; the postal code 01234 must not become a number.
fn round_trips(data_type: Type, cell: &Value, dialect: Dialect) -> bool {
    // PostgreSQL's casts are used for both dialects, because they are exact or fail.
    let convert = |target| cast(cell, target, Dialect::Postgres);
    let text = cell.to_text(Dialect::Postgres);
    // SQLite stores every number but a BIGINT as a float. That is expected of a fraction, but a
    // long whole number is probably an ID, which rounding would destroy.
    if dialect.is_sqlite() && !text.contains('.') && convert(Type::BigInt).is_err() {
        return false;
    }
    convert(data_type).is_ok_and(|value| value.to_text(Dialect::Postgres) == text)
}

/// A column of the CSV file.
struct CsvColumn {
    name: String,
    /// The types that preserve every cell read so far, narrowest first.
    candidates: Vec<Type>,
}

/// Loads CSV with a header row, creating the table with inferred types if necessary.
pub fn import(cluster: &mut Cluster, table: &str, text: &str) -> SqlResult<Reply> {
    let existing = cluster.gateway().catalog().tables.get(table).cloned();
    let dialect = cluster.gateway().settings.dialect;
    let is_new_table = existing.is_none();
    let mut columns = read_columns(text, dialect, is_new_table)?;
    // Fold names to lowercase like unquoted identifiers, unless they match a column as they are.
    for CsvColumn { name, .. } in &mut columns {
        let is_existing_column =
            existing.as_ref().is_some_and(|table| table.column_position(name.as_str()).is_some());
        if !is_existing_column {
            *name = name.to_lowercase();
        }
    }
    if is_new_table {
        cluster.run(&create_table_sql(table, &columns))?;
    }
    let names: Vec<String> = columns.into_iter().map(|column| column.name).collect();
    copy(cluster, table, &names, text.to_owned())
}

/// Reads the header row. If `infers_types` is set, the other rows narrow down the candidates.
fn read_columns(text: &str, dialect: Dialect, infers_types: bool) -> SqlResult<Vec<CsvColumn>> {
    // SQLite has no date, timestamp or UUID types.
    let is_available = |data_type: &Type| data_type.is_number() || !dialect.is_sqlite();
    let available_types: Vec<Type> = CANDIDATE_TYPES.into_iter().filter(is_available).collect();
    let mut columns: Vec<CsvColumn> = Vec::new();
    csv::read(text, &mut |cells| {
        let is_header_row = columns.is_empty();
        if is_header_row {
            for cell in cells {
                let name = cell.to_text(dialect);
                columns.push(CsvColumn { name, candidates: available_types.clone() });
            }
        } else if infers_types {
            for (column, cell) in columns.iter_mut().zip(cells) {
                column.candidates.retain(|data_type| round_trips(*data_type, cell, dialect));
            }
        }
        Ok(())
    })?;
    if columns.is_empty() {
        let message = "expected a header row with column names";
        return Err(SqlError::new(SqlState::BadCopyFileFormat, message));
    }
    Ok(columns)
}

fn create_table_sql(table: &str, columns: &[CsvColumn]) -> String {
    let definition = |column: &CsvColumn| {
        let data_type = column.candidates.first().copied().unwrap_or(Type::Text);
        format!("{} {}", quote_identifier(&column.name), data_type.name())
    };
    let definitions: Vec<String> = columns.iter().map(definition).collect();
    format!("create table {} ({})", quote_identifier(table), definitions.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_that_sqlite_would_round_stays_text() {
        let text = "id,price\n12345678901234567890123,1.10\n";
        let columns = read_columns(text, Dialect::Sqlite, /* infers_types */ true).unwrap();
        assert!(columns[0].candidates.is_empty());
        assert_eq!(columns[1].candidates, [Type::Decimal(None)]);
    }
}
