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

use shardlab_lab_commit::sequence::{
    Delivery, LockChange, RowKind, SequenceRow, SequenceView, Tone,
};
use shardlab_layout::figure::{Figure, centered, text_width};
use shardlab_layout::point::{Point, Rect, Size};
use shardlab_layout::unit;
use shardlab_ui::player::session::NodeId;

/// The room for the elapsed times, to the left of the first lifeline.
const TIME_WIDTH: f64 = 50.0;
const HEAD_HEIGHT: f64 = 48.0;
const MAX_HEAD_WIDTH: f64 = 184.0;
/// A card this narrow puts its status below its name, which leaves room for "coordinator".
const MAX_NARROW_HEAD_WIDTH: f64 = 94.0;
const MIN_LINE_PITCH: f64 = 18.0;
const MAX_LINE_PITCH: f64 = 36.0;
/// A shorter diagram is spaced as if it had this many lines, so it stays still while it begins.
const MIN_SPACED_LINES: usize = 11;
/// A narrower column gets a small font.
const WIDE_COLUMN: f64 = 124.0;
/// A message is taken to be lost to a crash that follows within this time, in microseconds.
const MAX_FLIGHT_MICROS: u64 = 100_000;
const SPAN_WIDTH: f64 = 12.0;
const ARROWHEAD_LENGTH: f64 = 7.0;
/// The arrow of a message in flight stops this fraction of a column short of the receiver.
const IN_FLIGHT_GAP: f64 = 0.3;
/// The relative SVG path of the cross that ends the arrow of a lost message.
const CROSS: &str = "m-4 -4l8 8m0 -8l-8 8";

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

    fn x(self, column: usize) -> f64 {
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
            _ => {}
        }
        true
    });
    sequence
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
pub(crate) fn diagram(sequence: &SequenceView, Size { width, height }: Size) -> Figure {
    let pitch = (height - HEAD_HEIGHT) / line_count(sequence).max(MIN_SPACED_LINES) as f64;
    let pitch = pitch.clamp(MIN_LINE_PITCH, MAX_LINE_PITCH);
    let line_y = |line: usize| (HEAD_HEIGHT + line as f64 * pitch).floor();
    let row_ys: Vec<f64> = lines(sequence).into_iter().map(line_y).collect();
    let bottom = row_ys[sequence.rows.len()];
    let mut diagram = Diagram {
        figure: Figure { height: bottom, description: describe(sequence), ..Figure::default() },
        sequence,
        width,
        columns: Columns::new(sequence.lifelines.len(), width),
        row_ys,
        step_height: (pitch - 2.0).min(22.0),
    };
    for lifeline in &sequence.lifelines {
        diagram.lifeline(lifeline.node);
    }
    for index in 0..sequence.rows.len() {
        diagram.time(index);
        diagram.row(index);
    }
    if sequence.is_truncated {
        diagram.figure.text("", width / 2.0, bottom + 10.0, "Some events are not shown.");
    }
    diagram.figure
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
    columns: Columns,
    /// The vertical position of each row, followed by that of the bottom edge.
    row_ys: Vec<f64>,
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

    /// Labels the first row of each moment, and every crash.
    fn time(&mut self, index: usize) {
        let label = |index: usize| match self.sequence.rows[index].elapsed.0 {
            0 => "start".to_owned(),
            micros => format!("+{}", unit::time(micros as f64)),
        };
        let is_crash = self.sequence.rows[index].kind == RowKind::Crash;
        if index == 0 || is_crash || label(index - 1) != label(index) {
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
            RowKind::Step { is_logged: true, .. } => ("box moved", "log: "),
            RowKind::Crash => ("solid fault", "✕ "),
            RowKind::Step { .. } | RowKind::Restart => ("box", ""),
        };
        // The box at the top of a span says what the span means.
        let suffix = match row.kind {
            RowKind::Step { lock: Some(LockChange::InDoubt), .. } => ", locked",
            RowKind::Step { lock: Some(LockChange::Acquired), .. } if !self.columns.is_narrow() => {
                ", locked"
            }
            _ => "",
        };
        let label = format!("{prefix}{}{suffix}", row.label);
        let width = self.box_width(&label);
        let x = self.keep_inside(self.x(row.node), width);
        self.figure.rect(class, centered(x, y, width, self.step_height), 5.0);
        let text_class = if row.kind == RowKind::Crash { "strong on-solid" } else { "ink" };
        self.figure.text(text_class, x, y, label);
    }

    /// The row of the crash that overtook the lost message in row `index`, if one did.
    fn fatal_crash(&self, index: usize, receiver: NodeId) -> Option<usize> {
        let rows = &self.sequence.rows;
        let next = (index + 1..rows.len()).find(|later| rows[*later].node == receiver)?;
        let is_soon = rows[next].elapsed.0 <= rows[index].elapsed.0 + MAX_FLIGHT_MICROS;
        (rows[next].kind == RowKind::Crash && is_soon).then_some(next)
    }

    fn arrow(&mut self, index: usize, to: NodeId, tone: Tone, delivery: Delivery) {
        let (row, y) = (&self.sequence.rows[index], self.row_ys[index] + 5.0);
        let (from_x, to_x) = (self.x(row.node), self.x(to));
        let direction = (to_x - from_x).signum();
        let (line_class, text_class) = match (delivery, tone) {
            (Delivery::Lost, _) => ("wire dashed", "halo"),
            (_, Tone::Failure) => ("wire fault", "strong halo fault"),
            (_, Tone::Success) => ("wire good", "strong halo good"),
            (_, Tone::Neutral) => ("wire", "strong halo"),
        };
        let head_dx = direction * ARROWHEAD_LENGTH;
        let arrowhead = format!("m{} -4l{head_dx} 4l{} 4", -head_dx, -head_dx);
        let (tip_x, head) = match delivery {
            Delivery::Delivered => (to_x - head_dx, arrowhead.as_str()),
            Delivery::InFlight => {
                (to_x - direction * self.columns.pitch * IN_FLIGHT_GAP, arrowhead.as_str())
            }
            Delivery::Lost => (to_x - head_dx * 2.0, CROSS),
        };
        let tip = match self.fatal_crash(index, to).filter(|_| delivery == Delivery::Lost) {
            // The message left before the crash, so its arrow slopes down to end at the crash.
            Some(crash) => {
                let clearance = self.box_width("✕ crashes") / 2.0 + 10.0;
                Point::new(to_x - direction * clearance, self.row_ys[crash])
            }
            None => Point::new(tip_x, y),
        };
        let head_class = if delivery == Delivery::Lost { "wire fault" } else { line_class };
        // A gap in the spans that the arrow passes, and a dot at its start, show who sent it.
        let start = Point::new(from_x, y);
        if (tip.x - from_x).abs() > self.columns.pitch {
            let clearance = SPAN_WIDTH / (tip.x - from_x).abs();
            self.figure.line("bridge", start.lerp(tip, clearance), tip.lerp(start, clearance));
        }
        self.figure.line(line_class, start, tip);
        self.figure.rect("origin", centered(from_x, y, 8.0, 8.0), 4.0);
        self.figure.path(head_class, format!("M{:.1} {:.1}{head}", tip.x, tip.y));

        let has_room = self.box_width(&row.label) + 40.0 < self.columns.pitch;
        let repeats =
            if row.count > 1 && has_room { format!(" ×{}", row.count) } else { String::new() };
        let mut label = format!("{}{repeats}", row.label);
        if delivery == Delivery::Lost && text_width(&label) + 84.0 < self.columns.pitch {
            label += " (lost)";
        }
        // A label in the gap beside the sender is clear of the lifelines.
        let gap_center = from_x + direction * self.columns.pitch / 2.0;
        let x = self.keep_inside(gap_center, self.box_width(&label));
        let drop = ((tip.y - y) * 0.25).min(8.0);
        self.figure.text(text_class, x, y + drop - 9.0, label);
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
        // A lock that was never logged does not survive a crash.
        RowKind::Step { lock: Some(LockChange::Acquired), is_logged: false } => Some(Span {
            class: "box waiting lock-span",
            is_ended_by: |kind| {
                matches!(
                    kind,
                    RowKind::Crash | RowKind::Step { lock: Some(LockChange::Released), .. }
                )
            },
        }),
        RowKind::Step { lock: Some(LockChange::Acquired), .. } => {
            Some(Span { class: "box waiting lock-span", is_ended_by: releases_locks })
        }
        RowKind::Step { lock: Some(LockChange::InDoubt), .. } => {
            Some(Span { class: "box waiting lock-span in-doubt", is_ended_by: releases_locks })
        }
        RowKind::Crash => {
            Some(Span { class: "outage", is_ended_by: |kind| kind == RowKind::Restart })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_logged_lock_survives_a_crash() {
        for is_logged in [false, true] {
            let step = RowKind::Step { lock: Some(LockChange::Acquired), is_logged };
            let survives = span_started_by(step).map(|span| !(span.is_ended_by)(RowKind::Crash));
            assert_eq!(survives, Some(is_logged));
        }
    }
}
