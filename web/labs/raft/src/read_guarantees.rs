//! Each read mode's guarantee beside the stale reads observed. Observing none does not prove a mode
//! safe.

use leptos::prelude::*;

use shardlab_lab_raft::read_mode::ReadMode;
use shardlab_lab_raft::view_model;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::MetricView;
use shardlab_ui::views::chart::Tables;

/// Describes the guarantee, and whether it rules out stale reads.
fn guarantee(mode: ReadMode) -> (&'static str, bool) {
    match mode {
        ReadMode::Log | ReadMode::Index | ReadMode::Follower => ("linearizable", true),
        ReadMode::Lease => ("linearizable while clock drift is within the lease margin", true),
        ReadMode::Within(_) => ("bounded staleness", false),
        ReadMode::Session => ("read-your-writes", false),
        ReadMode::Monotonic => ("monotonic reads", false),
        ReadMode::Local => ("none", false),
    }
}

#[component]
pub fn ReadGuarantees(player: Player) -> impl IntoView {
    // Each Raft cluster's name and default read mode; depends only on the scenario text.
    let modes = player.watch_text(view_model::read_modes);
    let metrics = player.final_metrics();
    let row = |(cluster_name, mode): &(String, ReadMode), metrics: &[MetricView]| {
        let (description, forbids_stale_reads) = guarantee(*mode);
        let stale_reads = match metrics
            .iter()
            .find(|it| it.matches("stale-reads", cluster_name) && it.value != 0)
        {
            Some(stale) => &stale.formatted,
            None if forbids_stale_reads => "0",
            None => "0, not guaranteed",
        };
        view! {
            <tr>
                <th scope="row">{mode.keyword()}{(!cluster_name.is_empty() && cluster_name != mode.keyword()).then(|| format!(" ({cluster_name})"))}</th>
                <td class="text-cell">{description}</td>
                <td>{stale_reads.to_owned()}</td>
            </tr>
        }
    };
    view! {
        <Tables title="Reads: guaranteed and observed"><table class="metrics" data-role="read-guarantees">
            <thead><tr><th scope="col">"Read mode"</th><th scope="col">"Guarantee"</th><th scope="col">"Stale reads observed"</th></tr></thead>
            <tbody>{move || modes.with(|modes| metrics.with(|metrics| modes.iter().map(|it| row(it, metrics)).collect_view()))}</tbody>
        </table></Tables>
    }
}
