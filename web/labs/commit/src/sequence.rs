//! Lays out the sequence diagram of one transfer as a `Figure`. Lengths are in pixels.
//!
//! Each node has a vertical *lifeline*, and each event has a row: an arrow for a message, or a box
//! for a local step or fault. A *span* is a bar along a lifeline that lasts while the node holds
//! locks or is down. Rows are evenly spaced in event order rather than by time, so that a round of
//! milliseconds stays readable beside an outage of seconds. Simultaneous events that do not
//! collide share a *line*, and the lines are spread over the available height.
//!
//! ```text
//!         coordinator          n1
//! 0 ms         │── prepare ───▶│
//! 1 ms         │         [log: prepared]
//! 2 ms         │◀──── yes ─────┃   the span: n1 holds locks
//! ```

mod arrow;
mod span;

use std::collections::BTreeMap;
use std::ops::Range;

use shardlab_lab_commit::view::sequence::{
    Delivery, LockChange, RowKind, SequenceRow, SequenceView, Subject,
};
use shardlab_layout::figure::{Figure, centered, text_width};
use shardlab_layout::point::{Point, Rect, Size};
use shardlab_layout::unit;
use shardlab_ui::player::session::NodeId;

use self::span::span_started_by;

/// The room for the elapsed times, to the left of the first lifeline.
const TIME_WIDTH: f64 = 50.0;
pub(crate) const HEAD_HEIGHT: f64 = 48.0;
const MAX_HEAD_WIDTH: f64 = 184.0;
/// A card this narrow puts its status below its name, which leaves room for "coordinator".
pub(crate) const MAX_NARROW_HEAD_WIDTH: f64 = 94.0;
const MIN_LINE_PITCH: f64 = 18.0;
const MAX_LINE_PITCH: f64 = 36.0;
/// A shorter diagram is spaced as if it had this many lines, so it stays still while it begins.
const MIN_SPACED_LINES: usize = 11;
/// A close-up shows only this many lines, so that they stay large in a long protocol.
const RECENT_LINES: usize = 12;
/// A narrower column gets a small font.
const WIDE_COLUMN: f64 = 124.0;
const SPAN_WIDTH: f64 = 12.0;

/// The horizontal division of the diagram among its lifelines.
#[derive(Clone, Copy)]
pub(crate) struct Columns {
    left: f64,
    pitch: f64,
}

impl Columns {
    pub(crate) fn new(count: usize, width: f64) -> Self {
        let count = count.max(1) as f64;
        let left = (TIME_WIDTH - width / count / 2.0).max(0.0);
        Self { left, pitch: (width - left).max(0.0) / count }
    }

    pub(crate) fn is_narrow(self) -> bool {
        self.pitch < WIDE_COLUMN
    }

    /// The horizontal position of a lifeline.
    pub(crate) fn x(self, column: usize) -> f64 {
        (self.left + (column as f64 + 0.5) * self.pitch).round()
    }

    /// The frame of the card or pill at the top of a lifeline.
    pub(crate) fn head(self, column: usize) -> Rect {
        let max_width = if self.is_narrow() { MAX_NARROW_HEAD_WIDTH } else { MAX_HEAD_WIDTH };
        let width = (self.pitch * 0.94).min(max_width);
        centered(self.x(column), HEAD_HEIGHT / 2.0 + 1.0, width, HEAD_HEIGHT)
    }
}

/// Drops a retry that is still in flight if earlier ones were lost. It joins their count once it is
/// lost too, whereas a row of its own would appear and vanish with every retry.
pub(crate) fn without_pending_retries(mut sequence: SequenceView) -> SequenceView {
    let mut lost: Vec<SequenceRow> = Vec::new();
    sequence.rows.retain(|row| {
        match row.kind {
            RowKind::Message { to, tone, delivery: Delivery::InFlight } => {
                let kind = RowKind::Message { to, tone, delivery: Delivery::Lost };
                return !lost.iter().any(|earlier| {
                    earlier.node == row.node && earlier.kind == kind && earlier.label == row.label
                });
            }
            RowKind::Message { delivery: Delivery::Lost, .. } => lost.push(row.clone()),
            RowKind::Restart => lost.clear(),
            // The reply to a saga's repeated request keeps its own row.
            _ if matches!(row.subject, Subject::ExecuteStep | Subject::Compensate) => lost.clear(),
            _ => {}
        }
        true
    });
    sequence
}

fn stops_node(kind: RowKind) -> bool {
    matches!(kind, RowKind::Crash | RowKind::Pause)
}

fn column_of(sequence: &SequenceView, node: NodeId) -> usize {
    sequence.lifelines.iter().position(|lifeline| lifeline.node == node).unwrap_or(0)
}

/// The line of each row, counted from 1, followed by the line on which the diagram ends. A step
/// joins the line of a simultaneous arrow that does not pass its lifeline.
fn lines(sequence: &SequenceView) -> Vec<usize> {
    let shares_line = |previous: &SequenceRow, row: &SequenceRow| {
        let (RowKind::Message { to, .. }, RowKind::Step { .. }) = (previous.kind, row.kind) else {
            return false;
        };
        let [from, to, own] = [previous.node, to, row.node].map(|node| column_of(sequence, node));
        previous.elapsed == row.elapsed && from != to && own > from.max(to)
    };
    let (mut lines, mut line) = (Vec::new(), 0);
    for (index, row) in sequence.rows.iter().enumerate() {
        line += usize::from(index == 0 || !shares_line(&sequence.rows[index - 1], row));
        lines.push(line);
    }
    lines.push(line + 1);
    lines
}

fn line_count(sequence: &SequenceView) -> usize {
    lines(sequence)[sequence.rows.len()] + usize::from(sequence.is_truncated)
}

/// The height below which the diagram's labels would collide.
pub(crate) fn min_height(sequence: &SequenceView) -> f64 {
    HEAD_HEIGHT + line_count(sequence) as f64 * MIN_LINE_PITCH
}

/// Everything below the heads of the lifelines.
pub(crate) fn diagram(sequence: &SequenceView, size: Size) -> Figure {
    let pitch = line_pitch(size, line_count(sequence).max(MIN_SPACED_LINES));
    draw(
        sequence,
        size.width,
        pitch,
        /* hidden_lines */ 0,
        &FlightProgress::new(),
        /* shows_logs */ true,
    )
    .figure
}

/// The fraction of its way that each message in flight has covered, by its send event.
pub(crate) type FlightProgress = BTreeMap<u32, f64>;

/// Like [`diagram`], but with a constant spacing, and without the oldest lines if they do not fit.
/// The lines move closer together if that is needed to keep `first_needed_row` in view.
pub(crate) fn newest_part(
    sequence: &SequenceView,
    size: Size,
    flights: &FlightProgress,
    shows_logs: bool,
    first_needed_row: Option<usize>,
) -> Drawing {
    let needed_lines =
        first_needed_row.map_or(0, |row| line_count(sequence) + 1 - lines(sequence)[row]);
    let pitch = line_pitch(size, needed_lines.max(RECENT_LINES));
    let capacity = ((size.height - HEAD_HEIGHT) / pitch).round() as usize;
    let hidden_lines = line_count(sequence).saturating_sub(capacity.max(3));
    let mut drawing = draw(sequence, size.width, pitch, hidden_lines, flights, shows_logs);
    // The lifelines continue through the room that later events will take.
    let columns = Columns::new(sequence.lifelines.len(), size.width);
    let top = drawing.figure.height.min(size.height);
    for x in (0..sequence.lifelines.len()).map(|column| columns.x(column)) {
        drawing.figure.line("guide", Point::new(x, top), Point::new(x, size.height));
    }
    drawing
}

fn line_pitch(size: Size, line_count: usize) -> f64 {
    ((size.height - HEAD_HEIGHT) / line_count as f64).clamp(MIN_LINE_PITCH, MAX_LINE_PITCH)
}

/// A diagram, and the bounds of each visible row's label by row index.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Drawing {
    pub(crate) figure: Figure,
    pub(crate) labels: BTreeMap<usize, Rect>,
    /// The vertical position of each row, followed by that of the bottom edge.
    pub(crate) row_ys: Vec<f64>,
    /// The positions in `figure.shapes` of each visible row's arrow or box, by row index.
    pub(crate) row_shapes: BTreeMap<usize, Range<usize>>,
}

fn draw(
    sequence: &SequenceView,
    width: f64,
    pitch: f64,
    hidden_lines: usize,
    flights: &FlightProgress,
    shows_logs: bool,
) -> Drawing {
    // Hidden rows collapse onto the top edge, so the spans that they began remain visible.
    let line_y =
        |line: usize| (HEAD_HEIGHT + line.saturating_sub(hidden_lines) as f64 * pitch).floor();
    let row_ys: Vec<f64> = lines(sequence).into_iter().map(line_y).collect();
    let bottom = row_ys[sequence.rows.len()];
    let mut diagram = Diagram {
        figure: Figure { height: bottom, description: describe(sequence), ..Figure::default() },
        sequence,
        flights,
        shows_logs,
        width,
        columns: Columns::new(sequence.lifelines.len(), width),
        row_ys,
        labels: BTreeMap::new(),
        step_height: (pitch - 4.0).clamp(16.0, 22.0),
    };
    for lifeline in &sequence.lifelines {
        diagram.lifeline(lifeline.node);
    }
    let first_visible = diagram.row_ys.partition_point(|y| *y <= HEAD_HEIGHT);
    if first_visible > 0 {
        diagram.figure.text("start small", 0.0, HEAD_HEIGHT + 5.0, "↑ earlier");
    }
    let mut row_shapes = BTreeMap::new();
    for index in first_visible..sequence.rows.len() {
        diagram.time(index);
        let first_shape = diagram.figure.shapes.len();
        diagram.row(index);
        row_shapes.insert(index, first_shape..diagram.figure.shapes.len());
    }
    if sequence.is_truncated {
        diagram.figure.text("", width / 2.0, bottom + 10.0, "Some events are not shown.");
    }
    Drawing { figure: diagram.figure, labels: diagram.labels, row_ys: diagram.row_ys, row_shapes }
}

/// The diagram as text, for screen readers.
fn describe(sequence: &SequenceView) -> String {
    let name = |node: NodeId| {
        let lifeline = sequence.lifelines.iter().find(|lifeline| lifeline.node == node);
        lifeline.map_or("", |lifeline| lifeline.title.as_str())
    };
    let rows = sequence.rows.iter().map(|row| match row.kind {
        RowKind::Message { to, delivery, .. } => {
            let note = match delivery {
                Delivery::Delivered => "",
                Delivery::InFlight => " (in flight)",
                Delivery::Lost => " (lost)",
            };
            format!("{} to {}: {}{note}", name(row.node), name(to), row.label)
        }
        _ => format!("{}: {}", name(row.node), row.label),
    });
    format!("Sequence diagram. {}", rows.collect::<Vec<_>>().join("; "))
}

/// A figure that is being drawn, with one column for each lifeline.
struct Diagram<'a> {
    figure: Figure,
    sequence: &'a SequenceView,
    flights: &'a FlightProgress,
    /// Whether steps that write to the log are marked as such.
    shows_logs: bool,
    width: f64,
    columns: Columns,
    /// The vertical position of each row, followed by that of the bottom edge.
    row_ys: Vec<f64>,
    labels: BTreeMap<usize, Rect>,
    step_height: f64,
}

impl Diagram<'_> {
    /// The horizontal position of a node's lifeline.
    fn x(&self, node: NodeId) -> f64 {
        self.columns.x(column_of(self.sequence, node))
    }

    fn box_width(&self, label: &str) -> f64 {
        if self.columns.is_narrow() {
            text_width(label) * 0.88 + 6.0
        } else {
            text_width(label) + 16.0
        }
    }

    /// Shifts a label's center so that the label stays inside the figure.
    fn keep_inside(&self, x: f64, label_width: f64) -> f64 {
        x.min(self.width - label_width / 2.0 - 1.0).max(TIME_WIDTH + label_width / 2.0)
    }

    fn lifeline(&mut self, node: NodeId) {
        let x = self.x(node);
        self.figure.line(
            "guide",
            Point::new(x, HEAD_HEIGHT + 2.0),
            Point::new(x, self.figure.height),
        );
        self.spans(node);
    }

    /// Labels the first row of each moment, and every crash or pause.
    fn time(&mut self, index: usize) {
        let label = |index: usize| match self.sequence.rows[index].elapsed.0 {
            0 => "start".to_owned(),
            micros => format!("+{}", unit::time(micros as f64)),
        };
        let is_fault = stops_node(self.sequence.rows[index].kind);
        if index == 0 || is_fault || label(index - 1) != label(index) {
            let text = label(index);
            self.figure.text("start small", 0.0, self.row_ys[index], text);
        }
    }

    /// A span that no later row of the node ends extends to the bottom of the diagram.
    fn spans(&mut self, node: NodeId) {
        let x = self.x(node) - SPAN_WIDTH / 2.0;
        let rows = &self.sequence.rows;
        for (start, row) in rows.iter().enumerate().filter(|(_, row)| row.node == node) {
            let Some(span) = span_started_by(row.kind) else { continue };
            let end = (start + 1..rows.len())
                .find(|&later| rows[later].node == node && (span.is_ended_by)(rows[later].kind))
                .unwrap_or(rows.len());
            let (y, bottom) = (self.row_ys[start], self.row_ys[end]);
            self.figure.rect(span.class, Rect { x, y, width: SPAN_WIDTH, height: bottom - y }, 0.0);
        }
    }

    /// Draws a message between two nodes as an arrow, and anything else as a box on the lifeline.
    fn row(&mut self, index: usize) {
        let (row, y) = (&self.sequence.rows[index], self.row_ys[index]);
        let (class, prefix) = match row.kind {
            RowKind::Message { to, .. } if to == row.node => ("box", "local "),
            RowKind::Message { to, tone, delivery } => {
                return self.arrow(index, to, tone, delivery);
            }
            RowKind::Step { lock: Some(LockChange::InDoubt), .. } => ("box waiting", ""),
            RowKind::ReplicaFault => ("box fault", ""),
            RowKind::Step { is_logged: true, .. } if self.shows_logs => ("box moved", "log: "),
            RowKind::Crash => ("solid fault", "✕ "),
            RowKind::Pause => ("solid fault", ""),
            RowKind::Step { .. } | RowKind::Restart | RowKind::Resume => ("box", ""),
        };
        // The box at the top of a span says what the span means.
        let suffix = match row.kind {
            RowKind::Step { lock: Some(LockChange::InDoubt), .. } if !self.columns.is_narrow() => {
                ", locked"
            }
            RowKind::Step { lock: Some(LockChange::Acquired), .. }
                if self.shows_logs && !self.columns.is_narrow() =>
            {
                ", locked"
            }
            _ => "",
        };
        let label = format!("{prefix}{}{suffix}", row.label);
        let width = self.box_width(&label);
        let x = self.keep_inside(self.x(row.node), width);
        let bounds = centered(x, y, width, self.step_height);
        self.labels.insert(index, bounds);
        self.figure.rect(class, bounds, 5.0);
        let text_class = if stops_node(row.kind) { "strong on-solid" } else { "ink" };
        self.figure.text(text_class, x, y, label);
    }
}
