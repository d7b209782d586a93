//! Screen layout of the panel that shows how one strategy distributes keys over nodes.
//!
//! `AnalysisView` is the computed placement. Its `ring_tokens` are the ring tokens, as (position, node),
//! and are empty for strategies without a ring.

use shardlab_lab_placement::view_model::AnalysisView;
use shardlab_layout::buckets::CAPTION_HEIGHT;
use shardlab_layout::placement_analysis::{self as placement_layout, MAX_CELLS, RingZoom};
use shardlab_layout::point::{Circle, Point, Rect, ring_angle};
use shardlab_layout::ring;
use shardlab_layout::ring_layout::{self, RingGeometry};
use shardlab_ui::player::session::NodeId;

/// A ring with more nodes is drawn without node symbols.
pub const MAX_RING_NODES: usize = 64;
/// Modulo hashing over more nodes is drawn as plain bars.
const MAX_BUCKETS: usize = 32;
/// Fraction of the diagram's height for slots or ranges; the node bars get the rest.
const PARTITION_HEIGHT_SHARE: f64 = 0.6;
const TITLE_HEIGHT: f64 = 44.0;
const METRICS_HEIGHT: f64 = 66.0;

#[derive(Clone, Debug, PartialEq)]
pub enum DiagramKind {
    Ring(RingGeometry),
    /// A grid of hash slots that shows one slot in every `stride`.
    SlotMap {
        frame: Rect,
        columns: usize,
        stride: usize,
    },
    /// One bar per key range, sized by its key count.
    Ranges(Vec<Rect>),
    /// One bucket per remainder of modulo hashing.
    Buckets {
        caption: Option<Point>,
    },
    /// Only the bars that show each node's key count.
    Bars,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Geometry {
    pub frame: Rect,
    pub diagram: DiagramKind,
    /// The bounding box of each node.
    pub node_bounds: Vec<Rect>,
    /// The y coordinate on which node bars stand.
    pub baseline: f64,
    /// The panel has room for labels on nodes and partitions, its title and its metrics.
    pub has_labels: bool,
    /// The panel is too small for labels but has room for its title and one metric.
    pub compact: bool,
    /// Center and radius of the ring after zooming.
    pub ring: Circle,
    pub zoom: f64,
}

impl Geometry {
    #[must_use]
    pub fn new(
        placement: &AnalysisView,
        frame: Rect,
        is_thumbnail: bool,
        ring_zoom: RingZoom,
    ) -> Self {
        let has_labels = !is_thumbnail && frame.height > 190.0 && frame.width > 120.0;
        let compact = !is_thumbnail && !has_labels && frame.height > 70.0;
        let (top_margin, bottom_margin) = match (has_labels, compact) {
            (true, _) => (TITLE_HEIGHT, METRICS_HEIGHT),
            (_, true) => (20.0, 22.0),
            _ => (6.0, 6.0),
        };
        let inner = Rect {
            x: frame.x + 16.0,
            y: frame.y + top_margin,
            width: (frame.width - 32.0).max(20.0),
            height: (frame.height - top_margin - bottom_margin).max(20.0),
        };
        let node_count = placement.nodes.len();
        let mut geometry = Self {
            frame,
            diagram: DiagramKind::Bars,
            node_bounds: Vec::new(),
            baseline: inner.y + inner.height,
            has_labels,
            compact,
            ring: Circle::default(),
            zoom: 1.0,
        };
        if !placement.ring_tokens.is_empty() {
            let drawn_nodes = if node_count > MAX_RING_NODES { 0 } else { node_count };
            // With one token per node, draw each node at its token. Otherwise space them evenly.
            let mut angles = ring::even_angles(drawn_nodes);
            if placement.ring_tokens.len() == drawn_nodes {
                for (position, node) in &placement.ring_tokens {
                    if let Some(index) = index_of(placement, *node) {
                        angles[index] = ring_angle(*position);
                    }
                }
            }
            let ring_geometry = ring_layout::fit(inner, /* title_height */ 0.0, &angles);
            geometry.ring = ring_zoom.apply(ring_geometry.center, ring_geometry.radius);
            geometry.zoom = ring_zoom.zoom;
            let radius = ring_geometry.node_radius;
            let bounds_around = |at: Point| Rect {
                x: at.x - radius,
                y: at.y - radius,
                width: radius * 2.0,
                height: radius * 2.0,
            };
            geometry.node_bounds =
                ring_geometry.nodes.iter().map(|node| bounds_around(node.center)).collect();
            geometry.diagram = DiagramKind::Ring(ring_geometry);
            return geometry;
        }
        let label_height = if has_labels { 16.0 } else { 0.0 };
        let has_partitions = !placement.slot_owners.is_empty() || !placement.ranges.is_empty();
        let partition_area =
            Rect { height: inner.height * PARTITION_HEIGHT_SHARE - label_height, ..inner };
        if !placement.slot_owners.is_empty() {
            let stride = placement.slot_owners.len().div_ceil(MAX_CELLS);
            let columns = placement_layout::grid_column_count(
                placement.slot_owners.len().div_ceil(stride),
                partition_area,
            );
            geometry.diagram = DiagramKind::SlotMap { frame: partition_area, columns, stride };
        } else if !placement.ranges.is_empty() {
            let counts: Vec<u32> = placement.ranges.iter().map(|range| range.keys).collect();
            let range_area = Rect {
                y: partition_area.y + label_height,
                height: partition_area.height - label_height * 2.0,
                ..partition_area
            };
            geometry.diagram = DiagramKind::Ranges(placement_layout::bars(&counts, range_area));
        }
        let has_buckets = placement.strategy == "modulo" && node_count <= MAX_BUCKETS;
        let has_caption = has_buckets && has_labels && inner.height > 160.0 && inner.width > 170.0;
        if has_buckets {
            let caption = has_caption.then(|| Point::new(inner.center().x, inner.y + label_height));
            geometry.diagram = DiagramKind::Buckets { caption };
        }
        let node_area_offset = if has_caption {
            CAPTION_HEIGHT + label_height * 2.0
        } else if has_partitions {
            inner.height * PARTITION_HEIGHT_SHARE + label_height
        } else {
            label_height
        };
        let node_area = Rect {
            y: inner.y + node_area_offset,
            height: (inner.height - node_area_offset - label_height).max(10.0),
            ..inner
        };
        geometry.baseline = node_area.y + node_area.height;
        let heights: Vec<u32> =
            placement.nodes.iter().map(|node| if has_buckets { 1 } else { node.keys }).collect();
        geometry.node_bounds = placement_layout::bars(&heights, node_area);
        geometry
    }

    /// The point for a hash position, `inset` pixels inside the ring.
    #[must_use]
    pub fn ring_point(&self, position: u64, inset: f64) -> Point {
        let Circle { center, radius } = self.ring;
        center.polar(ring_angle(position), radius - inset)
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
    placement.nodes.iter().position(|candidate| candidate.node == node)
}

/// The node's color, as a CSS variable reference.
#[must_use]
pub fn node_color(node: NodeId) -> String {
    format!("var(--node-{})", node.0 as usize % ring::HUES + 1)
}
