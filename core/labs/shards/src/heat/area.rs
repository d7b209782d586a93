//! Heat map selections and the operations within them.

use super::Map;
use crate::Process;
use crate::configuration::Configuration;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Span, Time};
use shardlab_runtime::client::Note;
use shardlab_runtime::client::tell::{note, outcome_text};
use shardlab_runtime::lab::{Note as AnyNote, Past, Step, View};
use shardlab_sim::Kind;
use shardlab_storage::Key;

/// Operations that started longer than this before an area are missed.
const BEFORE: Span = Span::seconds(30);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Part {
    Shards(Range<usize>),
    /// Start and exclusive end key.
    Keys(String, Option<String>),
}

impl Part {
    fn has(&self, key: &Key, by: &Configuration) -> bool {
        match self {
            Self::Shards(shards) => shards.contains(&by.shard(key).index()),
            Self::Keys(first, next) => {
                key.text() >= &**first && next.as_ref().is_none_or(|next| key.text() < &**next)
            }
        }
    }

    fn is_before(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Shards(own), Self::Shards(other)) => own.end <= other.start,
            (Self::Keys(_, next), Self::Keys(first, _)) => {
                next.as_ref().is_some_and(|next| next <= first)
            }
            _ => true,
        }
    }
}

/// A selection in key and time coordinates, stable when the map is rescaled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Area {
    pub part: Part,
    pub from: Time,
    pub upto: Time,
}

impl Map {
    #[must_use]
    pub fn columns(&self) -> usize {
        self.rows.first().map_or(0, |row| row.counts.len())
    }

    /// The area between two corners, each given as column and row.
    #[must_use]
    pub fn area(&self, one: [usize; 2], other: [usize; 2]) -> Option<Area> {
        let (first, last) =
            (self.rows.get(one[1].min(other[1]))?, self.rows.get(one[1].max(other[1]))?);
        let part = match (&first.part, &last.part) {
            (Part::Shards(first), Part::Shards(last)) => Part::Shards(first.start..last.end),
            (Part::Keys(first, _), Part::Keys(_, next)) => Part::Keys(first.clone(), next.clone()),
            _ => return None,
        };
        let at = |column: usize| Time(self.from.0 + column as u64 * self.stretch.0);
        Some(Area { part, from: at(one[0].min(other[0])), upto: at(one[0].max(other[0]) + 1) })
    }

    /// Column and row ranges that overlap `area`.
    #[must_use]
    pub fn cells(&self, area: &Area) -> [Range<usize>; 2] {
        let (from, upto) = (area.from.since(self.from).0, area.upto.since(self.from).0);
        let columns = (from / self.stretch.0) as usize
            ..(upto.div_ceil(self.stretch.0) as usize).min(self.columns());
        let first = self.rows.partition_point(|row| row.part.is_before(&area.part));
        [columns, first..self.rows.partition_point(|row| !area.part.is_before(&row.part))]
    }
}

/// Counts the operations that overlap `area` so far and lists the `limit` slowest.
#[must_use]
pub fn operations(
    past: Past<'_>,
    view: View<'_, Process>,
    area: &Area,
    most: usize,
) -> (usize, Vec<Step>) {
    let Some(by) = view.counts().and_then(|it| it.last()) else { return (0, Vec::new()) };
    let now = view.site.now();
    let (mut open, mut all) = (BTreeMap::new(), Vec::new());
    for event in past.trace.since(past.trace.before(Time(area.from.0.saturating_sub(BEFORE.0)))) {
        if event.at > now || event.at >= area.upto && open.is_empty() {
            break;
        }
        let Kind::Noted(AnyNote::Client(said)) = &event.kind else { continue };
        let is_own =
            |key| event.at < area.upto && view.site.has(event.node) && area.part.has(key, by);
        match said {
            Note::Asked(asked) if is_own(&asked.key) => {
                open.insert((event.node, asked.op), (event, said, asked.waited));
            }
            Note::NotBegun { key, .. } if event.at >= area.from && is_own(key) => {
                all.push((Span::ZERO, event.seq, said, None));
            }
            Note::Answered { op, outcome } => {
                let asked = open.remove(&(event.node, *op)).filter(|_| event.at >= area.from);
                all.extend(asked.map(|(began, said, waited)| {
                    (event.at.since(began.at) + waited, event.seq, said, Some(outcome))
                }));
            }
            _ => {}
        }
    }
    all.extend(
        open.values()
            .map(|(began, said, waited)| (now.since(began.at) + *waited, began.seq, *said, None)),
    );
    all.sort_by_key(|(took, seq, ..)| (u64::MAX - took.0, *seq));
    let steps = all.iter().take(most).map(|(took, seq, said, outcome)| {
        let asked = note(said).text;
        let text = match outcome {
            Some(outcome) => format!("{asked}: {} after {took}", outcome_text(outcome)),
            None if matches!(said, Note::NotBegun { .. }) => asked,
            None => format!("{asked}: open for {took}"),
        };
        Step { seq: *seq, text }
    });
    (all.len(), steps.collect())
}
