//! A display list for diagrams without interactive parts. Shapes are styled by CSS class.

use crate::point::Rect;

/// Approximate width of a label's character, in pixels.
pub const CHAR_WIDTH: f64 = 6.8;

#[derive(Clone, Debug, PartialEq)]
pub enum Shape {
    Rect {
        bounds: Rect,
        corner_radius: f64,
    },
    Path(String),
    /// Centered on the position, unless the class includes `start` or `end`.
    Text {
        x: f64,
        y: f64,
        text: String,
    },
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Figure {
    /// Shapes with their classes, back to front.
    pub shapes: Vec<(&'static str, Shape)>,
    pub height: f64,
    /// The text alternative.
    pub description: String,
}

impl Figure {
    pub fn rect(&mut self, class: &'static str, bounds: Rect, corner_radius: f64) {
        self.shapes.push((class, Shape::Rect { bounds, corner_radius }));
    }

    pub fn path(&mut self, class: &'static str, path: String) {
        self.shapes.push((class, Shape::Path(path)));
    }

    pub fn line(&mut self, class: &'static str, (x1, y1): (f64, f64), (x2, y2): (f64, f64)) {
        self.path(class, format!("M{x1:.1} {y1:.1}L{x2:.1} {y2:.1}"));
    }

    pub fn text(&mut self, class: &'static str, x: f64, y: f64, text: impl Into<String>) {
        self.shapes.push((class, Shape::Text { x, y, text: text.into() }));
    }
}

#[must_use]
pub fn text_width(text: &str) -> f64 {
    text.chars().count() as f64 * CHAR_WIDTH
}

#[must_use]
pub fn centered(x: f64, y: f64, width: f64, height: f64) -> Rect {
    Rect { x: x - width / 2.0, y: y - height / 2.0, width, height }
}
