//! The view models and sentences from which the page and the CLI show a run.

pub mod display;
pub mod inspect;
pub(crate) mod key_map;
pub mod view_model;
pub mod views;
