//! The rows that the selected query returned, one page at a time.
//!
//! Only the rows of the visible page are fetched from the simulation and formatted, so a large
//! result costs no more to show than a small one.

use leptos::prelude::*;
use shardlab_lab_sql::view::statement_view::ResultColumnView;
use shardlab_lab_sql::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;

use super::selection::Selection;

const PAGE_ROWS: usize = 8;

/// The label of each paging button, and the pages by which it moves. A move stops at either end.
const PAGE_STEPS: [(&str, isize); 4] =
    [("First", isize::MIN), ("Previous", -1), ("Next", 1), ("Last", isize::MAX)];

/// The page to which the user has turned. Any other statement starts at its first page.
#[derive(Clone, Copy, Default)]
struct ChosenPage {
    statement_seq: Option<u32>,
    page: usize,
}

pub(super) fn result_table(selection: Selection) -> impl IntoView {
    let Selection { player, statement, .. } = selection;
    let row_count = move || {
        unsubscribe_on_cleanup();
        statement.read().as_ref().map_or(0, |result| result.row_count)
    };
    let columns = move || {
        unsubscribe_on_cleanup();
        statement.read().as_ref().map_or_default(|result| result.columns.clone())
    };
    let chosen = RwSignal::new(ChosenPage::default());
    let last_page = move || row_count().saturating_sub(1) / PAGE_ROWS;
    let page = move || {
        unsubscribe_on_cleanup();
        let ChosenPage { statement_seq, page } = chosen.get();
        // An edit can shorten the result without changing its sequence number.
        if statement_seq == selection.seq() { page.min(last_page()) } else { 0 }
    };
    let visible_range = move || {
        let first_row = page() * PAGE_ROWS;
        first_row..row_count().min(first_row + PAGE_ROWS)
    };
    let visible_rows = player.watch_text(move |session| {
        selection.seq().map_or_default(|seq| view_model::result_rows(session, seq, visible_range()))
    });
    let header = |ResultColumnView { name, is_numeric }| {
        view! {
            <th scope="col" class:number=is_numeric>{name}</th>
        }
    };
    let rows = move || {
        let is_numeric: Vec<bool> = columns().into_iter().map(|column| column.is_numeric).collect();
        visible_rows.get().into_iter().map(|cells| row(cells, &is_numeric)).collect_view()
    };
    let range_label = move || {
        let range = visible_range();
        let [from, to, total] = [range.start + 1, range.end, row_count()]
            .map(|number| unit::with_commas(number as u64));
        format!("Rows {from} to {to} of {total}")
    };
    let page_button = move |(label, step): (&'static str, isize)| {
        let target = move || usize::saturating_add_signed(page(), step).min(last_page());
        let turn =
            move |_| chosen.set(ChosenPage { statement_seq: selection.seq(), page: target() });
        view! {
            <button type="button" class="link" data-page=label
                aria-disabled=move || (target() == page()).to_string()
                on:click=turn
            >
                {label}
            </button>
        }
    };
    let has_pages = move || row_count() > PAGE_ROWS;
    view! {
        <div class="sql-result" tabindex="0" role="group" aria-label="Query result"
            data-role="sql-result"
        >
            <table>
                <thead><tr>{move || columns().into_iter().map(header).collect_view()}</tr></thead>
                <tbody>{rows}</tbody>
            </table>
        </div>
        <Show when=has_pages>
            <div class="sql-toolbar sql-pager">
                <div class="button-row">{PAGE_STEPS.map(page_button)}</div>
                <span class="muted" data-role="sql-row-range">{range_label}</span>
            </div>
        </Show>
    }
}

/// `is_numeric` says for each column whether it holds numbers, which are aligned differently.
fn row(cells: Vec<String>, is_numeric: &[bool]) -> impl IntoView + use<> {
    let cells = cells.into_iter().zip(is_numeric);
    let cells = cells.map(|(cell, is_number)| view! { <td class:number=*is_number>{cell}</td> });
    view! { <tr>{cells.collect_view()}</tr> }
}
