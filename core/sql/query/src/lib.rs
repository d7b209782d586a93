//! The query engine: turns a syntax tree into a distributed plan, and runs the operators of that
//! plan.
//!
//! A query passes through four modules:
//!
//! 1. [`bind`] resolves names and types against the [`catalog`], and builds a logical [`plan`].
//! 2. [`optimizer`] rewrites that plan, for example by moving filters towards the scans.
//! 3. [`distributed_planner`] decides which operators run on which shards.
//! 4. [`executor`] runs the operators, and calls the built-in [`functions`].
//!
//! Most other modules describe schema objects and the rules that they impose on a row. This crate
//! sends no messages and knows nothing of locks or commits. Those belong to the crate above it,
//! `shardlab-sql`.
//!
//! # Terms
//!
//! - A *shard* stores some of the rows of each table. The *shard key* is the list of columns whose
//!   values decide which shard that is. A *reference table* instead has a full copy on every shard.
//! - The *gateway* is the node to which a client connects. It plans each statement, sends requests
//!   to the shards and combines their results.
//! - A *stage* is a part of a distributed plan that runs as a unit, at the gateway or on shards.
//! - *Pruning* is skipping the shards or partitions that cannot hold a matching row.
//! - The *row ID* is a hidden integer that identifies a row. A stored row holds the values of the
//!   table's columns in order, followed by its row ID.
//! - A column's *position* is its index in a row, counted from 0. A logical plan instead refers to
//!   a column by its *column ID*, which is unique within the statement.
//! - A *local index* is stored with the rows of each shard. A *global index* is sharded by its own
//!   key, and keeps its entries in a hidden *backing table*.
//! - A *change feed* is a named stream of the committed changes to one table.
//! - The *dialect* decides whose rules apply where PostgreSQL and SQLite differ. PostgreSQL's are
//!   the default; SQLite's let the engine run tests that were written for SQLite.
//! - An expression is *untyped* if it takes its type from its context, as NULL and string literals
//!   do. Its type is then `None`.
//! - A *chain* is a run of left-associative operators of equal precedence, such as `a + b - c`. It
//!   is stored flat, as a first operand and a list of *steps*, each an operator and an operand.
//! - A *conjunct* is one of the conditions that AND joins.
//! - A function is *volatile* if each call may return a different value, as `random()` does.
//! - A *builtin* is one overload of a function or operator in the registry of [`functions`].
//! - A *substatement* is a part of a statement that must run exactly once and on its own, such as a
//!   CTE that writes.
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
mod feed;
pub mod functions;
pub mod naming;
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
pub mod table_version;
mod temporary;
pub mod time_partitions;
pub mod types;
pub mod variables;

pub use settings::{DefaultSharding, Settings};
