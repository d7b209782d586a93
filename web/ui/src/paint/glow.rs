//! Paints message trails that fade within half a second.

use leptos::prelude::window;
use wasm_bindgen::JsCast;
use web_sys::{CanvasRenderingContext2d, HtmlCanvasElement};

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Stroke {
    pub start: (f64, f64),
    pub at: (f64, f64),
    /// Color class: `data`, `ask`, `tell` or `rule`.
    pub form: &'static str,
    /// Draws only a dot, for dense traffic.
    pub dot: bool,
}

const DOT: f64 = 4.0;

pub struct Painter {
    context: CanvasRenderingContext2d,
    canvas: HtmlCanvasElement,
    side: f64,
    colors: [String; 4],
    colored_at: f64,
    blank: bool,
    last: f64,
    dots: usize,
}

const MEMORY_MS: f64 = 420.0;

impl Painter {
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
            colored_at: f64::NEG_INFINITY,
            blank: true,
            last: 0.0,
            dots: 0,
        })
    }

    /// Fades or clears the previous frame, then draws `strokes`.
    pub fn paint(&mut self, strokes: &[Stroke], small: bool, forget: bool) {
        if strokes.is_empty() && self.blank {
            return;
        }
        let now = window().performance().map_or(0.0, |performance| performance.now());
        self.learn_colors(now);
        let since = (now - self.last).clamp(8.0, 200.0);
        self.last = now;
        let context = &self.context;
        if forget {
            context.clear_rect(0.0, 0.0, self.side, self.side);
        } else {
            let fade = 1.0 - f64::exp(-since / MEMORY_MS * 3.0);
            let _ = context.set_global_composite_operation("destination-out");
            context.set_global_alpha(fade.clamp(0.05, 1.0));
            context.fill_rect(0.0, 0.0, self.side, self.side);
            let _ = context.set_global_composite_operation("source-over");
        }
        self.blank = strokes.is_empty();
        let mut dots = 0;
        context.set_line_width(if small { 1.0 } else { 1.4 });
        for (index, form) in ["ask", "tell", "data", "rule"].into_iter().enumerate() {
            if !strokes.iter().any(|stroke| stroke.form == form) {
                continue;
            }
            context.set_stroke_style_str(&self.colors[index]);
            context.set_fill_style_str(&self.colors[index]);
            context.set_global_alpha(0.5);
            context.begin_path();
            for stroke in strokes.iter().filter(|stroke| stroke.form == form && !stroke.dot) {
                context.move_to(stroke.start.0, stroke.start.1);
                context.line_to(stroke.at.0, stroke.at.1);
            }
            context.stroke();
            // Many rectangles paint faster than one path of circles.
            context.set_global_alpha(0.95);
            for stroke in strokes.iter().filter(|stroke| stroke.form == form && stroke.dot) {
                context.fill_rect(stroke.at.0 - DOT / 2.0, stroke.at.1 - DOT / 2.0, DOT, DOT);
                dots += 1;
            }
        }
        context.set_global_alpha(1.0);
        self.tell(dots);
    }

    /// Exposes the count as a `data-painted` attribute.
    fn tell(&mut self, dots: usize) {
        if dots != self.dots {
            self.dots = dots;
            let _ = self.canvas.set_attribute("data-painted", &dots.to_string());
        }
    }

    /// Rereads the CSS colors once a second to follow theme changes.
    fn learn_colors(&mut self, now: f64) {
        if now - self.colored_at < 1000.0 {
            return;
        }
        self.colored_at = now;
        let Ok(Some(style)) = window().get_computed_style(&self.canvas) else { return };
        for (index, name) in ["--ink-2", "--good", "--moved", "--waiting"].into_iter().enumerate() {
            self.colors[index] = resolve(&style, name);
        }
    }
}

/// The custom properties are registered as colors, so the browser has already resolved them.
fn resolve(style: &web_sys::CssStyleDeclaration, name: &str) -> String {
    style.get_property_value(name).unwrap_or_default().trim().to_owned()
}
