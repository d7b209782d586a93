//! Names the columns of the rows that a plan fragment returns.
//!
//! A physical plan refers to columns by position. The names are recovered by following each position
//! down to a scan. For example, a partial `avg(total)` grouped by `customer` returns the columns
//! `customer`, `count` and `sum`.

use super::ColumnLabel;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql::catalog::{Catalog, Index, Table};
use shardlab_sql::executor::{ColumnSlot, HashAggregate, PhysicalExpr, PhysicalPlan};
use shardlab_sql::plan::Aggregate;

/// The columns of a stored row, which ends in its row ID.
pub(super) fn table_columns(table: &Table) -> Vec<ColumnLabel> {
    let labels = table.columns.iter().enumerate().map(|(position, column)| ColumnLabel {
        table: Some(table.name.clone()),
        is_shard_key: table.sharding.rule.has_key() && table.sharding.columns.contains(&position),
        ..ColumnLabel::named(&column.name)
    });
    labels.chain([ColumnLabel { is_hidden: true, ..ColumnLabel::default() }]).collect()
}

/// The columns of an index entry: those of the index, and those that lead to the row.
pub(super) fn index_columns(table: &Table, index: &Index) -> Vec<ColumnLabel> {
    let is_global = index.backing_table.is_some();
    let locator = if is_global { &table.sharding.columns } else { identifying_columns(table) };
    let mut columns = table_columns(table);
    for (position, column) in columns.iter_mut().enumerate() {
        column.is_hidden |= !index.references_column(position) && !locator.contains(&position);
        column.is_shard_key = index
            .backing_table
            .as_ref()
            .is_some_and(|entries| entries.sharding.columns.contains(&position));
    }
    columns
}

/// The positions of the primary key, or else of the first column.
pub(crate) fn identifying_columns(table: &Table) -> &[usize] {
    table.indexes.iter().find(|index| index.primary).map_or(&[0], |index| &index.columns)
}

/// The columns of the table or global index called `name`; none if it has been dropped.
pub(super) fn stored_columns(catalog: &Catalog, name: &str) -> Vec<ColumnLabel> {
    if let Some(table) = catalog.tables.get(name) {
        return table_columns(table);
    }
    let is_named =
        |index: &&Index| index.backing_table.as_ref().is_some_and(|entries| entries.name == name);
    let mut tables = catalog.tables.values();
    tables
        .find_map(|table| Some(index_columns(table, table.indexes.iter().find(is_named)?)))
        .unwrap_or_default()
}

/// Fills up `columns` with unnamed ones.
pub(super) fn with_width(mut columns: Vec<ColumnLabel>, width: usize) -> Vec<ColumnLabel> {
    columns.resize(width, ColumnLabel::default());
    columns
}

/// The leading columns of the plan's output, as far as they can be named. `stage_columns` names the
/// output of an earlier stage.
pub(super) fn output_columns(
    plan: &PhysicalPlan,
    catalog: &Catalog,
    stage_columns: &dyn Fn(usize) -> Vec<ColumnLabel>,
) -> Vec<ColumnLabel> {
    let columns_of = |input: &PhysicalPlan| output_columns(input, catalog, stage_columns);
    match plan {
        PhysicalPlan::Scan(table, ..) => stored_columns(catalog, table),
        PhysicalPlan::StageOutput(stage) => stage_columns(*stage),
        PhysicalPlan::Project(input, exprs) => project(&columns_of(input), exprs),
        PhysicalPlan::Join(join) => {
            [with_width(columns_of(&join.left), join.left_width), columns_of(&join.right)].concat()
        }
        PhysicalPlan::Aggregate(aggregate) => {
            aggregate_columns(aggregate, &columns_of(&aggregate.input))
        }
        PhysicalPlan::Filter(input, _)
        | PhysicalPlan::Window(input, _)
        | PhysicalPlan::Distinct(input)
        | PhysicalPlan::DistinctOn(input, _)
        | PhysicalPlan::Sort { input, .. }
        | PhysicalPlan::Limit { input, .. }
        | PhysicalPlan::Lateral { input, .. } => columns_of(input),
        _ => Vec::new(),
    }
}

/// The first table that the plan reads.
pub(super) fn scanned_table(plan: &PhysicalPlan) -> Option<&str> {
    match plan {
        PhysicalPlan::Scan(table, ..) => Some(table),
        PhysicalPlan::Join(join) => {
            scanned_table(&join.left).or_else(|| scanned_table(&join.right))
        }
        PhysicalPlan::Aggregate(aggregate) => scanned_table(&aggregate.input),
        PhysicalPlan::Project(input, _)
        | PhysicalPlan::Filter(input, _)
        | PhysicalPlan::Distinct(input)
        | PhysicalPlan::Sort { input, .. }
        | PhysicalPlan::Limit { input, .. } => scanned_table(input),
        _ => None,
    }
}

/// A plain column keeps its label. A computed expression gets an empty one.
fn project(input: &[ColumnLabel], exprs: &[PhysicalExpr]) -> Vec<ColumnLabel> {
    let source = |expr: &PhysicalExpr| match expr {
        PhysicalExpr::Column(ColumnSlot::Local(position)) => input.get(*position).cloned(),
        _ => None,
    };
    exprs.iter().map(|expr| source(expr).unwrap_or_default()).collect()
}

/// The grouping keys, followed by each call's columns. A partial aggregate returns its state
/// instead of its result, and a state may span several columns.
fn aggregate_columns(aggregate: &HashAggregate, input: &[ColumnLabel]) -> Vec<ColumnLabel> {
    let mut columns = project(input, &aggregate.keys);
    for call in &aggregate.calls {
        let names = match call.function {
            function if !aggregate.mode.is_partial() => vec![function.name()],
            Aggregate::Avg => vec!["count", "sum"],
            Aggregate::ApproxDistinct => vec!["sketch"],
            function if function.state_width() == 1 => vec![function.name()],
            function => vec!["state"; function.state_width()],
        };
        columns.extend(names.into_iter().map(ColumnLabel::named));
    }
    columns
}
