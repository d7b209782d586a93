//! The lab's part of the scenario language: its keywords, their parsing, and the construction of a
//! cluster.

pub(crate) mod build;
pub mod keywords;
pub(crate) mod spec;
