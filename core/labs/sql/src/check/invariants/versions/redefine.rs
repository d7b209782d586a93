//! Carries the version chains of a table over a schema change that keeps its rows.
//!
//! Transactions go on reading old snapshots after such a change, so the chains must survive it.
//! Most changes, such as the next state of an index, only replace the definition. Three have to
//! visit the rows: a column edit converts every version, a new unique index needs the keys of every
//! version, and a cut-over must find the rows that move.
//!
//! A move looks like a commit. For example, if a cut-over at timestamp 9 sends row 7 from s0 to s2,
//! the chain on s0 ends at 9 and one on s2 begins. Every snapshot then sees the row exactly once.

use super::{ChainId, LatestRow, TableVersions, UniqueKeys, unique_indexes};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql::catalog::{Index, Table};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;

impl TableVersions {
    fn keys_of(&self, index: &Index) -> Option<&UniqueKeys> {
        self.unique_keys.iter().find(|keys| keys.index.id == index.id)
    }

    /// Whether the next definition, `table`, lacks one of the unique indexes.
    pub(crate) fn loses_unique_index(&self, table: &Table) -> bool {
        unique_indexes(table).filter_map(|index| self.keys_of(index)).count()
            < self.unique_keys.len()
    }

    /// The same versions under a definition with the same columns.
    pub(crate) fn redefined(&self, table: &Rc<Table>) -> Self {
        let kept_keys: Option<Vec<UniqueKeys>> = unique_indexes(table)
            .map(|index| Some(self.keys_of(index)?.redefined(index)))
            .collect();
        match kept_keys {
            Some(unique_keys) => Self { table: Rc::clone(table), unique_keys, ..self.clone() },
            None => Self { generation: self.generation, ..self.converted(table, Rc::clone) },
        }
    }

    /// A new generation, in which `convert` has given every version the columns of `table`.
    pub(crate) fn converted(
        &self,
        table: &Rc<Table>,
        mut convert: impl FnMut(&Row) -> Row,
    ) -> Self {
        let mut new = Self::new(table, self.shard_count);
        for keys in &mut new.unique_keys {
            let old = self.keys_of(&keys.index);
            keys.since = old.map_or(table.version.published_at, |old| old.since);
            keys.has_unchecked_rows = old.is_none_or(|old| old.has_unchecked_rows);
        }
        for (chain, head) in self.heads() {
            for version in Vec::from_iter(self.chain(head)).into_iter().rev() {
                let row = version.row.as_ref().map(&mut convert);
                new.push(*chain, version.timestamp, row.as_ref());
            }
        }
        new
    }

    /// Moves the newest rows to the shards on which they belong from `timestamp` on.
    pub(crate) fn relocate(&mut self, shard_count: usize, timestamp: Timestamp) {
        let old = self.clone();
        let table = Rc::clone(&self.table);
        self.shard_count = shard_count;
        for LatestRow { row_id, shard, row } in old.latest() {
            let holders = table.shards_holding(row, shard_count);
            if !holders.contains(&shard) {
                self.push(ChainId { row_id, shard }, timestamp, None);
            }
            if !old.is_original(shard) {
                continue;
            }
            let previous = old.table.sharding.rule.copies_of(shard, old.shard_count);
            for shard in holders.filter(|holder| !previous.contains(holder)) {
                self.push(ChainId { row_id, shard }, timestamp, Some(row));
            }
        }
    }
}
