//! Views of the storage lab: engine structure, and measured versus expected amplification.
//!
//! Each cluster is one node that runs a storage engine. Its panel says in a sentence how the engine
//! is doing, shows the path of a write in a `picture`, and ends with the measured costs. The
//! Results view compares those costs with the textbook's estimates.

mod btree;
mod closeup;
pub mod labels;
mod levels;
mod lsm;
pub mod picture;

use leptos::prelude::*;
use shardlab_lab_storage::Process;
use shardlab_lab_storage::view::inspect::EngineView;
use shardlab_lab_storage::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::lab::LabUi;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::views::chart::Tables;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "engine a: lsm levelled, 10000 keys, 8 workers, reads 50%";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    // A sheet is an HTML panel that shows a cluster, in place of the usual SVG drawing of nodes.
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <EnginePanel player cluster is_thumbnail /> }.into_any()
    }),
    closeup: Some(closeup::closeup),
    charts: estimates,
    stage_label: Some("Engine"),
    // Events offered by the "run until" control, which plays up to the next such event.
    run_until_suggestions: &["stalled", "merged", "checkpointed", "flushed"],
    // Metrics are shown as of the playback position rather than for the whole run.
    has_live_metrics: true,
    ..LabUi::DEFAULT
};

/// An engine changes with every operation, which is too often to walk its tree or to read.
fn watch_engine(player: Player, cluster: usize) -> Memo<Option<EngineView>> {
    player.watch_text(move |session| {
        player.coarse_revision.track();
        view_model::engine(session, cluster)
    })
}

#[component]
fn EnginePanel(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    let engine = watch_engine(player, cluster);
    view! {
        <section class="sheet engine" data-sheet="engine">
            {move || engine.read().as_ref().map(heading)}
            <picture::EnginePicture player cluster engine is_thumbnail />
            {(!is_thumbnail).then_some(move || engine.read().as_ref().map(costs))}
        </section>
    }
}

fn heading(engine: &EngineView) -> impl IntoView + use<> {
    let labels::Status { class, text } = labels::status(engine);
    let reason =
        labels::reason(engine).map(|reason| view! { <span class="engine-reason">{reason}</span> });
    view! {
        <div class="engine-heading">
            <h3>{labels::title(engine)}</h3>
            <p class=class data-role="engine-state">{text}</p>
            {reason}
        </div>
    }
}

/// The measured amplification and, with MVCC, the backlog of garbage collection.
fn costs(engine: &EngineView) -> impl IntoView + use<> {
    let factors = labels::AMPLIFICATIONS.iter().enumerate().map(|(index, (name, description))| {
        view! {
            <div title=*description>
                <dt>{*name}<span>" amplification"</span></dt>
                <dd>{labels::amplification(engine, index).measured}</dd>
            </div>
        }
    });
    let versions = engine.versions.map(|versions| {
        let lag = unit::quantity(u64::from(versions.above_watermark), "writes");
        view! {
            <div data-role="engine-versions">
                <dt>"Versions retained"<small>{format!("{lag} since the oldest snapshot")}</small></dt>
                <dd>{unit::with_commas(versions.retained)}</dd>
            </div>
        }
    });
    view! { <dl class="engine-costs" data-role="engine-costs">{factors.collect_view()}{versions}</dl> }
}

/// The table of measured and estimated amplification in the Results view.
fn estimates(player: Player) -> AnyView {
    let clusters = player.watch_text(Session::clusters_of::<Process>);
    let rows = move |cluster: usize| {
        let engine = watch_engine(player, cluster);
        view! { <tbody>{move || engine.read().as_ref().map(estimate_rows)}</tbody> }
    };
    view! {
        <section class="engine-estimates">
            <Tables title="Amplification">
                <table class="metrics" data-role="engine-estimates">
                    <thead>
                        <tr>
                            <th scope="col">"Cost"</th>
                            <th scope="col">"Measured"</th>
                            <th scope="col">"Long-run estimate"</th>
                        </tr>
                    </thead>
                    <For each=move || clusters.get() key=|cluster| *cluster children=rows />
                </table>
            </Tables>
            <p class="muted">
                "The estimates are for a large engine in a steady state. A young one writes less, \
                 because much of its data has yet to be compacted or checkpointed."
            </p>
        </section>
    }
    .into_any()
}

fn estimate_rows(engine: &EngineView) -> impl IntoView + use<> {
    let rows = labels::AMPLIFICATIONS.iter().enumerate().map(|(index, (name, description))| {
        let labels::Amplification { measured, expected } = labels::amplification(engine, index);
        view! {
            <tr>
                <th scope="row" title=*description>
                    {format!("{name} ({})", labels::title(engine))}
                </th>
                <td>{measured}</td>
                <td>{expected}</td>
            </tr>
        }
    });
    rows.collect_view()
}
