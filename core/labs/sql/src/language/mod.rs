//! The lab's part of the scenario language: its keywords, their parsing, and the construction of a
//! cluster.

pub(crate) mod admission;
pub mod build;
pub mod command;
pub mod design;
pub(crate) mod dispatch;
pub mod keywords;
pub mod own_tables;
pub mod spec;
