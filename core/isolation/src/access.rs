//! What transactions saw and wrote, version by version, for somebody who judges them.

use super::{Filter, Key, TransactionId, Value};
use alloc::vec::Vec;

/// The number of a version, unique in a table. Of one key the later version has the higher number.
pub type VersionId = u64;

/// One thing that a transaction did with versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    /// Who.
    pub by: TransactionId,
    /// What.
    pub what: Touch,
}

/// What a transaction did with versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Touch {
    /// It looked for rows, and saw these versions, whether they fitted or not. Of keys that are not among them it saw
    /// that there is no row.
    Looked(Filter, Vec<(Key, VersionId)>),
    /// It wrote a version; a row that is deleted has no value.
    Wrote(Key, VersionId, Option<Value>),
    /// It took a version back, and goes on.
    TookBack(Key, VersionId),
}

/// A list of accesses, kept if somebody asked for it.
#[derive(Clone, Debug, Default)]
pub(super) struct Log(Option<Vec<Access>>);

impl Log {
    /// Keeps accesses from now on.
    pub(super) fn begin(&mut self) {
        self.0.get_or_insert_default();
    }

    /// True if accesses are kept.
    pub(super) fn is_kept(&self) -> bool {
        self.0.is_some()
    }

    pub(super) fn add(&mut self, by: TransactionId, what: Touch) {
        if let Some(log) = &mut self.0 {
            log.push(Access { by, what });
        }
    }

    /// What was kept since the last time.
    pub(super) fn take(&mut self) -> Vec<Access> {
        self.0.as_mut().map(core::mem::take).unwrap_or_default()
    }
}
