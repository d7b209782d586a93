//! ID metrics. All IDs are inserted into a model B-tree index in generation order.

use super::maker::shown;
use super::message::{Made, Note};
use alloc::collections::BTreeMap;
use shardlab_base::number::{Number, part};
use shardlab_base::{NodeId, Time};
use shardlab_ids::{Insert, Kind, Leaves};
use shardlab_runtime::lab::Measure;
use shardlab_runtime::metric::Common;

#[derive(Clone, Debug)]
pub struct Measures {
    pub made: u64,
    pub collisions: u64,
    pub collision_at: Option<u32>,
    /// IDs smaller than an earlier one.
    pub out_of_order: u64,
    pub disorder_at: Option<u32>,
    pub refused: u64,
    pub refused_at: Option<u32>,
    /// Requests that were deferred.
    pub waits: u64,
    /// IDs that encode their generator's worker ID.
    pub traceable: u64,
    /// Largest difference between an embedded timestamp and true time.
    pub time_error: u64,
    pub leaves: Leaves,
    largest: u128,
    nodes: BTreeMap<NodeId, u64>,
    kind: Option<Kind>,
}

impl Default for Measures {
    fn default() -> Self {
        Self {
            made: 0,
            collisions: 0,
            collision_at: None,
            out_of_order: 0,
            disorder_at: None,
            refused: 0,
            refused_at: None,
            waits: 0,
            traceable: 0,
            time_error: 0,
            leaves: Leaves::new(100),
            largest: 0,
            nodes: BTreeMap::new(),
            kind: None,
        }
    }
}

impl Measure for Measures {
    type Note = Note;

    fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Note, common: &mut Common) {
        match note {
            Note::Made(made) => {
                self.read(node, made, at, seq);
                let stretch = common.series.at(at);
                stretch.good += made.ids.len() as u32;
                stretch.bad += made.refused;
            }
            Note::Trouble(_) => {}
        }
    }

    fn evidence(&self, word: &str, _: &Common) -> Option<u32> {
        match word {
            "collisions" => self.collision_at,
            "out-of-order" => self.disorder_at,
            "refused" => self.refused_at,
            _ => None,
        }
    }

    fn of_node(&self, word: &str, node: NodeId) -> Option<Number> {
        (word == "ids").then(|| Number::count(self.nodes.get(&node).copied().unwrap_or(0)))
    }

    // Across clusters, counts are summed and index metrics report the worst.
    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        _: Time,
    ) -> Option<Number> {
        let sum = |f: fn(&Self) -> u64| -> u64 { each.clone().map(f).sum() };
        let most = |f: fn(&Self) -> u64| each.clone().map(f).max().unwrap_or(0);
        let least =
            |f: fn(&Self) -> u64| each.clone().filter(|m| m.made > 0).map(f).min().unwrap_or(0);
        Some(match word {
            "ids" => Number::count(sum(|m| m.made)),
            "collisions" => Number::count(sum(|m| m.collisions)),
            "out-of-order" => Number::count(sum(|m| m.out_of_order)),
            "refused" => Number::count(sum(|m| m.refused)),
            "waits" => Number::count(sum(|m| m.waits)),
            "traceable" => Number::share(part(sum(|m| m.traceable), sum(|m| m.made))),
            "time-error" => Number::time(most(|m| m.time_error).saturating_mul(1_000)),
            "splits" => Number::count(sum(|m| m.leaves.splits())),
            "leaves-touched" => Number::ratio(most(|m| m.leaves.touched()) as i64),
            "fill" => Number::share(least(|m| m.leaves.fill()) as i64),
            "at-the-end" => Number::share(least(|m| m.leaves.in_last()) as i64),
            _ => return None,
        })
    }
}

impl Measures {
    fn read(&mut self, node: NodeId, made: &Made, now: Time, seq: u32) {
        if self.kind.is_none() {
            self.leaves = Leaves::new(made.page as usize);
            self.kind = Some(made.kind);
        }
        self.refused += u64::from(made.refused);
        self.waits += u64::from(made.waits);
        if made.refused > 0 {
            self.refused_at.get_or_insert(seq);
        }
        for id in &made.ids {
            self.made += 1;
            if self.leaves.insert(*id) == Insert::Known {
                self.collisions += 1;
                self.collision_at.get_or_insert(seq);
            }
            if *id < self.largest {
                self.out_of_order += 1;
                self.disorder_at.get_or_insert(seq);
            }
            self.largest = self.largest.max(*id);
            self.traceable += u64::from(made.kind.made_by(*id) == Some(made.number.into()));
            if let Some(said) = made.kind.made_at(*id) {
                self.time_error = self.time_error.max(said.abs_diff(shown(now)));
            }
        }
        *self.nodes.entry(node).or_default() += made.ids.len() as u64;
    }
}
