//! A row with its versions.

use super::access::VersionId;
use super::{Key, TransactionId, Value};
use smallvec::SmallVec;

/// A row version; a `None` value is a tombstone.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub(super) value: Option<Value>,
    pub(super) writer: TransactionId,
    /// Also determines scan order, like a tuple's position in a heap.
    pub(super) id: VersionId,
}

/// Key and incarnation. Re-inserting a deleted key creates a new row, so a transaction with an old
/// snapshot may see two rows with the same key.
pub(super) type RowId = (Key, u32);

#[derive(Clone, Debug, Default)]
pub(super) struct Row {
    /// Oldest first. Most rows have at most two, stored inline.
    pub(super) versions: SmallVec<[Version; 2]>,
    /// Holder of a lock taken without a write, and the latest version ID at that time, which tells
    /// a savepoint rollback whether to release the lock.
    pub(super) locked_by: Option<(TransactionId, VersionId)>,
}
