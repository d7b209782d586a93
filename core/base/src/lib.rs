//! Shared primitives: virtual time, RNG, hashing, scenario lexing and the `Machine` trait.
//!
//! **Invariant:** results are identical across runs and platforms. They never depend on the host's
//! clock, entropy or floating-point library.
//!
//! # Example
//!
//! The same seed and stream give the same random numbers:
//!
//! ```
//! use shardlab_base::Rng;
//!
//! let (mut original, mut replay) = (Rng::derive(42, 0), Rng::derive(42, 0));
//! assert_eq!(original.next_u64(), replay.next_u64());
//! ```
#![no_std]

extern crate alloc;

pub mod append_buffer;
pub mod budget;
pub mod cow_log;
pub mod description;
pub mod distribution;
pub mod fixed;
pub mod hash;
pub mod id;
pub mod layered_map;
pub mod machine;
pub mod message_class;
pub mod nodes;
pub mod number;
pub mod rng;
pub mod sketch;
pub mod text;
pub mod time;
pub mod wide;

pub use budget::{BudgetRef, ExecutionBudget};
pub use distribution::DelayDistribution;
pub use id::NodeId;
pub use message_class::MessageClass;
pub use nodes::{NodeTable, Role};
pub use rng::Rng;
pub use time::{Duration, Time};
