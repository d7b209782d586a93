//! Views of the consistent hashing lab.
//!
//! The stage shows the ring beside a column for each machine. A machine has one color for its arcs
//! and for the bar of its data, so a join appears as a few new arcs and one new bar. `model` reads
//! the figures, `areas` divides the frame, `band` draws the ring and `scene` everything else. The
//! Results view adds a chart of the keys that moved between nodes.

mod areas;
mod band;
mod links;
mod load_bars;
mod model;
mod scene;
#[cfg(test)]
mod tests;

use leptos::prelude::*;
use shardlab_lab_ring as ring;
use shardlab_lab_ring::view::view_model;
use shardlab_layout::picture::model::ClusterModel;
use shardlab_ui::cluster::TIME_SERIES_METRICS;
use shardlab_ui::key_map;
use shardlab_ui::lab::{LabUi, StageContext, StageLayers};
use shardlab_ui::picture::{Picture, delivered_flows, draw_thumbnail};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::views::matrix;

use areas::Areas;
use band::RingLayout;
use load_bars::load_bars;
use model::RingModel;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "ring 4 nodes, 100 vnodes";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<ring::Process>,
    stage,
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

fn stage(context: StageContext) -> StageLayers {
    let pictures = view! {
        <For each=move || context.clusters.get() key=|cluster| *cluster
            children=move |cluster| ring_picture(context, cluster) />
    };
    StageLayers { drawing: pictures.into_any(), ..StageLayers::default() }
}

/// The picture of one cluster. It follows playback a few times a second, and not on every frame.
fn ring_picture(context: StageContext, cluster: usize) -> AnyView {
    let StageContext { player, thumbnail, .. } = context;
    let model = Memo::new(move |_| {
        player.text.track();
        player.coarse_revision.track();
        let snapshot = player.snapshot.read_untracked();
        player.read(|session| RingModel::read(session, &snapshot, cluster)).unwrap_or_default()
    });
    let traffic = Memo::new(move |_| {
        player.coarse_revision.track();
        let flows = if thumbnail { Vec::new() } else { player.read(delivered_flows) };
        ClusterModel { flows, ..ClusterModel::default() }
    });
    let frame = context.frame(cluster);
    let divide = if thumbnail { Areas::thumbnail } else { Areas::new };
    let areas = Memo::new(move |_| divide(frame.get(), model.read().machines.len()));
    let layout = RingLayout::watch(player, cluster, areas);
    let picture = Picture::new(player, cluster, traffic);
    let scene = Memo::new(move |_| {
        scene::lay_out(&model.get(), &picture.nodes().get(), &traffic.get().flows, &areas.get())
    });
    let has_band = Memo::new(move |_| {
        model.with(|model| model.modulus.is_none()) || !areas.get().has_columns()
    });
    let machines =
        if thumbnail { draw_thumbnail(scene) } else { picture.draw(scene, Signal::stored(true)) };
    view! {
        <g class="picture ring-picture" data-role="ring"
            data-cluster=move || model.read().name.clone()>
            <Show when=move || has_band.get()>{band::band(player, cluster, model, layout)}</Show>
            <Show when=move || !areas.get().has_columns()>{load_bars(player, layout, thumbnail)}</Show>
            <g>{links::link_targets(player, scene)}</g>
            {machines}
        </g>
    }
    .into_any()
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
