//! Bounded history of state digests by applied index.
//!
//! Replicas that have applied the same log index must report the same state machine digest.

use crate::Index;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// State digest, reporting node and sequence number of the trace event.
type StateReport = (u64, NodeId, u32);

#[derive(Clone, Debug, Default)]
pub(super) struct DigestHistory {
    /// Copy-on-write pages, sorted by index.
    pages: VecDeque<Rc<Vec<(Index, StateReport)>>>,
}

/// Replicas more than `PAGE_SIZE * MAX_PAGES` reports behind are not compared.
const PAGE_SIZE: usize = 128;
const MAX_PAGES: usize = 64;

impl DigestHistory {
    /// Returns the earlier report at `index`, or records this one if `index` is the highest so far.
    pub(super) fn lookup_or_record(
        &mut self,
        index: Index,
        report: StateReport,
    ) -> Option<StateReport> {
        let last = self.pages.back().and_then(|page| page.last()).map(|(last, _)| *last);
        if last.is_none_or(|last| last < index) {
            if self.pages.back().is_none_or(|page| page.len() >= PAGE_SIZE) {
                self.pages.push_back(Rc::new(Vec::with_capacity(PAGE_SIZE)));
            }
            if self.pages.len() > MAX_PAGES {
                self.pages.pop_front();
            }
            if let Some(page) = self.pages.back_mut() {
                Rc::make_mut(page).push((index, report));
            }
            return None;
        }
        let page =
            self.pages.partition_point(|page| page.last().is_none_or(|(end, _)| *end < index));
        let page = self.pages.get(page)?;
        page.binary_search_by_key(&index, |(key, _)| *key).ok().map(|position| page[position].1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_first_report_until_evicted() {
        let mut states = DigestHistory::default();
        let report = |index: u64, node: u32| (index * 7, NodeId(node), index as u32);
        let capacity = (PAGE_SIZE * MAX_PAGES) as u64;
        // Node 0 reports odd indexes only: twice the capacity, so the older half is evicted.
        for index in (1..=4 * capacity).step_by(2) {
            assert_eq!(states.lookup_or_record(Index(index), report(index, 0)), None);
        }
        assert_eq!(
            states.lookup_or_record(Index(4 * capacity - 1), report(1, 1)),
            Some(report(4 * capacity - 1, 0))
        );
        assert_eq!(
            states.lookup_or_record(Index(4 * capacity - 2), report(1, 1)),
            None,
            "no report was recorded at this index"
        );
        assert_eq!(
            states.lookup_or_record(Index(2 * capacity + 1), report(1, 1)),
            Some(report(2 * capacity + 1, 0))
        );
        assert_eq!(
            states.lookup_or_record(Index(1), report(1, 1)),
            None,
            "the report should be evicted"
        );
    }
}
