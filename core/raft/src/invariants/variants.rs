//! Tells apart entries that share an index and a term.
//!
//! Raft identifies an entry by its index and term, and so does the rest of the checker. That breaks
//! down once a term is used twice. For example, if all disks forget term 1, a new leader can commit
//! another command as entry 2@1. The checker therefore notes, for each log, the *variants*: entries
//! whose payload differs from the first one seen under their ID. A correct run has none.

use crate::Index;
use alloc::collections::BTreeMap;

/// The payload digests of one log's variants, by index.
#[derive(Clone, Debug, Default)]
pub(super) struct Variants(BTreeMap<Index, u64>);

impl Variants {
    pub(super) fn insert(&mut self, index: Index, digest: u64) {
        self.0.insert(index, digest);
    }

    pub(super) fn truncate(&mut self, after: Index) {
        self.0.retain(|index, _| *index <= after);
    }

    /// Adopts the variants of `other` above `after` and up to `upto`.
    pub(super) fn extend_from(&mut self, other: &Self, after: Index, upto: Index) {
        self.0.extend(other.0.iter().filter(|(index, _)| after < **index && **index <= upto));
    }

    /// The first index above `after` and up to `upto` at which the payloads differ.
    pub(super) fn first_conflict(&self, other: &Self, after: Index, upto: Index) -> Option<Index> {
        let indexes = self.0.keys().chain(other.0.keys()).copied();
        let in_range = indexes.filter(|index| after < *index && *index <= upto);
        in_range.filter(|index| self.0.get(index) != other.0.get(index)).min()
    }
}
