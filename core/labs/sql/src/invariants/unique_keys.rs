//! Finds duplicate keys among row versions that are about to be pruned.
//!
//! A duplicate may exist only briefly, so the final state need not show it. Sorting a whole table
//! before each pruning would take ever longer. The checker therefore keeps the keys that each
//! unique index had at the horizon, and applies each commit to them as the horizon passes it.
//!
//! A commit first releases its old keys and then claims its new ones. For example, a transaction
//! that swaps the keys of two rows creates no duplicate. `pruning` defines *horizon*.

use alloc::rc::Rc;
use core::cmp::Ordering;
use shardlab_sql::Value;
use shardlab_sql::catalog::Index;
use shardlab_sql::value::Row;
use shardlab_storage::{CowTree, OrderedStore};

/// Some columns of a row. The row is shared with its table, so that a key needs no allocation.
#[derive(Clone, Debug)]
struct Key {
    row: Row,
    columns: Rc<[usize]>,
}

impl Key {
    fn values(&self) -> impl Iterator<Item = &Value> {
        self.columns.iter().map(|position| &self.row[*position])
    }
}

impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        self.values().cmp(other.values())
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Key {}

/// The keys of one unique index at the horizon.
#[derive(Clone, Debug)]
pub(super) struct UniqueKeys {
    pub(super) index: Rc<Index>,
    columns: Rc<[usize]>,
    row_counts: CowTree<Key, u32>,
}

impl UniqueKeys {
    pub(super) fn new(index: &Index) -> Self {
        Self {
            index: Rc::new(index.clone()),
            columns: index.columns[..].into(),
            row_counts: CowTree::default(),
        }
    }

    /// `None` if the key has a NULL, and so conflicts with no other.
    fn key(&self, row: &Row) -> Option<Key> {
        let key = if self.index.is_unique_key() {
            Key { row: Rc::clone(row), columns: Rc::clone(&self.columns) }
        } else {
            let computed = self.index.key(row);
            Key { columns: (0..computed.len()).collect(), row: computed.into() }
        };
        let has_null = key.values().any(Value::is_null);
        (!has_null).then_some(key)
    }

    pub(super) fn has_same_key(&self, before: &Row, after: &Row) -> bool {
        self.key(before) == self.key(after)
    }

    /// Adds the key of `row`, and returns whether it was free.
    pub(super) fn claim(&mut self, row: &Row) -> bool {
        let Some(key) = self.key(row) else { return true };
        let Some((key, count)) = self.row_counts.put((key, 1)) else { return true };
        self.row_counts.put((key, count + 1));
        false
    }

    pub(super) fn release(&mut self, row: &Row) {
        if let Some(key) = self.key(row)
            && let Some((key, count)) = self.row_counts.delete(&key)
            && count > 1
        {
            self.row_counts.put((key, count - 1));
        }
    }
}
