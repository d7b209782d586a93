//! Outlines the old and new voter sets during joint consensus.

use leptos::prelude::*;

use super::membership_source;
use super::replicas;
use shardlab_layout::group::membership_path;
use shardlab_layout::point::format_px;
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::NodeId;

#[component]
pub fn JointConsensus(
    player: Player,
    cluster: usize,
    layout: Memo<ClusterLayout>,
    is_thumbnail: bool,
) -> impl IntoView {
    let members = Memo::new(move |_| {
        replicas(player).with(|all| {
            let replica = membership_source(all, cluster)?;
            let joint = !replica.outgoing_voters.is_empty();
            joint.then(|| (replica.voters.clone(), replica.outgoing_voters.clone()))
        })
    });
    let line = move |old: bool| {
        let Some((voters, outgoing)) = members.get() else { return String::new() };
        let list: Vec<NodeId> = if old { outgoing } else { voters };
        layout.with(|layout| {
            let is_voter: Vec<bool> =
                layout.storage.iter().map(|id| list.contains(&NodeId(*id))).collect();
            let place = &layout.geometry;
            let inside = place.node_radius + if old { 19.0 } else { 11.0 };
            membership_path(place.center, (place.radius - inside, place.band - inside), &is_voter)
        })
    };
    let x = move || format_px(layout.with(|layout| layout.geometry.center.x));
    let y = move |down: f64| format_px(layout.with(|layout| layout.geometry.center.y) + down);
    view! {
        <Show when=move || members.with(Option::is_some)>
            <g class="outlines" data-role="joint">
                <path class="voters-new" d=move || line(false)></path>
                <path class="voters-old" d=move || line(true)></path>
                <Show when=move || !is_thumbnail && layout.with(|layout| layout.geometry.band > 70.0)>
                    <text class="outline-words" x=x y=move || y(-6.0) text-anchor="middle">"old voters ╌╌"</text>
                    <text class="outline-words" x=x y=move || y(10.0) text-anchor="middle">"new voters ──"</text>
                </Show>
            </g>
        </Show>
    }
}
