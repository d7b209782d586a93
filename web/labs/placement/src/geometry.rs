//! The geometry of one placement: title, diagram, nodes and metrics.

use shardlab_lab_placement::view_model::AnalysisView;
use shardlab_layout::place::{self, RingGeometry};
use shardlab_layout::point::{Point, Rect, ring_angle};
use shardlab_layout::ring;
use shardlab_layout::survey::{self as placement_layout, MAX_CELLS, RingZoom};
use shardlab_ui::player::session::NodeId;

pub const MAX_RING_MARKS: usize = 64;
const TITLE_HEIGHT: f64 = 44.0;
const METRICS_HEIGHT: f64 = 66.0;

#[derive(Clone, Debug, PartialEq)]
pub enum DiagramKind {
    Ring(RingGeometry),
    /// A grid of hash slots that shows one slot in every `stride`.
    Map(Rect, usize, usize),
    Ranges(Vec<Rect>),
    /// Node bars only.
    Bars,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Geometry {
    pub frame: Rect,
    pub diagram: DiagramKind,
    /// The bounding box of each node.
    pub marks: Vec<Rect>,
    /// The y coordinate on which node bars stand.
    pub baseline: f64,
    pub has_labels: bool,
    /// Only the name and one metric fit.
    pub compact: bool,
    /// Center and radius of the ring after zooming.
    pub ring: (Point, f64),
    pub zoom: f64,
}

impl Geometry {
    #[must_use]
    pub fn new(placement: &AnalysisView, frame: Rect, is_thumbnail: bool, ring_zoom: RingZoom) -> Self {
        let has_labels = !is_thumbnail && frame.height > 190.0 && frame.width > 120.0;
        let compact = !is_thumbnail && !has_labels && frame.height > 70.0;
        let (above, below) = match (has_labels, compact) {
            (true, _) => (TITLE_HEIGHT, METRICS_HEIGHT),
            (_, true) => (20.0, 22.0),
            _ => (6.0, 6.0),
        };
        let inner = Rect {
            x: frame.x + 16.0,
            y: frame.y + above,
            width: (frame.width - 32.0).max(20.0),
            height: (frame.height - above - below).max(20.0),
        };
        let count = placement.nodes.len();
        let mut geometry = Self {
            frame,
            diagram: DiagramKind::Bars,
            marks: Vec::new(),
            baseline: inner.y + inner.height,
            has_labels,
            compact,
            ring: (Point::default(), 0.0),
            zoom: 1.0,
        };
        if !placement.points.is_empty() {
            let shown = if count > MAX_RING_MARKS { 0 } else { count };
            // With one token per node, draw each node at its token. Otherwise space them evenly.
            let mut angles = ring::even_angles(shown);
            if placement.points.len() == shown {
                for (position, node) in &placement.points {
                    if let Some(index) = index_of(placement, *node) {
                        angles[index] = ring_angle(*position);
                    }
                }
            }
            let place = place::fit(inner, 0.0, &angles);
            geometry.ring = ring_zoom.apply(place.center, place.radius);
            geometry.zoom = ring_zoom.zoom;
            let side = place.node_radius;
            let around = |at: Point| Rect {
                x: at.x - side,
                y: at.y - side,
                width: side * 2.0,
                height: side * 2.0,
            };
            geometry.marks = place.nodes.iter().map(|spot| around(spot.at)).collect();
            geometry.diagram = DiagramKind::Ring(place);
            return geometry;
        }
        let label_height = if has_labels { 16.0 } else { 0.0 };
        let has_partitions = !placement.slot_owners.is_empty() || !placement.ranges.is_empty();
        let upper = Rect { height: inner.height * 0.6 - label_height, ..inner };
        if !placement.slot_owners.is_empty() {
            let step = placement.slot_owners.len().div_ceil(MAX_CELLS);
            let columns = placement_layout::columns(placement.slot_owners.len().div_ceil(step), upper);
            geometry.diagram = DiagramKind::Map(upper, columns, step);
        } else if !placement.ranges.is_empty() {
            let counts: Vec<u32> = placement.ranges.iter().map(|range| range.keys).collect();
            let top = Rect {
                y: upper.y + label_height,
                height: upper.height - label_height * 2.0,
                ..upper
            };
            geometry.diagram = DiagramKind::Ranges(placement_layout::bars(&counts, top));
        }
        let start = if has_partitions { inner.height * 0.6 + label_height } else { label_height };
        let lower = Rect {
            y: inner.y + start,
            height: (inner.height - start - label_height).max(10.0),
            ..inner
        };
        geometry.baseline = lower.y + lower.height;
        let key_counts: Vec<u32> = placement.nodes.iter().map(|node| node.keys).collect();
        geometry.marks = placement_layout::bars(&key_counts, lower);
        geometry
    }

    /// The point for a hash position, `inwards` pixels inside the ring.
    #[must_use]
    pub fn ring_point(&self, position: u64, inwards: f64) -> Point {
        self.ring.0.polar(ring_angle(position), self.ring.1 - inwards)
    }

    #[must_use]
    pub fn contains(&self, point: Point) -> bool {
        let frame = self.frame;
        point.x > frame.x
            && point.x < frame.x + frame.width
            && point.y > frame.y
            && point.y < frame.y + frame.height
    }
}

#[must_use]
pub fn index_of(placement: &AnalysisView, node: NodeId) -> Option<usize> {
    placement.nodes.iter().position(|load| load.node == node)
}

#[must_use]
pub fn hue(node: NodeId) -> String {
    format!("var(--node-{})", node.0 as usize % ring::HUES + 1)
}
