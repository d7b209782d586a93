//! Exports the lab page as it appears on screen, above the link that restores it.
//!
//! The evidence of a run is spread over drawings, tables and the claims above them, so a copy of
//! one SVG element would miss most of it. Instead, a copy of the page's HTML and style sheets goes
//! into the `foreignObject` of an image that is as wide as the window, and lays itself out there.

use leptos::prelude::{document, window};
use wasm_bindgen::JsCast;
use wasm_bindgen_futures::spawn_local;
use web_sys::{Element, HtmlCanvasElement, HtmlElement, HtmlInputElement, XmlSerializer};

use super::query_all;
use super::{SVG_NAMESPACE, SvgImage};
use crate::files;

// These sizes, in pixels, must fit the rule `.exported-link` in the style sheet.
const LINK_CHAR_WIDTH: f64 = 6.2;
const LINK_LINE_HEIGHT: f64 = 13.0;
const LINK_PADDING: f64 = 12.0;

/// Saves the lab page as a PNG file that is named after its title.
pub fn download() {
    spawn_local(async { super::download_png(capture().await.as_ref(), &document().title()) });
}

/// An image of the lab page, without its notices, whose footer holds the page's address.
pub(super) async fn capture() -> Option<SvgImage> {
    let root = document().document_element()?;
    // An image cannot link to a file. The browser's own copy of the rules will not do either,
    // because it prints some shorthands that contain variables as empty.
    let url = root.query_selector("link[rel=stylesheet]").ok()??.get_attribute("data-url")?;
    let style = document().create_element("style").ok()?;
    style.set_text_content(Some(&files::fetch_url(&url).await.ok()?));
    let page = root.query_selector(".lab").ok()??;
    let bounds = page.get_bounding_client_rect();
    let copy: Element = page.clone_node_with_deep(true).ok()?.unchecked_into();
    for (original, copied) in query_all(&page, "*").iter().zip(query_all(&copy, "*")) {
        copy_live_state(original, &copied);
    }
    set_property(&copy, "height", &format!("{}px", bounds.height()));

    let link = window().location().href().ok()?;
    let footer = document().create_element("p").ok()?;
    footer.set_class_name("exported-link");
    footer.set_text_content(Some(&link));
    let width = bounds.width().round();
    let lines = (link.len() as f64 * LINK_CHAR_WIDTH / (width - 2.0 * LINK_PADDING)).ceil();
    let height = (bounds.height() + lines * LINK_LINE_HEIGHT + 2.0 * LINK_PADDING).round();

    let serializer = XmlSerializer::new().ok()?;
    let parts = [style, copy, footer].into_iter();
    let content: String =
        parts.filter_map(|part| serializer.serialize_to_string(&part).ok()).collect();
    let text = format!(
        "<svg xmlns='{SVG_NAMESPACE}' width='{width}' height='{height}' data-theme='{}'>\
         <foreignObject width='100%' height='100%'>\
         <body xmlns='http://www.w3.org/1999/xhtml' class='exported'>{content}</body>\
         </foreignObject></svg>",
        if is_dark(&root) { "dark" } else { "light" }
    );
    Some(SvgImage { text, width, height })
}

fn is_dark(root: &Element) -> bool {
    match root.get_attribute("data-theme").as_deref() {
        Some("dark") => true,
        Some("light") => false,
        _ => {
            let preference = window().match_media("(prefers-color-scheme: dark)");
            preference.ok().flatten().is_some_and(|query| query.matches())
        }
    }
}

/// Markup records no scroll position, no pixels of a canvas and no current value of a control, so
/// these become styles and attributes.
fn copy_live_state(original: &Element, copy: &Element) {
    if let Some(input) = original.dyn_ref::<HtmlInputElement>() {
        let _ = copy.set_attribute("value", &input.value());
        let _ = copy.toggle_attribute_with_force("checked", input.checked());
    } else if original.local_name() == "option" {
        let is_selected = original.matches(":checked").unwrap_or(false);
        let _ = copy.toggle_attribute_with_force("selected", is_selected);
    }
    let (left, top) = (original.scroll_left(), original.scroll_top());
    if left != 0 || top != 0 {
        for child in query_all(copy, ":scope > *") {
            set_property(&child, "translate", &format!("{}px {}px", -left, -top));
        }
    }
    if let Some(Ok(pixels)) = original.dyn_ref().map(HtmlCanvasElement::to_data_url) {
        set_property(copy, "background", &format!("url({pixels}) 0 0 / 100% 100%"));
    }
}

fn set_property(element: &Element, name: &str, value: &str) {
    let _ = element.unchecked_ref::<HtmlElement>().style().set_property(name, value);
}
