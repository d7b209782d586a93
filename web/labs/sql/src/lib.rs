//! Views of the distributed SQL lab.
//!
//! | View | Question | Modules |
//! | --- | --- | --- |
//! | cluster | What happens when it breaks? | `topology`, `regions`, `actions`, `parts`, `jobs`, `progress` |
//! | statements | Is this a good design? | `statements`, `dry_run` |
//! | lessons | How does it work? | `closeup`, `diagram`, `load` |
//!
//! # Terms
//!
//! - A *shard* holds a part of each table's rows. It lives in a *group* of machines that replicate
//!   it. A *move* takes a shard to another group, whereas *resharding* redistributes rows.
//! - A *job* is a schema change or a resharding. It publishes *versions* of its tables, and a
//!   gateway *leases* the versions that it is using.
//! - A *client* is a named connection with its own SQL session. The type `Session` is unrelated: it
//!   is a simulated run of the scenario.
//! - A *workload* is generated traffic from many clients.
//! - A *part* is a component around the database, such as a cache or a saga.
//! - A *thumbnail* is a small preview of a cluster, without controls.

pub mod actions;
mod closeup;
pub mod cluster;
mod diagram;
pub mod dry_run;
mod highlight;
mod jobs;
mod load;
mod parts;
pub mod progress;
mod regions;
pub mod statements;
mod table_chart;
mod thumbnail;
pub mod topology;

use leptos::prelude::*;
use shardlab_lab_sql::Process;
use shardlab_lab_sql::view::inspect::SqlClusterView;
use shardlab_layout::unit;
use shardlab_ui::lab::{LabUi, StatementsView};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use wasm_bindgen::JsCast;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "sql a: 4 shards";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    // A sheet renders a cluster as HTML instead of an SVG drawing.
    sheet: Some(|player, index, is_thumbnail| {
        view! { <ClusterPanel player index is_thumbnail /> }.into_any()
    }),
    picture: Some(|player, index| {
        let cluster = cluster::Cluster::new(player, index);
        view! { <topology::Topology cluster /> }.into_any()
    }),
    halted_view: Some(|player| view! { <Halted player /> }.into_any()),
    compares_designs: true,
    statements: Some(StatementsView {
        view: statements::view,
        opens_first: shardlab_lab_sql::view::setup::has_only_scripts,
    }),
    builder: Some(parts::form::sections),
    part_forms: Some(parts::draft::sections),
    // Events offered in the "Run until" field of the playback controls.
    run_until_suggestions: &["statement-completed", "statement-timed-out", "leader", "resharding"],
    run_until_event_kinds: &["leader", "resharding"],
    stage_label: Some("Cluster"),
    // Metrics are read at the playback position rather than over the whole run.
    has_live_metrics: true,
    setup_end: shardlab_lab_sql::view::setup::end,
    ..LabUi::DEFAULT
};

/// [`UI`] and the lessons' pictures, which only the pages that show them download.
pub const UI_WITH_PICTURES: LabUi =
    LabUi { closeup: Some(diagram::picture), load_picture: Some(load::picture), ..UI };

#[component]
fn ClusterPanel(player: Player, index: usize, is_thumbnail: bool) -> impl IntoView {
    let cluster = cluster::Cluster::new(player, index);
    if is_thumbnail {
        return thumbnail::sheet(cluster);
    }
    view! {
        <section class="sheet sql" data-sheet="sql" tabindex="-1">{overview(cluster).into_any()}</section>
    }
    .into_any()
}

/// The cluster picture, with the controls and the activity of the whole cluster.
fn overview(cluster: cluster::Cluster) -> impl IntoView {
    let open_transactions = move || {
        let text = cluster.view.read().open_transaction_descriptions.join(", ");
        (!text.is_empty()).then(|| view! { <p data-role="sql-open-transactions">{text}"."</p> })
    };
    view! {
        <div class="sql-cluster">
            <h3 class="sql-header">{move || cluster.view.with(title)}</h3>
            {regions::map(cluster)}
            <topology::Topology cluster is_thumbnail=false />
            {parts::status(cluster)}
            {jobs::list(cluster)}
            <progress::Operations cluster />
            {open_transactions}
        </div>
    }
}

/// Shown while the simulation is halted before a statement slow enough to freeze the page. A web
/// worker executes the statement as a dry run; the user then continues or undoes the last edit.
#[component]
fn Halted(player: Player) -> impl IntoView {
    let on_decision = move |decision: dry_run::Decision| {
        // The button is about to be removed; keep keyboard focus nearby.
        if let Some(stage) = document().get_element_by_id("stage") {
            let _ = stage.unchecked_into::<web_sys::HtmlElement>().focus();
        }
        if decision == dry_run::Decision::Run {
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
        let time = unit::timestamp(player.halted_at.get()?.0);
        Some(format!("Simulation halted before a slow statement at {time}"))
    };
    view! {
        <details class="halted" data-role="halted" open=true>
            <summary><span role="status">{label}</span></summary>
            {panel}
        </details>
    }
}

fn title(cluster: &SqlClusterView) -> String {
    let shards = match cluster.shards.len() {
        1 => "1 shard".to_owned(),
        count => format!("{count} shards"),
    };
    let size = match cluster.replicas {
        1 => shards,
        count => format!("{shards} × {count} replicas"),
    };
    if cluster.name.is_empty() { size } else { format!("{}: {size}", cluster.name) }
}
