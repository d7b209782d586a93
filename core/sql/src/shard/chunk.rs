//! A columnar cache over the row store, for vectorized scans.
//!
//! Chunks and their columns are built on demand, and a write invalidates only the affected chunk.
//! Clones of a shard share chunks. Rows are authoritative: a column that is not materialized is
//! read from them.

use crate::step::Lane;
use crate::value::{Row, Value};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

const SIZE: usize = 4096;

/// Smaller tables are scanned row by row, which is faster than building a chunk.
const FROM: usize = 512;

/// A batch of consecutive rows with their column vectors.
#[derive(Clone, Debug)]
pub struct Chunk {
    /// Empty in an intermediate chunk that has only columns.
    pub rows: Rc<[Row]>,
    /// `None` for columns that are not materialized.
    columns: Vec<Option<Rc<Lane<'static>>>>,
}

/// A table's chunks in row ID order.
#[derive(Clone, Debug, Default)]
pub(super) struct Chunks {
    chunks: Vec<Rc<Chunk>>,
    /// Whether the chunks cover every row.
    whole: bool,
}

impl Chunk {
    #[must_use]
    pub fn of(rows: Vec<Row>) -> Self {
        Self { rows: rows.into(), columns: Vec::new() }
    }

    #[must_use]
    pub fn column(&self, at: usize) -> Option<&Lane<'static>> {
        self.columns.get(at)?.as_deref()
    }

    pub fn put(&mut self, at: usize, lane: Lane<'static>) {
        self.columns.resize(self.columns.len().max(at + 1), None);
        self.columns[at] = Some(Rc::new(lane));
    }

    fn has(&self, wanted: &[usize]) -> bool {
        wanted.iter().all(|at| matches!(self.columns.get(*at), Some(Some(_))))
    }

    fn want(&mut self, wanted: &[usize]) {
        for at in wanted {
            if self.column(*at).is_none() {
                let values =
                    self.rows.iter().map(|row| row.get(*at).cloned().unwrap_or(Value::Null));
                self.put(*at, Lane::packed(values.collect()));
            }
        }
    }

    fn numbers(&self) -> (i64, i64) {
        let number = |row: Option<&Row>| row.map_or(0, super::store::number);
        (number(self.rows.first()), number(self.rows.last()))
    }
}

impl Chunks {
    /// Returns the chunks if they cover every row.
    pub(super) fn all(&self) -> Option<&[Rc<Chunk>]> {
        self.whole.then_some(&self.chunks)
    }

    /// Drops the chunk affected by a write to this row.
    pub(super) fn touch(&mut self, number: i64) {
        self.whole = false;
        let behind = self.chunks.partition_point(|chunk| chunk.numbers().0 <= number);
        let Some(at) = behind.checked_sub(1) else { return };
        let chunk = &self.chunks[at];
        // Rebuild a partly filled chunk so that it absorbs appended rows.
        if number <= chunk.numbers().1 || chunk.rows.len() < SIZE {
            self.chunks.remove(at);
        }
    }

    /// Builds the missing chunks and column vectors for a scan of `columns`.
    pub(super) fn want(&mut self, rows: &BTreeMap<i64, Row>, wanted: &[usize]) {
        if !self.whole {
            self.fill(rows);
        }
        for chunk in self.chunks.iter_mut().filter(|chunk| !chunk.has(wanted)) {
            Rc::make_mut(chunk).want(wanted);
        }
    }

    fn fill(&mut self, rows: &BTreeMap<i64, Row>) {
        if rows.len() < FROM {
            return;
        }
        let old = core::mem::take(&mut self.chunks);
        let mut next = Some(i64::MIN);
        let mut new = Vec::new();
        for chunk in old.into_iter().map(Some).chain([None]) {
            let numbers = chunk.as_ref().map(|chunk| chunk.numbers());
            let between = next.into_iter().flat_map(|next| rows.range(next..)).map(|(_, row)| row);
            let mut between = between.take_while(|row| {
                numbers.is_none_or(|(first, _)| super::store::number(row) < first)
            });
            loop {
                let rows: Rc<[Row]> = between.by_ref().take(SIZE).cloned().collect();
                if rows.is_empty() {
                    break;
                }
                new.push(Rc::new(Chunk { rows, columns: Vec::new() }));
            }
            next = numbers.and_then(|(_, last)| last.checked_add(1));
            new.extend(chunk);
        }
        self.chunks = new;
        self.whole = true;
    }
}
