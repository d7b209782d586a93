//! Rows in chunks, with the columns that queries go through as vectors beside them.
//!
//! A chunk is made when a query wants it, and dropped when one of its rows changes; all others stay. Copies of a shard share
//! their chunks. Rows are the truth: a column that was not made is read from them.

use crate::step::Lane;
use crate::value::{Row, Value};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// A chunk has at most so many rows.
const SIZE: usize = 4096;

/// Smaller tables are read row by row: they would be through before a chunk is made.
const FROM: usize = 512;

/// Some rows that lie side by side, with columns.
#[derive(Clone, Debug)]
pub struct Chunk {
    /// The rows; none in a chunk that a query has made of columns alone.
    pub rows: Rc<[Row]>,
    /// The columns that somebody has wanted.
    columns: Vec<Option<Rc<Lane<'static>>>>,
}

/// The chunks of a table, in the order of their rows.
#[derive(Clone, Debug, Default)]
pub(super) struct Chunks {
    chunks: Vec<Rc<Chunk>>,
    /// Whether they have all rows.
    whole: bool,
}

impl Chunk {
    /// A chunk of some rows, without columns so far.
    #[must_use]
    pub fn of(rows: Vec<Row>) -> Self {
        Self { rows: rows.into(), columns: Vec::new() }
    }

    /// A column, if it was made.
    #[must_use]
    pub fn column(&self, at: usize) -> Option<&Lane<'static>> {
        self.columns.get(at)?.as_deref()
    }

    /// Gives it a column.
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
    /// All of them, if they have all rows.
    pub(super) fn all(&self) -> Option<&[Rc<Chunk>]> {
        self.whole.then_some(&self.chunks)
    }

    /// The row of this number comes, goes or is another now.
    pub(super) fn touch(&mut self, number: i64) {
        self.whole = false;
        let behind = self.chunks.partition_point(|chunk| chunk.numbers().0 <= number);
        let Some(at) = behind.checked_sub(1) else { return };
        let chunk = &self.chunks[at];
        // What comes behind the last row fills that chunk up.
        if number <= chunk.numbers().1 || chunk.rows.len() < SIZE {
            self.chunks.remove(at);
        }
    }

    /// Makes what is missing for a query that goes through these columns.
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
