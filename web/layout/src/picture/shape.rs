//! The primitives that a scene consists of, and the choice of a wording that fits its box.
//!
//! SVG neither wraps nor shortens text, and asking the browser for each label's width would force a
//! layout. Widths are therefore estimated from the characters, and a caller offers several wordings.
//! For example, `49 requests/s` gives way to `49/s` in a narrow card. The estimate is for ordinary
//! labels, so a caller divides its room by a factor between 1.1 and 1.7 for bold or larger text.

use super::CHAR_WIDTH;
use crate::point::{Point, Rect, push_fixed};

const ELLIPSIS_WIDTH: f64 = 1.7 * CHAR_WIDTH;

/// An SVG element. Its CSS classes determine its colors and the alignment of text.
#[derive(Clone, Debug, PartialEq)]
pub enum Shape {
    Rect {
        class: String,
        frame: Rect,
        radius: f64,
    },
    Text {
        class: String,
        baseline: Point,
        content: String,
    },
    Path {
        class: String,
        data: String,
    },
    /// A path with a stroke width of its own.
    Line {
        class: String,
        data: String,
        width: f64,
    },
}

impl Shape {
    #[must_use]
    pub fn rect(class: impl Into<String>, frame: Rect, radius: f64) -> Self {
        // A layout can come out negative before its container is measured, which SVG rejects.
        let frame = Rect { width: frame.width.max(0.0), height: frame.height.max(0.0), ..frame };
        let radius = radius.min(frame.width / 2.0).min(frame.height / 2.0);
        Self::Rect { class: class.into(), frame, radius }
    }

    /// A line of text whose vertical middle is at `y`.
    #[must_use]
    pub fn text(class: impl Into<String>, x: f64, y: f64, content: impl Into<String>) -> Self {
        let baseline = Point::new(x.round(), (y + 4.0).round());
        Self::Text { class: class.into(), baseline, content: content.into() }
    }
}

/// An estimate of the width of a label, in pixels.
#[must_use]
pub fn text_width(text: &str) -> f64 {
    text.chars().map(char_width).sum()
}

fn char_width(character: char) -> f64 {
    match character {
        ' ' | ',' | '.' | 'i' | 'l' => 0.6 * CHAR_WIDTH,
        'f' | 't' | 'r' | '/' => 0.75 * CHAR_WIDTH,
        'm' | 'w' | '%' | '★' | '✓' => 1.7 * CHAR_WIDTH,
        _ => 1.1 * CHAR_WIDTH,
    }
}

/// The first of the wordings that fits `width`, or else an empty string.
#[must_use]
pub fn first_fitting(wordings: &[&str], width: f64) -> String {
    let fitting = wordings.iter().find(|wording| text_width(wording) <= width);
    fitting.copied().unwrap_or_default().to_owned()
}

/// The text, cut short with an ellipsis if it exceeds `width`.
#[must_use]
pub fn shortened(text: &str, width: f64) -> String {
    if text_width(text) <= width {
        return text.to_owned();
    }
    // Counting characters would not do, since `first_fitting` measures the result again.
    let mut room = width - ELLIPSIS_WIDTH;
    let kept = text.chars().take_while(|character| {
        room -= char_width(*character);
        room >= 0.0
    });
    kept.chain(['…']).collect()
}

/// Shrinks a frame on all sides, or grows it if the amounts are negative.
#[must_use]
pub fn inset(frame: Rect, horizontal: f64, vertical: f64) -> Rect {
    Rect {
        x: frame.x + horizontal,
        y: frame.y + vertical,
        width: (frame.width - 2.0 * horizontal).max(0.0),
        height: (frame.height - 2.0 * vertical).max(0.0),
    }
}

/// Appends a rectangle to the data of a combined path.
pub(crate) fn push_rect(path: &mut String, Rect { x, y, width, height }: Rect) {
    for (command, value) in [('M', x), (' ', y), ('h', width), ('v', height), ('h', -width)] {
        path.push(command);
        push_fixed(path, value, 1);
    }
    path.push('z');
}
