//! Label and value rows for the inspector, the panel that describes the selected item.

use leptos::prelude::*;
use shardlab_layout::wording::readable;

pub use crate::player::session::Field;

/// A description list with one entry per field.
#[component]
pub fn Rows(#[prop(into)] rows: Signal<Vec<Field>>) -> impl IntoView {
    let row = |Field { label, value }: Field| {
        view! { <div><dt>{readable(&label)}</dt><dd>{readable(&value)}</dd></div> }
    };
    view! { <dl class="rows">{move || rows.get().into_iter().map(row).collect_view()}</dl> }
}
