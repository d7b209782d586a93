//! CSV import with column type inference.

use shardlab::sql::parse::ast::Name;
use shardlab::sql::parse::statement::{Csv, Insert, Statement};
use shardlab::sql::problem::Span;
use shardlab::sql::value::{Type, cast};
use shardlab::sql::{Cluster, Dialect, Outcome, Problem, Reply, Value, csv};

/// Types that a column may turn out to have, the narrowest first.
const GUESSES: [Type; 6] =
    [Type::BigInt, Type::Decimal(None), Type::Date, Type::Timestamp, Type::Zoned, Type::Uuid];

/// COPY, for a text of any length. If columns are named, the text has a header.
pub fn copy(
    cluster: &mut Cluster,
    table: &str,
    columns: &[String],
    text: String,
) -> Outcome<Reply> {
    let name = |text: &str| Name { text: text.to_owned(), span: Span { from: 0, to: 0 } };
    let csv = Csv { text, header: !columns.is_empty() };
    let columns = columns.iter().map(|it| name(it)).collect();
    cluster.statement(&Statement::Insert(Insert::copy(name(table), columns, csv)))
}

/// Whether the cast preserves the text; the postal code 01234 must not become a number.
fn holds(kind: Type, cell: &Value) -> bool {
    let dialect = Dialect::Postgres;
    cast(cell, kind, dialect).is_ok_and(|it| it.shown(dialect) == cell.shown(dialect))
}

/// Loads CSV with a header row, creating the table with inferred types if necessary.
pub fn import(cluster: &mut Cluster, table: &str, text: &str) -> Outcome<Reply> {
    let known = cluster.gateway().catalog().tables.get(table).cloned();
    let dialect = cluster.gateway().settings.dialect;
    let (mut names, mut kinds) = (Vec::new(), Vec::new());
    csv::read(text, &mut |cells| {
        if names.is_empty() {
            let is_known = |name: &str| known.as_ref().is_some_and(|it| it.column(name).is_some());
            let written = cells.iter().map(|it| it.shown(dialect));
            names.extend(written.map(|it| if is_known(&it) { it } else { it.to_lowercase() }));
            let guesses = GUESSES.into_iter().filter(|it| it.is_number() || !dialect.is_sqlite());
            kinds = vec![guesses.collect::<Vec<_>>(); cells.len()];
        } else if known.is_none() {
            for (kinds, cell) in kinds.iter_mut().zip(cells) {
                kinds.retain(|kind| holds(*kind, cell));
            }
        }
        Ok(())
    })?;
    if names.is_empty() {
        return Err(Problem::new("expected a header row with column names"));
    }
    if known.is_none() {
        let quoted = |name: &str| format!("\"{}\"", name.replace('"', "\"\""));
        let column = |(name, kinds): (&String, &Vec<Type>)| {
            format!("{} {}", quoted(name), kinds.first().unwrap_or(&Type::Text).word())
        };
        let columns: Vec<String> = names.iter().zip(&kinds).map(column).collect();
        cluster.run(&format!("create table {} ({})", quoted(table), columns.join(", ")))?;
    }
    copy(cluster, table, &names, text.to_owned())
}
