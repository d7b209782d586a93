//! Geometry for placement analysis: ring zoom, partition grids and bar charts.
//!
//! Placement analysis computes which node owns each key, without simulating the nodes. Lengths are
//! in pixels, and angles in radians clockwise from twelve o'clock.

use std::f64::consts::TAU;
use std::fmt::Write as _;

use super::point::{Circle, Point, Rect, format_px};

/// Most cells in a partition grid, which shows one cell per partition. Larger maps are sampled.
pub const MAX_CELLS: usize = 4_096;

/// A magnification of part of a hash ring, which separates tokens that lie close together.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RingZoom {
    /// The factor by which the ring's radius grows.
    pub zoom: f64,
    /// The angle of the *focus*, the point on the ring that is being magnified.
    pub angle: f64,
}

impl Default for RingZoom {
    fn default() -> Self {
        Self { zoom: 1.0, angle: 0.0 }
    }
}

impl RingZoom {
    /// Zooms toward `angle`, between 1× and 512×.
    #[must_use]
    pub fn zoom_by(self, factor: f64, angle: f64) -> Self {
        let zoom = (self.zoom * factor).clamp(1.0, 512.0);
        // Reset the focus when fully zoomed out.
        if zoom < 1.01 { Self::default() } else { Self { zoom, angle } }
    }

    /// Where a ring with this center and radius lies after zooming.
    #[must_use]
    pub fn apply(self, center: Point, radius: f64) -> Circle {
        if self.zoom <= 1.0 {
            return Circle { center, radius };
        }
        let zoomed_radius = radius * self.zoom;
        // On screen, the focus moves toward `center` as the zoom grows. The enlarged ring is then
        // positioned so that it passes through the focus.
        let focus = center.polar(self.angle, radius / self.zoom);
        let center_to_focus = Point::default().polar(self.angle, zoomed_radius);
        Circle {
            center: Point::new(focus.x - center_to_focus.x, focus.y - center_to_focus.y),
            radius: zoomed_radius,
        }
    }
}

/// The column count that makes cells roughly square.
#[must_use]
pub fn grid_column_count(count: usize, frame: Rect) -> usize {
    // Each further column makes the cells narrower and, by saving rows, taller.
    let is_no_wider_than_tall = |columns: &usize| {
        let rows = count.div_ceil(*columns);
        frame.width / *columns as f64 <= frame.height / rows as f64
    };
    (1..count).find(is_no_wider_than_tall).unwrap_or(count.max(1))
}

/// One SVG path for all of `owner`'s cells, merging horizontal runs. `owners` is indexed by cell.
#[must_use]
pub fn cells_path(owners: &[usize], owner: usize, columns: usize, frame: Rect) -> String {
    let rows = owners.len().div_ceil(columns.max(1)).max(1);
    let (width, height) = (frame.width / columns.max(1) as f64, frame.height / rows as f64);
    let gap = if width > 6.0 { 1.0 } else { 0.0 };
    let mut path = String::new();
    for (row, line) in owners.chunks(columns.max(1)).enumerate() {
        let mut index = 0;
        while index < line.len() {
            let run = line[index..].iter().take_while(|cell_owner| **cell_owner == owner).count();
            if run > 0 {
                let _ = write!(
                    path,
                    "M{} {}h{}v{}h-{}z",
                    format_px(frame.x + index as f64 * width),
                    format_px(frame.y + row as f64 * height),
                    format_px(run as f64 * width - gap),
                    format_px(height - gap),
                    format_px(run as f64 * width - gap),
                );
            }
            index += run.max(1);
        }
    }
    path
}

/// Bottom-aligned bars, scaled so that the largest fills the frame's height.
#[must_use]
pub fn bars(values: &[u32], frame: Rect) -> Vec<Rect> {
    let max = f64::from(values.iter().copied().max().unwrap_or(0).max(1));
    let width = frame.width / values.len().max(1) as f64;
    let gap = if width > 10.0 { (width * 0.18).min(8.0) } else { 0.0 };
    values
        .iter()
        .enumerate()
        .map(|(index, value)| {
            let height = (f64::from(*value) / max * frame.height).max(1.0);
            Rect {
                x: frame.x + index as f64 * width + gap / 2.0,
                y: frame.y + frame.height - height,
                width: (width - gap).max(0.5),
                height,
            }
        })
        .collect()
}

/// The angle of `point` as a fraction of a full circle, clockwise from twelve o'clock.
#[must_use]
pub fn circle_fraction(point: Point, center: Point) -> f64 {
    let (right, up) = (point.x - center.x, center.y - point.y);
    f64::atan2(right, up).rem_euclid(TAU) / TAU
}

/// Index of the nearest position on the 64-bit ring. The input need not be sorted.
#[must_use]
pub fn nearest(positions: impl Iterator<Item = u64>, target: u64) -> Option<usize> {
    let distance = |position: u64| position.wrapping_sub(target).min(target.wrapping_sub(position));
    positions.enumerate().min_by_key(|(_, position)| distance(*position)).map(|(index, _)| index)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRAME: Rect = Rect { x: 10.0, y: 20.0, width: 100.0, height: 50.0 };

    #[test]
    fn zooms_in_and_resets() {
        let zoom = RingZoom::default().zoom_by(4.0, 1.0);
        assert_eq!(zoom, RingZoom { zoom: 4.0, angle: 1.0 });
        assert_eq!(zoom.zoom_by(0.01, 2.0), RingZoom::default());
        let center = Point::new(50.0, 50.0);
        assert_eq!(RingZoom::default().apply(center, 30.0), Circle { center, radius: 30.0 });
        let zoomed = zoom.apply(center, 30.0);
        let point_on_ring = zoomed.center.polar(1.0, zoomed.radius);
        assert_eq!(zoomed.radius, 120.0);
        assert!(
            point_on_ring.distance(center) < 8.0,
            "the focused point should move toward the center"
        );
    }

    #[test]
    fn partition_grid_fills_frame_and_merges_runs() {
        assert_eq!(grid_column_count(8, FRAME), 4);
        let owners = [0, 0, 1, 0, 1, 1, 1, 1];
        assert_eq!(
            cells_path(&owners, /* owner */ 1, /* columns */ 4, FRAME),
            "M60 20h24v24h-24zM10 45h99v24h-99z"
        );
    }

    #[test]
    fn tallest_bar_fills_frame() {
        let bars = bars(&[1, 4], FRAME);
        assert_eq!((bars[1].y, bars[1].height), (20.0, 50.0));
        assert_eq!(bars[0].height, 12.5);
        assert!(bars[0].x + bars[0].width < bars[1].x);
    }

    #[test]
    fn computes_circle_fraction() {
        let middle = Point::new(5.0, 5.0);
        for (x, y, expected) in
            [(6.0, 4.0, 0.125), (6.0, 5.0, 0.25), (5.0, 9.0, 0.5), (4.0, 5.0, 0.75)]
        {
            let actual = circle_fraction(Point::new(x, y), middle);
            assert!((actual - expected).abs() < 1e-6, "{x} {y}: {actual}");
        }
    }

    #[test]
    fn nearest_returns_index_of_closest_position() {
        assert_eq!(nearest([5, u64::MAX - 1, 1 << 60].into_iter(), u64::MAX), Some(1));
        assert_eq!(nearest([9, 5].into_iter(), 2), Some(1));
        assert_eq!(nearest([].into_iter(), 2), None);
    }
}
