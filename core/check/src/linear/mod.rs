//! The linearizability checker.
//!
//! A history is linearizable if its operations can be put in an order, a *linearization*, that
//! respects real-time order and in which every result is the one that a single copy would give. For
//! example, if `put x 1` and `put x 2` overlap, a later `get x` may return either value. Once it
//! has returned 1, however, the order of the puts is fixed, and no later read may return 2.
//!
//! The checker builds a linearization one operation at a time and backtracks when it is stuck (Wing
//! and Gong, 1993), remembering where it has been (Lowe, 2017). Operations on different keys do not
//! constrain each other unless a batch connects the keys, so unconnected keys are searched
//! separately (P-compositionality; Horn and Kroening, 2015). A check has four steps:
//!
//! 1. `partition` splits the history into independent searches, which this module schedules.
//! 2. `key_history` compiles each key's operations into transitions between numbered states, with
//!    the help of `space`, `append` and `rows`.
//! 3. `search` looks for a linearization. `memo`, `zone` and the models in `single_key` and
//!    `multi_key` prune it, always in ways that preserve the verdict.
//! 4. If there is none, `explain` and `shrink` reduce the history to a small counterexample.
//!
//! The problem is NP-complete. Exceeding the work or memory budget yields `Verdict::Unknown`, which
//! must never be treated as a pass.
//!
//! # Terms
//!
//! The crate's documentation defines the terms that describe a history. The search adds these:
//!
//! - A *partition* is a set of keys that batches connect, with the operations on them.
//! - A *state* is a key's value, represented by a number. All values that no operation can observe
//!   share the state `UNOBSERVED`.
//! - An operation's *effect* is the state transition that its input and output imply. Operations
//!   with the same effect form a *class*.
//! - A *row* is a completed operation, numbered in call order. The open operations of one class are
//!   interchangeable and form a *group*.
//! - A state's *consumers* are the completed operations that *require* it: they are legal in no
//!   other state. Its *producers* are the operations that may result in it.
//! - A *negative read*, such as a CAS whose comparison was false, shows only that the key did not
//!   hold some value.
//! - A *dead write* is a blind write of a value that no remaining operation observes.
//! - A *configuration* is a point of the search: the set of operations that are linearized so far,
//!   and the resulting state.
//! - The *blocking row* of a configuration is the remaining row that returns first. No operation
//!   that was called after that return can be linearized before it. The *target* is the state that
//!   the blocking row requires, and a *candidate* is a class that may be linearized now.
//! - A history *cut off* at some time lacks the later calls, and treats the operations that return
//!   later as open.
//! - *Work* measures the cost of a search. One unit is spent each time an operation is considered.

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
mod state_tuples;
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
use partition::{Scope, Task};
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
        if is_versioned && operation.is_batch() {
            return false;
        }
        let supports_output = |output: Output| match output {
            Output::FoundVersioned { .. } => is_versioned,
            Output::Found(_) => !is_versioned,
            _ => true,
        };
        let mut accesses = history.accesses_of(operation);
        accesses.all(|access| self.supports_input(access.input) && supports_output(access.output))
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

/// The resources that a check may use before it gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// Limit on work units. The search spends one each time it considers an operation. Explaining a
    /// violation has a separate limit.
    pub work: u64,
    /// Memory limit per search, in 32-bit words.
    pub max_memory_words: usize,
}

impl Default for Budget {
    fn default() -> Self {
        const MEMORY_BYTES: usize = 192 << 20;
        Self { work: 2_000_000_000, max_memory_words: MEMORY_BYTES / size_of::<u32>() }
    }
}

/// The result of checking a history or one of its partitions.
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

/// The effort that a check has spent so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchCost {
    /// In the units of `Budget::work`, including the work of explaining a violation.
    pub work: u64,
    /// Counts only the searches that have finished.
    pub configurations_visited: u64,
}

/// How much of a history has been checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckProgress {
    /// The number of operations in the partitions that have a verdict.
    pub decided_operations: u32,
    pub total_operations: u32,
}

/// A resumable check with bounded work and memory. The page advances it in slices, so that it stays
/// responsive.
#[derive(Clone, Debug)]
pub struct LinearizabilityChecker {
    history: Rc<History>,
    budget: Budget,
    partitions: Vec<KeyPartition>,
    /// Pending searches. One that exceeds `FIRST_ATTEMPT_WORK` starts over after all the others.
    tasks: VecDeque<Task>,
    /// Number of tasks that have not finished a first attempt. They are at the front of `tasks`,
    /// because a task that is retried goes to the back.
    untried_task_count: usize,
    work: u64,
    configurations_visited: u64,
    /// The search for the first of `tasks`, once it has started.
    search: Option<PartitionSearch>,
    /// Present once a violation is found.
    explainer: Option<Explainer>,
    verdict: Option<Verdict>,
}

/// Limits each task's first attempt, so that a hard partition cannot hide an easy violation.
const FIRST_ATTEMPT_WORK: u64 = 2_000_000;

impl LinearizabilityChecker {
    /// Prepares a check. No searching happens until `advance` or `decide` is called.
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

    #[must_use]
    pub fn search_cost(&self) -> SearchCost {
        SearchCost { work: self.work, configurations_visited: self.configurations_visited }
    }

    #[must_use]
    pub fn progress(&self) -> CheckProgress {
        let decided = self.partitions.iter().filter(|partition| partition.verdict.is_some());
        let done: usize = decided.map(|partition| partition.operations.len()).sum();
        CheckProgress {
            decided_operations: done as u32,
            total_operations: self.history.operations.len() as u32,
        }
    }

    /// Works on the first task until it ends or the total work reaches `work_limit`.
    fn advance_search(&mut self, work_limit: u64) {
        if self.verdict.is_some() {
            return;
        }
        if self.work >= self.budget.work {
            self.verdict = Some(Verdict::Unknown);
            return;
        }
        // A projection that awaits its retry is needless once its whole partition has passed.
        let is_already_linearizable =
            |task: &Task| self.partitions[task.partition()].verdict == Some(Verdict::Linearizable);
        if self.search.is_none() && self.tasks.front().is_some_and(is_already_linearizable) {
            self.untried_task_count = self.untried_task_count.saturating_sub(1);
            self.tasks.pop_front();
            return;
        }
        let Some(task) = self.tasks.front() else {
            let passes =
                |partition: &KeyPartition| partition.verdict == Some(Verdict::Linearizable);
            let all_pass = self.partitions.iter().all(passes);
            self.verdict = Some(if all_pass { Verdict::Linearizable } else { Verdict::Unknown });
            return;
        };

        // Start or resume the task's search.
        let (history, max_memory_words) = (&self.history, self.budget.max_memory_words);
        let search = self.search.get_or_insert_with(|| {
            let Scope { keys, operations } = task.scope(&self.partitions);
            // `OPEN` is the largest time, so as a cutoff it keeps the whole history.
            PartitionSearch::new(history, keys, operations, OPEN, max_memory_words)
        });
        let work_before = search.work();
        let is_first_attempt = self.untried_task_count > 0;
        let attempt_work_left = if is_first_attempt {
            FIRST_ATTEMPT_WORK.saturating_sub(work_before)
        } else {
            u64::MAX
        };
        let work_left = work_limit.min(self.budget.work).saturating_sub(self.work);
        let outcome = search.advance(history, attempt_work_left.min(work_left));
        // The extra unit ensures that `advance` terminates even if the search reports no work.
        self.work += search.work() - work_before + 1;
        let first_attempt_exhausted = is_first_attempt && search.work() >= FIRST_ATTEMPT_WORK;
        if outcome.is_none() && !first_attempt_exhausted {
            return;
        }
        // The attempt is over. A task without an outcome goes to the back of the queue.
        self.untried_task_count = self.untried_task_count.saturating_sub(1);
        let (Some(search), Some(task)) = (self.search.take(), self.tasks.pop_front()) else {
            return;
        };
        match outcome {
            Some(outcome) => self.finish_task(&task, &search, outcome),
            None => self.tasks.push_back(task),
        }
    }

    /// Records the outcome of a task's search, and starts to explain a violation.
    fn finish_task(&mut self, task: &Task, search: &PartitionSearch, outcome: SearchOutcome) {
        self.configurations_visited += search.configurations_visited();
        match (outcome, task) {
            (SearchOutcome::NotLinearizable, _) => {
                let Scope { keys, operations } = task.scope(&self.partitions);
                let max_memory_words = self.budget.max_memory_words;
                self.explainer =
                    Some(Explainer::new(&self.history, keys, operations, max_memory_words));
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
