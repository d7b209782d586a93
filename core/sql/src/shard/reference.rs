//! Direct access to the rows of a shard, bypassing transactions. Checkers use it to fill and
//! inspect the reference database on which they replay statements (see
//! `gateway::cluster::reference`).

use super::ShardStore;
use super::intents::LatestWrite;
use super::partition::report_write_progress;
use super::store::unknown_table;
use alloc::borrow::Cow;
use shardlab_base::BudgetRef;
use shardlab_sql_query::storage::StoredRow;
use shardlab_sql_value::{Row, SqlResult};

/// A row before and after a write.
#[derive(Clone, Debug)]
pub struct RowImages<'r> {
    /// `None` for an insert.
    pub before: Option<Cow<'r, Row>>,
    /// `None` for a delete.
    pub after: Option<&'r Row>,
}

/// The new state of one row, for `Cluster::overwrite_rows`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RowOverwrite<'r> {
    pub row_id: i64,
    /// `None` deletes the row.
    pub row: Option<&'r Row>,
}

impl ShardStore {
    /// Stores or deletes each row without checking constraints. Returns the new row count.
    pub(crate) fn overwrite_rows(
        &mut self,
        table: &str,
        rows: &[RowOverwrite<'_>],
        budget: BudgetRef,
    ) -> SqlResult<usize> {
        let partition = self.partition_mut(table).ok_or_else(|| unknown_table(table))?;
        for (position, RowOverwrite { row_id, row }) in rows.iter().enumerate() {
            report_write_progress(budget, position)?;
            partition.replace(*row_id, *row);
        }
        Ok(partition.len())
    }

    /// The before and after image of each uncommitted write to a table whose columns have not
    /// changed.
    pub fn intents(&self, table: &str) -> impl Iterator<Item = RowImages<'_>> {
        let writes = self.state.active.values().flat_map(move |txn| txn.writes(table));
        let partition = self.partition(table);
        writes.map(move |LatestWrite { row_id, write }| RowImages {
            before: partition
                .and_then(|partition| partition.stored_row(row_id))
                .map(StoredRow::unpack),
            after: write.row(),
        })
    }
}
