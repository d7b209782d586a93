//! Classifies a SQL statement by the shards that it needs; see `docs/design/routing.md`.
//!
//! Running a statement and counting its shards answers the wrong question. A test database has so
//! few rows that a planner reads them all, and two unrelated keys may share a shard by chance. The
//! count also describes one planner, whereas the user may be choosing another product. This crate
//! therefore looks only at the statement's text, the design and the abilities of the target.
//!
//! The analysis has three stages:
//!
//! 1. [`Schema::analyze`] reduces a statement to its [`Shape`], which no design affects.
//! 2. [`Router::plan`] finds the way in which each table is reached under one design, and so the
//!    statement's [`Route`]. It formats no text, because a search calls it for many designs.
//! 3. [`Router::explain`] gives the reason for the route and a remedy, in sentences.
//!
//! [`Transaction`] combines the plans of several statements, and [`Tally`] counts both for a
//! report.
//!
//! For example, let `orders` be sharded by `customer_id` and `products` by `id`. A statement that
//! joins one customer's orders with their products gives the key of `orders` only. Vitess fetches
//! the orders and then looks up each product, so it needs several keys. postgres_fdw reads
//! `products` on every shard, which is a scatter, and Citus refuses the join.
//!
//! # Terms
//!
//! - A *template* is a statement with parameters in place of its values, such as
//!   `SELECT * FROM orders WHERE id = $1`. A *call* is one execution, with its *arguments*.
//! - A *shape* has one *access* for each table reference. Its *classes* are the sets of columns and
//!   values that the statement equates. A statement *gives* a column whose class has a value.
//! - A *design* gives each table a *layout*. An *unsharded* table lives on the first shard, a
//!   *reference table* is copied to every shard, and any other is divided by its *shard key*.
//! - Sharded tables are *co-located* if rows with equal keys always share a shard.
//! - A *backfill* adds a shard key to a table that lacks it, by copying it from the parent rows.
//! - A *global index* finds the shard of a row from columns other than the shard key.
//! - A *scatter* goes to every shard because the statement does not give the shard key.
//! - The *target* is the database product that runs the statement.
//!
//! Tables and columns are identified by their positions in the [`Schema`].
#![no_std]

extern crate alloc;

mod abilities;
mod explain;
mod layout;
mod plan;
mod route;
mod schema;
pub mod shape;
mod tally;
#[cfg(test)]
mod tests;
mod transaction;
pub mod values;

pub use abilities::{Abilities, GlobalIndexes, Joins, KeyUpdates};
pub use explain::Explanation;
pub use layout::{Layout, Sharding, TableLayout};
pub use plan::{Keys, Plan, Reach, Refusal, Router, SideEffect, SideEffectKind, Step};
pub use route::Route;
pub use schema::{Column, ColumnDefault, ForeignKey, Index, ParsedCall, Schema, Table};
pub use shape::Shape;
pub use tally::{Category, Entry, Tally, TransactionLog, fingerprint};
pub use transaction::{Spread, Transaction};
