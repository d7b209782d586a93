//! The columns and indexes of a table.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_sql::catalog::{Index, Table};
use shardlab_sql::parse::statement::IndexScope;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ColumnView {
    pub name: String,
    pub data_type: &'static str,
    pub is_shard_key: bool,
    /// Such as `primary key`, or `→ customers` for a foreign key.
    pub constraints: Vec<String>,
}

pub(super) fn column_views(table: &Table) -> Vec<ColumnView> {
    let views = table.columns.iter().enumerate().map(|(position, column)| ColumnView {
        name: column.name.clone(),
        data_type: column.data_type.name(),
        is_shard_key: table.sharding.rule.has_key() && table.sharding.columns.contains(&position),
        constraints: constraints(table, position),
    });
    views.collect()
}

fn constraints(table: &Table, position: usize) -> Vec<String> {
    let is_primary = table.indexes.iter().any(|it| it.primary && it.columns.contains(&position));
    let not_null = table.columns[position].not_null.then_some("not null");
    let own = is_primary.then_some("primary key").or(not_null).map(String::from);
    let keys = table.foreign_keys.iter().filter(|it| it.columns.contains(&position));
    own.into_iter().chain(keys.map(|it| format!("→ {}", it.referenced_table))).collect()
}

pub(super) fn describe_indexes(table: &Table) -> Vec<String> {
    let describe = |index: &Index| {
        let scope = match index.scope {
            IndexScope::Local => "Local",
            IndexScope::Global => "Global",
            IndexScope::GlobalAsync => "Asynchronous global",
        };
        let unique = if index.unique { " unique" } else { "" };
        format!("{scope}{unique} index on {}", table.format_column_names(&index.columns))
    };
    table.indexes.iter().filter(|it| !it.primary).map(describe).collect()
}
