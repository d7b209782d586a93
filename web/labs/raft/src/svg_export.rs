//! Converts the HTML log grid to SVG for image export.

use leptos::prelude::window;
use std::fmt::Write as _;
use web_sys::{CssStyleDeclaration, DomRect, Element};

use shardlab_layout::point::format_px;
use shardlab_ui::export::overlay::{escaped_text, query_all};

const EXPORTED_SELECTOR: &str =
    ".log-row > *, .log-key, .log-key > i, .logs-told > span:not(.log-key)";

pub(super) fn logs_svg(stage: &Element) -> String {
    let origin = stage.get_bounding_client_rect();
    let mut svg = String::new();
    for logs in query_all(stage, ".logs") {
        let names = first_rect(&logs, ".log-name").map_or(0.0, |name| name.right());
        let viewport =
            first_rect(&logs, ".logs-scroll").unwrap_or_else(|| logs.get_bounding_client_rect());
        for element in query_all(&logs, EXPORTED_SELECTOR) {
            let rect = element.get_bounding_client_rect();
            let in_row =
                element.parent_element().is_some_and(|row| row.class_list().contains("log-row"));
            // The `matchIndex` line starts at the first entry, so clip it to the viewport.
            let (left, right) = match in_row && element.class_list().contains("log-known") {
                true => (rect.left().max(names), rect.right().min(viewport.right())),
                false => (rect.left(), rect.right()),
            };
            // Skip elements that are scrolled out of view or under the name column.
            let name = element.class_list().contains("log-name");
            let hidden = in_row
                && (rect.bottom() > viewport.bottom() + 1.0
                    || right > viewport.right() + 1.0
                    || !name && left < names - 1.0);
            if right > left
                && !hidden
                && let Ok(Some(style)) = window().get_computed_style(&element)
            {
                write_element(
                    &mut svg,
                    &element,
                    &style,
                    (left - origin.left(), rect.top() - origin.top()),
                    (right - left, rect.height()),
                );
            }
        }
    }
    svg
}

fn first_rect(within: &Element, selector: &str) -> Option<DomRect> {
    within.query_selector(selector).ok().flatten().map(|element| element.get_bounding_client_rect())
}

/// Appends an element's background, border and text.
fn write_element(
    svg: &mut String,
    element: &Element,
    style: &CssStyleDeclaration,
    (x, y): (f64, f64),
    (width, height): (f64, f64),
) {
    let value = |name: &str| style.get_property_value(name).unwrap_or_default();
    let length = |name: &str, fallback: f64| {
        let length = js_sys::parse_float(&value(name));
        if length.is_finite() { length } else { fallback }
    };
    let class = element.class_name();
    if class.contains("log-next") {
        let (low, middle) = (y + height, x + width / 2.0);
        let color = value("border-bottom-color");
        let _ = write!(
            svg,
            "<path style=\"fill:{color}\" d=\"M{} {}L{} {}H{}Z\"/>",
            format_px(middle),
            format_px(y),
            format_px(x + width),
            format_px(low),
            format_px(x)
        );
        return;
    }
    let line = length("border-top-width", 0.0);
    let background = value("background-color");
    if class.contains("cell") || class.contains("log-snapshot") || class.contains("log-known") {
        let dashes =
            if value("border-top-style") == "dashed" { ";stroke-dasharray:5 3" } else { "" };
        let stroke = if line > 0.0 { value("border-top-color") } else { "none".to_owned() };
        let _ = write!(
            svg,
            "<rect x=\"{}\" y=\"{}\" width=\"{}\" height=\"{}\" rx=\"2\" style=\"fill:{background};stroke:{stroke};stroke-width:{}{dashes}\"/>",
            format_px(x + line / 2.0),
            format_px(y + line / 2.0),
            format_px((width - line).max(1.0)),
            format_px((height - line).max(1.0)),
            format_px(line)
        );
        // A thick bottom border marks an applied entry.
        if value("border-bottom-width") != value("border-top-width") {
            let _ = write!(
                svg,
                "<rect x=\"{}\" y=\"{}\" width=\"{}\" height=\"4\" style=\"fill:{stroke}\"/>",
                format_px(x),
                format_px(y + height - 4.0),
                format_px(width)
            );
        }
    }
    let text = escaped_text(element);
    if text.is_empty() {
        return;
    }
    let font = length("font-size", 11.0);
    let (left, anchor) = match () {
        () if class.contains("log-name") => (x, "start"),
        () if class.contains("log-key") => (x + 18.0, "start"),
        () => (x + width / 2.0, "middle"),
    };
    let _ = write!(
        svg,
        "<text x=\"{}\" y=\"{}\" text-anchor=\"{anchor}\" style=\"fill:{};font-family:{};font-size:{}px;font-weight:{}\">{text}</text>",
        format_px(left),
        format_px(y + height.min(20.0) / 2.0 + font * 0.36),
        value("color"),
        value("font-family").replace('"', "'"),
        format_px(font),
        value("font-weight")
    );
}
