//! Sheets: HTML sections in the page's main drawing area. A sheet shows either a cluster, rendered
//! by its lab, or an object that the scenario declares, such as a vertically partitioned table.
//!
//! Sheets are normally stacked. A lab whose clusters are whole system *designs* has large sheets,
//! so above `MAX_STACKED_DESIGNS` of them only one is shown, with buttons to choose it.

use leptos::prelude::*;
use serde::Serialize;
use shardlab_ui::lab::{Labs, MAX_STACKED_DESIGNS};

use shardlab_layout::point::format_px;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

/// The space, in pixels, that the sheets leave free for the stage's drawings and their controls.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct SheetMargins {
    pub top: f64,
    pub left: f64,
}

impl SheetMargins {
    fn to_css(self) -> String {
        let [top, left] = [self.top, self.left].map(format_px);
        format!("{top}px 0 0 {left}px")
    }
}

/// A cluster that is shown as a sheet.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize)]
struct SheetId {
    /// The index in `Labs::entries` of the lab that renders it.
    lab: usize,
    cluster: usize,
}

/// A cluster that the design picker offers.
#[derive(Clone, PartialEq, Serialize)]
struct Design {
    cluster: usize,
    name: String,
}

fn cluster_sheets(labs: &Labs, session: &Session) -> Vec<SheetId> {
    let mut sheets = Vec::new();
    for (lab, lab_ui) in labs.views().enumerate() {
        if lab_ui.sheet.is_some() {
            let clusters = (lab_ui.clusters)(session).into_iter();
            sheets.extend(clusters.map(|cluster| SheetId { lab, cluster }));
        }
    }
    sheets
}

/// The designs to choose among, or none if they are few enough to stack.
fn designs_to_pick(labs: &Labs, session: &Session) -> Vec<Design> {
    let lab_uis = labs.used_by(session).filter(|lab_ui| lab_ui.compares_designs);
    let designs: Vec<Design> = lab_uis
        .flat_map(|lab_ui| (lab_ui.clusters)(session))
        .map(|cluster| Design { cluster, name: session.scenario().clusters[cluster].name.clone() })
        .collect();
    if designs.len() > MAX_STACKED_DESIGNS { designs } else { Vec::new() }
}

#[component]
pub fn Sheets(
    player: Player,
    /// Shows only the heading and the diagram.
    thumbnail: bool,
    margins: Memo<SheetMargins>,
) -> impl IntoView {
    let sheets = player.watch(move |session| cluster_sheets(player.labs, session));
    let designs = player.watch_text(move |session| designs_to_pick(player.labs, session));
    let chosen_position = RwSignal::new(0_usize);
    let is_shown = move |cluster: usize| {
        let designs = designs.read();
        let position = designs.iter().position(|design| design.cluster == cluster);
        // An edit may have removed the chosen design, in which case the last one is shown.
        position.is_none_or(|position| position == chosen_position.get().min(designs.len() - 1))
    };
    let design_button = move |(position, Design { cluster, name }): (usize, Design)| {
        view! {
            <button type="button" data-design=name.clone()
                aria-pressed=move || is_shown(cluster).to_string()
                on:click=move |_| chosen_position.set(position)>{name.clone()}</button>
        }
    };
    let has_declarations =
        player.watch(|session| session.scenario().declared_names().next().is_some());
    let loaded_labs = player.watch_text(move |_| player.labs.loaded());
    let declaration_sheets = move |lab: usize| {
        player.labs.view(lab).declaration_sheets.map(|render| untrack(|| render(player, thumbnail)))
    };
    // A sheet's controls depend on its position among the others, so its key includes them all.
    let key = move |sheet: &SheetId| (*sheet, sheets.get_untracked());
    let shown_sheets =
        move || sheets.get().into_iter().filter(move |sheet| is_shown(sheet.cluster));
    let sheet = move |SheetId { lab, cluster }: SheetId| {
        player.labs.view(lab).sheet.map(|sheet| untrack(|| sheet(player, cluster, thumbnail)))
    };
    view! {
        <Show when=move || !sheets.with(Vec::is_empty) || has_declarations.get()>
            <div class="sheets" class:small=thumbnail style:margin=move || margins.get().to_css()
                tabindex=(!thumbnail).then_some("0") role="group" aria-label="Sheets">
                <Show when=move || !thumbnail && !designs.read().is_empty()>
                    <div class="design-picker">
                        <div class="switch" role="group" aria-label="Cluster">
                            {move || designs.get().into_iter().enumerate().map(design_button).collect_view()}
                        </div>
                    </div>
                </Show>
                <For each=shown_sheets key=key children=sheet />
                <For each=move || loaded_labs.get() key=|lab| *lab children=declaration_sheets />
            </div>
        </Show>
    }
}
