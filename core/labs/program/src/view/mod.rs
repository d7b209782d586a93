//! The view models and sentences from which the page and the CLI show a run.

pub(crate) mod display;
pub(crate) mod inspect;
pub mod view_model;
