//! The storage of a table with time partitions on one shard.
//!
//! `PARTITION BY RANGE (column) EVERY width` divides the rows into equal ranges of one column. Each
//! range has its own rows and indexes, so a scan can skip the ranges that its conditions exclude,
//! and old data can be dropped without visiting a row. Old partitions can also move to the *cold
//! tier*, which stands for cheaper storage that is slower to read.
//!
//! For example, with a width of 10, the values 3, 12 and 17 are in the partitions that start at 0
//! and 10. A scan for values above 15 visits only the second.

use super::{ShardRequest, ShardStore, TablePartition};
use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::ops::Range;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::executor::{ColumnSlot, PhysicalExpr};
use shardlab_sql_query::storage::{RowStorage, StoredRow};
use shardlab_sql_query::time_partitions::ALL_PARTITIONS;
use shardlab_sql_value::Row;

/// The time partitions of a table, by the start of their range. A partition is created by its first
/// row, and stored as an unpartitioned table.
#[derive(Clone, Debug, Default)]
pub(super) struct Children(BTreeMap<i64, Rc<TablePartition>>);

fn child_schema(table: &Table) -> Rc<Table> {
    Rc::new(Table { time_partitions: None, ..table.clone() })
}

/// The range of partitions that may hold a row which satisfies `conditions`.
pub(super) fn prune(table: &Table, conditions: &[PhysicalExpr]) -> Range<i64> {
    table.time_partitions.map_or(ALL_PARTITIONS, |partitions| {
        partitions.prune(&ColumnSlot::Local(partitions.column), conditions)
    })
}

impl Children {
    pub(super) fn range(
        &self,
        range: Range<i64>,
    ) -> impl DoubleEndedIterator<Item = &TablePartition> {
        self.0.range(range).map(|(_, child)| &**child)
    }

    pub(super) fn all(&self) -> impl DoubleEndedIterator<Item = &TablePartition> {
        self.0.values().map(|child| &**child)
    }

    /// The partition that has the row.
    pub(super) fn holder_mut(&mut self, row_id: i64) -> Option<&mut TablePartition> {
        self.0.values_mut().rfind(|child| child.stored_row(row_id).is_some()).map(Rc::make_mut)
    }

    /// Merges the partitions in row ID order.
    pub(super) fn rows_from(
        &self,
        range: Range<i64>,
        row_id: i64,
    ) -> impl Iterator<Item = (&i64, Cow<'_, StoredRow>)> {
        // A k-way merge: by row ID, each partition's next row and an iterator over its others.
        let mut heads = BTreeMap::new();
        for mut rest in self.range(range).map(|child| child.own_rows_from(row_id)) {
            if let Some((id, row)) = rest.next() {
                heads.insert(id, (row, rest));
            }
        }
        core::iter::from_fn(move || {
            let (id, (row, mut rest)) = heads.pop_first()?;
            if let Some((next_id, next_row)) = rest.next() {
                heads.insert(next_id, (next_row, rest));
            }
            Some((id, row))
        })
    }

    /// Writes or deletes a row, which may change partitions, and returns its old version.
    pub(super) fn replace(
        &mut self,
        table: &Table,
        storage: RowStorage,
        row_id: i64,
        new: Option<&Row>,
    ) -> Option<Row> {
        let old = self.holder_mut(row_id).and_then(|child| child.replace(row_id, None));
        if let Some(start) = new.and_then(|row| table.time_partitions?.partition_of(row)) {
            let empty = || Rc::new(TablePartition::empty(child_schema(table), storage));
            Rc::make_mut(self.0.entry(start).or_insert_with(empty)).replace(row_id, new);
        }
        old
    }

    /// Applies a new definition of the table, which may drop partitions or move them to the cold
    /// tier. Returns the number of rows indexed or moved; dropped rows cost nothing.
    pub(super) fn set_schema(&mut self, old: &Table, new: &Table) -> usize {
        let Some((before, after)) = old.time_partitions.zip(new.time_partitions) else { return 0 };
        self.0 = self.0.split_off(&after.start);
        let schema = child_schema(new);
        let archived = before.cold_before..after.cold_before;
        let work = self.0.iter_mut().map(|(start, child)| {
            let copied = if archived.contains(start) { child.len() } else { 0 };
            copied + Rc::make_mut(child).set_schema(Rc::clone(&schema))
        });
        work.sum()
    }
}

impl ShardStore {
    /// Whether a scan of the request includes a cold partition after pruning.
    #[must_use]
    pub fn reads_cold_tier(&self, request: &ShardRequest) -> bool {
        let fragment = match request {
            ShardRequest::Run { fragment, .. } => &**fragment,
            ShardRequest::Modify(modification) => &modification.fragment,
            _ => return false,
        };
        let mut is_cold = false;
        fragment.for_each_scan(&mut |table, conditions| {
            if let Some(stored) = self.partition(table)
                && let Some(partitions) = stored.table().time_partitions
            {
                let oldest = stored.children.0.range(prune(stored.table(), conditions)).next();
                is_cold |= oldest.is_some_and(|(start, _)| *start < partitions.cold_before);
            }
        });
        is_cold
    }
}
