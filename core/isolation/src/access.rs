//! The log of the versions that transactions read and wrote, which the isolation checker examines.
//!
//! Not finding a row is an observation too, and it matters why the row was absent. A read that
//! comes before the insert must precede the inserter, whereas a read that comes after a deletion
//! must follow the deleter. The log therefore lists the tombstone of a deleted row even after
//! garbage collection has removed it from the table.

use super::row::SeenVersion;
use super::{Filter, Key, KeyBounds, Statement, TransactionId, Value};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// Unique within an engine. Later versions of a key have higher IDs.
pub type VersionId = u64;

/// Stands for the version of a row that `SKIP LOCKED` passed over. The reader learned nothing about
/// that row, not even whether it exists.
pub const SKIPPED_VERSION: VersionId = VersionId::MAX;

/// Identifies one version of one row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionRef {
    pub key: Key,
    pub version: VersionId,
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    pub txn: TransactionId,
    pub kind: AccessKind,
}

/// What a transaction did to the versions of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessKind {
    /// The versions visible to a statement, whether or not they matched its filter. Unlisted keys
    /// were seen as absent. An update or delete logs this after its writes.
    Read(Statement, Vec<VersionRef>),
    /// A new version; `None` is a tombstone.
    Write(Key, VersionId, Option<Value>),
    /// A version discarded by a rollback to a savepoint.
    Undo(Key, VersionId),
}

/// The accesses that have not been taken yet. The log records nothing until it is enabled.
#[derive(Clone, Debug, Default)]
pub(super) struct AccessLog {
    accesses: Option<Vec<Access>>,
    /// Each key's latest tombstone that garbage collection may have removed.
    collected_tombstones: BTreeMap<Key, VersionId>,
}

impl AccessLog {
    pub(super) fn enable(&mut self) {
        self.accesses.get_or_insert_default();
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.accesses.is_some()
    }

    pub(super) fn record(&mut self, txn: TransactionId, kind: AccessKind) {
        if let Some(log) = &mut self.accesses {
            log.push(Access { txn, kind });
        }
    }

    /// Records a read of the keys that `filter` covers: their versions in `seen` or, for a key that
    /// has none there, its collected tombstone.
    pub(super) fn record_read(
        &mut self,
        txn: TransactionId,
        statement: Statement,
        filter: Filter,
        seen: &[SeenVersion],
    ) {
        let covered = seen.iter().filter(|seen| filter.covers_key(seen.row_id.key));
        let mut visible: Vec<_> = covered
            .map(|seen| VersionRef { key: seen.row_id.key, version: seen.version_id })
            .collect();
        let KeyBounds { first, last } = filter.bounds();
        let tombstones = self.collected_tombstones.range(first..);
        for (&key, &tombstone) in tombstones.take_while(|(key, _)| **key <= last) {
            if filter.covers_key(key) && visible.iter().all(|found| found.key != key) {
                visible.push(VersionRef { key, version: tombstone });
            }
        }
        self.record(txn, AccessKind::Read(statement, visible));
    }

    /// Notes that garbage collection has left nothing of a row before this tombstone.
    pub(super) fn record_collected_tombstone(&mut self, key: Key, tombstone: VersionId) {
        if self.is_enabled() {
            let latest = self.collected_tombstones.entry(key).or_default();
            *latest = tombstone.max(*latest);
        }
    }

    pub(super) fn take(&mut self) -> Vec<Access> {
        self.accesses.as_mut().map_or_default(core::mem::take)
    }
}
