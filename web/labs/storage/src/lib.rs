//! Views of the storage lab: engine structure, and measured versus expected amplification.

pub mod btree;
pub mod labels;
pub mod lsm;

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_storage::inspect::{EngineLayout, EngineView};
use shardlab_lab_storage::{Process, view_model};
use shardlab_ui::lab::LabUi;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::views::chart::Tables;

pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    // A sheet is an HTML panel that shows a cluster, in place of the usual SVG drawing of nodes.
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <EnginePanel player cluster is_thumbnail /> }.into_any()
    }),
    time_series_metrics: &["write-amplification", "space-amplification", "read-amplification"],
    // Events offered by the "run until" control, which plays up to the next such event.
    run_until_suggestions: &["stalled", "merged", "checkpointed", "flushed"],
    // Metrics are shown as of the playback position rather than for the whole run.
    has_live_metrics: true,
    // Suggested to the user as a starting point for a scenario.
    starter_declaration: "engine a: lsm levelled, 10000 keys, 8 workers, reads 50%",
    ..LabUi::DEFAULT
};

#[component]
fn EnginePanel(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    let engine = player.watch(move |session| view_model::engine(session, cluster));
    view! {
        <section class="sheet engine" data-sheet="engine">
            {move || engine.read().as_ref().map(|engine| overview(engine, is_thumbnail))}
            <Show when=move || !is_thumbnail && engine.read().is_some()>
                <Tables title="Costs">
                    <table class="metrics" data-role="engine-costs">
                        <thead><tr><th scope="col">"Amplification"</th><th scope="col">"Measured"</th><th scope="col">"Expected"</th></tr></thead>
                        <tbody>{move || engine.read().as_ref().map(cost_rows)}</tbody>
                    </table>
                </Tables>
            </Show>
        </section>
    }
}

fn overview(engine: &EngineView, is_thumbnail: bool) -> impl IntoView + use<> {
    let (class, status) = labels::status(engine);
    let (drawing, legend) = match &engine.layout {
        Some(EngineLayout::Lsm(lsm)) => {
            (Some(Either::Left(lsm::diagram(lsm, engine.wal_bytes))), lsm::LEGEND)
        }
        Some(EngineLayout::Btree(tree)) => {
            (Some(Either::Right(btree::diagram(tree, engine.wal_bytes))), btree::LEGEND)
        }
        None => (None, &[][..]),
    };
    let legend = legend.iter().map(|(class, label)| view! { <li class=*class>{*label}</li> });
    view! {
        <h3>{labels::title(engine)}</h3>
        <p class=format!("state {class}") data-role="engine-state">{status}</p>
        {drawing}
        {engine.versions.filter(|_| !is_thumbnail).map(|(retained, above_watermark)| view! {
            <p data-role="engine-versions">{format!("Versions retained: {retained}. Writes above the GC watermark: {above_watermark}.")}</p>
        })}
        {(!is_thumbnail).then(|| view! { <ul class="engine-legend" aria-label="Legend">{legend.collect_view()}</ul> })}
    }
}

fn cost_rows(engine: &EngineView) -> impl IntoView + use<> {
    let rows = labels::AMPLIFICATIONS.iter().enumerate().map(|(index, (name, description))| {
        let (measured, expected) = labels::amplification(engine, index);
        view! { <tr><th scope="row" title=*description>{*name}</th><td>{measured}</td><td>{expected}</td></tr> }
    });
    rows.collect_view()
}

/// A labelled bar: a full-width background track, filled to `part / total`.
pub(crate) fn bar(
    y: u32,
    name: &str,
    (part, total): (u64, u64),
    class: &str,
    label: String,
) -> impl IntoView + use<> {
    let width = labels::scaled_width(part, total, BAR_WIDTH);
    view! {
        <text x="0" y=y + 13>{name.to_owned()}</text>
        <rect class="engine-track" x=BAR_LEFT y=y width=BAR_WIDTH height="18" rx="2"></rect>
        <rect class=class.to_owned() x=BAR_LEFT y=y width=width height="18" rx="2"></rect>
        <text class="annotation" x=BAR_LEFT + BAR_WIDTH + 6 y=y + 13>{label}</text>
    }
}

pub(crate) const BAR_LEFT: u32 = 62;
pub(crate) const BAR_WIDTH: u32 = 220;
pub(crate) const DIAGRAM_WIDTH: u32 = 400;
