//! Capacity planning: decides whether a workload needs sharding, and what it will cost.
//!
//! The user's [`Inputs`] describe the load, the data and a machine. From them follows the
//! [`Demand`] in the last month of the planning horizon. A [`Design`] is one way to deploy the
//! database, and its [`Sizing`] says how busy its machines would be. A design *fits* if the busiest
//! machine keeps CPU, disk and memory within the utilization limit. A [`Plan`] tries each
//! [`Remedy`], the simplest first, until a design fits, and a [`LoadTest`] checks the result in the
//! simulator.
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
pub use plan::{Alternative, Plan, Remedy};
pub use report::Table;
