//! The parts of a picture that has clients above a row of machine columns, but no shards.
//!
//! The ring and quorum labs fill the columns with their own mechanisms. Requests run between the
//! clients and the tops of the columns, and copied data below them, so that no line crosses a box.

use super::client_pill;
use super::model::{Node, Note, Tone};
use super::route::{Port, Route};
use super::scene::NodeBox;
use super::shape::{Shape, text_width};
use crate::point::{Point, Rect};
use crate::unit;

pub const PILL_HEIGHT: f64 = 42.0;
/// Narrower columns would be too small to point at.
pub const MIN_PITCH: f64 = 28.0;
const MAX_PITCH: f64 = 210.0;
const MAX_PILL_WIDTH: f64 = 190.0;
/// Shorter queues come and go on a healthy machine.
const MIN_SHOWN_QUEUE: u32 = 3;

/// Divides `area` into `count` columns, which are centered if they do not need all of it.
#[must_use]
pub fn columns(area: Rect, count: usize) -> Vec<Rect> {
    side_by_side(area, count, MAX_PITCH)
}

fn side_by_side(area: Rect, count: usize, max_pitch: f64) -> Vec<Rect> {
    let pitch = (area.width / count.max(1) as f64).clamp(0.0, max_pitch);
    let gap = (pitch * 0.09).min(12.0);
    let left = area.center().x - (pitch * count as f64 - gap) / 2.0;
    let frame = |index| Rect { x: left + index as f64 * pitch, width: pitch - gap, ..area };
    (0..count).map(frame).collect()
}

/// The pills of the clients among `nodes`, centered in `area`.
pub fn client_row(nodes: &[Node], area: Rect, caption: impl Fn(&Node) -> Note) -> Vec<NodeBox> {
    let clients: Vec<&Node> = nodes.iter().filter(|node| node.is_client).collect();
    let frames = side_by_side(area, clients.len(), MAX_PILL_WIDTH);
    let placed = clients.into_iter().zip(frames);
    placed.map(|(client, frame)| client_pill(client, frame, &caption(client))).collect()
}

/// The caption of a machine about which its lab has nothing to say: its queue, or else its zone.
#[must_use]
pub fn plain_caption(node: &Node) -> Note {
    match node.load {
        Some(load) if load.queued >= MIN_SHOWN_QUEUE && load.tone() != Tone::Neutral => {
            Note::new(Tone::Waiting, format!("{} queued", unit::count(load.queued.into())))
        }
        _ => Note::new(Tone::Neutral, node.zone.names()),
    }
}

/// A route from `hub` to each of the `columns`, which lie all above or all below it and are ordered
/// from left to right. The routes leave the hub side by side, so that they do not cross.
#[must_use]
pub fn fan(hub: Rect, columns: &[Rect]) -> Vec<Route> {
    let straight_edge = Rect { x: hub.x + hub.width * 0.2, width: hub.width * 0.6, ..hub };
    let slots = side_by_side(straight_edge, columns.len(), 20.0);
    let route = |(slot, column): (Rect, &Rect)| {
        let is_above = hub.y < column.y;
        let from = Port { frame: slot, is_front: is_above };
        Route::between(from, Port { frame: *column, is_front: !is_above })
    };
    slots.into_iter().zip(columns).map(route).collect()
}

/// A curve between the lower edges of two columns, which hangs down by at most `depth`.
#[must_use]
pub fn underpass(from: Rect, to: Rect, depth: f64) -> Route {
    let [start, end] =
        [from, to].map(|column| Point::new(column.center().x, column.y + column.height));
    let columns_apart = (end.x - start.x).abs() / from.width.max(1.0);
    // The curve reaches three quarters of the way to its control points.
    Route::arch(start, end, depth * (0.35 + 0.22 * columns_apart).min(4.0 / 3.0))
}

/// A triangle that points down at `tip`, or up if `length` is negative.
#[must_use]
pub fn arrowhead(class: &str, tip: Point, length: f64) -> Shape {
    let half_width = length.abs() * 0.75;
    let (left, right, base) = (tip.x - half_width, tip.x + half_width, tip.y - length);
    let data = format!("M{:.1} {:.1}L{left:.1} {base:.1}H{right:.1}z", tip.x, tip.y);
    Shape::Path { class: class.to_owned(), data }
}

/// Breaks a sentence into lines of at most `width`. Each line keeps its trailing space, so that a
/// screen reader does not run two words together.
#[must_use]
pub fn wrap(sentence: &str, width: f64) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in sentence.split_inclusive(' ') {
        match lines.last_mut() {
            Some(line) if text_width(line) + text_width(word) <= width => line.push_str(word),
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_stay_clear_of_the_columns() {
        let frames = columns(Rect { x: 0.0, y: 100.0, width: 390.0, height: 200.0 }, 9);
        let hub = Rect { x: 120.0, y: 0.0, width: 150.0, height: PILL_HEIGHT };
        assert!(fan(hub, &frames).iter().all(|route| route.at(0.9).y < 100.0));
        assert!(fan(Rect { y: 340.0, ..hub }, &frames).iter().all(|route| route.at(0.9).y > 300.0));
        let lowest = underpass(frames[0], frames[8], 30.0).at(0.5).y;
        assert!((310.0..330.1).contains(&lowest), "{lowest}");
    }
}
