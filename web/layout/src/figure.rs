//! A display list for diagrams without interactive parts, such as a B-tree.
//!
//! A lab appends shapes to a [`Figure`] in plain Rust, which can be tested without a browser, and
//! `web/ui` renders them as SVG. Shapes are styled by CSS class.

use crate::point::{Point, Rect};

/// Approximate width of a label's character, in pixels.
pub const CHAR_WIDTH: f64 = 6.8;

/// One SVG element of a figure.
#[derive(Clone, Debug, PartialEq)]
pub enum Shape {
    Rect {
        bounds: Rect,
        corner_radius: f64,
    },
    /// SVG path data.
    Path(String),
    /// Centered on the position, unless the class includes `start` or `end`.
    Text {
        x: f64,
        y: f64,
        text: String,
    },
}

/// A shape with the CSS classes that style it.
#[derive(Clone, Debug, PartialEq)]
pub struct StyledShape {
    pub class: &'static str,
    pub shape: Shape,
}

/// A diagram that is ready to render. Its width is that of the area for which it was laid out.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Figure {
    /// Back to front.
    pub shapes: Vec<StyledShape>,
    pub height: f64,
    /// The text alternative, for screen readers.
    pub description: String,
}

impl Figure {
    pub fn rect(&mut self, class: &'static str, bounds: Rect, corner_radius: f64) {
        self.shapes.push(StyledShape { class, shape: Shape::Rect { bounds, corner_radius } });
    }

    pub fn path(&mut self, class: &'static str, path: String) {
        self.shapes.push(StyledShape { class, shape: Shape::Path(path) });
    }

    pub fn line(&mut self, class: &'static str, from: Point, to: Point) {
        self.path(class, format!("M{:.1} {:.1}L{:.1} {:.1}", from.x, from.y, to.x, to.y));
    }

    pub fn text(&mut self, class: &'static str, x: f64, y: f64, text: impl Into<String>) {
        self.shapes.push(StyledShape { class, shape: Shape::Text { x, y, text: text.into() } });
    }
}

/// Estimates the width of a label without measuring it in the browser.
#[must_use]
pub fn text_width(text: &str) -> f64 {
    text.chars().count() as f64 * CHAR_WIDTH
}

/// A rectangle whose center is at (`x`, `y`).
#[must_use]
pub fn centered(x: f64, y: f64, width: f64, height: f64) -> Rect {
    Rect { x: x - width / 2.0, y: y - height / 2.0, width, height }
}
