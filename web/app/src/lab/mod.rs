//! The diagrams, charts and controls of the lab page. They work for every lab, and combine the
//! views that each lab supplies. The course's pages reuse several of them.
//!
//! - `stage`, `sheet` and `legend` draw the clusters, and `inspector` describes the selected item.
//! - `playback_controls` and `timeline` move through the run, and `strip` plots its traffic.
//! - `results` sums up the run, with the help of `scorecard` and `load`. `metrics`
//!   lists every measurement, and `comparison` chooses those by which clusters are ranked.
//! - `what_if` compares the run with a changed one. `variants` reruns it in a web worker: with other
//!   seeds for `seed_variance`, and with other values of a parameter for `curves`.

pub mod closeups;
pub mod comparison;
pub mod curves;
pub mod inspector;
pub mod live;
pub mod load;
pub mod metrics;
pub mod playback_controls;
pub mod results;
pub mod scorecard;
pub mod seed_variance;
pub mod sheet;
pub mod stage;
pub mod strip;
pub mod timeline;
pub mod variants;
pub mod what_if;
