//! Prints planned tables, indexes, foreign keys and sequences in PostgreSQL's dialect.
//!
//! The exports for postgres_fdw, Citus and CockroachDB share these functions. Names are quoted
//! here, whereas types and expressions are inserted as they are, because the plan has checked them.

use crate::migration::psql_file;
use crate::plan::{Plan, PlannedTable};
use crate::quote::{
    MAX_NAME_BYTES, identifier, identifiers, is_allowed_in_file, join, postgres_literal, restricted,
};
use crate::types::{base_name, is_scalar};
use alloc::{format, string::String, vec::Vec};
use shardlab_advisor_model::{Column, ExportFile, Index, Kind, Relation};

/// Statements as the text of a file.
pub(crate) fn script(statements: &[String]) -> String {
    join(statements, "\n", |it| format!("{it};\n"))
}

/// The parenthesized part of CREATE TABLE.
pub(crate) fn body(parts: &[String]) -> String {
    format!("(\n    {}\n)", parts.join(",\n    "))
}

/// A column definition. If `sequence` is given, the column's default draws from that sequence.
pub(crate) fn column(column: &Column, sequence: Option<&String>) -> String {
    let value = match (&column.generated, sequence, &column.default) {
        (Some(expression), ..) => format!(" GENERATED ALWAYS AS ({expression}) STORED"),
        (_, Some(sequence), _) => {
            format!(" DEFAULT nextval({})", postgres_literal(&identifier(sequence)))
        }
        (.., Some(expression)) => format!(" DEFAULT ({expression})"),
        _ => String::new(),
    };
    let not_null = if column.not_null { " NOT NULL" } else { "" };
    format!("{} {}{not_null}{value}", identifier(&column.name), column.sql_type)
}

pub(crate) fn columns(table: &PlannedTable) -> Vec<String> {
    table.columns.iter().map(|it| column(it, table.sequences.get(&it.name))).collect()
}

/// Creates a table of the given columns with its checks and indexes.
pub(crate) fn create_table(
    table: &PlannedTable,
    mut parts: Vec<String>,
    key_options: &str,
) -> Vec<String> {
    parts.extend(table.indexes.iter().filter(|it| it.is_primary).map(|it| {
        let (name, columns) = (identifier(&it.name), identifiers(&it.columns));
        format!("CONSTRAINT {name} PRIMARY KEY ({columns}){key_options}")
    }));
    parts.extend(table.checks.iter().map(|it| format!("CHECK ({it})")));
    let create = format!("CREATE TABLE {} {}", identifier(&table.name), body(&parts));
    let indexes = table.indexes.iter().filter(|it| !it.is_primary);
    [create].into_iter().chain(indexes.filter_map(|it| create_index(table, it))).collect()
}

/// The model has no index methods, so the column types choose one. `None` if they cannot.
fn index_method(table: &PlannedTable, index: &Index) -> Option<&'static str> {
    let columns = || table.columns_named(&index.columns);
    let is_composite = |it: &Column| {
        it.kind == Kind::Array || ["jsonb", "tsvector"].contains(&&*base_name(&it.sql_type))
    };
    if index.is_unique || columns().all(|it| is_scalar(it.kind)) {
        Some("")
    } else {
        columns().all(is_composite).then_some(" USING gin")
    }
}

/// The indexes for which no method can be chosen. The runbook asks the user to recreate them.
pub(crate) fn omitted_indexes(table: &PlannedTable) -> impl Iterator<Item = &Index> {
    table.indexes.iter().filter(|it| index_method(table, it).is_none())
}

fn create_index(table: &PlannedTable, index: &Index) -> Option<String> {
    Some(format!(
        "CREATE {}INDEX {} ON {}{} ({}){}",
        if index.is_unique { "UNIQUE " } else { "" },
        identifier(&index.name),
        identifier(&table.name),
        index_method(table, index)?,
        index.expression.clone().unwrap_or_else(|| identifiers(&index.columns)),
        index.predicate.as_ref().map(|it| format!(" WHERE {it}")).unwrap_or_default()
    ))
}

pub(crate) fn add_foreign_key(relation: &Relation, quote: fn(&str) -> String) -> String {
    let name = quote(&restricted(&relation.name, MAX_NAME_BYTES, is_allowed_in_file));
    let name = (!relation.name.is_empty()).then(|| format!("CONSTRAINT {name} "));
    let statement = format!(
        "ALTER TABLE {} ADD {}FOREIGN KEY ({})\n    REFERENCES {} ({}) {}",
        quote(&relation.table),
        name.unwrap_or_default(),
        join(&relation.columns, ", ", |it| quote(it)),
        quote(&relation.parent),
        join(&relation.parent_columns, ", ", |it| quote(it)),
        relation.actions
    );
    statement.trim_end().into()
}

pub(crate) fn foreign_keys(table: &PlannedTable) -> impl Iterator<Item = String> {
    table.foreign_keys.iter().map(|it| add_foreign_key(it, identifier))
}

/// Creates the sequences of a table's serial columns, unless the prerequisites already have.
pub(crate) fn create_sequences(table: &PlannedTable) -> impl Iterator<Item = String> {
    table.sequences.values().map(|it| format!("CREATE SEQUENCE IF NOT EXISTS {}", identifier(it)))
}

/// Moves each sequence past the loaded rows, and never backwards.
pub(crate) fn advance_sequences(table: &PlannedTable) -> impl Iterator<Item = String> {
    table.sequences.iter().map(|(column, sequence)| {
        let sequence = postgres_literal(&identifier(sequence));
        let largest =
            format!("SELECT max({})::bigint FROM {}", identifier(column), identifier(&table.name));
        format!("SELECT setval({sequence}, greatest(nextval({sequence}), ({largest})))")
    })
}

/// The script to run once the rows are copied. Adding the foreign keys this late lets the tables be
/// loaded in any order.
pub(crate) fn after_load(plan: &Plan) -> ExportFile {
    let statements: Vec<_> =
        plan.tables.iter().flat_map(|it| foreign_keys(it).chain(advance_sequences(it))).collect();
    psql_file("after-load.sql", "Adds the foreign keys and advances the sequences.", &statements)
}
