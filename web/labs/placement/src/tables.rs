//! The panels that show a scenario's vertically partitioned tables on the stage.
//!
//! Vertical partitioning splits a table's columns into groups that are stored apart, so that a
//! query reads only the groups that it needs. A panel lists the groups and what each query saves.
//! It is a *sheet* in the terms of `LabUi`: HTML that takes the place of a drawing.

use leptos::prelude::*;

use shardlab_lab_placement::system::tables::view_model::{
    ColumnGroupView, ColumnLayoutView, QueryCostView, column_layouts,
};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::chart::Tables;

/// One sheet for each table. A thumbnail omits the queries.
pub(crate) fn sheets(player: Player, thumbnail: bool) -> AnyView {
    let layouts = player.watch(|session| column_layouts(session.scenario()));
    let sheet = move |layout| column_layout_sheet(layout, thumbnail);
    (move || layouts.get().into_iter().map(sheet).collect_view()).into_any()
}

/// A table's column groups, and the bytes each query reads before and after partitioning.
fn column_layout_sheet(layout: ColumnLayoutView, thumbnail: bool) -> impl IntoView {
    // The first column is the key, which every group stores. The first group is the unpartitioned
    // table and is not listed.
    let key_column = layout.columns.first().map_or_default(|column| column.name.clone());
    let group = move |group: &ColumnGroupView| {
        let names = [std::slice::from_ref(&key_column), &group.columns].concat().join(" ");
        let page_density = match group.rows_per_page {
            // No row fits on one page.
            0 => format!("{} pages per row", group.pages_per_row),
            1 => "1 row per page".to_owned(),
            rows => format!("{rows} rows per page"),
        };
        let pages = unit::with_commas(group.pages);
        let noun = if group.pages == 1 { "page" } else { "pages" };
        let size = format!("{page_density}, {pages} {noun}");
        view! { <li><code>{names}</code><span>{size}</span></li> }
    };
    // The sizes are means over the table's queries.
    let summary = format!(
        "{} before partitioning, {} after",
        format_bytes(layout.bytes_read.before),
        format_bytes(layout.bytes_read.after)
    );
    view! {
        <section class="sheet" data-sheet="columns">
            <h3>{layout.name}</h3>
            <p class="muted">{format!("A query reads {summary}.")}</p>
            <ul class="columns">{layout.groups.iter().skip(1).map(group).collect_view()}</ul>
            {(!thumbnail)
                .then(|| view! {
                    <Tables title="Bytes read"><table class="metrics">
                        <thead><tr>
                            <th scope="col">"Query"</th>
                            <th scope="col">"Before"</th>
                            <th scope="col">"After"</th>
                        </tr></thead>
                        <tbody>{layout.queries.iter().map(query_row).collect_view()}</tbody>
                    </table></Tables>
                })}
        </section>
    }
}

fn query_row(query: &QueryCostView) -> impl IntoView + use<> {
    let scan_suffix = if query.is_full_scan { " of all rows" } else { "" };
    // The query's share of the workload is stored in millionths.
    let share = unit::percent(f64::from(query.share) / 1e6);
    let label = format!("{share} {}{scan_suffix}", query.columns.join(" "));
    view! {
        <tr>
            <th scope="row">{label}</th>
            <td>{format_bytes(query.bytes_read.before)}</td>
            <td>{format_bytes(query.bytes_read.after)}</td>
        </tr>
    }
}

fn format_bytes(count: u64) -> String {
    unit::bytes(count as f64)
}
