//! Shard-side MVCC and the two-phase commit participant.
//!
//! Tables hold the latest committed rows, and uncommitted writes are kept apart as intents. A
//! commit moves the replaced versions to an undo log for older snapshots (as in InnoDB and Oracle,
//! unlike PostgreSQL). Nothing blocks here, because the gateway owns all locks. Rollback needs no
//! message: a shard discards the intents that the gateway no longer lists.
//!
//! The gateway is the coordinating node. Each of its requests lists in `write_ids` the
//! transaction's *live* writes, those not rolled back. `RowOverrides` map one table's row IDs to
//! the versions that a read sees in place of the stored ones; `Overlays` hold them for all tables.

use super::read_view::{Overlays, RowOverrides};
use super::store::TablePartition;
use super::{
    CommitSeq, GcWatermark, ShardRequest, ShardResponse, ShardStore, Snapshot, TxnContext, TxnId,
};
use crate::SqlState;
use crate::error::{SqlError, SqlResult};
use crate::value::{Row, Value};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

pub const INTENTS_LOST_MESSAGE: &str =
    "a shard was restarted and lost the transaction's uncommitted writes";

/// Simulated log size of an intent, excluding its row.
const INTENT_HEADER_BYTES: u64 = 16;

/// An uncommitted row version; `row` is `None` for a deletion.
#[derive(Clone, Debug)]
struct WriteIntent {
    /// Sequence number of the write within its transaction.
    write_id: u32,
    table: Rc<str>,
    row_id: i64,
    row: Option<Row>,
}

/// A transaction's intents on one shard, ordered by write ID.
#[derive(Clone, Debug)]
pub struct ShardTxn {
    txn_id: TxnId,
    intents: Vec<WriteIntent>,
    /// Prepared intents are retained until the gateway decides.
    prepared: bool,
}

/// A row's version before `commit_seq`; `row` is `None` if that commit inserted it.
#[derive(Clone, Debug)]
struct UndoRecord {
    commit_seq: CommitSeq,
    table: Rc<str>,
    row_id: i64,
    row: Option<Row>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct MvccState {
    active: Vec<ShardTxn>,
    undo_log: Vec<UndoRecord>,
    /// All transactions with lower IDs have finished.
    min_active_txn: TxnId,
    /// Committed transactions at or above `min_active_txn`.
    recently_committed: Vec<TxnId>,
}

impl Snapshot {
    /// Whether this commit is visible. `in_progress` lists the commits that some participant had
    /// not yet acknowledged when the snapshot was taken.
    #[must_use]
    pub fn sees(&self, commit: CommitSeq) -> bool {
        commit <= self.last_commit && !self.in_progress.contains(&commit)
    }
}

impl MvccState {
    /// Drops finished transactions, and the undo records that no snapshot needs any more: those of
    /// commits up to `commit_horizon`.
    fn collect_garbage(&mut self, watermark: GcWatermark) {
        self.min_active_txn = self.min_active_txn.max(watermark.min_active_txn);
        let min_active_txn = self.min_active_txn;
        self.active.retain(|txn| txn.txn_id >= min_active_txn);
        self.recently_committed.retain(|txn_id| *txn_id >= min_active_txn);
        self.undo_log.retain(|undo| undo.commit_seq > watermark.commit_horizon);
    }

    fn is_finished(&self, txn_id: TxnId) -> bool {
        txn_id < self.min_active_txn || self.recently_committed.contains(&txn_id)
    }

    /// Returns the intents of the sorted `write_ids`. Fails if a restart lost any.
    fn live_intents<'t>(
        &'t self,
        txn_id: TxnId,
        write_ids: &'t [u32],
    ) -> SqlResult<impl Iterator<Item = &'t WriteIntent>> {
        let txn = self.active.iter().find(|txn| txn.txn_id == txn_id);
        let intents = txn.map_or(&[][..], |txn| &txn.intents);
        let is_known = |write_id: &u32| {
            intents.binary_search_by(|intent| intent.write_id.cmp(write_id)).is_ok()
        };
        if !write_ids.iter().all(is_known) {
            return Err(SqlError::new(SqlState::TransactionRollback, INTENTS_LOST_MESSAGE)
                .hint("retry the transaction"));
        }
        Ok(intents.iter().filter(|it| write_ids.binary_search(&it.write_id).is_ok()))
    }
}

impl ShardStore {
    #[must_use]
    pub fn active_txn_count(&self) -> usize {
        self.transactions.active.len()
    }

    #[must_use]
    pub fn prepared_txn_count(&self) -> usize {
        self.transactions.active.iter().filter(|txn| txn.prepared).count()
    }

    /// Returns a prepared transaction for writing to the log.
    #[must_use]
    pub fn prepared_txn(&self, txn_id: TxnId) -> Option<ShardTxn> {
        self.transactions.active.iter().find(|txn| txn.txn_id == txn_id && txn.prepared).cloned()
    }

    /// Restores a prepared transaction during recovery.
    pub fn restore_prepared(&mut self, txn: ShardTxn) {
        if !self.transactions.is_finished(txn.txn_id) {
            self.transactions.active.retain(|it| it.txn_id != txn.txn_id);
            self.transactions.active.push(txn);
        }
    }

    /// Handles a transactional request and also returns the number of rows processed.
    pub(super) fn handle_in_transaction(
        &mut self,
        context: &TxnContext,
        request: &ShardRequest,
    ) -> (ShardResponse, u64) {
        self.transactions.collect_garbage(context.watermark);
        if let ShardRequest::Run { fragment, .. } = request {
            // Build the cached column vectors that the plan's vectorized scans will read.
            self.materialize_chunks(fragment);
        }
        let (mut rows_processed, transactions) = (request.row_count(), &self.transactions);
        let result = if transactions.is_finished(context.txn_id) {
            Err(SqlError::new(SqlState::NoActiveSqlTransaction, "transaction has already finished"))
        } else {
            match request {
                ShardRequest::Run { fragment, inputs } => {
                    let read_latest = false;
                    self.overlays(context, read_latest).and_then(|overlays| {
                        let (response, rows_scanned) = self.run(fragment, inputs, Some(&overlays));
                        rows_processed = rows_scanned;
                        response
                    })
                }
                // Index probes ignore the snapshot and see the latest committed rows.
                ShardRequest::Probe { table, index, keys } => self
                    .overlays(context, /* read_latest */ true)
                    .and_then(|overlays| self.probe_index(table, (*index, keys), Some(&overlays)))
                    .map(ShardResponse::Rows),
                ShardRequest::Write { table, deleted_row_ids, inserted } => self
                    .write(context, table, deleted_row_ids, inserted)
                    .map(|()| ShardResponse::Done),
                ShardRequest::DefineTable(_)
                | ShardRequest::DropTable(_)
                | ShardRequest::InTransaction(..)
                | ShardRequest::Prepare { .. }
                | ShardRequest::Commit { .. } => Err(SqlError::new(
                    SqlState::InternalError,
                    "request is not allowed inside a transaction",
                )),
            }
        };
        (result.unwrap_or_else(ShardResponse::Failed), rows_processed)
    }

    /// Builds a transaction's view: undo records for its snapshot (skipped if `read_latest`), then
    /// its own intents.
    fn overlays(&self, context: &TxnContext, read_latest: bool) -> SqlResult<Overlays> {
        let mut overrides: BTreeMap<Rc<str>, RowOverrides> = BTreeMap::new();
        if !read_latest {
            let is_invisible = |undo: &&UndoRecord| !context.snapshot.sees(undo.commit_seq);
            // Go from newest to oldest, so that the version before the first invisible commit wins.
            for undo in self.transactions.undo_log.iter().rev().filter(is_invisible) {
                let table_overrides = overrides.entry(Rc::clone(&undo.table)).or_default();
                table_overrides.insert(undo.row_id, undo.row.clone());
            }
            // Under READ COMMITTED, a statement re-evaluates rows that a concurrent commit changed.
            // Dropping their overrides exposes their latest committed versions.
            for (table, row_ids) in context.recheck_rows.iter().flat_map(|rows| rows.iter()) {
                if let Some(table_overrides) = overrides.get_mut(table) {
                    row_ids.iter().for_each(|row_id| {
                        table_overrides.remove(row_id);
                    });
                }
            }
        }
        for intent in self.transactions.live_intents(context.txn_id, &context.write_ids)? {
            let table_overrides = overrides.entry(Rc::clone(&intent.table)).or_default();
            table_overrides.insert(intent.row_id, intent.row.clone());
        }
        self.build_overlays(&overrides)
    }

    fn build_overlays(&self, overrides: &BTreeMap<Rc<str>, RowOverrides>) -> SqlResult<Overlays> {
        let mut overlays = Overlays::default();
        for (table, overrides) in overrides.iter().filter(|(_, overrides)| !overrides.is_empty()) {
            overlays.insert(self.require_partition(table)?.table(), overrides);
        }
        Ok(overlays)
    }

    /// Records write intents after checking uniqueness. Idempotent per write ID, which the request
    /// carries as `next_write_id`. `self.budget` is a progress callback that may cancel the write.
    fn write(
        &mut self,
        context: &TxnContext,
        table: &str,
        deleted: &[i64],
        inserted: &[Row],
    ) -> SqlResult<()> {
        let write_id = context.next_write_id;
        let txn = self.transactions.active.iter().find(|it| it.txn_id == context.txn_id);
        if txn.and_then(|it| it.intents.last()).is_some_and(|last| last.write_id >= write_id) {
            // A retransmission, or a delayed write that has since been rolled back.
            return Ok(());
        }
        let name: Rc<str> = table.into();
        let intent = |id: i64, row: Option<Row>| {
            let table = Rc::clone(&name);
            WriteIntent { write_id, table, row_id: id, row }
        };
        let mut new_intents: Vec<WriteIntent> =
            deleted.iter().map(|id| intent(*id, None)).collect();
        for (position, row) in inserted.iter().enumerate() {
            super::store::report_write_progress(self.budget, position)?;
            new_intents.push(intent(super::store::row_id(row), Some(Rc::clone(row))));
        }
        self.check_unique(context, table, &new_intents, inserted)?;
        let transactions = &mut self.transactions;
        let slot = transactions.active.iter().position(|it| it.txn_id == context.txn_id);
        let slot = slot.unwrap_or_else(|| {
            let id = context.txn_id;
            transactions.active.push(ShardTxn { txn_id: id, intents: Vec::new(), prepared: false });
            transactions.active.len() - 1
        });
        let txn = &mut transactions.active[slot];
        // Drop rolled-back intents.
        txn.intents.retain(|intent| context.write_ids.binary_search(&intent.write_id).is_ok());
        txn.intents.append(&mut new_intents);
        Ok(())
    }

    /// Checks the unique indexes that a shard can enforce on its own rows, which excludes global
    /// ones.
    fn check_unique(
        &self,
        context: &TxnContext,
        table_name: &str,
        new_intents: &[WriteIntent],
        inserted: &[Row],
    ) -> SqlResult<()> {
        let table = Rc::clone(self.require_partition(table_name)?.table());
        if inserted.is_empty() || !table.indexes.iter().any(|index| index.unique) {
            return Ok(());
        }
        let mut overrides = RowOverrides::new();
        let own_intents = self.transactions.live_intents(context.txn_id, &context.write_ids)?;
        for intent in own_intents.filter(|intent| &*intent.table == table_name).chain(new_intents) {
            overrides.insert(intent.row_id, intent.row.clone());
        }
        let mut overlays = Overlays::default();
        overlays.insert(&table, &overrides);
        for (index_position, index) in table
            .indexes
            .iter()
            .enumerate()
            .filter(|(_, index)| index.enforces_uniqueness_locally())
        {
            for (position, row) in inserted.iter().enumerate() {
                super::store::report_write_progress(self.budget, position)?;
                let key: Row = index.key(row).into();
                // NULL keys never conflict.
                if key.iter().any(Value::is_null) {
                    continue;
                }
                let keys = core::slice::from_ref(&key);
                // The overlays include the new row, so one match is the row itself.
                if self.probe_index(table_name, (index_position, keys), Some(&overlays))?.len() > 1
                {
                    return Err(table.unique_violation(index, &key));
                }
            }
        }
        Ok(())
    }

    /// Votes to commit if all listed writes are present, and discards any others.
    pub(super) fn prepare(&mut self, txn_id: TxnId, write_ids: &[u32]) -> SqlResult<()> {
        if self.transactions.is_finished(txn_id) {
            return Err(SqlError::new(
                SqlState::NoActiveSqlTransaction,
                "transaction has already finished",
            ));
        }
        self.transactions.live_intents(txn_id, write_ids).map(drop)?;
        if let Some(txn) = self.transactions.active.iter_mut().find(|it| it.txn_id == txn_id) {
            txn.intents.retain(|intent| write_ids.binary_search(&intent.write_id).is_ok());
            txn.prepared = true;
        }
        Ok(())
    }

    /// Applies a prepared transaction's intents. Idempotent.
    pub(super) fn commit(
        &mut self,
        txn_id: TxnId,
        commit_seq: CommitSeq,
        watermark: GcWatermark,
    ) -> SqlResult<()> {
        let slot = self.transactions.active.iter().position(|it| it.txn_id == txn_id);
        if let Some(slot) = slot.filter(|slot| self.transactions.active[*slot].prepared) {
            let txn = self.transactions.active.remove(slot);
            let mut final_versions: BTreeMap<Rc<str>, RowOverrides> = BTreeMap::new();
            for intent in txn.intents {
                final_versions.entry(intent.table).or_default().insert(intent.row_id, intent.row);
            }
            for (table, rows) in final_versions.iter() {
                let partition = self.require_partition_mut(table)?;
                let before_images = partition.replace(rows);
                let before_images = before_images.into_iter().map(|(row_id, row)| {
                    let table = Rc::clone(table);
                    UndoRecord { commit_seq, table, row_id, row }
                });
                self.transactions.undo_log.extend(before_images);
            }
            self.transactions.recently_committed.push(txn_id);
        }
        self.transactions.collect_garbage(watermark);
        Ok(())
    }
}

impl ShardTxn {
    /// Simulated size in the log.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let rows = self.intents.iter().map(|intent| {
            INTENT_HEADER_BYTES
                + intent.row.iter().flat_map(|row| row.iter()).map(Value::size_bytes).sum::<u64>()
        });
        rows.sum()
    }
}

impl TablePartition {
    /// Installs row versions and returns their before images.
    fn replace(&mut self, rows: &RowOverrides) -> Vec<(i64, Option<Row>)> {
        let before_images = rows.keys().map(|row_id| (*row_id, self.take(*row_id)));
        let before_images = before_images.collect();
        rows.values().flatten().for_each(|row| self.insert_unchecked(row));
        before_images
    }
}
