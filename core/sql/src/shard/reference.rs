//! Direct access to the shard of a checker's reference database.

use super::ShardStore;
use super::partition::report_write_progress;
use super::store::unknown_table;
use shardlab_base::BudgetRef;
use shardlab_sql_value::{Row, SqlResult};

impl ShardStore {
    /// Returns the table's new row count.
    pub(crate) fn overwrite_rows(
        &mut self,
        table: &str,
        rows: &[(i64, Option<&Row>)],
        budget: BudgetRef,
    ) -> SqlResult<usize> {
        let partition = self.partition_mut(table).ok_or_else(|| unknown_table(table))?;
        for (position, (row_id, row)) in rows.iter().enumerate() {
            report_write_progress(budget, position)?;
            partition.replace(*row_id, *row);
        }
        Ok(partition.len())
    }

    /// The before and after image of each uncommitted write to a table.
    pub fn intents(&self, table: &str) -> impl Iterator<Item = (Option<&Row>, Option<&Row>)> {
        let writes = self.state.active.values().flat_map(move |txn| txn.writes(table));
        let partition = self.partition(table);
        writes.map(move |(row_id, write)| (partition.and_then(|it| it.row(row_id)), write.row()))
    }
}
