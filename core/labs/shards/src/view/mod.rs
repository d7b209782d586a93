//! The view models and sentences from which the page and the CLI show a run.

pub mod closeup;
pub mod display;
pub mod heat;
pub mod inspect;
pub mod progress;
pub mod usage;
pub mod view_model;
