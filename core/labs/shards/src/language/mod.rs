//! The lab's part of the scenario language: its keywords, their parsing, and the construction of a
//! cluster.

pub mod build;
pub(crate) mod key_value;
pub mod keywords;
pub mod spec;
