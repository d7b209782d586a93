//! Unique-key locks. A write waits for transactions that insert the same key or modify a row that
//! has it.
//!
//! New rows are checked in order, index by index, as if inserted one at a time. A row that would be
//! rejected or skipped anyway does not wait.
//!
//! The gateway, which coordinates statements, holds all locks. A *probe* looks up the new rows'
//! keys in one index on one shard. *Conflict handling* means ON CONFLICT, OR IGNORE or OR REPLACE.
//! `on_conflict` is an ON CONFLICT clause with a conflict target; `default_resolution` covers the
//! other forms, and is `Ignore` for an untargeted DO NOTHING.

use super::Gateway;
use super::lock::LockTarget;
use super::transaction::Transaction;
use super::write::{Probe, WriteExecution, WritePhase};
use crate::error::SqlResult;
use crate::parse::ast::LockStrength;
use crate::parse::statement::ConflictResolution;
use crate::shard::{ShardResponse, TxnId};
use crate::value::Value;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// IDs of the stored rows that have a key, by the index's position in the table and that key.
type ExistingRows = BTreeMap<(usize, Vec<Value>), Vec<i64>>;
/// Tells `try_acquire` that the lock is for a write, as opposed to a locking read.
const MODIFIES_ROW: bool = true;

/// Identifies the key of one new row in one unique index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct KeyPosition {
    /// Position among the inserted rows.
    row: usize,
    /// Position among the table's indexes.
    index: usize,
}

impl Gateway {
    pub(super) fn current_transaction_mut(&mut self) -> Option<&mut Transaction> {
        self.transactions.open.get_mut(&self.current_txn?)
    }
}

impl WriteExecution {
    /// Locks the unique keys of the new rows and records those held by other transactions.
    pub(super) fn lock_unique_keys(&mut self, gateway: &mut Gateway) {
        self.contended_keys.clear();
        let Some(txn_id) = gateway.current_txn.filter(|_| self.changes.writes_unique_keys) else {
            return;
        };
        let locks = &mut gateway.transactions.locks;
        // Locks are numbered from 1 as they are acquired. Remembering this write's first number
        // lets it release its own locks and keep the transaction's earlier ones.
        if self.first_lock_sequence == 0 {
            self.first_lock_sequence = locks.next_sequence();
        }
        let table_name: Rc<str> = self.table.name.as_str().into();
        for (row_index, row) in self.changes.inserted.iter().enumerate() {
            for (index_position, index) in
                self.table.indexes.iter().enumerate().filter(|(_, it)| it.unique)
            {
                let key = index.key(row);
                // NULL keys never conflict.
                if key.iter().any(Value::is_null) {
                    continue;
                }
                let target = LockTarget::Key { table: Rc::clone(&table_name), index_position, key };
                if let Err(blockers) =
                    locks.try_acquire(txn_id, target, LockStrength::Update, MODIFIES_ROW)
                {
                    self.contended_keys
                        .push((KeyPosition { row: row_index, index: index_position }, blockers));
                }
            }
        }
    }

    /// Releases the key locks of rows skipped by DO NOTHING, by relocking only the remaining rows.
    pub(super) fn unlock_keys_of_skipped_rows(&mut self, gateway: &mut Gateway) {
        if let (Some(txn_id), ConflictResolution::Ignore) =
            (gateway.current_txn, self.options.default_resolution)
        {
            gateway.transactions.locks.release_since(txn_id, self.first_lock_sequence);
            self.lock_unique_keys(gateway);
        }
    }

    /// Returns whether the write can proceed, given the results of its uniqueness probes. A blocked
    /// write keeps only the key locks that precede the conflict, and restarts afterwards.
    pub(super) fn can_proceed_after_probes(
        &mut self,
        gateway: &mut Gateway,
        probes: &[Probe],
        responses: &[ShardResponse],
    ) -> SqlResult<bool> {
        let Some(txn_id) = gateway.current_txn else { return Ok(true) };
        let existing = self.existing_rows(probes, responses);
        let (blockers, blocked_at) = self.find_blockers(gateway, txn_id, probes, &existing)?;
        let locks = &mut gateway.transactions.locks;
        if blockers.is_empty() {
            locks.stop_waiting(txn_id);
            return Ok(true);
        }
        locks.release_since(txn_id, self.first_lock_sequence);
        let table_name: Rc<str> = self.table.name.as_str().into();
        // Relock what row-by-row insertion would hold by now: all keys of earlier rows, and the
        // blocked row's keys in earlier indexes unless conflict handling may yet skip that row.
        let tolerates_conflict = self.options.on_conflict.is_some()
            || self.options.default_resolution != ConflictResolution::Fail;
        for (row_index, row) in self.changes.inserted.iter().enumerate().take(blocked_at.row + 1) {
            let index_limit = if row_index < blocked_at.row {
                usize::MAX
            } else if tolerates_conflict {
                0
            } else {
                blocked_at.index
            };
            let unique = self.table.indexes.iter().enumerate().filter(|(_, it)| it.unique);
            for (index_position, index) in
                unique.take_while(|(index_position, _)| *index_position < index_limit)
            {
                let key = index.key(row);
                if !key.iter().any(Value::is_null) {
                    let _ = locks.try_acquire(
                        txn_id,
                        LockTarget::Key { table: Rc::clone(&table_name), index_position, key },
                        LockStrength::Update,
                        MODIFIES_ROW,
                    );
                }
            }
        }
        self.phase = WritePhase::Begin;
        gateway.record_lock_wait(txn_id, blockers)?;
        Ok(false)
    }

    /// Collects the probed rows that this statement does not delete.
    fn existing_rows(&self, probes: &[Probe], responses: &[ShardResponse]) -> ExistingRows {
        let mut deleted = BTreeSet::new();
        for (_, row_id) in &self.changes.deleted_locations {
            deleted.insert(*row_id);
        }
        let mut existing = ExistingRows::new();
        for (Probe { index_position, .. }, response) in probes.iter().zip(responses) {
            let ShardResponse::Rows(rows) = response else { continue };
            for row in rows {
                // The row ID follows the table's columns.
                let Some(Value::Integer(row_id)) = row.last() else { continue };
                if !deleted.contains(row_id) {
                    existing
                        .entry((*index_position, self.table.indexes[*index_position].key(row)))
                        .or_default()
                        .push(*row_id);
                }
            }
        }
        existing
    }

    /// Returns the transactions to wait for, and the positions of the first blocked row and index.
    /// If nothing blocks the write, the list is empty and the position is meaningless.
    fn find_blockers(
        &self,
        gateway: &mut Gateway,
        txn_id: TxnId,
        probes: &[Probe],
        existing: &ExistingRows,
    ) -> SqlResult<(Vec<TxnId>, KeyPosition)> {
        if existing.is_empty() && self.contended_keys.is_empty() {
            return Ok(Default::default());
        }
        let tolerates_conflict = self.options.on_conflict.is_some()
            || self.options.default_resolution != ConflictResolution::Fail;
        let is_probed = |index_position: &usize| {
            probes.iter().any(|probe| probe.index_position == *index_position)
        };
        let indexes: Vec<usize> = (0..self.table.indexes.len()).filter(is_probed).collect();
        for (row_index, row) in self.changes.inserted.iter().enumerate() {
            for index_position in &indexes {
                let key_position = KeyPosition { row: row_index, index: *index_position };
                let row_ids =
                    existing.get(&(*index_position, self.table.indexes[*index_position].key(row)));
                for row_id in row_ids.into_iter().flatten() {
                    let blockers = self.conflicting_row_blockers(
                        gateway,
                        txn_id,
                        *row_id,
                        tolerates_conflict,
                    )?;
                    if !blockers.is_empty() {
                        return Ok((blockers, key_position));
                    }
                }
                if row_ids.is_some() {
                    if !tolerates_conflict {
                        // This row will raise a unique violation, so there is no reason to wait.
                        return Ok(Default::default());
                    }
                    // Conflict handling takes over this row, so its other keys do not matter.
                    break;
                }
                if let Some((.., blockers)) =
                    self.contended_keys.iter().find(|(contended, _)| *contended == key_position)
                {
                    return Ok((blockers.clone(), key_position));
                }
            }
        }
        Ok(Default::default())
    }

    /// Returns the transactions to wait for when a new row conflicts with row `row_id`.
    /// With conflict handling, it also locks the row if it will be modified, and fails above READ
    /// COMMITTED if the row changed after the transaction's snapshot.
    fn conflicting_row_blockers(
        &self,
        gateway: &mut Gateway,
        txn_id: TxnId,
        row_id: i64,
        tolerates_conflict: bool,
    ) -> SqlResult<Vec<TxnId>> {
        let table_name: Rc<str> = self.table.name.as_str().into();
        let modifies_row =
            self.options.on_conflict.as_ref().is_some_and(|on_conflict| on_conflict.is_do_update())
                || self.options.default_resolution == ConflictResolution::Replace;
        let target = LockTarget::Row { table: Rc::clone(&table_name), row_id };
        let locks = &mut gateway.transactions.locks;
        if let Some(writer) = locks.other_writer(txn_id, &target) {
            // Join the row's wait queue, so that later writers cannot overtake this write's retry.
            locks.record_denied(txn_id, target, LockStrength::Share);
            return Ok(vec![writer]);
        }
        // A probe can find a row whose commit has reached its shard but not yet all others. No
        // snapshot sees that row until the commit completes, so wait for it.
        if let Some(writer) =
            gateway.transactions.committing_writer(&table_name, row_id).filter(|it| *it != txn_id)
        {
            return Ok(vec![writer]);
        }
        let locks = &mut gateway.transactions.locks;
        if modifies_row
            && let Err(blockers) =
                locks.try_acquire(txn_id, target, LockStrength::NoKeyUpdate, MODIFIES_ROW)
        {
            return Ok(blockers);
        }
        if tolerates_conflict
            && gateway.transactions.changed_since_snapshot(txn_id, &table_name, row_id).is_some()
        {
            // This only selects the error's wording: "concurrent update" or "concurrent delete".
            let is_deleted = false;
            gateway.transactions.check_concurrent_update(txn_id, is_deleted)?;
        }
        Ok(Vec::new())
    }
}
