//! CSV import with column type inference.

use shardlab::sql::error::Span;
use shardlab::sql::parse::ast::Ident;
use shardlab::sql::parse::statement::{CopyData, Insert, Statement};
use shardlab::sql::value::{Type, cast};
use shardlab::sql::{Cluster, Dialect, Reply, SqlError, SqlResult, SqlState, Value, csv};

/// Candidates for type inference, narrowest first.
const CANDIDATE_TYPES: [Type; 6] =
    [Type::BigInt, Type::Decimal(None), Type::Date, Type::Timestamp, Type::TimestampTz, Type::Uuid];

/// Runs `COPY` on CSV text, bypassing the SQL parser. A non-empty `columns` implies a header row.
pub fn copy(
    cluster: &mut Cluster,
    table: &str,
    columns: &[String],
    text: String,
) -> SqlResult<Reply> {
    let name = |text: &str| Ident { text: text.to_owned(), span: Span { start: 0, end: 0 } };
    let csv = CopyData { text, header: !columns.is_empty() };
    let columns = columns.iter().map(|it| name(it)).collect();
    cluster.statement(&Statement::Insert(Insert::copy(name(table), columns, csv)))
}

/// Whether the cast preserves the text; the postal code 01234 must not become a number.
fn round_trips(kind: Type, cell: &Value) -> bool {
    let dialect = Dialect::Postgres;
    cast(cell, kind, dialect).is_ok_and(|it| it.to_text(dialect) == cell.to_text(dialect))
}

/// Loads CSV with a header row, creating the table with inferred types if necessary.
pub fn import(cluster: &mut Cluster, table: &str, text: &str) -> SqlResult<Reply> {
    let existing = cluster.gateway().catalog().tables.get(table).cloned();
    let dialect = cluster.gateway().settings.dialect;
    let (mut names, mut types) = (Vec::new(), Vec::new());
    csv::read(text, &mut |cells| {
        if names.is_empty() {
            let is_known =
                |name: &str| existing.as_ref().is_some_and(|it| it.column_position(name).is_some());
            let written = cells.iter().map(|it| it.to_text(dialect));
            names.extend(written.map(|it| if is_known(&it) { it } else { it.to_lowercase() }));
            let guesses =
                CANDIDATE_TYPES.into_iter().filter(|it| it.is_number() || !dialect.is_sqlite());
            types = vec![guesses.collect::<Vec<_>>(); cells.len()];
        } else if existing.is_none() {
            for (types, cell) in types.iter_mut().zip(cells) {
                types.retain(|kind| round_trips(*kind, cell));
            }
        }
        Ok(())
    })?;
    if names.is_empty() {
        return Err(SqlError::new(SqlState::BadCopyFileFormat, "expected a header row with column names"));
    }
    if existing.is_none() {
        let quoted = |name: &str| format!("\"{}\"", name.replace('"', "\"\""));
        let column = |(name, types): (&String, &Vec<Type>)| {
            format!("{} {}", quoted(name), types.first().unwrap_or(&Type::Text).name())
        };
        let columns: Vec<String> = names.iter().zip(&types).map(column).collect();
        cluster.run(&format!("create table {} ({})", quoted(table), columns.join(", ")))?;
    }
    copy(cluster, table, &names, text.to_owned())
}
