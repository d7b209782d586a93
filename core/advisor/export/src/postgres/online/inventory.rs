//! Tells the migration which of the source's objects the export carries, so that it can name the
//! others. `migration-behavior.sql` explains the comparison and the paths.

use super::array;
use crate::plan::{BTREE_GIST, Plan, PlannedTable, needs_btree_gist, view_name};
use crate::quote::{join, postgres_literal};
use alloc::{collections::BTreeSet, format, string::String, vec::Vec};
use core::iter::repeat_n;
use shardlab_advisor_model::{Column, Table};

/// The statements that fill `shardlab.exported_objects` and `shardlab.exported_sequences`.
pub(super) fn statements(plan: &Plan) -> impl Iterator<Item = String> {
    let tables = plan.tables.iter().zip(&plan.source.tables);
    let mut paths: Vec<_> = tables.flat_map(|(table, source)| table_paths(table, source)).collect();
    paths.extend(plan.views.iter().filter_map(|sql| Some(array(["view", &view_name(sql)?]))));
    if needs_btree_gist(plan) {
        paths.push(array(["extension", BTREE_GIST]));
    }
    insert("exported_objects", &paths)
        .into_iter()
        .chain(insert("exported_sequences", &sequence_rows(plan)))
}

fn insert(table: &str, rows: &[String]) -> Option<String> {
    let values = join(rows, ",\n", |row| format!("    ({row})"));
    (!rows.is_empty()).then(|| format!("INSERT INTO shardlab.{table} VALUES\n{values}"))
}

/// The paths of a table's objects. A unique constraint or a foreign key counts even if a repair has
/// weakened it, because the runbook has explained that change.
fn table_paths(table: &PlannedTable, source: &Table) -> Vec<String> {
    let name = table.name.as_str();
    let has_default = |column: &&Column| column.is_serial || column.default.is_some();
    let defaults = table.columns.iter().filter(has_default);
    let unique_indexes = source.indexes.iter().filter(|index| index.is_unique).count();
    let mut paths: Vec<_> = defaults.map(|column| array(["default", name, &column.name])).collect();
    paths.extend(
        table.exclusions.iter().map(|kept| array(["exclusion", name, &kept.declared.name])),
    );
    paths.extend(repeat_n(array(["check", name]), table.checks.len()));
    paths.extend(repeat_n(array(["unique", name]), unique_indexes));
    paths.extend(repeat_n(array(["foreign_key", name]), source.foreign_keys.len()));
    paths
}

/// One row for each serial column, and one for each sequence without a column.
fn sequence_rows(plan: &Plan) -> Vec<String> {
    let row = |name: &String, column: &str| {
        let progression = plan.progression(name);
        let (increment, is_cyclic) = (progression.increment, progression.is_cyclic);
        format!("{}, {increment}, {is_cyclic}, {column}", postgres_literal(name))
    };
    let mut rows = Vec::new();
    let mut without_column: BTreeSet<_> = plan.sequences.keys().collect();
    for table in &plan.tables {
        for (column, sequence) in &table.sequences {
            without_column.remove(sequence);
            rows.push(row(sequence, &array([&table.name, column])));
        }
    }
    rows.extend(without_column.into_iter().map(|name| row(name, "NULL")));
    rows
}
