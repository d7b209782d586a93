//! Previews: stills of real runs, recorded in `static/previews` by `cargo xtask previews`.
//!
//! Simulating every scenario on each visit would be far too slow. Instead, `capture` renders each
//! one ahead of time, and the gallery fetches the resulting markup in one file. That markup is part
//! of the build, so it is safe to insert as HTML.

pub mod capture;

use std::collections::BTreeMap;
use std::io;
use std::sync::OnceLock;

use leptos::html;
use leptos::prelude::*;
use serde::{Deserialize, Serialize};
use shardlab_ui::widgets::measure::use_visibility;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{Element, HtmlElement, Response, SvgElement};

use crate::lab::stage::PatternDefs;

/// The recorded part of a scenario's card in the gallery or the playground chooser.
#[derive(Debug, Deserialize)]
pub struct Preview {
    name: String,
    /// Markup of the cluster thumbnail, with `data-style` in place of `style` attributes.
    picture: String,
    pub(super) verdict: Option<CardVerdict>,
}

/// The result of a run's most informative `expect` statement, formatted for its card.
#[derive(Debug, Deserialize, Serialize)]
pub struct CardVerdict {
    /// CSS class of the outcome.
    class: String,
    /// Symbol of the outcome, such as a check mark.
    sign: String,
    sentence: String,
    /// A summary of the results of all the run's expectations.
    summary: String,
}

/// The preview of each gallery scenario and each preset, by name.
pub(super) type Previews = BTreeMap<String, Preview>;

/// `None` while the previews are loading, or if they failed to load.
pub(super) type LoadedPreviews = Signal<Option<&'static Previews>>;

/// Loads all previews, keyed by scenario name.
pub(super) async fn load() -> Result<&'static Previews, Error> {
    // Cached so that cards have their final height when "back" restores the scroll position.
    static CACHE: OnceLock<Previews> = OnceLock::new();
    if let Some(previews) = CACHE.get() {
        return Ok(previews);
    }
    let previews = fetch().await.map_err(|error| io::Error::other(format!("{error:?}")))?;
    let by_name = previews.into_iter().map(|preview| (preview.name.clone(), preview));
    Ok(CACHE.get_or_init(|| by_name.collect()))
}

async fn fetch() -> Result<Vec<Preview>, JsValue> {
    // Trunk's post-build hook writes the URL, which contains a content hash, to an attribute of the
    // page's `<link rel="engine">` element.
    let link = document().query_selector("link[rel=engine]")?;
    let url = link.and_then(|link| link.get_attribute("data-previews")).ok_or("no previews URL")?;
    let response: Response = JsFuture::from(window().fetch_with_str(&url)).await?.dyn_into()?;
    if !response.ok() {
        return Err(response.status_text().into());
    }
    Ok(serde_wasm_bindgen::from_value(JsFuture::from(response.json()?).await?)?)
}

/// The fill patterns that the pictures of a page share.
#[component]
pub(super) fn Patterns() -> impl IntoView {
    view! { <svg class="visually-hidden" aria-hidden="true"><PatternDefs /></svg> }
}

/// A card's picture. The markup is inserted when the card first scrolls into view.
#[component]
pub(super) fn Picture(preview: Signal<Option<&'static Preview>>) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let visible = use_visibility(node);
    let was_visible = Memo::new(move |was_visible| was_visible == Some(&true) || visible.get());
    Effect::new(move || {
        if was_visible.get()
            && let Some((element, preview)) = node.get().zip(preview.get())
        {
            element.set_inner_html(&preview.picture);
            apply_styles(&element);
        }
    });
    view! { <div class="card-stage" aria-hidden="true" inert=true node_ref=node></div> }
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
pub(super) fn VerdictLine(verdict: &'static CardVerdict) -> impl IntoView {
    let CardVerdict { class, sign, sentence, summary } = verdict;
    view! {
        <strong>
            <span class=format!("card-symbol {class}") aria-hidden="true">{format!("{sign} ")}</span>
            {sentence.as_str()}
        </strong>
        <span class="muted card-summary">{summary.as_str()}</span>
    }
}
