//! Explains a violation: bisects for the first non-linearizable return, linearizes the prefix
//! before it, then shrinks the history to a minimal counterexample.
//!
//! Each step runs a *probe*: a linearizability search of a prefix or subset of the history. Work is
//! counted in operation visits. An *open* operation is one that has not returned.

use super::PartitionSearch;
use super::search::SearchOutcome;
use super::shrink::Shrinker;
use crate::history::{History, OPEN, Output};
use crate::symbol::Symbol;
use alloc::vec::Vec;

/// A linearizability violation. Operations are indexes into the history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The keys involved: a single key if that suffices, otherwise all keys that multi-key
    /// operations connect.
    pub keys: Vec<Symbol>,
    /// The operation whose return first makes the history non-linearizable.
    pub culprit: u32,
    /// A linearization of everything that returned before the culprit, with open operations where
    /// needed.
    pub prefix_linearization: Vec<u32>,
    /// A small non-linearizable subset that includes the culprit, in call order.
    pub counterexample: Vec<u32>,
    /// Whether removing any further operation would make the counterexample linearizable. Writes
    /// that a remaining operation observes are never candidates for removal.
    pub is_minimal: bool,
}

/// Builds a `Violation` incrementally.
#[derive(Clone, Debug)]
pub(super) struct Explainer {
    violation: Violation,
    operations: Vec<u32>,
    /// Sorted (return time, operation). Invariant: the history is linearizable if cut off after its
    /// first `low` returns, but not after its first `high`.
    returns: Vec<(u32, u32)>,
    low: usize,
    high: usize,
    phase: Phase,
    /// The probe in progress. A "partition" is a set of keys that is checked independently.
    search: Option<PartitionSearch>,
    /// Memory limit of each probe.
    max_memory_words: usize,
    work: u64,
    /// A shrink probe exceeded its budget, so the result may not be minimal.
    inconclusive: bool,
}

#[derive(Clone, Debug)]
enum Phase {
    /// Looks for the culprit between `low` and `high`.
    Bisect,
    /// Linearizes the history up to the culprit.
    FindPrefix,
    Shrink(Shrinker),
    Done,
}

/// A probe that exceeds this limit is treated as linearizable. That is safe, because the violation
/// is narrowed only by probes that prove it; the result may merely be larger than necessary.
const MAX_PROBE_WORK: u64 = 20_000_000;
/// Limit for all probes together.
const MAX_WORK: u64 = 400_000_000;

impl Explainer {
    /// `operations` must be non-linearizable on `keys`.
    pub(super) fn new(
        history: &History,
        keys: &[Symbol],
        operations: &[u32],
        max_memory_words: usize,
    ) -> Self {
        let operation = |op_index: u32| &history.operations[op_index as usize];
        // A failed operation had no effect, so it cannot be the culprit.
        let returned = operations.iter().filter(|op_index| {
            operation(**op_index).return_time != OPEN
                && operation(**op_index).output != Output::Failed
        });
        let mut returns: Vec<(u32, u32)> =
            returned.map(|op_index| (operation(*op_index).return_time, *op_index)).collect();
        returns.sort();
        let violation = Violation {
            keys: keys.to_vec(),
            culprit: returns.last().map_or(0, |(_, op_index)| *op_index),
            prefix_linearization: Vec::new(),
            counterexample: operations.to_vec(),
            is_minimal: false,
        };
        let high = returns.len();
        Self {
            violation,
            operations: operations.to_vec(),
            returns,
            low: 0,
            high,
            phase: Phase::Bisect,
            search: None,
            max_memory_words,
            work: 0,
            inconclusive: false,
        }
    }

    pub(super) fn violation(&self) -> &Violation {
        &self.violation
    }

    pub(super) fn is_done(&self) -> bool {
        matches!(self.phase, Phase::Done)
    }

    pub(super) fn work(&self) -> u64 {
        self.work
    }

    pub(super) fn advance(&mut self, history: &History, work_budget: u64) {
        let work_limit = self.work.saturating_add(work_budget);
        while self.work < work_limit && !self.is_done() {
            if self.search.is_none() && !self.start_probe(history) {
                continue;
            }
            let Some(search) = self.search.as_mut() else { continue };
            let work_before = search.work();
            let outcome = search
                .advance(history, work_limit.saturating_sub(self.work).clamp(1, MAX_PROBE_WORK));
            // The extra unit ensures that this loop ends even if the search reports no work.
            self.work += search.work() - work_before + 1;
            if outcome.is_none() && search.work() < MAX_PROBE_WORK && self.work < MAX_WORK {
                continue;
            }
            let linearization =
                (outcome == Some(SearchOutcome::Linearizable)).then(|| search.linearization());
            self.search = None;
            self.inconclusive |= !matches!(
                outcome,
                Some(SearchOutcome::Linearizable | SearchOutcome::NotLinearizable)
            ) && matches!(self.phase, Phase::Shrink(_));
            self.finish_probe(
                history,
                outcome == Some(SearchOutcome::NotLinearizable),
                linearization,
            );
        }
    }

    /// Returns false if it advanced the phase instead of starting a search.
    fn start_probe(&mut self, history: &History) -> bool {
        let exhausted = self.work >= MAX_WORK;
        // A probe is a set of operations and the time at which their history is cut off.
        let probe = match &mut self.phase {
            Phase::Bisect if self.high - self.low > 1 && !exhausted => {
                let (cutoff_time, _) = self.returns[(self.low + self.high) / 2 - 1];
                Some((self.operations.clone(), cutoff_time))
            }
            Phase::Bisect => {
                (_, self.violation.culprit) = self.returns[self.high - 1];
                self.phase = Phase::FindPrefix;
                None
            }
            Phase::FindPrefix => {
                // The culprit is at index `high - 1`; cut off at the return before it.
                let cutoff_time =
                    self.high.checked_sub(2).map_or(0, |previous| self.returns[previous].0);
                Some((self.operations.clone(), cutoff_time))
            }
            Phase::Shrink(shrinker) => {
                let (cutoff_time, _) = self.returns[self.high - 1];
                match shrinker.next_candidate(history).filter(|_| !exhausted) {
                    Some(candidate) => Some((candidate, cutoff_time)),
                    None => {
                        self.violation.is_minimal = !exhausted && !self.inconclusive;
                        self.phase = Phase::Done;
                        None
                    }
                }
            }
            Phase::Done => None,
        };
        let Some((operations, cutoff_time)) = probe else { return false };
        self.work += operations.len() as u64;
        let keys = &self.violation.keys;
        self.search = Some(PartitionSearch::new(
            history,
            keys,
            &operations,
            cutoff_time,
            self.max_memory_words,
        ));
        true
    }

    fn finish_probe(&mut self, history: &History, violated: bool, linearization: Option<Vec<u32>>) {
        match &mut self.phase {
            Phase::Bisect => {
                let middle = (self.low + self.high) / 2;
                if violated {
                    self.high = middle;
                } else {
                    self.low = middle;
                }
            }
            Phase::FindPrefix => {
                self.violation.prefix_linearization = linearization.unwrap_or_default();
                let (cutoff_time, _) = self.returns[self.high - 1];
                let Violation { keys, culprit, .. } = &self.violation;
                let shrinker =
                    Shrinker::new(history, keys, &self.operations, cutoff_time, *culprit);
                self.violation.counterexample = shrinker.remaining().to_vec();
                self.phase = Phase::Shrink(shrinker);
            }
            Phase::Shrink(shrinker) => {
                shrinker.record_result(violated);
                self.violation.counterexample = shrinker.remaining().to_vec();
            }
            Phase::Done => {}
        }
    }
}
