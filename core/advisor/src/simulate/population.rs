//! Describes the simulated tables to the row generator, `shardlab_sql_datagen`.
//!
//! A simulation needs rows, but the user may have supplied only a schema and statistics. The
//! generator makes up the missing rows and keeps them in a `Population`. It does not know the
//! advisor's types, so this module translates each table's keys, relations and statistics for it.
//!
//! The generator also gets an empty, unsharded copy of the database, in which it can evaluate SQL.
//! No design is involved, so all designs are later tested on the same rows.

use super::database::{Database, UsedIds, unsharded};
use super::scope::{Scope, unique_keys};
use crate::model::{Column, Kind, Table};
use shardlab_sql_datagen::Population;
use shardlab_sql_datagen::population::{ColumnSpec, CommonValue, Distribution, TableSpec};

/// The size of the real table, if known: the larger of its reported size and the number of rows in
/// the user's files.
pub(super) fn real_rows(table: &Table) -> Option<u64> {
    table.rows.max((!table.sample.is_empty()).then_some(table.sample.len() as u64))
}

/// An empty population that aims at `budget` rows in the tables of `scope`.
pub(super) fn empty<'a>(scope: &Scope<'a>, budget: usize) -> Population<'a> {
    let design = unsharded(&scope.advisor.input.schema);
    let scratch = Database::create(scope, &design, /* shards */ 1, UsedIds::UpTo(0)).cluster;
    let specs = (0..design.tables.len()).map(|table| table_spec(scope, table)).collect();
    Population::new(specs, &scope.tables, scratch, budget)
}

fn table_spec<'a>(scope: &Scope<'a>, position: usize) -> TableSpec<'a> {
    let table = scope.table(position);
    TableSpec {
        name: &table.name,
        columns: table.columns.iter().map(|column| column_spec(table, column)).collect(),
        unique_keys: unique_keys(table),
        // An index on an expression lists no columns.
        has_expression_key: table
            .indexes
            .iter()
            .any(|index| index.is_unique && index.columns.is_empty()),
        checks: &table.checks,
        links: scope.links[position].clone(),
        real_rows: real_rows(table),
        sample: &table.sample,
    }
}

fn column_spec<'a>(table: &Table, column: &'a Column) -> ColumnSpec<'a> {
    ColumnSpec {
        name: &column.name,
        sql_type: &column.sql_type,
        is_integer: column.kind == Kind::Integer,
        is_opaque: column.kind == Kind::Other,
        not_null: column.not_null,
        is_in_primary_key: table.primary_key().contains(&column.name),
        is_generated: column.generated.is_some(),
        is_serial: column.is_serial,
        stats: column.stats.as_ref().map(|stats| Distribution {
            distinct: stats.distinct,
            null_share: stats.null_share,
            common_values: stats
                .common_values
                .iter()
                .map(|common| CommonValue { text: &common.text, share: common.share })
                .collect(),
            histogram: &stats.histogram,
        }),
    }
}
