//! Copies a whole shard to another Raft group while it is being written.
//!
//! Round 0 scans the latest rows. Later rounds send the retained changes in the order in which they
//! were applied, which both repairs that scan and transfers the old versions. `TxnState` follows at
//! cut-over.

use super::wire::{ITEM_BYTES, row_bytes};
use super::{Change, SchemaOp, ShardStore, TxnState};
use crate::txn::Timestamp;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::StableHasher;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::storage::row_id;
use shardlab_sql_value::Row;

/// The progress of a copy. The source derives the next batch from the cursor alone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TransferCursor {
    /// Number of completed rounds.
    pub round: u32,
    /// The schema being copied; `None` before the first batch.
    schema_version: Option<Timestamp>,
    /// The scan reflects all changes up to this sequence number.
    scan_seq: u64,
    /// The table and row ID at which the scan continues.
    scan_position: Option<(Rc<str>, i64)>,
    /// Changes up to this sequence number have been sent.
    sent_seq: u64,
}

#[derive(Clone, Debug, Default)]
pub struct TransferBatch {
    /// If set, the copy starts over with these empty tables.
    schema: Option<Vec<Rc<Table>>>,
    pub(super) rows: Vec<(Rc<str>, Row)>,
    pub(super) changes: Vec<Rc<Change>>,
    /// Changes up to this sequence number are sent only as old versions, and are not replayed.
    scan_seq: u64,
}

impl Hash for TransferBatch {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.schema.is_some(), self.rows.len(), self.changes.len()).hash(state);
    }
}

impl TransferBatch {
    /// The number of rows from the initial scan.
    #[must_use]
    pub fn row_count(&self) -> usize {
        self.rows.len()
    }

    #[must_use]
    pub fn change_count(&self) -> usize {
        self.changes.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.schema.is_none() && self.rows.is_empty() && self.changes.is_empty()
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let rows: u64 = self.rows.iter().map(|(_, row)| row_bytes(row)).sum();
        let tables = self.schema.as_ref().map_or(0, Vec::len) as u64;
        ITEM_BYTES * tables + rows + self.changes.iter().map(|it| it.bytes()).sum::<u64>()
    }
}

impl ShardStore {
    /// The next batch of about `max_bytes`, and the advanced cursor. `None` if the cursor is ahead
    /// of this replica.
    #[must_use]
    pub fn next_transfer_batch(
        &self,
        cursor: &TransferCursor,
        max_bytes: u64,
    ) -> Option<(TransferBatch, TransferCursor)> {
        let (mut batch, mut cursor, state) =
            (TransferBatch::default(), cursor.clone(), &self.state);
        let copied_seq = cursor.scan_seq.max(cursor.sent_seq);
        if copied_seq > state.last_seq || cursor.schema_version > Some(state.schema_version) {
            return None;
        }
        if cursor.schema_version != Some(state.schema_version) || state.collected_seq > copied_seq {
            batch.schema = Some(self.partitions.values().map(|it| Rc::clone(it.table())).collect());
            cursor = TransferCursor {
                schema_version: Some(state.schema_version),
                scan_seq: state.last_seq,
                scan_position: Some((Rc::default(), i64::MIN)),
                ..TransferCursor::default()
            };
        }
        batch.scan_seq = cursor.scan_seq;
        if let Some(position) = cursor.scan_position.take() {
            cursor.scan_position = self.scan_into(&mut batch, &position, max_bytes);
            cursor.round += u32::from(cursor.scan_position.is_none());
        }
        if cursor.scan_position.is_none() && batch.rows.is_empty() {
            cursor.sent_seq = self.changes_into(&mut batch, cursor.sent_seq, max_bytes);
            cursor.round += u32::from(cursor.sent_seq == state.last_seq);
        }
        Some((batch, cursor))
    }

    /// Returns the position of the first row that did not fit.
    fn scan_into(
        &self,
        batch: &mut TransferBatch,
        (first_table, first_row_id): &(Rc<str>, i64),
        max_bytes: u64,
    ) -> Option<(Rc<str>, i64)> {
        let mut bytes = 0;
        for (table, partition) in self.partitions.range(Rc::clone(first_table)..) {
            for (id, row) in
                partition.rows_from(if table == first_table { *first_row_id } else { i64::MIN })
            {
                if bytes > max_bytes {
                    return Some((Rc::clone(table), *id));
                }
                bytes += row_bytes(row);
                batch.rows.push((Rc::clone(table), Rc::clone(row)));
            }
        }
        None
    }

    /// Returns the sequence number up to which the batch is complete.
    fn changes_into(&self, batch: &mut TransferBatch, after_seq: u64, max_bytes: u64) -> u64 {
        let mut changes: Vec<&Rc<Change>> =
            self.changes().filter(|it| it.seq > after_seq).collect();
        changes.sort_by_key(|it| it.seq);
        let mut bytes = 0;
        for change in changes {
            if bytes > max_bytes {
                return change.seq - 1;
            }
            bytes += change.bytes();
            batch.changes.push(Rc::clone(change));
        }
        self.state.last_seq
    }

    #[must_use]
    pub fn is_transferred(&self, cursor: &TransferCursor) -> bool {
        cursor.schema_version == Some(self.state.schema_version)
            && cursor.scan_position.is_none()
            && cursor.sent_seq == self.state.last_seq
    }

    pub fn ingest(&mut self, batch: &TransferBatch) {
        if let Some(tables) = &batch.schema {
            *self = Self::default();
            for table in tables {
                self.apply_schema_op(&SchemaOp::Define(Rc::clone(table)));
            }
        }
        let scanned = batch.rows.iter().map(|(table, row)| (table, row_id(row), Some(row)));
        let replayed = batch.changes.iter().filter(|it| it.seq > batch.scan_seq);
        for (table, row_id, row) in
            scanned.chain(replayed.map(|it| (&it.table, it.row_id, it.after.row())))
        {
            if let Some(partition) = self.partition_mut(table) {
                partition.replace(row_id, row);
            }
        }
        batch.changes.iter().for_each(|change| self.record_change(Rc::clone(change)));
    }

    #[must_use]
    pub fn txn_state(&self) -> &TxnState {
        &self.state
    }

    pub fn set_txn_state(&mut self, state: TxnState) {
        self.state = state;
    }

    /// An order-independent checksum of the latest rows.
    #[must_use]
    pub fn checksum(&self) -> u64 {
        let rows = self.partitions().flat_map(|(table, it)| it.rows().map(move |row| (table, row)));
        rows.fold(0, |sum, row| sum.wrapping_add(StableHasher::of(&row)))
    }
}
