//! Heat maps under range sharding. A *region* is a shard that covers a key range. Regions change
//! over time, so rows are fixed key ranges and region boundaries are drawn over them. Columns are
//! time buckets.

use super::{HeatMap, HeatSeries, RowRange};
use crate::metrics::ShardMetrics;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::Time;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RegionBoundary {
    /// Vertical position in thousandths of a row.
    pub position: u32,
    pub from: Time,
    /// `None` while the boundary exists.
    pub until: Option<Time>,
}

/// Sorted keys with a recorded read or write in any time bucket. A read of an absent key is
/// recorded under its region's start key.
fn accessed_keys(heat: &HeatSeries<Rc<str>>) -> Vec<&Rc<str>> {
    let mut keys: Vec<&Rc<str>> = heat
        .within(&(0..usize::MAX))
        .filter(|(_, _, cell)| cell.reads + cell.writes > 0)
        .map(|(_, key, _)| key)
        .collect();
    keys.sort();
    keys.dedup();
    keys
}

/// Each region start key, with the times at which it appeared and (if so) disappeared.
fn boundaries(metrics: &ShardMetrics) -> Vec<(Rc<str>, Time, Option<Time>)> {
    let mut live_since: BTreeMap<Rc<str>, Time> = BTreeMap::new();
    let mut boundaries = Vec::new();
    let mut previous_table = None;
    for (at, config) in &metrics.configurations {
        let Some(table) = config.regions.as_ref() else { continue };
        if previous_table.replace(table) == Some(table) {
            continue;
        }
        let start_keys: Vec<&Rc<str>> = table.start_keys().skip(1).collect();
        live_since.retain(|key, since| {
            let still_exists = start_keys.contains(&key);
            if !still_exists {
                boundaries.push((key.clone(), *since, Some(*at)));
            }
            still_exists
        });
        for key in start_keys {
            live_since.entry(key.clone()).or_insert(*at);
        }
    }
    boundaries.extend(live_since.iter().map(|(key, since)| (key.clone(), *since, None)));
    boundaries
}

impl HeatMap {
    /// Adds up to `max_rows` rows, each with an equal share of the accessed keys in `selection`,
    /// and fills them with the per-key activity `heat` during the time `buckets`.
    pub(super) fn fill_key_range_rows(
        &mut self,
        metrics: &ShardMetrics,
        (heat, buckets): (&HeatSeries<Rc<str>>, &Range<usize>),
        max_rows: usize,
        selection: Option<&RowRange>,
    ) {
        let (start_key, end_key) = match selection {
            Some(RowRange::Keys { start: start_key, end: next }) => {
                (start_key.as_str(), next.as_deref())
            }
            _ => ("", None),
        };
        let in_range = |key: &str| key >= start_key && end_key.is_none_or(|end_key| key < end_key);
        let mut keys = accessed_keys(heat);
        keys.retain(|key| in_range(key));
        let keys_per_row = keys.len().div_ceil(max_rows.max(1)).max(1);
        for index in (0..keys.len()).step_by(keys_per_row) {
            let from = if index == 0 { start_key } else { keys[index] };
            let next = keys.get(index + keys_per_row).map(|key| &***key).or(end_key);
            self.push_row(
                String::from(&**keys[index]),
                RowRange::Keys { start: from.into(), end: next.map(String::from) },
                buckets.len(),
            );
        }
        let key_rank = |key: &str| keys.partition_point(|other| ***other < *key);
        for (bucket, key, cell) in heat.within(buckets).filter(|(_, key, _)| in_range(key)) {
            // A key that is not in `keys` counts towards the row of the nearest smaller key.
            let key_index = keys.partition_point(|other| **other <= *key).saturating_sub(1);
            self.add(key_index / keys_per_row, bucket, cell);
        }
        // Mark the rows of each migrated region with the time at which its new owner began serving.
        for migration in metrics.completed_migrations() {
            let config = metrics.configurations.iter().find(|(_, it)| it.epoch == migration.epoch);
            let range = config.and_then(|(_, it)| it.regions.as_ref()?.bounds(migration.shard));
            let (Some((start_key, next)), Some(at)) = (range, migration.target_started_at) else {
                continue;
            };
            let (start_index, end_index) =
                (key_rank(start_key), next.map_or(keys.len(), |next| key_rank(next)));
            let rows = self
                .rows
                .iter_mut()
                .take(end_index.div_ceil(keys_per_row))
                .skip(start_index / keys_per_row);
            rows.filter(|_| start_index < end_index).for_each(|row| row.move_times.push(at));
        }
        let to_boundary = |(key, from, until): (Rc<str>, Time, Option<Time>)| {
            in_range(&key).then(|| RegionBoundary {
                position: (key_rank(&key) * 1_000 / keys_per_row) as u32,
                from,
                until,
            })
        };
        self.boundaries = boundaries(metrics).into_iter().filter_map(to_boundary).collect();
    }
}
