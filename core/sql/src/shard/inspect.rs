//! Read-only access to the state that queries cannot see, for pictures of a shard.

use super::partition::unpack;
use super::{LockTarget, ShardStore, TablePartition};
use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use shardlab_sql_value::Row;

impl ShardStore {
    /// The rows of `table` that a resharding has copied here, and that have yet to take effect.
    pub fn imported_rows(&self, table: &str) -> impl Iterator<Item = &Row> {
        let by_job = self.state.imports.values().filter_map(move |job| job.rows.get(table));
        by_job.flat_map(|rows| rows.values())
    }

    /// The number of [`Self::imported_rows`], without visiting them.
    #[must_use]
    pub fn imported_rows_len(&self, table: &str) -> usize {
        let by_job = self.state.imports.values().filter_map(|job| job.rows.get(table));
        by_job.map(BTreeMap::len).sum()
    }

    /// The name of a client whose transaction has locked the row.
    #[must_use]
    pub fn row_lock_holder(&self, table: &str, row_id: i64) -> Option<&str> {
        let target = LockTarget::Row { row_id, table: table.into() };
        let holder = self.state.locks.holders(&target).next()?;
        Some(&self.state.active.get(&holder)?.txn.client)
    }
}

impl TablePartition {
    /// The rows that have an entry in the index at `position`, in the order of the index.
    pub fn indexed_rows(&self, position: usize) -> impl Iterator<Item = Cow<'_, Row>> {
        let entries = self.index_range(position, &[], /* low */ None, /* high */ None);
        entries.into_iter().flatten().map(|(_, row)| unpack(row))
    }
}
