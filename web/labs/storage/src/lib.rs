//! Views of the storage lab: engine structure, and measured versus expected amplification.
//!
//! Each cluster is one node that runs a storage engine. Its panel draws the engine as an [`lsm`]
//! tree or a [`btree`], above gauges such as those for the cache and the background task.
//! Lengths are in pixels.

pub mod btree;
pub mod labels;
pub mod lsm;

use leptos::prelude::*;
use shardlab_lab_storage::inspect::{EngineLayout, EngineView, PartOfTotal, VersionCounts};
use shardlab_lab_storage::{Process, view_model};
use shardlab_layout::figure::Figure;
use shardlab_layout::point::Rect;
use shardlab_ui::lab::LabUi;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::views::chart::Tables;
use shardlab_ui::views::figure;

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    // A sheet is an HTML panel that shows a cluster, in place of the usual SVG drawing of nodes.
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <EnginePanel player cluster is_thumbnail /> }.into_any()
    }),
    stage_label: Some("Engine"),
    // Events offered by the "run until" control, which plays up to the next such event.
    run_until_suggestions: &["stalled", "merged", "checkpointed", "flushed"],
    // Metrics are shown as of the playback position rather than for the whole run.
    has_live_metrics: true,
    // Suggested to the user as a starting point for a scenario.
    starter_declaration: "engine a: lsm levelled, 10000 keys, 8 workers, reads 50%",
    ..LabUi::DEFAULT
};

/// One engine's status and diagram. Unless it is a thumbnail, a legend and a cost table follow.
#[component]
fn EnginePanel(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    let engine = player.watch(move |session| view_model::engine(session, cluster));
    view! {
        <section class="sheet engine" data-sheet="engine">
            {move || engine.read().as_ref().map(heading)}
            {figure::responsive("engine-drawing", move |width| {
                diagram(engine.read().as_ref()?, width)
            })}
            <Show when=move || !is_thumbnail && engine.read().is_some()>
                {move || engine.read().as_ref().map(notes)}
                <Tables title="Costs">
                    <table class="metrics" data-role="engine-costs">
                        <thead>
                            <tr>
                                <th scope="col">"Amplification"</th>
                                <th scope="col">"Measured"</th>
                                <th scope="col">"Long-run estimate"</th>
                            </tr>
                        </thead>
                        <tbody>{move || engine.read().as_ref().map(cost_rows)}</tbody>
                    </table>
                </Tables>
            </Show>
        </section>
    }
}

fn heading(engine: &EngineView) -> impl IntoView + use<> {
    let labels::Status { class, text } = labels::status(engine);
    view! {
        <h3>{labels::title(engine)}</h3>
        <p class=format!("state {class}") data-role="engine-state">{text}</p>
    }
}

/// `None` while the node is down.
fn diagram(engine: &EngineView, width: f64) -> Option<Figure> {
    Some(match engine.layout.as_ref()? {
        EngineLayout::Lsm(lsm) => lsm::diagram(lsm, engine.wal_bytes, width),
        EngineLayout::Btree(tree) => btree::diagram(tree, engine.wal_bytes, width),
    })
}

/// The diagram's legend and, with MVCC, the backlog of garbage collection.
fn notes(engine: &EngineView) -> impl IntoView + use<> {
    let legend = match engine.layout {
        Some(EngineLayout::Lsm(_)) => lsm::LEGEND,
        Some(EngineLayout::Btree(_)) => btree::LEGEND,
        None => &[],
    };
    let legend = legend.iter().map(|(class, label)| view! { <li class=*class>{*label}</li> });
    view! {
        <ul class="figure-legend" aria-label="Legend">{legend.collect_view()}</ul>
        {engine.versions.map(|VersionCounts { retained, above_watermark }| {
            view! {
                <p data-role="engine-versions">
                    {format!(
                        "Versions retained: {retained}. \
                         Writes above the GC watermark: {above_watermark}."
                    )}
                </p>
            }
        })}
    }
}

fn cost_rows(engine: &EngineView) -> impl IntoView + use<> {
    let rows = labels::AMPLIFICATIONS.iter().enumerate().map(|(index, (name, description))| {
        let labels::Amplification { measured, expected } = labels::amplification(engine, index);
        view! {
            <tr>
                <th scope="row" title=*description>{*name}<small>{*description}</small></th>
                <td>{measured}</td>
                <td>{expected}</td>
            </tr>
        }
    });
    rows.collect_view()
}

/// A labelled progress bar below a diagram.
struct Gauge {
    label: String,
    /// `None` for a background task that is idle.
    value: Option<PartOfTotal>,
}

const GAUGE_GAP: f64 = 8.0;
const GAUGE_LABEL_HEIGHT: f64 = 20.0;
const GAUGE_TRACK_HEIGHT: f64 = 5.0;
const GAUGE_ROW_HEIGHT: f64 = 28.0;

/// Appends a row of gauges to the bottom of a figure.
fn draw_gauges<const COUNT: usize>(figure: &mut Figure, width: f64, gauges: [Gauge; COUNT]) {
    let pitch = (width + GAUGE_GAP) / gauges.len() as f64;
    for (index, Gauge { label, value }) in gauges.into_iter().enumerate() {
        let track = Rect {
            x: index as f64 * pitch,
            y: figure.height + GAUGE_LABEL_HEIGHT,
            width: pitch - GAUGE_GAP,
            height: GAUGE_TRACK_HEIGHT,
        };
        let filled = value.map_or(0.0, |PartOfTotal { part, total }| labels::fraction(part, total));
        let label = if value.is_some() { label } else { format!("{label} idle") };
        figure.text("start small", track.x, track.y - GAUGE_LABEL_HEIGHT / 2.0, label);
        figure.rect("trough", track, 2.0);
        figure.rect("solid", Rect { width: track.width * filled, ..track }, 2.0);
    }
    figure.height += GAUGE_ROW_HEIGHT;
}
