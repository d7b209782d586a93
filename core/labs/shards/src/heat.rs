//! Heat maps of load per shard or key over time.

mod area;
mod keys;

pub use area::{Area, Part, operations};
pub use keys::Edge;

use super::Process;
use super::configuration::ShardId;
use super::measure::Measures;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Span, Time};
use shardlab_runtime::lab::View;

pub const STRETCH: Span = Span::millis(250);

/// Activity of one shard or key in one time bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Count {
    pub reads: u32,
    pub writes: u32,
    pub bytes: u64,
    pub answered: u32,
    /// Operations abandoned or never started.
    pub failed: u32,
    /// Total latency of answered operations.
    pub took: Span,
    /// Total waiting time within the bucket. Divided by the bucket length, this is the mean queue
    /// depth.
    pub waited: Span,
    /// CPU time for requests, replication and migration.
    pub worked: Span,
}

impl Count {
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            reads: self.reads + other.reads,
            writes: self.writes + other.writes,
            bytes: self.bytes + other.bytes,
            answered: self.answered + other.answered,
            failed: self.failed + other.failed,
            took: self.took + other.took,
            waited: self.waited + other.waited,
            worked: self.worked + other.worked,
        }
    }
}

/// Cells by time bucket. Clones share finished buckets.
#[derive(Clone, Debug)]
pub struct Heat<K = ShardId>(Vec<Rc<BTreeMap<K, Count>>>);

impl<K> Default for Heat<K> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Ord + Clone> Heat<K> {
    pub fn count(&mut self, at: Time, of: K, writes: bool, bytes: u64) {
        let count = self.at(at, of);
        *if writes { &mut count.writes } else { &mut count.reads } += 1;
        count.bytes += bytes;
    }

    pub fn worked(&mut self, at: Time, of: K, took: Span) {
        self.at(at, of).worked.0 += took.0;
    }

    fn answered(&mut self, at: Time, of: K, took: Span) {
        let count = self.at(at, of);
        count.answered += 1;
        count.took = count.took + took;
    }

    pub fn ended(&mut self, at: Time, of: K, took: Span, is_answered: bool) {
        self.waited(at, &of, took);
        if is_answered {
            self.answered(at, of, took);
        } else {
            self.at(at, of).failed += 1;
        }
    }

    fn waited(&mut self, at: Time, of: &K, took: Span) {
        let mut from = at.0.saturating_sub(took.0);
        while from < at.0 {
            let upto = at.0.min((from / STRETCH.0 + 1) * STRETCH.0);
            self.at(Time(from), of.clone()).waited.0 += upto - from;
            from = upto;
        }
    }

    fn at(&mut self, at: Time, of: K) -> &mut Count {
        let place = (at.0 / STRETCH.0) as usize;
        while self.0.len() <= place {
            self.0.push(Rc::default());
        }
        Rc::make_mut(&mut self.0[place]).entry(of).or_default()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn since(&self, at: Time) -> impl Iterator<Item = (&K, Count)> + '_ {
        let late = self.0.iter().skip((at.0 / STRETCH.0) as usize);
        late.flat_map(|counts| counts.iter().map(|(of, count)| (of, *count)))
    }

    /// Cells in the given buckets, with indices relative to the range start.
    pub fn within(&self, some: &Range<usize>) -> impl Iterator<Item = (usize, &K, Count)> + '_ {
        let each = self.0.iter().take(some.end).skip(some.start).enumerate();
        each.flat_map(|(at, counts)| counts.iter().map(move |(of, count)| (at, of, *count)))
    }
}

/// Time series for a contiguous range of shards or keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    pub name: String,
    pub part: Part,
    pub counts: Vec<Count>,
    /// Times at which a migration target started serving.
    pub moves: Vec<Time>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Map {
    pub from: Time,
    /// Duration of one column.
    pub stretch: Span,
    pub rows: Vec<Row>,
    pub edges: Vec<Edge>,
    /// CPU time not attributable to a key, such as heartbeats.
    pub overhead: Span,
}

impl Map {
    /// Builds the map, optionally for one area, merging cells to fit the given size.
    #[must_use]
    pub fn now(
        view: View<'_, Process>,
        (most, rows): (usize, usize),
        area: Option<&Area>,
    ) -> Option<Self> {
        let (measures, now) = (view.counts()?, view.site.now());
        let last = measures.last()?;
        let (mut shards, mut keys) = (measures.heat.clone(), measures.keys.clone());
        let mut all = shards.len();
        for open in view.measures.client.unended(now) {
            match measures.by_range() {
                true => keys.waited(now, &open.key.text().into(), open.took),
                false => shards.waited(now, &last.shard(&open.key), open.took),
            }
        }
        if measures.by_range() {
            // Splits and merges also happen without traffic.
            all = measures.configurations.last().map_or(0, |(at, _)| at.0 / STRETCH.0 + 1) as usize;
        }
        let place = |at: Time| (at.0 / STRETCH.0) as usize;
        let all = all.max(shards.len()).max(keys.len());
        let some = area.map_or(0..all, |it| place(it.from)..place(it.upto).min(all));
        let wide = some.len().div_ceil(most.max(1)).max(1);
        let (from, stretch) = (Time(some.start as u64 * STRETCH.0), Span(STRETCH.0 * wide as u64));
        let mut map = Self {
            from,
            stretch,
            rows: Vec::new(),
            edges: Vec::new(),
            overhead: measures.overhead,
        };
        let part = area.map(|it| &it.part);
        match measures.by_range() {
            true => map.fill_keys(measures, (&keys, &some), rows, part),
            false => map.fill(measures, (&shards, &some), rows, part),
        }
        Some(map)
    }

    fn wide(&self) -> usize {
        (self.stretch.0 / STRETCH.0) as usize
    }

    fn push(&mut self, name: String, part: Part, stretches: usize) {
        let counts = alloc::vec![Count::default(); stretches.div_ceil(self.wide())];
        self.rows.push(Row { name, part, counts, moves: Vec::new() });
    }

    fn add(&mut self, row: usize, stretch: usize, one: Count) {
        let column = stretch / self.wide();
        if let Some(all) = self.rows.get_mut(row).and_then(|row| row.counts.get_mut(column)) {
            *all = all.and(one);
        }
    }

    fn fill(
        &mut self,
        measures: &Measures,
        (heat, some): (&Heat, &Range<usize>),
        rows: usize,
        part: Option<&Part>,
    ) {
        let shards = match part {
            Some(Part::Shards(shards)) => shards.clone(),
            _ => 0..measures.last().map_or(0, |last| last.shards().count()),
        };
        let high = shards.len().div_ceil(rows.max(1)).max(1);
        for first in shards.clone().step_by(high) {
            let next = (first + high).min(shards.end);
            let name = match next - 1 {
                last if first == last => alloc::format!("s{first}"),
                last => alloc::format!("s{first}–{last}"),
            };
            self.push(name, Part::Shards(first..next), some.len());
        }
        let row = |shard: ShardId| {
            shards.contains(&shard.index()).then(|| (shard.index() - shards.start) / high)
        };
        for (at, shard, one) in heat.within(some) {
            if let Some(row) = row(*shard) {
                self.add(row, at, one);
            }
        }
        for one in measures.done() {
            if let (Some(row), Some(at)) = (row(one.shard), one.started) {
                self.rows[row].moves.push(at);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_counts_in_every_stretch_that_it_lasted() {
        let mut heat = Heat::default();
        heat.ended(Time(STRETCH.0 * 2 + 5), ShardId(0), Span(STRETCH.0 + 12), false);
        assert!(heat.within(&(0..9)).map(|(.., count)| count.waited).eq([
            Span(7),
            STRETCH,
            Span(5)
        ]));
    }

    #[test]
    fn stretches_are_counted_apart_and_copies_do_not_change() {
        let mut heat = Heat::default();
        heat.count(Time(10), ShardId(3), false, 30);
        heat.count(Time(20), ShardId(3), true, 12);
        heat.answered(Time(30), ShardId(3), Span(700));
        let before = heat.clone();
        heat.count(Time(STRETCH.0 * 2), ShardId(1), true, 5);
        let all: Vec<(usize, &ShardId, Count)> = heat.within(&(0..9)).collect();
        let first = Count {
            reads: 1,
            writes: 1,
            bytes: 42,
            answered: 1,
            failed: 0,
            took: Span(700),
            ..Count::default()
        };
        let second = Count { writes: 1, bytes: 5, ..Count::default() };
        assert_eq!(all, [(0, &ShardId(3), first), (2, &ShardId(1), second)]);
        assert_eq!((before.len(), heat.len()), (1, 3));
    }
}
