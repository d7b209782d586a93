//! Heat map selections and the operations within them.
//!
//! The map's rows are ranges of shards or keys, its columns are time buckets, and its cells count
//! client operations.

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

/// How far before an area's start to search for operations that were still running in it.
const LOOKBACK: Duration = Duration::seconds(30);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum RowRange {
    Shards(Range<usize>),
    /// Start and exclusive end key.
    Keys {
        start: String,
        end: Option<String>,
    },
}

impl RowRange {
    fn contains(&self, key: &Key, config: &Configuration) -> bool {
        match self {
            Self::Shards(shards) => shards.contains(&config.shard(key).index()),
            Self::Keys { start, end } => {
                key.text() >= &**start && end.as_ref().is_none_or(|end| key.text() < &**end)
            }
        }
    }

    /// Whether this range ends before `other` starts. Ranges of different kinds never overlap.
    fn is_before(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Shards(range), Self::Shards(other)) => range.end <= other.start,
            (Self::Keys { end, .. }, Self::Keys { start, .. }) => {
                end.as_ref().is_some_and(|end| end <= start)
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
    pub fn column_count(&self) -> usize {
        self.rows.first().map_or(0, |row| row.cells.len())
    }

    /// The area between two corners, each given as column and row.
    #[must_use]
    pub fn area(&self, corner: [usize; 2], opposite: [usize; 2]) -> Option<HeatArea> {
        let ([column, row], [opposite_column, opposite_row]) = (corner, opposite);
        let first = self.rows.get(row.min(opposite_row))?;
        let last = self.rows.get(row.max(opposite_row))?;
        let range = match (&first.range, &last.range) {
            (RowRange::Shards(first), RowRange::Shards(last)) => {
                RowRange::Shards(first.start..last.end)
            }
            (RowRange::Keys { start: first, .. }, RowRange::Keys { end, .. }) => {
                RowRange::Keys { start: first.clone(), end: end.clone() }
            }
            _ => return None,
        };
        let column_start = |column: usize| Time(self.from.0 + column as u64 * self.bucket_width.0);
        Some(HeatArea {
            range,
            from: column_start(column.min(opposite_column)),
            until: column_start(column.max(opposite_column) + 1),
        })
    }

    /// Column and row ranges that overlap `area`.
    #[must_use]
    pub fn cells(&self, area: &HeatArea) -> [Range<usize>; 2] {
        let (from, until) = (area.from.since(self.from).0, area.until.since(self.from).0);
        let columns = (from / self.bucket_width.0) as usize
            ..(until.div_ceil(self.bucket_width.0) as usize).min(self.column_count());
        let first = self.rows.partition_point(|row| row.range.is_before(&area.range));
        [columns, first..self.rows.partition_point(|row| !area.range.is_before(&row.range))]
    }
}

/// Counts the operations that overlap `area`, up to the current simulated time, and lists the
/// `limit` slowest, each as a line of text linked to a trace event. An operation that the client
/// rejected without starting it counts with zero latency.
/// Operations invoked more than `LOOKBACK` before the area's start are missed.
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
    // `pending` holds unanswered invocations by client and operation ID. `overlapping` collects
    // (elapsed time, trace sequence number, client event, outcome if completed).
    let (mut pending, mut overlapping) = (BTreeMap::new(), Vec::new());
    for event in history
        .trace
        .since(history.trace.count_before(Time(area.from.0.saturating_sub(LOOKBACK.0))))
    {
        if event.at > now || event.at >= area.until && pending.is_empty() {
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
            ClientEvent::Invoked(invocation) if in_area(&invocation.key) => {
                pending.insert(
                    (event.node, invocation.op),
                    (event, client_event, invocation.queue_time),
                );
            }
            ClientEvent::Rejected { key, .. } if event.at >= area.from && in_area(key) => {
                overlapping.push((Duration::ZERO, event.seq, client_event, None));
            }
            ClientEvent::Completed { op, outcome } => {
                let invocation =
                    pending.remove(&(event.node, *op)).filter(|_| event.at >= area.from);
                overlapping.extend(invocation.map(|(start, client_event, queue_time)| {
                    (event.at.since(start.at) + queue_time, event.seq, client_event, Some(outcome))
                }));
            }
            _ => {}
        }
    }
    overlapping.extend(pending.values().map(|(start, client_event, queue_time)| {
        (now.since(start.at) + *queue_time, start.seq, *client_event, None)
    }));
    overlapping.sort_by_key(|(elapsed, seq, ..)| (core::cmp::Reverse(elapsed.0), *seq));
    let steps = overlapping.iter().take(limit).map(|(elapsed, seq, client_event, outcome)| {
        let description = describe_event(client_event).text;
        let text = match outcome {
            Some(outcome) => format!("{description}: {} after {elapsed}", format_outcome(outcome)),
            None if matches!(client_event, ClientEvent::Rejected { .. }) => description,
            None => format!("{description}: pending for {elapsed}"),
        };
        ExplanationStep { seq: *seq, text }
    });
    (overlapping.len(), steps.collect())
}
