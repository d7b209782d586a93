//! The lookup of one key as a row of boxes, such as `amy → 1844 → 0`. Each arrow names its operation.
//!
//! A formula such as `hash(key) % 4` hides its intermediate results, which a reader needs in order
//! to check it. Here `amy` hashes to 1844, and 1844 divided by 4 leaves the remainder 0.

use shardlab_placement_view::PlacedKey;

use super::{Mark, Scene, Subject};
use crate::figure::centered;
use crate::point::{Point, Rect};

pub(super) const HEIGHT: f64 = 68.0;

/// An operation and the intermediate result that it yields.
pub(super) struct Step {
    pub operation: String,
    pub result: String,
    /// The name of the result, such as `remainder`.
    pub noun: &'static str,
}

/// Draws the key and its steps at the top of `area`, and returns the point below the last result.
///
/// A highlight such as `steps 1` stops the lookup early, and the result is then `None`. The
/// remaining boxes keep their places, so that a lesson can reveal the steps one by one.
pub(super) fn draw(
    scene: &mut Scene,
    subject: Subject<'_>,
    key: &PlacedKey,
    steps: &[Step],
    area: Rect,
) -> Option<Point> {
    let width = (area.width * 0.19).min(150.0);
    let pitch = ((area.width - width) / steps.len() as f64).min(330.0);
    let first_x = area.center().x - pitch * steps.len() as f64 / 2.0;
    let y = area.y + HEIGHT / 2.0;
    let value = |column: usize, text: &str, noun: &str| {
        let frame = centered(first_x + pitch * column as f64, y, width, HEIGHT);
        let mark = Mark::new(format!("lookup {column}"), "value", frame, text);
        Mark { hue: subject.key_hue(key), note: noun.to_owned(), ..mark }
    };
    scene.marks.push(value(0, &key.name, "key"));
    let limit = subject.number_after("steps ").unwrap_or(usize::MAX);
    for (column, step) in (1..).zip(steps).take(limit) {
        let result = value(column, &step.result, step.noun);
        let (left, right) = (result.frame.x - pitch + width, result.frame.x);
        let id = format!("lookup {column} operation");
        scene.arrow_right(&id, Point::new(left + 8.0, y), right - 8.0);
        let above = centered(left.midpoint(right), y - 20.0, right - left, 22.0);
        scene.label(id, above, &step.operation);
        scene.marks.push(result);
    }
    let last_x = first_x + pitch * steps.len() as f64;
    (limit > steps.len()).then(|| Point::new(last_x, area.y + HEIGHT + 4.0))
}
