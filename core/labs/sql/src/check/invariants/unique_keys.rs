//! Finds duplicate keys among row versions that are about to be pruned.
//!
//! A duplicate may exist only briefly, so the final state need not show it. Sorting a whole table
//! before each pruning would take ever longer. The checker therefore keeps the keys that each
//! unique index had at the horizon, and applies each commit to them as the horizon passes it.
//!
//! A commit first releases its old keys and then claims its new ones. For example, a transaction
//! that swaps the keys of two rows creates no duplicate. `pruning` defines *horizon*.

use alloc::rc::Rc;
use shardlab_sql::Value;
use shardlab_sql::catalog::Index;
use shardlab_sql::shard::KeyValues;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;
use shardlab_storage::{CowTree, OrderedStore};

/// The keys of one unique index at the horizon.
#[derive(Clone, Debug)]
pub(super) struct UniqueKeys {
    pub(super) index: Rc<Index>,
    /// Earlier snapshots predate the index, and may have duplicates.
    pub(super) since: Timestamp,
    /// The rows that existed at `since` have yet to be searched for duplicates.
    pub(super) has_unchecked_rows: bool,
    /// The number of rows that have each key. More than one is a duplicate.
    row_counts: CowTree<KeyValues, u32>,
}

impl UniqueKeys {
    pub(super) fn new(index: &Index) -> Self {
        Self {
            index: Rc::new(index.clone()),
            since: Timestamp::ZERO,
            has_unchecked_rows: false,
            row_counts: CowTree::default(),
        }
    }

    /// The same keys under the next definition of their index.
    pub(super) fn redefined(&self, index: &Index) -> Self {
        Self { index: Rc::new(index.clone()), ..self.clone() }
    }

    /// `None` if the key has a NULL, and so conflicts with no other.
    fn key(&self, row: &Row) -> Option<KeyValues> {
        let values = self.index.key(row);
        let has_null = values.iter().any(Value::is_null);
        (!has_null).then(|| KeyValues::new(values.iter()))
    }

    pub(super) fn has_same_key(&self, before: &Row, after: &Row) -> bool {
        // Most updates leave the key's columns alone, which shows without building the keys.
        let index = &self.index;
        let is_untouched = index.key_exprs.is_empty()
            && index.predicate.is_none()
            && index.columns.iter().all(|position| before[*position] == after[*position]);
        is_untouched || self.key(before) == self.key(after)
    }

    /// Adds the key of `row`, and returns whether it was free.
    pub(super) fn claim(&mut self, row: &Row) -> bool {
        let Some(key) = self.key(row) else { return true };
        // `put` returns the entry that it replaced, so a free key costs only one lookup.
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
