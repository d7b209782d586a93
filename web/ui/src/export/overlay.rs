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
    let entry = |item: &Element, left: f64| {
        let (bounds, shape) = (item.get_bounding_client_rect(), item.query_selector("path").ok()??);
        let style = |element: &Element, name| {
            window().get_computed_style(element).ok()??.get_property_value(name).ok()
        };
        let y =
            top + bounds.top() - legend.get_bounding_client_rect().top() + bounds.height() / 2.0;
        Some(format!(
            r#"<g transform="translate({} {})"><path d="{}" style="fill:{};stroke:{}"/><text x="11" y="4" style="fill:{};font:12px system-ui,sans-serif">{}</text></g>"#,
            format_px(bounds.left() - left + SYMBOL_OFFSET_X),
            format_px(y),
            shape.get_attribute("d")?,
            style(&shape, "fill")?,
            style(&shape, "stroke")?,
            style(item, "color")?,
            escaped_text(item),
        ))
    };
    let left = legend.get_bounding_client_rect().left();
    let visible_items = query_all(legend, "li").into_iter().filter(|item| item.client_width() > 0);
    visible_items.filter_map(|item| entry(&item, left)).collect()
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
