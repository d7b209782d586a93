//! The stage: the page's main drawing area, which gives each cluster a rectangular frame.
//!
//! Each lab draws its own clusters, in two layers: an SVG drawing and an HTML
//! overlay. The stage stacks the layers of all labs. `Sheets` adds the clusters that are tables
//! rather than drawings. The crate's documentation defines the terms.

use leptos::html;
use leptos::prelude::*;

use super::sheet::{SheetMargins, Sheets};
use crate::panels::empty_stage::EmptyStage;
use shardlab_layout::point::{Rect, Size, area_beside_sheets, format_px, split_grid};
use shardlab_layout::unit;
use shardlab_ui::lab::{LabUi, StageContext, StageLayers};
use shardlab_ui::player::Player;
use shardlab_ui::widgets::measure::use_element_size;

/// No cluster is drawn in an area narrower or lower than this.
const MIN_DRAWING_PX: f64 = 40.0;

/// The division of the stage's area among the clusters.
#[derive(Clone, Copy)]
struct StageLayout {
    /// The frame of each drawn cluster, by cluster index. Empty if the stage is too small.
    cluster_bounds: Memo<Vec<Rect>>,
    sheet_margins: Memo<SheetMargins>,
}

impl StageLayout {
    fn watch(player: Player, size: Memo<Size>, thumbnail: bool) -> Self {
        let cluster_count = player.watch_text(|session| session.scenario().clusters.len());
        let sheet_clusters = player.watch_text(move |session| {
            let lab_uis = player.labs.used_by(session).filter(|lab_ui| lab_ui.sheet.is_some());
            lab_uis.flat_map(|lab_ui| (lab_ui.clusters)(session)).collect::<Vec<usize>>()
        });
        let has_declarations =
            player.watch_text(|session| session.scenario().declared_names().next().is_some());
        let drawn_clusters = Memo::new(move |_| {
            let sheet_clusters = sheet_clusters.get();
            let clusters = 0..cluster_count.get();
            clusters.filter(|cluster| !sheet_clusters.contains(cluster)).collect::<Vec<usize>>()
        });
        // Sheets lie on top of the drawings, so a stage that has both must divide its area.
        let is_divided = Memo::new(move |_| {
            let has_sheets = has_declarations.get() || !sheet_clusters.with(Vec::is_empty);
            has_sheets && !drawn_clusters.with(Vec::is_empty)
        });
        let drawing_area = Memo::new(move |_| {
            let Size { width, height } = size.get();
            if is_divided.get() {
                area_beside_sheets(width, height, thumbnail)
            } else {
                Rect { width, height, ..Rect::default() }
            }
        });
        let sheet_margins = Memo::new(move |_| {
            let area = drawing_area.get();
            if !is_divided.get() {
                SheetMargins::default()
            } else if area.width < size.get().width {
                // The drawings are on the left, and the sheets beside them.
                SheetMargins { top: 0.0, left: area.width }
            } else {
                SheetMargins { top: area.height, left: 0.0 }
            }
        });
        let cluster_bounds = Memo::new(move |_| {
            let area = drawing_area.get();
            if area.width < MIN_DRAWING_PX || area.height < MIN_DRAWING_PX {
                return Vec::new();
            }
            // The entries of the clusters that are sheets are never used.
            let mut bounds = vec![area; cluster_count.get()];
            let drawn_clusters = drawn_clusters.get();
            let frames = split_grid(area.width, area.height, drawn_clusters.len());
            for (cluster, frame) in drawn_clusters.into_iter().zip(frames) {
                bounds[cluster] = frame;
            }
            bounds
        });
        Self { cluster_bounds, sheet_margins }
    }
}

/// The indices of the labs that have layers on the stage. Rebuilding the layers drops the keyboard
/// focus, so the list changes only if an edit requires a lab that it lacks.
fn watch_drawn_labs(player: Player) -> Memo<Vec<usize>> {
    Memo::new(move |previous: Option<&Vec<usize>>| {
        player.text.track();
        let loaded = player.labs.loaded();
        let is_used =
            |lab: &usize| player.read(|session| player.labs.view(*lab).is_used_by(session));
        match previous {
            Some(drawn) if loaded.iter().all(|lab| drawn.contains(lab) || !is_used(lab)) => {
                drawn.clone()
            }
            _ => loaded,
        }
    })
}

#[component]
pub fn Stage(
    player: Player,
    /// A non-interactive thumbnail without titles or node labels.
    #[prop(optional)]
    thumbnail: bool,
) -> impl IntoView {
    let stage_ref = NodeRef::<html::Div>::new();
    let size = use_element_size(stage_ref);
    let StageLayout { cluster_bounds, sheet_margins } = StageLayout::watch(player, size, thumbnail);
    let frame_count = Memo::new(move |_| cluster_bounds.with(Vec::len));
    let stage_context = move |lab_ui: &'static LabUi| {
        let lab_clusters = player.watch_text(lab_ui.clusters);
        let clusters = Memo::new(move |_| {
            let frame_count = frame_count.get();
            lab_clusters.with(|lab_clusters| {
                lab_clusters
                    .iter()
                    .copied()
                    .filter(|cluster| *cluster < frame_count)
                    .collect::<Vec<_>>()
            })
        });
        StageContext { player, thumbnail, clusters, cluster_bounds, size }
    };
    let drawn_labs = watch_drawn_labs(player);
    let (width, height) = (move || size.get().width, move || size.get().height);
    let layers = move |labs: Vec<usize>| {
        let layers_of = |index| {
            let lab_ui = player.labs.view(index);
            let StageLayers { drawing, overlay } = (lab_ui.stage)(stage_context(lab_ui));
            (drawing, overlay)
        };
        let (drawings, overlays): (Vec<_>, Vec<_>) =
            untrack(|| labs.into_iter().map(layers_of).unzip());
        view! {
            <svg
                class="stage-drawing"
                role=if thumbnail { "img" } else { "group" }
                aria-label="Stage"
                width=move || format_px(width())
                height=move || format_px(height())
                on:click=move |_| player.clear_selection()
            >
                <PatternDefs />
                {drawings}
            </svg>
            {overlays}
        }
    };
    view! {
        <div class="stage" class:small=thumbnail node_ref=stage_ref data-role="stage">
            <For each=move || [drawn_labs.get()] key=Clone::clone children=layers />
            <Sheets player=player thumbnail=thumbnail margins=sheet_margins />
            <Show when=move || !thumbnail><EmptyStage player=player /></Show>
            <SimulationProgress player=player />
            <Show when=move || width() == 0.0>
                <p class="visually-hidden">"The stage is being laid out."</p>
            </Show>
        </div>
    }
}

/// Shown while the simulation, or its computation of key owners, catches up with the time that the
/// user has jumped to.
#[component]
pub fn SimulationProgress(player: Player) -> impl IntoView {
    let progress = Memo::new(move |_| player.progress.get());
    let is_waiting =
        Memo::new(move |_| progress.with(Option::is_some) && player.halted_at.get().is_none());
    let percent = move || {
        progress.with(|progress| progress.map_or(0, |work| work.done * 100 / work.total.max(1)))
    };
    // `None` during startup, when there is no picture to keep in view.
    let seek_target = Memo::new(move |_| {
        progress.track();
        player.read(|session| session.startup_progress().is_none().then(|| session.seek_target().0))
    });
    let label = move || match seek_target.get() {
        Some(micros) => format!("Simulating to {} …", unit::time(micros as f64)),
        None => "Simulating …".to_owned(),
    };
    view! {
        <Show when=move || is_waiting.get()>
            <div class="preparing" class:seeking=move || seek_target.get().is_some() role="status"
                data-role="preparing" data-pending>
                <p>{label}</p>
                <progress aria-label="Simulation progress" max="100" value=percent></progress>
                <button type="button" class="button small" title="Cancel (Esc)"
                    data-role="preparing-cancel" on:click=move |_| player.cancel_pending_work()>
                    "Cancel"
                </button>
            </div>
        </Show>
    }
}

/// The lab's explanation and controls while the run is halted before a long-running statement.
#[component]
pub fn HaltNotice(player: Player) -> impl IntoView {
    let lab_index = Memo::new(move |_| {
        let handles_halt = |lab_ui: &LabUi| {
            lab_ui.halted_view.is_some() && player.read(|session| lab_ui.is_used_by(session))
        };
        let is_halted = player.halted_at.get().is_some();
        if is_halted { player.labs.views().position(handles_halt) } else { None }
    });
    move || {
        let lab_ui = player.labs.view(lab_index.get()?);
        lab_ui.halted_view.map(|view| untrack(|| view(player)))
    }
}

/// SVG patterns that convey state without relying on color.
#[component]
pub(crate) fn PatternDefs() -> impl IntoView {
    view! {
        <defs>
            <pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse"
                patternTransform="rotate(45)">
                <rect width="6" height="6" class="hatch-background"></rect>
                <line x1="0" y1="0" x2="0" y2="6" class="hatch-line"></line>
            </pattern>
        </defs>
    }
}
