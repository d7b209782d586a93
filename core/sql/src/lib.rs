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
//! `gateway` coordinates statements and transactions, `shard` stores rows, versions and locks, and
//! `metadata` issues timestamps and holds the catalog. `schema_import` translates schemas from other
//! databases.
//!
//! Invariants: results do not depend on the number of shards or the sharding scheme, unless an
//! asynchronously maintained global index lags behind its table. No statement crashes a node: one
//! that exceeds the `limits` fails with an error.
//!
//! # Example
//!
//! Querying a table on four shards:
//!
//! ```
//! use shardlab_sql::{Cluster, Settings};
//!
//! let mut cluster = Cluster::new(Settings { shards: 4, ..Settings::default() });
//! cluster.run("create table users (id int primary key, name text)").unwrap();
//! cluster.run("insert into users values (1, 'Ann'), (2, 'Bob'), (3, 'Eve')").unwrap();
//! let replies = cluster.run("select name from users where id > 1").unwrap();
//! assert_eq!(replies[0].rows.len(), 2);
//! ```
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod benchmark;
pub mod bind;
pub mod bugs;
pub mod catalog;
pub mod clock;
mod constraints;
pub mod csv;
pub mod dialect;
pub mod distributed_planner;
pub mod error;
pub mod executor;
pub mod functions;
pub mod gateway;
pub mod limits;
pub mod memory;
pub mod metadata;
pub mod operator;
pub mod optimizer;
pub mod parse;
pub mod partial_index;
pub mod partitions;
pub mod plan;
mod relations;
pub mod schema_import;
pub mod sequence;
pub mod shard;
pub mod sqlstate;
pub mod statistics;
mod system_names;
pub mod time_partitions;
pub mod txn;
pub mod types;
pub mod value;
pub mod variables;

#[cfg(test)]
mod tests;

pub use dialect::Dialect;
pub use error::{SqlError, SqlResult};
pub use gateway::{Cluster, DefaultSharding, Progress, Reply, Settings};
pub use parse::{quote_identifier, quote_literal};
pub use sqlstate::SqlState;
pub use value::Value;
