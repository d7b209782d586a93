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
//! The `TxnState` can be large, because it has the write intents. The cut-over therefore waits for a
//! large transaction that was open during the scan, which costs no availability. It cannot wait for
//! every later one, or a bulk load would keep the shard from ever moving. A state that is still too
//! large for one batch travels in several.
//!
//! If a schema change restarted the copy, periodic DDL could keep it from ever finishing. The next
//! batch carries the new definitions instead. The destination builds any new index from the rows
//! that it has, and gives older changes the current columns when it replays them.
//!
//! Some schema operations, such as a rewrite, replace rows without recording changes. They start a
//! new *generation* of their table, and only that table is copied again, with its history. A table
//! is also copied again if garbage collection may have removed a change that it still needs.
//!
//! If a table is replaced faster than it can be copied, no round ever completes. Each shard's worth
//! of discarded work therefore counts as a round too, so that the migration's limit on rounds
//! eventually forces the cut-over. That stops schema changes as well as writes. Counting restarts
//! instead would let a tiny table stop a large shard whose copy is making good progress.

use super::wire::{ITEM_BYTES, row_bytes};
use super::{ShardStore, SharedChange, TablePartition, TxnState};
use crate::txn::TxnId;
use alloc::collections::{BTreeMap, BTreeSet};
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
    /// How often `discarded_items` has reached the size of the shard.
    wasted_rounds: u32,
    /// The sent rows and changes that have been discarded since the last wasted round.
    discarded_items: u64,
    /// The number of schema changes that the destination reflects; `None` before the first batch.
    schema_changes: Option<u64>,
    tables: BTreeMap<Rc<str>, TableCursor>,
    /// The latest transaction that was open during round 0.
    newest_txn: TxnId,
    /// The bytes of the `TxnState` that have been sent, which begins once the source has stopped.
    pub sent_state_bytes: u64,
}

impl TransferCursor {
    /// The rounds that count towards forcing the cut-over, whether completed or wasted.
    #[must_use]
    pub fn spent_rounds(&self) -> u32 {
        self.round.saturating_add(self.wasted_rounds)
    }

    /// Records that `items` rows and changes of `shard` were sent in vain.
    fn record_waste(&mut self, items: u64, shard: &ShardStore) {
        if items == 0 {
            return;
        }
        self.discarded_items += items;
        if self.discarded_items >= shard.row_count() + shard.changes().count() as u64 {
            self.discarded_items = 0;
            self.wasted_rounds += 1;
        }
    }
}

/// The progress of copying one generation of a table.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct TableCursor {
    generation: u64,
    /// The scan reflects all changes up to this sequence number.
    scan_seq: u64,
    /// Where the scan continues; `None` once it is complete.
    next_row_id: Option<i64>,
    /// The table's changes up to this sequence number have been sent.
    sent_seq: u64,
    /// The number of rows and changes that have been sent.
    sent_items: u64,
}

impl TableCursor {
    /// The scan or earlier batches cover all changes up to this sequence number.
    fn copied_seq(&self) -> u64 {
        self.scan_seq.max(self.sent_seq)
    }
}

/// A batch, and the cursor from which the next one follows.
#[derive(Clone, Debug)]
pub struct TransferStep {
    pub batch: TransferBatch,
    pub cursor: TransferCursor,
}

/// One message of a copy. The destination applies its parts in the order of the fields.
#[derive(Clone, Debug, Default)]
pub struct TransferBatch {
    schema: Option<SchemaUpdate>,
    pub(super) rows: Vec<CopiedRow>,
    pub(super) changes: Vec<CopiedChange>,
    /// The size of the part of the `TxnState` that the batch carries. The simulation encodes no
    /// messages, so the destination takes the whole value from the final one.
    pub state_bytes: u64,
}

/// Brings the destination's set of tables up to date.
#[derive(Clone, Debug)]
struct SchemaUpdate {
    /// The tables whose copied rows and history remain valid. All others are discarded.
    kept: BTreeSet<Rc<str>>,
    /// The current definitions of all tables on the shard.
    definitions: Vec<Rc<Table>>,
}

/// A change for the destination's history.
#[derive(Clone, Debug)]
pub(super) struct CopiedChange {
    pub(super) change: SharedChange,
    /// The scan may have missed the change, so the destination also applies it to its rows.
    needs_replay: bool,
}

/// A row that a scan has read.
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
    /// The number of scanned rows.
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
        self.schema.is_none()
            && self.rows.is_empty()
            && self.changes.is_empty()
            && self.state_bytes == 0
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let rows: u64 = self.rows.iter().map(|copied| row_bytes(&copied.row)).sum();
        let changes: u64 = self.changes.iter().map(|copied| copied.change.bytes()).sum();
        let tables = self.schema.as_ref().map_or(0, |schema| schema.definitions.len()) as u64;
        ITEM_BYTES * tables + rows + changes + self.state_bytes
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
        // The cursor may come from another replica, which had applied more of the log.
        if cursor.schema_changes > Some(self.state.schema_changes)
            || cursor.tables.values().any(|table| table.copied_seq() > self.state.last_seq)
        {
            return None;
        }
        let mut cursor = cursor.clone();
        let schema = self.reconcile_tables(&mut cursor);
        if cursor.round == 0 {
            cursor.newest_txn = self.state.active.keys().next_back().copied().unwrap_or_default();
        }
        let batch = TransferBatch { schema, ..TransferBatch::default() };
        let mut step = TransferStep { batch, cursor };
        let Some(spare_bytes) = self.scan_into(&mut step, max_bytes) else { return Some(step) };
        // The first scan is a round of its own. Later ones share their batches with changes, which
        // a steady supply of small new tables would otherwise keep from being sent.
        if step.cursor.round == 0 {
            step.cursor.round = 1;
            if !step.batch.rows.is_empty() {
                return Some(step);
            }
        }
        self.changes_into(&mut step, spare_bytes);
        step.cursor.round += u32::from(self.is_transferred(&step.cursor));
        Some(step)
    }

    /// The tables to copy. One that resharding has taken away may have left its history here.
    fn stored_names(&self) -> BTreeSet<&Rc<str>> {
        self.partitions.keys().chain(self.history.keys()).collect()
    }

    fn generation(&self, table: &str) -> u64 {
        self.state.generations.get(table).copied().unwrap_or_default()
    }

    /// Forgets the progress that is no longer valid, and starts a scan of each table that has none.
    /// Returns the corresponding update for the destination, if it needs one.
    fn reconcile_tables(&self, cursor: &mut TransferCursor) -> Option<SchemaUpdate> {
        let names = self.stored_names();
        let mut discarded_items = 0;
        cursor.tables.retain(|name, table| {
            let is_valid = names.contains(name)
                && table.generation == self.generation(name)
                && table.copied_seq() >= self.state.collected_seq;
            if !is_valid {
                discarded_items += table.sent_items;
            }
            is_valid
        });
        cursor.record_waste(discarded_items, self);
        let schema_changes = Some(self.state.schema_changes);
        if cursor.schema_changes == schema_changes && cursor.tables.len() == names.len() {
            return None;
        }
        cursor.schema_changes = schema_changes;
        if cursor.tables.is_empty() {
            cursor.round = 0;
        }
        let kept = cursor.tables.keys().cloned().collect();
        for name in names {
            cursor.tables.entry(Rc::clone(name)).or_insert_with(|| TableCursor {
                generation: self.generation(name),
                scan_seq: self.state.last_seq,
                next_row_id: Some(i64::MIN),
                sent_seq: 0,
                sent_items: 0,
            });
        }
        let definitions = self.partitions.values().map(|stored| Rc::clone(stored.table()));
        Some(SchemaUpdate { kept, definitions: definitions.collect() })
    }

    /// Continues the unfinished scans. Returns the unused bytes, or `None` if a row did not fit.
    fn scan_into(&self, step: &mut TransferStep, max_bytes: u64) -> Option<u64> {
        let mut bytes = 0;
        for (name, table) in &mut step.cursor.tables {
            let Some(first_row_id) = table.next_row_id.take() else { continue };
            let Some(partition) = self.partition(name) else { continue };
            for (id, row) in partition.rows_from(first_row_id) {
                if bytes > max_bytes {
                    table.next_row_id = Some(*id);
                    return None;
                }
                let row = row.unpack();
                bytes += row_bytes(&row);
                table.sent_items += 1;
                step.batch.rows.push(CopiedRow { table: Rc::clone(name), row: row.into_owned() });
            }
        }
        Some(max_bytes.saturating_sub(bytes))
    }

    /// Adds the oldest changes that have not been sent.
    fn changes_into(&self, step: &mut TransferStep, max_bytes: u64) {
        let mut unsent = Vec::new();
        for (name, table) in &step.cursor.tables {
            let Some(history) = self.history.get(name) else { continue };
            for change in history.iter().filter(|change| change.seq > table.sent_seq) {
                let needs_replay = change.seq > table.scan_seq;
                unsent.push(CopiedChange { change: change.clone(), needs_replay });
            }
        }
        unsent.sort_by_key(|copied| copied.change.seq);
        let (mut bytes, mut sent_seq) = (0, self.state.last_seq);
        for copied in unsent {
            if bytes > max_bytes {
                sent_seq = copied.change.seq - 1;
                break;
            }
            bytes += copied.change.bytes();
            if let Some(table) = step.cursor.tables.get_mut(&copied.change.table) {
                table.sent_items += 1;
            }
            step.batch.changes.push(copied);
        }
        // While one table's history is being sent again, the other tables are further ahead.
        for table in step.cursor.tables.values_mut() {
            table.sent_seq = table.sent_seq.max(sent_seq);
        }
    }

    /// Whether the batches up to `cursor` contain all definitions, rows and changes of this shard.
    #[must_use]
    pub fn is_transferred(&self, cursor: &TransferCursor) -> bool {
        let is_complete = |table: &TableCursor| {
            table.next_row_id.is_none() && table.sent_seq == self.state.last_seq
        };
        let mut names = self.stored_names().into_iter();
        cursor.schema_changes == Some(self.state.schema_changes)
            && names.all(|name| cursor.tables.get(name).is_some_and(is_complete))
    }

    /// Whether the cut-over should wait for a transaction or a resharding that has more than
    /// `max_bytes` of uncommitted rows here.
    #[must_use]
    pub fn has_large_open_work(&self, cursor: &TransferCursor, max_bytes: u64) -> bool {
        let mut early_txns = self.state.active.range(..=cursor.newest_txn);
        early_txns.any(|(_, txn)| txn.bytes() > max_bytes)
            || self.state.imports.values().any(|imports| imports.bytes() > max_bytes)
    }

    /// Applies a batch at the destination.
    pub fn ingest(&mut self, batch: &TransferBatch) {
        if let Some(SchemaUpdate { kept, definitions }) = &batch.schema {
            self.partitions.retain(|name, _| kept.contains(name));
            self.history.retain(|name, _| kept.contains(name));
            for table in definitions {
                self.ingest_definition(table);
            }
        }
        for CopiedRow { table, row } in &batch.rows {
            if let Some(partition) = self.partition_mut(table) {
                partition.replace(row_id(row), Some(row));
            }
        }
        for CopiedChange { change, needs_replay } in &batch.changes {
            if *needs_replay && let Some(partition) = self.partition_mut(&change.table) {
                let upgraded = change.upgraded(partition.table());
                partition.replace(change.row_id, upgraded.after.row());
            }
            self.record_changes([change.clone()]);
        }
    }

    /// Installs a definition at the destination, where even an unfinished local index is kept
    /// complete. Its backfill records no changes, and will not repeat the pages that it has
    /// already indexed at the source.
    fn ingest_definition(&mut self, table: &Rc<Table>) {
        let empty = || Rc::new(TablePartition::empty(Rc::clone(table), self.row_storage));
        let partition = self.partitions.entry(table.name.as_str().into()).or_insert_with(empty);
        let partition = Rc::make_mut(partition);
        let needs_backfill = table.indexes.iter().any(|index| {
            let is_new = partition.table().indexes.iter().all(|known| known.id != index.id);
            is_new && !index.state.is_public()
        });
        partition.set_schema(Rc::clone(table));
        if needs_backfill {
            let row_ids: Vec<i64> = partition.rows().map(|row| row_id(&row)).collect();
            row_ids.iter().for_each(|row_id| partition.add_to_new_indexes(*row_id));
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
