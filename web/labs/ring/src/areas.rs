//! Divides a cluster's frame among the parts of its picture.
//!
//! A wide frame has the ring on the left, with the summary inside it, and the machines on the
//! right. A narrow one has the ring and the summary above the machines. If the machines are too many
//! for columns, the ring takes the whole frame and they become bars around it.

use shardlab_layout::figure::centered;
use shardlab_layout::picture::columns::{MIN_PITCH, PILL_HEIGHT};
use shardlab_layout::picture::shape::inset;
use shardlab_layout::point::Rect;

const MIN_WIDE_WIDTH: f64 = 600.0;
const MAX_BODY_HEIGHT: f64 = 680.0;
const TITLE_HEIGHT: f64 = 24.0;
/// The height of a heading that has room for a line of explanation below its title.
pub(crate) const EXPLAINED_HEADING_HEIGHT: f64 = 56.0;

/// The rectangles of one picture. A part that is not drawn has an empty one.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Areas {
    pub(crate) heading: Rect,
    pub(crate) ring: Rect,
    pub(crate) summary: Rect,
    /// The row of the clients and the controller.
    pub(crate) front: Rect,
    pub(crate) machines: Rect,
    /// The room below the machines for the lines of moved data.
    pub(crate) transfer_depth: f64,
}

impl Areas {
    pub(crate) fn new(frame: Rect, machine_count: usize) -> Self {
        let frame = inset(frame, if frame.width >= 440.0 { 16.0 } else { 8.0 }, 6.0);
        let is_explained = frame.width >= MIN_WIDE_WIDTH && frame.height >= 360.0;
        let height = if is_explained { EXPLAINED_HEADING_HEIGHT } else { TITLE_HEIGHT };
        let body = below(frame, height);
        let body = inset(body, 0.0, (body.height - MAX_BODY_HEIGHT).max(0.0) / 2.0);
        let is_wide = body.width >= MIN_WIDE_WIDTH.max(1.3 * body.height);
        let candidates = is_wide.then(|| Self::wide(body)).into_iter().chain([Self::stacked(body)]);
        let mut fitting = candidates.filter(|areas| areas.fits(machine_count));
        let areas = fitting.next().unwrap_or_else(|| Self::without_columns(body));
        Self { heading: Rect { height, ..frame }, ..areas }
    }

    /// A thumbnail has only the ring and the machines.
    pub(crate) fn thumbnail(frame: Rect, machine_count: usize) -> Self {
        let body = inset(frame, 12.0, 12.0);
        let areas = if body.width >= 1.5 * body.height {
            let ring = Rect { width: body.width * 0.42, ..body };
            Self { ring, machines: right_of(body, ring.width + 14.0), ..Self::default() }
        } else {
            let ring = Rect { height: body.height * 0.5, ..body };
            Self { ring, machines: below(body, ring.height + 6.0), ..Self::default() }
        };
        // Nobody points at a thumbnail, so its columns may be half as wide.
        if areas.fits(machine_count / 2) { areas } else { Self { ring: body, ..Self::default() } }
    }

    pub(crate) fn has_columns(&self) -> bool {
        self.machines.width > 0.0
    }

    fn fits(&self, machine_count: usize) -> bool {
        self.machines.width >= MIN_PITCH * machine_count as f64
    }

    fn wide(body: Rect) -> Self {
        let side = (body.height - 12.0).clamp(0.0, body.width * 0.42);
        let ring = centered(body.x + side / 2.0, body.center().y, side, side);
        let right = right_of(body, side + body.width * 0.035);
        let gap = (body.height * 0.11).min(56.0);
        let machines = inset(below(right, PILL_HEIGHT), 0.0, gap);
        Self {
            ring,
            summary: inset(ring, side * 0.2, side * 0.25),
            front: Rect { height: PILL_HEIGHT, ..right },
            machines,
            transfer_depth: gap - 8.0,
            ..Self::default()
        }
    }

    fn stacked(body: Rect) -> Self {
        let side = body.height.min(body.width) * 0.5;
        let beside = right_of(Rect { height: side, ..body }, side + 10.0);
        let gap = (body.height * 0.07).min(40.0);
        Self {
            ring: Rect { width: side, height: side, ..body },
            summary: Rect { height: side - PILL_HEIGHT, ..beside },
            front: below(beside, side - PILL_HEIGHT),
            machines: inset(below(body, side), 0.0, gap),
            transfer_depth: gap - 4.0,
            ..Self::default()
        }
    }

    fn without_columns(body: Rect) -> Self {
        let ring = below(body, PILL_HEIGHT);
        let hole = ring.width.min(ring.height) * 0.5;
        let summary = centered(ring.center().x, ring.center().y, hole, hole);
        Self { ring, summary, front: Rect { height: PILL_HEIGHT, ..body }, ..Self::default() }
    }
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
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn ring_and_machines_share_the_frame_without_overlap() {
        for [width, height] in [[1075.0, 540.0], [700.0, 450.0], [537.0, 430.0], [390.0, 360.0]] {
            let frame = Rect { x: 0.0, y: 0.0, width, height };
            let Areas { ring, machines, transfer_depth, .. } = Areas::new(frame, 10);
            assert!(ring.x + ring.width < machines.x || ring.y + ring.height < machines.y);
            assert!(machines.y + machines.height + transfer_depth < height);
            assert!(!Areas::new(frame, 100).has_columns());
        }
    }
}
