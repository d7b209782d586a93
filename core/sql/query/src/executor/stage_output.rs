//! Materialized results of a stage: a part of a distributed plan whose rows later parts read.

use super::KeyInterner;
use alloc::vec::Vec;
use shardlab_sql_value::{Row, Value};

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
    /// The distinct rows without NULLs, and those with.
    hash_set: Option<(KeyInterner, Vec<Row>)>,
}

impl StageOutput {
    /// `builds_hash_set` hashes the rows for IN.
    #[must_use]
    pub fn new(rows: Vec<Row>, builds_hash_set: bool) -> Self {
        let hash_set = builds_hash_set.then(|| {
            let mut keys = KeyInterner::default();
            let (mut seen, mut with_nulls) = (KeyInterner::default(), Vec::new());
            for row in &rows {
                if !row.iter().any(Value::is_null) {
                    keys.intern(row);
                } else if seen.intern(row).1 {
                    with_nulls.push(Row::clone(row));
                }
            }
            (keys, with_nulls)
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

    /// SQL IN, where `None` is UNKNOWN. Also returns the number of rows compared one by one.
    #[must_use]
    pub fn contains(&self, value: &Value) -> (Option<bool>, usize) {
        let Some(first) = self.rows.first() else { return (Some(false), 0) };
        let operands = in_operands(value, first.len());
        let has_null = operands.iter().any(Value::is_null);
        let (candidates, may_match) = match &self.hash_set {
            Some((keys, _)) if !has_null && keys.find(operands).is_some() => {
                return (Some(true), 0);
            }
            Some((_, with_nulls)) if !has_null => (with_nulls, false),
            _ => (&self.rows, !has_null),
        };
        let mut found = Some(false);
        for (row, compared) in candidates.iter().zip(0..) {
            match matches_in_row(value, row) {
                Some(false) => {}
                None if may_match => found = None,
                result => return (result, compared),
            }
        }
        (found, candidates.len())
    }
}

fn in_operands(value: &Value, width: usize) -> &[Value] {
    match value {
        Value::Record(record) if width > 1 => &record.fields,
        _ => core::slice::from_ref(value),
    }
}

/// Compares the left side of IN with one row of the subquery.
pub(super) fn matches_in_row(value: &Value, row: &[Value]) -> Option<bool> {
    let mut result = Some(true);
    for (left, right) in in_operands(value, row.len()).iter().zip(row) {
        if left.is_null() || right.is_null() {
            result = None;
        } else if left != right {
            return Some(false);
        }
    }
    result
}
