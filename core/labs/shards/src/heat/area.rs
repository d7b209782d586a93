//! Heat map selections and the operations within them.

use super::HeatMap;
use crate::Process;
use crate::configuration::Configuration;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Duration, Time};
use shardlab_runtime::client::ClientEvent;
use shardlab_runtime::client::display::{describe_event, format_outcome};
use shardlab_runtime::lab::{ExplanationStep, LabView, TraceEvent as AnyTraceEvent, TraceView};
use shardlab_sim::SimEventKind;
use shardlab_storage::Key;

/// Operations that started longer than this before an area are missed.
const LOOKBACK: Duration = Duration::seconds(30);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum RowRange {
    Shards(Range<usize>),
    /// Start and exclusive end key.
    Keys(String, Option<String>),
}

impl RowRange {
    fn contains(&self, key: &Key, config: &Configuration) -> bool {
        match self {
            Self::Shards(shards) => shards.contains(&config.shard(key).index()),
            Self::Keys(first, next) => {
                key.text() >= &**first && next.as_ref().is_none_or(|next| key.text() < &**next)
            }
        }
    }

    fn is_before(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Shards(range), Self::Shards(other)) => range.end <= other.start,
            (Self::Keys(_, next), Self::Keys(first, _)) => {
                next.as_ref().is_some_and(|next| next <= first)
            }
            _ => true,
        }
    }
}

/// A selection in key and time coordinates, stable when the map is rescaled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HeatArea {
    pub range: RowRange,
    pub from: Time,
    pub until: Time,
}

impl HeatMap {
    #[must_use]
    pub fn columns(&self) -> usize {
        self.rows.first().map_or(0, |row| row.counts.len())
    }

    /// The area between two corners, each given as column and row.
    #[must_use]
    pub fn area(&self, one: [usize; 2], other: [usize; 2]) -> Option<HeatArea> {
        let (first, last) =
            (self.rows.get(one[1].min(other[1]))?, self.rows.get(one[1].max(other[1]))?);
        let part = match (&first.range, &last.range) {
            (RowRange::Shards(first), RowRange::Shards(last)) => {
                RowRange::Shards(first.start..last.end)
            }
            (RowRange::Keys(first, _), RowRange::Keys(_, next)) => {
                RowRange::Keys(first.clone(), next.clone())
            }
            _ => return None,
        };
        let at = |column: usize| Time(self.from.0 + column as u64 * self.bucket_width.0);
        Some(HeatArea {
            range: part,
            from: at(one[0].min(other[0])),
            until: at(one[0].max(other[0]) + 1),
        })
    }

    /// Column and row ranges that overlap `area`.
    #[must_use]
    pub fn cells(&self, area: &HeatArea) -> [Range<usize>; 2] {
        let (from, upto) = (area.from.since(self.from).0, area.until.since(self.from).0);
        let columns = (from / self.bucket_width.0) as usize
            ..(upto.div_ceil(self.bucket_width.0) as usize).min(self.columns());
        let first = self.rows.partition_point(|row| row.range.is_before(&area.range));
        [columns, first..self.rows.partition_point(|row| !area.range.is_before(&row.range))]
    }
}

/// Counts the operations that overlap `area` so far and lists the `limit` slowest.
#[must_use]
pub fn operations(
    history: TraceView<'_>,
    view: LabView<'_, Process>,
    area: &HeatArea,
    limit: usize,
) -> (usize, Vec<ExplanationStep>) {
    let Some(config) = view.lab_metrics().and_then(|it| it.latest_config()) else {
        return (0, Vec::new());
    };
    let now = view.cluster.now();
    let (mut open, mut all) = (BTreeMap::new(), Vec::new());
    for event in history
        .trace
        .since(history.trace.count_before(Time(area.from.0.saturating_sub(LOOKBACK.0))))
    {
        if event.at > now || event.at >= area.until && open.is_empty() {
            break;
        }
        let SimEventKind::Traced(AnyTraceEvent::Client(client_event)) = &event.kind else {
            continue;
        };
        let in_area = |key| {
            event.at < area.until
                && view.cluster.contains(event.node)
                && area.range.contains(key, config)
        };
        match client_event {
            ClientEvent::Invoked(asked) if in_area(&asked.key) => {
                open.insert((event.node, asked.op), (event, client_event, asked.queue_time));
            }
            ClientEvent::Rejected { key, .. } if event.at >= area.from && in_area(key) => {
                all.push((Duration::ZERO, event.seq, client_event, None));
            }
            ClientEvent::Completed { op, outcome } => {
                let asked = open.remove(&(event.node, *op)).filter(|_| event.at >= area.from);
                all.extend(asked.map(|(start, client_event, waited)| {
                    (event.at.since(start.at) + waited, event.seq, client_event, Some(outcome))
                }));
            }
            _ => {}
        }
    }
    all.extend(open.values().map(|(start, client_event, waited)| {
        (now.since(start.at) + *waited, start.seq, *client_event, None)
    }));
    all.sort_by_key(|(elapsed, seq, ..)| (u64::MAX - elapsed.0, *seq));
    let steps = all.iter().take(limit).map(|(elapsed, seq, client_event, outcome)| {
        let asked = describe_event(client_event).text;
        let text = match outcome {
            Some(outcome) => format!("{asked}: {} after {elapsed}", format_outcome(outcome)),
            None if matches!(client_event, ClientEvent::Rejected { .. }) => asked,
            None => format!("{asked}: pending for {elapsed}"),
        };
        ExplanationStep { seq: *seq, text }
    });
    (all.len(), steps.collect())
}
