//! Paints message trails that fade within half a second.

use leptos::prelude::window;
use wasm_bindgen::JsCast;
use web_sys::{CanvasRenderingContext2d, HtmlCanvasElement};

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Trail {
    /// The sender's (x, y) position, in canvas pixels.
    pub start: (f64, f64),
    /// The message's current (x, y) position.
    pub position: (f64, f64),
    /// CSS class that selects the color: `ask` (request), `tell` (response), `data` or `rule`
    /// (control message).
    pub form: &'static str,
    /// Draws only a dot, for dense traffic.
    pub dot: bool,
}

const DOT_SIZE: f64 = 4.0;

pub struct TrailPainter {
    context: CanvasRenderingContext2d,
    canvas: HtmlCanvasElement,
    side: f64,
    colors: [String; 4],
    colors_read_at: f64,
    blank: bool,
    last_paint_at: f64,
    dots: usize,
}

const FADE_MS: f64 = 420.0;

impl TrailPainter {
    /// Sizes a square canvas. Returns `None` if there is no 2D context.
    #[must_use]
    pub fn new(canvas: &HtmlCanvasElement, side: f64) -> Option<Self> {
        let ratio = window().device_pixel_ratio().clamp(1.0, 2.0);
        let pixels = (side * ratio).clamp(1.0, 4096.0) as u32;
        canvas.set_width(pixels);
        canvas.set_height(pixels);
        let style = web_sys::HtmlElement::style(canvas);
        let _ = style.set_property("width", &format!("{}px", side.round() as i64));
        let _ = style.set_property("height", &format!("{}px", side.round() as i64));
        let context =
            canvas.get_context("2d").ok()??.dyn_into::<CanvasRenderingContext2d>().ok()?;
        let _ = context.scale(ratio, ratio);
        Some(Self {
            context,
            canvas: canvas.clone(),
            side,
            colors: Default::default(),
            colors_read_at: f64::NEG_INFINITY,
            blank: true,
            last_paint_at: 0.0,
            dots: 0,
        })
    }

    /// Fades or clears the previous frame, then draws `strokes`.
    pub fn paint(&mut self, strokes: &[Trail], thumbnail: bool, clear: bool) {
        if strokes.is_empty() && self.blank {
            return;
        }
        let now = window().performance().map_or(0.0, |performance| performance.now());
        self.refresh_colors(now);
        let elapsed = (now - self.last_paint_at).clamp(8.0, 200.0);
        self.last_paint_at = now;
        let context = &self.context;
        if clear {
            context.clear_rect(0.0, 0.0, self.side, self.side);
        } else {
            let fade = 1.0 - f64::exp(-elapsed / FADE_MS * 3.0);
            let _ = context.set_global_composite_operation("destination-out");
            context.set_global_alpha(fade.clamp(0.05, 1.0));
            context.fill_rect(0.0, 0.0, self.side, self.side);
            let _ = context.set_global_composite_operation("source-over");
        }
        self.blank = strokes.is_empty();
        let mut dots = 0;
        context.set_line_width(if thumbnail { 1.0 } else { 1.4 });
        for (index, form) in ["request", "response", "data", "control"].into_iter().enumerate() {
            if !strokes.iter().any(|stroke| stroke.form == form) {
                continue;
            }
            context.set_stroke_style_str(&self.colors[index]);
            context.set_fill_style_str(&self.colors[index]);
            context.set_global_alpha(0.5);
            context.begin_path();
            for stroke in strokes.iter().filter(|stroke| stroke.form == form && !stroke.dot) {
                context.move_to(stroke.start.0, stroke.start.1);
                context.line_to(stroke.position.0, stroke.position.1);
            }
            context.stroke();
            // Many rectangles paint faster than one path of circles.
            context.set_global_alpha(0.95);
            for stroke in strokes.iter().filter(|stroke| stroke.form == form && stroke.dot) {
                context.fill_rect(
                    stroke.position.0 - DOT_SIZE / 2.0,
                    stroke.position.1 - DOT_SIZE / 2.0,
                    DOT_SIZE,
                    DOT_SIZE,
                );
                dots += 1;
            }
        }
        context.set_global_alpha(1.0);
        self.publish_dot_count(dots);
    }

    /// Exposes the count as a `data-painted` attribute.
    fn publish_dot_count(&mut self, dots: usize) {
        if dots != self.dots {
            self.dots = dots;
            let _ = self.canvas.set_attribute("data-painted", &dots.to_string());
        }
    }

    /// Rereads the CSS colors once a second to follow theme changes.
    fn refresh_colors(&mut self, now: f64) {
        if now - self.colors_read_at < 1000.0 {
            return;
        }
        self.colors_read_at = now;
        let Ok(Some(style)) = window().get_computed_style(&self.canvas) else { return };
        for (index, name) in ["--ink-2", "--good", "--moved", "--waiting"].into_iter().enumerate() {
            self.colors[index] = resolve_color(&style, name);
        }
    }
}

/// The custom properties are registered as colors, so the browser has already resolved them.
fn resolve_color(style: &web_sys::CssStyleDeclaration, name: &str) -> String {
    style.get_property_value(name).unwrap_or_default().trim().to_owned()
}
