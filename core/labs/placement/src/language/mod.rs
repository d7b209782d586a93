//! The lab's part of the scenario language: its keywords, their parsing, and the construction of a
//! cluster.

pub mod build;
pub mod explain;
pub mod keywords;
pub mod spec;
