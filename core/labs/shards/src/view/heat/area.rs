//! Selections in a heat map, and the operations within them.
//!
//! The map's rows and columns change as a run grows and as the user zooms, so a selection is kept
//! as an *area* of keys and times, and is converted to and from cells.
//!
//! The map holds only totals. To list the operations of an area, `operations` scans the trace and
//! pairs each invocation with its completion. For example, a read that was invoked at 1.9 s and
//! timed out at 2.9 s belongs to the area from 2 s to 2.25 s, because it was waiting then.

use super::{CellRange, HeatMap};
use crate::Process;
use crate::configuration::Configuration;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::display::{describe_event, format_outcome};
use shardlab_runtime::client::{ClientEvent, Outcome};
use shardlab_runtime::lab::{ExplanationStep, LabView, TraceEvent as AnyTraceEvent, TraceView};
use shardlab_sim::{Fault, SimEventKind};
use shardlab_storage::Key;

/// How far before an area's start to search for operations that were still running in it.
const LOOKBACK: Duration = Duration::seconds(30);
const MAX_LOOKBACK_EVENTS: u32 = 50_000;
/// With `MAX_SCANNED_TIME`, keeps one scan within what the trace cache can hold.
const MAX_SCANNED_EVENTS: u32 = 150_000;
const MAX_SCANNED_TIME: Duration = Duration::seconds(120);

/// The shards or keys that one or more neighboring rows cover.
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
    /// The area that `cells` cover; `None` if the map lacks one of their rows.
    #[must_use]
    pub fn area(&self, cells: &CellRange) -> Option<HeatArea> {
        let ranges = self.row_ranges.get(cells.rows.clone())?;
        let range = match (ranges.first()?, ranges.last()?) {
            (RowRange::Shards(first), RowRange::Shards(last)) => {
                RowRange::Shards(first.start..last.end)
            }
            (RowRange::Keys { start: first, .. }, RowRange::Keys { end, .. }) => {
                RowRange::Keys { start: first.clone(), end: end.clone() }
            }
            _ => return None,
        };
        let from = self.grid.column_start(cells.columns.start);
        Some(HeatArea { range, from, until: self.grid.column_start(cells.columns.end) })
    }

    /// The cells that overlap `area`.
    #[must_use]
    pub fn cells(&self, area: &HeatArea) -> CellRange {
        let (grid, width) = (&self.grid, self.grid.column_width.0);
        let first_column = (area.from.since(grid.from).0 / width) as usize;
        let end_column = area.until.since(grid.from).0.div_ceil(width) as usize;
        let first_row = self.row_ranges.partition_point(|row| row.is_before(&area.range));
        let end_row = self.row_ranges.partition_point(|row| !area.range.is_before(row));
        CellRange {
            columns: first_column..end_column.min(grid.size().columns),
            rows: first_row..end_row,
        }
    }
}

/// The client operations that overlap an area.
#[derive(Default)]
pub struct AreaOperations {
    pub count: usize,
    /// The times that were searched, if the search was cut and may have missed operations.
    pub cut_to: Option<Range<Time>>,
    /// The slowest first, each as a line of text linked to a trace event.
    pub slowest: Vec<ExplanationStep>,
}

/// An operation that has been invoked, and whose completion the scan has not reached.
struct Pending<'t> {
    invocation: &'t ClientEvent,
    seq: u32,
    invoked_at: Time,
    /// The time that the operation had waited in its client before it was invoked.
    queue_time: Duration,
}

impl<'t> Pending<'t> {
    /// The operation as it stands at `time`.
    fn until(&self, time: Time, status: OperationStatus<'t>) -> Operation<'t> {
        let elapsed = time.since(self.invoked_at) + self.queue_time;
        Operation { request: self.invocation, status, elapsed, seq: self.seq }
    }
}

#[derive(Clone, Copy)]
enum OperationStatus<'t> {
    Completed(&'t Outcome),
    /// The client never sent the operation.
    Rejected,
    /// The client crashed while it waited, so the trace has no completion.
    Abandoned,
    Pending,
}

/// An operation that overlaps the area.
struct Operation<'t> {
    /// The event in which the client invoked or rejected the operation.
    request: &'t ClientEvent,
    status: OperationStatus<'t>,
    elapsed: Duration,
    /// The sequence number of the operation's latest trace event.
    seq: u32,
}

impl Operation<'_> {
    fn describe(&self) -> ExplanationStep {
        let (request, elapsed) = (describe_event(self.request).text, self.elapsed);
        let text = match self.status {
            OperationStatus::Completed(outcome) => {
                format!("{request}: {} after {elapsed}", format_outcome(outcome))
            }
            OperationStatus::Rejected => request,
            OperationStatus::Abandoned => format!("{request}: its client crashed after {elapsed}"),
            OperationStatus::Pending => format!("{request}: pending for {elapsed}"),
        };
        ExplanationStep { seq: self.seq, text }
    }
}

/// Counts the operations that overlap `area`, up to the current simulated time, and lists the
/// `limit` slowest. An operation that the client rejected without starting it counts with zero
/// latency. Operations invoked more than `LOOKBACK` before the area's start are missed.
#[must_use]
pub fn operations(
    history: TraceView<'_>,
    view: LabView<'_, Process>,
    area: &HeatArea,
    limit: usize,
) -> AreaOperations {
    let Some(config) = view.lab_metrics().and_then(|metrics| metrics.latest_config()) else {
        return AreaOperations::default();
    };
    let now = view.cluster.now();
    let scan_start = Time(area.from.0.saturating_sub(LOOKBACK.0));
    // By client and operation ID.
    let mut pending: BTreeMap<(NodeId, u32), Pending<'_>> = BTreeMap::new();
    let mut overlapping = Vec::new();
    let trace = history.trace;
    let lookback_seq = trace.count_before(scan_start);
    let first_seq =
        lookback_seq.max(trace.count_before(area.from).saturating_sub(MAX_LOOKBACK_EVENTS));
    let mut searched = trace.get(first_seq).map_or(scan_start, |event| event.at)..now;
    let mut is_cut = first_seq > lookback_seq;
    for event in trace.since(first_seq) {
        // Past the area, the scan continues only to find the outcomes of pending operations.
        let is_past_area = event.at >= area.until;
        if event.at > now || (is_past_area && pending.is_empty()) {
            break;
        }
        if event.seq - first_seq >= MAX_SCANNED_EVENTS
            || event.at.since(area.from) > MAX_SCANNED_TIME
        {
            searched.end = event.at;
            is_cut = true;
            break;
        }
        let (seq, is_before_area) = (event.seq, event.at < area.from);
        if matches!(event.kind, SimEventKind::Fault(Fault::Crashed | Fault::Halted)) {
            pending.retain(|(client, _), operation| {
                let is_abandoned = *client == event.node;
                if is_abandoned && !is_before_area {
                    overlapping.push(operation.until(event.at, OperationStatus::Abandoned));
                }
                !is_abandoned
            });
        }
        let SimEventKind::Traced(AnyTraceEvent::Client(request)) = &event.kind else { continue };
        let may_overlap = |key| {
            !is_past_area && view.cluster.contains(event.node) && area.range.contains(key, config)
        };
        match request {
            ClientEvent::Invoked(invocation) if may_overlap(&invocation.key) => {
                let (invoked_at, queue_time) = (event.at, invocation.queue_time);
                let operation = Pending { invocation: request, seq, invoked_at, queue_time };
                pending.insert((event.node, invocation.op), operation);
            }
            ClientEvent::Rejected { key, .. } if !is_before_area && may_overlap(key) => {
                overlapping.push(Operation {
                    request,
                    status: OperationStatus::Rejected,
                    elapsed: Duration::ZERO,
                    seq,
                });
            }
            ClientEvent::Completed { op, outcome } => {
                if let Some(operation) = pending.remove(&(event.node, *op))
                    && !is_before_area
                {
                    let status = OperationStatus::Completed(outcome);
                    overlapping.push(Operation { seq, ..operation.until(event.at, status) });
                }
            }
            _ => {}
        }
    }
    overlapping.extend(
        pending.values().map(|operation| operation.until(searched.end, OperationStatus::Pending)),
    );
    overlapping.sort_by_key(|operation| (Reverse(operation.elapsed), operation.seq));
    let slowest = overlapping.iter().take(limit).map(Operation::describe).collect();
    let cut_to = is_cut.then(|| searched.start..searched.end.min(area.until));
    AreaOperations { count: overlapping.len(), cut_to, slowest }
}
