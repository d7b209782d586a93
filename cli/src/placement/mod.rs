//! Subcommands that analyze where data is placed, without simulating a database.
//!
//! [`compare`] measures placement strategies on a set of keys, and [`rebalance`] plans shard moves.

pub mod compare;
pub mod rebalance;
