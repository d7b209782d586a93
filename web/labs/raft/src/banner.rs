//! Lays out the banner above the logs, which says whether the group can commit. The headline and
//! the count appear at every width. The voters' seats and a further sentence are added if they fit.

use shardlab_layout::picture::shape::{Shape, first_fitting, inset, shortened, text_width};
use shardlab_layout::point::Rect;

use crate::majority::Explanation;

pub(crate) const HEIGHT: f64 = 50.0;
const SEAT_PITCH: f64 = 34.0;
const SEAT_HEIGHT: f64 = 20.0;
/// The width of a heading relative to that of ordinary text.
const HEADING_SCALE: f64 = 1.35;
const LARGE_HEADING_SCALE: f64 = 1.7;

/// `group_name` is empty unless the scenario names the group.
pub(crate) fn shapes(explanation: &Explanation, group_name: &str, frame: Rect) -> Vec<Shape> {
    let Explanation { headline, count, tally, detail, .. } = explanation;
    let Rect { x, y, width, .. } = inset(frame, 6.0, 0.0);
    let separator = if group_name.is_empty() { "" } else { ": " };
    let headline = shortened(&format!("{group_name}{separator}{headline}"), width / HEADING_SCALE);
    let first_detail = detail.split_inclusive('.').next().unwrap_or_default();
    let [full, brief] = [detail.as_str(), first_detail].map(|detail| format!("{count} {detail}"));
    let sentences = first_fitting(&[&full, &brief, &shortened(count, width)], width);
    let room = width - tally.len() as f64 * SEAT_PITCH;
    let is_large = width >= 560.0 && text_width(&headline) * LARGE_HEADING_SCALE <= room;
    let class = if is_large { "heading large" } else { "heading medium" };
    let mut shapes =
        vec![Shape::text(class, x, y + 17.0, &headline), Shape::text("", x, y + 38.0, &sentences)];
    if text_width(&headline) * HEADING_SCALE > room {
        return shapes;
    }
    let y = y + 6.0;
    let caption = if explanation.class == "fault" { "No majority" } else { "Majority" };
    let scale = if is_large { LARGE_HEADING_SCALE } else { HEADING_SCALE };
    if !tally.is_empty() && text_width(&headline) * scale + text_width(caption) + 12.0 <= room {
        shapes.push(Shape::text("trailing", x + room - 4.0, y + SEAT_HEIGHT / 2.0, caption));
    }
    for (position, voter) in tally.iter().enumerate() {
        let x = x + room + position as f64 * SEAT_PITCH + 4.0;
        let seat = Rect { x, y, width: SEAT_PITCH - 4.0, height: SEAT_HEIGHT };
        let (class, center) = (if voter.is_counted { "counted" } else { "" }, seat.center());
        let name = shortened(&voter.name, seat.width);
        shapes.push(Shape::rect(format!("seat {class}"), seat, 5.0));
        shapes.push(Shape::text(format!("centered fine {class}"), center.x, center.y, name));
    }
    shapes
}
