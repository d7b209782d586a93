//! Layout of a Raft group: nodes on an ellipse (the "ring"), clients to the left, logs below.
//!
//! [`split_frame`] divides a cluster's frame between the ring and the logs, which are a table with
//! one row per replica. [`fit`] then places the nodes in the ring's area. The remaining functions
//! draw the details that the Raft lab adds: election timers, membership outlines and the visible
//! part of the logs.

use std::f64::consts::TAU;
use std::ops::RangeInclusive;

use super::point::{Point, Rect, format_px};
use super::ring_layout::{NodePosition, RingGeometry, labels_overlap};

const LOG_ROW_HEIGHT: f64 = 27.0;
/// Height of the log table's header, scroll bar and legend.
const LOG_CHROME_HEIGHT: f64 = 54.0;
/// Includes the title.
const PREFERRED_RING_HEIGHT: f64 = 230.0;
/// The logs are dropped if they would leave the ring less than this.
const MIN_RING_HEIGHT: f64 = 130.0;
const MIN_HEIGHT_FOR_LABELS_BELOW: f64 = 220.0;
/// Space in a thumbnail for the star icon that marks the leader.
const STAR_HEIGHT: f64 = 8.0;

/// A frame at least this wide can hold the logs beside the ring.
const MIN_SIDE_BY_SIDE_WIDTH: f64 = 600.0;
/// In a narrower frame, as on a phone, the logs' legend wraps to a second line.
const MIN_ONE_LINE_LEGEND_WIDTH: f64 = 480.0;

/// A frame at least this wide has a card beside the ring.
const MIN_WIDTH_FOR_CARD: f64 = 900.0;
const CARD_WIDTH: f64 = 330.0;

/// The parts of a Raft group's frame.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct FrameAreas {
    pub ring: Rect,
    /// Has zero height if the logs do not fit.
    pub logs: Rect,
    /// Room to explain whether the group can commit.
    pub card: Option<Rect>,
}

/// An axis-aligned ellipse.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Ellipse {
    pub center: Point,
    pub radius_x: f64,
    pub radius_y: f64,
}

impl Ellipse {
    fn point_at(self, angle: f64) -> Point {
        let unit = Point::default().polar(angle, 1.0);
        Point::new(self.center.x + unit.x * self.radius_x, self.center.y + unit.y * self.radius_y)
    }
}

/// Puts the logs below the ring, or beside it in a wide and short frame.
#[must_use]
pub fn split_frame(frame: Rect, log_rows: usize) -> FrameAreas {
    let preferred_log_height = log_rows as f64 * LOG_ROW_HEIGHT + LOG_CHROME_HEIGHT;
    let is_too_short_to_stack = frame.height < preferred_log_height + PREFERRED_RING_HEIGHT;
    if frame.width >= MIN_SIDE_BY_SIDE_WIDTH && is_too_short_to_stack {
        let left = frame.width * 0.5;
        let log_height = preferred_log_height.min(frame.height);
        let y = frame.y + ((frame.height - log_height) / 2.0).min(40.0);
        let logs = Rect { x: frame.x + left, y, width: frame.width - left, height: log_height };
        return FrameAreas { ring: Rect { width: left, ..frame }, logs, card: None };
    }
    // The logs get at most half of the height, or on a phone all that the ring can spare.
    let log_height = if frame.width < MIN_ONE_LINE_LEGEND_WIDTH {
        (preferred_log_height + 16.0).min((frame.height * 0.5).max(frame.height - 190.0))
    } else {
        preferred_log_height.min(frame.height * 0.5)
    };
    let crowds_out_ring = log_rows > 0 && frame.height - log_height < MIN_RING_HEIGHT;
    let log_height = if crowds_out_ring { 0.0 } else { log_height };
    let ring_height = frame.height - log_height;
    let logs = Rect { y: frame.y + ring_height, height: log_height, ..frame };
    let has_card = frame.width >= MIN_WIDTH_FOR_CARD;
    let ring_width = if has_card { frame.width - CARD_WIDTH } else { frame.width };
    let ring = Rect { width: ring_width, height: ring_height, ..frame };
    let card = has_card.then_some(Rect { x: ring.x + ring.width, width: CARD_WIDTH, ..ring });
    FrameAreas { ring, logs, card }
}

/// Evenly spaced, clockwise from twelve o'clock.
#[must_use]
pub fn angles(count: usize) -> Vec<f64> {
    let step = TAU / count.max(1) as f64;
    (0..count).map(|index| step * index as f64).collect()
}

/// Fits `count` nodes on an ellipse, reserving `title_height` pixels on top and optionally space
/// for labels and clients.
#[must_use]
pub fn fit(
    frame: Rect,
    title_height: f64,
    count: usize,
    with_labels: bool,
    has_clients: bool,
) -> RingGeometry {
    let client_margin = if has_clients { client_column_width(frame, with_labels) } else { 0.0 };
    let frame = Rect { x: frame.x + client_margin, width: frame.width - client_margin, ..frame };
    // A thumbnail has no title but still needs space for the star.
    let title_height = if with_labels { title_height } else { title_height + STAR_HEIGHT };
    let (width, height) = (frame.width, (frame.height - title_height).max(60.0));
    let step = TAU / count.max(1) as f64;
    let min_width_for_labels = if count <= 3 { 300.0 } else { 520.0 };
    let show_labels = with_labels && width >= min_width_for_labels;
    // A triangle leaves the bottom of its ellipse free, which is room for its lower nodes' labels.
    let has_labels_below = show_labels && count == 3 && height >= MIN_HEIGHT_FOR_LABELS_BELOW;
    let side_label_width = if has_labels_below { 44.0 } else { 92.0 };
    let label_margin = if show_labels { side_label_width } else { 8.0 };
    let preferred_node_radius =
        (width.min(height) * 0.095).clamp(if with_labels { 11.0 } else { 8.0 }, 30.0);
    // Leave space for the leader's star and the election timer arcs.
    let star_margin = (preferred_node_radius * 0.66).max(12.0);
    let radius_y = (height / 2.0 - preferred_node_radius - star_margin).clamp(12.0, 190.0);
    // In a wide frame, the cap keeps the ellipse from becoming so flat that it reads as two rows.
    let radius_x = (width / 2.0 - preferred_node_radius - label_margin)
        .max(18.0)
        .min((radius_y * 1.7).max(120.0));
    // A single node sits in the center.
    let (radius_y, radius_x) = if count == 1 { (0.0, 0.0) } else { (radius_y, radius_x) };
    let center = Point::new(frame.x + width / 2.0, frame.y + title_height + height / 2.0);
    let ellipse = Ellipse { center, radius_x, radius_y };
    let angles = angles(count);
    // Size nodes by the closest pair, so that their timer arcs do not touch.
    let distances =
        angles.windows(2).map(|pair| ellipse.point_at(pair[0]).distance(ellipse.point_at(pair[1])));
    let spacing = distances.fold(radius_x.max(18.0) * step, f64::min);
    let node_radius = preferred_node_radius.min((spacing * 0.36).max(5.0));
    let nodes: Vec<NodePosition> = angles
        .into_iter()
        .map(|angle| {
            let center = ellipse.point_at(angle);
            if has_labels_below && center.y > ellipse.center.y {
                let label = Point::new(center.x, center.y + node_radius + 24.0);
                return NodePosition { center, angle, label, anchor: "middle" };
            }
            // The tolerance puts the labels of the top and bottom nodes on the right.
            let is_on_right = angle.sin() > -0.01;
            let offset = if is_on_right { node_radius + 13.0 } else { -(node_radius + 13.0) };
            let label = Point::new(center.x + offset, center.y - 3.0);
            NodePosition { center, angle, label, anchor: if is_on_right { "start" } else { "end" } }
        })
        .collect();
    let show_labels = has_labels_below || (show_labels && !labels_overlap(&nodes, node_radius));
    RingGeometry {
        center,
        radius: radius_x,
        radius_y,
        band_width: 0.0,
        node_radius,
        spacing,
        nodes,
        show_labels,
        top: frame.y + title_height,
    }
}

/// Distance from the frame's left edge to the column of clients.
fn client_inset(frame: Rect) -> f64 {
    (frame.width * 0.12).clamp(12.0, 56.0)
}

/// The room left of the ring that the clients and their labels need.
fn client_column_width(frame: Rect, with_labels: bool) -> f64 {
    if !with_labels {
        client_inset(frame) + 12.0
    } else if frame.width < 520.0 {
        (client_inset(frame) + 24.0).min(frame.width * 0.3)
    } else {
        80.0
    }
}

/// Spreads `count` clients evenly down the left edge of the frame.
#[must_use]
pub fn client_positions(frame: Rect, title_height: f64, count: usize) -> Vec<Point> {
    let height = frame.height - title_height;
    let step = height / (count + 1) as f64;
    (1..=count)
        .map(|index| {
            Point::new(frame.x + client_inset(frame), frame.y + title_height + step * index as f64)
        })
        .collect()
}

/// An SVG path for a fraction of a circle around the origin, starting at twelve o'clock.
#[must_use]
pub fn arc_path(radius: f64, fraction: f64) -> String {
    // SVG draws nothing for an arc whose ends coincide, so stop just short of a full circle.
    let sweep = fraction.clamp(0.0, 0.999) * TAU;
    if sweep < 0.01 {
        return String::new();
    }
    let (start, end) = (Point::default().polar(0.0, radius), Point::default().polar(sweep, radius));
    let large_arc = u8::from(sweep > TAU / 2.0);
    let r = format_px(radius);
    format!(
        "M{} {}A{r} {r} 0 {large_arc} 1 {} {}",
        format_px(start.x),
        format_px(start.y),
        format_px(end.x),
        format_px(end.y)
    )
}

/// An SVG path along the ellipse through each node `i` with `members[i]`, joining adjacent ones.
#[must_use]
pub fn membership_path(ellipse: Ellipse, members: &[bool]) -> String {
    let step = TAU / members.len().max(1) as f64;
    let mut path = String::new();
    let (radius_x, radius_y) = (ellipse.radius_x.max(6.0), ellipse.radius_y.max(6.0));
    let ellipse = Ellipse { radius_x, radius_y, ..ellipse };
    for (index, _) in members.iter().enumerate().filter(|(_, is_member)| **is_member) {
        let next_is_member = members[(index + 1) % members.len()];
        let middle = step * index as f64;
        let start = ellipse.point_at(middle - step * 0.3);
        // An arc spans 0.3 steps to each side of its node, so 0.7 reaches the next member's arc.
        let offset = if next_is_member && members.len() > 1 { 0.7 } else { 0.3 };
        let end = ellipse.point_at(middle + step * offset);
        let large_arc = u8::from(step * (0.3 + offset) > TAU / 2.0);
        path.push_str(&format!(
            "M{} {}A{} {} 0 {large_arc} 1 {} {}",
            format_px(start.x),
            format_px(start.y),
            format_px(radius_x),
            format_px(radius_y),
            format_px(end.x),
            format_px(end.y)
        ));
    }
    path
}

/// The inclusive index range of the log tail to display: up to `max_entries` entries that end at
/// `last` and start no earlier than `min_index`. Log indexes start at 1.
#[must_use]
pub fn log_window(min_index: u64, last: u64, max_entries: u64) -> RangeInclusive<u64> {
    let last = last.max(1);
    let first = last.saturating_sub(max_entries - 1).max(min_index.min(last)).max(1);
    first..=last
}

/// Tells which log entries are displayed; empty if all are.
#[must_use]
pub fn window_caption(first: u64, last: u64, longest_log_len: u64) -> String {
    if first == 1 && longest_log_len <= last {
        return String::new();
    }
    format!("Entries {first} to {last} of {longest_log_len}.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caption_is_empty_for_empty_log() {
        let (first, last) = log_window(0, 0, 12).into_inner();
        assert_eq!(window_caption(first, last, 0), "");
        assert_eq!(window_caption(9, 20, 20), "Entries 9 to 20 of 20.");
    }

    const FRAME: Rect = Rect { x: 10.0, y: 20.0, width: 700.0, height: 420.0 };

    #[test]
    fn frame_splits_between_ring_and_logs_and_nodes_fit() {
        let FrameAreas { ring: above, logs: below, .. } = split_frame(FRAME, 5);
        assert_eq!(above.height + below.height, FRAME.height);
        assert_eq!(below.y, above.y + above.height);
        let FrameAreas { ring: left, logs: right, .. } =
            split_frame(Rect { height: 300.0, ..FRAME }, 5);
        assert_eq!((left.height, right.x), (300.0, left.x + left.width));
        let short_frame = Rect { width: 180.0, height: 150.0, ..FRAME };
        let FrameAreas { ring, logs, .. } = split_frame(short_frame, 3);
        assert_eq!((ring, logs.height), (short_frame, 0.0));
        let geometry =
            fit(above, 46.0, 5, /* with_labels */ true, /* has_clients */ true);
        for node in &geometry.nodes {
            assert!(node.center.y - geometry.node_radius > above.y + 46.0, "{node:?}");
            assert!(node.center.y + geometry.node_radius < below.y, "{node:?}");
            let signed_label_width = if node.anchor == "start" { 70.0 } else { -70.0 };
            assert!(
                (FRAME.x..FRAME.x + FRAME.width).contains(&(node.label.x + signed_label_width)),
                "{node:?}"
            );
        }
    }

    #[test]
    fn twenty_five_nodes_do_not_touch() {
        let geometry =
            fit(FRAME, 46.0, 25, /* with_labels */ true, /* has_clients */ true);
        let gap = geometry.nodes[0].center.distance(geometry.nodes[1].center);
        assert!(gap > geometry.node_radius * 2.0, "{gap} {}", geometry.node_radius);
    }

    #[test]
    fn three_nodes_do_not_touch_on_a_phone() {
        let small = Rect { x: 0.0, y: 0.0, width: 128.0, height: 112.0 };
        let geometry =
            fit(small, 40.0, 3, /* with_labels */ true, /* has_clients */ true);
        for (one, other) in [(0, 1), (1, 2), (2, 0)] {
            let gap = geometry.nodes[one].center.distance(geometry.nodes[other].center);
            assert!(gap > geometry.node_radius * 2.6, "{gap} {}", geometry.node_radius);
        }
    }

    #[test]
    fn arc_path_is_empty_at_zero_and_clamped_above_one() {
        assert!(arc_path(10.0, 0.0).is_empty());
        // The large-arc and sweep flags are both set.
        assert!(arc_path(10.0, 0.75).contains(" 1 1 "));
        assert!(arc_path(10.0, 2.0).starts_with("M0 -10"));
    }

    #[test]
    fn membership_path_has_one_arc_per_member() {
        let ellipse = Ellipse { center: Point::default(), radius_x: 50.0, radius_y: 50.0 };
        let path = membership_path(ellipse, &[true, true, false, true, false]);
        assert_eq!(path.matches('M').count(), 3);
        assert!(membership_path(ellipse, &[false; 3]).is_empty());
        assert!(membership_path(ellipse, &[]).is_empty());
    }

    #[test]
    fn log_window_shows_the_tail() {
        assert_eq!(log_window(1, 80, 32), 49..=80);
        assert_eq!(log_window(1, 5, 32), 1..=5);
        assert_eq!(log_window(60, 80, 32), 60..=80);
        assert_eq!(log_window(1, 0, 32), 1..=1);
    }
}
