//! Outlines the old and new voter sets during joint consensus.

use leptos::prelude::*;

use super::authority;
use super::replicas;
use shardlab_layout::group::bracket;
use shardlab_layout::point::short;
use shardlab_ui::cluster::plan::Plan;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::NodeId;

#[component]
pub fn Outlines(player: Player, cluster: usize, plan: Memo<Plan>, small: bool) -> impl IntoView {
    let members = Memo::new(move |_| {
        replicas(player).with(|all| {
            let fact = authority(all, cluster)?;
            let joint = !fact.outgoing.is_empty();
            joint.then(|| (fact.voters.clone(), fact.outgoing.clone()))
        })
    });
    let line = move |old: bool| {
        let Some((voters, outgoing)) = members.get() else { return String::new() };
        let list: Vec<NodeId> = if old { outgoing } else { voters };
        plan.with(|plan| {
            let belongs: Vec<bool> =
                plan.storage.iter().map(|id| list.contains(&NodeId(*id))).collect();
            let place = &plan.place;
            let inside = place.node_radius + if old { 19.0 } else { 11.0 };
            bracket(place.center, (place.radius - inside, place.band - inside), &belongs)
        })
    };
    let x = move || short(plan.with(|plan| plan.place.center.x));
    let y = move |down: f64| short(plan.with(|plan| plan.place.center.y) + down);
    view! {
        <Show when=move || members.with(Option::is_some)>
            <g class="outlines" data-role="joint">
                <path class="voters-new" d=move || line(false)></path>
                <path class="voters-old" d=move || line(true)></path>
                <Show when=move || !small && plan.with(|plan| plan.place.band > 70.0)>
                    <text class="outline-words" x=x y=move || y(-6.0) text-anchor="middle">"old voters ╌╌"</text>
                    <text class="outline-words" x=x y=move || y(10.0) text-anchor="middle">"new voters ──"</text>
                </Show>
            </g>
        </Show>
    }
}
