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
pub mod gateway;
pub mod metadata;
pub mod shard;
pub mod txn;

pub use gateway::{Cluster, Progress, Reply};
pub use shardlab_sql_query::{
    DefaultSharding, Settings, bind, bugs, catalog, clock, distributed_planner, executor,
    functions, optimizer, partial_index, partitions, plan, sequence, statistics, time_partitions,
    types, variables,
};
pub use shardlab_sql_syntax as parse;
pub use shardlab_sql_syntax::{quote_identifier, quote_literal};
pub use shardlab_sql_value as value;
pub use shardlab_sql_value::{
    Dialect, SqlError, SqlResult, SqlState, Value, csv, error, limits, memory, operator,
};
