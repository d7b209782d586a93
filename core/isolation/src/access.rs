//! Log of the versions that transactions read and wrote; input to the isolation checker.

use super::{Filter, Key, TransactionId, Value};
use alloc::vec::Vec;

/// Unique within an engine. Later versions of a key have higher IDs.
pub type VersionId = u64;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    pub txn: TransactionId,
    pub kind: AccessKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessKind {
    /// The versions visible to a read, whether or not they matched the filter. Unlisted keys were
    /// seen as absent.
    Read(Filter, Vec<(Key, VersionId)>),
    /// A new version; `None` is a tombstone.
    Write(Key, VersionId, Option<Value>),
    /// A version discarded by a rollback to a savepoint.
    Undo(Key, VersionId),
}

/// Records nothing until enabled.
#[derive(Clone, Debug, Default)]
pub(super) struct AccessLog(Option<Vec<Access>>);

impl AccessLog {
    pub(super) fn enable(&mut self) {
        self.0.get_or_insert_default();
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    pub(super) fn record(&mut self, txn: TransactionId, kind: AccessKind) {
        if let Some(log) = &mut self.0 {
            log.push(Access { txn, kind });
        }
    }

    pub(super) fn take(&mut self) -> Vec<Access> {
        self.0.as_mut().map(core::mem::take).unwrap_or_default()
    }
}
