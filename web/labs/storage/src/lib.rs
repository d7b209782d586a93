//! Views of the storage lab: engine structure, and measured versus expected amplification.

pub mod btree;
pub mod labels;
pub mod lsm;

use leptos::prelude::*;
use shardlab_lab_storage::inspect::{EngineLayout, EngineView, PartOfTotal};
use shardlab_lab_storage::{Process, view_model};
use shardlab_layout::figure::Figure;
use shardlab_layout::point::Rect;
use shardlab_ui::lab::LabUi;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::views::chart::Tables;
use shardlab_ui::views::figure;

pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    // A sheet is an HTML panel that shows a cluster, in place of the usual SVG drawing of nodes.
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <EnginePanel player cluster is_thumbnail /> }.into_any()
    }),
    stage_label: Some("Engine"),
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
            {move || engine.read().as_ref().map(heading)}
            {figure::responsive("engine-drawing", move |width| diagram(engine.read().as_ref()?, width))}
            <Show when=move || !is_thumbnail && engine.read().is_some()>
                {move || engine.read().as_ref().map(notes)}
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

fn heading(engine: &EngineView) -> impl IntoView + use<> {
    let (class, status) = labels::status(engine);
    view! {
        <h3>{labels::title(engine)}</h3>
        <p class=format!("state {class}") data-role="engine-state">{status}</p>
    }
}

fn diagram(engine: &EngineView, width: f64) -> Option<Figure> {
    Some(match engine.layout.as_ref()? {
        EngineLayout::Lsm(lsm) => lsm::diagram(lsm, engine.wal_bytes, width),
        EngineLayout::Btree(tree) => btree::diagram(tree, engine.wal_bytes, width),
    })
}

fn notes(engine: &EngineView) -> impl IntoView + use<> {
    let legend = match engine.layout {
        Some(EngineLayout::Lsm(_)) => lsm::LEGEND,
        Some(EngineLayout::Btree(_)) => btree::LEGEND,
        None => &[],
    };
    let legend = legend.iter().map(|(class, label)| view! { <li class=*class>{*label}</li> });
    view! {
        <ul class="figure-legend" aria-label="Legend">{legend.collect_view()}</ul>
        {engine.versions.map(|(retained, above_watermark)| view! {
            <p data-role="engine-versions">{format!("Versions retained: {retained}. Writes above the GC watermark: {above_watermark}.")}</p>
        })}
    }
}

fn cost_rows(engine: &EngineView) -> impl IntoView + use<> {
    let rows = labels::AMPLIFICATIONS.iter().enumerate().map(|(index, (name, description))| {
        let (measured, expected) = labels::amplification(engine, index);
        view! { <tr><th scope="row" title=*description>{*name}</th><td>{measured}</td><td>{expected}</td></tr> }
    });
    rows.collect_view()
}

/// Appends a row of labelled gauges. A gauge without a value belongs to an idle task.
fn gauges(figure: &mut Figure, width: f64, gauges: [(String, Option<PartOfTotal>); 3]) {
    let pitch = (width + 8.0) / gauges.len() as f64;
    for (index, (label, value)) in gauges.into_iter().enumerate() {
        let track = Rect {
            x: index as f64 * pitch,
            y: figure.height + 20.0,
            width: pitch - 8.0,
            height: 5.0,
        };
        let filled = value.map_or(0.0, |(part, total)| labels::fraction(part, total));
        let label = if value.is_some() { label } else { format!("{label} idle") };
        figure.text("start small", track.x, track.y - 10.0, label);
        figure.rect("trough", track, 2.0);
        figure.rect("solid", Rect { width: track.width * filled, ..track }, 2.0);
    }
    figure.height += 28.0;
}
