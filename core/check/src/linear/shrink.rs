//! Minimizes a non-linearizable history by removing chunks of decreasing size, as in delta
//! debugging.
//!
//! Invariant: a removal never introduces a violation. Read-only operations are always removable. A
//! write is removable if no remaining operation observes its value or an extension of it and there
//! is no negative read, or if it was definitely overwritten before all such observers were called.
//! The last write of an observed value is always retained, so that every read has a visible source.
//! A batch must be removable on each of its keys.

use crate::history::{Access, History, Input, OPEN, Operation, Output};
use crate::symbol::{ABSENT, Symbol};
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct Shrink {
    /// Sorted.
    keys: Vec<Symbol>,
    left: Vec<u32>,
    culprit: u32,
    until: u32,
    size: usize,
    at: usize,
    /// Whether anything was removed since the last single-operation pass began.
    changed: bool,
    asked: Vec<u32>,
}

impl Shrink {
    /// Starts with the operations called by `until`. The culprit is never removed.
    pub(super) fn new(
        history: &History,
        keys: &[Symbol],
        operations: &[u32],
        until: u32,
        culprit: u32,
    ) -> Self {
        let mut keys = keys.to_vec();
        keys.sort();
        let mut left: Vec<u32> = operations.to_vec();
        left.retain(|at| {
            let operation = &history.operations[*at as usize];
            let tells = operation.back <= until || history.writes(operation);
            operation.call <= until && operation.output != Output::Never && tells
        });
        let size = (left.len() / 2).max(1);
        Self { keys, left, culprit, until, size, at: 0, changed: false, asked: Vec::new() }
    }

    pub(super) fn left(&self) -> &[u32] {
        &self.left
    }

    /// The next subset to check, or `None` at the fixed point.
    pub(super) fn next(&mut self, history: &History) -> Option<Vec<u32>> {
        loop {
            if self.at >= self.left.len() {
                if self.size == 1 && !self.changed {
                    return None;
                }
                if self.size == 1 {
                    self.changed = false;
                }
                self.at = 0;
                self.size = (self.size / 2).max(1);
            }
            let out = self.at..(self.at + self.size).min(self.left.len());
            let removed: Vec<u32> = self.removable(history, out.clone());
            if removed.is_empty() {
                self.at = out.end;
                continue;
            }
            let mut rest = self.left.clone();
            rest.retain(|at| !removed.contains(at));
            self.asked.clone_from(&rest);
            return Some(rest);
        }
    }

    /// Adopts the candidate if it is still non-linearizable.
    pub(super) fn hear(&mut self, none: bool) {
        if none {
            self.left = core::mem::take(&mut self.asked);
            self.changed = true;
        } else {
            self.at += self.size;
        }
    }

    /// The operations in `range` that can be removed together.
    fn removable(&self, history: &History, places: core::ops::Range<usize>) -> Vec<u32> {
        let looks = |at: u32, into: &mut Vec<Look>| {
            let operation = self.seen(&history.operations[at as usize]);
            let of_keys = |access: &Access| self.keys.binary_search(&access.key).is_ok();
            let times = (operation.call, operation.back);
            let look = |access| Look { access, call: times.0, back: times.1 };
            into.extend(history.each(&operation).filter(of_keys).map(look));
        };
        let mut staying: Vec<Look> = Vec::new();
        for (at, operation) in self.left.iter().enumerate() {
            if !places.contains(&at) || *operation == self.culprit {
                looks(*operation, &mut staying);
            }
        }
        let mut removed: Vec<u32> = Vec::new();
        let mut tried: Vec<Look> = Vec::new();
        // Iterate backwards: a retained write may depend on an earlier one. Reads are always
        // removed, so they pin nothing.
        let writes = |at: u32| {
            let operation = self.seen(&history.operations[at as usize]);
            history.each(&operation).any(|access| changes(&access))
        };
        let all = places.rev().map(|at| self.left[at]).filter(|at| *at != self.culprit);
        for at in all {
            tried.clear();
            looks(at, &mut tried);
            let stays =
                |write: &Look| changes(&write.access) && write.is_looked_for(&staying, history);
            if writes(at) && tried.iter().any(stays) {
                staying.append(&mut tried);
            } else {
                removed.push(at);
            }
        }
        removed
    }

    /// Treats an operation that returns after `until` as open.
    fn seen(&self, operation: &Operation) -> Operation {
        let mut operation = *operation;
        if operation.back > self.until {
            (operation.output, operation.back) = (Output::Unknown, OPEN);
        }
        operation
    }
}

struct Look {
    access: Access,
    call: u32,
    back: u32,
}

impl Look {
    /// Whether any of `others` prevents removing this write.
    fn is_looked_for(&self, others: &[Self], history: &History) -> bool {
        let key = self.access.key;
        let all = || others.iter().filter(|other| other.access.key == key);
        let later = all().filter(|other| other.call > self.back && overwrites(&other.access));
        let mine = wrote(&self.access);
        let again = mine.is_some()
            && all().any(|other| other.call > self.call && wrote(&other.access) == mine);
        let gone = later.map(|other| other.back).min().filter(|_| again).unwrap_or(OPEN);
        all().any(|other| other.call < gone && hinders(&self.access, &other.access, history))
    }
}

fn changes(access: &Access) -> bool {
    access.input != Input::Get && !matches!(access.output, Output::Differs | Output::Found(_))
}

/// Whether the access definitely replaced the previous value.
fn overwrites(access: &Access) -> bool {
    matches!(access.input, Input::Put(_) | Input::Delete | Input::Cas(..))
        && access.output == Output::Done
}

/// The resulting value, if independent of the previous one.
fn wrote(access: &Access) -> Option<Symbol> {
    match access.input {
        Input::Put(value) | Input::Cas(_, value) if changes(access) => Some(value),
        Input::Delete => Some(ABSENT),
        _ => None,
    }
}

/// Whether the result of `other` may depend on `write`.
fn hinders(write: &Access, other: &Access, history: &History) -> bool {
    let text = |word: Symbol| history.words.text(word);
    // The value that `other` read or compared with.
    let looks = match (other.input, other.output) {
        (Input::Get | Input::Cas(..), Output::Found(found)) => Some(found),
        (Input::Cas(from, _), Output::Done | Output::Unknown) => Some(from),
        // Negative and versioned reads may depend on any write.
        (_, Output::Differs) | (Input::PutAt(..), _) | (_, Output::FoundAt(..)) => return true,
        _ => None,
    };
    let Some(looks) = looks else { return false };
    if let Input::Append(more) = write.input {
        return text(looks).contains(text(more));
    }
    let Some(wrote) = wrote(write) else { return true };
    wrote == looks || wrote == ABSENT || looks != ABSENT && text(looks).starts_with(text(wrote))
}
