//! A SQL engine for sharded tables.
//!
//! A statement passes through these modules:
//!
//! 1. `parse` builds the syntax tree.
//! 2. `bind` resolves names and types, and builds a logical `plan`.
//! 3. `optimizer` rewrites the plan.
//! 4. `distributed_planner` splits it into stages for the shards and the gateway.
//! 5. `executor` runs the physical operators on either kind of node.
//!
//! `gateway` coordinates statements and transactions, and `shard` stores rows. `schema_import`
//! translates schemas from other databases.
//!
//! Invariants: results do not depend on the number of shards or the sharding scheme, unless an
//! ASYNC index lags. No statement crashes a node: one that exceeds the `limits` fails with an
//! error.
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod adopt;
pub mod bind;
pub mod catalog;
pub mod csv;
pub mod dialect;
pub mod gateway;
pub mod limit;
pub mod measure;
pub mod operator;
pub mod parse;
pub mod partial;
pub mod plan;
pub mod problem;
pub mod rule;
pub mod shard;
pub mod spread;
pub mod statistics;
pub mod step;
pub mod value;

#[cfg(test)]
mod tests;

pub use dialect::Dialect;
pub use gateway::{Cluster, Progress, Reply, Settings, Spread};
pub use problem::{Outcome, Problem};
pub use value::Value;
