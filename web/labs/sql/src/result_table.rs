//! Query results, one page at a time.

use leptos::prelude::*;
use shardlab_lab_sql::view_model;
use shardlab_layout::unit;

use crate::history::Selection;

const PAGE_ROWS: usize = 8;

pub(crate) fn result_table(selection: Selection) -> impl IntoView {
    let Selection { player, statement, .. } = selection;
    let row_count = move || statement.read().as_ref().map_or(0, |it| it.row_count);
    let columns =
        move || statement.read().as_ref().map(|it| it.columns.clone()).unwrap_or_default();
    // A statement and its page. Any other statement starts at its first page.
    let chosen = RwSignal::new((None, 0));
    let page = move || chosen.with(|(seq, page)| if *seq == selection.seq() { *page } else { 0 });
    let window = move || page() * PAGE_ROWS..row_count().min((page() + 1) * PAGE_ROWS);
    let visible_rows = player.watch_text(move |session| {
        selection
            .seq()
            .map(|seq| view_model::result_rows(session, seq, window()))
            .unwrap_or_default()
    });
    let header = |(name, is_number): (String, bool)| view! { <th scope="col" class:number=is_number>{name}</th> };
    let rows = move || {
        let columns = columns();
        visible_rows.get().into_iter().map(|cells| row(cells, &columns)).collect_view()
    };
    let range_label = move || {
        let [from, to, total] =
            [window().start + 1, window().end, row_count()].map(|it| unit::with_commas(it as u64));
        format!("Rows {from} to {to} of {total}")
    };
    let page_button = move |(label, step): (&'static str, isize)| {
        let last = move || row_count().saturating_sub(1) / PAGE_ROWS;
        let target = move || usize::saturating_add_signed(page(), step).min(last());
        view! {
            <button type="button" class="link" data-page=label aria-disabled=move || (target() == page()).to_string()
                on:click=move |_| chosen.set((selection.seq(), target()))>{label}</button>
        }
    };
    let steps = [("First", isize::MIN), ("Previous", -1), ("Next", 1), ("Last", isize::MAX)];
    let has_pages = move || row_count() > PAGE_ROWS;
    view! {
        <div class="sql-result" tabindex="0" role="group" aria-label="Query result" data-role="sql-result">
            <table>
                <thead><tr>{move || columns().into_iter().map(header).collect_view()}</tr></thead>
                <tbody>{rows}</tbody>
            </table>
        </div>
        <Show when=has_pages>
            <div class="sql-toolbar">
                <span class="muted" data-role="sql-row-range">{range_label}</span>
                <div class="button-row">{steps.map(page_button)}</div>
            </div>
        </Show>
    }
}

fn row(cells: Vec<String>, columns: &[(String, bool)]) -> impl IntoView + use<> {
    let cells = cells.into_iter().zip(columns);
    let cells =
        cells.map(|(cell, (_, is_number))| view! { <td class:number=*is_number>{cell}</td> });
    view! { <tr>{cells.collect_view()}</tr> }
}
