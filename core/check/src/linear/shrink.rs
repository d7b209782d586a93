//! Minimizes a non-linearizable history by removing chunks of decreasing size, as in delta
//! debugging.
//!
//! The shrinker proposes the history without a chunk of its operations, and the explainer checks
//! whether the rest is still not linearizable. If so, the chunk stays out. After each pass over the
//! history, the chunk size is halved, until no single operation can be removed.
//!
//! Removing operations blindly could create a violation that the database never committed. For
//! example, `put 1`, `put 2`, `get = 1` shows a stale read. Without `put 1`, it is still not
//! linearizable, but only because the read now returns a value that nobody wrote.
//!
//! Invariant: a removal never introduces a violation. Removing a read is always safe, because that
//! only drops a constraint. A write must stay if a remaining operation may *observe* it. That is
//! the case if the operation sees the written value, perhaps with further appends, or if it is a
//! negative or versioned read of the key. A batch stays if any of its writes must stay.
//!
//! The exception is a value that is written twice. In `put 1`, `put 2`, `put 1`, `get = 1`, the
//! first put was certainly overwritten before the read was called, and the third still explains the
//! value. The first can therefore be removed.
//!
//! The parent module defines the terms, and `explain` defines the *culprit*.

use crate::history::{Access, History, Input, OPEN, Operation, Output};
use crate::symbol::{ABSENT, Symbol};
use alloc::vec::Vec;

/// The state of a minimization. The caller alternates between `next_candidate` and `record_result`.
#[derive(Clone, Debug)]
pub(super) struct Shrinker {
    /// The keys being checked, sorted.
    keys: Vec<Symbol>,
    /// The smallest set of operations known not to be linearizable, as indexes into the history.
    remaining: Vec<u32>,
    culprit: u32,
    /// The time of the culprit's return.
    cutoff_time: u32,
    chunk_size: usize,
    /// The position in `remaining` of the next chunk to remove.
    chunk_start: usize,
    /// Whether anything was removed since the last single-operation pass began.
    changed: bool,
    /// The subset that `next_candidate` last returned, which awaits `record_result`.
    candidate: Vec<u32>,
}

impl Shrinker {
    /// Starts with the relevant operations called by `cutoff_time`. The culprit is never removed.
    pub(super) fn new(
        history: &History,
        keys: &[Symbol],
        operations: &[u32],
        cutoff_time: u32,
        culprit: u32,
    ) -> Self {
        let mut keys = keys.to_vec();
        keys.sort();
        let mut remaining: Vec<u32> = operations.to_vec();
        remaining.retain(|index| {
            let operation = &history.operations[*index as usize];
            // A read that is still open at the cutoff constrains nothing. Neither does a `Failed`
            // operation, which certainly had no effect.
            let is_relevant = operation.return_time <= cutoff_time || history.may_write(operation);
            operation.call_time <= cutoff_time && operation.output != Output::Failed && is_relevant
        });
        let chunk_size = (remaining.len() / 2).max(1);
        Self {
            keys,
            remaining,
            culprit,
            cutoff_time,
            chunk_size,
            chunk_start: 0,
            changed: false,
            candidate: Vec::new(),
        }
    }

    pub(super) fn remaining(&self) -> &[u32] {
        &self.remaining
    }

    /// The next subset to check, or `None` at the fixed point.
    pub(super) fn next_candidate(&mut self, history: &History) -> Option<Vec<u32>> {
        loop {
            if self.chunk_start >= self.remaining.len() {
                // The pass is over. Removing one operation can make another removable, so passes
                // over single operations repeat until one changes nothing.
                if self.chunk_size == 1 {
                    if !self.changed {
                        return None;
                    }
                    self.changed = false;
                }
                self.chunk_start = 0;
                self.chunk_size = (self.chunk_size / 2).max(1);
            }
            let chunk =
                self.chunk_start..(self.chunk_start + self.chunk_size).min(self.remaining.len());
            let removed: Vec<u32> = self.removable(history, chunk.clone());
            if removed.is_empty() {
                self.chunk_start = chunk.end;
                continue;
            }
            let mut rest = self.remaining.clone();
            rest.retain(|index| !removed.contains(index));
            self.candidate.clone_from(&rest);
            return Some(rest);
        }
    }

    /// Adopts the candidate if it is still non-linearizable.
    pub(super) fn record_result(&mut self, violated: bool) {
        if violated {
            self.remaining = core::mem::take(&mut self.candidate);
            self.changed = true;
        } else {
            self.chunk_start += self.chunk_size;
        }
    }

    /// The operations in `remaining[range]` that can be removed together.
    fn removable(&self, history: &History, range: core::ops::Range<usize>) -> Vec<u32> {
        let mut retained: Vec<TimedAccess> = Vec::new();
        for (position, operation) in self.remaining.iter().enumerate() {
            if !range.contains(&position) || *operation == self.culprit {
                self.collect_accesses(history, *operation, &mut retained);
            }
        }
        // A write that must stay, such as a compare-and-set, may observe another, which must then
        // stay too. That is usually an earlier one, so a pass goes backwards. It can also be a
        // concurrent one that was called later, so passes repeat until nothing more has to stay.
        let chunk = self.remaining[range].iter().copied();
        let mut removed: Vec<u32> = chunk.rev().filter(|index| *index != self.culprit).collect();
        let mut op_accesses: Vec<TimedAccess> = Vec::new();
        loop {
            let count_before = removed.len();
            removed.retain(|index| {
                op_accesses.clear();
                self.collect_accesses(history, *index, &mut op_accesses);
                let must_stay = op_accesses.iter().any(|write| {
                    may_write(&write.access) && write.may_be_observed(&retained, history)
                });
                if must_stay {
                    retained.append(&mut op_accesses);
                }
                !must_stay
            });
            if removed.len() == count_before {
                return removed;
            }
        }
    }

    /// Adds an operation's accesses to the checked keys, as of the cutoff, to `accesses`.
    fn collect_accesses(&self, history: &History, op_index: u32, accesses: &mut Vec<TimedAccess>) {
        let operation = self.as_of_cutoff(&history.operations[op_index as usize]);
        let is_checked_key = |access: &Access| self.keys.binary_search(&access.key).is_ok();
        let (call_time, return_time) = (operation.call_time, operation.return_time);
        let timed = |access| TimedAccess { access, call_time, return_time };
        accesses.extend(history.accesses_of(&operation).filter(is_checked_key).map(timed));
    }

    /// Treats an operation that returns after `cutoff_time` as open.
    fn as_of_cutoff(&self, operation: &Operation) -> Operation {
        let mut operation = *operation;
        if operation.return_time > self.cutoff_time {
            operation.output = Output::Unknown;
            operation.return_time = OPEN;
        }
        operation
    }
}

/// An access with the times of its operation.
struct TimedAccess {
    access: Access,
    call_time: u32,
    return_time: u32,
}

impl TimedAccess {
    /// Whether any of `others` prevents removing this write.
    fn may_be_observed(&self, others: &[Self], history: &History) -> bool {
        let key = self.access.key;
        let same_key = || others.iter().filter(|other| other.access.key == key);
        // An operation cannot observe this write if it was called after the write was certainly
        // overwritten. That justifies a removal only if a later write stores the same value.
        // Otherwise a stale read would turn into a read of a value that was never written.
        let value = written_value(&self.access);
        let is_rewritten = value.is_some()
            && same_key().any(|other| {
                other.call_time > self.call_time && written_value(&other.access) == value
            });
        let later_overwrites = same_key()
            .filter(|other| other.call_time > self.return_time && overwrites(&other.access));
        let overwritten_at = later_overwrites.map(|other| other.return_time).min();
        let is_too_late = |other: &Self| {
            is_rewritten && overwritten_at.is_some_and(|time| other.call_time >= time)
        };
        same_key()
            .any(|other| !is_too_late(other) && may_affect(&self.access, &other.access, history))
    }
}

/// A compare-and-set whose comparison fails writes nothing. It reports `Mismatch`, or `Found` with
/// the actual value.
fn may_write(access: &Access) -> bool {
    access.input != Input::Get && !matches!(access.output, Output::Mismatch | Output::Found(_))
}

/// Whether the access definitely replaced the previous value.
fn overwrites(access: &Access) -> bool {
    matches!(access.input, Input::Put(_) | Input::Delete | Input::Cas { .. })
        && access.output == Output::Done
}

/// The resulting value, if independent of the previous one.
fn written_value(access: &Access) -> Option<Symbol> {
    match access.input {
        Input::Put(value) | Input::Cas { new: value, .. } if may_write(access) => Some(value),
        Input::Delete => Some(ABSENT),
        _ => None,
    }
}

/// Whether the result of `other` may depend on `write`.
fn may_affect(write: &Access, other: &Access, history: &History) -> bool {
    let text = |symbol: Symbol| history.symbols.text(symbol);
    // The value that `other` read or compared with.
    let observed = match (other.input, other.output) {
        (Input::Get | Input::Cas { .. }, Output::Found(found)) => Some(found),
        (Input::Cas { expected, .. }, Output::Done | Output::Unknown) => Some(expected),
        // Negative and versioned reads may depend on any write.
        (_, Output::Mismatch)
        | (Input::PutIfVersion { .. }, _)
        | (_, Output::FoundVersioned { .. }) => return true,
        _ => None,
    };
    let Some(observed) = observed else { return false };
    if let Input::Append(suffix) = write.input {
        return text(observed).contains(text(suffix));
    }
    let Some(written_value) = written_value(write) else { return true };
    // Appends can turn a missing key into any value, and a value into any extension of it.
    let is_extension = observed != ABSENT && text(observed).starts_with(text(written_value));
    written_value == observed || written_value == ABSENT || is_extension
}
