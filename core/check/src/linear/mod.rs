//! Linearizability checker: searches for a legal sequential order in which each operation takes
//! effect between its call and its return.
//!
//! The algorithm is the backtracking search of Wing and Gong (1993) with the memoization of Lowe
//! (2017). Keys are checked independently (P-compositionality; Horn and Kroening, 2015). Keys
//! connected by batches are first checked alone, a cheap necessary condition, and then together
//! (`multi_key`).
//!
//! Our optimizations, all of which preserve the verdict:
//!
//! - Legal read-only operations are linearized greedily.
//! - Operation sets are stored as a frontier with holes, not as bit sets (`memo`).
//! - Open operations with equal effects are only counted; using fewer is never worse.
//! - Of two equal effects, the one that was called and returned first goes first.
//! - All unobserved values share one state (`space`).
//! - An append that alone can produce a value is bound to its prior state (`append`).
//! - A value with a single producer is current for one interval (`zone`).
//! - A branch is pruned once a value still to be read has no producer left.
//!
//! The problem is NP-complete. Exceeding the work or memory budget yields `Verdict::Unknown`, which
//! must never be treated as a pass.

mod append;
mod explain;
mod hunt;
mod joint;
mod key_history;
mod lane;
mod memo;
mod part;
mod rows;
mod search;
mod shrink;
mod space;
#[cfg(test)]
mod tests;
mod zone;

pub use explain::Violation;
pub use part::Part;

use super::history::{History, Input, OPEN, Operation, Output};
use super::model::{CasRegister, Entry, Model, Register, VersionedEntry};
use super::symbol::ABSENT;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::fmt;
use explain::Explanation;
use hunt::Hunt;
use part::Task;
use search::End;

/// The sequential specification to check against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Object {
    /// Get and put.
    Register,
    /// Get, put and compare-and-set.
    CasRegister,
    /// Get, put, append, delete and compare-and-set.
    Store,
    /// Versioned get and conditional put.
    Versioned,
}

impl Object {
    /// Whether the model supports all of the operation's accesses. `Versioned` supports no batches.
    #[must_use]
    pub fn knows(self, history: &History, operation: &Operation) -> bool {
        let versions = self == Self::Versioned;
        !(versions && operation.is_batch())
            && history.each(operation).all(|access| {
                self.takes(access.input)
                    && match access.output {
                        Output::FoundAt(..) => versions,
                        Output::Found(_) => !versions,
                        _ => true,
                    }
            })
    }

    fn takes(self, input: Input) -> bool {
        match self {
            Self::Register => Register.takes(input),
            Self::CasRegister => CasRegister.takes(input),
            Self::Store => Entry.takes(input),
            Self::Versioned => VersionedEntry.takes(input),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// Maximum number of operation visits.
    pub work: u64,
    /// Memory limit per search, in 32-bit words.
    pub memory: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Self { work: 2_000_000_000, memory: 48 << 20 }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Linearizable,
    Not,
    /// The budget ran out.
    Unknown,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Linearizable => "linearizable",
            Self::Not => "not linearizable",
            Self::Unknown => "unknown",
        })
    }
}

/// Index of an operation that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unjudged(pub u32);

/// A resumable check with bounded work and memory.
#[derive(Clone, Debug)]
pub struct Judgement {
    history: Rc<History>,
    budget: Budget,
    parts: Vec<Part>,
    /// Pending searches. Those that exceed `FIRST_ATTEMPT_WORK` are requeued.
    tasks: VecDeque<Task>,
    /// Number of tasks that have not had a first attempt.
    fresh: usize,
    work: u64,
    places: u64,
    search: Option<Hunt>,
    explanation: Option<Explanation>,
    verdict: Option<Verdict>,
}

/// Limits each task's first attempt, so that a hard partition cannot hide an easy violation.
const FIRST_TRY: u64 = 2_000_000;

impl Judgement {
    pub fn new(history: Rc<History>, object: Object, budget: Budget) -> Result<Self, Unjudged> {
        let unknown = |operation: &Operation| !object.knows(&history, operation);
        if let Some(at) = history.operations.iter().position(unknown) {
            return Err(Unjudged(at as u32));
        }
        let parts = part::parts(&history);
        Ok(Self::about(history, budget, parts))
    }

    fn about(history: Rc<History>, budget: Budget, parts: Vec<Part>) -> Self {
        let tasks = part::tasks(&history, &parts);
        Self {
            history,
            budget,
            parts,
            fresh: tasks.len(),
            tasks,
            work: 0,
            places: 0,
            search: None,
            explanation: None,
            verdict: None,
        }
    }

    /// Wraps a history for display only, with the verdict `Unknown`.
    #[must_use]
    pub fn withheld(history: Rc<History>) -> Self {
        let operations = (0..history.operations.len() as u32).collect();
        let key = history.operations.first().map_or(ABSENT, |operation| operation.key);
        let verdict = Some(Verdict::Unknown);
        let part = Part { keys: alloc::vec![key], operations, verdict, order: Vec::new() };
        let nothing = Budget { work: 0, memory: 0 };
        Self { verdict, ..Self::about(history, nothing, alloc::vec![part]) }
    }

    /// Runs for about `work` units and returns `is_done()`.
    pub fn advance(&mut self, work: u64) -> bool {
        let until = self.work.saturating_add(work);
        while self.work < until && !self.is_done() {
            match self.explanation.as_mut() {
                Some(explanation) => {
                    let before = explanation.work();
                    explanation.advance(&self.history, until - self.work);
                    self.work += explanation.work() - before;
                }
                None => self.search_on(until),
            }
        }
        self.is_done()
    }

    /// Runs until there is a verdict, without explaining a violation.
    pub fn decide(&mut self) -> Verdict {
        while self.verdict.is_none() {
            self.search_on(u64::MAX);
        }
        self.verdict.unwrap_or(Verdict::Unknown)
    }

    /// Whether the verdict is known and any violation is explained.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.verdict.is_some() && self.explanation.as_ref().is_none_or(Explanation::is_done)
    }

    #[must_use]
    pub fn verdict(&self) -> Option<Verdict> {
        self.verdict
    }

    /// Checking stops at the first violation, so some partitions may have no verdict.
    #[must_use]
    pub fn parts(&self) -> &[Part] {
        &self.parts
    }

    /// The explanation is partial until `is_done()`.
    #[must_use]
    pub fn violation(&self) -> Option<&Violation> {
        self.explanation.as_ref().map(Explanation::violation)
    }

    #[must_use]
    pub fn history(&self) -> &Rc<History> {
        &self.history
    }

    /// Work done and configurations visited.
    #[must_use]
    pub fn spent(&self) -> (u64, u64) {
        (self.work, self.places)
    }

    /// Numbers of decided and total operations.
    #[must_use]
    pub fn progress(&self) -> (u32, u32) {
        let decided = self.parts.iter().filter(|part| part.verdict.is_some());
        let done: usize = decided.map(|part| part.operations.len()).sum();
        (done as u32, self.history.operations.len() as u32)
    }

    fn search_on(&mut self, until: u64) {
        if self.verdict.is_some() {
            return;
        }
        if self.work >= self.budget.work {
            self.verdict = Some(Verdict::Unknown);
            return;
        }
        let decided = |task: &Task| self.parts[task.part()].verdict == Some(Verdict::Linearizable);
        if self.search.is_none() && self.tasks.front().is_some_and(decided) {
            self.fresh = self.fresh.saturating_sub(1);
            self.tasks.pop_front();
            return;
        }
        let Some(task) = self.tasks.front() else {
            let unknown = self.parts.iter().any(|part| part.verdict != Some(Verdict::Linearizable));
            self.verdict = Some(if unknown { Verdict::Unknown } else { Verdict::Linearizable });
            return;
        };
        let (history, memory) = (&self.history, self.budget.memory);
        let search = self.search.get_or_insert_with(|| {
            let (keys, operations) = task.about(&self.parts);
            Hunt::new(history, keys, operations, OPEN, memory)
        });
        let before = search.work();
        let left = if self.fresh > 0 { FIRST_TRY.saturating_sub(before) } else { u64::MAX };
        let end = search
            .advance(history, left.min(until.min(self.budget.work).saturating_sub(self.work)));
        self.work += search.work() - before + 1;
        let tired = self.fresh > 0 && search.work() >= FIRST_TRY;
        if end.is_none() && !tired {
            return;
        }
        self.fresh = self.fresh.saturating_sub(1);
        let (Some(search), Some(task)) = (self.search.take(), self.tasks.pop_front()) else {
            return;
        };
        let Some(end) = end else {
            self.tasks.push_back(task);
            return;
        };
        self.places += search.places();
        match (end, &task) {
            (End::None, task) => {
                let (keys, operations) = task.about(&self.parts);
                self.explanation = Some(Explanation::new(history, keys, operations, memory));
                self.parts[task.part()].verdict = Some(Verdict::Not);
                self.verdict = Some(Verdict::Not);
            }
            (End::Found, Task::Whole(part)) => {
                self.parts[*part].verdict = Some(Verdict::Linearizable);
                self.parts[*part].order = search.order();
            }
            (End::Full, Task::Whole(part)) => self.parts[*part].verdict = Some(Verdict::Unknown),
            // A single-key projection can only refute its partition.
            (End::Found | End::Full, Task::Key(..)) => {}
        }
    }
}
