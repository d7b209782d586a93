//! Heat maps under range sharding. Regions change over time, so rows are key ranges and region
//! boundaries are drawn over them.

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

/// Sorted keys that were read or written, excluding misses.
fn accessed_keys(heat: &HeatSeries<Rc<str>>) -> Vec<&Rc<str>> {
    let mut keys: Vec<&Rc<str>> = heat
        .within(&(0..usize::MAX))
        .filter(|(_, _, count)| count.reads + count.writes > 0)
        .map(|(_, key, _)| key)
        .collect();
    keys.sort();
    keys.dedup();
    keys
}

/// Each region start key with its lifetime.
fn boundaries(metrics: &ShardMetrics) -> Vec<(Rc<str>, Time, Option<Time>)> {
    let mut open: BTreeMap<Rc<str>, Time> = BTreeMap::new();
    let mut boundaries = Vec::new();
    let mut before = None;
    for (at, next) in &metrics.configurations {
        let Some(table) = next.regions.as_ref() else { continue };
        if before.replace(table) == Some(table) {
            continue;
        }
        let start_keys: Vec<&Rc<str>> = table.start_keys().skip(1).collect();
        open.retain(|key, since| {
            let stays = start_keys.contains(&key);
            if !stays {
                boundaries.push((key.clone(), *since, Some(*at)));
            }
            stays
        });
        for key in start_keys {
            open.entry(key.clone()).or_insert(*at);
        }
    }
    boundaries.extend(open.iter().map(|(key, since)| (key.clone(), *since, None)));
    boundaries
}

impl HeatMap {
    pub(super) fn fill_keys(
        &mut self,
        metrics: &ShardMetrics,
        (heat, buckets): (&HeatSeries<Rc<str>>, &Range<usize>),
        rows: usize,
        part: Option<&RowRange>,
    ) {
        let (first, last) = match part {
            Some(RowRange::Keys(first, next)) => (first.as_str(), next.as_deref()),
            _ => ("", None),
        };
        let in_range = |key: &str| key >= first && last.is_none_or(|last| key < last);
        let mut keys = accessed_keys(heat);
        keys.retain(|key| in_range(key));
        let keys_per_row = keys.len().div_ceil(rows.max(1)).max(1);
        for at in (0..keys.len()).step_by(keys_per_row) {
            let from = if at == 0 { first } else { keys[at] };
            let next = keys.get(at + keys_per_row).map(|key| &***key).or(last);
            self.push_row(
                String::from(&**keys[at]),
                RowRange::Keys(from.into(), next.map(String::from)),
                buckets.len(),
            );
        }
        let position = |key: &str| keys.partition_point(|other| ***other < *key);
        for (at, key, one) in heat.within(buckets).filter(|(_, key, _)| in_range(key)) {
            // A key without a row counts towards the preceding row.
            let before = keys.partition_point(|other| **other <= *key).saturating_sub(1);
            self.add(before / keys_per_row, at, one);
        }
        for one in metrics.completed_migrations() {
            let config = metrics.configurations.iter().find(|(_, it)| it.epoch == one.epoch);
            let range = config.and_then(|(_, it)| it.regions.as_ref()?.bounds(one.shard));
            let (Some((first, next)), Some(at)) = (range, one.started_at) else { continue };
            let (from, upto) = (position(first), next.map_or(keys.len(), |next| position(next)));
            let rows =
                self.rows.iter_mut().take(upto.div_ceil(keys_per_row)).skip(from / keys_per_row);
            rows.filter(|_| from < upto).for_each(|row| row.moves.push(at));
        }
        let edge = |(key, from, upto): (Rc<str>, Time, Option<Time>)| {
            in_range(&key).then(|| RegionBoundary {
                position: (position(&key) * 1_000 / keys_per_row) as u32,
                from,
                until: upto,
            })
        };
        self.boundaries = boundaries(metrics).into_iter().filter_map(edge).collect();
    }
}
