//! Terms, log indexes and entry ids, the coordinates by which nodes compare their logs.

use core::fmt;
use serde::{Deserialize, Serialize};

/// Election term; zero precedes the first election.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Term(pub u32);

/// One-based log index; zero precedes the first entry.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Index(pub u64);

impl Index {
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// Saturates at zero.
    #[must_use]
    pub fn prev(self) -> Self {
        Self(self.0.saturating_sub(1))
    }
}

/// Identifies a log entry. Only one leader writes in a term, so two logs with the same id hold the
/// same entry. It is displayed as `index@term`.
///
/// Ids are ordered by term and then by index, so the log with the greater last id is the more up to
/// date (paper §5.4.1).
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct EntryId {
    pub term: Term,
    pub index: Index,
}

impl EntryId {
    #[must_use]
    pub fn new(index: Index, term: Term) -> Self {
        Self { term, index }
    }
}

impl fmt::Display for EntryId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}@{}", self.index.0, self.term.0)
    }
}
