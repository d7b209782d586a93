//! The pages: the `gallery` of example scenarios, the `lab` that runs one, the `playground` in
//! which a user starts their own, and the capacity `planner`.
//!
//! `hero` is the live demo above the gallery, `scenarios` is the gallery's catalog, and `preview`
//! supplies its thumbnails. `shortcuts` and `side_panels` serve the lab page.

pub mod gallery;
pub mod hero;
pub mod lab;
pub mod planner;
pub mod playground;
pub mod preview;
pub mod scenarios;
pub mod shortcuts;
mod side_panels;
pub mod site_header;
