//! Copies a whole shard to another Raft group while it is being written.
//!
//! Stopping all writes for the whole copy would take too long, so the source sends batches in
//! *rounds*. Round 0 scans the latest rows. Later rounds send the retained changes in the order in
//! which they were applied, which both repairs that scan and transfers the old versions. Writes
//! stop only for the *cut-over*, in which the last changes and the `TxnState` follow.
//!
//! For example, the scan starts after change 40 and copies row 1, which change 41 then updates. The
//! next round sends the retained changes 38 to 41. The destination adds all four to its history,
//! but applies only 41 to its rows.
//!
//! The scan spans many batches, so it reads no consistent snapshot and may already see change 41.
//! That is safe because a change carries the whole new row. Replaying all changes after 40 in order
//! leaves each row at its latest version, whichever version the scan has copied.
//!
//! The copy starts over if the schema changes, or if garbage collection removes a change that the
//! destination still needs.

use super::wire::{ITEM_BYTES, row_bytes};
use super::{Change, ShardStore, TxnState};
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
    /// The number of schema changes before the copy began; `None` before the first batch.
    schema_changes: Option<u64>,
    /// The scan reflects all changes up to this sequence number.
    scan_seq: u64,
    /// Where the scan continues; `None` if it is not in progress.
    scan_position: Option<ScanPosition>,
    /// Changes up to this sequence number have been sent.
    sent_seq: u64,
}

/// A position in the scan of all tables, which proceeds by table name and then by row ID.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ScanPosition {
    table: Rc<str>,
    row_id: i64,
}

/// A batch, and the cursor from which the next one follows.
#[derive(Clone, Debug)]
pub struct TransferStep {
    pub batch: TransferBatch,
    pub cursor: TransferCursor,
}

/// One message of a copy, which holds either scanned rows or changes.
#[derive(Clone, Debug, Default)]
pub struct TransferBatch {
    /// If set, the copy starts over with these empty tables.
    schema: Option<Vec<Rc<Table>>>,
    pub(super) rows: Vec<CopiedRow>,
    pub(super) changes: Vec<Rc<Change>>,
    /// Changes up to this sequence number are sent only as old versions, and are not replayed.
    scan_seq: u64,
}

/// A row that the scan of round 0 has read.
#[derive(Clone, Debug)]
pub(super) struct CopiedRow {
    pub(super) table: Rc<str>,
    pub(super) row: Row,
}

impl Hash for TransferBatch {
    /// Hashes only the sizes, since hashing every row of a shard would be slow.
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
        let rows: u64 = self.rows.iter().map(|copied| row_bytes(&copied.row)).sum();
        let tables = self.schema.as_ref().map_or(0, Vec::len) as u64;
        ITEM_BYTES * tables + rows + self.changes.iter().map(|change| change.bytes()).sum::<u64>()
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
    ) -> Option<TransferStep> {
        let state = &self.state;
        let mut batch = TransferBatch::default();
        let mut cursor = cursor.clone();
        let copied_seq = cursor.scan_seq.max(cursor.sent_seq);
        // The cursor may come from another replica, which had applied more of the log.
        if copied_seq > state.last_seq || cursor.schema_changes > Some(state.schema_changes) {
            return None;
        }
        // Start, or start over. The empty table name precedes all others.
        let has_current_schema = cursor.schema_changes == Some(state.schema_changes);
        let has_missed_changes = state.collected_seq > copied_seq;
        if !has_current_schema || has_missed_changes {
            batch.schema = Some(
                self.partitions.values().map(|partition| Rc::clone(partition.table())).collect(),
            );
            cursor = TransferCursor {
                schema_changes: Some(state.schema_changes),
                scan_seq: state.last_seq,
                scan_position: Some(ScanPosition { table: Rc::default(), row_id: i64::MIN }),
                ..TransferCursor::default()
            };
        }
        batch.scan_seq = cursor.scan_seq;
        if let Some(position) = cursor.scan_position.take() {
            cursor.scan_position = self.scan_into(&mut batch, &position, max_bytes);
            let has_completed_scan = cursor.scan_position.is_none();
            cursor.round += u32::from(has_completed_scan);
        }
        // Changes follow the scan, but never share a batch with its last rows.
        if cursor.scan_position.is_none() && batch.rows.is_empty() {
            cursor.sent_seq = self.changes_into(&mut batch, cursor.sent_seq, max_bytes);
            let has_caught_up = cursor.sent_seq == state.last_seq;
            cursor.round += u32::from(has_caught_up);
        }
        Some(TransferStep { batch, cursor })
    }

    /// Adds the rows from `start` on to the batch, and returns the position of the first row that
    /// did not fit.
    fn scan_into(
        &self,
        batch: &mut TransferBatch,
        start: &ScanPosition,
        max_bytes: u64,
    ) -> Option<ScanPosition> {
        let mut bytes = 0;
        for (table, partition) in self.partitions.range(Rc::clone(&start.table)..) {
            let first_row_id = if *table == start.table { start.row_id } else { i64::MIN };
            for (id, row) in partition.rows_from(first_row_id) {
                if bytes > max_bytes {
                    return Some(ScanPosition { table: Rc::clone(table), row_id: *id });
                }
                bytes += row_bytes(&row);
                batch.rows.push(CopiedRow { table: Rc::clone(table), row: row.into_owned() });
            }
        }
        None
    }

    /// Adds the changes after `after_seq` to the batch, and returns the sequence number up to which
    /// it is complete.
    fn changes_into(&self, batch: &mut TransferBatch, after_seq: u64, max_bytes: u64) -> u64 {
        let mut changes: Vec<&Rc<Change>> =
            self.changes().filter(|change| change.seq > after_seq).collect();
        changes.sort_by_key(|change| change.seq);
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

    /// Whether the batches up to `cursor` contain all rows and changes of this shard.
    #[must_use]
    pub fn is_transferred(&self, cursor: &TransferCursor) -> bool {
        cursor.schema_changes == Some(self.state.schema_changes)
            && cursor.scan_position.is_none()
            && cursor.sent_seq == self.state.last_seq
    }

    /// Applies a batch at the destination.
    pub fn ingest(&mut self, batch: &TransferBatch) {
        if let Some(tables) = &batch.schema {
            *self = Self::default();
            for table in tables {
                self.define_table(table);
            }
        }
        for CopiedRow { table, row } in &batch.rows {
            if let Some(partition) = self.partition_mut(table) {
                partition.replace(row_id(row), Some(row));
            }
        }
        for change in &batch.changes {
            if change.seq > batch.scan_seq
                && let Some(partition) = self.partition_mut(&change.table)
            {
                partition.replace(change.row_id, change.after.row());
            }
            self.record_change(Rc::clone(change));
        }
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
        let rows = self
            .partitions()
            .flat_map(|(table, partition)| partition.rows().map(move |row| (table, row)));
        rows.fold(0, |sum, row| sum.wrapping_add(StableHasher::of(&row)))
    }
}
