//! A few lines beside a ring that tell a newcomer how to read it.

use leptos::prelude::*;
use shardlab_layout::point::{Point, format_px};

/// The guide needs this distance between the ring's center and the left edge of the stage.
const MIN_CENTER_X: f64 = 460.0;
const MARGIN: f64 = 12.0;
const LINE_HEIGHT: f64 = 19.0;

/// Draws the guide in the stage's top left corner, if the stage's only ring leaves room there.
/// `key_marks` explains the marks inside the ring, which differ between labs.
#[must_use]
pub fn ring_guide(center: Point, key_marks: &'static str) -> Option<AnyView> {
    let lines = ["Every key has a place on the ring.", "An arc has its owner's color.", key_marks];
    let line = |text: &'static str| {
        view! { <tspan x=format_px(MARGIN) dy=format_px(LINE_HEIGHT)>{text}</tspan> }
    };
    (center.x >= MIN_CENTER_X).then(|| {
        view! { <text class="ring-guide" y=format_px(MARGIN)>{lines.map(line)}</text> }.into_any()
    })
}
