//! Geometry of messages and data streams between nodes. The cluster drawings move a message's
//! symbol along a [`Chord`].

use super::point::{Point, format_px};

/// A segment between the edges of two nodes, offset to its right so that opposite directions do not
/// overlap.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Chord {
    pub start: Point,
    pub end: Point,
}

impl Chord {
    /// Connects two circles, given by center and radius. The segment is shifted `right_offset`
    /// pixels to the right of its direction of travel.
    #[must_use]
    pub fn between(
        from: Point,
        from_radius: f64,
        to: Point,
        to_radius: f64,
        right_offset: f64,
    ) -> Self {
        let length = from.distance(to);
        // Coincident centers define no direction.
        if length < 1.0 {
            return Self { start: from, end: to };
        }
        let (unit_x, unit_y) = ((to.x - from.x) / length, (to.y - from.y) / length);
        let (shift_x, shift_y) = (-unit_y * right_offset, unit_x * right_offset);
        let trimmed_length = (length - from_radius - to_radius).max(0.0);
        let start = Point::new(
            from.x + unit_x * from_radius + shift_x,
            from.y + unit_y * from_radius + shift_y,
        );
        Self {
            start,
            end: Point::new(start.x + unit_x * trimmed_length, start.y + unit_y * trimmed_length),
        }
    }

    /// Interpolates along the chord, clamping `t` to `0..=1`.
    #[must_use]
    pub fn at(self, t: f64) -> Point {
        self.start.lerp(self.end, t.clamp(0.0, 1.0))
    }

    /// The direction from start to end, as an argument for SVG's `rotate`.
    #[must_use]
    pub fn angle_degrees(self) -> f64 {
        f64::atan2(self.end.y - self.start.y, self.end.x - self.start.x).to_degrees()
    }

    /// SVG path data for the straight segment.
    #[must_use]
    pub fn path(self) -> String {
        format!(
            "M{} {}L{} {}",
            format_px(self.start.x),
            format_px(self.start.y),
            format_px(self.end.x),
            format_px(self.end.y)
        )
    }
}

/// The fraction of a message's transit time that has elapsed.
#[must_use]
pub fn transit_fraction(sent_at: u64, arrives_at: u64, now: u64) -> f64 {
    if now <= sent_at {
        return 0.0;
    }
    if now >= arrives_at {
        return 1.0;
    }
    (now - sent_at) as f64 / (arrives_at - sent_at) as f64
}

/// The radius in pixels of a message's dot, which grows with the logarithm of its size.
#[must_use]
pub fn message_radius(bytes: u64) -> f64 {
    let size = f64::log10(bytes.max(1) as f64);
    (1.6 + size * 0.72).clamp(2.2, 6.6)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chord_stays_outside_both_nodes() {
        let chord = Chord::between(Point::new(0.0, 0.0), 10.0, Point::new(100.0, 0.0), 20.0, 3.0);
        assert_eq!(chord.start, Point::new(10.0, 3.0));
        assert_eq!(chord.end, Point::new(80.0, 3.0));
        assert_eq!(chord.at(0.5), Point::new(45.0, 3.0));
        assert_eq!(chord.at(7.0), chord.end);
        let back = Chord::between(Point::new(100.0, 0.0), 20.0, Point::new(0.0, 0.0), 10.0, 3.0);
        assert_eq!(back.start.y, -3.0);
    }

    #[test]
    fn zero_length_chord_is_a_point() {
        let point = Point::new(5.0, 5.0);
        assert_eq!(Chord::between(point, 9.0, point, 9.0, 1.0).at(0.5), point);
    }

    #[test]
    fn progress_is_a_clamped_fraction() {
        assert_eq!(transit_fraction(10, 20, 5), 0.0);
        assert_eq!(transit_fraction(10, 20, 15), 0.5);
        assert_eq!(transit_fraction(10, 20, 25), 1.0);
        assert_eq!(transit_fraction(10, 10, 10), 0.0);
    }

    #[test]
    fn sizes_grow_with_bytes() {
        assert!(message_radius(1_000_000) > message_radius(1_000));
    }
}
