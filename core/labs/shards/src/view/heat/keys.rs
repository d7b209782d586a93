//! Heat maps under range sharding.
//!
//! `shardlab_sharding` defines *region*. Regions split and merge over time, so they cannot serve as
//! rows. Instead, the keys that were ever accessed are sorted and divided evenly among the rows,
//! and the boundaries of the regions are drawn over them as lines.
//!
//! For example, 60 keys in 4 rows give each row 15 keys. A split at the 21st key has 20 keys before
//! it, so its line lies a third of the way down the second row.

use super::{HeatGrid, HeatMap, KeyLoadSeries, MigrationMark, RowRange, Viewport};
use crate::check::metrics::{PublishedConfig, ShardMetrics};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::Time;
use shardlab_sharding::heat::RowLayout;

/// The line between two regions, for as long as it existed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RegionBoundary {
    /// The distance from the top of the map, in `UNITS_PER_ROW`.
    pub position: u32,
    pub from: Time,
    /// `None` while the boundary exists.
    pub until: Option<Time>,
}

impl RegionBoundary {
    /// A boundary can lie inside a row, so its position has a finer unit.
    pub const UNITS_PER_ROW: usize = 1_000;
}

/// Rows that each have the same number of accessed keys, except for the last.
struct KeyRows<'a> {
    /// The smallest key that the map may show.
    start: &'a str,
    /// The exclusive end of the shown keys, if there is one.
    end: Option<&'a str>,
    /// The accessed keys between `start` and `end`, in order.
    keys: Vec<&'a str>,
    keys_per_row: usize,
}

impl<'a> KeyRows<'a> {
    /// The keys come from the whole run, so that zooming in on a period keeps the rows. A read of
    /// an absent key counts as an access to its region's start key.
    fn new(load: &'a KeyLoadSeries, range: Option<&'a RowRange>, max_rows: usize) -> Self {
        let (start, end) = match range {
            Some(RowRange::Keys { start, end }) => (start.as_str(), end.as_deref()),
            _ => ("", None),
        };
        let mut rows = Self { start, end, keys: Vec::new(), keys_per_row: 1 };
        for (key, cell) in load.since(Time::ZERO) {
            if cell.reads + cell.writes > 0 && rows.shows(key) {
                rows.keys.push(key);
            }
        }
        rows.keys.sort_unstable();
        rows.keys.dedup();
        rows.keys_per_row = rows.keys.len().div_ceil(max_rows.max(1)).max(1);
        rows
    }

    fn shows(&self, key: &str) -> bool {
        key >= self.start && self.end.is_none_or(|end| key < end)
    }

    /// The number of accessed keys before `key`.
    fn rank(&self, key: &str) -> usize {
        self.keys.partition_point(|other| *other < key)
    }

    /// The key range of each row. Together, they cover all keys from `start` to `end`.
    fn ranges(&self) -> Vec<RowRange> {
        let range = |first: usize| {
            let start = if first == 0 { self.start } else { self.keys[first] };
            let end = self.keys.get(first + self.keys_per_row).copied().or(self.end);
            RowRange::Keys { start: start.into(), end: end.map(String::from) }
        };
        (0..self.keys.len()).step_by(self.keys_per_row).map(range).collect()
    }

    /// The rows that have an accessed key from `start` to the exclusive `end`.
    fn rows_between(&self, start: &str, end: Option<&str>) -> Range<usize> {
        let ranks = self.rank(start)..end.map_or(self.keys.len(), |end| self.rank(end));
        if ranks.is_empty() {
            return 0..0;
        }
        ranks.start / self.keys_per_row..ranks.end.div_ceil(self.keys_per_row)
    }
}

impl RowLayout<Rc<str>> for KeyRows<'_> {
    fn names(&self) -> Vec<String> {
        self.keys.iter().step_by(self.keys_per_row).copied().map(String::from).collect()
    }

    fn row_of(&self, key: &Rc<str>) -> Option<usize> {
        // A key that has only failures or CPU time is not in `keys`. It counts towards the row of
        // the nearest smaller key.
        let nearest = self.keys.partition_point(|other| *other <= &**key).saturating_sub(1);
        (self.shows(key) && !self.keys.is_empty()).then_some(nearest / self.keys_per_row)
    }
}

impl HeatMap {
    /// The map of a range-sharded store, from its `load` per key.
    pub(super) fn by_keys(
        metrics: &ShardMetrics,
        load: &KeyLoadSeries,
        viewport: Viewport<'_>,
    ) -> Self {
        let Viewport { buckets, range, max_size } = viewport;
        let rows = KeyRows::new(load, range, max_size.rows);
        Self {
            grid: HeatGrid::new(&load.series, buckets, max_size.columns, &rows, |cell| *cell),
            row_ranges: rows.ranges(),
            migrations: migration_marks(metrics, &rows),
            boundaries: boundaries(metrics, &rows),
            cpu_overhead: metrics.unattributed_cpu_time,
        }
    }
}

/// Marks every row of each migrated region, by the bounds that the region had when it moved.
fn migration_marks(metrics: &ShardMetrics, rows: &KeyRows<'_>) -> Vec<MigrationMark> {
    let mut marks = Vec::new();
    for migration in metrics.completed_migrations() {
        let mut configs = metrics.configurations.iter().map(|published| &published.config);
        if let Some(at) = migration.target_started_at
            && let Some(config) = configs.find(|config| config.epoch == migration.epoch)
            && let Some(regions) = &config.regions
            && let Some(range) = regions.bounds(migration.shard)
        {
            let migrated_rows = rows.rows_between(range.start, range.end.map(|end| &**end));
            marks.extend(migrated_rows.map(|row| MigrationMark { row, at }));
        }
    }
    marks
}

/// Follows the configurations in order. A boundary appears when its key first starts a region, and
/// ends when a merge removes that region.
fn boundaries(metrics: &ShardMetrics, rows: &KeyRows<'_>) -> Vec<RegionBoundary> {
    let boundary = |key: &str, from, until| {
        let position = rows.rank(key) * RegionBoundary::UNITS_PER_ROW / rows.keys_per_row;
        RegionBoundary { position: position as u32, from, until }
    };
    let mut live_since: BTreeMap<&str, Time> = BTreeMap::new();
    let mut boundaries = Vec::new();
    let mut previous_table = None;
    for PublishedConfig { at, config } in &metrics.configurations {
        let Some(table) = config.regions.as_ref() else { continue };
        if previous_table == Some(table) {
            continue;
        }
        previous_table = Some(table);
        // The first region starts at the top of the key space, and needs no line.
        let start_keys = table.start_keys().skip(1).map(|key| &**key);
        let start_keys: Vec<&str> = start_keys.filter(|key| rows.shows(key)).collect();
        live_since.retain(|key, since| {
            let still_exists = start_keys.contains(key);
            if !still_exists {
                boundaries.push(boundary(key, *since, Some(*at)));
            }
            still_exists
        });
        for key in start_keys {
            live_since.entry(key).or_insert(*at);
        }
    }
    boundaries.extend(live_since.into_iter().map(|(key, since)| boundary(key, since, None)));
    boundaries
}
