//! Materialized results of a stage: a part of a distributed plan whose rows later parts read.

use super::KeyInterner;
use crate::value::{Row, Value};
use alloc::vec::Vec;

/// Rows in a single allocation, for partial aggregates that are read once.
#[derive(Clone, Debug)]
pub struct RowBlock {
    pub(super) len: usize,
    pub(super) width: usize,
    pub(super) values: Vec<Value>,
}

impl RowBlock {
    #[must_use]
    pub fn rows(&self) -> impl ExactSizeIterator<Item = &[Value]> {
        (0..self.len).map(|pos| &self.values[pos * self.width..][..self.width])
    }
}

#[derive(Clone, Debug)]
pub struct StageOutput {
    rows: Vec<Row>,
    /// Partial aggregates, read only by the final aggregate.
    pub(super) partial_aggregate_blocks: Vec<RowBlock>,
    /// Distinct values of the first column, and whether it contains NULL.
    hash_set: Option<(KeyInterner, bool)>,
}

impl StageOutput {
    /// `builds_hash_set` hashes the first column for IN.
    #[must_use]
    pub fn new(rows: Vec<Row>, builds_hash_set: bool) -> Self {
        let hash_set = builds_hash_set.then(|| {
            let mut keys = KeyInterner::default();
            let mut has_null = false;
            for value in rows.iter().filter_map(|row| row.first()) {
                has_null |= value.is_null();
                if !value.is_null() {
                    keys.intern(core::slice::from_ref(value));
                }
            }
            (keys, has_null)
        });
        Self { rows, partial_aggregate_blocks: Vec::new(), hash_set }
    }

    #[must_use]
    pub fn with_blocks(mut self, blocks: Vec<RowBlock>) -> Self {
        self.partial_aggregate_blocks = blocks;
        self
    }

    #[must_use]
    pub fn rows(&self) -> &[Row] {
        &self.rows
    }

    #[must_use]
    pub fn has_hash_set(&self) -> bool {
        self.hash_set.is_some()
    }

    /// SQL IN on the first column; `None` is UNKNOWN.
    #[must_use]
    pub fn contains(&self, value: &Value) -> Option<bool> {
        if self.rows.is_empty() {
            return Some(false);
        }
        if value.is_null() {
            return None;
        }
        match &self.hash_set {
            Some((keys, _)) if keys.find(core::slice::from_ref(value)).is_some() => Some(true),
            Some((_, has_null)) => (!has_null).then_some(false),
            None => {
                let mut first_column = self.rows.iter().filter_map(|row| row.first());
                if first_column.clone().any(|it| it == value) {
                    return Some(true);
                }
                (!first_column.any(Value::is_null)).then_some(false)
            }
        }
    }
}
