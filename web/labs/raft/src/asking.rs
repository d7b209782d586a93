//! Lines from clients to the replicas that they ask.

use leptos::prelude::*;

use shardlab_lab_raft::view_model;
use shardlab_layout::chord::Chord;
use shardlab_ui::cluster::plan::Plan;
use shardlab_ui::player::Player;

/// Whom the clients of a group ask; those that share a mark share their lines.
#[component]
pub fn Asking(
    /// The run.
    player: Player,
    /// Where everything stands.
    plan: Memo<Plan>,
) -> impl IntoView {
    let asked = player.watch(view_model::clients);
    let lines = Memo::new(move |_| {
        plan.with(|plan| {
            let mut lines: Vec<(String, bool)> = asked.with(|asked| {
                let drawn = asked.iter().filter_map(|client| {
                    let (from, to) =
                        (plan.marks.get(&client.id.0)?, plan.marks.get(&client.asks?.0)?);
                    let chord = Chord::between(from.0, from.1 + 3.0, to.0, to.1 + 10.0, 0.0);
                    Some((chord.path(), client.open > 0))
                });
                drawn.collect()
            });
            lines.sort_unstable();
            lines.dedup();
            lines
        })
    });
    view! {
        <g class="asking" aria-hidden="true">
            {move || {
                let lines = lines.get().into_iter();
                lines.map(|(path, open)| view! { <path class=if open { "asks open" } else { "asks" } d=path></path> }).collect_view()
            }}
        </g>
    }
}
