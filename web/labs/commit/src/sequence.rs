//! Lays out a transfer's sequence diagram. Rows are evenly spaced in event order, so that a round
//! of milliseconds stays readable beside an outage of seconds.

use shardlab_lab_commit::sequence::{
    Delivery, LockChange, RowKind, SequenceRow, SequenceView, Tone,
};
use shardlab_layout::figure::{CHAR_WIDTH, Figure, centered, text_width};
use shardlab_layout::point::{Point, Rect};
use shardlab_layout::unit;
use shardlab_ui::player::session::NodeId;
use shardlab_ui::views::display::short_name;

const TIME_WIDTH: f64 = 52.0;
const HEADER_HEIGHT: f64 = 26.0;
const ROW_HEIGHT: f64 = 24.0;
const SPAN_WIDTH: f64 = 12.0;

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
    for (node, name) in &sequence.lifelines {
        diagram.lifeline(*node, short_name(name));
    }
    for (index, row) in sequence.rows.iter().enumerate() {
        if index == 0 || sequence.rows[index - 1].elapsed != row.elapsed {
            diagram.figure.text("start small", 0.0, row_y(index), unit::time(row.elapsed.0 as f64));
        }
        diagram.row(row, row_y(index));
    }
    let mut figure = diagram.figure;
    if sequence.is_truncated {
        figure.text("", width / 2.0, figure.height + 12.0, "Some later events are not shown.");
        figure.height += ROW_HEIGHT;
    }
    figure
}

fn describe(sequence: &SequenceView) -> String {
    let name = |node| sequence.lifelines.iter().find(|it| it.0 == node).map_or("", |it| &it.1);
    let rows = sequence.rows.iter().map(|row| match row.kind {
        RowKind::Message { to, .. } => format!("{} to {}: {}", name(row.node), name(to), row.label),
        _ => format!("{}: {}", name(row.node), row.label),
    });
    format!("Sequence diagram. {}", rows.collect::<Vec<_>>().join("; "))
}

struct Diagram<'a> {
    figure: Figure,
    sequence: &'a SequenceView,
    width: f64,
    column_width: f64,
}

impl Diagram<'_> {
    fn x(&self, node: NodeId) -> f64 {
        let column = self.sequence.lifelines.iter().position(|(id, _)| *id == node).unwrap_or(0);
        TIME_WIDTH + (column as f64 + 0.5) * self.column_width
    }

    /// Shifts a label's center so that the label stays inside the figure.
    fn inside(&self, x: f64, label_width: f64) -> f64 {
        x.min(self.width - label_width / 2.0 - 1.0).max(TIME_WIDTH + label_width / 2.0)
    }

    fn lifeline(&mut self, node: NodeId, name: &str) {
        let (x, width) = (self.x(node), (self.column_width - 2.0).min(112.0));
        self.figure.line("guide", Point::new(x, HEADER_HEIGHT), Point::new(x, self.figure.height));
        self.figure.rect("box", centered(x, 14.0, width, HEADER_HEIGHT), 4.0);
        let class = if width < 96.0 { "small" } else { "strong" };
        self.figure.text(
            class,
            x,
            14.0,
            unit::truncate(name.to_owned(), width / (CHAR_WIDTH * 0.9)),
        );
        let rows = &self.sequence.rows;
        for (start, row) in rows.iter().enumerate().filter(|(_, row)| row.node == node) {
            let Some((class, is_end)) = span_started_by(row.kind) else { continue };
            let end =
                (start + 1..rows.len()).find(|it| rows[*it].node == node && is_end(rows[*it].kind));
            let (y, bottom) = (row_y(start), row_y(end.unwrap_or(rows.len())));
            self.figure.rect(
                class,
                Rect { x: x - SPAN_WIDTH / 2.0, y, width: SPAN_WIDTH, height: bottom - y },
                0.0,
            );
        }
    }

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
        let x = self.inside(self.x(row.node), width);
        self.figure.rect(class, centered(x, y, width, 19.0), 3.0);
        self.figure.text("ink", x, y, label);
    }

    fn arrow(&mut self, row: &SequenceRow, y: f64, to: NodeId, tone: Tone, delivery: Delivery) {
        let (from, to) = (self.x(row.node), self.x(to));
        let step = (to - from).signum() * 7.0;
        let (line_class, text_class) = match (delivery, tone) {
            (Delivery::Lost, _) | (_, Tone::Failure) => ("wire fault", "strong halo fault"),
            (_, Tone::Success) => ("wire good", "strong halo good"),
            (_, Tone::Neutral) => ("wire", "strong halo"),
        };
        let arrowhead = format!("m{} -4l{step} 4l{} 4", -step, -step);
        let (tip, head) = match delivery {
            Delivery::Delivered => (to - step, arrowhead.as_str()),
            Delivery::InFlight => {
                (to - (to - from).signum() * self.column_width * 0.3, arrowhead.as_str())
            }
            Delivery::Lost => (to - step * 2.0, "m-4 -4l8 8m0 -8l-8 8"),
        };
        self.figure.path(line_class, format!("M{from:.1} {y}H{tip:.1}{head}"));
        let lost =
            if delivery == Delivery::Lost && self.column_width > 150.0 { " (lost)" } else { "" };
        let repeats = if row.count > 1 { format!(" ×{}", row.count) } else { String::new() };
        let label = format!("{}{repeats}{lost}", row.label);
        // A label in the leftmost gap that the arrow crosses is clear of the lifelines.
        let x = self.inside(from.min(to) + self.column_width / 2.0, text_width(&label) * 1.15);
        self.figure.text(text_class, x, y - 9.0, label);
    }
}

type EndsSpan = fn(RowKind) -> bool;

/// The class of the lock span or outage that a row starts, and the test for its last row.
fn span_started_by(kind: RowKind) -> Option<(&'static str, EndsSpan)> {
    let releases: EndsSpan =
        |kind| matches!(kind, RowKind::Step { lock: Some(LockChange::Released), .. });
    match kind {
        RowKind::Step { lock: Some(LockChange::Acquired), .. } => {
            Some(("box waiting lock-span", releases))
        }
        RowKind::Step { lock: Some(LockChange::InDoubt), .. } => {
            Some(("box fault lock-span", releases))
        }
        RowKind::Crash => Some(("outage", |kind| kind == RowKind::Restart)),
        _ => None,
    }
}
