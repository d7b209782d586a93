//! Shared components that render view models.
//!
//! Views never derive protocol state themselves, and never convey information by color alone.

pub mod action;
pub mod badge;
pub mod chart;
pub mod display;
pub mod event;
pub mod gauge;
pub mod glyph;
pub mod matrix;
pub mod row;
pub mod sort;
