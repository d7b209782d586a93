//! What the online checker knows about rows: their values, and when they did not exist.
//!
//! The engine logs the versions that a read found, but not finding a row is an observation too. If
//! T1 scans the table and T2 then inserts a row, T1 must precede T2. The catalog expresses this as
//! an ordinary read: T1 read the row's imaginary version `BEFORE_INSERT`, which T2 overwrote. In
//! the same way, a read that misses a deleted row has read its tombstone, even if garbage
//! collection has removed that from the engine.

use super::message::WrittenVersion;
use super::window::{LoggedRead, WorkloadTxn};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_isolation::{Key, Value, VersionId};
use shardlab_storage::{CowTree, OrderedStore};

/// The version of a row that has never been inserted. The engine's IDs start at 1.
pub(super) const BEFORE_INSERT: VersionId = 0;

/// A row that a read covered but did not find.
#[derive(Clone, Copy, Debug)]
pub(super) struct MissingRow {
    pub(super) key: Key,
    pub(super) absence: Absence,
}

/// The explanation of a missing row.
#[derive(Clone, Copy, Debug)]
pub(super) enum Absence {
    /// The read saw this tombstone, or `BEFORE_INSERT`.
    Version(VersionId),
    /// The row was deleted while the reader ran. The read may have seen the state before the insert
    /// or after the deletion, so neither dependency is certain.
    Ambiguous,
    /// The row existed from the start and was never deleted, so the read is wrong.
    Vanished,
}

/// A committed deletion.
#[derive(Clone, Copy, Debug)]
struct Tombstone {
    version: VersionId,
    /// The number of the deleting transaction.
    writer: u64,
}

/// The rows of a database since it last opened.
#[derive(Clone, Debug, Default)]
pub(super) struct RowCatalog {
    /// Indexed by key.
    initial_rows: Rc<[WrittenVersion]>,
    /// Every row that has had a version, committed or not.
    keys: BTreeSet<Key>,
    values: CowTree<(Key, VersionId), Option<Value>>,
    /// Each row's deletions, in commit order.
    tombstones: BTreeMap<Key, Vec<Tombstone>>,
}

impl RowCatalog {
    pub(super) fn new(initial_rows: Rc<[WrittenVersion]>) -> Self {
        let mut catalog = Self::default();
        for (key, row) in (0..).zip(initial_rows.iter()) {
            catalog.record_write(key, row.version, row.value);
        }
        catalog.initial_rows = initial_rows;
        catalog
    }

    pub(super) fn record_write(&mut self, key: Key, version: VersionId, value: Option<Value>) {
        self.keys.insert(key);
        self.values.put(((key, version), value));
    }

    /// Notes that the transaction with the number `writer` committed this version.
    pub(super) fn record_commit(&mut self, key: Key, version: VersionId, writer: u64) {
        if self.value(key, version).is_none() {
            self.tombstones.entry(key).or_default().push(Tombstone { version, writer });
        }
    }

    /// `None` if the row does not exist in this version.
    pub(super) fn value(&self, key: Key, version: VersionId) -> Option<Value> {
        self.values.get(&(key, version)).and_then(|(_, value)| *value)
    }

    pub(super) fn initial_row(&self, key: Key) -> Option<&WrittenVersion> {
        self.initial_rows.get(usize::try_from(key).ok()?)
    }

    /// The access log has no names, so a row that was inserted later goes by its number.
    pub(super) fn row_name(&self, key: Key) -> String {
        self.initial_row(key)
            .map_or_else(|| format!("row {}", key + 1), |row| String::from(&*row.row))
    }

    pub(super) fn missing_rows(
        &self,
        reader: &WorkloadTxn,
        read: LoggedRead<'_>,
    ) -> Vec<MissingRow> {
        let mut found: Vec<Key> = read.visible.iter().map(|(key, _)| *key).collect();
        found.sort();
        let (first, last) = read.filter.bounds();
        let in_bounds = self.keys.range(first..).copied().take_while(|key| *key <= last);
        in_bounds
            .filter(|key| read.filter.covers_key(*key) && found.binary_search(key).is_err())
            .map(|key| MissingRow { key, absence: self.absence(key, reader) })
            .collect()
    }

    fn absence(&self, key: Key, reader: &WorkloadTxn) -> Absence {
        let tombstones = self.tombstones.get(&key).map(Vec::as_slice).unwrap_or_default();
        match tombstones.iter().rfind(|tombstone| tombstone.writer < reader.number) {
            Some(tombstone) if tombstone.writer > reader.began_after => Absence::Ambiguous,
            Some(tombstone) => Absence::Version(tombstone.version),
            None if self.initial_row(key).is_some() => Absence::Vanished,
            None => Absence::Version(BEFORE_INSERT),
        }
    }
}
