//! Tracks the number, size and times of the rows in each time partition of a table.
//!
//! Dropping a partition is a schema change, which does not report the rows that it removes. The
//! observer of a retention policy must nevertheless know how many they were and how old, so it
//! keeps these counts as the rows are committed. For example, with one partition per day, an UPDATE
//! that moves a row from Monday to Tuesday subtracts it from one partition and adds it to the next.
//!
//! A schema change can also rewrite rows without a row event, so the observer calls `load` to count
//! them anew after each one. The crate root defines *observer*, *row event* and *row ID*.

use crate::Tables;
use crate::tables::is_repeated_report;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_sql::Value;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::Change;
use shardlab_sql::value::Row;

/// The rows of one time partition, over all shards.
#[derive(Clone, Debug, Default)]
pub(super) struct PartitionSize {
    /// Signed, because a row that changes shards is reported by both in either order.
    pub(super) rows: i64,
    pub(super) bytes: i64,
    /// The number of rows with each value of the time column.
    rows_by_time: BTreeMap<Value, i64>,
}

impl PartitionSize {
    /// The latest time of a row that is still in the partition.
    pub(super) fn newest(&self) -> Option<&Value> {
        self.rows_by_time.iter().rfind(|(_, rows)| **rows > 0).map(|(time, _)| time)
    }
}

/// The time partitions of one table.
#[derive(Clone, Debug, Default)]
pub(super) struct PartitionSizes {
    pub(super) table: Option<Rc<Table>>,
    /// The partitions by their start. Checkpoints share those that no longer change.
    sizes: BTreeMap<i64, Rc<PartitionSize>>,
}

impl PartitionSizes {
    /// Counts the committed rows of the table `name`.
    pub(super) fn load(name: &str, tables: Tables<'_>) -> Self {
        let table = tables.catalog().tables.get(name).cloned();
        let mut sizes = Self { table, sizes: BTreeMap::new() };
        tables.rows(name).for_each(|stored| sizes.add(Some(stored.row), 1));
        sizes
    }

    /// Follows a change that `shard` has committed to any table.
    pub(super) fn on_change(&mut self, shard: usize, change: &Change) {
        let Some(table) = &self.table else { return };
        if *change.table == *table.name && !is_repeated_report(table, shard) {
            self.add(change.before.as_ref(), -1);
            self.add(change.after.row(), 1);
        }
    }

    /// Adds a row to its partition's counts if `sign` is 1, or removes it if `sign` is -1.
    fn add(&mut self, row: Option<&Row>, sign: i64) {
        if let Some((_row_id, values)) = row.and_then(|row| row.split_last())
            && let Some(partitions) = self.table.as_ref().and_then(|table| table.time_partitions)
            && let Some(start) = partitions.partition_of(values)
        {
            let size = Rc::make_mut(self.sizes.entry(start).or_default());
            size.rows += sign;
            size.bytes += sign * values.iter().map(Value::size_bytes).sum::<u64>() as i64;
            let time = &values[partitions.column];
            let count = size.rows_by_time.entry(time.clone()).or_default();
            *count += sign;
            if *count == 0 {
                size.rows_by_time.remove(time);
            }
        }
    }

    /// The non-empty partitions that start in `from..to`.
    pub(super) fn range(&self, from: i64, to: i64) -> impl Iterator<Item = &PartitionSize> {
        self.sizes.range(from..to.max(from)).map(|(_, size)| &**size).filter(|size| size.rows > 0)
    }
}
