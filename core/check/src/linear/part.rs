//! Splits a history into independently checkable partitions.

use super::Verdict;
use crate::history::{History, Output};
use crate::symbol::Symbol;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

/// The operations on one key, or on keys connected by batches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    pub keys: Vec<Symbol>,
    /// Indexes into the history, in call order.
    pub operations: Vec<u32>,
    pub verdict: Option<Verdict>,
    /// The linearization found. Includes open operations only where needed, and omits those that
    /// neither write nor observe.
    pub order: Vec<u32>,
}

#[derive(Clone, Debug)]
pub(super) enum Task {
    Whole(usize),
    /// The projection of a multi-key partition onto one key: a necessary condition.
    Key(usize, Symbol, Vec<u32>),
}

/// Returns the partitions, smallest first.
pub(super) fn parts(history: &History) -> Vec<Part> {
    let mut joined = Joined::new(history);
    let mut parts: Vec<Part> = Vec::new();
    // Indexed by root key.
    let mut part_of = alloc::vec![usize::MAX; history.words.len()];
    for (operation, at) in history.operations.iter().zip(0..) {
        let first = joined.first(operation.key);
        let part = &mut part_of[first.0 as usize];
        if *part == usize::MAX {
            *part = parts.len();
            parts.push(Part {
                keys: joined.with(first),
                operations: Vec::new(),
                verdict: None,
                order: Vec::new(),
            });
        }
        parts[*part].operations.push(at);
    }
    parts.sort_by(|one, two| {
        (one.operations.len(), &one.keys).cmp(&(two.operations.len(), &two.keys))
    });
    parts
}

/// Schedules each partition, preceded by its single-key projections if it has several keys.
pub(super) fn tasks(history: &History, parts: &[Part]) -> VecDeque<Task> {
    let mut tasks = VecDeque::with_capacity(parts.len());
    for (at, part) in parts.iter().enumerate() {
        if part.keys.len() > 1 {
            let of_keys = by_key(history, &part.operations).into_iter();
            tasks.extend(of_keys.map(|(key, operations)| Task::Key(at, key, operations)));
        }
        tasks.push_back(Task::Whole(at));
    }
    tasks
}

impl Task {
    pub(super) fn part(&self) -> usize {
        match self {
            Self::Whole(part) | Self::Key(part, ..) => *part,
        }
    }

    /// The keys and operations to search.
    pub(super) fn about<'t>(&'t self, parts: &'t [Part]) -> (&'t [Symbol], &'t [u32]) {
        match self {
            Self::Whole(part) => (&parts[*part].keys, &parts[*part].operations),
            Self::Key(_, key, operations) => (core::slice::from_ref(key), operations),
        }
    }
}

/// Groups operations by the keys they access.
fn by_key(history: &History, operations: &[u32]) -> BTreeMap<Symbol, Vec<u32>> {
    let mut found: BTreeMap<Symbol, Vec<u32>> = BTreeMap::new();
    for at in operations {
        for access in history.each(&history.operations[*at as usize]) {
            let of_key = found.entry(access.key).or_default();
            if of_key.last() != Some(at) {
                of_key.push(*at);
            }
        }
    }
    found
}

struct Joined {
    nearer: BTreeMap<Symbol, Symbol>,
    /// Each root's other members.
    others: BTreeMap<Symbol, Vec<Symbol>>,
}

impl Joined {
    /// Unites the keys of every batch that may have taken effect.
    fn new(history: &History) -> Self {
        let mut joined = Self { nearer: BTreeMap::new(), others: BTreeMap::new() };
        let batches = history.operations.iter().filter(|operation| operation.is_batch());
        for batch in batches.filter(|operation| operation.output != Output::Never) {
            for access in history.each(batch) {
                let (one, other) = (joined.first(batch.key), joined.first(access.key));
                if one != other {
                    joined.nearer.insert(one.max(other), one.min(other));
                }
            }
        }
        let keys: Vec<Symbol> = joined.nearer.keys().copied().collect();
        for key in keys {
            let first = joined.first(key);
            joined.others.entry(first).or_default().push(key);
        }
        joined
    }

    /// Finds the smallest key in the set, with path compression.
    fn first(&mut self, key: Symbol) -> Symbol {
        let mut first = key;
        while let Some(nearer) = self.nearer.get(&first) {
            first = *nearer;
        }
        let mut at = key;
        while at != first {
            at = self.nearer.insert(at, first).unwrap_or(first);
        }
        first
    }

    /// All keys in the set of `root`.
    fn with(&self, first: Symbol) -> Vec<Symbol> {
        let others = self.others.get(&first).into_iter().flatten().copied();
        core::iter::once(first).chain(others).collect()
    }
}
