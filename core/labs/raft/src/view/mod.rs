//! The view models and sentences from which the page and the CLI show a run.

pub mod closeup;
pub mod display;
pub mod entry_history;
pub mod inspect;
pub mod stale_read;
pub mod view_model;
