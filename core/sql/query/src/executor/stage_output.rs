//! The stored result of a stage, which is a part of a distributed plan whose rows later parts read.
//!
//! The result of an uncorrelated `x IN (subquery)` is tested once for each outer row, so it is also
//! kept as a hash set. NULL complicates that test: `3 IN (1, NULL)` is UNKNOWN and not false. Rows
//! with a NULL are therefore kept apart, and compared one by one after a lookup has missed.

use super::join_index::JoinIndex;
use super::{ColumnVector, KeyInterner};
use alloc::vec;
use alloc::vec::Vec;
use core::cell::{RefCell, RefMut};
use shardlab_sql_value::{Row, SqlError, SqlResult, Value};

/// Rows in a single allocation, for partial aggregates that are read once.
#[derive(Clone, Debug)]
pub struct RowBlock {
    /// The number of rows.
    pub(super) len: usize,
    /// The number of values in each row.
    pub(super) width: usize,
    pub(super) values: Vec<Value>,
}

impl RowBlock {
    pub fn rows(&self) -> impl ExactSizeIterator<Item = &[Value]> {
        (0..self.len).map(|pos| &self.values[pos * self.width..][..self.width])
    }
}

/// The rows that a stage has produced.
#[derive(Clone, Debug)]
pub struct StageOutput {
    rows: Vec<Row>,
    /// Partial aggregates, read only by the final aggregate.
    pub(super) partial_aggregate_blocks: Vec<RowBlock>,
    hash_set: Option<RowSet>,
    /// The error with which the stage failed, which is raised only if its rows are read.
    error: Option<SqlError>,
}

/// The distinct rows of a stage, prepared for IN.
#[derive(Clone, Debug, Default)]
struct RowSet {
    without_nulls: KeyInterner,
    with_nulls: Vec<Row>,
    /// `without_nulls` in the form that tests a whole batch. It is built when it is first used.
    index: RefCell<Option<JoinIndex>>,
}

impl RowSet {
    fn new(rows: &[Row]) -> Self {
        let mut set = Self::default();
        let mut seen_with_nulls = KeyInterner::default();
        for row in rows {
            if !row.iter().any(Value::is_null) {
                set.without_nulls.intern(row);
            } else if seen_with_nulls.intern(row).is_new {
                set.with_nulls.push(Row::clone(row));
            }
        }
        set
    }
}

/// The outcome of testing a value with IN.
pub(super) struct Membership {
    /// `None` is UNKNOWN.
    pub(super) truth: Option<bool>,
    /// The rows that were compared one by one, which count against the work limit.
    pub(super) compared_rows: usize,
}

impl StageOutput {
    /// `builds_hash_set` hashes the rows for IN.
    #[must_use]
    pub fn new(rows: Vec<Row>, builds_hash_set: bool) -> Self {
        let hash_set = builds_hash_set.then(|| RowSet::new(&rows));
        Self { rows, partial_aggregate_blocks: Vec::new(), hash_set, error: None }
    }

    #[must_use]
    pub fn failed(error: SqlError) -> Self {
        Self { error: Some(error), ..Self::new(Vec::new(), /* builds_hash_set */ false) }
    }

    /// The output, unless its stage has failed.
    pub fn checked(&self) -> SqlResult<&Self> {
        self.error.clone().map_or(Ok(self), Err)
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

    /// Whether the rows are hashed, and are one or more single values without a NULL. IN is then
    /// false for every other value but NULL, and never compares rows one by one.
    pub(super) fn has_indexable_set(&self) -> bool {
        self.hash_set.as_ref().is_some_and(|set| set.with_nulls.is_empty())
            && self.rows.first().is_some_and(|row| row.len() == 1)
    }

    /// Whether `set_index` has built its index yet.
    pub(super) fn has_set_index(&self) -> bool {
        self.hash_set.as_ref().is_some_and(|set| set.index.borrow().is_some())
    }

    /// An index of the values of an indexable set, with which a whole batch can be tested.
    pub(super) fn set_index(&self) -> Option<RefMut<'_, JoinIndex>> {
        let RowSet { without_nulls, index, .. } = self.hash_set.as_ref()?;
        let build = || {
            let keys = ColumnVector::from_values(without_nulls.clone().into_values());
            JoinIndex::new(vec![keys], without_nulls.len())
        };
        Some(RefMut::map(index.borrow_mut(), |index| index.get_or_insert_with(build)))
    }

    /// Evaluates `value IN (these rows)`.
    pub(super) fn contains(&self, value: &Value) -> Membership {
        let without_comparing = |truth| Membership { truth: Some(truth), compared_rows: 0 };
        let Some(first) = self.rows.first() else { return without_comparing(false) };
        let operands = in_operands(value, first.len());
        let has_null = operands.iter().any(Value::is_null);
        // A comparison that involves a NULL is false or UNKNOWN, but never true. If the value has a
        // NULL, or if only the rows with NULLs are left to compare, no candidate can therefore be
        // equal to it, and the first UNKNOWN settles the result.
        let (candidates, may_be_equal) = match &self.hash_set {
            Some(set) if !has_null => {
                if set.without_nulls.find(operands).is_some() {
                    return without_comparing(true);
                }
                (&set.with_nulls, false)
            }
            _ => (&self.rows, !has_null),
        };
        let mut truth = Some(false);
        for (compared_rows, row) in candidates.iter().enumerate() {
            match matches_in_row(value, row) {
                Some(false) => {}
                None if may_be_equal => truth = None,
                truth => return Membership { truth, compared_rows },
            }
        }
        Membership { truth, compared_rows: candidates.len() }
    }
}

/// The values on the left side of IN. If the subquery has several columns, they come as a record.
fn in_operands(value: &Value, width: usize) -> &[Value] {
    match value {
        Value::Record(record) if width > 1 => &record.fields,
        _ => core::slice::from_ref(value),
    }
}

/// Compares the left side of IN with one row of the subquery; `None` is UNKNOWN.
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
