//! Checks Replica Consistency: replicas that have applied the same log index have the same state.
//!
//! Equal logs do not guarantee this, because the state machine or its snapshots may be faulty.
//! Replicas reach an index at different times, so their states cannot be compared directly.
//! Instead, each reports a *digest*, a hash of its state, after applying an entry. The first report
//! at an index is kept, and later ones must equal it.
//!
//! For example, n1 skips entry 9 as a duplicate command. If n2 has restored a snapshot that omits
//! the client sessions, it executes that entry again, and reports a different digest at index 9.
//!
//! Only the reports at the highest indexes, 8,192 at the most, are kept. They are stored in
//! copy-on-write pages, because checkpoints of the simulation clone the checker.

use super::{EventOrigin, RaftChecker, RaftInvariant};
use crate::Index;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};

/// A node's state after it has applied the entry at `index`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StateReport {
    pub(super) index: Index,
    pub(super) digest: u64,
    pub(super) node: NodeId,
    /// Sequence number of the trace event.
    pub(super) seq: u32,
}

/// The first report at each recent index.
#[derive(Clone, Debug, Default)]
pub(super) struct DigestHistory {
    /// Sorted by index, within and across pages.
    pages: VecDeque<Rc<Vec<StateReport>>>,
    /// The highest index of a report that has been dropped.
    forgotten_upto: Option<Index>,
}

/// Replicas more than `PAGE_SIZE * MAX_PAGES` reports behind are not compared.
const PAGE_SIZE: usize = 128;
const MAX_PAGES: usize = 64;

impl RaftChecker {
    /// Compares a replica's state digest with the first one reported at `index`.
    pub fn on_applied(&mut self, at: Time, seq: u32, node: NodeId, index: Index, digest: u64) {
        let first = self.compare_state(at, StateReport { index, digest, node, seq });
        self.coverage.state_comparisons += u64::from(first.is_some_and(|first| first != node));
    }

    /// Like `on_applied`, for a no-op or a membership change. A mismatch is a violation, but a
    /// match does not count as coverage, because the replicas may never have applied any command.
    pub fn on_applied_empty(
        &mut self,
        at: Time,
        seq: u32,
        node: NodeId,
        index: Index,
        digest: u64,
    ) {
        self.compare_state(at, StateReport { index, digest, node, seq });
    }

    /// Returns the node that first reported its state at the same index, if any has.
    fn compare_state(&mut self, at: Time, report: StateReport) -> Option<NodeId> {
        let StateReport { index, digest, node, seq } = report;
        self.skipped_checks += u64::from(Some(index) <= self.state_digests.forgotten_upto);
        let first = self.state_digests.lookup_or_record(report)?;
        if first.digest != digest {
            let message = format!(
                "after entry {}, the state of {node} differs from that of {}",
                index.0, first.node
            );
            let origin = EventOrigin { at, seq, node };
            self.report(RaftInvariant::ReplicaConsistency, origin, Some(first.seq), message);
        }
        Some(first.node)
    }
}

impl DigestHistory {
    /// Returns the earlier report at the same index. Otherwise records this one, unless its index
    /// lies before all that are retained.
    pub(super) fn lookup_or_record(&mut self, report: StateReport) -> Option<StateReport> {
        let newest = self.pages.back().and_then(|page| page.last());
        if newest.is_none_or(|newest| newest.index < report.index) {
            self.push(report);
            return None;
        }
        let earlier = self.find(report.index);
        // A node that applies several entries in one step may report the last of them first.
        if earlier.is_none()
            && let Some(position) = self.pages.iter().rposition(|page| page[0].index < report.index)
        {
            let page = Rc::make_mut(&mut self.pages[position]);
            page.insert(page.partition_point(|other| other.index < report.index), report);
        }
        earlier
    }

    fn push(&mut self, report: StateReport) {
        if self.pages.back().is_none_or(|page| page.len() >= PAGE_SIZE) {
            self.pages.push_back(Rc::new(Vec::with_capacity(PAGE_SIZE)));
        }
        if self.pages.len() > MAX_PAGES {
            self.drop_oldest_page();
        }
        if let Some(page) = self.pages.back_mut() {
            Rc::make_mut(page).push(report);
        }
    }

    /// Drops the pages that end before `index`, except for the newest one.
    pub(super) fn discard_before(&mut self, index: Index) {
        while self.pages.get(1).is_some_and(|next| next[0].index <= index) {
            self.drop_oldest_page();
        }
    }

    fn drop_oldest_page(&mut self) {
        if let Some(page) = self.pages.pop_front() {
            self.forgotten_upto = page.last().map(|report| report.index);
        }
    }

    fn find(&self, index: Index) -> Option<StateReport> {
        let earlier_pages =
            self.pages.partition_point(|page| page.last().is_none_or(|last| last.index < index));
        let page = self.pages.get(earlier_pages)?;
        let position = page.binary_search_by_key(&index, |report| report.index).ok()?;
        Some(page[position])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_first_report_until_evicted() {
        let mut states = DigestHistory::default();
        let report = |index: u64, node: u32| StateReport {
            index: Index(index),
            digest: index * 7,
            node: NodeId(node),
            seq: index as u32,
        };
        let capacity = (PAGE_SIZE * MAX_PAGES) as u64;
        // Node 0 reports odd indexes only: twice the capacity, so the older half is evicted.
        for index in (1..=4 * capacity).step_by(2) {
            assert_eq!(states.lookup_or_record(report(index, 0)), None);
        }
        assert_eq!(
            states.lookup_or_record(report(4 * capacity - 1, 1)),
            Some(report(4 * capacity - 1, 0))
        );
        assert_eq!(
            states.lookup_or_record(report(4 * capacity - 2, 1)),
            None,
            "no report was recorded at this index"
        );
        assert_eq!(
            states.lookup_or_record(report(2 * capacity + 1, 1)),
            Some(report(2 * capacity + 1, 0))
        );
        assert_eq!(states.lookup_or_record(report(1, 1)), None, "the report should be evicted");
    }
}
