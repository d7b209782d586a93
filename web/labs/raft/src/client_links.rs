//! Draws a line from each client to the replica to which it currently sends its requests.
//!
//! The line is highlighted while the client waits for a response.

use leptos::prelude::*;

use shardlab_lab_raft::view_model;
use shardlab_layout::chord::Chord;
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::player::Player;

/// Pixels between the ends of a line and the node symbols.
const CLIENT_GAP: f64 = 3.0;
const REPLICA_GAP: f64 = 10.0;
const NO_SIDEWAYS_SHIFT: f64 = 0.0;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Link {
    path: String,
    has_pending_requests: bool,
}

/// The lines of the clients that `layout` draws.
#[component]
pub fn ClientLinks(player: Player, layout: Memo<ClusterLayout>) -> impl IntoView {
    let clients = player.watch(view_model::clients);
    let lines = Memo::new(move |_| {
        layout.with(|layout| {
            let mut lines: Vec<Link> = clients.with(|clients| {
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
                    Some(Link {
                        path: chord.path(),
                        has_pending_requests: client.pending_requests > 0,
                    })
                });
                links.collect()
            });
            // Clients that are drawn as one symbol also share their lines.
            lines.sort_unstable();
            lines.dedup();
            lines
        })
    });
    view! {
        <g class="client-links" aria-hidden="true">
            {move || lines.get().into_iter().map(link_path).collect_view()}
        </g>
    }
}

fn link_path(Link { path, has_pending_requests }: Link) -> impl IntoView {
    let class = if has_pending_requests { "client-link open" } else { "client-link" };
    view! { <path class=class d=path></path> }
}
