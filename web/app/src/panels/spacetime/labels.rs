//! Places labels on the arrows of the space-time diagram, so that none covers another.
//!
//! Each label takes the first free one of a few places along its arrow. A label without a free place
//! is left out, and its arrow still has a tooltip.

use shardlab_layout::picture::shape::{shortened, text_width};
use shardlab_layout::point::Point;
use shardlab_layout::space_time::MessageSegment;

/// The places to try, as fractions of the way from the sender to the receiver.
const PLACES: [f64; 5] = [0.5, 0.28, 0.72, 0.14, 0.86];
const MAX_WIDTH: f64 = 110.0;
const HEIGHT: f64 = 13.0;

/// A label with its position in the plot.
pub(super) struct Label {
    pub(super) text: String,
    pub(super) center: Point,
}

impl Label {
    fn overlaps(&self, other: &Self) -> bool {
        let reach = (text_width(&self.text) + text_width(&other.text)) / 2.0;
        (self.center.x - other.center.x).abs() < reach
            && (self.center.y - other.center.y).abs() < HEIGHT
    }
}

/// Earlier arrows have the first choice. A label stays within the plot, although its arrow may
/// begin before it or end after it.
pub(super) fn place<'a>(
    arrows: impl Iterator<Item = (&'a str, MessageSegment)>,
    plot_width: f64,
) -> Vec<Label> {
    let mut placed: Vec<Label> = Vec::new();
    for (text, line) in arrows {
        let text = shortened(text, MAX_WIDTH);
        let max_x = plot_width - text_width(&text) / 2.0;
        let mut candidates = PLACES.into_iter().map(|fraction| {
            let point = Point::new(line.x1, line.y1).lerp(Point::new(line.x2, line.y2), fraction);
            Label { text: text.clone(), center: Point::new(point.x.min(max_x), point.y) }
        });
        let free = candidates.find(|label| {
            label.center.x >= 0.0 && !placed.iter().any(|other| label.overlaps(other))
        });
        placed.extend(free);
    }
    placed
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn labels_of_coinciding_arrows_move_apart_until_no_room_is_left() {
        let arrows =
            (0..9).map(|_| ("read", MessageSegment { x1: 50.0, y1: 0.0, x2: 50.0, y2: 64.0 }));
        let heights =
            Vec::from_iter(place(arrows, 200.0).iter().map(|label| label.center.y.round()));
        assert_eq!(heights, [32.0, 18.0, 46.0]);
    }
}
