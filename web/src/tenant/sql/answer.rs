//! The answer to a query as a table. Of a long one only the rows in sight are there.

use shardlab_view::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{Element, Event, KeyboardEvent};

use crate::layout::unit;
use shardlab::labs::sql::measure::Ended;
use shardlab::labs::sql::show::StatementFact;

/// So many rows are in sight, and so high each is.
const SIGHT: usize = 9;
const ROW: usize = 24;
/// Browsers lay nothing out that is much higher; beyond it a pixel scrolls further.
const HEIGHT_MAX: usize = 8_000_000;

/// The table.
pub fn answer(ended: &Ended, fact: &StatementFact) -> View {
    let (ended, columns, count) = (ended.clone(), fact.columns.clone(), fact.rows);
    let (first, more) = (RwSignal::new(0_usize), count.saturating_sub(SIGHT));
    let scroll = move |event: Event| {
        let Some(it) = event.target().map(JsCast::unchecked_into::<Element>) else { return };
        let share = f64::from(it.scroll_top())
            / f64::from((it.scroll_height() - it.client_height() - 1).max(1));
        first.set(((share * more as f64).round() as usize).min(more));
    };
    // The keys that scroll would move the run, too.
    let keep = move |event: KeyboardEvent| {
        let key = event.key();
        if matches!(&*key, "Home" | "End" | "ArrowLeft" | "ArrowRight" | " ") {
            event.stop_propagation();
        }
        // A browser would glide there, over millions of pixels and while the rows change: nothing says that it arrives.
        if let ("Home" | "End", Some(it)) = (&*key, event.target()) {
            event.prevent_default();
            let it: Element = it.unchecked_into();
            it.set_scroll_top(if key == "End" { it.scroll_height() } else { 0 });
        }
    };
    let head = fact.columns.iter().map(|(name, is_number)| {
        view! { <th scope="col" class=is_number.then_some("number")>{name.clone()}</th> }
    });
    let rows = move || {
        let row = |at: usize| {
            let cells = ended.cells(at).into_iter().zip(&columns);
            let cells = cells
                .map(|(cell, column)| view! { <td class=column.1.then_some("number")>{cell}</td> });
            view! { <tr aria-rowindex=at + 2>{cells.collect_view()}</tr> }
        };
        (first.get()..count).take(SIGHT).map(row).collect_view()
    };
    let place = move || {
        let [from, to, all] =
            [first.get() + 1, first.get() + SIGHT, count].map(|it| unit::grouped(it as u64));
        format!("Rows {from} to {to} of {all}")
    };
    view! {
        <div class="sql-answer" tabindex="0" role="region" aria-label="Answer" data-role="sql-answer" on:scroll=scroll on:keydown=keep>
            <div style=format!("height: {}px", ((count + 1) * ROW).min(HEIGHT_MAX))>
                <table aria-rowcount=count + 1><thead><tr aria-rowindex="1">{head.collect_view()}</tr></thead><tbody>{rows}</tbody></table>
            </div>
        </div>
        {(more > 0).then(|| view! { <p class="quiet" data-role="sql-place">{place}</p> })}
    }
}
