//! The geometry of one placement: title, diagram, node marks and metrics.

use shardlab_lab_placement::view_model::SurveyFact;
use shardlab_layout::place::{self, Place};
use shardlab_layout::point::{Frame, Point, angle};
use shardlab_layout::ring;
use shardlab_layout::survey::{self as sheet, CELLS_MAX, Lens};
use shardlab_ui::player::fact::NodeId;

pub const MARKS_MAX: usize = 64;
const TITLE: f64 = 44.0;
const FIGURES: f64 = 66.0;

#[derive(Clone, Debug, PartialEq)]
pub enum Picture {
    Ring(Place),
    /// A slot map: frame, column count and sampling stride.
    Map(Frame, usize, usize),
    Ranges(Vec<Frame>),
    /// Node bars only.
    Bars,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    pub frame: Frame,
    pub picture: Picture,
    /// The bounding box of each node.
    pub marks: Vec<Frame>,
    /// The y coordinate on which node bars stand.
    pub floor: f64,
    pub worded: bool,
    /// Only the name and one metric fit.
    pub terse: bool,
    /// Center and radius of the ring after zooming.
    pub ring: (Point, f64),
    pub zoom: f64,
}

impl Plan {
    #[must_use]
    pub fn of(fact: &SurveyFact, frame: Frame, small: bool, lens: Lens) -> Self {
        let worded = !small && frame.height > 190.0 && frame.width > 120.0;
        let terse = !small && !worded && frame.height > 70.0;
        let (above, below) = match (worded, terse) {
            (true, _) => (TITLE, FIGURES),
            (_, true) => (20.0, 22.0),
            _ => (6.0, 6.0),
        };
        let inner = Frame {
            x: frame.x + 16.0,
            y: frame.y + above,
            width: (frame.width - 32.0).max(20.0),
            height: (frame.height - above - below).max(20.0),
        };
        let count = fact.nodes.len();
        let mut plan = Self {
            frame,
            picture: Picture::Bars,
            marks: Vec::new(),
            floor: inner.y + inner.height,
            worded,
            terse,
            ring: (Point::default(), 0.0),
            zoom: 1.0,
        };
        if !fact.points.is_empty() {
            let shown = if count > MARKS_MAX { 0 } else { count };
            // Nodes with one point each stand at it, else evenly.
            let mut wanted = ring::evenly(shown);
            if fact.points.len() == shown {
                for (position, node) in &fact.points {
                    if let Some(index) = index_of(fact, *node) {
                        wanted[index] = angle(*position);
                    }
                }
            }
            let place = place::fit(inner, 0.0, &wanted);
            plan.ring = lens.on(place.center, place.radius);
            plan.zoom = lens.zoom;
            let side = place.node_radius;
            let around = |at: Point| Frame {
                x: at.x - side,
                y: at.y - side,
                width: side * 2.0,
                height: side * 2.0,
            };
            plan.marks = place.nodes.iter().map(|spot| around(spot.at)).collect();
            plan.picture = Picture::Ring(place);
            return plan;
        }
        let room = if worded { 16.0 } else { 0.0 };
        let parted = !fact.pieces.is_empty() || !fact.ranges.is_empty();
        let upper = Frame { height: inner.height * 0.6 - room, ..inner };
        if !fact.pieces.is_empty() {
            let step = fact.pieces.len().div_ceil(CELLS_MAX);
            let columns = sheet::columns(fact.pieces.len().div_ceil(step), upper);
            plan.picture = Picture::Map(upper, columns, step);
        } else if !fact.ranges.is_empty() {
            let counts: Vec<u32> = fact.ranges.iter().map(|range| range.keys).collect();
            let top = Frame { y: upper.y + room, height: upper.height - room * 2.0, ..upper };
            plan.picture = Picture::Ranges(sheet::bars(&counts, top));
        }
        let start = if parted { inner.height * 0.6 + room } else { room };
        let lower =
            Frame { y: inner.y + start, height: (inner.height - start - room).max(10.0), ..inner };
        plan.floor = lower.y + lower.height;
        let held: Vec<u32> = fact.nodes.iter().map(|node| node.keys).collect();
        plan.marks = sheet::bars(&held, lower);
        plan
    }

    /// The point for a hash position, `inwards` pixels inside the ring.
    #[must_use]
    pub fn rim(&self, position: u64, inwards: f64) -> Point {
        self.ring.0.polar(angle(position), self.ring.1 - inwards)
    }

    #[must_use]
    pub fn shows(&self, point: Point) -> bool {
        let frame = self.frame;
        point.x > frame.x
            && point.x < frame.x + frame.width
            && point.y > frame.y
            && point.y < frame.y + frame.height
    }
}

#[must_use]
pub fn index_of(fact: &SurveyFact, node: NodeId) -> Option<usize> {
    fact.nodes.iter().position(|holding| holding.node == node)
}

#[must_use]
pub fn hue(node: NodeId) -> String {
    format!("var(--node-{})", node.0 as usize % ring::HUES + 1)
}
