//! Decides which diagram a placement gets, and where its parts go within the placement's frame.
//!
//! The title takes the top of the frame and the metrics take the bottom. A ring fills the area
//! between them, with its nodes around it. Every other strategy has a row of node bars at the
//! bottom of that area, and its slots or key ranges, called *partitions* here, above them.
//!
//! This module only computes positions, and `diagram` draws. The crate root defines the other
//! terms.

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
const SIDE_MARGIN: f64 = 16.0;
/// The height of a line of labels above or below the bars.
const LABEL_HEIGHT: f64 = 16.0;
/// A frame must exceed these sizes to have labels.
const MIN_LABELLED_WIDTH: f64 = 120.0;
const MIN_LABELLED_HEIGHT: f64 = 190.0;
/// A frame must exceed this height to have even the two labels of a compact frame.
const MIN_COMPACT_HEIGHT: f64 = 70.0;
/// The diagram's area must exceed these sizes to have the caption of modulo hashing.
const MIN_CAPTIONED_WIDTH: f64 = 170.0;
const MIN_CAPTIONED_HEIGHT: f64 = 160.0;

/// The picture that suits a strategy, with the positions that only this picture needs.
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

/// The positions of the parts of one placement on the stage.
#[derive(Clone, Debug, PartialEq)]
pub struct Geometry {
    pub frame: Rect,
    pub diagram: DiagramKind,
    /// The bounding box of each of the placement's nodes. Empty on a ring with too many nodes.
    pub node_bounds: Vec<Rect>,
    /// The y coordinate on which node bars stand.
    pub baseline: f64,
    /// The panel has room for labels on nodes and partitions, its title and its metrics.
    pub has_labels: bool,
    /// The panel is too small for labels but has room for its title and one metric.
    pub compact: bool,
    /// The ring after zooming. Its radius is zero if the strategy has no ring.
    pub ring: Circle,
    /// The ring's magnification; 1 if it is not zoomed in or there is no ring.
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
        let has_labels =
            !is_thumbnail && frame.height > MIN_LABELLED_HEIGHT && frame.width > MIN_LABELLED_WIDTH;
        let compact = !is_thumbnail && !has_labels && frame.height > MIN_COMPACT_HEIGHT;
        let (top_margin, bottom_margin) = if has_labels {
            (TITLE_HEIGHT, METRICS_HEIGHT)
        } else if compact {
            // Room for one line of text each.
            (20.0, 22.0)
        } else {
            (6.0, 6.0)
        };
        let inner = Rect {
            x: frame.x + SIDE_MARGIN,
            y: frame.y + top_margin,
            width: (frame.width - 2.0 * SIDE_MARGIN).max(20.0),
            height: (frame.height - top_margin - bottom_margin).max(20.0),
        };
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
        if placement.ring_tokens.is_empty() {
            geometry.lay_out_bars(placement, inner);
        } else {
            geometry.lay_out_ring(placement, inner, ring_zoom);
        }
        geometry
    }

    fn lay_out_ring(&mut self, placement: &AnalysisView, inner: Rect, ring_zoom: RingZoom) {
        let node_count = placement.nodes.len();
        let drawn_nodes = if node_count > MAX_RING_NODES { 0 } else { node_count };
        // With one token per node, draw each node at its token. Otherwise space them evenly.
        let mut angles = ring::even_angles(drawn_nodes);
        if placement.ring_tokens.len() == drawn_nodes {
            for token in &placement.ring_tokens {
                if let Some(index) = index_of(placement, token.node) {
                    angles[index] = ring_angle(token.position);
                }
            }
        }
        let ring_geometry = ring_layout::fit(inner, /* title_height */ 0.0, &angles);
        self.ring = ring_zoom.apply(ring_geometry.center, ring_geometry.radius);
        self.zoom = ring_zoom.zoom;
        let radius = ring_geometry.node_radius;
        let bounds_around = |center: Point| Rect {
            x: center.x - radius,
            y: center.y - radius,
            width: radius * 2.0,
            height: radius * 2.0,
        };
        self.node_bounds =
            ring_geometry.nodes.iter().map(|node| bounds_around(node.center)).collect();
        self.diagram = DiagramKind::Ring(ring_geometry);
    }

    /// Lays out a strategy without a ring: partitions or a caption, if any, above the node bars.
    fn lay_out_bars(&mut self, placement: &AnalysisView, inner: Rect) {
        let label_height = if self.has_labels { LABEL_HEIGHT } else { 0.0 };

        // The upper part.
        let has_partitions = !placement.slot_owners.is_empty() || !placement.ranges.is_empty();
        let partition_area =
            Rect { height: inner.height * PARTITION_HEIGHT_SHARE - label_height, ..inner };
        if !placement.slot_owners.is_empty() {
            let stride = placement.slot_owners.len().div_ceil(MAX_CELLS);
            let columns = placement_layout::grid_column_count(
                placement.slot_owners.len().div_ceil(stride),
                partition_area,
            );
            self.diagram = DiagramKind::SlotMap { frame: partition_area, columns, stride };
        } else if !placement.ranges.is_empty() {
            let counts: Vec<u32> = placement.ranges.iter().map(|range| range.keys).collect();
            let range_area = Rect {
                y: partition_area.y + label_height,
                height: partition_area.height - label_height * 2.0,
                ..partition_area
            };
            self.diagram = DiagramKind::Ranges(placement_layout::bars(&counts, range_area));
        }
        let has_buckets = placement.strategy == "modulo" && placement.nodes.len() <= MAX_BUCKETS;
        let has_caption = has_buckets
            && self.has_labels
            && inner.height > MIN_CAPTIONED_HEIGHT
            && inner.width > MIN_CAPTIONED_WIDTH;
        if has_buckets {
            let caption = has_caption.then(|| Point::new(inner.center().x, inner.y + label_height));
            self.diagram = DiagramKind::Buckets { caption };
        }

        // The node bars get the rest. Buckets all have the same height.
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
        self.baseline = node_area.y + node_area.height;
        let heights: Vec<u32> =
            placement.nodes.iter().map(|node| if has_buckets { 1 } else { node.keys }).collect();
        self.node_bounds = placement_layout::bars(&heights, node_area);
    }

    /// The point for a hash position, `inset` pixels inside the ring.
    #[must_use]
    pub fn ring_point(&self, position: u64, inset: f64) -> Point {
        self.ring.center.polar(ring_angle(position), self.ring.radius - inset)
    }

    /// Whether `point` is inside the frame, as most of a zoomed ring is not.
    #[must_use]
    pub fn contains(&self, point: Point) -> bool {
        let frame = self.frame;
        point.x > frame.x
            && point.x < frame.x + frame.width
            && point.y > frame.y
            && point.y < frame.y + frame.height
    }
}

/// The index of a node in `placement.nodes`, which is also its index in `Geometry::node_bounds`.
#[must_use]
pub fn index_of(placement: &AnalysisView, node: NodeId) -> Option<usize> {
    placement.nodes.iter().position(|candidate| candidate.node == node)
}

/// The index of a node's color in the palette. It depends on the node's ID rather than on its index
/// in `placement.nodes`, so that a node keeps its color when another one leaves.
#[must_use]
pub fn node_hue(node: NodeId) -> usize {
    node.0 as usize % ring::HUES
}

/// A color of the palette, as a CSS variable reference.
#[must_use]
pub fn hue_color(hue: usize) -> String {
    format!("var(--node-{})", hue + 1)
}

/// The node's color, as a CSS variable reference.
#[must_use]
pub fn node_color(node: NodeId) -> String {
    hue_color(node_hue(node))
}
