//! Matrices that count the keys that the last membership change moved from each node to each other.
//!
//! There is one matrix for each placement. The crate root defines the terms.

use leptos::prelude::*;

use shardlab_lab_placement::view::view_model;
use shardlab_ui::player::Player;
use shardlab_ui::views::matrix::{self, TitledMatrix, TransferCount, matrices};

/// A matrix for each placement that has moved keys.
fn to_matrices(moves: Memo<Vec<view_model::KeyMovement>>) -> Memo<Vec<TitledMatrix>> {
    let to_matrix = |moves: &view_model::KeyMovement| {
        let node_order: Vec<&str> = moves.nodes.iter().map(String::as_str).collect();
        let counts = moves.moves.iter().map(|flow| TransferCount {
            source: &flow.from,
            destination: &flow.to,
            count: flow.keys,
        });
        matrix::titled_matrix(&moves.label, &counts.collect::<Vec<_>>(), &node_order)
    };
    Memo::new(move |_| moves.read().iter().filter_map(to_matrix).collect())
}

/// The matrices at the end of the run, shown among the results.
#[component]
pub fn FinalMoves(player: Player) -> impl IntoView {
    matrices(to_matrices(player.watch_whole_run(view_model::final_moves)))
}

/// The matrices at the current time.
#[component]
pub fn Moves(player: Player) -> impl IntoView {
    // Recompute only when the scenario text or a placement changes, not on every event.
    // `placements.with` ignores the value; it only subscribes to changes.
    let placements = super::placements(player);
    let current_matrices = to_matrices(
        player.watch_text(move |session| placements.with(|_| view_model::moves(session))),
    );
    view! {
        <Show when=move || current_matrices.with(Vec::is_empty)>
            <p class="muted moves-empty">
                "No keys have moved yet. Add a machine to see where its keys come from."
            </p>
        </Show>
        {matrices(current_matrices)}
    }
}
