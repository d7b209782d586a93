//! Geometry and text formatting for the web UI.
//!
//! The functions are pure and independent of the DOM and the runtime, so they are tested natively.

pub mod before_after;
pub mod buckets;
pub mod chart;
pub mod chord;
pub mod comparison;
pub mod comparison_spec;
pub mod fault_mix;
pub mod figure;
pub mod history;
pub mod load_distribution;
pub mod matrix;
pub mod pacing;
pub mod picture;
pub mod placement_analysis;
pub mod placement_comparison;
pub mod point;
pub mod replica_group;
pub mod ring;
pub mod ring_layout;
pub mod scaling;
pub mod seed_grid;
pub mod series;
pub mod space_time;
pub mod summary;
pub mod timeline;
pub mod unit;
pub mod verdict;

/// The largest power of ten that does not exceed a positive `value`.
fn floor_power_of_ten(value: f64) -> f64 {
    10_f64.powi(value.log10().floor() as i32)
}
