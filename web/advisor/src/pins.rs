//! The section of the page that lists the design table by table. Each row can open a `PinEditor`. A
//! schema may have thousands of tables, so the list has a filter and grows on request.

use leptos::prelude::*;
use shardlab_advisor_model::{Placement, TableDesign};
use shardlab_layout::unit;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;

use crate::pin_editor::PinEditor;
use crate::report::fold;
use crate::state::State;

/// The number of rows at first. Each press of "Show more tables" doubles it.
const PAGE_ROWS: usize = 20;

pub(crate) fn section(state: State) -> AnyView {
    let filter = RwSignal::new(String::new());
    let limit = RwSignal::new(PAGE_ROWS);
    let matches = Memo::new(move |_| matching_tables(state, &filter.read().trim().to_lowercase()));
    let visible = move || matches.get().into_iter().take(limit.get());
    let has_more = move || matches.read().len() > limit.get();
    let caption = move || {
        let total = state.with_answer(|answer| answer.tables.len());
        let routed = state.with_answer(|answer| answer.single_shard_share).map(|share| {
            format!(" An estimated {} of the calls use one shard.", unit::percent(share))
        });
        format!("Showing {} of {total}.{}", visible().len(), routed.unwrap_or_default())
    };
    let note = Signal::derive(move || match state.options.read().pins.len() {
        0 => "Overrule a table’s placement or key".to_owned(),
        count => format!("{} pinned", unit::quantity(count as u64, "tables")),
    });
    let content = view! {
        <p>"Fix a table’s placement, key or global indexes. The advisor searches again \
            for the rest."</p>
        <div class="advisor-form">
            <input class="field" type="search" aria-label="Filter tables"
                placeholder="Filter by table or key"
                data-role="advisor-filter" bind:value=filter />
            <Button label="Unpin all"
                disabled=Signal::derive(move || state.options.read().pins.is_empty())
                on_press=move |()| state.change_options(|options| options.pins.clear()) />
        </div>
        <table class="advisor-table advisor-pins">
            <caption>{caption}</caption>
            <thead><tr>
                <th scope="col">"Table"</th>
                <th scope="col">"Design"</th>
                <th scope="col"><span class="visually-hidden">"Actions"</span></th>
            </tr></thead>
            <For each=visible key=|position| *position
                children=move |position| row(state, position) />
        </table>
        <Show when=has_more>
            <Button label="Show more tables" class="small"
                on_press=move |()| *limit.write() *= 2 />
        </Show>
    };
    fold("pins", "Pin your own choices", note, content.into_any())
}

/// The positions in `Answer::tables` of the tables whose name or design contains `filter`, which is
/// in lower case.
fn matching_tables(state: State, filter: &str) -> Vec<usize> {
    let is_match = |design: &TableDesign| {
        format!("{} {}", design.table, describe(design)).to_lowercase().contains(filter)
    };
    state.with_answer(|answer| {
        (0..answer.tables.len())
            .filter(|position| is_match(&answer.tables[*position].design))
            .collect()
    })
}

fn describe(design: &TableDesign) -> String {
    let key = design.key.join(", ");
    let placement = match design.placement {
        Placement::Unsharded => "Unsharded".to_owned(),
        Placement::Reference => "Reference table".to_owned(),
        Placement::Sharded => format!("Sharded by {key}"),
        Placement::Backfill => format!("Sharded by {key}, after a backfill"),
    };
    match design.global_indexes.as_slice() {
        [] => placement,
        [column] => format!("{placement}; global index on {column}"),
        columns => format!("{placement}; global indexes on {}", columns.join(", ")),
    }
}

fn row(state: State, position: usize) -> AnyView {
    let table = Memo::new(move |_| {
        state.with_answer(|answer| answer.tables.get(position).cloned().unwrap_or_default())
    });
    let editor = PinEditor { state, table };
    let name = move || table.read().design.table.clone();
    let is_unpinned = move || state.pin_of(&name()).is_none();
    let is_open = RwSignal::new(false);
    let change_id = move || format!("advisor-change-{position}");
    // The button hides itself, so the focus moves to its neighbor.
    let unpin = move |_| {
        editor.unpin();
        focus(&change_id());
    };
    view! {
        <tbody>
            <tr>
                <th scope="row"><code>{name}</code></th>
                <td>{move || describe(&table.read().design)}" "<span class="state moved"
                    hidden=is_unpinned>"Pinned"</span></td>
                <td>
                    <button type="button" class="button small plain" data-role="advisor-unpin"
                        hidden=is_unpinned
                        aria-label=move || format!("Unpin {}", name())
                        on:click=unpin>"Unpin"</button>
                    <button type="button" class="button small" data-role="advisor-change"
                        id=change_id()
                        aria-label=move || format!("Change {}", name())
                        aria-expanded=move || is_open.get().to_string()
                        on:click=move |_| is_open.update(|open| *open = !*open)>"Change"</button>
                </td>
            </tr>
            <Show when=move || is_open.get()>
                <tr><td colspan="3" class="advisor-editor">{editor.view()}</td></tr>
            </Show>
        </tbody>
    }
    .into_any()
}
