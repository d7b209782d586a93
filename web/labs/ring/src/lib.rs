//! Views of the consistent hashing lab.
//!
//! The ring diagram and its inspector are shared with other labs and live in
//! `shardlab_ui::cluster`. This crate selects them, and adds a chart of the keys that moved between
//! nodes.

use leptos::prelude::*;
use shardlab_lab_ring::{self as ring, view_model};
use shardlab_ui::cluster::guide::ring_guide;
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::cluster::{TIME_SERIES_METRICS, ring_layers};
use shardlab_ui::lab::{LabUi, LegendEntry};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{MessageClass, Session};
use shardlab_ui::views::matrix;

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<ring::Process>,
    // `stage` is the main drawing: the shared ring diagram, with a guide beside it.
    stage: |context| ring_layers(context, |player, _, layout| guide(player, layout)),
    stage_label: Some("Cluster"),
    legend: &LEGEND,
    time_series_metrics: TIME_SERIES_METRICS,
    charts: |player| view! { <Transfers player=player /> }.into_any(),
    // Events offered by the "run until" control, which plays up to the next such event.
    run_until_suggestions: &["joined", "crash", "lost", "left", "suspected", "replaced"],
    supports_key_lookup: true,
    // Suggested to the user as a starting point for a scenario.
    starter_declaration: "ring 4 nodes, 100 vnodes",
    ..LabUi::DEFAULT
};

fn guide(player: Player, layout: Memo<ClusterLayout>) -> AnyView {
    let is_alone = player.watch_snapshot(|snapshot| snapshot.clusters.len() == 1);
    let guide = move || {
        let layout = layout.read();
        let is_lone_ring = is_alone.get() && layout.bucket_row.is_none();
        ring_guide(is_lone_ring.then_some(layout.geometry.center)?, "The ticks inside are keys.")
    };
    guide.into_any()
}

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

const LEGEND: [LegendEntry; 5] = [
    LegendEntry { class: MessageClass::Request, label: "request" },
    LegendEntry { class: MessageClass::Response, label: "response" },
    LegendEntry { class: MessageClass::Data, label: "data transfer" },
    LegendEntry { class: MessageClass::Control, label: "metadata" },
    LegendEntry { class: MessageClass::Heartbeat, label: "heartbeat" },
];
