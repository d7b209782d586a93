//! Sheets: HTML sections in the page's main drawing area. A sheet shows either a cluster, rendered
//! by its lab, or an object that the scenario declares, such as a vertically partitioned table.

use leptos::prelude::*;
use shardlab_ui::lab::MAX_STACKED_DESIGNS;

use shardlab_layout::point::format_px;
use shardlab_ui::player::Player;

/// The space, in pixels, that the sheets leave free for the stage's drawings and their controls.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct SheetMargins {
    pub top: f64,
    pub bottom: f64,
    pub left: f64,
}

impl SheetMargins {
    fn to_css(self) -> String {
        let [top, bottom, left] = [self.top, self.bottom, self.left].map(format_px);
        format!("{top}px 0 {bottom}px {left}px")
    }
}

#[component]
pub fn Sheets(
    player: Player,
    /// Shows only the heading and the diagram.
    thumbnail: bool,
    margins: Memo<SheetMargins>,
) -> impl IntoView {
    // The (lab index, cluster index) of each cluster whose lab renders a sheet.
    let clusters = player.watch(move |session| {
        let sheets = player
            .labs
            .views
            .iter()
            .copied()
            .enumerate()
            .filter(|(_, lab_ui)| lab_ui.sheet.is_some());
        sheets
            .flat_map(|(lab_index, lab_ui)| {
                (lab_ui.clusters)(session).into_iter().map(move |cluster| (lab_index, cluster))
            })
            .collect::<Vec<_>>()
    });
    let designs = player.watch_text(move |session| {
        let labs = player.labs.used_by(session).filter(|it| it.compares_designs);
        let all = Vec::from_iter(
            labs.flat_map(|it| (it.clusters)(session))
                .map(|it| (it, session.scenario().clusters[it].name.clone())),
        );
        if all.len() > MAX_STACKED_DESIGNS { all } else { Vec::new() }
    });
    let chosen = RwSignal::new(0);
    let is_shown = move |cluster| {
        let designs = designs.read();
        designs
            .iter()
            .position(|it| it.0 == cluster)
            .is_none_or(|it| it == chosen.get().min(designs.len() - 1))
    };
    let design_button = move |(position, (cluster, name)): (usize, (usize, String))| {
        view! {
                <button type="button" data-design=name.clone() aria-pressed=move || is_shown(cluster).to_string() on:click=move |_| chosen.set(position)>{name.clone()}</button>
        }
    };
    let has_declarations =
        player.watch(|session| session.scenario().declared_names().next().is_some());
    let declaration_sheets = move || {
        let renderers = player.labs.views.iter().filter_map(|lab_ui| lab_ui.declaration_sheets);
        renderers.map(|render| untrack(|| render(player, thumbnail))).collect_view()
    };
    // A sheet's controls depend on its position among the others, so its key includes them all.
    let key = move |sheet: &(usize, usize)| (*sheet, clusters.get_untracked());
    let sheet = move |(lab, cluster): (usize, usize)| {
        player.labs.views[lab].sheet.map(|sheet| untrack(|| sheet(player, cluster, thumbnail)))
    };
    view! {
        <Show when=move || !clusters.with(Vec::is_empty) || has_declarations.get()>
            <div class="sheets" class:small=thumbnail style:margin=move || margins.get().to_css() tabindex=(!thumbnail).then_some("0") role="group" aria-label="Sheets">
                <Show when=move || !thumbnail && !designs.read().is_empty()>
                    <div class="design-picker"><div class="switch" role="group" aria-label="Cluster">{move || designs.get().into_iter().enumerate().map(design_button).collect_view()}</div></div>
                </Show>
                <For each=move || clusters.get().into_iter().filter(move |it| is_shown(it.1)) key=key children=sheet />
                {declaration_sheets}
            </div>
        </Show>
    }
}
