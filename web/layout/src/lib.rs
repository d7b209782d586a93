//! Geometry and text formatting for the web UI.
//!
//! The functions are pure and independent of the DOM and the engine, so they are tested natively.

pub mod answer;
pub mod beside;
pub mod chart;
pub mod chord;
pub mod group;
pub mod halves;
pub mod history;
pub mod matrix;
pub mod mix;
pub mod place;
pub mod places;
pub mod point;
pub mod ring;
pub mod scaling;
pub mod seeds;
pub mod series;
pub mod sorted;
pub mod survey;
pub mod timeline;
pub mod trace;
pub mod unit;
pub mod yardstick;

/// The largest power of ten that does not exceed a positive `value`.
fn decade(value: f64) -> f64 {
    10_f64.powi(value.log10().floor() as i32)
}
