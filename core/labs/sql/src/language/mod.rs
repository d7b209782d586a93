//! The lab's part of the scenario language: its keywords, their parsing, and the construction of a
//! cluster.

pub(crate) mod admission;
pub mod build;
pub mod command;
pub(crate) mod dispatch;
pub mod fill;
pub mod keywords;
pub mod spec;
