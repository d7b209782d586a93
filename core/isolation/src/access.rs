//! Log of the versions that transactions read and wrote; input to the isolation checker.

use super::{Filter, Key, TransactionId, Value};
use alloc::vec::Vec;

/// Unique within an engine. Later versions of a key have higher IDs.
pub type VersionId = u64;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    pub by: TransactionId,
    pub what: Touch,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Touch {
    /// The versions visible to a read, whether or not they matched the filter. Unlisted keys were
    /// seen as absent.
    Looked(Filter, Vec<(Key, VersionId)>),
    /// A new version; `None` is a tombstone.
    Wrote(Key, VersionId, Option<Value>),
    /// A version discarded by a rollback to a savepoint.
    TookBack(Key, VersionId),
}

/// Records nothing until enabled.
#[derive(Clone, Debug, Default)]
pub(super) struct Log(Option<Vec<Access>>);

impl Log {
    pub(super) fn begin(&mut self) {
        self.0.get_or_insert_default();
    }

    pub(super) fn is_kept(&self) -> bool {
        self.0.is_some()
    }

    pub(super) fn add(&mut self, by: TransactionId, what: Touch) {
        if let Some(log) = &mut self.0 {
            log.push(Access { by, what });
        }
    }

    pub(super) fn take(&mut self) -> Vec<Access> {
        self.0.as_mut().map(core::mem::take).unwrap_or_default()
    }
}
