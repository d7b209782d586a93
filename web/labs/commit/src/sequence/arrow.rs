//! Draws a message as an arrow that reaches its receiver or ends in a cross. A message in flight
//! is a dot on a faint arrow, so that it never seems to have arrived at a lifeline that it passes.

use shardlab_lab_commit::view::sequence::{Delivery, RowKind, Tone};
use shardlab_layout::figure::{centered, text_width};
use shardlab_layout::point::Point;
use shardlab_ui::player::session::NodeId;

use super::{Diagram, MIN_LINE_PITCH, SPAN_WIDTH};

/// A message is taken to be lost to a crash that follows within this time, in microseconds.
const MAX_FLIGHT_MICROS: u64 = 100_000;
const ARROWHEAD_LENGTH: f64 = 7.0;
/// The fraction of its way at which a message in flight is drawn, unless its progress is given.
const DEFAULT_PROGRESS: f64 = 0.7;
/// A message that has covered less of its way than this belongs to the next moment of a story.
const MIN_VISIBLE_PROGRESS: f64 = 0.02;
const PACKET_SIZE: f64 = 10.0;
/// The relative SVG path of the cross that ends the arrow of a lost message.
const CROSS: &str = "m-4 -4l8 8m0 -8l-8 8";

impl Diagram<'_> {
    /// The row of the crash that overtook the lost message in row `index`, if one did.
    fn fatal_crash(&self, index: usize, receiver: NodeId) -> Option<usize> {
        let rows = &self.sequence.rows;
        let next = (index + 1..rows.len()).find(|later| rows[*later].node == receiver)?;
        let is_soon = rows[next].elapsed.0 <= rows[index].elapsed.0 + MAX_FLIGHT_MICROS;
        (rows[next].kind == RowKind::Crash && is_soon).then_some(next)
    }

    pub(super) fn arrow(&mut self, index: usize, to: NodeId, tone: Tone, delivery: Delivery) {
        let (row, y) = (&self.sequence.rows[index], self.row_ys[index] + 5.0);
        let (from_x, to_x) = (self.x(row.node), self.x(to));
        let direction = (to_x - from_x).signum();
        let progress = self.flights.get(&row.seq).copied().unwrap_or(DEFAULT_PROGRESS);
        let is_just_sent = delivery == Delivery::InFlight && progress < MIN_VISIBLE_PROGRESS;
        let (line_class, text_class) = match (delivery, tone) {
            _ if is_just_sent => ("wire just-sent", "strong halo just-sent"),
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
                let (first_x, last_x) = (from_x + head_dx, to_x - head_dx);
                let route = format!("M{from_x:.1} {y:.1}H{last_x:.1}{arrowhead}");
                self.figure.path(
                    if is_just_sent { "guide route just-sent" } else { "guide route" },
                    route,
                );
                (first_x + (last_x - first_x) * progress, "")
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
        let origin_class = if is_just_sent { "origin just-sent" } else { "origin" };
        self.figure.rect(origin_class, centered(from_x, y, 6.0, 6.0), 3.0);
        if delivery == Delivery::InFlight {
            let class = match tone {
                _ if is_just_sent => "solid just-sent",
                Tone::Failure => "solid fault",
                Tone::Success => "solid good",
                Tone::Neutral => "solid",
            };
            let packet = centered(tip.x, tip.y, PACKET_SIZE, PACKET_SIZE);
            self.figure.rect(class, packet, PACKET_SIZE / 2.0);
        } else {
            self.figure.path(head_class, format!("M{:.1} {:.1}{head}", tip.x, tip.y));
        }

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
        let label_y = y + drop - 9.0;
        self.labels.insert(index, centered(x, label_y, self.box_width(&label), MIN_LINE_PITCH));
        self.figure.text(text_class, x, label_y, label);
    }
}
