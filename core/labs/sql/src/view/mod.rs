//! The view models and sentences from which the page and the CLI show a run.

pub mod display;
pub mod dry_run;
pub mod heat;
pub mod inspect;
pub mod profile;
pub mod setup;
pub mod statement_view;
pub mod view_model;
pub mod waterfall;
