//! Converts the HTML log grid to SVG for image export.
//!
//! An exported image is SVG, but the grid is laid out by the browser with CSS. So this module asks
//! the browser for the position and computed style of each visible element, and writes an SVG
//! rectangle and text that look the same. Lengths are in pixels.

use leptos::prelude::window;
use std::fmt::Write as _;
use web_sys::{CssStyleDeclaration, DomRect, Element};

use shardlab_layout::point::{Rect, format_px};
use shardlab_ui::export::overlay::{escaped_text, query_all};

const EXPORTED_SELECTOR: &str =
    ".log-row > *, .log-legend, .log-legend > i, .logs-detail > span:not(.log-legend)";
/// Rounding can push an element over an edge by this much without hiding it.
const EDGE_TOLERANCE: f64 = 1.0;
/// The height of the thick bottom border that marks an applied entry.
const APPLIED_BORDER_HEIGHT: f64 = 3.0;
/// The room for the color swatch in front of a legend's label.
const SWATCH_WIDTH: f64 = 18.0;
/// Text is centered in the first line of an element, which is at most this high.
const LINE_HEIGHT: f64 = 20.0;
/// Lowering the baseline by this fraction of the font size centers text vertically.
const BASELINE_FRACTION: f64 = 0.36;
const DEFAULT_FONT_SIZE: f64 = 11.0;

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
            let (left, right) = if in_row && element.class_list().contains("log-match-index") {
                (rect.left().max(name_column_right), rect.right().min(viewport.right()))
            } else {
                (rect.left(), rect.right())
            };
            let is_scrolled_away = rect.top() < viewport.top() - EDGE_TOLERANCE
                || rect.bottom() > viewport.bottom() + EDGE_TOLERANCE
                || right > viewport.right() + EDGE_TOLERANCE;
            let is_under_names = !element.class_list().contains("log-name")
                && left < name_column_right - EDGE_TOLERANCE;
            let is_hidden = in_row && (is_scrolled_away || is_under_names);
            if right > left
                && !is_hidden
                && let Ok(Some(style)) = window().get_computed_style(&element)
            {
                let bounds = Rect {
                    x: left - origin.left(),
                    y: rect.top() - origin.top(),
                    width: right - left,
                    height: rect.height(),
                };
                write_element(&mut svg, &element, &style, bounds);
            }
        }
    }
    svg
}

fn first_rect(parent: &Element, selector: &str) -> Option<DomRect> {
    parent.query_selector(selector).ok().flatten().map(|element| element.get_bounding_client_rect())
}

fn css_value(style: &CssStyleDeclaration, property: &str) -> String {
    style.get_property_value(property).unwrap_or_default()
}

/// The number in a value such as `12px`.
fn css_length(style: &CssStyleDeclaration, property: &str) -> Option<f64> {
    Some(js_sys::parse_float(&css_value(style, property))).filter(|length| length.is_finite())
}

/// Appends an element's background, border and text.
fn write_element(svg: &mut String, element: &Element, style: &CssStyleDeclaration, bounds: Rect) {
    let class = element.class_name();
    if class.contains("log-next-index") {
        return write_triangle(svg, style, bounds);
    }
    if class.contains("cell") || class.contains("log-snapshot") || class.contains("log-match-index")
    {
        write_box(svg, style, bounds);
    }
    let text = escaped_text(element);
    if !text.is_empty() {
        write_text(svg, &text, &class, style, bounds);
    }
}

/// The `nextIndex` mark is a triangle, which CSS draws as a bottom border.
fn write_triangle(svg: &mut String, style: &CssStyleDeclaration, bounds: Rect) {
    let Rect { x, y, width, height } = bounds;
    let color = css_value(style, "border-bottom-color");
    let _ = write!(
        svg,
        "<path style=\"fill:{color}\" d=\"M{} {}L{} {}H{}Z\"/>",
        format_px(x + width / 2.0),
        format_px(y),
        format_px(x + width),
        format_px(y + height),
        format_px(x)
    );
}

fn write_box(svg: &mut String, style: &CssStyleDeclaration, bounds: Rect) {
    let Rect { x, y, width, height } = bounds;
    let background = css_value(style, "background-color");
    let border_width = css_length(style, "border-top-width").unwrap_or(0.0);
    let is_dashed = css_value(style, "border-top-style") == "dashed";
    let dashes = if is_dashed { ";stroke-dasharray:5 3" } else { "" };
    let stroke =
        if border_width > 0.0 { css_value(style, "border-top-color") } else { "none".to_owned() };
    // A CSS border lies inside the bounds, whereas an SVG stroke is centered on the outline.
    let _ = write!(
        svg,
        "<rect x=\"{}\" y=\"{}\" width=\"{}\" height=\"{}\" rx=\"2\" \
         style=\"fill:{background};stroke:{stroke};stroke-width:{}{dashes}\"/>",
        format_px(x + border_width / 2.0),
        format_px(y + border_width / 2.0),
        format_px((width - border_width).max(1.0)),
        format_px((height - border_width).max(1.0)),
        format_px(border_width)
    );
    let has_applied_border =
        css_value(style, "border-bottom-width") != css_value(style, "border-top-width");
    if has_applied_border {
        let _ = write!(
            svg,
            "<rect x=\"{}\" y=\"{}\" width=\"{}\" height=\"{APPLIED_BORDER_HEIGHT}\" \
             style=\"fill:{stroke}\"/>",
            format_px(x),
            format_px(y + height - APPLIED_BORDER_HEIGHT),
            format_px(width)
        );
    }
}

/// `text` is already escaped, and `class` is the element's `class` attribute.
fn write_text(
    svg: &mut String,
    text: &str,
    class: &str,
    style: &CssStyleDeclaration,
    bounds: Rect,
) {
    let Rect { x, y, width, height } = bounds;
    let (anchor_x, anchor) = if class.contains("log-name") {
        (x, "start")
    } else if class.contains("log-legend") {
        (x + SWATCH_WIDTH, "start")
    } else {
        (x + width / 2.0, "middle")
    };
    let font_size = css_length(style, "font-size").unwrap_or(DEFAULT_FONT_SIZE);
    let baseline = y + height.min(LINE_HEIGHT) / 2.0 + font_size * BASELINE_FRACTION;
    let _ = write!(
        svg,
        "<text x=\"{}\" y=\"{}\" text-anchor=\"{anchor}\" \
         style=\"fill:{};font-family:{};font-size:{}px;font-weight:{}\">{text}</text>",
        format_px(anchor_x),
        format_px(baseline),
        css_value(style, "color"),
        css_value(style, "font-family").replace('"', "'"),
        format_px(font_size),
        css_value(style, "font-weight")
    );
}
