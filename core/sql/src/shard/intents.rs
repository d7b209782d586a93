//! The uncommitted state of one transaction on one shard.
//!
//! Its write intents are those of `shardlab_mvcc`, one set for each table. This module adds what
//! SQL needs: conversion to a table's new definition, a cache for reads, and the state of a commit.

use super::Hold;
use super::read_view::Overlay;
use super::wire::{ITEM_BYTES, row_bytes};
use super::{LockTarget, RowWrite, RowWriteEntry, SchemaOp, ShardResponse, TableWrite};
use crate::metadata::Lease;
use crate::txn::{SeqSet, Timestamp, TxnRef};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_mvcc::Intents;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_value::Row;
use smallvec::SmallVec;

/// The last of a transaction's writes to one row that has not been rolled back.
pub(super) struct LatestWrite<'t> {
    pub(super) row_id: i64,
    pub(super) write: &'t RowWrite,
}

/// The number of written rows in a table from which the transaction caches their overlay. With
/// fewer, each statement that reads the table builds it anew.
const MIN_CACHED_INTENTS: usize = 32;

/// A transaction's latest command, which the shard remembers in order to answer retransmissions.
#[derive(Clone, Debug)]
pub(super) struct LastCommand {
    pub(super) seq: u32,
    pub(super) response: ShardResponse,
}

/// A transaction that is active on a shard. Its locks are in the shard's lock table.
#[derive(Clone, Debug, Default)]
pub(super) struct ShardTxn {
    pub(super) txn: TxnRef,
    /// By table and row ID.
    intents: BTreeMap<Rc<str>, Intents<i64, RowWrite>>,
    /// By table, an indexed copy of the intents for reads to use. Without this cache, a long
    /// transaction would take quadratic time.
    overlays: BTreeMap<Rc<str>, Rc<Overlay>>,
    /// The rows locked for writing, with the locks' sequence numbers. A statement locks all its
    /// rows before writing any, but uniqueness checks wait as if it wrote them one by one.
    pub(super) write_locks: BTreeMap<LockTarget, u32>,
    pub(super) rolled_back: SeqSet,
    /// The gateway has sent a write, even if a blocked one, and so will ask this shard to prepare.
    pub(super) was_sent_writes: bool,
    /// The shard's closed timestamp at the prepare phase. The commit timestamp will be later.
    pub(super) prepared_at: Option<Timestamp>,
    pub(super) last_command: Option<LastCommand>,
    /// The oldest version with which the transaction has locked or written each table.
    pub(super) leases: SmallVec<Lease, 2>,
    /// The operations that take effect if this step of a job commits.
    pub(super) staged_ops: Vec<SchemaOp>,
    pub(super) hold: Option<Rc<Hold>>,
}

impl ShardTxn {
    pub(super) fn new(txn: TxnRef) -> Self {
        Self { txn, ..Self::default() }
    }

    pub(super) fn write(&mut self, write: &TableWrite, seq: u32) {
        let intents = self.intents.entry(Rc::clone(&write.table)).or_default();
        for RowWriteEntry { row_id, write: row } in &write.rows {
            intents.write(*row_id, seq, row.clone());
        }
        if let Some(overlay) = self.overlays.get_mut(&write.table).map(Rc::make_mut) {
            write.rows.iter().for_each(|written| overlay.set(written.row_id, written.write.row()));
        }
    }

    /// Builds the table's entry in `overlays`, if the transaction has written enough rows to it.
    pub(super) fn cache_overlay(&mut self, table: &Rc<Table>) {
        let name = table.name.as_str();
        if self.intents.get(name).is_some_and(|intents| intents.keys().len() >= MIN_CACHED_INTENTS)
            && !self.overlays.contains_key(name)
        {
            let mut overlay = Overlay::new(table);
            for LatestWrite { row_id, write } in self.writes(name) {
                overlay.set(row_id, write.row());
            }
            self.overlays.insert(name.into(), Rc::new(overlay));
        }
    }

    /// The cached overlay of a table, if it has one that leaves out exactly `rolled_back`.
    pub(super) fn overlay(&self, table: &str, rolled_back: &SeqSet) -> Option<&Rc<Overlay>> {
        if *rolled_back == self.rolled_back { self.overlays.get(table) } else { None }
    }

    /// Converts the intents to a new definition of their table, so that the transaction can go on.
    pub(super) fn follow_definition(&mut self, table: &Table, old_version: u32) {
        self.overlays.remove(table.name.as_str());
        for write in
            self.intents.get_mut(table.name.as_str()).into_iter().flat_map(Intents::all_mut)
        {
            if let RowWrite::Put(row) = write {
                *row = table.version.upgrade(row, old_version).into_owned();
            }
        }
    }

    /// Discards the intents on a global index that has been dropped.
    pub(super) fn forget_table(&mut self, table: &str) {
        self.overlays.remove(table);
        self.intents.remove(table);
    }

    pub(super) fn roll_back(&mut self, rolled_back: &SeqSet) {
        self.rolled_back = rolled_back.clone();
        self.overlays.clear();
        self.write_locks.retain(|_, seq| !rolled_back.contains(*seq));
        self.intents.values_mut().for_each(|intents| intents.roll_back(rolled_back));
    }

    pub(super) fn intents(&self, table: &str) -> Option<&Intents<i64, RowWrite>> {
        self.intents.get(table)
    }

    pub(super) fn tables(&self) -> impl Iterator<Item = &Rc<str>> {
        self.intents.keys()
    }

    pub(super) fn written_row_count(&self) -> usize {
        self.intents.values().map(|intents| intents.keys().len()).sum()
    }

    /// Whether the transaction cannot commit on another shard before it has prepared on this one.
    pub(super) fn has_yet_to_vote(&self) -> bool {
        self.was_sent_writes && self.prepared_at.is_none()
    }

    pub(super) fn has_written(&self, table: &str, row_id: i64) -> bool {
        self.intents.get(table).is_some_and(|intents| intents.contains(&row_id))
    }

    /// Whether the transaction has written the row, or has locked it in order to.
    pub(super) fn is_writing(&self, table: &str, row_id: i64) -> bool {
        self.has_written(table, row_id)
            || self.write_locks.contains_key(&LockTarget::Row { row_id, table: table.into() })
    }

    /// Every row that the transaction may yet commit to a table. That includes those that it has
    /// overwritten, since a partial rollback would expose them again.
    pub(super) fn committable_rows(&self, table: &str) -> impl Iterator<Item = &Row> {
        self.intents(table).into_iter().flat_map(Intents::all).filter_map(RowWrite::row)
    }

    /// The latest write to each row of a table, in row ID order.
    pub(super) fn writes(&self, table: &str) -> impl Iterator<Item = LatestWrite<'_>> {
        let writes =
            self.intents(table).into_iter().flat_map(|intents| intents.iter(&self.rolled_back));
        writes.map(|(&row_id, write)| LatestWrite { row_id, write })
    }

    /// The simulated size of this state.
    pub(super) fn bytes(&self) -> u64 {
        let intents = self
            .tables()
            .flat_map(|table| self.writes(table))
            .filter_map(|latest| latest.write.row());
        let staged = self.staged_ops.iter().flat_map(SchemaOp::rows);
        ITEM_BYTES + intents.chain(staged).map(|row| row_bytes(row)).sum::<u64>()
    }
}
