//! The latest committed rows of one table on one shard, with their B-tree indexes.

use super::chunk::{Chunk, ChunkCache};

use crate::SqlState;
use crate::catalog::{Index, Table};

use crate::error::{SqlError, SqlResult};
use crate::executor::report_progress;
use crate::value::{Row, Value};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::BudgetRef;
use smallvec::SmallVec;

/// Indexed values followed by the row ID. Single-column keys are stored inline, which saves cache
/// misses.
pub(super) type IndexKey = SmallVec<[Value; 2]>;

/// The rows of one table on one shard.
#[derive(Clone, Debug)]
pub struct TablePartition {
    table: Rc<Table>,
    /// Rows by ID. The ID is also each row's last value.
    rows: BTreeMap<i64, Row>,
    /// Parallel to `table.indexes`.
    indexes: Vec<BTreeMap<IndexKey, Row>>,
    /// Columnar copies of the rows, for vectorized scans.
    chunks: ChunkCache,
    /// Total size of the rows' values.
    pub bytes: u64,
}

/// Charges `budget` after each full batch of written rows, and fails if it is exhausted. `position`
/// is the current row's index within the write.
pub(super) fn report_write_progress(budget: BudgetRef, position: usize) -> SqlResult<()> {
    const BATCH_ROWS: usize = 256;
    /// The cost of writing a row, in rows read.
    const WRITE_COST: usize = 16;
    if (position + 1).is_multiple_of(BATCH_ROWS) {
        report_progress(budget, (BATCH_ROWS * WRITE_COST) as u64)
    } else {
        Ok(())
    }
}

fn index_key(index: &Index, row: &Row) -> IndexKey {
    let mut key = IndexKey::with_capacity(index.columns.len() + 1);
    key.extend(index.columns.iter().map(|position| row[*position].clone()));
    key.extend(row.last().cloned());
    key
}

/// The size of a row without its ID.
fn row_bytes(row: &Row) -> u64 {
    row.iter().rev().skip(1).map(Value::size_bytes).sum()
}

pub(super) fn row_id(row: &Row) -> i64 {
    if let Some(Value::Integer(row_id)) = row.last() { *row_id } else { 0 }
}

impl TablePartition {
    /// This shard's part of `table`, with no rows and one empty B-tree per index.
    pub(super) fn empty(table: Rc<Table>) -> Self {
        let indexes = table.indexes.iter().map(|_| BTreeMap::new()).collect();
        Self { table, rows: BTreeMap::new(), indexes, chunks: ChunkCache::default(), bytes: 0 }
    }

    /// Returns the columnar chunks if they cover every row.
    pub(super) fn chunks(&self) -> Option<&[Rc<Chunk>]> {
        self.chunks.complete_chunks()
    }

    #[must_use]
    pub fn table(&self) -> &Rc<Table> {
        &self.table
    }

    pub(super) fn rows_from(&self, row_id: i64) -> impl Iterator<Item = (&i64, &Row)> {
        self.rows.range(row_id..)
    }

    pub(super) fn row(&self, row_id: i64) -> Option<&Row> {
        self.rows.get(&row_id)
    }

    /// Builds column vectors. A shared partition is copied only if some are missing.
    pub(super) fn materialize(this: &mut Rc<Self>, columns: &[usize]) {
        if !this.chunks.is_materialized(this.len(), columns) {
            let Self { chunks, rows, .. } = Rc::make_mut(this);
            chunks.materialize(rows, columns);
        }
    }

    /// Iterates in row ID order.
    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.values()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Installs a table definition, building new indexes and reusing unchanged ones. Returns the
    /// number of index entries built.
    pub(super) fn set_schema(&mut self, table: Rc<Table>) -> usize {
        let mut built = 0;
        let indexes = table.indexes.iter().map(|index| {
            let old = self.table.indexes.iter().position(|it| it == index);
            if let Some(old) = old.and_then(|position| self.indexes.get_mut(position)) {
                return core::mem::take(old);
            }
            let mut rows = BTreeMap::new();
            for row in self.rows.values().filter(|row| index.includes_row(row)) {
                rows.insert(index_key(index, row), Rc::clone(row));
            }
            built += rows.len();
            rows
        });
        self.indexes = indexes.collect();
        self.table = table;
        built
    }

    /// Returns the index entries with this `prefix` whose next column is within the inclusive
    /// bounds.
    pub(crate) fn index_range<'p>(
        &'p self,
        index: usize,
        prefix: &'p [Value],
        low: Option<&Value>,
        high: Option<&'p Value>,
    ) -> SqlResult<impl Iterator<Item = (&'p IndexKey, &'p Row)> + use<'p>> {
        let Some(rows) = self.indexes.get(index) else {
            return Err(SqlError::new(
                SqlState::InternalError,
                format!("table \"{}\" has no index at position {index}", self.table.name),
            ));
        };
        let start_key: IndexKey = prefix.iter().chain(low).cloned().collect();
        Ok(rows.range(start_key..).take_while(move |(key, _)| {
            key.starts_with(prefix)
                && high.is_none_or(|high| key.get(prefix.len()).is_some_and(|it| it <= high))
        }))
    }

    /// Inserts, updates or deletes a row without checking constraints, and returns the old version.
    pub(super) fn replace(&mut self, row_id: i64, new: Option<&Row>) -> Option<Row> {
        self.chunks.invalidate(row_id);
        let old = match new {
            Some(row) => self.rows.insert(row_id, Rc::clone(row)),
            None => self.rows.remove(&row_id),
        };
        self.bytes = self.bytes + new.map_or(0, row_bytes) - old.as_ref().map_or(0, row_bytes);
        for (index, entries) in self.table.indexes.iter().zip(&mut self.indexes) {
            if let Some(old) = &old {
                entries.remove(&index_key(index, old));
            }
            if let Some(new) = new.filter(|row| index.includes_row(row)) {
                entries.insert(index_key(index, new), Rc::clone(new));
            }
        }
        old
    }

    /// Inserts rows and returns their number.
    pub(super) fn load<'r>(&mut self, rows: impl IntoIterator<Item = &'r Row>) -> usize {
        let before = self.len();
        for row in rows {
            self.replace(row_id(row), Some(row));
        }
        self.len() - before
    }

    /// Appends `values` to each row's columns, and returns the number of rows.
    pub(super) fn add_columns(&mut self, table: &Rc<Table>, values: &[Value]) -> usize {
        let old = core::mem::replace(self, Self::empty(Rc::clone(table)));
        for (id, row) in &old.rows {
            let (columns, row_id) = row.split_at(old.table.columns.len());
            self.replace(*id, Some(&[columns, values, row_id].concat().into()));
        }
        self.len()
    }

    /// Deletes the rows that do not belong on `shard`, and returns the number of rows examined.
    pub(super) fn prune(&mut self, shard: usize, shard_count: usize) -> usize {
        let foreign =
            self.rows().filter(|row| !self.table.shards_holding(row, shard_count).contains(&shard));
        let (foreign, examined): (Vec<i64>, _) = (foreign.map(row_id).collect(), self.len());
        for row_id in foreign {
            self.replace(row_id, None);
        }
        examined
    }
}
