//! Fills a new index with the entries of existing rows, while transactions go on writing them.
//!
//! A local index is easy, because one command reads the latest rows and adds their entries. The
//! entries of a global index belong on other shards, so they are read at a snapshot and arrive
//! later. By then a transaction may have changed the row, and the entry would be out of date.
//!
//! Locking the rows would prevent that, but would also delay writers. The shard instead skips every
//! entry that a transaction has written or deleted since the snapshot. All transactions maintain
//! the index by now, so theirs is the right one.
//!
//! For example, the backfill reads row 7 with the address `a` at timestamp 10. At 12, a transaction
//! changes the address to `b`. It deletes the entry for `a`, although there is none yet, and that
//! deletion enters the version history. When the backfill's entry for `a` arrives, it is skipped.

use super::SharedChange;
use super::intents::LatestWrite;
use super::store::unknown_table;
use super::{Effects, PageRange, ShardResponse, ShardStore, TableWrite};
use crate::txn::TxnContext;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;

impl ShardStore {
    /// Adds a page of rows to the table's unfinished local indexes, and says where the next begins.
    pub(super) fn build_indexes(
        &mut self,
        page: &PageRange,
        effects: &mut Effects,
    ) -> SqlResult<ShardResponse> {
        let partition =
            self.partition_mut(&page.table).ok_or_else(|| unknown_table(&page.table))?;
        let mut remaining = partition.rows_from(page.from_row_id).map(|(row_id, _)| *row_id);
        let row_ids: Vec<i64> = remaining.by_ref().take(page.max_rows as usize).collect();
        let next_row_id = remaining.next();
        drop(remaining);
        row_ids.iter().for_each(|row_id| partition.add_to_new_indexes(*row_id));
        let scanned = row_ids.len() as u64;
        effects.rows_processed += scanned;
        Ok(ShardResponse::Page {
            rows: Vec::new(),
            scanned,
            next_row_id,
            last_row_id: self.end_of_scan(page),
        })
    }

    /// Stores the entries of a global index, except those that a transaction has overtaken. They
    /// are written directly, without intents, since no query reads the index yet. They still enter
    /// the version history, because a shard that is migrating to another group catches up from it.
    pub(super) fn backfill(
        &mut self,
        context: &TxnContext,
        writes: &[TableWrite],
        effects: &mut Effects,
    ) {
        let timestamp = self.state.closed.successor();
        self.close(timestamp);
        for TableWrite { table, rows } in writes {
            effects.rows_processed += rows.len() as u64;
            for entry in rows {
                let is_outdated = self.concurrent_change(context, table, entry.row_id).is_some();
                if !is_outdated || context.settings.bugs.blind_backfill {
                    let write = LatestWrite { row_id: entry.row_id, write: &entry.write };
                    let mut changes = Vec::with_capacity(1);
                    self.commit_writes(table, [write], timestamp, &mut changes);
                    self.record_changes(SharedChange::share(changes));
                }
            }
        }
    }
}
