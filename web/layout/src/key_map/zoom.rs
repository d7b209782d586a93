//! Zooming into a ring, and pointing at a position on it.

use std::f64::consts::TAU;

use crate::point::{Circle, Point};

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
    #[must_use]
    pub fn is_whole(self) -> bool {
        self.zoom <= 1.0
    }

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
        if self.is_whole() {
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

    #[test]
    fn zooms_in_and_resets() {
        let zoom = RingZoom::default().zoom_by(4.0, 1.0);
        assert_eq!(zoom.zoom_by(0.01, 2.0), RingZoom::default());
        let center = Point::new(50.0, 50.0);
        assert_eq!(RingZoom::default().apply(center, 30.0), Circle { center, radius: 30.0 });
        let zoomed = zoom.apply(center, 30.0);
        assert_eq!(zoomed.radius, 120.0);
        let focus = zoomed.center.polar(1.0, zoomed.radius);
        assert!(focus.distance(center) < 8.0, "the focus should move toward the center");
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
