//! Outlines the old and new voter sets during joint consensus.

use leptos::prelude::*;

use super::leader_or_most_recent_replica;
use super::replicas;
use shardlab_layout::point::format_px;
use shardlab_layout::replica_group::{Ellipse, membership_path};
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::NodeId;

const MIN_Y_RADIUS_FOR_LEGEND_PX: f64 = 70.0;

#[component]
pub fn JointConsensus(
    player: Player,
    cluster: usize,
    layout: Memo<ClusterLayout>,
    is_thumbnail: bool,
) -> impl IntoView {
    let voter_sets = Memo::new(move |_| {
        replicas(player).with(|replicas| {
            let replica = leader_or_most_recent_replica(replicas, cluster)?;
            let joint = !replica.outgoing_voters.is_empty();
            joint.then(|| (replica.voters.clone(), replica.outgoing_voters.clone()))
        })
    });
    let outline_path = move |is_old_config: bool| {
        let Some((voters, outgoing)) = voter_sets.get() else { return String::new() };
        let voter_ids: Vec<NodeId> = if is_old_config { outgoing } else { voters };
        layout.with(|layout| {
            // `storage_ids` lists the cluster's replicas in drawing order.
            let is_voter: Vec<bool> =
                layout.storage_ids.iter().map(|id| voter_ids.contains(&NodeId(*id))).collect();
            let geometry = &layout.geometry;
            // Replicas lie on an ellipse. The geometry type is shared with the hash ring drawing:
            // here `radius` is the x radius and `band_width` the y radius. The outlines run inside
            // the replicas, at different pixel distances so that both stay visible.
            let inset = geometry.node_radius + if is_old_config { 19.0 } else { 11.0 };
            let outline = Ellipse {
                center: geometry.center,
                radius_x: geometry.radius - inset,
                radius_y: geometry.band_width - inset,
            };
            membership_path(outline, &is_voter)
        })
    };
    let x = move || format_px(layout.with(|layout| layout.geometry.center.x));
    let y = move |offset: f64| format_px(layout.with(|layout| layout.geometry.center.y) + offset);
    view! {
        <Show when=move || voter_sets.with(Option::is_some)>
            <g class="outlines" data-role="joint">
                <path class="voters-new" d=move || outline_path(false)></path>
                <path class="voters-old" d=move || outline_path(true)></path>
                <Show when=move || !is_thumbnail && layout.with(|layout| layout.geometry.band_width > MIN_Y_RADIUS_FOR_LEGEND_PX)>
                    <text class="outline-label" x=x y=move || y(-6.0) text-anchor="middle">"old voters ╌╌"</text>
                    <text class="outline-label" x=x y=move || y(10.0) text-anchor="middle">"new voters ──"</text>
                </Show>
            </g>
        </Show>
    }
}
