//! Converts HTML overlays, such as the legend, to SVG for export. They lie outside the drawing's
//! SVG element, so a copy of that element would lack them.

use leptos::prelude::window;
use wasm_bindgen::JsCast;
use web_sys::Element;

use shardlab_layout::point::format_px;

/// Horizontal offset of a legend symbol from its item's left edge, in pixels.
const SYMBOL_OFFSET_X: f64 = 15.0;

/// Reproduces the legend's on-screen layout, starting at y = `top`.
pub(super) fn legend(legend: &Element, top: f64) -> String {
    let bounds = legend.get_bounding_client_rect();
    let entry = |item: Element| {
        let item_bounds = item.get_bounding_client_rect();
        let x = item_bounds.left() - bounds.left() + SYMBOL_OFFSET_X;
        let y = top + item_bounds.top() - bounds.top() + item_bounds.height() / 2.0;
        legend_entry(&item, x, y)
    };
    let visible_items = query_all(legend, "li").into_iter().filter(|item| item.client_width() > 0);
    visible_items.filter_map(entry).collect()
}

/// An SVG group with the item's symbol centered on (`x`, `y`), followed by its text.
fn legend_entry(item: &Element, x: f64, y: f64) -> Option<String> {
    let shape = item.query_selector("path").ok()??;
    let outline = shape.get_attribute("d")?;
    let (fill, stroke) = (computed_style(&shape, "fill")?, computed_style(&shape, "stroke")?);
    let symbol = format!(r#"<path d="{outline}" style="fill:{fill};stroke:{stroke}"/>"#);
    let style = format!("fill:{};font:12px system-ui,sans-serif", computed_style(item, "color")?);
    let label = format!(r#"<text x="11" y="4" style="{style}">{}</text>"#, escaped_text(item));
    let [x, y] = [x, y].map(format_px);
    Some(format!(r#"<g transform="translate({x} {y})">{symbol}{label}</g>"#))
}

fn computed_style(element: &Element, property: &str) -> Option<String> {
    window().get_computed_style(element).ok()??.get_property_value(property).ok()
}

/// The descendants of `root` that match a CSS selector, in document order.
#[must_use]
pub fn query_all(root: &Element, selector: &str) -> Vec<Element> {
    let Ok(matches) = root.query_selector_all(selector) else { return Vec::new() };
    (0..matches.length()).filter_map(|index| matches.get(index)?.dyn_into().ok()).collect()
}

/// The text of all child nodes, joined by spaces and XML-escaped.
#[must_use]
pub fn escaped_text(element: &Element) -> String {
    let children = element.child_nodes();
    let parts = (0..children.length()).filter_map(|index| children.get(index)?.text_content());
    let parts: Vec<String> = parts.filter(|text| !text.trim().is_empty()).collect();
    parts.join(" ").replace('&', "&amp;").replace('<', "&lt;")
}
