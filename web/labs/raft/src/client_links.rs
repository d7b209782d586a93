//! Lines from clients to the replicas they send requests to.

use leptos::prelude::*;

use shardlab_lab_raft::view_model;
use shardlab_layout::chord::Chord;
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::player::Player;

/// Pixels between the ends of a line and the node symbols.
const CLIENT_GAP: f64 = 3.0;
const REPLICA_GAP: f64 = 10.0;
const NO_SIDEWAYS_SHIFT: f64 = 0.0;

/// Clients that are drawn as one symbol also share their lines.
#[component]
pub fn ClientLinks(player: Player, layout: Memo<ClusterLayout>) -> impl IntoView {
    let clients = player.watch(view_model::clients);
    let lines = Memo::new(move |_| {
        layout.with(|layout| {
            let mut lines: Vec<(String, bool)> = clients.with(|clients| {
                let links = clients.iter().filter_map(|client| {
                    let from = layout.node_circles.get(&client.id.0)?;
                    let to = layout.node_circles.get(&client.target?.0)?;
                    let chord = Chord::between(
                        from.center,
                        from.radius + CLIENT_GAP,
                        to.center,
                        to.radius + REPLICA_GAP,
                        NO_SIDEWAYS_SHIFT,
                    );
                    Some((chord.path(), client.pending_requests > 0))
                });
                links.collect()
            });
            lines.sort_unstable();
            lines.dedup();
            lines
        })
    });
    view! {
        <g class="client-links" aria-hidden="true">
            {move || {
                let lines = lines.get().into_iter();
                lines.map(|(path, has_pending_ops)| view! { <path class=if has_pending_ops { "client-link open" } else { "client-link" } d=path></path> }).collect_view()
            }}
        </g>
    }
}
