//! Decides which diagram a placement gets, and where its parts go within the placement's frame.
//!
//! The title takes the top of the frame and the metrics take the bottom. A ring fills the area
//! between them, with its nodes around it. Every other strategy has a row of node bars at the
//! bottom of that area, and its slots or key ranges, called *partitions* here, above them.
//!
//! A lone placement has a headline instead of the title and metrics. Its nodes are cards, which
//! stand beside the diagram in a wide frame and below it in a narrow one.
//!
//! This module only computes positions, and `diagram` draws. The crate root defines the other
//! terms.

use shardlab_lab_placement::view::view_model::AnalysisView;
use shardlab_layout::buckets::CAPTION_HEIGHT;
use shardlab_layout::palette::{HUES, hue_color};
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

const HEADLINE_HEIGHT: f64 = 56.0;
/// A narrower frame has no room for a headline, or for two cards in a row.
const MIN_LONE_WIDTH: f64 = 330.0;
const MIN_WIDTH_FOR_CARDS_BESIDE: f64 = 580.0;
/// The distances from one row of cards to the next.
const MIN_CARD_PITCH: f64 = 42.0;
const MAX_CARD_PITCH: f64 = 88.0;
/// Below a diagram, a few cards are slim rows, so that their bars share a baseline.
pub(crate) const SLIM_CARD_PITCH: f64 = 24.0;
const MAX_SLIM_CARDS: usize = 6;
const MIN_CARD_WIDTH: f64 = 145.0;
const MAX_CARDS: usize = 48;

/// How much of the stage a placement has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prominence {
    Thumbnail,
    Compared,
    Lone,
}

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
    /// The part of `frame` that the diagram may cover.
    pub diagram_area: Rect,
    /// The cards of the nodes, followed by those of the nodes that have just left. Empty unless
    /// the placement is lone and they all fit.
    pub cards: Vec<Rect>,
    pub has_headline: bool,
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
        prominence: Prominence,
        ring_zoom: RingZoom,
    ) -> Self {
        let is_thumbnail = prominence == Prominence::Thumbnail;
        let has_labels =
            !is_thumbnail && frame.height > MIN_LABELLED_HEIGHT && frame.width > MIN_LABELLED_WIDTH;
        let compact = !is_thumbnail && !has_labels && frame.height > MIN_COMPACT_HEIGHT;
        let has_headline =
            has_labels && prominence == Prominence::Lone && frame.width >= MIN_LONE_WIDTH;
        let (top_margin, bottom_margin) = if has_headline {
            (HEADLINE_HEIGHT, LABEL_HEIGHT)
        } else if has_labels {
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
            diagram_area: inner,
            cards: Vec::new(),
            has_headline,
            node_bounds: Vec::new(),
            baseline: inner.y + inner.height,
            has_labels,
            compact,
            ring: Circle::default(),
            zoom: 1.0,
        };
        // The buckets of modulo hashing are the nodes, and already show the keys that moved.
        if has_headline && placement.strategy != "modulo" {
            geometry.lay_out_cards(placement);
        }
        let area = geometry.diagram_area;
        if placement.ring_tokens.is_empty() {
            geometry.lay_out_bars(placement, area);
        } else {
            geometry.lay_out_ring(placement, area, ring_zoom);
        }
        if geometry.has_cards() {
            geometry.node_bounds = geometry.cards[..placement.nodes.len()].to_vec();
        }
        geometry
    }

    #[must_use]
    pub fn has_cards(&self) -> bool {
        !self.cards.is_empty()
    }

    /// Whether the frame has a title at the top and metrics at the bottom.
    #[must_use]
    pub fn has_metrics(&self) -> bool {
        self.has_labels && !self.has_headline
    }

    /// Takes the room for the cards from the diagram's area, unless they would not fit.
    fn lay_out_cards(&mut self, placement: &AnalysisView) {
        let count = placement.nodes.len() + placement.removed.len();
        let has_diagram =
            placement.ring_tokens.len() + placement.slot_owners.len() + placement.ranges.len() > 0;
        let (mut diagram, mut cards) = (self.diagram_area, self.diagram_area);
        let mut is_slim = false;
        if has_diagram && diagram.width >= MIN_WIDTH_FOR_CARDS_BESIDE {
            diagram.width *= 0.54;
            cards.x += diagram.width + 2.0 * SIDE_MARGIN;
            cards.width -= diagram.width + 2.0 * SIDE_MARGIN;
        } else if has_diagram {
            let (slim_height, limit) = (count as f64 * SLIM_CARD_PITCH, diagram.height * 0.55);
            is_slim = count <= MAX_SLIM_CARDS && slim_height <= limit;
            let grid_height = count.div_ceil(2) as f64 * (MIN_CARD_PITCH + 1.0);
            cards.height = if is_slim { slim_height } else { grid_height.min(limit) };
            diagram.height -= cards.height;
            cards.y += diagram.height;
        }
        let slim_row = |index: usize| Rect {
            y: cards.y + index as f64 * SLIM_CARD_PITCH,
            height: SLIM_CARD_PITCH,
            ..cards
        };
        let grid: Vec<Rect> =
            if is_slim { (0..count).map(slim_row).collect() } else { card_grid(count, cards) };
        if !grid.is_empty() {
            // A change may reorder the members, but a card should stay where the user left it.
            let names = || placement.nodes.iter().map(|node| &node.name).chain(&placement.removed);
            let rank = |name: &String| {
                names()
                    .filter(|other| (other.len(), other.as_str()) < (name.len(), name.as_str()))
                    .count()
            };
            self.cards = names().map(|name| grid[rank(name)]).collect();
            self.diagram_area = diagram;
        }
    }

    fn lay_out_ring(&mut self, placement: &AnalysisView, inner: Rect, ring_zoom: RingZoom) {
        let node_count = placement.nodes.len();
        let drawn_nodes =
            if node_count > MAX_RING_NODES || self.has_cards() { 0 } else { node_count };
        // With one token per node, draw each node at its token. Otherwise space them evenly.
        let mut angles = ring::even_angles(drawn_nodes);
        if placement.ring_tokens.len() == drawn_nodes {
            for token in &placement.ring_tokens {
                if let Some(index) = index_of(placement, token.node) {
                    angles[index] = ring_angle(token.position);
                }
            }
        }
        let mut ring_geometry = ring_layout::fit(inner, /* title_height */ 0.0, &angles);
        if self.has_cards() {
            // Without nodes around it, the ring leaves room only for the names of its arcs.
            let outer_radius = (inner.width.min(inner.height) / 2.0 - 20.0).max(20.0);
            ring_geometry.band_width = outer_radius * 0.17;
            ring_geometry.radius = outer_radius - ring_geometry.band_width / 2.0;
            ring_geometry.node_radius = 0.0;
        }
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
        let partition_share = if self.has_cards() { 1.0 } else { PARTITION_HEIGHT_SHARE };
        let partition_area =
            Rect { height: inner.height * partition_share - label_height, ..inner };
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

/// Arranges `count` cards in as few columns as `area` allows. Empty if they do not fit.
fn card_grid(count: usize, area: Rect) -> Vec<Rect> {
    let max_rows = ((area.height / MIN_CARD_PITCH) as usize).max(1);
    let columns = count.div_ceil(max_rows).max(1);
    let rows = count.div_ceil(columns).max(1) as f64;
    let pitch = (area.height / rows).min(MAX_CARD_PITCH);
    let gap = pitch * 0.12;
    let width = (area.width + gap) / columns as f64 - gap;
    if width < MIN_CARD_WIDTH || count > MAX_CARDS {
        return Vec::new();
    }
    let top = area.y + (area.height - rows * pitch + gap) / 2.0;
    let card = |index: usize| Rect {
        x: area.x + (index % columns) as f64 * (width + gap),
        y: top + (index / columns) as f64 * pitch,
        width,
        height: pitch - gap,
    };
    (0..count).map(card).collect()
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
    node.0 as usize % HUES
}

/// The node's color, as a CSS variable reference.
#[must_use]
pub fn node_color(node: NodeId) -> String {
    hue_color(node_hue(node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn cards_take_a_second_column_before_they_give_up() {
        let area = Rect { x: 0.0, y: 0.0, width: 360.0, height: 130.0 };
        assert!(card_grid(3, area)[2].width > 359.0);
        let last = card_grid(6, area)[5];
        assert!(last.x > 180.0 && last.x + last.width < 360.1 && last.y + last.height < 130.0);
        assert!(card_grid(7, area).is_empty());
    }
}
