//! Checks `identical-copies`, using only the changes that the shards committed.
//!
//! The `copy` part spreads the reads of a hot row by keeping a *copy* of it on every shard, in a
//! *side table*. Every write to the *original* in the *base table* must update or delete that copy
//! in the same transaction, or else reads would return old values.
//!
//! The shards apply a commit at different times, so a copy on one shard may briefly differ from the
//! original on another. But the shard of the original also holds a copy, and one commit there must
//! change both or neither. The checker compares those two after each commit on that shard.
//!
//! For example, if a commit on s1 raises the likes of post 1 to 6 and leaves its copy at 5, the
//! invariant is violated at once, even if a later write makes the two equal again.
//!
//! ALTER TABLE changes rows without a commit, so all copies are compared again after each schema
//! change, and once more at the end.
//!
//! The module `copy` explains how the copies are made and updated.

use super::copy::{has_same_type, is_complete};
use super::observer::CheckedTables;
use crate::renames::FollowedTable;
use crate::shape::literal;
use crate::{StoredRow, Tables, Verdict};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use shardlab_base::number::pluralize;
use shardlab_sql::Value;
use shardlab_sql::shard::{Change, RowWrite, SharedChange};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;

/// A row of the base table, and the shard that stores it.
#[derive(Clone, Debug)]
struct Original {
    shard: usize,
    row: Row,
}

/// The newest committed version of a key's copy.
#[derive(Clone, Debug)]
struct CopyVersion {
    committed_at: Timestamp,
    /// Whether that commit created the copy.
    is_new: bool,
    /// `None` if the copy has been deleted.
    row: Option<Row>,
    /// The version of the side table whose columns `row` has.
    table_version: u32,
}

/// Checks `identical-copies`, by following the committed versions of each copy and its original.
#[derive(Clone, Debug, Default)]
pub(super) struct CopyChecker {
    /// The number of row writes to the side table, summed over all shards.
    pub copy_writes: u64,
    copies: BTreeMap<Value, CopyVersion>,
    /// The originals of the keys in `copies`.
    originals: BTreeMap<Value, Original>,
    /// The number of changes to an original that were compared with an existing copy.
    compared_changes: u64,
    /// Whether a copy was compared with its original in the commit that created it.
    has_compared_new_copy: bool,
    /// The trace event of the latest schema change, or of the latest write to either table.
    pub changed_seq: u32,
    pub violation: Option<Verdict>,
}

/// Compares the columns that the tables share under their present or former names.
///
/// Columns are paired in one of two ways. While the side table has all names and types of the base
/// table, reads are served from it by name, so columns are paired by their present names.
/// Otherwise, each column is paired with the one from which it was made, even if another has taken
/// over that name. A column whose type has changed in only one table is not compared, because no
/// read is served from it.
fn shared_columns_match(checked: &CheckedTables, original: &Row, copy: &Row) -> bool {
    let CheckedTables { base, side, .. } = checked;
    let (Some(base_table), Some(side_table)) = (&base.table, &side.table) else { return true };
    let is_served = is_complete(base_table, side_table);
    let position =
        if is_served { FollowedTable::position } else { FollowedTable::original_position };
    side.column_names().all(|name| {
        let (Some(in_base), Some(in_side)) = (position(base, name), position(side, name)) else {
            return true;
        };
        original.get(in_base) == copy.get(in_side)
            || !has_same_type(&base_table.columns[in_base], &side_table.columns[in_side])
    })
}

/// Whether a row must change its key in order to move, which is so until the table is resharded.
fn is_sharded_by_key(checked: &CheckedTables) -> bool {
    let key = checked.base.position(&checked.key_column);
    checked.base.table.as_ref().is_some_and(|table| table.sharding.columns == key.as_slice())
}

/// The key of the row that `change` concerns, or `None` if it is a change to another table.
fn changed_key<'c>(table: &FollowedTable, column: &str, change: &'c Change) -> Option<&'c Value> {
    if !table.is_target_of(change) {
        return None;
    }
    let row = change.before.as_ref().or(change.after.row())?;
    table.field(row, column)
}

impl CopyChecker {
    /// Checks one shard's share of a commit. The changes to copies are recorded first, so that each
    /// changed original is compared with its copy as the same commit left it. A last pass finds
    /// writes to the copies alone. `seq` is the trace event that a violation points to.
    pub(super) fn on_commit(
        &mut self,
        checked: &CheckedTables,
        shard: usize,
        changes: &[SharedChange],
        seq: u32,
    ) {
        let CheckedTables { base, side, key_column } = checked;
        for change in changes {
            if let Some(key) = changed_key(side, key_column, change) {
                self.record_copy(key, change);
                self.changed_seq = seq;
            }
        }
        for change in changes {
            if let Some(key) = changed_key(base, key_column, change) {
                self.on_original_changed(checked, shard, key, change, seq);
                self.changed_seq = seq;
            }
        }
        for change in changes {
            if let Some(key) = changed_key(side, key_column, change) {
                self.check_written_copy(checked, shard, key, change, seq);
            }
        }
    }

    /// Records a change to the copy of `key`. A slow shard may report an older version after
    /// another shard has reported a newer one, and the newer one is then kept.
    fn record_copy(&mut self, key: &Value, change: &Change) {
        self.copy_writes += 1;
        if self.copies.get(key).is_none_or(|known| known.committed_at <= change.timestamp) {
            let row = change.after.row().cloned();
            let is_new = change.before.is_none();
            let version = CopyVersion {
                committed_at: change.timestamp,
                is_new,
                row,
                table_version: change.table_version,
            };
            self.copies.insert(key.clone(), version);
        }
    }

    /// Compares a written copy with its original, if `shard` stores that. This finds a write to the
    /// copies alone, which could be undone before the original next changes.
    fn check_written_copy(
        &mut self,
        checked: &CheckedTables,
        shard: usize,
        key: &Value,
        change: &Change,
        seq: u32,
    ) {
        if let Some(original) = self.originals.get(key)
            && original.shard == shard
            && change
                .after
                .row()
                .is_some_and(|copy| !shared_columns_match(checked, &original.row, copy))
        {
            let text = format!("a write made the copies of key {} differ", literal(key));
            self.violation.get_or_insert(Verdict::Violated(text, seq));
        }
    }

    /// Follows the original row of `key`, and compares it with its copy.
    fn on_original_changed(
        &mut self,
        checked: &CheckedTables,
        shard: usize,
        key: &Value,
        change: &Change,
        seq: u32,
    ) {
        let Some(version) = self.copies.get(key) else { return };
        // A row leaves its shard for one of two reasons. If the table is sharded by the key, the
        // key has changed, and the old key is treated like a deleted one below. Otherwise the row
        // keeps its key, and is compared when its new shard applies this commit. The new shard may
        // have done so already, so the original is forgotten only if it is still recorded here.
        if matches!(change.after, RowWrite::MoveTo(_)) && !is_sharded_by_key(checked) {
            if self.originals.get(key).is_some_and(|original| original.shard == shard) {
                self.originals.remove(key);
            }
            return;
        }
        let has_key = |row: &&Row| checked.base.field(row, &checked.key_column) == Some(key);
        let row = change.after.row().filter(has_key);
        match row {
            Some(row) => self.originals.insert(key.clone(), Original { shard, row: row.clone() }),
            None => self.originals.remove(key),
        };
        // A copy from a later commit says nothing about this one.
        if version.committed_at > change.timestamp {
            return;
        }
        let Some(copy) = &version.row else { return };
        // The commit that creates a copy also rewrites the original, only to lock it. That commit
        // does not show that writes keep the copy current, so it is counted separately.
        if version.is_new && version.committed_at == change.timestamp {
            self.has_compared_new_copy = true;
        } else {
            self.compared_changes += 1;
        }
        // A copy is also stale if its original is gone.
        if !row.is_some_and(|row| shared_columns_match(checked, row, copy)) {
            let text = format!("a write to key {} left its copies stale", literal(key));
            self.violation.get_or_insert(Verdict::Violated(text, seq));
        }
    }

    /// Compares all copies with their originals, and reloads the latter.
    pub(super) fn on_schema_change(&mut self, checked: &CheckedTables, tables: Tables<'_>) {
        if let Some(key) = self.stale_key(checked, tables) {
            let text = format!("the copies of key {key} were stale after a schema change");
            self.violation.get_or_insert(Verdict::Violated(text, self.changed_seq));
        }
        if let Some(side) = &checked.side.table {
            for copy in self.copies.values_mut() {
                let written_in = core::mem::replace(&mut copy.table_version, side.version.number);
                copy.row =
                    copy.row.as_ref().map(|row| side.version.upgrade(row, written_in).into_owned());
            }
        }
        // The originals may have other columns now, or lie on other shards.
        self.originals.clear();
        for StoredRow { shard, row } in tables.rows(checked.base.name()) {
            let key = checked.base.field(row, &checked.key_column);
            if let Some(key) = key.filter(|key| self.copies.contains_key(*key)) {
                self.originals.insert(key.clone(), Original { shard, row: row.clone() });
            }
        }
    }

    /// The key of a copy that equals no original, as a literal.
    fn stale_key(&self, checked: &CheckedTables, tables: Tables<'_>) -> Option<String> {
        let CheckedTables { base, side, key_column } = checked;
        let has_original = |copy: &Row| {
            tables.rows(base.name()).any(|stored| shared_columns_match(checked, stored.row, copy))
        };
        // A commit that some shard has yet to apply may have reached only the copy or the original.
        let is_settled = |copy: &Row| {
            let newest = side.field(copy, key_column).and_then(|key| self.copies.get(key));
            newest.is_none_or(|version| version.committed_at < tables.settled_before())
        };
        let mut copies = tables.rows(side.name()).map(|stored| stored.row);
        let stale = copies.find(|copy| is_settled(copy) && !has_original(copy))?;
        side.field(stale, key_column).map(literal)
    }

    /// Compares the final rows. The caller must report any earlier `violation` itself.
    pub(super) fn verdict(&self, checked: &CheckedTables, tables: Tables<'_>) -> Verdict {
        if let Some(key) = self.stale_key(checked, tables) {
            let text = format!("the copies of key {key} ended up stale");
            return Verdict::Violated(text, self.changed_seq);
        }
        match self.compared_changes {
            0 if self.has_compared_new_copy => Verdict::Holds(
                "the copies matched when they were created; no write updated them".into(),
            ),
            0 => Verdict::Untested("no row was copied"),
            count => Verdict::Holds(format!(
                "the copies matched after {}",
                pluralize(count, "row change")
            )),
        }
    }
}
