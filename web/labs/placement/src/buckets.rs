//! Modulo placement: one bucket per node, with the keys that the last change moved into it.

use leptos::prelude::*;
use shardlab_lab_placement::view_model::{self, AnalysisView};
use shardlab_layout::buckets::{self, Bucket, SAMPLED_KEYS};
use shardlab_layout::point::Point;
use shardlab_ui::player::Player;
use shardlab_ui::views::figure;

use super::geometry::Geometry;

pub(super) fn draw(
    player: Player,
    cluster: usize,
    placement: &AnalysisView,
    geometry: &Geometry,
    caption: Option<Point>,
) -> impl IntoView + use<> {
    let keys = player.read(|session| view_model::sample_keys(session, cluster, SAMPLED_KEYS));
    let contents = placement.nodes.iter().zip(&geometry.node_bounds).map(|(owner, bounds)| {
        let owned = keys.iter().filter(|key| key.node == owner.node);
        let moved_keys = owned.clone().filter(|key| key.previous_node != key.node).count();
        // Remainders are assigned in order of node ID.
        let remainder = placement.nodes.iter().filter(|other| other.node < owner.node).count();
        Bucket {
            bounds: *bounds,
            remainder: Some(remainder),
            unmoved_keys: owned.count() - moved_keys,
            moved_keys,
        }
    });
    let drawing = buckets::figure(&contents.collect::<Vec<_>>(), caption);
    view! { <g data-role="buckets">{figure::shapes(drawing)}</g> }
}
