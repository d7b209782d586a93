//! Global secondary indexes, stored as tables sharded by the first indexed column.
//!
//! If `users` is sharded by `id`, a search by `email` must ask every shard's local index. A global
//! index on `email` keeps its entries in a *backing table* that is sharded by `email`, so one shard
//! has all entries for an address. Writes pay for this: changing an address deletes an entry on one
//! shard and inserts one on what may be another.
//!
//! An entry has its row's layout and row ID (see `Index::global_entry`), so transactions, snapshots
//! and storage treat it like any row. A synchronous index is written in the same transaction as its
//! table. An asynchronous one follows the table's change feed.

use super::plan::as_row_id;
use super::write::RowChanges;
use crate::gateway::Gateway;
use crate::gateway::state::{RoutedRequest, ShardRequests};
use crate::shard::{RowWrite, RowWriteEntry, ShardRequest, TableWrite};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Index, Table};
use shardlab_sql_query::storage::{Layout, Sharding, ShardingRule, row_id};
use shardlab_sql_query::table_version::{ColumnEditKind, IndexState};
use shardlab_sql_syntax::statement::IndexScope;
use shardlab_sql_value::{Row, Value};

/// Row writes grouped by shard and table.
#[derive(Debug, Default)]
pub(crate) struct WriteSet(BTreeMap<usize, Vec<TableWrite>>);

impl WriteSet {
    pub(crate) fn push(&mut self, shard: usize, table: &Table, row_id: i64, write: RowWrite) {
        let writes = self.0.entry(shard).or_default();
        match writes.iter_mut().find(|existing| *existing.table == table.name) {
            Some(existing) => existing.rows.push(RowWriteEntry { row_id, write }),
            None => writes.push(TableWrite {
                table: table.name.as_str().into(),
                rows: vec![RowWriteEntry { row_id, write }],
            }),
        }
    }

    /// Adds a write of `row`, whose last value must be its row ID.
    pub(crate) fn put(&mut self, shard: usize, table: &Table, row: Row) {
        self.push(shard, table, row_id(&row), RowWrite::Put(row));
    }

    /// Makes sure that `shard` gets a request, even if it has no writes.
    pub(crate) fn include(&mut self, shard: usize) {
        self.0.entry(shard).or_default();
    }

    /// The shard that receives all the writes, if there is exactly one.
    pub(super) fn only_shard(&self) -> Option<usize> {
        if self.0.len() == 1 { self.0.keys().next().copied() } else { None }
    }

    /// Makes one request for each shard, by calling `request` with that shard's writes.
    pub(crate) fn into_requests(
        self,
        request: impl Fn(Vec<TableWrite>) -> ShardRequest,
    ) -> ShardRequests {
        self.0
            .into_iter()
            .map(|(shard, writes)| RoutedRequest::new(shard, request(writes)))
            .collect()
    }
}

/// Defines the backing table of a global index. `None` for a local index, or if one shard has all
/// rows of the table.
pub(crate) fn global_index_table(
    layout: &Layout,
    table: &Table,
    index: &Index,
) -> Option<Rc<Table>> {
    if layout.shard_count() == 1
        || !table.sharding.rule.has_key()
        || index.scope == IndexScope::Local
    {
        return None;
    }
    // Each shard searches its part of the backing table through a local index.
    let local = Index {
        unique: false,
        state: IndexState::READY,
        scope: IndexScope::Local,
        backing_table: None,
        ..index.clone()
    };
    let sharding = Sharding::by_column(*index.columns.first()?, layout.apply(&ShardingRule::Hash));
    // An entry has NULL in the columns that it does not store, whatever their defaults.
    let mut version = table.version.clone();
    for edit in &mut version.column_edits {
        if let ColumnEditKind::Add(value) = &mut edit.kind {
            *value = Value::Null;
        }
    }
    Some(Rc::new(Table {
        version,
        name: index.name.clone(),
        indexes: vec![local],
        sharding,
        ..table.clone()
    }))
}

impl Gateway {
    /// Adds the writes that keep a table's synchronous global indexes up to date.
    pub(super) fn add_index_writes(
        &self,
        table: &Table,
        changes: &RowChanges,
        writes: &mut WriteSet,
    ) {
        let is_maintained = |index: &&Index| {
            index.scope == IndexScope::Global && index.state != IndexState::Abandoned
        };
        for index in table.indexes.iter().filter(is_maintained) {
            let Some(index_table) = &index.backing_table else { continue };
            // The row ID need not be last: DELETE ... USING appends the joined columns after it.
            let entry = |row: &Row| {
                Some((as_row_id(&row[table.columns.len()]), index.global_entry(table, row)?))
            };
            // Comparing the entries before and after the write avoids rewriting unchanged ones.
            let old_rows =
                changes.before_update.iter().chain(&changes.deleted_rows).chain(&changes.replaced);
            let old: BTreeMap<i64, Row> = old_rows.filter_map(entry).collect();
            let new: BTreeMap<i64, Row> = changes.inserted.iter().filter_map(entry).collect();
            for (row_id, entry) in &old {
                if new.get(row_id) != Some(entry) {
                    let shard = self.shard_of(index_table, entry);
                    writes.push(shard, index_table, *row_id, RowWrite::Delete);
                }
            }
            for (row_id, entry) in new {
                if old.get(&row_id) != Some(&entry) && index.state != IndexState::DeleteOnly {
                    writes.put(self.shard_of(index_table, &entry), index_table, entry);
                }
            }
        }
    }
}
