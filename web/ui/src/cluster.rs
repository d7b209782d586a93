//! Small parts that the labs which place keys on a ring have in common.

use shardlab_layout::point::Point;
use shardlab_layout::wording::capitalize;
use wasm_bindgen::JsCast;
use web_sys::MouseEvent;

use crate::lab::PlottedMetric;

/// The charts of the labs that place keys on a ring.
pub const TIME_SERIES_METRICS: &[PlottedMetric] = &[
    PlottedMetric { keyword: "unavailable", title: "Unavailable keys" },
    PlottedMetric { keyword: "moved-bytes", title: "Data moved so far" },
];

/// A strategy's keyword as a heading, such as "Hash ring" for `ring`.
#[must_use]
pub fn strategy_heading(keyword: &str) -> String {
    if keyword == "ring" {
        return "Hash ring".to_owned();
    }
    capitalize(keyword)
}

/// The pointer position relative to the stage's SVG.
pub(crate) fn pointer_position(event: &MouseEvent) -> Option<Point> {
    let target = event.target()?.dyn_into::<web_sys::Element>().ok()?;
    let drawing = target.closest(".stage-drawing").ok()??;
    let bounds = drawing.get_bounding_client_rect();
    Some(Point::new(
        f64::from(event.client_x()) - bounds.left(),
        f64::from(event.client_y()) - bounds.top(),
    ))
}
