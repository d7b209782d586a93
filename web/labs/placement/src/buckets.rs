//! The diagram of modulo hashing: one bucket for each node, with marks for its keys.
//!
//! The keys that the last membership change moved into a bucket have their own color, which shows
//! that nearly all keys move when the divisor changes. `shardlab_layout::buckets` does the drawing.

use leptos::prelude::*;
use shardlab_lab_placement::view::view_model::AnalysisView;
use shardlab_layout::buckets::{self, Bucket, SAMPLED_KEYS};
use shardlab_layout::point::Point;
use shardlab_ui::views::figure;

use super::geometry::Geometry;

/// `caption` is the position of the formula and legend; `None` if there is no room for them.
pub(super) fn draw(
    placement: &AnalysisView,
    geometry: &Geometry,
    caption: Option<Point>,
) -> impl IntoView + use<> {
    // Each mark stands for the same number of keys.
    let scale = (SAMPLED_KEYS as f64 / f64::from(placement.keys.max(1))).min(1.0);
    let marks = |keys: u32| (f64::from(keys) * scale).round() as usize;
    let contents = placement.nodes.iter().zip(&geometry.node_bounds).map(|(owner, bounds)| {
        let arrivals = placement.moves.iter().filter(|flow| flow.to == owner.name);
        let moved_keys = marks(arrivals.map(|flow| flow.keys).sum());
        // Remainders are assigned in order of node ID.
        let remainder = placement.nodes.iter().filter(|other| other.node < owner.node).count();
        Bucket {
            bounds: *bounds,
            remainder: Some(remainder),
            unmoved_keys: marks(owner.keys).saturating_sub(moved_keys),
            moved_keys,
        }
    });
    let drawing = buckets::figure(&contents.collect::<Vec<_>>(), caption);
    view! { <g data-role="buckets">{figure::shapes(drawing)}</g> }
}
