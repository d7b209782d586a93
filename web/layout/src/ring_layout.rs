//! Fits a hash ring, its nodes and their labels into a rectangle.
//!
//! The ring is drawn as a band that shows key ownership, with the nodes on a larger circle around
//! it, called the *orbit*. A node's *name* is drawn inside its circle, and its two-line *label*
//! outside. Labels compete with the ring for room, so [`fit`] tries both of their placements and
//! falls back to none. For example, a wide frame has spare room for labels beside the nodes, while
//! on a phone they go above and below.
//!
//! Unnamed factors and offsets are purely visual.

use std::f64::consts::TAU;

use super::point::{Point, Rect, Size};
use super::ring;

/// The size of a ring and the positions of its nodes. The drawing of modulo buckets reuses this
/// type, so that it can share the components that draw nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct RingGeometry {
    pub center: Point,
    /// Radius of the ownership band's center line.
    pub radius: f64,
    /// Width of the ownership band; zero in the drawings that have none.
    pub band_width: f64,
    pub node_radius: f64,
    /// Minimum distance between node centers.
    pub spacing: f64,
    /// In input order.
    pub nodes: Vec<NodePosition>,
    pub show_labels: bool,
    /// The y coordinate of the drawing's upper edge, labels included. The title goes above it.
    pub top: f64,
}

impl RingGeometry {
    /// The distance from the center to the band's inner edge.
    #[must_use]
    pub fn inner_radius(&self) -> f64 {
        self.radius - self.band_width / 2.0
    }

    /// The distance from the center to the band's outer edge.
    #[must_use]
    pub fn outer_radius(&self) -> f64 {
        self.radius + self.band_width / 2.0
    }

    /// The font size for a node's name; `None` if the name would overlap its neighbor's.
    #[must_use]
    pub fn name_font_size(&self, name: &str) -> Option<f64> {
        let size = (self.node_radius * 0.62).clamp(7.0, 14.0);
        let char_width_per_size = 0.62;
        (name.chars().count() as f64 * size * char_width_per_size < self.spacing).then_some(size)
    }
}

/// The place of one node and its label.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct NodePosition {
    pub center: Point,
    /// The direction from the ring's center to the node.
    pub angle: f64,
    /// The point on the label's first baseline to which `anchor` refers.
    pub label: Point,
    /// The label's SVG `text-anchor`.
    pub anchor: &'static str,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LabelPlacement {
    Hidden,
    /// To the left or right of each node.
    Beside,
    /// Above or below each node.
    Stacked,
}

/// The size of a two-line node label.
const LABEL_SIZE: Size = Size { width: 68.0, height: 27.0 };
/// Distance from a label's upper edge to the baseline of its first line.
const LABEL_ASCENT: f64 = 10.0;
const MIN_FRAME_SIDE_FOR_LABELS: f64 = 300.0;
const MAX_LABELED_NODES: usize = 16;
/// Labels go above and below the nodes only if that adds more than this to the ring's radius.
const MIN_STACKED_RADIUS_GAIN: f64 = 6.0;

/// Places nodes near `angles`, reserving `title_height` pixels on top. Labels go beside the nodes
/// or above and below them, whichever leaves the larger ring. They are omitted if they would
/// overlap, the frame is small or there are many nodes.
#[must_use]
pub fn fit(frame: Rect, title_height: f64, angles: &[f64]) -> RingGeometry {
    let side = frame.width.min(frame.height - title_height);
    if side >= MIN_FRAME_SIDE_FOR_LABELS && angles.len() <= MAX_LABELED_NODES {
        let [beside, stacked] = [LabelPlacement::Beside, LabelPlacement::Stacked]
            .map(|labels| lay_out(frame, title_height, angles, labels));
        let prefers_stacked = stacked.radius > beside.radius + MIN_STACKED_RADIUS_GAIN;
        let candidates = if prefers_stacked { [stacked, beside] } else { [beside, stacked] };
        if let Some(geometry) = candidates
            .into_iter()
            .find(|geometry| !labels_overlap(&geometry.nodes, geometry.node_radius))
        {
            return geometry;
        }
    }
    lay_out(frame, title_height, angles, LabelPlacement::Hidden)
}

/// Whether any label overlaps another label or node.
#[must_use]
pub fn labels_overlap(nodes: &[NodePosition], node_radius: f64) -> bool {
    let Size { width, height } = LABEL_SIZE;
    let label_top_left = |node: &NodePosition| {
        let anchor_offset = match node.anchor {
            "start" => 0.0,
            "end" => width,
            _ => width / 2.0,
        };
        Point::new(node.label.x - anchor_offset, node.label.y - LABEL_ASCENT)
    };
    let collides = |node: &NodePosition, other: &NodePosition| {
        let (own_corner, other_corner) = (label_top_left(node), label_top_left(other));
        let hits_label = (own_corner.x - other_corner.x).abs() < width
            && (own_corner.y - other_corner.y).abs() < height;
        // Treating the other node as a square, it touches the label if its center lies within the
        // label's rectangle grown by the node's radius.
        let (x, y) = (other.center.x - own_corner.x, other.center.y - own_corner.y);
        let hits_node = (-node_radius..width + node_radius).contains(&x)
            && (-node_radius..height + node_radius).contains(&y);
        hits_label || hits_node
    };
    let mut indexed = nodes.iter().enumerate();
    indexed.any(|(index, node)| {
        nodes
            .iter()
            .enumerate()
            .any(|(other_index, other)| other_index != index && collides(node, other))
    })
}

/// Makes the ring as large as the frame allows with this placement of labels.
fn lay_out(frame: Rect, title_height: f64, angles: &[f64], labels: LabelPlacement) -> RingGeometry {
    let count = angles.len().max(1) as f64;
    let (width, height) = (frame.width, (frame.height - title_height).max(80.0));
    let side = width.min(height);
    let show_labels = labels != LabelPlacement::Hidden;
    let is_stacked = labels == LabelPlacement::Stacked;
    // The orbit depends on the node radius, so size the nodes from an estimate of the orbit.
    let preferred_node_radius = (side * 0.052).clamp(9.0, 24.0);
    let estimated_orbit_radius = side * 0.36;
    let estimated_arc_per_node = estimated_orbit_radius * TAU / count;
    // A radius below half of the arc leaves a gap between neighbors.
    let node_radius = preferred_node_radius.min(estimated_arc_per_node * 0.38).max(5.0);
    // The margins separate the node centers from the frame's edge, leaving room for the labels.
    let margin_x = match labels {
        LabelPlacement::Stacked => node_radius.max(44.0) + 2.0,
        LabelPlacement::Beside => node_radius + 90.0,
        LabelPlacement::Hidden => node_radius + 8.0,
    };
    let margin_y = if show_labels { node_radius + 44.0 } else { node_radius + 8.0 };
    let orbit_radius = (height / 2.0 - margin_y).min(width / 2.0 - margin_x);
    let band_width = (side * 0.036).clamp(7.0, 20.0);
    // The band lies just inside the nodes. In a tiny frame it keeps a minimum size instead, and
    // pushes the orbit outward.
    let radius =
        (orbit_radius - node_radius - band_width * 0.5 - (side * 0.016).max(4.0)).max(16.0);
    let orbit_radius = orbit_radius.max(radius + band_width);
    let center = Point::new(frame.x + width / 2.0, frame.y + title_height + height / 2.0);
    // Only stacked labels need space between neighbors.
    let label_gap = if is_stacked { 44.0 } else { 8.0 };
    let min_angle_gap = (node_radius * 2.0 + label_gap) / orbit_radius;
    let extent = orbit_radius + node_radius + if show_labels { 36.0 } else { 8.0 };
    let top = (center.y - extent).max(frame.y + title_height);
    let nodes = ring::spread_angles(angles, min_angle_gap)
        .into_iter()
        .map(|angle| {
            node_position(center.polar(angle, orbit_radius), angle, node_radius, is_stacked)
        })
        .collect();
    let spacing = min_angle_gap.min(TAU / count) * orbit_radius;
    RingGeometry { center, radius, band_width, node_radius, spacing, nodes, show_labels, top }
}

/// Adds a label to the node at `center`. Labels go outside the ring: beside the node, or above or
/// below it if `is_stacked` or if the node is near the top or bottom of the ring.
fn node_position(center: Point, angle: f64, node_radius: f64, is_stacked: bool) -> NodePosition {
    let (rightward, upward) = (angle.sin(), angle.cos());
    if is_stacked || rightward.abs() < 0.3 {
        let offset_y = if upward > 0.05 { -(node_radius + 24.0) } else { node_radius + 22.0 };
        let label = Point::new(center.x, center.y + offset_y);
        return NodePosition { center, angle, label, anchor: "middle" };
    }
    let offset_x = (node_radius + 15.0) * rightward.signum();
    let label = Point::new(center.x + offset_x, center.y - upward * 2.0 - 3.0);
    NodePosition { center, angle, label, anchor: if rightward > 0.0 { "start" } else { "end" } }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_inside_frame(geometry: &RingGeometry, frame: Rect) {
        for node in &geometry.nodes {
            assert!(
                node.center.x - geometry.node_radius >= frame.x
                    && node.center.x + geometry.node_radius <= frame.x + frame.width
            );
            assert!(
                node.center.y - geometry.node_radius >= frame.y
                    && node.center.y + geometry.node_radius <= frame.y + frame.height
            );
        }
    }

    #[test]
    fn nodes_stay_in_their_box_and_outside_the_ring() {
        for (width, height) in [(900.0, 560.0), (360.0, 320.0), (280.0, 180.0), (1600.0, 1000.0)] {
            for count in [1, 2, 4, 5, 12, 50] {
                let frame = Rect { x: 10.0, y: 20.0, width, height };
                let geometry = fit(frame, 28.0, &ring::even_angles(count));
                assert_inside_frame(&geometry, frame);
                for node in &geometry.nodes {
                    assert!(geometry.center.distance(node.center) > geometry.radius);
                }
            }
        }
    }

    #[test]
    fn labels_do_not_overlap() {
        let mut labeled = 0;
        for (width, height) in [(390.0, 460.0), (460.0, 700.0), (740.0, 560.0), (1600.0, 900.0)] {
            for count in 1..=16 {
                let geometry =
                    fit(Rect { x: 0.0, y: 0.0, width, height }, 46.0, &ring::even_angles(count));
                let overlaps =
                    geometry.show_labels && labels_overlap(&geometry.nodes, geometry.node_radius);
                assert!(!overlaps, "{count} nodes in {width} × {height}");
                labeled += usize::from(geometry.show_labels);
            }
        }
        // Guards against passing by omitting all labels.
        assert!(labeled > 30, "only {labeled} of 64 layouts have labels");
    }

    #[test]
    fn nodes_do_not_overlap() {
        let geometry =
            fit(Rect { x: 0.0, y: 0.0, width: 900.0, height: 600.0 }, 28.0, &ring::even_angles(50));
        for (index, node) in geometry.nodes.iter().enumerate() {
            for other in &geometry.nodes[index + 1..] {
                assert!(node.center.distance(other.center) > geometry.node_radius * 1.9);
            }
        }
    }

    #[test]
    fn labels_are_outside_the_ring() {
        let geometry =
            fit(Rect { x: 0.0, y: 0.0, width: 900.0, height: 600.0 }, 28.0, &ring::even_angles(4));
        for node in &geometry.nodes {
            assert!(
                geometry.center.distance(node.label) > geometry.center.distance(node.center) - 4.0
            );
        }
    }
}
