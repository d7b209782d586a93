//! Each read mode's guarantee beside the stale reads observed. Observing none does not prove a mode
//! safe.

use leptos::prelude::*;

use shardlab_lab_raft::read_mode::ReadMode;
use shardlab_lab_raft::view_model;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::MetricFact;
use shardlab_ui::views::chart::Tables;

/// Describes the guarantee, and whether it rules out stale reads.
fn promise(way: ReadMode) -> (&'static str, bool) {
    match way {
        ReadMode::Log | ReadMode::Index | ReadMode::Follower => ("no stale read", true),
        ReadMode::Lease => ("no stale read while clocks drift less than the margin", true),
        ReadMode::Within(_) => ("no value older than the bound", false),
        ReadMode::Session => ("one's own writes are seen", false),
        ReadMode::Monotonic => ("never older than what one has seen", false),
        ReadMode::Local => ("nothing", false),
    }
}

#[component]
pub fn Promises(player: Player) -> impl IntoView {
    let ways = player.watch_text(view_model::read_modes);
    let whole = player.final_metrics();
    let row = |(name, way): &(String, ReadMode), whole: &[MetricFact]| {
        let (promised, fresh) = promise(*way);
        let note = match whole.iter().find(|it| it.is("wrong", name) && it.value != 0) {
            Some(stale) => &stale.shown,
            None if fresh => "0",
            None => "0, not guaranteed",
        };
        view! {
            <tr>
                <th scope="row">{way.word()}{(!name.is_empty() && name != way.word()).then(|| format!(" ({name})"))}</th>
                <td class="words">{promised}</td>
                <td>{note.to_owned()}</td>
            </tr>
        }
    };
    view! {
        <Tables title="Reads: guaranteed and observed"><table class="metrics" data-role="promises">
            <thead><tr><th scope="col">"Reads by"</th><th scope="col">"Guaranteed"</th><th scope="col">"Stale reads seen"</th></tr></thead>
            <tbody>{move || ways.with(|ways| whole.with(|whole| ways.iter().map(|it| row(it, whole)).collect_view()))}</tbody>
        </table></Tables>
    }
}
