//! Describes the columns and indexes of a table, for the page's list of tables.

use super::jobs::index_state_name;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_sql::catalog::{Index, Table};
use shardlab_sql::parse::statement::IndexScope;

/// One column of a table, with its constraints in words.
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
    let is_primary =
        table.indexes.iter().any(|index| index.primary && index.columns.contains(&position));
    let not_null = table.columns[position].not_null.then_some("not null");
    // A primary key implies NOT NULL, so only one of them is shown.
    let strongest = is_primary.then_some("primary key").or(not_null).map(String::from);
    let foreign_keys = table.foreign_keys.iter().filter(|key| key.columns.contains(&position));
    let references = foreign_keys.map(|key| format!("→ {}", key.referenced_table));
    strongest.into_iter().chain(references).collect()
}

/// One line for each secondary index, such as `Global unique index on email`.
pub(super) fn describe_indexes(table: &Table) -> Vec<String> {
    let describe = |index: &Index| {
        let scope = match index.scope {
            IndexScope::Local => "Local",
            IndexScope::Global => "Global",
            IndexScope::GlobalAsync => "Asynchronous global",
        };
        let unique = if index.unique { " unique" } else { "" };
        let text =
            format!("{scope}{unique} index on {}", table.format_column_names(&index.columns));
        if index.state.is_public() {
            text
        } else {
            format!("{text} ({})", index_state_name(index.state))
        }
    };
    table.indexes.iter().filter(|index| !index.primary).map(describe).collect()
}
