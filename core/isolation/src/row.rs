//! A row with its versions and its implicit lock, and the small types that refer to them.
//!
//! The crate's documentation defines the terms.

use super::access::VersionId;
use super::{Key, TransactionId, Value};
use smallvec::SmallVec;

/// The number of versions that a row stores without a heap allocation.
pub(super) const INLINE_VERSIONS: usize = 2;

/// A row version; a `None` value is a tombstone.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub(super) value: Option<Value>,
    pub(super) writer: TransactionId,
    /// Also determines scan order, like a tuple's position in a heap.
    pub(super) id: VersionId,
}

/// Identifies a row. Inserting a deleted key again creates a new row, so a transaction with an old
/// snapshot may see two rows with the same key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowId {
    pub(super) key: Key,
    /// Numbers the rows of one key in the order of their creation.
    pub(super) incarnation: u32,
}

impl RowId {
    /// The key's first incarnation, which sorts before its others. Levels that reuse a deleted row
    /// have no others.
    pub(super) fn first(key: Key) -> Self {
        Self { key, incarnation: 0 }
    }
}

/// A row and the version of it that a statement saw.
#[derive(Clone, Copy, Debug)]
pub(super) struct SeenVersion {
    pub(super) row_id: RowId,
    pub(super) version_id: VersionId,
}

/// A row's value before and after a write. `None` means that the row does not exist.
#[derive(Clone, Copy, Debug)]
pub(super) struct ValueChange {
    pub(super) old: Option<Value>,
    pub(super) new: Option<Value>,
}

impl ValueChange {
    /// The old and the new value, as far as they exist. A write affects a read that matches either.
    pub(super) fn values(self) -> impl Iterator<Item = Value> {
        self.old.into_iter().chain(self.new)
    }
}

/// An implicit lock on a row.
#[derive(Clone, Copy, Debug)]
pub(super) struct RowLock {
    pub(super) holder: TransactionId,
    /// The engine's latest version ID when the lock was taken. IDs only grow, so this tells whether
    /// the lock came after a savepoint, in which case a rollback to that savepoint releases it.
    pub(super) since: VersionId,
}

impl Version {
    /// The lock that this version holds on its row while it is uncommitted.
    pub(super) fn lock(self) -> RowLock {
        RowLock { holder: self.writer, since: self.id }
    }
}

/// A version chain.
#[derive(Clone, Debug, Default)]
pub(super) struct Row {
    /// Oldest first. Most rows have at most two, stored inline.
    pub(super) versions: SmallVec<Version, INLINE_VERSIONS>,
    /// A lock that was taken without a write.
    pub(super) locked_by: Option<RowLock>,
}
