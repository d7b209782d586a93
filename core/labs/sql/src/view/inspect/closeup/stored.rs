//! The tables and indexes of one shard, including the rows that queries cannot see yet.
//!
//! A reader must be able to watch a transaction or a resharding before it takes effect. Committed
//! rows are therefore overlaid with write intents and imported rows. For example, an uncommitted
//! update of a balance from 100 to 70 appears as one row with the cell `100 → 70`.

use super::lineage::{index_columns, table_columns};
use super::wording::client_name;
use super::{ColumnLabel, Grid, GridRow, RowState, Scene};
use crate::view::inspect::jobs::index_state_name;
use crate::view::inspect::key_ranges::table_ranges;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_sql::catalog::{Index, Table};
use shardlab_sql::parse::statement::IndexScope;
use shardlab_sql::shard::{RowImages, ShardStore, ShardingRule, TablePartition, row_id};
use shardlab_sql::value::Row;

pub(super) const MAX_TABLES: usize = 4;
/// Hashes are drawn scaled down to `0..HASH_SCALE`, which up to six shards divide exactly.
pub(super) const HASH_SCALE: usize = 60;
/// Bounds the cost of a refresh. A table's count of rows omits the inserts among any further intents.
const MAX_COUNTED_INTENTS: usize = 256;
/// Bounds the cost of a refresh. A larger partition is not searched for pending index entries.
const MAX_COMPARED_ROWS: usize = 64;

impl Scene<'_> {
    /// Each table, followed by its secondary indexes.
    pub(super) fn stored_grids(&self, shard: usize, store: &ShardStore) -> Vec<Grid> {
        let mut grids = Vec::new();
        for table in self.options.tables(self.catalog).into_iter().take(MAX_TABLES) {
            let partition = store.partition(&table.name);
            if partition.is_none() && table.sharding.rule == ShardingRule::Unsharded {
                continue;
            }
            // During a schema change, the shard's rows may have other columns than the catalog.
            let columns = table_columns(partition.map_or(table, |partition| partition.table()));
            let grid = Grid {
                title: table.name.clone(),
                caption: self.describe_placement(table, shard),
                ..self.partition_grid(store, &table.name, &columns)
            };
            grids.extend(split_by_time_partition(table, &grid).unwrap_or_else(|| [grid].into()));
            let is_shown = |index: &&Index| !index.primary && !self.options.hides(&index.name);
            let indexes = table.indexes.iter().filter(is_shown);
            grids.extend(indexes.map(|index| self.index_grid(shard, store, table, index)));
        }
        grids
    }

    /// The rule that puts rows of `table` on this shard, as a caption. A single shard needs none.
    fn describe_placement(&self, table: &Table, shard: usize) -> String {
        let layout = &self.catalog.layout;
        let ranges = table_ranges(table, /* key_prefix */ "", layout).into_iter();
        let own: Vec<_> =
            ranges.filter(|range| range.shard == shard).map(|range| range.text).collect();
        let key = table.format_column_names(&table.sharding.columns);
        match table.sharding.rule.declared() {
            _ if layout.shard_count() == 1 => String::new(),
            _ if !own.is_empty() => own.join(" or "),
            ShardingRule::Reference { .. } => {
                let name = self.options.chosen.shard_name.unwrap_or("shard");
                format!("copy on every {}", name.to_lowercase())
            }
            ShardingRule::Unsharded => "not sharded".into(),
            _ if self.shows_hashes(table) => {
                let share = HASH_SCALE / layout.shard_count();
                format!("hash({key}) {}–{}", shard * share, (shard + 1) * share - 1)
            }
            _ if table.sharding.rule == ShardingRule::Hash => format!("by hash({key})"),
            _ => format!("sharded by {key}"),
        }
    }

    /// Hashes are shown only if the shards divide the scale exactly, so that every shard's caption
    /// can name a range of whole numbers.
    pub(super) fn shows_hashes(&self, table: &Table) -> bool {
        self.options.chosen.shows("hashes")
            && table.sharding.rule == ShardingRule::Hash
            && HASH_SCALE.is_multiple_of(self.catalog.layout.shard_count())
    }

    /// The first rows that the shard has of `table`: the committed ones, overlaid with uncommitted
    /// writes, and followed by those that a resharding has imported.
    fn partition_grid(&self, store: &ShardStore, table: &str, columns: &[ColumnLabel]) -> Grid {
        let (partition, limit) = (store.partition(table), self.options.max_rows);
        let hashed = self.catalog.tables.get(table).filter(|table| self.shows_hashes(table));
        let draw = |row: &Row, state| {
            let mut drawn = GridRow { state, ..self.grid_row(columns, row) };
            drawn.cells.extend(hashed.map(|table| scaled_hash(table, row).to_string()));
            drawn
        };
        // The map is keyed by row ID, so that a write intent replaces the row that it changes.
        let mut rows = BTreeMap::new();
        for row in partition.into_iter().flat_map(TablePartition::rows).take(limit) {
            let lock = store
                .row_lock_holder(table, row_id(&row))
                .map(|client| RowState::LockedBy(client_name(client).into()));
            rows.insert(row_id(&row), draw(&row, lock.unwrap_or_default()));
        }
        for RowImages { before, after } in store.intents(table).take(limit) {
            let Some(row) = after.or(before.as_deref()) else { continue };
            let state = if after.is_some() {
                RowState::UncommittedWrite
            } else {
                RowState::UncommittedDelete
            };
            let mut written = draw(row, state);
            if let Some(committed) = rows.get(&row_id(row)).filter(|_| after.is_some()) {
                show_old_values(&mut written, committed);
            }
            rows.insert(row_id(row), written);
        }
        let intents = store.intents(table).take(MAX_COUNTED_INTENTS);
        let uncommitted_inserts =
            intents.filter(|write| write.before.is_none() && write.after.is_some());
        let total = partition.map_or(0, TablePartition::len)
            + uncommitted_inserts.count()
            + store.imported_rows_len(table);
        let imported = store.imported_rows(table).map(|row| draw(row, RowState::Imported));
        let rows: Vec<_> = rows.into_values().chain(imported).take(limit).collect();
        let mut header = self.grid(columns, core::iter::empty::<Row>(), /* total */ 0);
        let hash_column = ColumnLabel { table: Some(table.into()), ..ColumnLabel::named("hash") };
        header.columns.extend(hashed.map(|_| hash_column));
        Grid { omitted_rows: total.saturating_sub(rows.len()), rows, ..header }
    }

    /// The index's entries on this shard. A global index is a table with a shard key of its own,
    /// whereas a local one covers only the shard's own rows.
    fn index_grid(&self, shard: usize, store: &ShardStore, table: &Table, index: &Index) -> Grid {
        let columns = index_columns(table, index);
        let mut grid = match &index.backing_table {
            Some(entries) => Grid {
                caption: "global index".into(),
                ..self.partition_grid(store, &entries.name, &columns)
            },
            None => Grid {
                caption: "local index".into(),
                ..self.local_entries(store, table, index).unwrap_or_default()
            },
        };
        let free_lines = self.options.max_rows.saturating_sub(grid.rows.len());
        let pending = self.pending_entries(shard, store, table, index).unwrap_or_default();
        for entry in pending.iter().take(free_lines) {
            grid.rows.push(GridRow { state: RowState::Pending, ..self.grid_row(&columns, entry) });
        }
        if let Some(key) = index.columns.first().and_then(|position| columns.get(*position)) {
            move_to_front(&mut grid, key);
        }
        for row in &mut grid.rows {
            row.names =
                Vec::from_iter(row.cells.first().map(|key| format!("{} {key}", index.name)));
        }
        let index_state = (!index.state.is_public()).then(|| index_state_name(index.state));
        Grid { title: index.name.clone(), index_state, ..grid }
    }

    /// The entries that belong on this shard but have not arrived. They are found by deriving the
    /// entry of every committed row. `None` unless the index is asynchronous, in use and small.
    fn pending_entries(
        &self,
        shard: usize,
        store: &ShardStore,
        table: &Table,
        index: &Index,
    ) -> Option<Vec<Row>> {
        if index.scope != IndexScope::GlobalAsync || !index.state.is_public() {
            return None;
        }
        let backing_table = index.backing_table.as_ref()?;
        let is_small = |partition: &&TablePartition| partition.len() <= MAX_COMPARED_ROWS;
        let committed = store.partition(&backing_table.name).filter(is_small)?;
        // An entry has the ID of its row.
        let mut arrived: BTreeSet<_> = committed.rows().map(|entry| row_id(&entry)).collect();
        let intents = store.intents(&backing_table.name).take(MAX_COUNTED_INTENTS);
        arrived.extend(intents.filter_map(|write| write.after).map(row_id));

        let stores = self.state.shard_ids().filter_map(|source| self.state.shard(source));
        let partitions = stores.filter_map(|source| source.partition(&table.name)).filter(is_small);
        // During a schema change, a shard's rows may lack columns that the catalog's index names.
        let current =
            partitions.filter(|partition| partition.table().columns.len() == table.columns.len());
        let missing =
            current.flat_map(TablePartition::rows).filter(|row| !arrived.contains(&row_id(row)));
        let entries = missing.filter_map(|row| index.global_entry(table, &row));
        let shard_count = self.catalog.layout.shard_count();
        let belongs_here = |entry: &Row| backing_table.sharding.shard(entry, shard_count) == shard;
        Some(entries.filter(belongs_here).collect())
    }

    /// `None` until the shard has learned of the index.
    fn local_entries(&self, store: &ShardStore, table: &Table, index: &Index) -> Option<Grid> {
        let partition = store.partition(&table.name)?;
        let table = partition.table();
        let position = table.indexes.iter().position(|own| own.id == index.id)?;
        let total = partition.index_len(position);
        let entries = partition.indexed_rows(position).map(alloc::borrow::Cow::into_owned);
        Some(self.grid(&index_columns(table, &table.indexes[position]), entries, total))
    }
}

/// One grid for each partition that has rows, if `table` is partitioned by an integer column.
/// `None` unless all of its rows are drawn and its caption is free to name the partition.
fn split_by_time_partition(table: &Table, grid: &Grid) -> Option<Vec<Grid>> {
    let partitions = table.time_partitions.as_ref().filter(|partitions| partitions.is_integer)?;
    if grid.rows.is_empty() || grid.omitted_rows > 0 || !grid.caption.is_empty() {
        return None;
    }
    let name = &table.columns.get(partitions.column)?.name;
    let position = grid.columns.iter().position(|column| column.name == *name)?;
    let mut rows_by_start = BTreeMap::<i64, Vec<GridRow>>::new();
    for row in &grid.rows {
        let value: i64 = row.cells.get(position)?.parse().ok()?;
        rows_by_start.entry(partitions.round_down(value)).or_default().push(row.clone());
    }
    let piece = |(start, rows): (i64, Vec<GridRow>)| {
        let range = match partitions.width {
            1 => start.to_string(),
            width => format!("{start}–{}", start.saturating_add(width - 1)),
        };
        Grid { caption: format!("partition for {name} {range}"), rows, ..grid.clone() }
    };
    (rows_by_start.len() <= MAX_TABLES).then(|| rows_by_start.into_iter().map(piece).collect())
}

/// The row's hash on the drawn scale, computed as its shard in a cluster of [`HASH_SCALE`] shards.
fn scaled_hash(table: &Table, row: &Row) -> usize {
    let positions = table.sharding.columns.iter();
    let key: Vec<_> = positions.filter_map(|position| row.get(*position).cloned()).collect();
    ShardingRule::Hash.shard(&key, HASH_SCALE)
}

/// Turns each changed cell into `old → new`.
fn show_old_values(written: &mut GridRow, committed: &GridRow) {
    for (new, old) in written.cells.iter_mut().zip(&committed.cells) {
        if new != old {
            *new = format!("{old} → {new}");
        }
    }
}

/// An entry is stored in the column order of its table, but reads best with its key first.
fn move_to_front(grid: &mut Grid, key: &ColumnLabel) {
    let Some(position) = grid.columns.iter().position(|column| column == key) else { return };
    grid.columns[..=position].rotate_right(1);
    for row in &mut grid.rows {
        row.cells[..=position].rotate_right(1);
    }
}
