//! Checks that every index matches its table (`consistent-indexes`).
//!
//! A damaged index returns wrong rows only to the queries that use it for the damaged key, and a
//! run may have none. This checker therefore derives the entries from the stored rows, and compares
//! them with the stored entries. It does so when an index becomes public, at each periodic audit
//! and at the end, always on copies of the shards on which the commits in flight have been
//! completed.
//!
//! An entry is *missing* if its row has none, *stale* if it differs from its row, and *orphaned* if
//! no row calls for it on that shard. For example, a DELETE that does not know of a new index
//! removes row 7 but not its entry, which is then orphaned.
//!
//! Two kinds of global index promise less. One that is still being built may lack entries, but must
//! have no wrong ones, since the backfill removes nothing. An asynchronous one is checked once it
//! is public, except for the rows whose changes its feed has yet to deliver.

use super::audit::audit_period;
use super::compare::format_row;
use super::final_state::{FinalState, ShardCopies};
use super::{Check, Checkers, Violations};
use crate::Process;
use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::ClusterView;
use shardlab_sql::catalog::{Catalog, Index, Table};
use shardlab_sql::metadata::Metadata;
use shardlab_sql::parse::statement::IndexScope;
use shardlab_sql::shard::{IndexMismatch, ShardStore, TablePartition, row_id};
use shardlab_sql::table_version::{IndexState, TableId};
use shardlab_sql::value::Row;

/// The findings about the indexes, and the schedule of their checks.
#[derive(Clone, Debug, Default)]
pub(super) struct IndexChecker {
    pub(super) violations: Violations,
    /// The latest catalog that has been searched for new public indexes.
    catalog: Rc<Catalog>,
    round: usize,
    /// The tables whose latest check has failed after a disk fault, and awaits confirmation.
    suspects: BTreeSet<TableId>,
    /// The number of times that a public index was compared with a table that had rows.
    comparisons: u64,
    /// The final state lacked a shard or a feed's cursor, so some index could not be checked.
    is_incomplete: bool,
}

/// The stored data on which the indexes are checked.
struct StoredData<'s> {
    copies: &'s ShardCopies,
    shard_count: usize,
    metadata: Option<&'s Metadata>,
}

/// Rows of a table, by row ID.
type RowsById = BTreeMap<i64, Row>;

impl Checkers {
    /// Checks the tables that have a new public index and, in a periodic audit, those whose turn it
    /// is. `seq` is the current trace event.
    pub(super) fn check_indexes(
        &mut self,
        seq: u32,
        is_audit_due: bool,
        cluster: &ClusterView<'_, Process>,
    ) {
        let epoch = &self.commits.history.current;
        let published = self.indexes.advance_catalog(&epoch.catalog);
        if self.indexes.violations.count > 0 || (published.is_empty() && !is_audit_due) {
            return;
        }
        let state = FinalState::collect(cluster, &self.logs.last_indexes());
        let copies = self.settle(&state, cluster).copies;
        let data = StoredData::new(&epoch.catalog, &copies, &state);
        let checker = &mut self.indexes;
        checker.round += usize::from(is_audit_due);
        let suspects =
            if is_audit_due { core::mem::take(&mut checker.suspects) } else { BTreeSet::new() };
        for (position, (name, versions)) in epoch.tables.iter().enumerate() {
            let Some(table) = epoch.catalog.tables.get(name) else { continue };
            let is_suspect = suspects.contains(&table.created_at);
            let has_turn = is_audit_due
                && (checker.round + position).is_multiple_of(audit_period(versions, &copies));
            if !(has_turn || is_suspect || published.contains(&table.created_at)) {
                continue;
            }
            let check = checker.check_table(table, &data);
            // A retransmission may yet restore what a disk has just lost.
            if check.is_err() && self.disk_fault_seq.is_some() && !is_suspect {
                checker.suspects.insert(table.created_at);
            } else {
                checker.violations.record(Some(seq), check);
            }
        }
    }
}

impl IndexChecker {
    /// Checks all indexes at the end of the run. `copies` must have been settled.
    pub(super) fn finish(&mut self, catalog: &Catalog, copies: &ShardCopies, state: &FinalState) {
        if self.violations.count > 0 {
            return;
        }
        let data = StoredData::new(catalog, copies, state);
        for table in catalog.tables.values().filter(|table| !table.indexes.is_empty()) {
            let lacks_cursor = data.metadata.is_none()
                && table.indexes.iter().any(|index| index.scope == IndexScope::GlobalAsync);
            self.is_incomplete |= lacks_cursor || !data.has_all_of(table);
            let check = self.check_table(table, &data);
            self.violations.record(None, check);
        }
    }

    /// The reason why the invariant is untested, if it is.
    pub(super) fn gap(&self) -> Option<&'static str> {
        if self.violations.count > 0 {
            None
        } else if self.is_incomplete {
            Some("a part of an indexed table, or the cursor of its index, is lost")
        } else {
            (self.comparisons == 0).then_some("no public index was compared with any row")
        }
    }

    pub(super) fn describe(&self) -> String {
        self.violations.describe("violation").unwrap_or_else(|| {
            format!("{} of an index with its table", pluralize(self.comparisons, "comparison"))
        })
    }

    pub(super) fn has_seen(&self, catalog: &Catalog) -> bool {
        catalog.version == self.catalog.version
    }

    /// Returns the tables on which a job has made an index public since the previous call.
    fn advance_catalog(&mut self, catalog: &Rc<Catalog>) -> BTreeSet<TableId> {
        if self.has_seen(catalog) {
            return BTreeSet::new();
        }
        let previous = core::mem::replace(&mut self.catalog, Rc::clone(catalog));
        let changed = catalog.tables.values().filter(|table| {
            let old_table = previous.table_by_id(table.created_at);
            let old_indexes = old_table.map_or(&[][..], |old| &old.indexes);
            table.indexes.iter().any(|index| {
                index.state.is_public()
                    && index.state != IndexState::READY
                    && old_indexes.iter().all(|old| old.state != index.state)
            })
        });
        changed.map(|table| table.created_at).collect()
    }

    fn check_table(&mut self, table: &Table, data: &StoredData<'_>) -> Check {
        data.check_local_indexes(table)?;
        if !data.has_all_of(table) {
            return Ok(());
        }
        for index in &table.indexes {
            let mut rows = data.rows(table);
            let has_compared_rows = match &index.backing_table {
                None => rows.next().is_some(),
                Some(backing) => {
                    data.check_local_indexes(backing)?;
                    let Some(lagging) = data.lagging_rows(table, index) else { continue };
                    data.check_global_index(table, index, backing, &lagging)?;
                    rows.any(|row| !lagging.contains(&row_id(&row)))
                }
            };
            self.comparisons += u64::from(has_compared_rows && index.state.is_public());
        }
        Ok(())
    }
}

impl<'s> StoredData<'s> {
    fn new(catalog: &Catalog, copies: &'s ShardCopies, state: &'s FinalState) -> Self {
        Self { copies, shard_count: catalog.layout.shard_count(), metadata: state.metadata() }
    }

    fn stores(&self, shard: usize) -> &'s [ShardStore] {
        self.copies.get(&shard).map_or(&[], |stores| stores)
    }

    /// False if a shard is gone or has lost the table's columns, which `atomic-commits` reports.
    fn has_all_of(&self, table: &Table) -> bool {
        table.stored_on(self.shard_count).into_iter().all(|shard| {
            let partition =
                self.stores(shard).first().and_then(|store| store.partition(&table.name));
            partition.is_some_and(|stored| stored.table().columns.len() == table.columns.len())
        })
    }

    /// The table's rows on one copy of each shard. `atomic-commits` checks that the copies agree.
    fn rows(&self, table: &Table) -> impl Iterator<Item = Row> {
        let stores = (0..self.shard_count).filter_map(|shard| self.stores(shard).first());
        stores.flat_map(|store| stored_rows(store, table))
    }

    /// The IDs of the rows for which a global index may be out of date. `None` if any row may be.
    fn lagging_rows(&self, table: &Table, index: &Index) -> Option<BTreeSet<i64>> {
        if index.scope != IndexScope::GlobalAsync {
            return Some(BTreeSet::new());
        }
        if !index.state.is_public() {
            return None;
        }
        let cursor = self.metadata?.feeds().find(|feed| feed.name == index.name)?.cursor;
        let stores = self.copies.values().filter_map(|stores| stores.first());
        let undelivered = stores.flat_map(|store| store.changes_after(&table.name, cursor));
        Some(undelivered.map(|change| change.row_id).collect())
    }

    fn check_local_indexes(&self, table: &Table) -> Check {
        for (shard, stores) in self.copies.range(..self.shard_count) {
            for partition in stores.iter().filter_map(|store| store.partition(&table.name)) {
                for (position, index) in partition.table().indexes.iter().enumerate() {
                    if index.state.is_public()
                        && let Some(mismatch) = partition.index_mismatch(position)
                    {
                        return Err(describe_mismatch(&mismatch, table, index, *shard));
                    }
                }
            }
        }
        Ok(())
    }

    fn check_global_index(
        &self,
        table: &Table,
        index: &Index,
        backing: &Table,
        lagging: &BTreeSet<i64>,
    ) -> Check {
        let is_due = |row: &Row| !lagging.contains(&row_id(row));
        let mut rows_by_entry_shard: BTreeMap<usize, RowsById> = BTreeMap::new();
        for row in self.rows(table).filter(is_due) {
            if let Some(entry) = index.global_entry(table, &row) {
                let shard = backing.sharding.shard(&entry, self.shard_count);
                rows_by_entry_shard.entry(shard).or_default().insert(row_id(&row), row);
            }
        }
        for shard in 0..self.shard_count {
            let rows = rows_by_entry_shard.remove(&shard).unwrap_or_default();
            for store in self.stores(shard) {
                let entries = stored_rows(store, backing).filter(is_due);
                if let Some(mismatch) = global_mismatch(table, index, rows.clone(), entries) {
                    return Err(describe_mismatch(&mismatch, table, index, shard));
                }
            }
        }
        Ok(())
    }
}

fn stored_rows(store: &ShardStore, table: &Table) -> impl Iterator<Item = Row> {
    let rows = store.partition(&table.name).into_iter().flat_map(TablePartition::rows);
    rows.map(Cow::into_owned)
}

/// Compares one shard's `entries` of a global index with the `rows` whose entries belong there.
fn global_mismatch(
    table: &Table,
    index: &Index,
    mut rows: RowsById,
    entries: impl Iterator<Item = Row>,
) -> Option<IndexMismatch> {
    for entry in entries {
        let Some(row) = rows.remove(&row_id(&entry)) else {
            return Some(IndexMismatch::Orphaned { entry });
        };
        if index.global_entry(table, &row).as_ref() != Some(&entry) {
            return Some(IndexMismatch::Stale { row, entry });
        }
    }
    let row = rows.into_values().next()?;
    index.state.is_public().then_some(IndexMismatch::Missing { row })
}

fn describe_mismatch(
    mismatch: &IndexMismatch,
    table: &Table,
    index: &Index,
    shard: usize,
) -> String {
    let values = |row: &Row| format_row(&row[..row.len() - 1]);
    let finding = match mismatch {
        IndexMismatch::Missing { row } => format!("no entry for the row {}", values(row)),
        IndexMismatch::Stale { row, entry } => {
            format!("the stale entry {} for the row {}", values(entry), values(row))
        }
        IndexMismatch::Orphaned { entry } => {
            format!("the orphaned entry {}, which matches no row", values(entry))
        }
    };
    format!("index {} on s{shard} has {finding} of {}", index.name, table.name)
}
