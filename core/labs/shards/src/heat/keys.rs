//! Heat maps under range sharding. Regions change over time, so rows are key ranges and region
//! boundaries are drawn over them.

use super::{Heat, Map, Part};
use crate::measure::Measures;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::Time;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Edge {
    /// Vertical position in thousandths of a row.
    pub place: u32,
    pub from: Time,
    /// `None` while the boundary exists.
    pub upto: Option<Time>,
}

/// Sorted keys that were read or written, excluding misses.
fn all(heat: &Heat<Rc<str>>) -> Vec<&Rc<str>> {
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
fn edges(measures: &Measures) -> Vec<(Rc<str>, Time, Option<Time>)> {
    let mut open: BTreeMap<Rc<str>, Time> = BTreeMap::new();
    let mut edges = Vec::new();
    let mut before = None;
    for (at, next) in &measures.configurations {
        let Some(table) = next.regions.as_ref() else { continue };
        if before.replace(table) == Some(table) {
            continue;
        }
        let firsts: Vec<&Rc<str>> = table.firsts().skip(1).collect();
        open.retain(|key, since| {
            let stays = firsts.contains(&key);
            if !stays {
                edges.push((key.clone(), *since, Some(*at)));
            }
            stays
        });
        for key in firsts {
            open.entry(key.clone()).or_insert(*at);
        }
    }
    edges.extend(open.iter().map(|(key, since)| (key.clone(), *since, None)));
    edges
}

impl Map {
    pub(super) fn fill_keys(
        &mut self,
        measures: &Measures,
        (heat, some): (&Heat<Rc<str>>, &Range<usize>),
        rows: usize,
        part: Option<&Part>,
    ) {
        let (first, last) = match part {
            Some(Part::Keys(first, next)) => (first.as_str(), next.as_deref()),
            _ => ("", None),
        };
        let is_in = |key: &str| key >= first && last.is_none_or(|last| key < last);
        let mut keys = all(heat);
        keys.retain(|key| is_in(key));
        let high = keys.len().div_ceil(rows.max(1)).max(1);
        for at in (0..keys.len()).step_by(high) {
            let from = if at == 0 { first } else { keys[at] };
            let next = keys.get(at + high).map(|key| &***key).or(last);
            self.push(
                String::from(&**keys[at]),
                Part::Keys(from.into(), next.map(String::from)),
                some.len(),
            );
        }
        let place = |key: &str| keys.partition_point(|other| ***other < *key);
        for (at, key, one) in heat.within(some).filter(|(_, key, _)| is_in(key)) {
            // A key without a row counts towards the preceding row.
            let before = keys.partition_point(|other| **other <= *key).saturating_sub(1);
            self.add(before / high, at, one);
        }
        for one in measures.done() {
            let of = measures.configurations.iter().find(|(_, it)| it.number == one.number);
            let stretch = of.and_then(|(_, it)| it.regions.as_ref()?.stretch(one.shard));
            let (Some((first, next)), Some(at)) = (stretch, one.started) else { continue };
            let (from, upto) = (place(first), next.map_or(keys.len(), |next| place(next)));
            let rows = self.rows.iter_mut().take(upto.div_ceil(high)).skip(from / high);
            rows.filter(|_| from < upto).for_each(|row| row.moves.push(at));
        }
        let edge = |(key, from, upto): (Rc<str>, Time, Option<Time>)| {
            is_in(&key).then(|| Edge { place: (place(&key) * 1_000 / high) as u32, from, upto })
        };
        self.edges = edges(measures).into_iter().filter_map(edge).collect();
    }
}
