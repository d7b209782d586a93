//! The heat map of shards over time, which leads from a cell to its keys and their statements.
//!
//! `series` counts each shard's statements and keeps a sample of them. `keys` groups a sample by shard
//! key, either for the cell that the user has selected or to find a [`HotKey`], for which `cures` proposes
//! changes such as a cache. `shardlab_sharding::heat` defines cells, buckets,
//! rows and columns. Here, every bucket is a column.

mod cures;
mod keys;
mod series;

pub use keys::{KeyLoad, StatementCount};
pub(crate) use series::StatementSeries;
pub use shardlab_sharding::heat::{CellPosition, CellRange};

use crate::Process;
use crate::view::inspect::ClusterState;
use crate::view::profile::Cure;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use series::{Cell, MAX_BUCKETS};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::LabView;
use shardlab_runtime::session::Session;
use shardlab_sharding::configuration::ShardId;
use shardlab_sharding::heat::{HeatGrid, HeatSeries, Merge, RowLayout, ShardRows};

const MAX_ROWS: usize = 16;
/// Bounds the empty columns that follow the last statement. The series itself has fewer buckets.
const MAX_COLUMNS: usize = 128;
/// A cell is hot if its count is at least this percentage of the highest.
const HOT_CELL_PERCENT: u64 = 75;
/// A key is hot from this many sampled statements and this share of its shard's.
const MIN_HOT_KEY_STATEMENTS: u64 = 8;
const HOT_KEY_PERCENT: u64 = 40;
/// Its shard must also have this percentage of the mean load.
const HOT_SHARD_PERCENT: u64 = 150;
const HOT_KEY_PERIOD: Duration = Duration::seconds(3);

/// The number of statements by shard and time.
pub type HeatMap = HeatGrid<u64>;

/// The description of a selected cell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CellDetails {
    pub row_name: String,
    pub from: Time,
    pub until: Time,
    pub statements: u64,
    /// The statements of all rows in the same period.
    pub column_total: u64,
    /// The number of statements on which `keys` is based.
    pub sampled: u64,
    /// Busiest first.
    pub keys: Vec<KeyLoad>,
}

/// A key that has lately made its shard much busier than the others.
pub(crate) struct HotKey {
    /// The most frequent statements that name the key.
    pub(crate) statements: Vec<String>,
    /// For example, `posts.id = 1`.
    pub(crate) label: String,
    /// The key's share of the statements that all shards have served.
    pub(crate) percent: u64,
    pub(crate) cures: Vec<Cure>,
}

/// `None` until a workload has started.
#[must_use]
pub fn heat_map(session: &Session, cluster: usize) -> Option<HeatMap> {
    let view = session.lab_view::<Process>(cluster)?;
    let metrics = view.lab_metrics().filter(|metrics| metrics.workload.has_started())?;
    let series = &metrics.heat.series;
    // Empty columns show that the load has ended, for example because a cache absorbs it.
    let columns = series.bucket_at(session.now()).min(MAX_COLUMNS).max(series.len());
    Some(HeatGrid::new(series, 0..columns, MAX_COLUMNS, &shard_rows(series)?, |cell| cell.count))
}

/// Rows for all shards up to the last one that got a statement; `None` if none did.
fn shard_rows(series: &HeatSeries<ShardId, Cell, MAX_BUCKETS>) -> Option<ShardRows> {
    let buckets = series.buckets(0..series.len());
    let last_shard = buckets.filter_map(|cells| cells.keys().next_back()).max()?;
    Some(ShardRows::new(0..last_shard.index() + 1, MAX_ROWS))
}

/// The busiest cell of the earliest column that has a hot one, which is where the trouble began.
#[must_use]
pub fn first_hot_cell(map: &HeatMap) -> Option<CellPosition> {
    let (highest, size) = (map.rows.iter().flatten().max()?, map.size());
    (0..size.columns).find_map(|column| {
        let row = (0..size.rows).max_by_key(|row| map.rows[*row][column])?;
        let is_hot = map.rows[row][column] * 100 >= highest * HOT_CELL_PERCENT;
        is_hot.then_some(CellPosition { column, row })
    })
}

/// A sample of the statements that a shard got in about the last `period`, counted by key.
pub(crate) fn recent_key_counts(
    view: LabView<'_, Process>,
    shard: usize,
    period: Duration,
) -> Option<BTreeMap<String, u64>> {
    let recent = recent_cells(view, period)?.remove(&ShardId(shard as u16)).unwrap_or_default();
    Some(keys::count_by_key(&recent.samples, ClusterState::new(view)?.catalog()?))
}

/// The statements that each shard got in about the last `period`.
fn recent_cells(view: LabView<'_, Process>, period: Duration) -> Option<BTreeMap<ShardId, Cell>> {
    let series = &view.lab_metrics()?.heat.series;
    let first = series.bucket_at(Time(view.cluster.now().0.saturating_sub(period.0)));
    let bucket_count = period.0.div_ceil(series.bucket_width().0.max(1)) as usize;
    let mut recent = BTreeMap::<ShardId, Cell>::new();
    let buckets = first.min(series.len())..(first + bucket_count).min(series.len());
    for (shard, cell) in series.buckets(buckets).flatten() {
        recent.entry(*shard).or_default().merge(cell);
    }
    Some(recent)
}

/// The busiest key of the busiest shard, if both stand out.
pub(crate) fn hot_key(view: LabView<'_, Process>) -> Option<HotKey> {
    let (state, cells) = (ClusterState::new(view)?, recent_cells(view, HOT_KEY_PERIOD)?);
    let (shard_count, catalog) = (state.shard_ids().count() as u64, state.catalog()?);
    let total: u64 = cells.values().map(|cell| cell.count).sum();
    let busiest = cells.values().max_by_key(|cell| cell.count)?;
    if busiest.count * shard_count * 100 < total * HOT_SHARD_PERCENT {
        return None;
    }
    let (loads, sampled) =
        (keys::busiest_keys(&busiest.samples, catalog), busiest.samples.len() as u64);
    let (load, key) = loads.iter().find_map(|load| Some((load, load.key.as_ref()?)))?;
    let table = catalog.tables.get(&key.table).filter(|table| !cures::spreads_keys(table))?;
    let is_hot =
        load.count >= MIN_HOT_KEY_STATEMENTS && load.count * 100 >= sampled * HOT_KEY_PERCENT;
    let advisor = cures::Advisor { table, parts: &view.lab_metrics()?.parts };
    is_hot.then(|| HotKey {
        statements: load.statements.iter().map(|statement| statement.sql.clone()).collect(),
        label: load.label(),
        percent: 100 * load.count * busiest.count / (sampled * total),
        cures: advisor.cures(load, key),
    })
}

/// Describes the cell of `row` that contains the time `at`.
#[must_use]
pub fn cell_details(
    session: &Session,
    cluster: usize,
    at: Time,
    row: usize,
) -> Option<CellDetails> {
    let (map, view) = (heat_map(session, cluster)?, session.lab_view::<Process>(cluster)?);
    let (column, metrics) = (map.column_at(at)?, view.lab_metrics()?);

    // The map has only counts, so the samples of the row's shards come from the series.
    let series = &metrics.heat.series;
    let (rows, bucket) = (shard_rows(series)?, series.buckets(column..column + 1).next()?);
    let mut cell = Cell::default();
    for (shard, shard_cell) in bucket {
        if rows.row_of(shard) == Some(row) {
            cell.merge(shard_cell);
        }
    }

    let catalog = ClusterState::new(view)?.catalog()?;
    let (keys, sampled) = (keys::busiest_keys(&cell.samples, catalog), cell.samples.len() as u64);
    Some(CellDetails {
        row_name: map.row_names.get(row)?.clone(),
        from: map.column_start(column),
        until: map.column_start(column + 1),
        statements: cell.count,
        column_total: bucket.values().map(|cell| cell.count).sum(),
        sampled,
        keys,
    })
}
