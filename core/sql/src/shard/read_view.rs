//! Presents a shard's tables to the executor as one statement should see them.
//!
//! A shard stores only the latest committed rows in its trees, but a statement must see its
//! snapshot and its transaction's own writes. Copying a table for that would be too slow. The few
//! rows that differ go into an *overlay* instead, and a scan merges the overlay with the *base*
//! table. `reads` decides what the overlay contains.
//!
//! For example, the base has rows 1, 2 and 3. Since the snapshot, row 2 was updated and row 3
//! inserted. The overlay hides both and holds the old version of row 2, so a scan yields row 1 from
//! the base and row 2 from the overlay.

use super::ShardStore;
use super::partition::TablePartition;
use super::time_partitions::prune;
use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::OnceCell;
use core::ops::Range;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::executor::{PhysicalExpr, RowFlow};
use shardlab_sql_query::storage::{
    Chunk, RowSource, RowStorage, RowVisitor, ScanRole, StoredRow, TableScan, overlay_chunks,
};
use shardlab_sql_query::time_partitions::ALL_PARTITIONS;
use shardlab_sql_value::{Row, SqlResult, Value};
use smallvec::SmallVec;

/// Versions that replace the latest committed ones, by row ID. `None` hides the row.
pub(super) type RowOverrides<'r> = BTreeMap<i64, Option<Cow<'r, Row>>>;

/// The rows of one table that a statement sees differently from their latest committed versions.
#[derive(Clone, Debug)]
pub(super) struct Overlay {
    /// IDs of the overridden base rows.
    hidden_row_ids: BTreeSet<i64>,
    /// The replacement rows, with their own indexes.
    partition: TablePartition,
}

impl Overlay {
    pub(super) fn new(table: &Rc<Table>) -> Self {
        // The intents and the version history hold these rows anyway.
        let partition = TablePartition::empty(Rc::clone(table), RowStorage::Shared);
        Self { hidden_row_ids: BTreeSet::new(), partition }
    }

    /// Replaces the base row with this ID by `row`, or hides it if `row` is `None`.
    pub(super) fn set(&mut self, row_id: i64, row: Option<&Row>) {
        self.hidden_row_ids.insert(row_id);
        self.partition.replace(row_id, row);
    }
}

/// The overlays of a statement's tables.
#[derive(Clone, Debug, Default)]
pub(super) struct Overlays(SmallVec<OverlaidTable, 2>);

#[derive(Clone, Debug)]
struct OverlaidTable {
    overlay: Rc<Overlay>,
    /// The table's chunks with the overlay merged in, once a vectorized scan has asked for them.
    chunks: OnceCell<Vec<Rc<Chunk>>>,
}

impl Overlays {
    pub(super) fn contains(&self, table: &str) -> bool {
        self.get(table).is_some()
    }

    fn get(&self, table: &str) -> Option<&OverlaidTable> {
        self.0.iter().find(|overlaid| overlaid.overlay.partition.table().name == table)
    }

    /// Adds the overlay for a table. `own_writes` is the transaction's cached overlay, whose rows
    /// take precedence over `overrides`.
    pub(super) fn insert(
        &mut self,
        table: &Rc<Table>,
        own_writes: Option<&Rc<Overlay>>,
        overrides: &RowOverrides<'_>,
    ) {
        let mut overlay = own_writes.map_or_else(|| Rc::new(Overlay::new(table)), Rc::clone);
        for (row_id, row) in overrides {
            if !overlay.hidden_row_ids.contains(row_id) {
                Rc::make_mut(&mut overlay).set(*row_id, row.as_deref());
            }
        }
        self.0.push(OverlaidTable { overlay, chunks: OnceCell::new() });
    }
}

/// A shard as visible to one statement.
#[derive(Clone, Copy, Debug)]
pub struct ReadView<'s> {
    pub(super) store: &'s ShardStore,
    pub(super) overlays: &'s Overlays,
    /// Set during a recheck. Like `overlays`, but leaves the rechecked rows at their latest
    /// version.
    pub(super) recheck_overlays: Option<&'s Overlays>,
}

/// A table as visible to one statement.
#[derive(Clone, Debug)]
pub struct TableReadView<'s> {
    /// The time partitions that scans visit.
    time_range: Range<i64>,
    partition: &'s TablePartition,
    overlay: Option<&'s Overlay>,
}

impl<'s> ReadView<'s> {
    /// A recheck sees newer rows only in the scans whose rows the statement locks. Any other scan,
    /// such as that of a subquery, keeps to the snapshot.
    fn for_role(self, role: ScanRole) -> Self {
        match (role, self.recheck_overlays) {
            (ScanRole::Locked, Some(overlays)) => Self { overlays, ..self },
            _ => self,
        }
    }

    /// The rows of `table` that this shard stores.
    #[must_use]
    pub fn table_partition(self, table: &str) -> Option<TableReadView<'s>> {
        let partition = self.store.partition(table)?;
        Some(TableReadView {
            time_range: ALL_PARTITIONS,
            partition,
            overlay: self.overlays.get(table).map(|overlaid| &*overlaid.overlay),
        })
    }
}

impl RowSource for ReadView<'_> {
    fn open_table(
        &self,
        table: &str,
        role: ScanRole,
        conditions: &[PhysicalExpr],
    ) -> Option<Box<dyn TableScan + '_>> {
        let view = self.for_role(role).table_partition(table)?;
        let time_range = prune(view.partition.table(), conditions);
        Some(Box::new(TableReadView { time_range, ..view }))
    }

    fn chunks(&self, table: &str) -> Option<&[Rc<Chunk>]> {
        let base = self.store.partition(table)?.chunks()?;
        let Some(OverlaidTable { overlay, chunks }) = self.overlays.get(table) else {
            return Some(base);
        };
        // During a recheck, the visible rows depend on the role of the scan.
        if self.recheck_overlays.is_some() {
            return None;
        }
        Some(chunks.get_or_init(|| {
            let replacements = overlay.partition.rows_from(i64::MIN);
            overlay_chunks(
                base,
                &overlay.hidden_row_ids,
                replacements.map(|(_, row)| row.into_owned()),
            )
        }))
    }

    fn min_row_count(&self, table: &str) -> Option<usize> {
        let view = self.table_partition(table)?;
        let hidden_rows = view.overlay.map_or(0, |overlay| overlay.hidden_row_ids.len());
        Some(view.partition.len().saturating_sub(hidden_rows))
    }
}

/// Visits both inputs in key order, skipping hidden base rows.
fn merge_scan<'r, K: Ord + 'r>(
    base: impl Iterator<Item = (&'r K, Cow<'r, StoredRow>)>,
    overlaid: impl Iterator<Item = (&'r K, Cow<'r, StoredRow>)>,
    hidden: &BTreeSet<i64>,
    visit: RowVisitor<'_>,
) -> SqlResult<RowFlow> {
    let mut overlaid = overlaid.peekable();
    for (key, row) in base.filter(|(_, row)| !hidden.contains(&row.row_id())) {
        while let Some((_, overlay_row)) = overlaid.next_if(|(overlay_key, _)| *overlay_key < key) {
            if visit(&overlay_row)? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        if visit(&row)? == RowFlow::Stop {
            return Ok(RowFlow::Stop);
        }
    }
    visit_all(overlaid, visit)
}

fn visit_all<'r, K>(
    entries: impl Iterator<Item = (K, Cow<'r, StoredRow>)>,
    visit: RowVisitor<'_>,
) -> SqlResult<RowFlow> {
    for (_, row) in entries {
        if visit(&row)? == RowFlow::Stop {
            return Ok(RowFlow::Stop);
        }
    }
    Ok(RowFlow::Continue)
}

impl TableReadView<'_> {
    /// The rows that have `key` in the index at position `index`.
    pub(super) fn look_up(&self, index: usize, key: &[Value]) -> SqlResult<Vec<Row>> {
        let mut found = Vec::new();
        self.scan_index(index, key, /* low */ None, /* high */ None, &mut |row| {
            found.push(row.unpack().into_owned());
            Ok(RowFlow::Continue)
        })?;
        Ok(found)
    }

    pub(super) fn scan_from(&self, row_id: i64, visit: RowVisitor<'_>) -> SqlResult<RowFlow> {
        let base = self.partition.pruned_rows_from(self.time_range.clone(), row_id);
        if let Some(overlay) = self.overlay {
            return merge_scan(
                base,
                overlay.partition.rows_from(row_id),
                &overlay.hidden_row_ids,
                visit,
            );
        }
        visit_all(base, visit)
    }
}

impl TableScan for TableReadView<'_> {
    fn time_partition_count(&self) -> usize {
        self.partition.children.range(self.time_range.clone()).count()
    }

    fn scan(&self, visit: RowVisitor<'_>) -> SqlResult<RowFlow> {
        self.scan_from(i64::MIN, visit)
    }

    fn scan_index(
        &self,
        index: usize,
        prefix: &[Value],
        low: Option<&Value>,
        high: Option<&Value>,
        visit: RowVisitor<'_>,
    ) -> SqlResult<RowFlow> {
        // A lookup is so short that setting up the general iterator would be much of its cost.
        if self.overlay.is_none() && self.partition.table().time_partitions.is_none() {
            return visit_all(self.partition.own_index_range(index, prefix, low, high)?, visit);
        }
        let base =
            self.partition.pruned_index_range(self.time_range.clone(), index, prefix, low, high)?;
        let Some(overlay) = self.overlay else { return visit_all(base, visit) };
        let overlaid = overlay.partition.index_range(index, prefix, low, high)?;
        merge_scan(base, overlaid, &overlay.hidden_row_ids, visit)
    }
}
