//! Turns a syntax tree into a distributed plan, and runs the operators of that plan.
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod bind;
pub mod bugs;
pub mod catalog;
pub mod clock;
pub mod constraints;
pub mod contents;
pub mod distributed_planner;
pub mod executor;
pub mod functions;
pub mod optimizer;
pub mod partial_index;
pub mod partitions;
pub mod plan;
mod relations;
mod row_expr;
pub mod sequence;
mod settings;
pub mod statistics;
pub mod storage;
pub mod system_names;
mod temporary;
pub mod time_partitions;
pub mod types;
pub mod variables;

pub use settings::{DefaultSharding, Settings};
