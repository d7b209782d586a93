//! Follows a table and its columns when they are renamed.
//!
//! A scenario names a table once, but the counts in its side table stay in use for the whole run.
//! A table is therefore recognised by its creation timestamp, which a rename preserves. Columns
//! have no such identity, but a schema change that rewrites no row keeps each in its position.

use crate::invariants::Tables;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_sql::Value;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::Change;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;

/// The current definition of a table that was first known by some name.
#[derive(Clone, Debug, Default)]
pub(super) struct FollowedTable {
    first_name: String,
    pub table: Option<Rc<Table>>,
    /// The current name of each renamed column, by its former names.
    renamed_columns: BTreeMap<String, String>,
    catalog_version: Timestamp,
}

/// The effect of a schema change on the rows of a table, ordered by severity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SchemaEffect {
    Kept,
    Rewritten,
    Dropped,
}

impl FollowedTable {
    pub(super) fn new(name: &str) -> Self {
        Self { first_name: name.into(), ..Self::default() }
    }

    pub(super) fn name(&self) -> &str {
        self.table.as_ref().map_or(self.first_name.as_str(), |table| table.name.as_str())
    }

    /// Finds the table in a newer catalog. After a drop, another table may take its first name.
    pub(super) fn follow_table(&mut self, catalog: &Catalog) {
        let created_at = self.table.as_ref().map(|table| table.created_at);
        let same = catalog.tables.values().find(|table| Some(table.created_at) == created_at);
        self.table = same.or(catalog.tables.get(&self.first_name)).cloned();
    }

    /// Follows the columns too, for which only an observer has enough information.
    pub(super) fn follow_columns(&mut self, tables: Tables<'_>) -> SchemaEffect {
        let old_version = core::mem::replace(&mut self.catalog_version, tables.catalog().version);
        let Some(old) = self.table.clone() else {
            self.follow_table(tables.catalog());
            return SchemaEffect::Kept;
        };
        self.follow_table(tables.catalog());
        let Some(new) = self.table.clone().filter(|new| new.created_at == old.created_at) else {
            self.renamed_columns.clear();
            return SchemaEffect::Dropped;
        };
        // `Tables` goes by names, so it takes a renamed table for a rewritten one.
        if new.name == old.name && tables.is_rewritten_since(&new.name, old_version) {
            return SchemaEffect::Rewritten;
        }
        for (before, after) in old.columns.iter().zip(&new.columns) {
            if before.name != after.name {
                for name in self.renamed_columns.values_mut().filter(|name| **name == before.name) {
                    name.clone_from(&after.name);
                }
                self.renamed_columns.insert(before.name.clone(), after.name.clone());
            }
        }
        SchemaEffect::Kept
    }

    /// The position of the column that has this name, or else of the one that last had it.
    pub(super) fn position(&self, column: &str) -> Option<usize> {
        let table = self.table.as_ref()?;
        let renamed = || table.column_position(self.renamed_columns.get(column)?);
        table.column_position(column).or_else(renamed)
    }

    pub(super) fn field<'r>(&self, row: &'r Row, column: &str) -> Option<&'r Value> {
        row.get(self.position(column)?)
    }

    /// The present and former names of all columns.
    pub(super) fn column_names(&self) -> impl Iterator<Item = &String> {
        let columns = self.table.iter().flat_map(|table| &table.columns);
        columns.map(|column| &column.name).chain(self.renamed_columns.keys())
    }

    pub(super) fn is_target_of(&self, change: &Change) -> bool {
        *change.table == *self.name()
    }
}

/// The two tables that a checker compares.
#[derive(Clone, Debug, Default)]
pub(super) struct CheckedTables {
    pub base: FollowedTable,
    /// Holds the sub-keys or the copies.
    pub side: FollowedTable,
    /// The name that the shard key had when the side table was created.
    pub key_column: String,
}
