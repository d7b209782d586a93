//! Commands that analyze data placement.

pub mod compare;
pub mod rebalance;
