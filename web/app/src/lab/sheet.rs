//! Sheets: HTML sections in the page's main drawing area. A sheet shows either a cluster, rendered
//! by its lab, or the column groups of a vertically partitioned table.

use leptos::prelude::*;
use shardlab_ui::lab::MAX_STACKED_DESIGNS;

use shardlab_layout::point::format_px;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{ColumnGroupView, ColumnLayoutView, QueryCostView, Session};
use shardlab_ui::views::chart::Tables;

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
    let tables = player.watch(Session::column_layouts);
    // A sheet's controls depend on its position among the others, so its key includes them all.
    let key = move |sheet: &(usize, usize)| (*sheet, clusters.get_untracked());
    let sheet = move |(lab, cluster): (usize, usize)| {
        player.labs.views[lab].sheet.map(|sheet| untrack(|| sheet(player, cluster, thumbnail)))
    };
    view! {
        <Show when=move || !clusters.with(Vec::is_empty) || !tables.with(Vec::is_empty)>
            <div class="sheets" class:small=thumbnail style:margin=move || margins.get().to_css() tabindex=(!thumbnail).then_some("0") role="group" aria-label="Sheets">
                <Show when=move || !thumbnail && !designs.read().is_empty()>
                    <div class="design-picker"><div class="switch" role="group" aria-label="Cluster">{move || designs.get().into_iter().enumerate().map(design_button).collect_view()}</div></div>
                </Show>
                <For each=move || clusters.get().into_iter().filter(move |it| is_shown(it.1)) key=key children=sheet />
                {move || tables.get().into_iter().map(|layout| column_layout_sheet(layout, thumbnail)).collect_view()}
            </div>
        </Show>
    }
}

/// A table's column groups, and the bytes each query reads before and after partitioning.
fn column_layout_sheet(layout: ColumnLayoutView, thumbnail: bool) -> impl IntoView {
    // The first column is the key, which every group stores. The first group is the unpartitioned
    // table and is not listed.
    let key_column = layout.columns.first().map(|(name, _)| name.clone()).unwrap_or_default();
    let group = move |group: &ColumnGroupView| {
        let names = [std::slice::from_ref(&key_column), &group.columns].concat().join(" ");
        let page_density = match (group.rows_per_page, group.pages_per_row) {
            (0, pages) => format!("{pages} pages per row"),
            (rows, _) => format!("{rows} rows per page"),
        };
        let pages = unit::with_commas(group.pages);
        view! { <li><code>{names}</code><span>{format!("{page_density}, {pages} pages")}</span></li> }
    };
    let (bytes_before, bytes_after) = layout.bytes_read;
    let summary = format!(
        "{} before partitioning, {} after",
        format_bytes(bytes_before),
        format_bytes(bytes_after)
    );
    view! {
        <section class="sheet" data-sheet="columns">
            <h3>{layout.name}</h3>
            <p class="muted">{format!("A query reads {summary}.")}</p>
            <ul class="columns">{layout.groups.iter().skip(1).map(group).collect_view()}</ul>
            {(!thumbnail)
                .then(|| view! {
                    <Tables title="Bytes read"><table class="metrics">
                        <thead><tr><th scope="col">"Query"</th><th scope="col">"Before"</th><th scope="col">"After"</th></tr></thead>
                        <tbody>{layout.queries.iter().map(query_row).collect_view()}</tbody>
                    </table></Tables>
                })}
        </section>
    }
}

fn query_row(query_row: &QueryCostView) -> impl IntoView + use<> {
    let scan_suffix = if query_row.is_full_scan { " of all rows" } else { "" };
    // The query's share of the workload is stored in millionths.
    let share = unit::percent(f64::from(query_row.share) / 1e6);
    let label = format!("{share} {}{scan_suffix}", query_row.columns.join(" "));
    let (bytes_before, bytes_after) = query_row.bytes_read;
    view! {
        <tr><th scope="row">{label}</th><td>{format_bytes(bytes_before)}</td><td>{format_bytes(bytes_after)}</td></tr>
    }
}

fn format_bytes(count: u64) -> String {
    unit::bytes(count as f64)
}
