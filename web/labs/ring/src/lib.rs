//! Views of the consistent hashing lab.
//!
//! The lab draws the shared picture of key placement, for which `overview` reads the figures. The
//! Results view adds a chart of the keys that moved between nodes.

mod overview;
#[cfg(test)]
mod tests;

use leptos::prelude::*;
use shardlab_lab_ring as ring;
use shardlab_lab_ring::view::view_model;
use shardlab_ui::cluster::TIME_SERIES_METRICS;
use shardlab_ui::key_map;
use shardlab_ui::lab::LabUi;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::views::matrix;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "ring 4 nodes, 100 vnodes";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<ring::Process>,
    stage: |context| key_map::stage(context, overview::watch),
    closeup: Some(|player, cluster| key_map::closeup(player, cluster, view_model::key_map)),
    stage_label: Some("Cluster"),
    has_messages: true,
    time_series_metrics: TIME_SERIES_METRICS,
    charts: |player| view! { <Transfers player=player /> }.into_any(),
    // Events offered by the "run until" control, which plays up to the next such event.
    run_until_suggestions: &["joined", "crash", "lost", "left", "suspected", "replaced"],
    supports_key_lookup: true,
    ..LabUi::DEFAULT
};

/// For each cluster, a matrix of the keys streamed between its nodes during the whole run.
#[component]
fn Transfers(player: Player) -> impl IntoView {
    let transfers = player.watch_whole_run(view_model::final_transfers);
    let to_matrix = |transfers: &view_model::Transfers| {
        let node_order: Vec<&str> = transfers.nodes.iter().map(String::as_str).collect();
        let counts = transfers.key_counts.iter().map(
            |view_model::KeyTransfer { source, destination, count }| matrix::TransferCount {
                source,
                destination,
                count: *count,
            },
        );
        matrix::titled_matrix(&transfers.cluster, &counts.collect::<Vec<_>>(), &node_order)
    };
    matrix::matrices(Memo::new(move |_| transfers.read().iter().filter_map(to_matrix).collect()))
}
