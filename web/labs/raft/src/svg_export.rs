//! Converts the HTML log grid to SVG for image export.
//!
//! The grid has one row per Raft node: its name, its log entries, and marks for the leader's
//! `matchIndex` and `nextIndex`. A legend and a caption accompany it.

use leptos::prelude::window;
use std::fmt::Write as _;
use web_sys::{CssStyleDeclaration, DomRect, Element};

use shardlab_layout::point::format_px;
use shardlab_ui::export::overlay::{escaped_text, query_all};

const EXPORTED_SELECTOR: &str =
    ".log-row > *, .log-legend, .log-legend > i, .logs-detail > span:not(.log-legend)";

/// Returns SVG for the grids inside `stage`, the page's drawing area, relative to its top left
/// corner.
pub(super) fn logs_svg(stage: &Element) -> String {
    let origin = stage.get_bounding_client_rect();
    let mut svg = String::new();
    for logs in query_all(stage, ".logs") {
        let name_column_right = first_rect(&logs, ".log-name").map_or(0.0, |name| name.right());
        let viewport =
            first_rect(&logs, ".logs-scroll").unwrap_or_else(|| logs.get_bounding_client_rect());
        for element in query_all(&logs, EXPORTED_SELECTOR) {
            let rect = element.get_bounding_client_rect();
            let in_row =
                element.parent_element().is_some_and(|row| row.class_list().contains("log-row"));
            // The `matchIndex` line starts at the first entry, so clip it to the viewport.
            let (left, right) = match in_row && element.class_list().contains("log-match-index") {
                true => (rect.left().max(name_column_right), rect.right().min(viewport.right())),
                false => (rect.left(), rect.right()),
            };
            // Skip elements that are scrolled out of view or under the name column by over 1 px.
            let is_name_cell = element.class_list().contains("log-name");
            let hidden = in_row
                && (rect.bottom() > viewport.bottom() + 1.0
                    || right > viewport.right() + 1.0
                    || !is_name_cell && left < name_column_right - 1.0);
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

fn first_rect(parent: &Element, selector: &str) -> Option<DomRect> {
    parent.query_selector(selector).ok().flatten().map(|element| element.get_bounding_client_rect())
}

/// Appends an element's background, border and text.
fn write_element(
    svg: &mut String,
    element: &Element,
    style: &CssStyleDeclaration,
    (x, y): (f64, f64),
    (width, height): (f64, f64),
) {
    let css_value = |name: &str| style.get_property_value(name).unwrap_or_default();
    let css_length = |name: &str, fallback: f64| {
        let length = js_sys::parse_float(&css_value(name));
        if length.is_finite() { length } else { fallback }
    };
    let class = element.class_name();
    if class.contains("log-next-index") {
        // The `nextIndex` mark is a triangle, which CSS draws as a bottom border.
        let (bottom, middle) = (y + height, x + width / 2.0);
        let color = css_value("border-bottom-color");
        let _ = write!(
            svg,
            "<path style=\"fill:{color}\" d=\"M{} {}L{} {}H{}Z\"/>",
            format_px(middle),
            format_px(y),
            format_px(x + width),
            format_px(bottom),
            format_px(x)
        );
        return;
    }
    let border_width = css_length("border-top-width", 0.0);
    let background = css_value("background-color");
    if class.contains("cell") || class.contains("log-snapshot") || class.contains("log-match-index")
    {
        let dashes =
            if css_value("border-top-style") == "dashed" { ";stroke-dasharray:5 3" } else { "" };
        let stroke =
            if border_width > 0.0 { css_value("border-top-color") } else { "none".to_owned() };
        let _ = write!(
            svg,
            "<rect x=\"{}\" y=\"{}\" width=\"{}\" height=\"{}\" rx=\"2\" style=\"fill:{background};stroke:{stroke};stroke-width:{}{dashes}\"/>",
            format_px(x + border_width / 2.0),
            format_px(y + border_width / 2.0),
            format_px((width - border_width).max(1.0)),
            format_px((height - border_width).max(1.0)),
            format_px(border_width)
        );
        // A thick bottom border marks an applied entry.
        if css_value("border-bottom-width") != css_value("border-top-width") {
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
    let font_size = css_length("font-size", 11.0);
    // A legend label starts 18 px in, after its color swatch.
    let (left, anchor) = match () {
        () if class.contains("log-name") => (x, "start"),
        () if class.contains("log-legend") => (x + 18.0, "start"),
        () => (x + width / 2.0, "middle"),
    };
    let _ = write!(
        svg,
        "<text x=\"{}\" y=\"{}\" text-anchor=\"{anchor}\" style=\"fill:{};font-family:{};font-size:{}px;font-weight:{}\">{text}</text>",
        format_px(left),
        // The baseline that centers the text in the element's top 20 px.
        format_px(y + height.min(20.0) / 2.0 + font_size * 0.36),
        css_value("color"),
        css_value("font-family").replace('"', "'"),
        format_px(font_size),
        css_value("font-weight")
    );
}
