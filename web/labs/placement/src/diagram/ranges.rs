//! The diagram of range partitioning: one bar for each key range, in key order.
//!
//! A bar's height shows the range's key count, and its color the owner. The count is written above
//! the bar, the owner's name inside it and the range's start key below it.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_placement::view::view_model::{AnalysisView, KeyRangeView};
use shardlab_layout::point::Rect;
use shardlab_layout::unit;

use super::{gesture_area, node_path, paths_by_hue, rects_path};
use crate::geometry::{Geometry, index_of, node_hue};
use crate::{StageState, svg_label};

/// The approximate width of one character in a start key.
const KEY_CHAR_WIDTH: f64 = 6.6;
const MIN_BAR_WIDTH_FOR_LABELS: f64 = 26.0;
const MIN_BAR_HEIGHT_FOR_NAME: f64 = 18.0;

/// `bars` holds the bounds of each of `placement.ranges`.
pub(super) fn range_bars(
    stage_state: StageState,
    placement: &AnalysisView,
    bars: &[Rect],
    geometry: &Geometry,
) -> impl IntoView + use<> {
    if stage_state.has_too_many_nodes(placement) {
        let owner_hue =
            |index: usize| placement.ranges.get(index).map(|range| node_hue(range.node));
        let cells = paths_by_hue("placement-cells", &|hue| {
            rects_path(bars, |index| owner_hue(index) == Some(hue))
        });
        return Either::Left((gesture_area(geometry.frame), cells));
    }
    let range_bar = |range: &KeyRangeView, bar: &Rect| {
        let owner = index_of(placement, range.node).and_then(|index| placement.nodes.get(index));
        let name = owner.map_or("", |node| &node.name);
        // The first range has no start key.
        let start = if range.start.is_empty() { "–" } else { &range.start };
        let title =
            format!("from {start}: {} on {name}", unit::quantity(u64::from(range.keys), "keys"));
        let path = rects_path(&[*bar], /* include */ |_| true);
        let short_start = keep_end(start, (bar.width / KEY_CHAR_WIDTH) as usize);
        let (x, bottom) = (bar.center().x, bar.y + bar.height);
        let fits_labels = geometry.has_labels && bar.width > MIN_BAR_WIDTH_FOR_LABELS;
        let fits_name = fits_labels && bar.height > MIN_BAR_HEIGHT_FOR_NAME;
        view! {
            <g data-role="range" data-start=range.start.clone()>
                {node_path("placement-cells", range.node, path, title)}
                {fits_labels.then(|| svg_label("placement-note", x, bottom + 12.0, short_start))}
                {fits_labels.then(|| {
                    svg_label(
                        "placement-note strong",
                        x,
                        bar.y - 4.0,
                        unit::count(f64::from(range.keys)),
                    )
                })}
                {fits_name.then(|| svg_label("placement-label", x, bottom - 5.0, name.to_owned()))}
            </g>
        }
    };
    let ranges = placement.ranges.iter().zip(bars).map(|(range, bar)| range_bar(range, bar));
    Either::Right((gesture_area(geometry.frame), ranges.collect_view()))
}

/// Shortens a key by replacing its beginning with an ellipsis. Adjacent start keys tend to share a
/// prefix, so their ends tell them apart.
fn keep_end(key: &str, max_chars: usize) -> String {
    let key_chars = key.chars().count();
    if key_chars <= max_chars {
        return key.to_owned();
    }
    let kept_chars = max_chars.saturating_sub(1);
    let end: String = key.chars().skip(key_chars - kept_chars).collect();
    format!("…{end}")
}
