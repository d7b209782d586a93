//! Outlines the old and the new set of voters during a membership change.
//!
//! Raft changes its members through a *joint* configuration, in which every decision needs a
//! majority of both sets. The outlines show the two sets for as long as that lasts.

use leptos::prelude::*;

use super::leader_or_most_recent_replica;
use super::replicas;
use shardlab_layout::point::format_px;
use shardlab_layout::replica_group::{Ellipse, membership_path};
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::NodeId;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;

const MIN_Y_RADIUS_FOR_LEGEND_PX: f64 = 70.0;
/// The outlines run inside the replicas, at different distances so that both stay visible.
const OLD_VOTERS_INSET_PX: f64 = 19.0;
const NEW_VOTERS_INSET_PX: f64 = 11.0;

#[derive(Clone, PartialEq)]
struct JointConfiguration {
    old_voters: Vec<NodeId>,
    new_voters: Vec<NodeId>,
}

/// The SVG path that marks `voters`, at `gap` pixels from their symbols.
fn outline_path(layout: &ClusterLayout, voters: &[NodeId], gap: f64) -> String {
    // `storage_ids` lists the cluster's replicas in drawing order.
    let is_voter: Vec<bool> =
        layout.storage_ids.iter().map(|id| voters.contains(&NodeId(*id))).collect();
    let geometry = &layout.geometry;
    let inset = geometry.node_radius + gap;
    let outline = Ellipse {
        center: geometry.center,
        radius_x: geometry.radius - inset,
        radius_y: geometry.radius_y - inset,
    };
    membership_path(outline, &is_voter)
}

/// The two outlines and their legend. Draws nothing outside joint consensus.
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
            joint.then(|| JointConfiguration {
                old_voters: replica.outgoing_voters.clone(),
                new_voters: replica.voters.clone(),
            })
        })
    });
    let new_outline = move || {
        unsubscribe_on_cleanup();
        let Some(sets) = voter_sets.get() else { return String::new() };
        layout.with(|layout| outline_path(layout, &sets.new_voters, NEW_VOTERS_INSET_PX))
    };
    let old_outline = move || {
        unsubscribe_on_cleanup();
        let Some(sets) = voter_sets.get() else { return String::new() };
        layout.with(|layout| outline_path(layout, &sets.old_voters, OLD_VOTERS_INSET_PX))
    };
    let x = move || {
        unsubscribe_on_cleanup();
        format_px(layout.with(|layout| layout.geometry.center.x))
    };
    let y = move |offset: f64| {
        unsubscribe_on_cleanup();
        format_px(layout.with(|layout| layout.geometry.center.y) + offset)
    };
    let has_legend = move || {
        unsubscribe_on_cleanup();
        !is_thumbnail && layout.read().geometry.radius_y > MIN_Y_RADIUS_FOR_LEGEND_PX
    };
    view! {
        <Show when=move || voter_sets.with(Option::is_some)>
            <g class="outlines" data-role="joint">
                <path class="voters-new" d=new_outline></path>
                <path class="voters-old" d=old_outline></path>
                <Show when=has_legend>
                    <text class="outline-label" x=x y=move || y(-6.0) text-anchor="middle">
                        "old voters ╌╌"
                    </text>
                    <text class="outline-label" x=x y=move || y(10.0) text-anchor="middle">
                        "new voters ──"
                    </text>
                </Show>
            </g>
        </Show>
    }
}
