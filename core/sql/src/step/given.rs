//! What an earlier stage gave: rows, and the set of their first values where IN asks for it.

use super::Keys;
use crate::value::{Row, Value};
use alloc::vec::Vec;

/// Rows that are read once and kept by nobody, as a shard's part of each group is: they share one allocation.
#[derive(Clone, Debug)]
pub struct Block {
    pub(super) len: usize,
    pub(super) width: usize,
    pub(super) values: Vec<Value>,
}

impl Block {
    /// Its rows.
    #[must_use]
    pub fn rows(&self) -> impl ExactSizeIterator<Item = &[Value]> {
        (0..self.len).map(|at| &self.values[at * self.width..][..self.width])
    }
}

/// What an earlier stage gave.
#[derive(Clone, Debug)]
pub struct Given {
    rows: Vec<Row>,
    /// In place of rows, where groups were sent: only their merge reads these.
    pub(super) blocks: Vec<Block>,
    /// Which first values there are, and whether NULL is among them.
    set: Option<(Keys, bool)>,
}

impl Given {
    /// Rows; with the set of their first values if IN will ask for it.
    #[must_use]
    pub fn new(rows: Vec<Row>, is_set: bool) -> Self {
        let set = is_set.then(|| {
            let mut keys = Keys::default();
            let mut has_null = false;
            for value in rows.iter().filter_map(|row| row.first()) {
                has_null |= value.is_null();
                if !value.is_null() {
                    keys.enter(core::slice::from_ref(value));
                }
            }
            (keys, has_null)
        });
        Self { rows, blocks: Vec::new(), set }
    }

    /// The same with what came in blocks.
    #[must_use]
    pub fn with(mut self, blocks: Vec<Block>) -> Self {
        self.blocks = blocks;
        self
    }

    /// Its rows.
    #[must_use]
    pub fn rows(&self) -> &[Row] {
        &self.rows
    }

    /// Whether IN was announced.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.set.is_some()
    }

    /// Whether a value is among the first values; unknown if NULL decides.
    #[must_use]
    pub fn has(&self, value: &Value) -> Option<bool> {
        if self.rows.is_empty() {
            return Some(false);
        }
        if value.is_null() {
            return None;
        }
        match &self.set {
            Some((keys, _)) if keys.find(core::slice::from_ref(value)).is_some() => Some(true),
            Some((_, has_null)) => (!has_null).then_some(false),
            None => {
                let mut firsts = self.rows.iter().filter_map(|row| row.first());
                if firsts.clone().any(|it| it == value) {
                    return Some(true);
                }
                (!firsts.any(Value::is_null)).then_some(false)
            }
        }
    }
}
