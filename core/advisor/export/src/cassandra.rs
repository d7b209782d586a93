//! Exports a design as Cassandra tables, in CQL.
//!
//! Cassandra divides a primary key into the partition key, whose hash places a row, and the
//! clustering columns, which order the rows of a partition. The shard key becomes the former, and
//! the rest of the primary key the latter. For example, `orders` with the key `id`, sharded by
//! `customer_id`, gets `PRIMARY KEY (customer_id, id)`.
//!
//! To copy the rows, the user's PostgreSQL prints each as an INSERT, which is piped into cqlsh. The
//! constraints that Cassandra lacks have already been dropped and reported by `plan`.

use crate::ddl;
use crate::migration::transfer::{self, Pipeline};
use crate::migration::{Deployment, sql_file};
use crate::plan::{Plan, PlannedTable, SplitKey};
use crate::quote::{identifier, is_word_character, join, restricted};
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_advisor_model::{Column, Kind};

const MAX_TABLE_NAME_BYTES: usize = 48;

const KEYSPACE: &str = "CREATE KEYSPACE app\n    \
    WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 3}";

const VALIDATION: &str = "Syntax only: the test suite reads exports of other schemas with cqlsh's \
    parser. It has never been run on Cassandra.";

const REQUIREMENTS: &str = "Set `TARGET` to the address of a node (Cassandra 4 or later), and \
    review the replication factor in `schema.cql`. The copy inserts one row at a time; use DSBulk \
    for large tables.";

const DIFFERENCES: &[&str] = &[
    "Every table is partitioned; there are no reference tables and no joins. A query must give \
     the whole partition key. Secondary indexes are not exported.",
    "All rows of one key form one partition. If that can exceed about 100 MB, add a bucket, such \
     as the month, to the partition key.",
    "Conditional batches are limited to one partition of one table.",
    "Timestamps keep milliseconds. Arrays and JSON become JSON text.",
];

pub(crate) fn deployment(plan: &Plan) -> Deployment {
    let mut statements = vec![String::from(KEYSPACE)];
    statements.extend(plan.with_lookups().map(create_table));
    let pipelines = transfer::all_rows(plan).into_iter().map(|rows| Pipeline {
        read: rows.as_inserts(&table_name(rows.table), column_name, cql_value),
        write: "cqlsh \"$TARGET\"".into(),
    });
    Deployment {
        files: vec![
            sql_file("schema.cql", "Creates the tables.", &statements),
            transfer::script(pipelines),
        ],
        validation: VALIDATION,
        requirements: REQUIREMENTS,
        create: "cqlsh \"$TARGET\" -f schema.cql".into(),
        finish: String::new(),
        differences: DIFFERENCES,
    }
}

/// A table name becomes a directory name, so quotes do not lift its restrictions.
fn table_name(table: &PlannedTable) -> String {
    format!("app.{}", identifier(&restricted(&table.name, MAX_TABLE_NAME_BYTES, is_word_character)))
}

/// cqlsh removes block comments line by line, even between quotes, and could remove a quote with
/// them. No name or value that it reads may therefore have an asterisk or a line break.
fn column_name(name: &str) -> String {
    identifier(&restricted(name, usize::MAX, |symbol| symbol != '*' && !symbol.is_control()))
}

fn column_names(names: &[String]) -> String {
    join(names, ", ", |name| column_name(name))
}

/// Wraps `text`, a SQL expression that yields a string, so that PostgreSQL yields the CQL literal
/// for that string instead. A string that cqlsh could misread is written in hexadecimal, so `a*`
/// becomes `blobAsText(0x612a)`; see `column_name`.
fn text_literal(text: &str) -> String {
    format!(
        "CASE WHEN {text} COLLATE \"C\" ~ '[*[:cntrl:]]' \
         THEN 'blobAsText(0x' || encode(convert_to({text}, 'UTF8'), 'hex') || ')' ELSE {} END",
        transfer::as_literal(text)
    )
}

fn create_table(table: &PlannedTable) -> String {
    let definition =
        |column: &Column| format!("{} {}", column_name(&column.name), column_type(column.kind));
    let mut parts: Vec<_> = table.columns.iter().map(definition).collect();
    if let [only] = &parts[..] {
        // cqlsh's grammar has no separate key clause for a table of one column.
        return format!("CREATE TABLE {} ({only} PRIMARY KEY)", table_name(table));
    }
    // A partition key of several columns needs parentheses of its own.
    let SplitKey { partition, sort } = table.split_primary_key();
    parts.push(if partition.len() == 1 {
        format!("PRIMARY KEY ({})", column_names(table.primary_key()))
    } else if sort.is_empty() {
        format!("PRIMARY KEY (({}))", column_names(partition))
    } else {
        format!("PRIMARY KEY (({}), {})", column_names(partition), column_names(sort))
    });
    format!("CREATE TABLE {} {}", table_name(table), ddl::body(&parts))
}

/// All integers have one width, so that equal keys of different tables have equal tokens.
fn column_type(kind: Kind) -> &'static str {
    match kind {
        Kind::Integer => "bigint",
        Kind::Numeric => "decimal",
        Kind::Float => "double",
        Kind::Boolean => "boolean",
        Kind::Uuid => "uuid",
        Kind::Bytes => "blob",
        Kind::Date => "date",
        Kind::Timestamp => "timestamp",
        Kind::Text | Kind::Enum | Kind::Json | Kind::Array | Kind::Other => "text",
    }
}

/// An expression that the PostgreSQL source evaluates to the column's CQL literal.
fn cql_value(column: &Column) -> String {
    match column.kind {
        Kind::Bytes => format!("'0x' || encode({}, 'hex')", identifier(&column.name)),
        Kind::Timestamp => transfer::as_milliseconds(column),
        Kind::Text | Kind::Enum | Kind::Json | Kind::Array | Kind::Other => {
            text_literal(&transfer::as_text(column))
        }
        Kind::Date => transfer::as_literal(&transfer::as_text(column)),
        // These need no quotes. CQL's `decimal` has no NaN, so that value cannot be copied.
        Kind::Integer | Kind::Numeric | Kind::Float | Kind::Boolean | Kind::Uuid => {
            transfer::as_text(column)
        }
    }
}
