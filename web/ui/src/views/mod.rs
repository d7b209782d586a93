//! Shared components that render view models: plain data that the simulator prepares for display.
//!
//! Views show state such as a node's role as given, without inferring it from events. They never
//! convey information by color alone.

pub mod action;
pub mod chart;
pub mod display;
pub mod event;
pub mod figure;
pub mod glyph;
pub mod heat;
pub mod matrix;
pub mod row;
pub mod sort;
