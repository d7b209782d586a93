//! Geometry and text formatting for the web UI.
//!
//! The functions are pure and independent of the DOM and the runtime, so they are tested natively.
//! The Leptos components in `web/ui`, `web/app` and `web/labs` call them and render the results.
//!
//! # Terms
//!
//! - A *scenario* is the text that declares clusters, workloads and faults. Simulating it produces
//!   a *run*. A *lab* is one kind of simulated system, such as Raft.
//! - An *expectation* is an `expect` statement, which asserts something about a metric or an
//!   invariant. Its result is a *verdict*.
//! - A *sweep* runs one scenario many times, with different seeds or values of a parameter.
//! - The *stage* is the page's main drawing area, and a *frame* is one cluster's rectangle in it.
//! - A *thumbnail* is a small, non-interactive preview of a drawing.
//!
//! # Units
//!
//! Unless stated otherwise, lengths are in pixels with y pointing down, times are in simulated
//! microseconds, and angles are in radians clockwise from twelve o'clock. Unnamed factors and
//! offsets in geometry code were chosen by eye and affect only the appearance.

pub mod chart;
pub mod chord;
pub mod comparison;
pub mod comparison_spec;
pub mod fault_mix;
pub mod figure;
pub mod history;
pub mod key_map;
pub mod load_distribution;
pub mod matrix;
pub mod pacing;
pub mod palette;
pub mod picture;
pub mod placement_comparison;
pub mod point;
pub mod precision;
pub mod ring;
pub mod scaling;
pub mod scenario_text;
pub mod seed_grid;
pub mod space_time;
pub mod strip;
pub mod summary;
pub mod timeline;
pub mod unit;
pub mod verdict;
pub mod wording;

/// The largest power of ten that does not exceed a positive `value`.
fn floor_power_of_ten(value: f64) -> f64 {
    10_f64.powi(value.log10().floor() as i32)
}
