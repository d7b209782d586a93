//! Which shards and keys are busy when: operations, their bytes and their times by stretches of the run.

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

/// Operations are counted for so long together.
pub const STRETCH: Span = Span::millis(250);

/// What was done with a shard or a key in a stretch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Count {
    /// Reads that its group carried out.
    pub reads: u32,
    /// Writes.
    pub writes: u32,
    /// How long the items were that were read or written.
    pub bytes: u64,
    /// Operations that clients had an answer to.
    pub answered: u32,
    /// Operations that were given up, or not begun.
    pub failed: u32,
    /// How long those took that were answered, all together.
    pub took: Span,
    /// How long operations waited within the stretch, all together: over its length, the mean queue.
    pub waited: Span,
    /// How long machines worked on calls, on their entries at all replicas, and on copies.
    pub worked: Span,
}

impl Count {
    /// Both together.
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

/// The counts of one store, by shards or by keys. A copy shares all stretches that are over.
#[derive(Clone, Debug)]
pub struct Heat<K = ShardId>(Vec<Rc<BTreeMap<K, Count>>>);

impl<K> Default for Heat<K> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Ord + Clone> Heat<K> {
    /// An item of so many bytes was read or written.
    pub fn count(&mut self, at: Time, of: K, writes: bool, bytes: u64) {
        let count = self.at(at, of);
        *if writes { &mut count.writes } else { &mut count.reads } += 1;
        count.bytes += bytes;
    }

    /// A machine has worked on it for so long.
    pub fn worked(&mut self, at: Time, of: K, took: Span) {
        self.at(at, of).worked.0 += took.0;
    }

    /// A client had an answer, so long after its operation was due.
    fn answered(&mut self, at: Time, of: K, took: Span) {
        let count = self.at(at, of);
        count.answered += 1;
        count.took = count.took + took;
    }

    /// An operation has ended, with an answer or without, so long after it was due.
    pub fn ended(&mut self, at: Time, of: K, took: Span, is_answered: bool) {
        self.waited(at, &of, took);
        if is_answered {
            self.answered(at, of, took);
        } else {
            self.at(at, of).failed += 1;
        }
    }

    /// An operation has waited for so long.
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

    /// How many stretches there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// True if nothing was done.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The counts of all stretches that were not over at a moment.
    pub fn since(&self, at: Time) -> impl Iterator<Item = (&K, Count)> + '_ {
        let late = self.0.iter().skip((at.0 / STRETCH.0) as usize);
        late.flat_map(|counts| counts.iter().map(|(of, count)| (of, *count)))
    }

    /// The counts of some stretches, with their places among these.
    pub fn within(&self, some: &Range<usize>) -> impl Iterator<Item = (usize, &K, Count)> + '_ {
        let each = self.0.iter().take(some.end).skip(some.start).enumerate();
        each.flat_map(|(at, counts)| counts.iter().map(move |(of, count)| (at, of, *count)))
    }
}

/// A shard or a key, or several that lie side by side, over time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    /// What it is called.
    pub name: String,
    /// Which they are.
    pub part: Part,
    /// What was done with it in each stretch.
    pub counts: Vec<Count>,
    /// When one of them went to another group.
    pub moves: Vec<Time>,
}

/// All shards over time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Map {
    /// When its first stretch begins.
    pub from: Time,
    /// How long a stretch is.
    pub stretch: Span,
    /// Shards, or keys in their order.
    pub rows: Vec<Row>,
    /// Where regions begin.
    pub edges: Vec<Edge>,
    /// How long machines have worked so far on what is about no key, such as heartbeats and acknowledgements.
    pub overhead: Span,
}

impl Map {
    /// The map of a store or of an area of it, with so many columns and rows at most: more are put together.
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
            // Regions are cut and joined while nobody asks for anything, too.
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

    /// How many stretches a column has.
    fn wide(&self) -> usize {
        (self.stretch.0 / STRETCH.0) as usize
    }

    /// Adds a row in which nothing has happened.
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
