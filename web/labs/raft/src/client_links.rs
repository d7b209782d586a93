//! Draws a line from each client to the replica to which it currently sends its requests.
//!
//! The line is highlighted while the client waits for a response, and red across a partition.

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
    class: &'static str,
}

/// The lines of the clients that `layout` draws.
#[component]
pub fn ClientLinks(player: Player, layout: Memo<ClusterLayout>) -> impl IntoView {
    let clients = player.watch(view_model::clients);
    let partitions = player.watch_snapshot(|snapshot| snapshot.partitions.clone());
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
                    let ends = [client.id, client.target?];
                    let class =
                        if partitions.read().iter().any(|partition| partition.separates(ends)) {
                            "client-link blocked"
                        } else if client.pending_requests > 0 {
                            "client-link open"
                        } else {
                            "client-link"
                        };
                    Some(Link { path: chord.path(), class })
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

fn link_path(Link { path, class }: Link) -> impl IntoView {
    view! { <path class=class d=path></path> }
}
