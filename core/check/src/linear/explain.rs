//! Explains why a history is not linearizable.
//!
//! A failed search shows only that no order of perhaps thousands of operations works. A person
//! needs to know which result was wrong and which few operations prove it. The explainer finds both
//! with *probes*, which are searches of parts of the history:
//!
//! 1. A history that is not linearizable stays so as more operations return. Bisecting over the
//!    returns therefore finds the first one that makes it so. That operation is the *culprit*.
//! 2. One probe linearizes the history up to the return before the culprit's.
//! 3. Further probes remove the operations that the violation does not need (see `shrink`).
//!
//! For example, a stale read in a long history is its culprit, and the counterexample consists of
//! that read, the write that it saw and the later write that it missed. The parent module defines
//! the other terms.

use super::PartitionSearch;
use super::search::SearchOutcome;
use super::shrink::Shrinker;
use crate::history::{History, Output};
use crate::symbol::Symbol;
use alloc::vec::Vec;

/// A linearizability violation. Operations are indexes into the history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The keys involved: a single key if that suffices, otherwise all keys that multi-key
    /// operations connect.
    pub keys: Vec<Symbol>,
    /// The operation whose return first makes the history non-linearizable. If a probe ran out of
    /// work or memory, it may be a later one, at whose return the violation is certain.
    pub culprit: u32,
    /// A linearization of everything that returned before the culprit, with open operations where
    /// needed. Empty if the probe for it found none within its budget.
    pub prefix_linearization: Vec<u32>,
    /// A small non-linearizable subset that includes the culprit, in call order.
    pub counterexample: Vec<u32>,
    /// Whether shrinking ran to its end with every probe decided, so that no removable operation is
    /// left. Writes that a remaining operation observes are never removable.
    pub is_minimal: bool,
}

/// Builds a `Violation` incrementally.
#[derive(Clone, Debug)]
pub(super) struct Explainer {
    violation: Violation,
    /// The operations that the failed search covered.
    operations: Vec<u32>,
    /// In order of time.
    returns: Vec<Return>,
    /// The history is linearizable if it is cut off after this many returns.
    low: usize,
    /// The history is not linearizable if it is cut off after this many returns.
    high: usize,
    phase: Phase,
    /// The probe in progress.
    search: Option<PartitionSearch>,
    /// Memory limit of each probe.
    max_memory_words: usize,
    work: u64,
    /// A shrink probe exceeded its budget, so the result may not be minimal.
    inconclusive: bool,
}

/// The return of an operation. The derived order is by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Return {
    time: u32,
    operation: u32,
}

/// How a probe ended.
enum ProbeResult {
    /// Holds the linearization found.
    Linearizable(Vec<u32>),
    NotLinearizable,
    /// The probe ran out of work or memory.
    Undecided,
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
        let mut returns = Vec::new();
        for &op_index in operations {
            let operation = &history.operations[op_index as usize];
            // A failed operation had no effect, so it cannot be the culprit.
            if !operation.is_open() && operation.output != Output::Failed {
                returns.push(Return { time: operation.return_time, operation: op_index });
            }
        }
        returns.sort();
        // This is already a valid explanation, which the probes then narrow.
        let violation = Violation {
            keys: keys.to_vec(),
            culprit: returns.last().map_or(0, |last| last.operation),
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

    /// Runs probes for about `work_budget` units.
    pub(super) fn advance(&mut self, history: &History, work_budget: u64) {
        let work_limit = self.work.saturating_add(work_budget);
        while self.work < work_limit && !self.is_done() {
            if self.search.is_none() {
                self.start_probe_or_next_phase(history);
            }
            let Some(search) = self.search.as_mut() else { continue };
            let work_before = search.work();
            let outcome = search
                .advance(history, work_limit.saturating_sub(self.work).clamp(1, MAX_PROBE_WORK));
            // The extra unit ensures that this loop ends even if the search reports no work.
            self.work += search.work() - work_before + 1;
            let has_budget_left = search.work() < MAX_PROBE_WORK && self.work < MAX_WORK;
            let result = match outcome {
                None if has_budget_left => continue,
                None | Some(SearchOutcome::OutOfMemory) => ProbeResult::Undecided,
                Some(SearchOutcome::NotLinearizable) => ProbeResult::NotLinearizable,
                Some(SearchOutcome::Linearizable) => {
                    ProbeResult::Linearizable(search.linearization())
                }
            };
            self.search = None;
            self.finish_probe(history, result);
        }
    }

    /// Starts the current phase's next probe or, if it needs no more, moves on to the next phase.
    fn start_probe_or_next_phase(&mut self, history: &History) {
        let exhausted = self.work >= MAX_WORK;
        match &mut self.phase {
            Phase::Bisect if self.high - self.low > 1 && !exhausted => {
                // `low` and `high` are counts, so the last of the first `n` returns is at `n - 1`.
                let cutoff_time = self.returns[(self.low + self.high) / 2 - 1].time;
                self.start_probe(history, &self.operations.clone(), cutoff_time);
            }
            Phase::Bisect => {
                self.violation.culprit = self.returns[self.high - 1].operation;
                self.phase = Phase::FindPrefix;
            }
            Phase::FindPrefix => {
                // The culprit is at index `high - 1`; cut off at the return before it.
                let cutoff_time =
                    self.high.checked_sub(2).map_or(0, |previous| self.returns[previous].time);
                self.start_probe(history, &self.operations.clone(), cutoff_time);
            }
            Phase::Shrink(shrinker) => {
                if !exhausted && let Some(operations) = shrinker.next_candidate(history) {
                    self.start_probe(history, &operations, self.returns[self.high - 1].time);
                } else {
                    self.violation.is_minimal = !exhausted && !self.inconclusive;
                    self.phase = Phase::Done;
                }
            }
            Phase::Done => {}
        }
    }

    /// Starts a search of `operations`, cut off at `cutoff_time`.
    fn start_probe(&mut self, history: &History, operations: &[u32], cutoff_time: u32) {
        self.work += operations.len() as u64;
        let keys = &self.violation.keys;
        self.search = Some(PartitionSearch::new(
            history,
            keys,
            operations,
            cutoff_time,
            self.max_memory_words,
        ));
    }

    /// Applies a probe's result to the current phase.
    fn finish_probe(&mut self, history: &History, result: ProbeResult) {
        let violated = matches!(result, ProbeResult::NotLinearizable);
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
                if let ProbeResult::Linearizable(linearization) = result {
                    self.violation.prefix_linearization = linearization;
                }
                let cutoff_time = self.returns[self.high - 1].time;
                let Violation { keys, culprit, .. } = &self.violation;
                let shrinker =
                    Shrinker::new(history, keys, &self.operations, cutoff_time, *culprit);
                self.violation.counterexample = shrinker.remaining().to_vec();
                self.phase = Phase::Shrink(shrinker);
            }
            Phase::Shrink(shrinker) => {
                self.inconclusive |= matches!(result, ProbeResult::Undecided);
                shrinker.record_result(violated);
                self.violation.counterexample = shrinker.remaining().to_vec();
            }
            Phase::Done => {}
        }
    }
}
