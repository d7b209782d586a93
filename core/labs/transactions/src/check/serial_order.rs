//! Proves most workload transactions serializable without a search for cycles.
//!
//! A history is serializable if its committed transactions have an order that all dependencies
//! follow. This module builds such an order as they commit, by giving each a *position*. A
//! transaction that used only the newest versions goes to the end. One that read a version which
//! has since been replaced must go before the replacing transaction, but after the writers of all
//! that it read and after the earlier users of all that it wrote. If there is room, no cycle
//! exists.
//!
//! For example, a reader of an old snapshot fits between the last commit that it saw and the first
//! that it missed. A lost update does not fit, since it must both precede and follow the other
//! writer. A transaction that does not fit is *suspect*, and `online_checker` examines it exactly.
//!
//! A suspect goes to the end nonetheless, so one of its dependencies points backward. The positions
//! that this dependency spans form a *disordered range*, in which the order proves nothing. A later
//! transaction that must go before the end of such a range may close a cycle although it seems to
//! fit, so that transaction is suspect too.

use super::row_catalog::{BEFORE_INSERT, VersionKey, delete_versions_before};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::{Bound, RangeInclusive};
use shardlab_isolation::{Key, VersionId, VersionRef};
use shardlab_storage::{CowTree, OrderedStore};

/// The distance between the positions of consecutive transactions that go to the end. It leaves
/// room for others to be placed between them.
const SPACING: u64 = 1 << 16;

/// Why a transaction is suspect, from the mildest reason to the gravest. A graver reason can
/// violate weaker isolation levels too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Suspicion {
    /// The transaction read a version that had been replaced by the time it committed.
    StaleRead,
    /// The transaction read an uncommitted version, or another transaction read one of its versions
    /// while that was uncommitted.
    DirtyRead,
    /// The transaction wrote a version that is older than a committed one.
    OlderWrite,
}

/// A transaction that may have completed an anomaly.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Suspect {
    pub(crate) suspicion: Suspicion,
    /// The number of the earliest transaction that the suspect must directly precede.
    pub(crate) earliest_successor: u64,
    /// No cycle through the suspect contains a transaction with a lower number than this.
    pub(crate) earliest_in_cycle: u64,
}

/// A committed transaction's place in the order.
#[derive(Clone, Copy, Debug, Default)]
struct Placed {
    /// Transactions are numbered from 1 as they finish. Zero stands for the initial rows.
    number: u64,
    position: u64,
}

/// The limits within which a transaction must be placed.
struct Constraints {
    /// The highest position that the transaction must follow.
    last_predecessor: u64,
    /// The committed transactions that it must precede.
    successors: Vec<Placed>,
    /// The gravest reason for which it has successors. Meaningless if it has none.
    suspicion: Suspicion,
}

/// A serial order of the committed transactions, reduced to what is needed to place the next one.
#[derive(Clone, Debug, Default)]
pub(crate) struct SerialOrder {
    /// The writer of each committed version.
    writers: CowTree<VersionKey, Placed>,
    /// The oldest remaining version of each row that has been pruned.
    oldest_retained: BTreeMap<Key, VersionId>,
    /// For each row, the highest position of a transaction that read or wrote it.
    last_use: BTreeMap<Key, u64>,
    /// The ranges of positions that a backward dependency spans. They are disjoint and ascending.
    disordered: Vec<RangeInclusive<u64>>,
    /// Whether some transaction has read or overwritten the write of another.
    pub(crate) has_dependency: bool,
}

impl SerialOrder {
    pub(crate) fn new(initial_versions: impl Iterator<Item = VersionRef>) -> Self {
        let mut order = Self::default();
        for VersionRef { key, version } in initial_versions {
            order.writers.put((VersionKey { key, version }, Placed::default()));
        }
        order
    }

    pub(crate) fn is_committed(&self, key: Key, version: VersionId) -> bool {
        self.writers.get(&VersionKey { key, version }).is_some()
    }

    /// Whether the version is too old for its place in the order to be known.
    pub(crate) fn is_pruned(&self, key: Key, version: VersionId) -> bool {
        self.oldest_retained.get(&key).is_some_and(|oldest| version < *oldest)
    }

    /// Each row's newest version that the transactions up to `number` have committed.
    pub(crate) fn versions_as_of(&self, number: u64) -> BTreeMap<Key, VersionId> {
        let mut versions = BTreeMap::new();
        for (VersionKey { key, version }, writer) in self.writers.scan(..) {
            if writer.number <= number {
                versions.insert(*key, *version);
            }
        }
        versions
    }

    /// Forgets the row's versions before `oldest_needed`.
    pub(crate) fn prune(&mut self, key: Key, oldest_needed: VersionId) {
        if delete_versions_before(&mut self.writers, key, oldest_needed) {
            self.oldest_retained.insert(key, oldest_needed);
        }
    }

    /// Merges the disordered ranges that end before the transaction `number`. A wider range can
    /// only make the search for a cycle reach further back.
    pub(crate) fn merge_ranges_before(&mut self, number: u64) {
        let count = self.disordered.partition_point(|range| *range.end() < number * SPACING);
        if count > 1 {
            self.disordered[0] = *self.disordered[0].start()..=*self.disordered[count - 1].end();
            self.disordered.drain(1..count);
        }
    }

    /// The writer of the row's first committed version after `version`.
    fn next_writer(&self, key: Key, version: VersionId) -> Option<Placed> {
        let later = (
            Bound::Excluded(VersionKey { key, version }),
            Bound::Included(VersionKey { key, version: VersionId::MAX }),
        );
        self.writers.scan(later).next().map(|(_, writer)| *writer)
    }

    /// Adds the transaction `number`, which has just committed. `dirty_reader` is the number of the
    /// earliest transaction that read one of its writes and committed before it.
    pub(crate) fn place(
        &mut self,
        number: u64,
        reads: &[VersionRef],
        writes: &BTreeMap<Key, VersionId>,
        dirty_reader: Option<u64>,
    ) -> Option<Suspect> {
        let Constraints { last_predecessor, successors, suspicion } =
            self.collect_constraints(number, reads, writes, dirty_reader);

        // Choose the position: the end, or just before the first successor if there is room.
        let end = number * SPACING;
        let last_disordered = self.disordered.last().map_or(0, |range| *range.end());
        let first_successor = successors.iter().map(|successor| successor.position).min();
        let mut position = end;
        let mut suspect = None;
        match first_successor {
            None => {}
            Some(first) if first > last_predecessor.max(last_disordered) + 1 => {
                position = first - 1;
            }
            Some(first) => {
                let numbers = successors.iter().map(|successor| successor.number);
                let earliest_successor = numbers.min().unwrap_or(number);
                // A transaction's position never exceeds its number times `SPACING`.
                let earliest_in_cycle = self.mark_disordered(first, end) / SPACING;
                suspect = Some(Suspect { suspicion, earliest_successor, earliest_in_cycle });
            }
        }

        // Record the transaction's accesses, which constrain later transactions.
        for key in reads.iter().map(|read| &read.key).chain(writes.keys()) {
            let last_use = self.last_use.entry(*key).or_default();
            *last_use = position.max(*last_use);
        }
        for (&key, &version) in writes {
            self.writers.put((VersionKey { key, version }, Placed { number, position }));
        }
        suspect
    }

    /// Finds the dependencies between the transaction `number` and the committed ones. The
    /// arguments are those of `place`.
    fn collect_constraints(
        &mut self,
        number: u64,
        reads: &[VersionRef],
        writes: &BTreeMap<Key, VersionId>,
        dirty_reader: Option<u64>,
    ) -> Constraints {
        let mut last_predecessor = 0;
        let mut successors = Vec::new();
        let mut suspicion = Suspicion::StaleRead;
        for &VersionRef { key, version } in reads {
            let writer = self
                .writers
                .get(&VersionKey { key, version })
                .map_or_default(|(_, writer)| *writer);
            self.has_dependency |= writer.number > 0;
            last_predecessor = last_predecessor.max(writer.position);
            successors.extend(self.next_writer(key, version));
        }
        if let Some(reader) = dirty_reader {
            // The reader's position is not kept, so assume the earliest possible one.
            successors.push(Placed { number: reader, position: 0 });
            suspicion = Suspicion::DirtyRead;
        }
        for (&key, &version) in writes {
            let last_use = self.last_use.get(&key).copied();
            self.has_dependency |= last_use.is_some();
            last_predecessor = last_predecessor.max(last_use.unwrap_or(0));
            if self.next_writer(key, BEFORE_INSERT).is_none() {
                // The row is new, so any earlier transaction may have found it absent.
                last_predecessor = number * SPACING;
            }
            if let Some(newer) = self.next_writer(key, version) {
                successors.push(newer);
                suspicion = Suspicion::OlderWrite;
            }
        }
        self.has_dependency |= !successors.is_empty();
        Constraints { last_predecessor, successors, suspicion }
    }

    /// Merges the range with those that it overlaps, and returns the start of the result.
    fn mark_disordered(&mut self, mut start: u64, end: u64) -> u64 {
        while let Some(overlapped) = self.disordered.pop_if(|range| *range.end() >= start) {
            start = start.min(*overlapped.start());
        }
        self.disordered.push(start..=end);
        start
    }
}
