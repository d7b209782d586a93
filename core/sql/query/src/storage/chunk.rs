//! A columnar cache over the row store, for vectorized scans.
//!
//! Chunks and their columns are built on demand, and a write invalidates only the affected chunk.
//! Clones of a shard share chunks. Rows are authoritative: a column that is not materialized is
//! read from them.

use crate::executor::ColumnVector;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Bound;
use shardlab_sql_value::{Row, Value};
use shardlab_storage::{CowTree, OrderedStore};

const MAX_CHUNK_ROWS: usize = 4096;

/// Smaller tables are scanned row by row, which is faster than building a chunk.
const MIN_TABLE_ROWS: usize = 512;

/// A batch of consecutive rows with their column vectors.
#[derive(Clone, Debug)]
pub struct Chunk {
    /// Empty if the chunk holds an intermediate query result that exists only as column vectors.
    pub rows: Rc<[Row]>,
    /// `None` for columns that are not materialized.
    columns: Vec<Option<Rc<ColumnVector<'static>>>>,
}

/// A table's chunks in row ID order.
#[derive(Clone, Debug, Default)]
pub struct ChunkCache {
    chunks: Vec<Rc<Chunk>>,
    /// Whether the chunks cover every row.
    is_complete: bool,
}

impl Chunk {
    #[must_use]
    pub fn from_rows(rows: Vec<Row>) -> Self {
        Self { rows: rows.into(), columns: Vec::new() }
    }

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
                let values =
                    self.rows.iter().map(|row| row.get(*position).cloned().unwrap_or(Value::Null));
                self.set_column(*position, ColumnVector::dictionary_encode(values.collect()));
            }
        }
    }

    /// The IDs of the first and last row.
    fn row_id_range(&self) -> (i64, i64) {
        let row_id = |row: Option<&Row>| row.map_or(0, super::row_id);
        (row_id(self.rows.first()), row_id(self.rows.last()))
    }
}

impl ChunkCache {
    /// Returns the chunks if they cover every row.
    pub fn complete_chunks(&self) -> Option<&[Rc<Chunk>]> {
        self.is_complete.then_some(&self.chunks)
    }

    /// Drops the chunk affected by a write to this row.
    pub fn invalidate(&mut self, row_id: i64) {
        self.is_complete = false;
        let after = self.chunks.partition_point(|chunk| chunk.row_id_range().0 <= row_id);
        let Some(position) = after.checked_sub(1) else { return };
        let chunk = &self.chunks[position];
        // Rebuild a partly filled chunk so that it absorbs appended rows.
        if row_id <= chunk.row_id_range().1 || chunk.rows.len() < MAX_CHUNK_ROWS {
            self.chunks.remove(position);
        }
    }

    /// Whether `materialize` has nothing to do.
    pub fn is_materialized(&self, row_count: usize, columns: &[usize]) -> bool {
        if self.is_complete {
            self.chunks.iter().all(|it| it.has_columns(columns))
        } else {
            row_count < MIN_TABLE_ROWS
        }
    }

    /// Builds the missing chunks and column vectors for a scan of `columns`.
    pub fn materialize(&mut self, rows: &CowTree<i64, Row>, columns: &[usize]) {
        if !self.is_complete {
            self.fill_gaps(rows);
        }
        for chunk in self.chunks.iter_mut().filter(|chunk| !chunk.has_columns(columns)) {
            Rc::make_mut(chunk).materialize(columns);
        }
    }

    /// Builds chunks for the rows before, between and after the chunks that are still valid.
    fn fill_gaps(&mut self, rows: &CowTree<i64, Row>) {
        if rows.len() < MIN_TABLE_ROWS as u64 {
            return;
        }
        let old_chunks = core::mem::take(&mut self.chunks);
        let mut gap_start = Some(i64::MIN);
        let mut new_chunks = Vec::new();
        // Each iteration fills the gap before `chunk`. The final `None` stands for the table's end.
        for chunk in old_chunks.into_iter().map(Some).chain([None]) {
            let row_id_range = chunk.as_ref().map(|chunk| chunk.row_id_range());
            let gap = gap_start
                .into_iter()
                .flat_map(|gap_start| rows.iter_from(Bound::Included(&gap_start)))
                .map(|(_, row)| row);
            let mut gap = gap
                .take_while(|row| row_id_range.is_none_or(|(first, _)| super::row_id(row) < first));
            loop {
                let rows: Rc<[Row]> = gap.by_ref().take(MAX_CHUNK_ROWS).cloned().collect();
                if rows.is_empty() {
                    break;
                }
                new_chunks.push(Rc::new(Chunk { rows, columns: Vec::new() }));
            }
            gap_start = row_id_range.and_then(|(_, last)| last.checked_add(1));
            new_chunks.extend(chunk);
        }
        self.chunks = new_chunks;
        self.is_complete = true;
    }
}
