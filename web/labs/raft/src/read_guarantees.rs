//! Each read mode's guarantee beside the stale reads observed. Observing none does not prove a mode
//! safe.

use leptos::prelude::*;

use shardlab_lab_raft::read_mode::ReadMode;
use shardlab_lab_raft::view_model;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::MetricView;
use shardlab_ui::views::chart::Tables;

/// Describes the guarantee, and whether it rules out stale reads.
fn guarantee(mode: ReadMode) -> (&'static str, bool) {
    match mode {
        ReadMode::Log | ReadMode::Index | ReadMode::Follower => ("no stale read", true),
        ReadMode::Lease => ("no stale read while clocks drift less than the margin", true),
        ReadMode::Within(_) => ("no value older than the bound", false),
        ReadMode::Session => ("one's own writes are seen", false),
        ReadMode::Monotonic => ("never older than what one has seen", false),
        ReadMode::Local => ("nothing", false),
    }
}

#[component]
pub fn ReadGuarantees(player: Player) -> impl IntoView {
    let modes = player.watch_text(view_model::read_modes);
    let metrics = player.final_metrics();
    let row = |(name, mode): &(String, ReadMode), metrics: &[MetricView]| {
        let (guaranteed, fresh) = guarantee(*mode);
        let note = match metrics.iter().find(|it| it.matches("wrong", name) && it.value != 0) {
            Some(stale) => &stale.formatted,
            None if fresh => "0",
            None => "0, not guaranteed",
        };
        view! {
            <tr>
                <th scope="row">{mode.keyword()}{(!name.is_empty() && name != mode.keyword()).then(|| format!(" ({name})"))}</th>
                <td class="words">{guaranteed}</td>
                <td>{note.to_owned()}</td>
            </tr>
        }
    };
    view! {
        <Tables title="Reads: guaranteed and observed"><table class="metrics" data-role="promises">
            <thead><tr><th scope="col">"Reads by"</th><th scope="col">"Guaranteed"</th><th scope="col">"Stale reads seen"</th></tr></thead>
            <tbody>{move || modes.with(|modes| metrics.with(|metrics| modes.iter().map(|it| row(it, metrics)).collect_view()))}</tbody>
        </table></Tables>
    }
}
