//! Views of the distributed SQL lab: data distribution, editor, results, plans and per-shard
//! timing.

pub mod dry_run;
pub mod editor;
pub mod plan;
pub mod result_table;
pub mod statements;
pub mod tables;

use leptos::prelude::*;
use shardlab_lab_sql::inspect::SqlClusterView;
use shardlab_lab_sql::{Process, view_model};
use shardlab_layout::unit;
use shardlab_ui::lab::LabUi;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use wasm_bindgen::JsCast;

pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    // A sheet renders a cluster as HTML instead of an SVG drawing.
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <ClusterPanel player cluster is_thumbnail /> }.into_any()
    }),
    halted_view: Some(|player| view! { <Halted player /> }.into_any()),
    time_series_metrics: &["query-time", "bytes-moved"],
    // Events offered in the "Run until" field of the playback controls.
    run_until_suggestions: &["statement-completed", "statement-timed-out"],
    stage_label: Some("SQL"),
    // Metrics are read at the playback position rather than over the whole run.
    has_live_metrics: true,
    starter_declaration: "sql a: 4 shards",
    ..LabUi::DEFAULT
};

/// One gateway (query coordinator) with its shards. Only the first SQL cluster has a query editor.
#[component]
fn ClusterPanel(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    let cluster_view = player.watch(move |session| view_model::cluster(session, cluster));
    let is_first = player.read(Session::clusters_of::<Process>).first() == Some(&cluster);
    let textarea = (is_first && !is_thumbnail).then(NodeRef::new);
    view! {
        <section class="sheet sql" data-sheet="sql" tabindex="-1">
            {move || cluster_view.read().as_ref().map(|cluster_view| overview(player, cluster, cluster_view))}
            {textarea.map(|textarea| view! { <editor::QueryForm player cluster_view textarea /> })}
            <statements::Statements player cluster textarea is_thumbnail />
        </section>
    }
}

/// Shown while the simulation is halted before a statement slow enough to freeze the page. A web
/// worker executes the statement as a dry run; the user then continues or undoes the last edit.
#[component]
fn Halted(player: Player) -> impl IntoView {
    // `confirmed` means that the user wants to run the statement on the main thread after all.
    let on_decision = move |confirmed: bool| {
        // The button is about to be removed; keep keyboard focus nearby.
        let stage = document().get_element_by_id("stage");
        let _ = stage.map(|it| it.unchecked_into::<web_sys::HtmlElement>().focus());
        if confirmed {
            player.continue_past_halt();
            player.play_if_ready();
        } else {
            player.undo();
        }
    };
    let panel = move || {
        // Restart the dry run only when the scenario text changes.
        player.text.track();
        // With no statement given, the panel runs the one that caused the halt.
        untrack(|| dry_run::panel(player, None, Callback::new(on_decision)))
    };
    let label = move || {
        let at = unit::timestamp(player.halted_at.get()?.0);
        Some(format!("Simulation halted before a slow statement at {at}"))
    };
    view! {
        <details class="halted" data-role="halted" open=true>
            <summary><span role="status">{label}</span></summary>
            {panel}
        </details>
    }
}

fn overview(
    player: Player,
    cluster: usize,
    cluster_view: &SqlClusterView,
) -> impl IntoView + use<> {
    // `shards` has one element per replica of each shard.
    let count = match cluster_view.shards.len() / cluster_view.replicas.max(1) as usize {
        1 => "1 shard".to_owned(),
        n => format!("{n} shards"),
    };
    let count = match cluster_view.replicas {
        1 => count,
        n => format!("{count}, each on {n} nodes"),
    };
    let title = if cluster_view.name.is_empty() {
        count
    } else {
        format!("{}: {count}", cluster_view.name)
    };
    view! {
        <h3>{title}</h3>
        {tables::node_status_list(player, cluster_view)}
        {tables::table_charts(player, cluster, cluster_view)}
    }
}
