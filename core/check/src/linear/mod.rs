//! Linearizability checker: searches for a legal sequential order in which each operation takes
//! effect between its call and its return.
//!
//! The algorithm is the backtracking search of Wing and Gong (1993) with the memoization of Lowe
//! (2017). A *batch* is an atomic operation on several keys, and a *partition* is a set of keys
//! connected by batches. Partitions are checked independently (P-compositionality; Horn and
//! Kroening, 2015). The keys of a partition are first checked alone, a cheap necessary condition,
//! and then together (`multi_key`).
//!
//! Our optimizations all preserve the verdict. Names in parentheses are the submodules.
//!
//! - Legal read-only operations are linearized greedily.
//! - A set of linearized operations is stored not as a bit set, but as a prefix of the history and
//!   the few operations in that prefix that are not yet linearized (`memo`).
//! - Open (never returned) operations with equal effects are interchangeable, so the search only
//!   counts those used. Having used fewer is never worse, since the rest need not take effect.
//! - If two operations have equal effects and one was both called and completed earlier, it is
//!   linearized first.
//! - Values that no read or compare-and-set can tell apart share one model state (`space`).
//! - If only one append can have produced an observed value, the value before it is known, so the
//!   append is treated as a compare-and-set (`append`).
//! - A value that only one operation writes is current for one contiguous interval, and such
//!   intervals cannot overlap (`zone`).
//! - A branch is pruned once no remaining operation can write a value that is still to be read.
//!
//! The problem is NP-complete. Exceeding the work or memory budget yields `Verdict::Unknown`, which
//! must never be treated as a pass.

mod append;
mod explain;
mod key_history;
mod memo;
mod multi_key;
mod partition;
mod partition_search;
mod rows;
mod search;
mod shrink;
mod single_key;
mod space;
#[cfg(test)]
mod tests;
mod zone;

pub use explain::Violation;
pub use partition::KeyPartition;

use super::history::{History, Input, OPEN, Operation, Output};
use super::model::{CasRegister, KvEntry, Model, Register, VersionedEntry};
use super::symbol::ABSENT;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::fmt;
use explain::Explainer;
use partition::Task;
use partition_search::PartitionSearch;
use search::SearchOutcome;

/// The sequential specification to check against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ModelKind {
    /// Get and put.
    Register,
    /// Get, put and compare-and-set.
    CasRegister,
    /// Get, put, append, delete and compare-and-set.
    Store,
    /// Versioned get and conditional put.
    Versioned,
}

impl ModelKind {
    /// Whether the model supports all of the operation's accesses. `Versioned` supports no batches.
    #[must_use]
    pub fn supports(self, history: &History, operation: &Operation) -> bool {
        let is_versioned = self == Self::Versioned;
        !(is_versioned && operation.is_batch())
            && history.accesses_of(operation).all(|access| {
                self.supports_input(access.input)
                    && match access.output {
                        Output::FoundVersioned { .. } => is_versioned,
                        Output::Found(_) => !is_versioned,
                        _ => true,
                    }
            })
    }

    fn supports_input(self, input: Input) -> bool {
        match self {
            Self::Register => Register.supports_input(input),
            Self::CasRegister => CasRegister.supports_input(input),
            Self::Store => KvEntry.supports_input(input),
            Self::Versioned => VersionedEntry.supports_input(input),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// Limit on work units. The search spends one each time it considers an operation.
    pub work: u64,
    /// Memory limit per search, in 32-bit words.
    pub max_memory_words: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Self { work: 2_000_000_000, max_memory_words: 48 << 20 }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Linearizable,
    NotLinearizable,
    /// The budget ran out.
    Unknown,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Linearizable => "linearizable",
            Self::NotLinearizable => "not linearizable",
            Self::Unknown => "unknown",
        })
    }
}

/// Index of an operation that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnsupportedOperation(pub u32);

/// A resumable check with bounded work and memory.
#[derive(Clone, Debug)]
pub struct LinearizabilityChecker {
    history: Rc<History>,
    budget: Budget,
    partitions: Vec<KeyPartition>,
    /// Pending searches. One that exceeds `FIRST_ATTEMPT_WORK` starts over after all the others.
    tasks: VecDeque<Task>,
    /// Number of tasks that have not had a first attempt.
    untried_task_count: usize,
    work: u64,
    /// Number of search states (linearized operations plus model state) visited.
    configurations_visited: u64,
    search: Option<PartitionSearch>,
    explainer: Option<Explainer>,
    verdict: Option<Verdict>,
}

/// Limits each task's first attempt, so that a hard partition cannot hide an easy violation.
const FIRST_ATTEMPT_WORK: u64 = 2_000_000;

impl LinearizabilityChecker {
    pub fn new(
        history: Rc<History>,
        model: ModelKind,
        budget: Budget,
    ) -> Result<Self, UnsupportedOperation> {
        let is_unsupported = |operation: &Operation| !model.supports(&history, operation);
        if let Some(index) = history.operations.iter().position(is_unsupported) {
            return Err(UnsupportedOperation(index as u32));
        }
        let partitions = partition::partitions(&history);
        Ok(Self::with_partitions(history, budget, partitions))
    }

    fn with_partitions(
        history: Rc<History>,
        budget: Budget,
        partitions: Vec<KeyPartition>,
    ) -> Self {
        let tasks = partition::tasks(&history, &partitions);
        Self {
            history,
            budget,
            partitions,
            untried_task_count: tasks.len(),
            tasks,
            work: 0,
            configurations_visited: 0,
            search: None,
            explainer: None,
            verdict: None,
        }
    }

    /// Wraps a history for display only, with the verdict `Unknown`.
    #[must_use]
    pub fn unchecked(history: Rc<History>) -> Self {
        let operations = (0..history.operations.len() as u32).collect();
        // One placeholder partition holds all operations. `ABSENT` is its key if there are none.
        let key = history.operations.first().map_or(ABSENT, |operation| operation.key);
        let verdict = Some(Verdict::Unknown);
        let partition =
            KeyPartition { keys: alloc::vec![key], operations, verdict, linearization: Vec::new() };
        let zero_budget = Budget { work: 0, max_memory_words: 0 };
        Self { verdict, ..Self::with_partitions(history, zero_budget, alloc::vec![partition]) }
    }

    /// Runs for about `work` units and returns `is_done()`.
    pub fn advance(&mut self, work: u64) -> bool {
        let work_limit = self.work.saturating_add(work);
        while self.work < work_limit && !self.is_done() {
            match self.explainer.as_mut() {
                Some(explainer) => {
                    let work_before = explainer.work();
                    explainer.advance(&self.history, work_limit - self.work);
                    self.work += explainer.work() - work_before;
                }
                None => self.advance_search(work_limit),
            }
        }
        self.is_done()
    }

    /// Runs until there is a verdict, without explaining a violation.
    pub fn decide(&mut self) -> Verdict {
        while self.verdict.is_none() {
            self.advance_search(u64::MAX);
        }
        self.verdict.unwrap_or(Verdict::Unknown)
    }

    /// Whether the verdict is known and any violation is explained.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.verdict.is_some() && self.explainer.as_ref().is_none_or(Explainer::is_done)
    }

    #[must_use]
    pub fn verdict(&self) -> Option<Verdict> {
        self.verdict
    }

    /// Checking stops at the first violation, so some partitions may have no verdict.
    #[must_use]
    pub fn partitions(&self) -> &[KeyPartition] {
        &self.partitions
    }

    /// The explanation is partial until `is_done()`.
    #[must_use]
    pub fn violation(&self) -> Option<&Violation> {
        self.explainer.as_ref().map(Explainer::violation)
    }

    #[must_use]
    pub fn history(&self) -> &Rc<History> {
        &self.history
    }

    /// Work done and configurations (a state and its set of linearized operations) visited.
    #[must_use]
    pub fn search_cost(&self) -> (u64, u64) {
        (self.work, self.configurations_visited)
    }

    /// The number of operations in partitions that have a verdict, and the number of all
    /// operations.
    #[must_use]
    pub fn progress(&self) -> (u32, u32) {
        let decided = self.partitions.iter().filter(|partition| partition.verdict.is_some());
        let done: usize = decided.map(|partition| partition.operations.len()).sum();
        (done as u32, self.history.operations.len() as u32)
    }

    fn advance_search(&mut self, work_limit: u64) {
        if self.verdict.is_some() {
            return;
        }
        if self.work >= self.budget.work {
            self.verdict = Some(Verdict::Unknown);
            return;
        }
        let is_already_linearizable =
            |task: &Task| self.partitions[task.partition()].verdict == Some(Verdict::Linearizable);
        if self.search.is_none() && self.tasks.front().is_some_and(is_already_linearizable) {
            self.untried_task_count = self.untried_task_count.saturating_sub(1);
            self.tasks.pop_front();
            return;
        }
        let Some(task) = self.tasks.front() else {
            let any_undecided = self
                .partitions
                .iter()
                .any(|partition| partition.verdict != Some(Verdict::Linearizable));
            self.verdict =
                Some(if any_undecided { Verdict::Unknown } else { Verdict::Linearizable });
            return;
        };
        let (history, max_memory_words) = (&self.history, self.budget.max_memory_words);
        let search = self.search.get_or_insert_with(|| {
            let (keys, operations) = task.scope(&self.partitions);
            // `OPEN` is the largest time, so as a cutoff it keeps the whole history.
            PartitionSearch::new(history, keys, operations, OPEN, max_memory_words)
        });
        let work_before = search.work();
        let attempt_work_left = if self.untried_task_count > 0 {
            FIRST_ATTEMPT_WORK.saturating_sub(work_before)
        } else {
            u64::MAX
        };
        let outcome = search.advance(
            history,
            attempt_work_left.min(work_limit.min(self.budget.work).saturating_sub(self.work)),
        );
        // The extra unit ensures that `advance` terminates even if the search reports no work.
        self.work += search.work() - work_before + 1;
        let first_attempt_exhausted =
            self.untried_task_count > 0 && search.work() >= FIRST_ATTEMPT_WORK;
        if outcome.is_none() && !first_attempt_exhausted {
            return;
        }
        self.untried_task_count = self.untried_task_count.saturating_sub(1);
        let (Some(search), Some(task)) = (self.search.take(), self.tasks.pop_front()) else {
            return;
        };
        let Some(outcome) = outcome else {
            self.tasks.push_back(task);
            return;
        };
        self.configurations_visited += search.configurations_visited();
        match (outcome, &task) {
            (SearchOutcome::NotLinearizable, task) => {
                let (keys, operations) = task.scope(&self.partitions);
                self.explainer = Some(Explainer::new(history, keys, operations, max_memory_words));
                self.partitions[task.partition()].verdict = Some(Verdict::NotLinearizable);
                self.verdict = Some(Verdict::NotLinearizable);
            }
            (SearchOutcome::Linearizable, Task::WholePartition { partition }) => {
                self.partitions[*partition].verdict = Some(Verdict::Linearizable);
                self.partitions[*partition].linearization = search.linearization();
            }
            (SearchOutcome::OutOfMemory, Task::WholePartition { partition }) => {
                self.partitions[*partition].verdict = Some(Verdict::Unknown);
            }
            // One key checked alone can show that its partition fails, but not that it passes.
            (
                SearchOutcome::Linearizable | SearchOutcome::OutOfMemory,
                Task::KeyProjection { .. },
            ) => {}
        }
    }
}
