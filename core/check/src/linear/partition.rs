//! Splits a history into partitions whose linearizability can be checked independently.
//!
//! Operations on different keys do not constrain each other, and many small searches are far
//! cheaper than one large one. A batch, however, takes effect on all of its keys at one instant, so
//! those keys must be searched together. A union-find structure over the keys of all batches yields
//! the partitions. For example, batches on `x, y` and on `y, z` put these three keys in one
//! partition, while a key `w` that no batch touches has its own.
//!
//! Searching several keys together is expensive, so each of them is first searched alone. That
//! cannot show the partition to be linearizable, but it finds most violations cheaply.

use super::Verdict;
use crate::history::{History, Output};
use crate::symbol::Symbol;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

/// The operations on one key, or on keys connected by batches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyPartition {
    pub keys: Vec<Symbol>,
    /// Indexes into the history, in call order.
    pub operations: Vec<u32>,
    /// `None` until the partition has been searched.
    pub verdict: Option<Verdict>,
    /// The linearization found, as indexes into the history. An operation that never returned is
    /// included if it takes effect in this order, even if another order could do without it.
    /// Operations that neither change nor report a value are omitted.
    pub linearization: Vec<u32>,
}

/// A search to run. `partition` is an index into the list of partitions.
#[derive(Clone, Debug)]
pub(super) enum Task {
    WholePartition {
        partition: usize,
    },
    /// The projection of a multi-key partition onto one key. If the projection is not
    /// linearizable, neither is the partition.
    KeyProjection {
        partition: usize,
        key: Symbol,
        operations: Vec<u32>,
    },
}

/// The part of a history that a task searches.
pub(super) struct Scope<'t> {
    pub(super) keys: &'t [Symbol],
    /// Indexes into the history, in call order.
    pub(super) operations: &'t [u32],
}

/// Returns the partitions, smallest first.
pub(super) fn partitions(history: &History) -> Vec<KeyPartition> {
    let mut sets = KeyUnionFind::new(history);
    let mut partitions: Vec<KeyPartition> = Vec::new();
    // For the root key of each set, the index of its partition.
    let mut partition_of: Vec<Option<usize>> = alloc::vec![None; history.symbols.len()];
    for (operation, index) in history.operations.iter().zip(0..) {
        let root = sets.root(operation.key);
        let partition = *partition_of[root.0 as usize].get_or_insert_with(|| {
            partitions.push(KeyPartition {
                keys: sets.component(root),
                operations: Vec::new(),
                verdict: None,
                linearization: Vec::new(),
            });
            partitions.len() - 1
        });
        partitions[partition].operations.push(index);
    }
    partitions.sort_by(|left, right| {
        (left.operations.len(), &left.keys).cmp(&(right.operations.len(), &right.keys))
    });
    partitions
}

/// Schedules each partition, preceded by its single-key projections if it has several keys.
pub(super) fn tasks(history: &History, partitions: &[KeyPartition]) -> VecDeque<Task> {
    let mut tasks = VecDeque::with_capacity(partitions.len());
    for (index, partition) in partitions.iter().enumerate() {
        if partition.keys.len() > 1 {
            let projections = by_key(history, &partition.operations).into_iter();
            tasks.extend(projections.map(|(key, operations)| Task::KeyProjection {
                partition: index,
                key,
                operations,
            }));
        }
        tasks.push_back(Task::WholePartition { partition: index });
    }
    tasks
}

impl Task {
    pub(super) fn partition(&self) -> usize {
        match self {
            Self::WholePartition { partition } | Self::KeyProjection { partition, .. } => {
                *partition
            }
        }
    }

    pub(super) fn scope<'t>(&'t self, partitions: &'t [KeyPartition]) -> Scope<'t> {
        match self {
            Self::WholePartition { partition } => {
                let KeyPartition { keys, operations, .. } = &partitions[*partition];
                Scope { keys, operations }
            }
            Self::KeyProjection { key, operations, .. } => {
                Scope { keys: core::slice::from_ref(key), operations }
            }
        }
    }
}

/// Groups operations by the keys they access.
fn by_key(history: &History, operations: &[u32]) -> BTreeMap<Symbol, Vec<u32>> {
    let mut ops_by_key: BTreeMap<Symbol, Vec<u32>> = BTreeMap::new();
    for index in operations {
        for access in history.accesses_of(&history.operations[*index as usize]) {
            let key_ops = ops_by_key.entry(access.key).or_default();
            if key_ops.last() != Some(index) {
                key_ops.push(*index);
            }
        }
    }
    ops_by_key
}

/// Disjoint sets of keys. Each set is a tree whose root is its smallest key.
struct KeyUnionFind {
    /// A root has no entry.
    parent: BTreeMap<Symbol, Symbol>,
    /// Each root's other members.
    members: BTreeMap<Symbol, Vec<Symbol>>,
}

impl KeyUnionFind {
    /// Unites the keys of every batch that may have taken effect.
    fn new(history: &History) -> Self {
        let mut sets = Self { parent: BTreeMap::new(), members: BTreeMap::new() };
        let batches = history.operations.iter().filter(|operation| operation.is_batch());
        for batch in batches.filter(|operation| operation.output != Output::Failed) {
            for access in history.accesses_of(batch) {
                let (batch_root, access_root) = (sets.root(batch.key), sets.root(access.key));
                if batch_root != access_root {
                    sets.parent.insert(batch_root.max(access_root), batch_root.min(access_root));
                }
            }
        }
        let keys: Vec<Symbol> = sets.parent.keys().copied().collect();
        for key in keys {
            let root = sets.root(key);
            sets.members.entry(root).or_default().push(key);
        }
        sets
    }

    /// Finds the smallest key in the set, with path compression.
    fn root(&mut self, key: Symbol) -> Symbol {
        let mut root = key;
        while let Some(parent) = self.parent.get(&root) {
            root = *parent;
        }
        let mut current = key;
        while current != root {
            current = self.parent.insert(current, root).unwrap_or(root);
        }
        root
    }

    /// All keys in the set of `root`.
    fn component(&self, root: Symbol) -> Vec<Symbol> {
        let members = self.members.get(&root).into_iter().flatten().copied();
        core::iter::once(root).chain(members).collect()
    }
}
