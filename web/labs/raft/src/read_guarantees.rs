//! A table that sets the guarantee of each cluster's read mode beside the stale reads observed.
//!
//! Observing no stale read does not prove a mode safe, so the table says when a zero is only luck.

use leptos::prelude::*;

use shardlab_lab_raft::system::read_mode::ReadMode;
use shardlab_lab_raft::view::view_model::{self, DefaultReadMode};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::MetricView;
use shardlab_ui::views::chart::Tables;

fn guarantee(mode: ReadMode) -> &'static str {
    match mode {
        ReadMode::Log | ReadMode::Index | ReadMode::Follower => "linearizable",
        ReadMode::Lease => "linearizable while clock drift is within the lease margin",
        ReadMode::Within(_) => "bounded staleness",
        ReadMode::Session => "read-your-writes",
        ReadMode::Monotonic => "monotonic reads",
        ReadMode::Local => "none",
    }
}

fn forbids_stale_reads(mode: ReadMode) -> bool {
    match mode {
        ReadMode::Log | ReadMode::Index | ReadMode::Follower | ReadMode::Lease => true,
        ReadMode::Within(_) | ReadMode::Session | ReadMode::Monotonic | ReadMode::Local => false,
    }
}

/// One row for each Raft cluster, with the stale reads of the whole run.
#[component]
pub fn ReadGuarantees(player: Player) -> impl IntoView {
    // Each Raft cluster's name and default read mode; depends only on the scenario text.
    let modes = player.watch_text(view_model::read_modes);
    let metrics = player.final_metrics();
    let row = |DefaultReadMode { cluster_name, mode }: &DefaultReadMode, metrics: &[MetricView]| {
        let description = guarantee(*mode);
        let observed = metrics
            .iter()
            .find(|metric| metric.matches("stale-reads", cluster_name) && metric.value != 0);
        let stale_reads = match observed {
            Some(metric) => metric.formatted.as_str(),
            None if forbids_stale_reads(*mode) => "0",
            None => "0, not guaranteed",
        };
        view! {
            <tr>
                <th scope="row">
                    {mode.keyword()}
                    {(!cluster_name.is_empty() && cluster_name != mode.keyword())
                        .then(|| format!(" ({cluster_name})"))}
                </th>
                <td class="text-cell">{description}</td>
                <td>{stale_reads.to_owned()}</td>
            </tr>
        }
    };
    view! {
        <Tables title="Reads: guaranteed and observed">
            <table class="metrics" data-role="read-guarantees">
                <thead>
                    <tr>
                        <th scope="col">"Read mode"</th>
                        <th scope="col">"Guarantee"</th>
                        <th scope="col">"Stale reads observed"</th>
                    </tr>
                </thead>
                <tbody>
                    {move || {
                        modes.with(|modes| {
                            metrics.with(|metrics| {
                                modes.iter().map(|cluster| row(cluster, metrics)).collect_view()
                            })
                        })
                    }}
                </tbody>
            </table>
        </Tables>
    }
}
