//! Paints message trails that fade within half a second.
//!
//! The painter keeps no list of old trails. Each frame instead makes the whole canvas partly
//! transparent and draws the new trails on top, so the cost does not grow with the history.

use leptos::prelude::window;
use shardlab_layout::point::Point;
use wasm_bindgen::JsCast;
use web_sys::{CanvasRenderingContext2d, HtmlCanvasElement};

/// A line from a message's sender to the message, in pixels from the canvas's top left corner.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Trail {
    pub start: Point,
    /// The message's current position.
    pub position: Point,
    /// Selects the color: `request`, `response`, `data` or `control`.
    pub color_class: &'static str,
    /// Draws only a dot, for dense traffic.
    pub dot_only: bool,
}

const DOT_SIZE: f64 = 4.0;
const COLOR_CLASSES: [&str; 4] = ["request", "response", "data", "control"];
/// The theme's color for each of `COLOR_CLASSES`.
const COLOR_VARIABLES: [&str; 4] = ["--text-secondary", "--good", "--moved", "--waiting"];

/// Draws on one square canvas. Its `_at_ms` fields are wall-clock timestamps.
pub struct TrailPainter {
    context: CanvasRenderingContext2d,
    canvas: HtmlCanvasElement,
    side_px: f64,
    /// The current values of `COLOR_VARIABLES`.
    colors: [String; 4],
    colors_read_at_ms: f64,
    /// When a trail was last drawn; `None` while the canvas is blank.
    last_trail_at_ms: Option<f64>,
    last_paint_at_ms: f64,
    dot_count: usize,
}

/// The wall-clock time after which a trail has all but vanished.
const FADE_MS: f64 = 420.0;

impl TrailPainter {
    /// Sizes a square canvas. Returns `None` if there is no 2D context.
    #[must_use]
    pub fn new(canvas: &HtmlCanvasElement, side_px: f64) -> Option<Self> {
        // Stay sharp on dense displays, but bound the memory and the cost of a fade.
        let ratio = window().device_pixel_ratio().clamp(1.0, 2.0);
        let pixels = (side_px * ratio).clamp(1.0, 4096.0) as u32;
        canvas.set_width(pixels);
        canvas.set_height(pixels);
        let style = web_sys::HtmlElement::style(canvas);
        let _ = style.set_property("width", &format!("{}px", side_px.round() as i64));
        let _ = style.set_property("height", &format!("{}px", side_px.round() as i64));
        let context =
            canvas.get_context("2d").ok()??.dyn_into::<CanvasRenderingContext2d>().ok()?;
        // This is less than `ratio` if the canvas has reached its maximum size.
        let scale = f64::from(pixels) / side_px.max(1.0);
        let _ = context.scale(scale, scale);
        Some(Self {
            context,
            canvas: canvas.clone(),
            side_px,
            colors: Default::default(),
            colors_read_at_ms: f64::NEG_INFINITY,
            last_trail_at_ms: None,
            last_paint_at_ms: 0.0,
            dot_count: 0,
        })
    }

    /// Erases the previous frame if `clear` is set and otherwise fades it, then draws `trails`.
    /// Lines are thinner in a `thumbnail`.
    pub fn paint(&mut self, trails: &[Trail], thumbnail: bool, clear: bool) {
        if trails.is_empty() && self.last_trail_at_ms.is_none() {
            return;
        }
        let now = window().performance().map_or(0.0, |performance| performance.now());
        self.refresh_colors(now);
        let elapsed = (now - self.last_paint_at_ms).clamp(8.0, 200.0);
        self.last_paint_at_ms = now;
        let context = &self.context;
        // Fading never quite reaches zero, so the remains of old trails are erased.
        let has_faded = self.last_trail_at_ms.is_some_and(|drawn_at| now - drawn_at > FADE_MS);
        if clear || has_faded {
            context.clear_rect(0.0, 0.0, self.side_px, self.side_px);
            self.last_trail_at_ms = None;
        } else {
            // Three time constants fit in `FADE_MS`, after which 5% of a trail remains.
            let fade = 1.0 - f64::exp(-elapsed / FADE_MS * 3.0);
            // In this mode, filling removes opacity from the pixels instead of covering them.
            let _ = context.set_global_composite_operation("destination-out");
            context.set_global_alpha(fade.clamp(0.05, 1.0));
            context.fill_rect(0.0, 0.0, self.side_px, self.side_px);
            let _ = context.set_global_composite_operation("source-over");
        }
        if !trails.is_empty() {
            self.last_trail_at_ms = Some(now);
        }
        let mut dot_count = 0;
        context.set_line_width(if thumbnail { 1.0 } else { 1.4 });
        // Draw one color at a time, because changing the context's style is slow.
        for (color_class, color) in COLOR_CLASSES.into_iter().zip(&self.colors) {
            let with_color = || trails.iter().filter(|trail| trail.color_class == color_class);
            if with_color().next().is_none() {
                continue;
            }
            context.set_stroke_style_str(color);
            context.set_fill_style_str(color);
            context.set_global_alpha(0.5);
            context.begin_path();
            for trail in with_color().filter(|trail| !trail.dot_only) {
                context.move_to(trail.start.x, trail.start.y);
                context.line_to(trail.position.x, trail.position.y);
            }
            context.stroke();
            // Many rectangles paint faster than one path of circles.
            context.set_global_alpha(0.95);
            for trail in with_color().filter(|trail| trail.dot_only) {
                let Point { x, y } = trail.position;
                context.fill_rect(x - DOT_SIZE / 2.0, y - DOT_SIZE / 2.0, DOT_SIZE, DOT_SIZE);
                dot_count += 1;
            }
        }
        context.set_global_alpha(1.0);
        self.publish_dot_count(dot_count);
    }

    /// Exposes the count as a `data-painted` attribute, for end-to-end tests.
    fn publish_dot_count(&mut self, dot_count: usize) {
        if dot_count != self.dot_count {
            self.dot_count = dot_count;
            let _ = self.canvas.set_attribute("data-painted", &dot_count.to_string());
        }
    }

    /// Rereads the CSS colors once a second to follow theme changes.
    fn refresh_colors(&mut self, now: f64) {
        if now - self.colors_read_at_ms < 1000.0 {
            return;
        }
        self.colors_read_at_ms = now;
        let Ok(Some(style)) = window().get_computed_style(&self.canvas) else { return };
        self.colors = COLOR_VARIABLES.map(|name| resolve_color(&style, name));
    }
}

/// Reads a CSS variable that is declared with `@property`, and so computes to a plain color.
fn resolve_color(style: &web_sys::CssStyleDeclaration, name: &str) -> String {
    style.get_property_value(name).unwrap_or_default().trim().to_owned()
}
