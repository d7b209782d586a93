//! Previews: stills of real runs, recorded in `static/previews` by `cargo xtask previews`.
//!
//! Simulating every scenario on each visit would be far too slow. Instead, `capture` renders each
//! one ahead of time, and a card fetches the resulting markup when it scrolls into view. That
//! markup is part of the build, so it is safe to insert as HTML.

pub mod capture;

use leptos::html;
use leptos::prelude::*;
use serde::{Deserialize, Serialize};
use shardlab_ui::files;
use shardlab_ui::widgets::measure::use_visibility;
use wasm_bindgen::JsCast;
use wasm_bindgen_futures::spawn_local;
use web_sys::{Element, HtmlElement, SvgElement};

use crate::lab::stage::PatternDefs;

/// The recorded part of a scenario's card in the gallery or the playground chooser.
#[derive(Debug, Deserialize)]
struct Preview {
    /// Markup of the cluster thumbnail, with `data-style` in place of `style` attributes.
    picture: String,
    verdict: Option<CardVerdict>,
}

/// The result of a run's most informative `expect` statement, formatted for its card.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct CardVerdict {
    /// CSS class of the outcome.
    class: String,
    /// Symbol of the outcome, such as a check mark.
    sign: String,
    sentence: String,
    /// A summary of the results of all the run's expectations.
    summary: String,
}

/// `None` if the file cannot be fetched.
async fn fetch(path: &str) -> Option<Preview> {
    let json = js_sys::JSON::parse(files::fetch(path).await.ok()?).ok()?;
    serde_wasm_bindgen::from_value(json).ok()
}

/// The fill patterns that the pictures of a page share.
#[component]
pub(super) fn Patterns() -> impl IntoView {
    view! { <svg class="visually-hidden" aria-hidden="true"><PatternDefs /></svg> }
}

/// The picture of the scenario or preset `name`. A card works without it, so a failed download only
/// leaves the picture out.
#[component]
pub(super) fn Picture(
    #[prop(into)] name: String,
    /// Receives the verdict that was recorded with the picture.
    #[prop(optional)]
    verdict: RwSignal<Option<CardVerdict>>,
) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let path = format!("previews/{name}.json");
    // A card that has been seen must have its final height when Back restores the scroll position.
    let is_fetched = files::get(&path).is_some();
    let visible = use_visibility(node);
    let is_wanted =
        Memo::new(move |was_wanted| was_wanted == Some(&true) || is_fetched || visible.get());
    // `None` until the download has ended.
    let has_succeeded = RwSignal::new(None);
    Effect::new(move || {
        let Some(element) = node.get().filter(|_| is_wanted.get()) else { return };
        let path = path.clone();
        spawn_local(async move {
            let preview = fetch(&path).await;
            has_succeeded.try_set(Some(preview.is_some()));
            let Some(preview) = preview else { return };
            element.set_inner_html(&preview.picture);
            apply_styles(&element);
            verdict.try_set(preview.verdict);
        });
    });
    view! {
        <div class="card-stage" aria-hidden="true" inert=true node_ref=node
            data-pending=move || is_wanted.get() && has_succeeded.get().is_none()
            data-failed=move || has_succeeded.get() == Some(false)></div>
    }
}

/// The Content-Security-Policy blocks `style` attributes in markup, but not the CSS object model.
fn apply_styles(root: &Element) {
    let Ok(nodes) = root.query_selector_all("[data-style]") else { return };
    for node in (0..nodes.length()).filter_map(|index| nodes.get(index)) {
        let css = node.unchecked_ref::<Element>().get_attribute("data-style").unwrap_or_default();
        let style = match node.dyn_ref() {
            Some(svg) => SvgElement::style(svg),
            None => HtmlElement::style(node.unchecked_ref()),
        };
        style.set_css_text(&css);
    }
}

#[component]
pub(super) fn VerdictLine(verdict: CardVerdict) -> impl IntoView {
    let CardVerdict { class, sign, sentence, summary } = verdict;
    view! {
        <strong>
            <span class=format!("card-symbol {class}") aria-hidden="true">{format!("{sign} ")}</span>
            {sentence}
        </strong>
        <span class="muted card-summary">{summary}</span>
    }
}
