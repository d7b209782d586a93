//! What the online checker knows about rows: their values, and when they did not exist.
//!
//! The engine logs the versions that a read found, but not finding a row is an observation too. If
//! T1 scans the table and T2 then inserts a row, T1 must precede T2. The catalog expresses this as
//! an ordinary read: T1 read the row's imaginary version `BEFORE_INSERT`, which T2 overwrote.
//!
//! The engine's log lists the tombstones of deleted rows, so a row that it omits was either not
//! inserted yet, or is one of the initial rows and has wrongly vanished.

use super::exact_check::LoggedRead;
use crate::system::message::WrittenVersion;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_isolation::{Key, Value, VersionId};
use shardlab_storage::{CowTree, OrderedStore};

/// The version of a row that has never been inserted. The engine's IDs start at 1.
pub(crate) const BEFORE_INSERT: VersionId = 0;

/// Identifies a version of a row. The versions of one row sort together, oldest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct VersionKey {
    pub(crate) key: Key,
    pub(crate) version: VersionId,
}

/// Removes the row's entries before `version`, and returns whether there were any.
pub(crate) fn delete_versions_before<V: Clone>(
    tree: &mut CowTree<VersionKey, V>,
    key: Key,
    version: VersionId,
) -> bool {
    let older: Vec<VersionKey> = tree
        .scan(VersionKey { key, version: BEFORE_INSERT }..VersionKey { key, version })
        .map(|(id, _)| *id)
        .collect();
    for id in &older {
        tree.delete(id);
    }
    !older.is_empty()
}

/// The rows of a database since it last opened.
#[derive(Clone, Debug, Default)]
pub(crate) struct RowCatalog {
    /// Indexed by key.
    initial_rows: Rc<[WrittenVersion]>,
    /// Every row that has had a version, committed or not.
    keys: BTreeSet<Key>,
    /// The value of every version that has not been pruned; `None` for a tombstone.
    values: CowTree<VersionKey, Option<Value>>,
}

impl RowCatalog {
    pub(crate) fn new(initial_rows: Rc<[WrittenVersion]>) -> Self {
        let mut catalog = Self::default();
        for (key, row) in (0..).zip(initial_rows.iter()) {
            catalog.record_write(key, row.version, row.value);
        }
        catalog.initial_rows = initial_rows;
        catalog
    }

    pub(crate) fn record_write(&mut self, key: Key, version: VersionId, value: Option<Value>) {
        self.keys.insert(key);
        self.values.put((VersionKey { key, version }, value));
    }

    /// Forgets the values of the row's versions before `oldest_needed`.
    pub(crate) fn prune(&mut self, key: Key, oldest_needed: VersionId) {
        delete_versions_before(&mut self.values, key, oldest_needed);
    }

    /// `None` if the row does not exist in this version.
    pub(crate) fn value(&self, key: Key, version: VersionId) -> Option<Value> {
        self.values.get(&VersionKey { key, version }).and_then(|(_, value)| *value)
    }

    /// The row as it was when the database opened; `None` if it was inserted later.
    pub(crate) fn initial_row(&self, key: Key) -> Option<&WrittenVersion> {
        self.initial_rows.get(usize::try_from(key).ok()?)
    }

    /// The access log has no names, so a row that was inserted later goes by its number.
    pub(crate) fn row_name(&self, key: Key) -> String {
        self.initial_row(key)
            .map_or_else(|| format!("row {}", key + 1), |row| String::from(&*row.row))
    }

    /// The rows that the read covered, but of which it saw no version, not even a tombstone.
    pub(crate) fn missing_rows(&self, read: LoggedRead<'_>) -> Vec<Key> {
        let mut found: Vec<Key> = read.visible.iter().map(|seen| seen.key).collect();
        found.sort();
        let bounds = read.filter.bounds();
        let in_bounds =
            self.keys.range(bounds.first..).copied().take_while(|key| *key <= bounds.last);
        in_bounds
            .filter(|key| read.filter.covers_key(*key) && found.binary_search(key).is_err())
            .collect()
    }
}
