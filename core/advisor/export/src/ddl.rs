//! Prints tables, indexes, foreign keys and sequences in PostgreSQL's dialect.
//!
//! The input is a `Plan`: the user's schema after it has been adapted to a sharding design and to a
//! target database. The exports for postgres_fdw, Citus and CockroachDB share these functions, and
//! add their own statements to distribute the tables.
//!
//! Tables and indexes are created before the rows are copied, and foreign keys afterwards, so that
//! the tables can be loaded in any order. Copied rows bring their own IDs, so each sequence must
//! then be advanced past them.
//!
//! The schema is untrusted. Names are therefore quoted here. Types and expressions are inserted as
//! they are, which is safe because `Plan::new` has parsed and reprinted them; see `checked`.

use crate::migration::psql_file;
use crate::plan::{KeptExclusion, Plan, PlannedTable, Progression};
use crate::quote::{
    MAX_NAME_BYTES, identifier, identifiers, is_allowed_in_file, join, postgres_literal, restricted,
};
use crate::types::{base_name, is_scalar};
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_advisor_model::{Column, ExportFile, Index, Kind, Relation, Timing};

/// Statements as the text of a file.
pub(crate) fn script(statements: &[String]) -> String {
    join(statements, "\n", |statement| format!("{statement};\n"))
}

/// The parenthesized part of CREATE TABLE.
pub(crate) fn body(parts: &[String]) -> String {
    format!("(\n    {}\n)", parts.join(",\n    "))
}

/// A column definition. If `sequence` is given, the column's default draws from that sequence.
pub(crate) fn column(column: &Column, sequence: Option<&String>) -> String {
    let value = if let Some(expression) = &column.generated {
        format!(" GENERATED ALWAYS AS ({expression}) STORED")
    } else if let Some(sequence) = sequence {
        format!(" DEFAULT nextval({})", postgres_literal(&identifier(sequence)))
    } else if let Some(expression) = &column.default {
        format!(" DEFAULT ({expression})")
    } else {
        String::new()
    };
    let not_null = if column.not_null { " NOT NULL" } else { "" };
    format!("{} {}{not_null}{value}", identifier(&column.name), column.sql_type)
}

/// The definitions of all columns, with the defaults that draw from the table's sequences.
pub(crate) fn columns(table: &PlannedTable) -> Vec<String> {
    let define = |definition: &Column| column(definition, table.sequences.get(&definition.name));
    table.columns.iter().map(define).collect()
}

/// The statements that create a table with the column definitions `columns`, its checks and its
/// indexes. `key_options` is appended to the primary key's clause.
pub(crate) fn create_table(
    table: &PlannedTable,
    columns: Vec<String>,
    key_options: &str,
) -> Vec<String> {
    let mut parts = columns;
    for index in table.indexes.iter().filter(|index| index.is_primary) {
        let (name, key) = (identifier(&index.name), identifiers(&index.columns));
        parts.push(format!("CONSTRAINT {name} PRIMARY KEY ({key}){key_options}"));
    }
    // Only a constraint can be deferrable, and not an index.
    let is_deferrable = |index: &Index| index.is_unique && !index.timing.is_not_deferrable();
    for index in table.indexes.iter().filter(|index| is_deferrable(index)) {
        let (name, key) = (identifier(&index.name), identifiers(&index.columns));
        parts.push(format!("CONSTRAINT {name} UNIQUE ({key}){}", timing_clause(index.timing)));
    }
    parts.extend(table.exclusions.iter().map(exclusion));
    parts.extend(table.checks.iter().map(|condition| format!("CHECK ({condition})")));
    let mut statements = vec![format!("CREATE TABLE {} {}", identifier(&table.name), body(&parts))];
    let secondary = table.indexes.iter().filter(|index| !index.is_primary && !is_deferrable(index));
    statements.extend(secondary.filter_map(|index| create_index(table, index, /* mode */ "")));
    statements
}

/// The DEFERRABLE clause with a leading space, or nothing.
fn timing_clause(timing: Timing) -> &'static str {
    match timing {
        Timing::NotDeferrable => "",
        Timing::InitiallyImmediate => " DEFERRABLE",
        Timing::InitiallyDeferred => " DEFERRABLE INITIALLY DEFERRED",
    }
}

fn exclusion(KeptExclusion { name, declared }: &KeptExclusion) -> String {
    let elements = join(&declared.elements, ", ", |element| {
        format!("{} WITH {}", element.key, element.operator)
    });
    let predicate = declared.predicate.as_ref().map(|condition| format!(" WHERE ({condition})"));
    format!(
        "CONSTRAINT {} EXCLUDE USING {} ({elements}){}{}",
        identifier(name),
        declared.method,
        predicate.unwrap_or_default(),
        timing_clause(declared.timing)
    )
}

/// The USING clause of an index. The advisor's schema does not record index methods, so the method
/// is inferred from the column types. A unique index, or one on ordered types, is a B-tree and
/// needs no clause. An index on arrays, `jsonb` or `tsvector` is a GIN index. Any other, such as
/// one on a geometry, yields `None`.
fn index_method(table: &PlannedTable, index: &Index) -> Option<&'static str> {
    let columns = || table.columns_named(&index.columns);
    let suits_gin = |column: &Column| {
        column.kind == Kind::Array || ["jsonb", "tsvector"].contains(&&*base_name(&column.sql_type))
    };
    if index.is_unique || columns().all(|column| is_scalar(column.kind)) {
        Some("")
    } else {
        columns().all(suits_gin).then_some(" USING gin")
    }
}

/// The indexes for which no method can be chosen. The runbook asks the user to recreate them.
pub(crate) fn omitted_indexes(table: &PlannedTable) -> impl Iterator<Item = &Index> {
    table.indexes.iter().filter(|index| index_method(table, index).is_none())
}

/// `mode` is empty, or `CONCURRENTLY` and a space.
pub(crate) fn create_index(table: &PlannedTable, index: &Index, mode: &str) -> Option<String> {
    let method = index_method(table, index)?;
    let unique = if index.is_unique { "UNIQUE " } else { "" };
    let (name, table) = (identifier(&index.name), identifier(&table.name));
    let key = index.expression.clone().unwrap_or_else(|| identifiers(&index.columns));
    let predicate =
        index.predicate.as_ref().map_or_default(|condition| format!(" WHERE {condition}"));
    Some(format!("CREATE {unique}INDEX {mode}{name} ON {table}{method} ({key}){predicate}"))
}

/// The name under which a foreign key is exported.
pub(crate) fn constraint_name(relation: &Relation) -> String {
    restricted(&relation.name, MAX_NAME_BYTES, is_allowed_in_file)
}

/// An ALTER TABLE that adds a foreign key. `quote` quotes a name in the target's dialect.
pub(crate) fn add_foreign_key(relation: &Relation, quote: fn(&str) -> String) -> String {
    let constraint = if relation.name.is_empty() {
        String::new()
    } else {
        format!("CONSTRAINT {} ", quote(&constraint_name(relation)))
    };
    let quote_all = |names: &[String]| join(names, ", ", |name| quote(name));
    let statement = format!(
        "ALTER TABLE {} ADD {constraint}FOREIGN KEY ({})\n    REFERENCES {} ({}) {}",
        quote(&relation.table),
        quote_all(&relation.columns),
        quote(&relation.parent),
        quote_all(&relation.parent_columns),
        relation.actions
    );
    statement.trim_end().into()
}

pub(crate) fn foreign_keys(table: &PlannedTable) -> impl Iterator<Item = String> {
    table.foreign_keys.iter().map(|relation| add_foreign_key(relation, identifier))
}

/// Creates the sequences of a table's serial columns, unless the prerequisites already have.
pub(crate) fn create_sequences(table: &PlannedTable) -> impl Iterator<Item = String> {
    table
        .sequences
        .values()
        .map(|sequence| format!("CREATE SEQUENCE IF NOT EXISTS {}", identifier(sequence)))
}

/// Moves each sequence past the loaded rows, and never backwards. The rows do not show where a
/// cyclic sequence stands, so it is left alone.
pub(crate) fn advance_sequences(plan: &Plan) -> impl Iterator<Item = String> {
    plan.tables.iter().flat_map(move |table| {
        table.sequences.iter().filter_map(move |(column, sequence)| {
            let progression = plan.progression(sequence);
            let furthest = furthest_value(&table.name, column, progression);
            let further = if progression.increment > 0 { "greatest" } else { "least" };
            let sequence = postgres_literal(&identifier(sequence));
            (!progression.is_cyclic).then(|| {
                format!("SELECT setval({sequence}, {further}(nextval({sequence}), ({furthest})))")
            })
        })
    })
}

/// A query for the last value of a progression that a column has reached. For example, if the
/// progression is 5, 15, 25 and so on, and the largest value is 18, the result is 15.
fn furthest_value(table: &str, column: &str, progression: Progression) -> String {
    let Progression { start, increment, end, .. } = progression;
    let (aggregate, comparison) = if increment > 0 { ("max", "<=") } else { ("min", ">=") };
    let column = identifier(column);
    let mut value = format!("{aggregate}({column})::bigint");
    if increment != 1 {
        value = format!("{start} + ({value} - {start}) / {increment} * {increment}");
    }
    let filter = end.map_or_default(|end| format!(" WHERE {column} {comparison} {end}"));
    format!("SELECT {value} FROM {}{filter}", identifier(table))
}

/// The script to run once the rows are copied. Adding the foreign keys this late lets the tables be
/// loaded in any order.
pub(crate) fn after_load(plan: &Plan) -> ExportFile {
    let keys = plan.tables.iter().flat_map(foreign_keys);
    let statements: Vec<_> = keys.chain(advance_sequences(plan)).collect();
    psql_file("after-load.sql", "Adds the foreign keys and advances the sequences.", &statements)
}
