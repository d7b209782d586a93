//! Lays out the sequence diagram of one transfer as a `Figure`. Lengths are in pixels.
//!
//! Each node has a vertical *lifeline*, and each event has a row: an arrow for a message, or a box
//! for a local step or fault. A *span* is a bar along a lifeline that lasts while the node holds
//! locks or is down. Rows are evenly spaced in event order rather than by time, so that a round of
//! milliseconds stays readable beside an outage of seconds.
//!
//! ```text
//!         coordinator          s1
//! 0 ms         │── prepare ───▶│
//! 1 ms         │         [log: prepared]
//! 2 ms         │◀──── yes ─────┃   the span: s1 holds locks
//! ```

use shardlab_lab_commit::sequence::{
    Delivery, Lifeline, LockChange, RowKind, SequenceRow, SequenceView, Tone,
};
use shardlab_layout::figure::{CHAR_WIDTH, Figure, centered, text_width};
use shardlab_layout::point::{Point, Rect};
use shardlab_layout::unit;
use shardlab_ui::player::session::NodeId;
use shardlab_ui::views::display::short_name;

/// The column on the left that shows the elapsed time.
const TIME_WIDTH: f64 = 52.0;
const HEADER_HEIGHT: f64 = 26.0;
const HEADER_CENTER_Y: f64 = 14.0;
const MAX_HEADER_WIDTH: f64 = 112.0;
/// A narrower header gets a small font.
const MIN_BOLD_HEADER_WIDTH: f64 = 96.0;
const ROW_HEIGHT: f64 = 24.0;
const STEP_HEIGHT: f64 = 19.0;
const SPAN_WIDTH: f64 = 12.0;
const ARROWHEAD_LENGTH: f64 = 7.0;
/// The arrow of a message in flight stops this fraction of a column short of the receiver.
const IN_FLIGHT_GAP: f64 = 0.3;
/// The relative SVG path of the cross that ends the arrow of a lost message.
const CROSS: &str = "m-4 -4l8 8m0 -8l-8 8";
/// In narrower columns, only a short label has room to say that its message was lost.
const MIN_WIDTH_FOR_LOST_LABEL: f64 = 150.0;
/// The width of bold text relative to regular text.
const BOLD_SCALE: f64 = 1.15;

fn row_y(index: usize) -> f64 {
    HEADER_HEIGHT + (index + 1) as f64 * ROW_HEIGHT
}

pub(crate) fn diagram(sequence: &SequenceView, width: f64) -> Figure {
    let column_width = (width - TIME_WIDTH) / sequence.lifelines.len().max(1) as f64;
    let figure = Figure {
        height: row_y(sequence.rows.len()),
        description: describe(sequence),
        ..Figure::default()
    };
    let mut diagram = Diagram { figure, sequence, width, column_width };
    for Lifeline { node, title } in &sequence.lifelines {
        diagram.lifeline(*node, short_name(title));
    }
    for (index, row) in sequence.rows.iter().enumerate() {
        let is_new_time = index == 0 || sequence.rows[index - 1].elapsed != row.elapsed;
        if is_new_time {
            diagram.figure.text("start small", 0.0, row_y(index), unit::time(row.elapsed.0 as f64));
        }
        diagram.row(row, row_y(index));
    }
    let mut figure = diagram.figure;
    if sequence.is_truncated {
        figure.text("", width / 2.0, figure.height + 12.0, "Some events are not shown.");
        figure.height += ROW_HEIGHT;
    }
    figure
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
    width: f64,
    column_width: f64,
}

impl Diagram<'_> {
    /// The horizontal position of a node's lifeline.
    fn x(&self, node: NodeId) -> f64 {
        let lifelines = &self.sequence.lifelines;
        let column = lifelines.iter().position(|lifeline| lifeline.node == node).unwrap_or(0);
        TIME_WIDTH + (column as f64 + 0.5) * self.column_width
    }

    /// Shifts a label's center so that the label stays inside the figure.
    fn keep_inside(&self, x: f64, label_width: f64) -> f64 {
        x.min(self.width - label_width / 2.0 - 1.0).max(TIME_WIDTH + label_width / 2.0)
    }

    /// Draws a node's vertical line, the header with its name, and its spans.
    fn lifeline(&mut self, node: NodeId, name: &str) {
        let x = self.x(node);
        let width = (self.column_width - 2.0).min(MAX_HEADER_WIDTH);
        self.figure.line("guide", Point::new(x, HEADER_HEIGHT), Point::new(x, self.figure.height));
        self.figure.rect("box", centered(x, HEADER_CENTER_Y, width, HEADER_HEIGHT), 4.0);
        let class = if width < MIN_BOLD_HEADER_WIDTH { "small" } else { "strong" };
        let max_chars = width / (CHAR_WIDTH * 0.9);
        self.figure.text(class, x, HEADER_CENTER_Y, unit::truncate(name.to_owned(), max_chars));
        self.spans(node);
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
            let (y, bottom) = (row_y(start), row_y(end));
            self.figure.rect(span.class, Rect { x, y, width: SPAN_WIDTH, height: bottom - y }, 0.0);
        }
    }

    /// Draws a message between two nodes as an arrow, and anything else as a box on the lifeline.
    fn row(&mut self, row: &SequenceRow, y: f64) {
        let (class, prefix) = match row.kind {
            RowKind::Message { to, .. } if to == row.node => ("box", "local "),
            RowKind::Message { to, tone, delivery } => {
                return self.arrow(row, y + 5.0, to, tone, delivery);
            }
            RowKind::Step { lock: Some(LockChange::InDoubt), .. } | RowKind::ReplicaFault => {
                ("box fault", "")
            }
            RowKind::Step { is_logged: true, .. } => ("box moved", "log: "),
            RowKind::Crash => ("box fault", "✕ "),
            RowKind::Step { .. } | RowKind::Restart => ("box", ""),
        };
        let label = format!("{prefix}{}", row.label);
        let width = text_width(&label) + 10.0;
        let x = self.keep_inside(self.x(row.node), width);
        self.figure.rect(class, centered(x, y, width, STEP_HEIGHT), 3.0);
        self.figure.text("ink", x, y, label);
    }

    fn arrow(&mut self, row: &SequenceRow, y: f64, to: NodeId, tone: Tone, delivery: Delivery) {
        let (from_x, to_x) = (self.x(row.node), self.x(to));
        let direction = (to_x - from_x).signum();
        let (line_class, text_class) = match (delivery, tone) {
            (Delivery::Lost, _) | (_, Tone::Failure) => ("wire fault", "strong halo fault"),
            (_, Tone::Success) => ("wire good", "strong halo good"),
            (_, Tone::Neutral) => ("wire", "strong halo"),
        };
        let head_dx = direction * ARROWHEAD_LENGTH;
        let arrowhead = format!("m{} -4l{head_dx} 4l{} 4", -head_dx, -head_dx);
        let (tip_x, head) = match delivery {
            Delivery::Delivered => (to_x - head_dx, arrowhead.as_str()),
            Delivery::InFlight => {
                (to_x - direction * self.column_width * IN_FLIGHT_GAP, arrowhead.as_str())
            }
            Delivery::Lost => (to_x - head_dx * 2.0, CROSS),
        };
        self.figure.path(line_class, format!("M{from_x:.1} {y}H{tip_x:.1}{head}"));

        let lone_width = text_width(&format!("{} (lost)", row.label)) * BOLD_SCALE + SPAN_WIDTH;
        let has_room = self.column_width > MIN_WIDTH_FOR_LOST_LABEL
            || (row.count == 1 && self.column_width > lone_width);
        let lost = if delivery == Delivery::Lost && has_room { " (lost)" } else { "" };
        let repeats = if row.count > 1 { format!(" ×{}", row.count) } else { String::new() };
        let label = format!("{}{repeats}{lost}", row.label);
        // A label in the leftmost gap that the arrow crosses is clear of the lifelines.
        let gap_center = from_x.min(to_x) + self.column_width / 2.0;
        let x = self.keep_inside(gap_center, text_width(&label) * BOLD_SCALE);
        self.figure.text(text_class, x, y - 9.0, label);
    }
}

/// A period during which a node holds locks or is down.
struct Span {
    class: &'static str,
    is_ended_by: fn(RowKind) -> bool,
}

fn span_started_by(kind: RowKind) -> Option<Span> {
    let releases_locks: fn(RowKind) -> bool =
        |kind| matches!(kind, RowKind::Step { lock: Some(LockChange::Released), .. });
    match kind {
        RowKind::Step { lock: Some(LockChange::Acquired), .. } => {
            Some(Span { class: "box waiting lock-span", is_ended_by: releases_locks })
        }
        RowKind::Step { lock: Some(LockChange::InDoubt), .. } => {
            Some(Span { class: "box fault lock-span", is_ended_by: releases_locks })
        }
        RowKind::Crash => {
            Some(Span { class: "outage", is_ended_by: |kind| kind == RowKind::Restart })
        }
        _ => None,
    }
}
