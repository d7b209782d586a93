//! Follows a table and its columns when they are renamed.
//!
//! A scenario names a table and its columns once, but a part uses them for the whole run. After
//! `alter table posts rename to articles`, for example, it must still find the table `posts`. A
//! table is therefore recognised by its creation timestamp, which a rename preserves.
//!
//! Columns have no such identity: `rename a to b` and `drop a, add b` can produce the same catalog.
//! A part sees only catalogs, and so can follow only the table (`follow_table`). An observer is
//! also told of each RENAME COLUMN, and so can follow the columns as well (`follow_columns`).
//!
//! The crate root defines *part* and *observer*.

use crate::Tables;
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
    /// `None` while no such table exists.
    pub table: Option<Rc<Table>>,
    /// The current name of each renamed column, by its former names.
    renamed_columns: BTreeMap<String, String>,
    /// The version of the catalog at the latest `follow_columns`.
    catalog_version: Timestamp,
}

impl FollowedTable {
    pub(super) fn new(name: &str) -> Self {
        Self { first_name: name.into(), ..Self::default() }
    }

    /// The table's present name, or its first one while it does not exist.
    pub(super) fn name(&self) -> &str {
        self.table.as_ref().map_or(self.first_name.as_str(), |table| table.name.as_str())
    }

    /// Finds the table in a newer catalog. After a drop, another table may take its first name.
    pub(super) fn follow_table(&mut self, catalog: &Catalog) {
        let created_at = self.table.as_ref().map(|table| table.created_at);
        let same = catalog.tables.values().find(|table| Some(table.created_at) == created_at);
        self.table = same.or(catalog.tables.get(&self.first_name)).cloned();
    }

    /// Follows the table and the renames of its columns. Returns false if the table has been
    /// dropped since the previous call, so each drop is reported once.
    pub(super) fn follow_columns(&mut self, tables: Tables<'_>) -> bool {
        let old_version = core::mem::replace(&mut self.catalog_version, tables.catalog().version);
        let old = self.table.clone();
        self.follow_table(tables.catalog());
        let Some(old) = old else { return true };
        if self.table.as_ref().is_none_or(|new| new.created_at != old.created_at) {
            self.forget_renames();
            return false;
        }
        for rename in tables.column_renames(&old, old_version) {
            // After `a` has become `b` and then `c`, both `a` and `b` must lead to `c`.
            for name in self.renamed_columns.values_mut().filter(|name| **name == rename.old) {
                name.clone_from(&rename.new);
            }
            // If another column had this name earlier, the name keeps leading to that one.
            self.renamed_columns.entry(rename.old.clone()).or_insert_with(|| rename.new.clone());
        }
        true
    }

    /// Treats the present names of the columns as their first ones from now on.
    pub(super) fn forget_renames(&mut self) {
        self.renamed_columns.clear();
    }

    /// The last rows that the table had under the catalog of the latest `follow_columns`.
    pub(super) fn rows<'t>(&self, tables: Tables<'t>) -> impl Iterator<Item = &'t Row> + use<'t> {
        tables.rows_under(self.name(), self.catalog_version)
    }

    /// The position of the column that first had this name, even if another has it now. Drops are
    /// not tracked: after `drop a` and `rename b to a`, the name `a` leads to the former `b`.
    pub(super) fn original_position(&self, column: &str) -> Option<usize> {
        let name = self.renamed_columns.get(column).map_or(column, String::as_str);
        self.table.as_ref()?.column_position(name)
    }

    /// The position of the column that has this name, or else of the one that first had it.
    pub(super) fn position(&self, column: &str) -> Option<usize> {
        self.table.as_ref()?.column_position(column).or_else(|| self.original_position(column))
    }

    /// The value in `row` of the column that `position` finds.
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
