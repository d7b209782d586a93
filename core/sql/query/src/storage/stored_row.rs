//! The two forms in which a table holds a row, and the means to read only some of its columns.
//!
//! A *packed* row is encoded as a tuple (see `tuple`), which is several times smaller than its
//! values. That suits a database such as `shardlab sql`, whose tables hold the only copy of a row.
//!
//! In a simulation, however, the replicas of a shard, their logs and the checkers all live in one
//! process and point to the same values. A tuple for each replica would add to that memory instead
//! of saving any, so those tables keep a *shared* row, which is one more reference to the values.

use super::tuple::Tuple;
use crate::executor::RowRef;
use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_value::{Row, Value};

/// The form in which a table stores the rows that it is given.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RowStorage {
    /// Keeps a reference to the given values.
    #[default]
    Shared,
    /// Encodes each row as a tuple, if it can be.
    Packed,
}

/// A row as a table or a chunk holds it. Clones share the contents.
#[derive(Clone, Debug)]
pub enum StoredRow {
    Shared(Row),
    Packed(Tuple),
}

impl StoredRow {
    #[must_use]
    pub fn new(row: &Row, storage: RowStorage) -> Self {
        let tuple = match storage {
            RowStorage::Shared => None,
            RowStorage::Packed => Tuple::encode(row),
        };
        tuple.map_or_else(|| Self::Shared(Rc::clone(row)), Self::Packed)
    }

    /// The number of values, including the row ID.
    #[must_use]
    pub fn width(&self) -> usize {
        match self {
            Self::Shared(row) => row.len(),
            Self::Packed(tuple) => tuple.width(),
        }
    }

    /// The value at `position`, or NULL beyond the end of the row.
    #[must_use]
    #[inline]
    pub fn value(&self, position: usize) -> Value {
        match self {
            Self::Shared(row) => row.get(position).cloned().unwrap_or(Value::Null),
            Self::Packed(tuple) => tuple.value(position),
        }
    }

    /// The row ID, which is the last value of a table's row.
    #[must_use]
    #[inline]
    pub fn row_id(&self) -> i64 {
        let last = self.value(self.width().saturating_sub(1));
        if let Value::Integer(row_id) = last { row_id } else { 0 }
    }

    /// All values of the row.
    #[must_use]
    #[inline]
    pub fn unpack(&self) -> Cow<'_, Row> {
        match self {
            Self::Shared(row) => Cow::Borrowed(row),
            Self::Packed(tuple) => Cow::Owned(tuple.values().collect()),
        }
    }

    /// Borrows the values, or decodes them into `buffer`. The row keeps its width, but columns that
    /// are not `needed` may be NULL.
    #[inline]
    pub fn read<'r>(&'r self, needed: ColumnMask, buffer: &'r mut Vec<Value>) -> RowRef<'r> {
        match self {
            Self::Shared(row) => RowRef::shared(row),
            Self::Packed(tuple) => {
                tuple.decode_into(needed, buffer);
                RowRef::transient(buffer)
            }
        }
    }
}

/// The positions of the columns that a reader needs, as one bit for each. The last bit stands for
/// all further columns too, so the mask of a very wide row may contain more than was asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ColumnMask(u64);

impl ColumnMask {
    pub const NONE: Self = Self(0);
    pub const ALL: Self = Self(u64::MAX);

    fn bit(position: usize) -> u64 {
        1 << position.min(u64::BITS as usize - 1)
    }

    #[must_use]
    pub fn with(self, position: usize) -> Self {
        Self(self.0 | Self::bit(position))
    }

    #[must_use]
    pub fn contains(self, position: usize) -> bool {
        self.0 & Self::bit(position) != 0
    }

    /// Whether the mask contains a later column. It must not contain `position` itself, because the
    /// lower bits then add up to less than that column's bit, and one comparison decides.
    pub(super) fn contains_any_after(self, position: usize) -> bool {
        self.0 > Self::bit(position)
    }
}

impl FromIterator<usize> for ColumnMask {
    fn from_iter<I: IntoIterator<Item = usize>>(positions: I) -> Self {
        positions.into_iter().fold(Self::NONE, Self::with)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row has one of these in its table, and one in each index.
    #[test]
    fn a_stored_row_is_as_small_as_a_row() {
        assert_eq!(size_of::<StoredRow>(), size_of::<Row>());
    }
}
