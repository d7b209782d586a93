//! Divides a cluster's frame among the parts of its overview.
//!
//! A wide frame has the diagram on the left and the machines on the right. The summary stands inside
//! a ring, and above any other diagram. A narrow frame has the diagram and the summary above the
//! machines. A *compact* frame, as in a comparison of many strategies, has its summary at the bottom
//! and no clients.

use super::Overview;
use super::texts::LINE_HEIGHT;
use crate::figure::centered;
use crate::key_map::Scheme;
use crate::picture::columns::PILL_HEIGHT;
use crate::picture::shape::inset;
use crate::point::{Rect, Size};

const MIN_WIDE_WIDTH: f64 = 600.0;
/// A frame that is narrower or lower than this is compact.
const MIN_FULL_SIZE: Size = Size { width: 300.0, height: 250.0 };
const MAX_BODY_HEIGHT: f64 = 560.0;
const TITLE_HEIGHT: f64 = 24.0;
const SUMMARY_HEIGHT: f64 = 120.0;
/// The height of a heading that has room for a line of explanation below its title.
pub(super) const EXPLAINED_HEADING_HEIGHT: f64 = 56.0;

/// The rectangles of one picture. A part that is not drawn has an empty one.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Areas {
    pub heading: Rect,
    pub diagram: Rect,
    pub summary: Rect,
    /// The row of the clients and the controller.
    pub front: Rect,
    pub machines: Rect,
    /// The room below the machines for the lines of moved data.
    pub transfer_depth: f64,
    pub is_compact: bool,
}

impl Areas {
    #[must_use]
    pub fn new(frame: Rect, overview: &Overview) -> Self {
        let frame = inset(frame, if frame.width >= 440.0 { 16.0 } else { 8.0 }, 6.0);
        let is_explained = frame.width >= MIN_WIDE_WIDTH && frame.height >= 360.0;
        let height = if is_explained { EXPLAINED_HEADING_HEIGHT } else { TITLE_HEIGHT };
        let body = below(frame, height);
        let body = inset(body, 0.0, (body.height - MAX_BODY_HEIGHT).max(0.0) / 2.0);
        let areas = if frame.width < MIN_FULL_SIZE.width || frame.height < MIN_FULL_SIZE.height {
            let height = (body.height / 3.0 / LINE_HEIGHT).clamp(1.0, 4.0).floor() * LINE_HEIGHT;
            let summary = below(body, body.height - height);
            let rest = Rect { height: (body.height - height - 4.0).max(0.0), ..body };
            Self { summary, ..Self::thumbnail(rest, overview) }
        } else if body.width >= MIN_WIDE_WIDTH.max(1.3 * body.height) {
            Self::wide(body, overview)
        } else {
            Self::stacked(body, overview)
        };
        Self { heading: Rect { height, ..frame }, ..areas }
    }

    /// A thumbnail has only the diagram and the machines.
    #[must_use]
    pub fn thumbnail(body: Rect, overview: &Overview) -> Self {
        let (diagram, machines) = if !has_diagram(overview) {
            (Rect::default(), body)
        } else if body.width >= 1.3 * body.height {
            let width = body.height.min(body.width * 0.45);
            (Rect { width, ..body }, right_of(body, width + 6.0))
        } else {
            let height = body.width.min(body.height * 0.6);
            (Rect { height, ..body }, below(body, height + 6.0))
        };
        Self { diagram, machines, is_compact: true, ..Self::default() }
    }

    fn wide(body: Rect, overview: &Overview) -> Self {
        let width = body.width * if has_diagram(overview) { 0.42 } else { 0.26 };
        let mut left = Rect { width, ..body };
        let (diagram, summary) = if matches!(overview.map.scheme, Scheme::Ring(_)) {
            left.width = width.min(body.height);
            (left, centered(left.center().x, left.center().y, left.width * 0.5, left.width * 0.4))
        } else if has_diagram(overview) {
            (below(left, SUMMARY_HEIGHT), Rect { height: SUMMARY_HEIGHT, ..left })
        } else {
            (Rect { height: left.height * 0.3, ..left }, inset(left, 0.0, left.height * 0.3))
        };
        let right = right_of(body, left.width + body.width * 0.025);
        let gap = (body.height * 0.11).min(56.0);
        let front_height = if overview.is_simulated { PILL_HEIGHT } else { 0.0 };
        let front = Rect { height: front_height, ..right };
        let machines = inset(below(right, front_height), 0.0, gap);
        Self { diagram, summary, front, machines, transfer_depth: gap - 8.0, ..Self::default() }
    }

    fn stacked(body: Rect, overview: &Overview) -> Self {
        let side = body.height.min(body.width) * 0.5;
        let has_formula = overview.map.scheme == Scheme::Modulo;
        let width = if has_diagram(overview) || has_formula { side } else { 0.0 };
        let beside = right_of(Rect { height: side, ..body }, width + 10.0);
        let front_height = if overview.is_simulated { PILL_HEIGHT } else { 0.0 };
        let gap = (body.height * 0.07).min(40.0);
        Self {
            diagram: Rect { width, height: side, ..body },
            summary: Rect { height: side - front_height, ..beside },
            front: below(beside, side - front_height),
            machines: inset(below(body, side), 0.0, gap),
            transfer_depth: gap - 4.0,
            ..Self::default()
        }
    }
}

fn has_diagram(overview: &Overview) -> bool {
    !matches!(overview.map.scheme, Scheme::Modulo | Scheme::Buckets)
}

/// The part of `area` that remains without its topmost `offset` pixels.
fn below(area: Rect, offset: f64) -> Rect {
    Rect { y: area.y + offset, height: (area.height - offset).max(0.0), ..area }
}

fn right_of(area: Rect, offset: f64) -> Rect {
    Rect { x: area.x + offset, width: (area.width - offset).max(0.0), ..area }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn diagram_and_machines_share_the_frame_without_overlap() {
        let mut overview = Overview::default();
        for scheme in [Scheme::Ring(Vec::new()), Scheme::Shards(Vec::new())] {
            overview.map.scheme = scheme;
            for [width, height] in [[1075.0, 540.0], [537.0, 430.0], [390.0, 360.0], [215.0, 200.0]]
            {
                let frame = Rect { x: 0.0, y: 0.0, width, height };
                let Areas { diagram, machines, transfer_depth, .. } = Areas::new(frame, &overview);
                assert!(
                    diagram.x + diagram.width < machines.x
                        || diagram.y + diagram.height < machines.y
                );
                assert!(machines.y + machines.height + transfer_depth < height);
            }
        }
    }
}
