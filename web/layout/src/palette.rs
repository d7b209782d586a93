//! The colors that tell shards, machines, sessions and series apart.
//!
//! Every picture assigns them by position, so `n2` has the same color in a lesson, a playground and a
//! chart. `static/style/tokens.css` defines the colors and their classes.

/// The number of colors, after which they repeat.
pub const HUES: usize = 12;

/// The color of the thing at `index`, as a CSS value.
#[must_use]
pub fn hue_color(index: usize) -> String {
    format!("var(--node-{})", index % HUES + 1)
}

/// The CSS class that sets `--hue` to that color.
#[must_use]
pub fn hue_class(index: usize) -> String {
    format!("hue-{}", index % HUES + 1)
}
