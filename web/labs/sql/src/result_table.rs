//! A virtualized table of query results: only visible rows are rendered.

use leptos::html;
use leptos::prelude::*;
use shardlab_lab_sql::statement_view::StatementView;
use shardlab_lab_sql::view_model;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use web_sys::KeyboardEvent;

const VISIBLE_ROWS: usize = 9;
const ROW_HEIGHT_PX: usize = 24;
/// Browsers limit element height. Taller results are compressed into this scroll range.
const MAX_HEIGHT_PX: usize = 8_000_000;

#[component]
pub(crate) fn ResultTable(player: Player, statement: Memo<Option<StatementView>>) -> impl IntoView {
    // A statement is identified by the sequence number of its completion event.
    let seq = Memo::new(move |_| statement.read().as_ref().map(|it| it.event.0));
    let row_count = move || statement.read().as_ref().map_or(0, |it| it.row_count);
    let columns =
        move || statement.read().as_ref().map(|it| it.columns.clone()).unwrap_or_default();
    let viewport = NodeRef::<html::Div>::new();
    let scroll_fraction = RwSignal::new(0.0);
    let first_row = Memo::new(move |_| {
        f64::round(scroll_fraction.get() * row_count().saturating_sub(VISIBLE_ROWS) as f64) as usize
    });
    let visible_rows = player.watch(move |session| {
        let window = first_row.get()..first_row.get() + VISIBLE_ROWS;
        seq.get().map(|seq| view_model::result_rows(session, seq, window)).unwrap_or_default()
    });
    // Each statement starts at its first row.
    Effect::new(move || {
        seq.track();
        if let Some(viewport) = viewport.get_untracked()
            && scroll_fraction.get_untracked() > 0.0
        {
            viewport.set_scroll_top(0);
            scroll_fraction.set(0.0);
        }
    });
    let on_scroll = move |_| {
        let Some(viewport) = viewport.get_untracked() else { return };
        // One pixel of slack lets a rounded scroll position still reach the last row.
        let range = (viewport.scroll_height() - viewport.client_height() - 1).max(1);
        scroll_fraction.set((f64::from(viewport.scroll_top()) / f64::from(range)).min(1.0));
    };
    // Keep scrolling keys from also triggering the page's playback shortcuts.
    let on_keydown = move |event: KeyboardEvent| {
        let key = event.key();
        if matches!(&*key, "Home" | "End" | "ArrowLeft" | "ArrowRight" | " ") {
            event.stop_propagation();
        }
        // Jump directly: smooth scrolling over millions of pixels may stop short while rows change.
        if let ("Home" | "End", Some(it)) = (&*key, viewport.get_untracked()) {
            event.prevent_default();
            it.set_scroll_top(if key == "End" { it.scroll_height() } else { 0 });
        }
    };
    let header = |(name, is_number): (String, bool)| view! { <th scope="col" class:number=is_number>{name}</th> };
    let rows = move || {
        let columns = columns();
        let rows = (first_row.get()..).zip(visible_rows.get()).map(|(index, cells)| {
            let cells = cells.into_iter().zip(&columns);
            let cells = cells
                .map(|(cell, (_, is_number))| view! { <td class:number=*is_number>{cell}</td> });
            // ARIA rows are numbered from 1, and the header is the first.
            view! { <tr aria-rowindex=index + 2>{cells.collect_view()}</tr> }
        });
        rows.collect_view()
    };
    let row_range_label = move || {
        let [total, from, to] = [row_count(), first_row.get() + 1, first_row.get() + VISIBLE_ROWS]
            .map(|it| unit::with_commas(it as u64));
        let text = format!("Rows {from} to {to} of {total}");
        (row_count() > VISIBLE_ROWS)
            .then(|| view! { <p class="muted" data-role="sql-row-range">{text}</p> })
    };
    view! {
        <div class="sql-result" tabindex="0" role="region" aria-label="Query result" data-role="sql-result"
            node_ref=viewport on:scroll=on_scroll on:keydown=on_keydown>
            <div style:height=move || format!("{}px", ((row_count() + 1) * ROW_HEIGHT_PX).min(MAX_HEIGHT_PX))>
                <table aria-rowcount=move || row_count() + 1>
                    <thead><tr aria-rowindex="1">{move || columns().into_iter().map(header).collect_view()}</tr></thead>
                    <tbody>{rows}</tbody>
                </table>
            </div>
        </div>
        {row_range_label}
    }
}
