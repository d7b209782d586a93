//! Shared primitives: virtual time, RNG, hashing, scenario lexing and the `Machine` trait.
//!
//! **Invariant:** results are identical across runs and platforms. They never depend on the host's
//! clock, entropy or floating-point library.
//!
//! # Terms
//!
//! - A *machine* is the protocol code of one node, written as a state machine that performs no I/O.
//!   See [`machine`].
//! - A *scenario* is the text that describes a simulation: its clusters, workloads, faults and
//!   expectations. A *run* is one execution of it.
//! - A *lab* is a kind of system that a scenario can declare, such as Raft, and a *cluster* is one
//!   instance of a lab.
//! - The *trace* is the list of all events of a run. Two runs were identical if their *trace
//!   hashes* are equal.
//! - A *checkpoint* is a clone of a whole run, from which the run can continue. Checkpoints are
//!   taken often so that the user can seek backward, which is why the collections here are cheap to
//!   clone.
//! - The *page* is the web application, and its *timeline* shows the notable events of a run.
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
pub mod cadence;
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
pub use nodes::{NodeSet, NodeTable, Role};
pub use rng::Rng;
pub use time::{Duration, Time};
