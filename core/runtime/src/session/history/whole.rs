//! Checks the whole history of a short run after its end, in steps that fit into a frame.
//!
//! The search for a linearization can take half a second, which would freeze the page. The check is
//! therefore a state machine, which the caller advances by a limited amount of work at a time. A
//! long run is instead checked while it goes on (see `window`).

use super::monitor::{ClusterHistory, HistoryMonitor};
use super::record::Tally;
use super::search::{SETUP_COST_PER_RECORD, Search, SearchBuilder};
use super::{CheckedHistory, Finding, view_model};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_check::{Budget, MissingEvidence, Operation};

/// Checker budget per history, small enough that a user of the page can wait for the verdict.
const BUDGET: Budget = Budget { work: 60_000_000, max_memory_words: 16 << 20 };

/// The progress on one cluster.
#[derive(Clone, Debug, Default)]
enum Phase {
    /// The cluster's operations have yet to be gathered.
    #[default]
    Collect,
    /// Their keys and values are being replaced by numbers, which are faster to compare.
    Intern(Box<SearchBuilder>),
    /// The checker is looking for a linearization.
    Search(Box<Search>),
}

/// Checks the clusters of a finished run one after another.
#[derive(Clone, Debug, Default)]
pub(in crate::session) struct HistoryChecker {
    checked: Vec<CheckedHistory>,
    phase: Phase,
    /// The totals of the current cluster.
    tally: Tally,
}

impl HistoryChecker {
    /// Spends about `work` units. Returns the results once every history is checked.
    pub(in crate::session) fn advance(
        &mut self,
        monitor: &HistoryMonitor,
        mut work: u64,
    ) -> Option<Vec<CheckedHistory>> {
        while let Some(history) = monitor.clusters.get(self.checked.len()) {
            if work == 0 {
                return None;
            }
            work = work.saturating_sub(self.step(history, monitor.has_scans, work));
        }
        Some(core::mem::take(&mut self.checked))
    }

    /// Spends about `work` units on the current phase, or fewer if it ends. Returns their number.
    fn step(&mut self, history: &ClusterHistory, has_scans: bool, work: u64) -> u64 {
        match core::mem::take(&mut self.phase) {
            Phase::Collect => {
                let records = history.all_records(&mut self.tally);
                self.phase = Phase::Intern(Box::new(SearchBuilder::new(records)));
            }
            Phase::Intern(mut builder) => {
                let count = usize::try_from(work / SETUP_COST_PER_RECORD).unwrap_or(usize::MAX);
                if !builder.advance(count.max(1)) {
                    self.phase = Phase::Intern(builder);
                    return work;
                }
                self.phase = Phase::Search(Box::new(builder.finish(BUDGET)));
            }
            Phase::Search(mut search) => {
                let work_before = search.work();
                let is_done = search.checker.advance(work);
                let spent = search.work() - work_before;
                if is_done {
                    self.finish_cluster(*search, history, has_scans);
                } else {
                    self.phase = Phase::Search(search);
                }
                return spent;
            }
        }
        self.tally.operations * SETUP_COST_PER_RECORD
    }

    fn finish_cluster(&mut self, mut search: Search, history: &ClusterHistory, has_scans: bool) {
        search.violation = search.checker.violation().cloned();
        let may_omit_reads = has_scans || history.historical_reads > 0;
        let finding = match view_model::is_linearizable(search.checker.verdict()) {
            Some(true) => {
                MissingEvidence::in_simulated(search.history(), may_omit_reads, is_initial_write)
                    .map_or(Finding::Linearizable, Finding::Untested)
            }
            Some(false) => Finding::Violated,
            None => Finding::BudgetExhausted,
        };
        self.checked.push(CheckedHistory {
            cluster: history.cluster,
            search: Rc::new(search),
            finding,
            tally: core::mem::take(&mut self.tally),
            coverage: None,
            has_scans,
            historical_reads: history.historical_reads,
        });
    }
}

/// Only the synthetic write of a key's initial value is called and returns in one event.
fn is_initial_write(operation: &Operation) -> bool {
    operation.call_ref == operation.return_ref && !operation.is_open()
}
