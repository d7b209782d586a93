//! The pages: the gallery of example scenarios, the lab that runs one, and the capacity planner.
//! `hero` is the live demo at the top of the start page. `scenarios` is the gallery's catalog,
//! `preview` draws its thumbnails, and `shortcuts` handles the lab page's keyboard shortcuts.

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
