//! Places the labels of a chart's series so that they do not overlap.
//!
//! The labels of lines share one column beside the chart, so [`spread_labels`] only moves them up
//! or down. For example, with a gap of 10, labels that prefer 5, 5 and 6 end up at 5, 15 and 25.
//! The labels of a scatter plot must stay near their points, so [`place_scatter_labels`] tries a
//! few positions around each point, and omits the label if none is free.

use std::ops::Range;

use crate::point::Point;

/// Shifts labels so that they are at least `gap` apart within `low..=high`, preserving order.
/// If they do not all fit, the gap is kept and the first ones end up below `low`.
#[must_use]
pub fn spread_labels(preferred: &[f64], gap: f64, low: f64, high: f64) -> Vec<f64> {
    let mut order: Vec<usize> = (0..preferred.len()).collect();
    order.sort_by(|left, right| preferred[*left].total_cmp(&preferred[*right]));
    let mut positions = preferred.to_vec();
    // Push each label past its predecessor. That may push the last ones beyond `high`, so a second
    // pass pushes them back in the same way.
    let mut min = low;
    for index in &order {
        positions[*index] = positions[*index].max(min);
        min = positions[*index] + gap;
    }
    let mut max = high;
    for index in order.iter().rev() {
        positions[*index] = positions[*index].min(max);
        max = positions[*index] - gap;
    }
    positions
}

/// The room that a scatter point or its label takes. All are one line of text high.
#[derive(Clone, Copy)]
struct Footprint {
    left: f64,
    middle_y: f64,
    width: f64,
}

impl Footprint {
    fn is_clear_of(self, other: Self) -> bool {
        /// Slightly less than a label's height, because glyphs do not fill it.
        const MIN_VERTICAL_DISTANCE: f64 = 11.0;
        (self.middle_y - other.middle_y).abs() >= MIN_VERTICAL_DISTANCE
            || self.left + self.width <= other.left
            || other.left + other.width <= self.left
    }
}

/// Greedily places each label near its point, within `x_bounds`, so that it covers no point and no
/// earlier label. Returns the middle of each label's left edge, or `None` if it found no room.
#[must_use]
pub fn place_scatter_labels(
    points: &[Point],
    widths: &[f64],
    x_bounds: Range<f64>,
) -> Vec<Option<Point>> {
    const POINT_SIZE: f64 = 8.0;
    const LABEL_DISTANCE: f64 = 8.0;
    const VERTICAL_OFFSETS: [f64; 9] = [0.0, -7.0, 7.0, -14.0, 14.0, -28.0, 28.0, -42.0, 42.0];
    let point_footprint = |point: &Point| Footprint {
        left: point.x - POINT_SIZE / 2.0,
        middle_y: point.y,
        width: POINT_SIZE,
    };
    let mut occupied: Vec<Footprint> = points.iter().map(point_footprint).collect();
    let place = |(point, &width): (&Point, &f64)| {
        // Try the right side and then the left, at growing vertical distances.
        let sides = [LABEL_DISTANCE, -LABEL_DISTANCE - width];
        let mut candidates = VERTICAL_OFFSETS.into_iter().flat_map(|dy| {
            sides.map(|dx| Footprint { left: point.x + dx, middle_y: point.y + dy, width })
        });
        let free = candidates.find(|label| {
            let is_in_bounds = label.left >= x_bounds.start && label.left + width <= x_bounds.end;
            is_in_bounds && occupied.iter().all(|other| label.is_clear_of(*other))
        })?;
        occupied.push(free);
        Some(Point::new(free.left, free.middle_y))
    };
    points.iter().zip(widths).map(place).collect()
}
