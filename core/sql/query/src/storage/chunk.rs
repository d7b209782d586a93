//! A columnar cache over the row store, for vectorized scans.
//!
//! Shards store whole rows, but a scan that filters or sums a few columns is much faster on one
//! array per column. So a table's rows are divided, in row ID order, into *chunks*, and a chunk
//! builds the vector of a column when a scan first needs it. The rows stay authoritative: a column
//! without a vector is read from them.
//!
//! A write drops only the chunk of its row. For example, if the chunks hold the rows 1 to 4,096 and
//! 4,097 to 8,192, an update of row 5,000 drops the second, and the next scan rebuilds just that
//! gap. Clones of a shard share their chunks.

use super::StoredRow;
use crate::executor::ColumnVector;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::iter;
use core::ops::Bound;
use shardlab_sql_value::Row;
use shardlab_storage::{CowTree, OrderedStore};

/// Large enough to amortize the overhead per chunk, and small enough to rebuild after a write.
const MAX_CHUNK_ROWS: usize = 4096;

/// Smaller tables are scanned row by row, which is faster than building a chunk.
const MIN_TABLE_ROWS: usize = 512;

/// Gives a stored row the current columns of its table, which may have been altered since.
pub type RowReader<'r> = &'r dyn Fn(&StoredRow) -> StoredRow;

/// A batch of consecutive rows with their column vectors.
#[derive(Clone, Debug)]
pub struct Chunk {
    /// Empty if the chunk holds an intermediate query result that exists only as column vectors.
    pub rows: Rc<[StoredRow]>,
    /// `None` for columns that are not materialized.
    columns: Vec<Option<Rc<ColumnVector<'static>>>>,
}

/// A table's chunks in row ID order.
///
/// **Invariant:** each chunk holds exactly the table's rows from its first row ID to its last. The
/// table must therefore call `invalidate` for every row that it inserts, updates or deletes.
#[derive(Clone, Debug, Default)]
pub struct ChunkCache {
    chunks: Vec<Rc<Chunk>>,
    /// Whether the chunks cover every row.
    is_complete: bool,
}

impl Chunk {
    #[must_use]
    pub fn from_rows(rows: Vec<Row>) -> Self {
        Self { rows: rows.into_iter().map(StoredRow::Shared).collect(), columns: Vec::new() }
    }

    /// The vector of the column at `position`; `None` if it has not been built.
    #[must_use]
    pub fn column(&self, position: usize) -> Option<&ColumnVector<'static>> {
        self.columns.get(position)?.as_deref()
    }

    pub fn set_column(&mut self, position: usize, vector: ColumnVector<'static>) {
        self.columns.resize(self.columns.len().max(position + 1), None);
        self.columns[position] = Some(Rc::new(vector));
    }

    fn has_columns(&self, columns: &[usize]) -> bool {
        columns.iter().all(|position| matches!(self.columns.get(*position), Some(Some(_))))
    }

    fn materialize(&mut self, columns: &[usize]) {
        for position in columns {
            if self.column(*position).is_none() {
                let values = self.rows.iter().map(|row| row.value(*position));
                self.set_column(*position, ColumnVector::dictionary_encode(values.collect()));
            }
        }
    }

    fn first_row_id(&self) -> i64 {
        self.rows.first().map_or(0, StoredRow::row_id)
    }

    fn last_row_id(&self) -> i64 {
        self.rows.last().map_or(0, StoredRow::row_id)
    }
}

/// The chunks of a table as a statement sees it, if the rows with the `hidden` IDs give way to
/// `replacements`, which must be in row ID order. Only the chunks that differ are copied. They have no
/// vectors, so a scan reads their values from the rows, and stays vectorized in all others.
pub fn overlay_chunks(
    base: &[Rc<Chunk>],
    hidden: &BTreeSet<i64>,
    replacements: impl Iterator<Item = StoredRow>,
) -> Vec<Rc<Chunk>> {
    let mut replacements = replacements.peekable();
    let mut chunks = Vec::with_capacity(base.len() + 1);
    let append = |chunks: &mut Vec<_>, rows: &[StoredRow]| {
        let pieces = rows.chunks(MAX_CHUNK_ROWS);
        chunks.extend(pieces.map(|rows| Rc::new(Chunk { rows: rows.into(), columns: Vec::new() })));
    };
    for chunk in base {
        let (first, last) = (chunk.first_row_id(), chunk.last_row_id());
        let mut rows =
            Vec::from_iter(iter::from_fn(|| replacements.next_if(|row| row.row_id() <= last)));
        if hidden.range(first..=last).next().is_none() {
            // These replacements lie in the gap before the chunk.
            append(&mut chunks, &rows);
            chunks.push(Rc::clone(chunk));
        } else {
            rows.extend(chunk.rows.iter().filter(|row| !hidden.contains(&row.row_id())).cloned());
            rows.sort_by_cached_key(StoredRow::row_id);
            append(&mut chunks, &rows);
        }
    }
    append(&mut chunks, &Vec::from_iter(replacements));
    chunks
}

impl ChunkCache {
    /// Returns the chunks if they cover every row.
    pub fn complete_chunks(&self) -> Option<&[Rc<Chunk>]> {
        self.is_complete.then_some(&self.chunks)
    }

    /// Drops the chunk affected by a write to this row.
    pub fn invalidate(&mut self, row_id: i64) {
        self.is_complete = false;
        let after = self.chunks.partition_point(|chunk| chunk.first_row_id() <= row_id);
        let Some(position) = after.checked_sub(1) else { return };
        let chunk = &self.chunks[position];
        // The row lies in this chunk or in the gap after it. In the latter case, a partly filled
        // chunk is dropped too, so that it absorbs the row instead of leaving many tiny chunks.
        if row_id <= chunk.last_row_id() || chunk.rows.len() < MAX_CHUNK_ROWS {
            self.chunks.remove(position);
        }
    }

    /// Whether `materialize` has nothing to do: either all the vectors exist, or the table is too
    /// small to get chunks.
    pub fn is_materialized(&self, row_count: usize, columns: &[usize]) -> bool {
        if self.is_complete {
            self.chunks.iter().all(|chunk| chunk.has_columns(columns))
        } else {
            row_count < MIN_TABLE_ROWS
        }
    }

    /// Builds the missing chunks and column vectors for a scan of `columns`.
    pub fn materialize(
        &mut self,
        rows: &CowTree<i64, StoredRow>,
        read: RowReader<'_>,
        columns: &[usize],
    ) {
        if !self.is_complete {
            self.fill_gaps(rows, read);
        }
        for chunk in self.chunks.iter_mut().filter(|chunk| !chunk.has_columns(columns)) {
            Rc::make_mut(chunk).materialize(columns);
        }
    }

    /// Builds chunks for the rows before, between and after the chunks that are still valid.
    fn fill_gaps(&mut self, rows: &CowTree<i64, StoredRow>, read: RowReader<'_>) {
        if rows.len() < MIN_TABLE_ROWS as u64 {
            return;
        }
        // `None` once a chunk ends with the largest possible row ID, so that no gap can follow.
        let mut gap_start = Some(i64::MIN);
        for chunk in core::mem::take(&mut self.chunks) {
            if let Some(start) = gap_start {
                self.append_chunks(rows, read, start, Some(chunk.first_row_id()));
            }
            gap_start = chunk.last_row_id().checked_add(1);
            self.chunks.push(chunk);
        }
        if let Some(start) = gap_start {
            self.append_chunks(rows, read, start, /* end */ None);
        }
        self.is_complete = true;
    }

    /// Appends chunks for the row IDs from `start` until before `end`, or until the table's end.
    fn append_chunks(
        &mut self,
        rows: &CowTree<i64, StoredRow>,
        read: RowReader<'_>,
        start: i64,
        end: Option<i64>,
    ) {
        let mut gap = rows
            .iter_from(Bound::Included(&start))
            .take_while(|(row_id, _)| end.is_none_or(|end| *row_id < end))
            .map(|(_, row)| row);
        loop {
            let rows: Rc<[StoredRow]> = gap.by_ref().take(MAX_CHUNK_ROWS).map(read).collect();
            if rows.is_empty() {
                return;
            }
            self.chunks.push(Rc::new(Chunk { rows, columns: Vec::new() }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_sql_value::Value;

    #[test]
    fn an_overlay_shares_the_chunks_that_it_does_not_change() {
        let row = |id| Row::from([Value::Integer(id)]);
        let base =
            [0..10, 10..20, 20..30].map(|ids| Rc::new(Chunk::from_rows(ids.map(row).collect())));
        let chunks = overlay_chunks(
            &base,
            &BTreeSet::from([12, 13]),
            iter::once(StoredRow::Shared(row(12))),
        );
        assert!(Rc::ptr_eq(&chunks[0], &base[0]) && Rc::ptr_eq(&chunks[2], &base[2]));
        let ids = chunks[1].rows.iter().map(StoredRow::row_id);
        assert!(ids.eq((10..20).filter(|id| *id != 13)));
    }
}
