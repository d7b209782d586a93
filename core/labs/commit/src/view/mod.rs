//! The view models and sentences from which the page and the CLI show a run.

pub mod closeup;
pub mod cost;
pub mod display;
pub mod inspect;
pub mod sequence;
pub mod timeline;
pub mod view_model;
