//! The view models and sentences from which the page and the CLI show a run.

pub mod contention;
pub mod display;
pub mod explain;
pub mod hermitage;
pub mod inspect;
pub mod outcome;
pub mod view_model;
