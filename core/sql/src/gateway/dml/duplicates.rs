//! Decides what becomes of new rows whose unique keys are taken, once `key_locks` has locked and
//! probed those keys. A statement with an ON CONFLICT target goes through `on_conflict` first.
//!
//! A key can be taken by a stored row, or by an earlier row of the same statement. The new rows are
//! therefore considered in order, as if they were inserted one at a time. Depending on the
//! statement's `ConflictResolution`, a duplicate is an error, is skipped, or replaces the row that
//! has the key.
//!
//! For example, a table holds the key 1, and a statement inserts the rows (1, a), (2, b) and
//! (2, c). A plain INSERT fails at the first. INSERT OR IGNORE stores only (2, b). REPLACE deletes
//! the stored row, and stores (1, a) and (2, c).

use super::write::{Probe, RowLocation, WriteCommand, WriteExecution};
use crate::shard::ProbedRow;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Index, Key};
use shardlab_sql_query::executor::{Interned, KeyInterner};
use shardlab_sql_query::storage::row_id;
use shardlab_sql_syntax::statement::ConflictResolution;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value};

/// The row's key in a unique index. `None` if the key contains a NULL, because such a key equals no
/// other and cannot conflict.
pub(super) fn unique_key(index: &Index, row: &Row) -> Option<Key> {
    let key = index.key(row);
    if key.iter().any(Value::is_null) { None } else { Some(key) }
}

/// The values of a key, and the position of its index among the table's indexes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct IndexedKey {
    pub(super) index: usize,
    pub(super) key: Key,
}

/// The keys that the accepted new rows of a statement have in one unique index.
#[derive(Default)]
struct NewKeys {
    keys: KeyInterner,
    /// By key ID, the position of the latest new row with that key.
    rows: Vec<usize>,
}

impl NewKeys {
    fn find_row(&self, key: &[Value]) -> Option<usize> {
        self.keys.find(key).map(|key_id| self.rows[key_id])
    }

    fn insert(&mut self, key: &[Value], row_position: usize) {
        let Interned { id, is_new } = self.keys.intern(key);
        if is_new {
            self.rows.push(row_position);
        } else {
            self.rows[id] = row_position;
        }
    }
}

impl WriteExecution {
    /// A duplicate in an unfinished index is always an error. Its job may yet roll back, and could
    /// not restore a row that had been skipped or replaced because of the index.
    fn resolution_in(&self, index: &Index) -> ConflictResolution {
        if index.state.is_public() {
            self.options.default_resolution
        } else {
            ConflictResolution::Fail
        }
    }

    /// Returns, for each index, the keys of the probed rows that will remain. REPLACE leaves none,
    /// because it deletes those rows here.
    fn surviving_keys(&mut self, probes: &[Probe], found: Vec<Vec<ProbedRow>>) -> Vec<KeyInterner> {
        let indexes = &self.table.indexes;
        let mut keys: Vec<KeyInterner> = indexes.iter().map(|_| KeyInterner::default()).collect();
        let mut deleted_ids: BTreeSet<i64> =
            self.changes.deleted_locations.iter().map(|location| location.row_id).collect();
        for (&Probe { shard, index_position }, rows) in probes.iter().zip(found) {
            for ProbedRow { row, .. } in rows {
                let row_id = row_id(&row);
                if deleted_ids.contains(&row_id) {
                    continue;
                }
                if self.resolution_in(&indexes[index_position]) == ConflictResolution::Replace {
                    deleted_ids.insert(row_id);
                    self.changes.deleted_locations.push(RowLocation { shard, row_id });
                    self.changes.replaced.push(row);
                } else {
                    keys[index_position].intern(&indexes[index_position].key(&row));
                }
            }
        }
        keys
    }

    /// Fails, skips or replaces on duplicate keys, both against existing rows and among the new
    /// ones.
    pub(super) fn resolve_conflicts(
        &mut self,
        probes: &[Probe],
        found: Vec<Vec<ProbedRow>>,
    ) -> SqlResult<()> {
        let table = Rc::clone(&self.table);
        let existing_keys = self.surviving_keys(probes, found);
        let mut new_keys: Vec<NewKeys> = table.indexes.iter().map(|_| NewKeys::default()).collect();
        let updated_ids: BTreeSet<i64> = self.changes.after_update.iter().map(row_id).collect();
        // The accepted rows. An entry becomes `None` when a later row replaces it.
        let mut inserted: Vec<Option<Row>> = Vec::with_capacity(self.changes.inserted.len());
        'rows: for row in core::mem::take(&mut self.changes.inserted) {
            let keys: Vec<IndexedKey> = self
                .unique_indexes()
                .filter_map(|index| {
                    Some(IndexedKey { index, key: unique_key(&table.indexes[index], &row)? })
                })
                .collect();
            for IndexedKey { index, key } in &keys {
                let is_stored = existing_keys[*index].find(key).is_some();
                // An earlier new row no longer holds its keys once it has been replaced.
                let earlier =
                    new_keys[*index].find_row(key).filter(|position| inserted[*position].is_some());
                if !is_stored && earlier.is_none() {
                    continue;
                }
                match self.resolution_in(&table.indexes[*index]) {
                    ConflictResolution::Fail => {
                        return Err(table.unique_violation(&table.indexes[*index], key));
                    }
                    // A skipped row would keep its old key, which an accepted row may have taken.
                    ConflictResolution::Ignore if self.command == WriteCommand::Update => {
                        let message = "UPDATE OR IGNORE cannot skip a conflicting row";
                        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
                    }
                    // Skipping the result of DO UPDATE would lose the row, since its old version
                    // is deleted. SQLite fails here too.
                    ConflictResolution::Ignore if updated_ids.contains(&row_id(&row)) => {
                        return Err(table.unique_violation(&table.indexes[*index], key));
                    }
                    ConflictResolution::Ignore => continue 'rows,
                    // `surviving_keys` has already deleted any stored row with this key.
                    ConflictResolution::Replace => {
                        if let Some(earlier) = earlier {
                            inserted[earlier] = None;
                            self.changes.superseded_count += 1;
                        }
                    }
                }
            }
            for IndexedKey { index, key } in &keys {
                new_keys[*index].insert(key, inserted.len());
            }
            inserted.push(Some(row));
        }
        self.changes.inserted = inserted.into_iter().flatten().collect();
        if self.command == WriteCommand::Insert {
            self.affected_rows = self.changes.inserted.len();
        }
        Ok(())
    }
}
