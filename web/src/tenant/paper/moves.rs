//! Who gave keys to whom in the last change.

use shardlab_view::prelude::*;

use crate::layout::matrix::Matrix;
use crate::player::Player;
use crate::views::matrix::{self, matrices};
use shardlab::{lab, labs::placement};

/// The matrix of a survey that has moved keys.
fn of(view: lab::View<'_, placement::Process>) -> Option<(String, Matrix)> {
    let finding = view.counts()?.finding.as_deref()?;
    let order: Vec<&str> = finding.nodes.iter().map(|node| &*node.name).collect();
    let name = view.site.name();
    let name = if name.is_empty() { view.spec.head.strategy.word() } else { name };
    matrix::of(name, &placement::screen::pairs(finding), &order)
}

/// The matrices at the end of the run, as the other results are.
pub fn at_last(player: Player) -> View {
    matrices(player.watch_slowly(|session| session.final_views().filter_map(of).collect()))
}

/// The matrices at the moment.
#[component]
pub fn Moves(
    /// The run.
    player: Player,
) -> View {
    let all = Signal::memo(move || {
        super::surveys(player).with(|_| ());
        player.read(|session| session.views().filter_map(of).collect::<Vec<_>>())
    });
    view! {
        <Show when=move || all.with(Vec::is_empty)>
            <p class="quiet moves-empty">"Nothing has moved so far. Add a node, and see who gives it its keys."</p>
        </Show>
        {matrices(all)}
    }
}
