//! Capacity planning: from load, data and machine to peak rate, storage, shard count and cost.
//!
//! ```
//! use shardlab_capacity::{Inputs, Plan};
//!
//! let inputs = Inputs::parse([("writes", "10M"), ("row-size", "1")]).unwrap();
//! assert!(Plan::new(inputs).headline().starts_with("Do not shard"));
//! ```
//!
//! The model uses only basic floating-point operations, which give the same bits on every target.
#![no_std]

extern crate alloc;

mod format;
mod inputs;
mod load_test;
mod model;
mod plan;
mod report;

pub use format::bytes as format_bytes;
pub use inputs::{FIELDS, Field, InputError, Inputs, Section};
pub use load_test::{LoadTest, Measurement};
pub use model::{Demand, Design, Resource, SECONDS_PER_MONTH, Sizing};
pub use plan::{Plan, Remedy};
pub use report::Table;
