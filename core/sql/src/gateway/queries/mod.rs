//! Reading from the shards: running a distributed plan, explaining it, and following change feeds.
//!
//! `read` executes a plan stage by stage, and keeps the state of a recursive CTE in `recursion`.
//! Writes and DDL use it too, for the rows that they need. The plan comes from `dml::plan`, or from
//! `plan_cache` for a repeated point lookup, and `explain` formats it.
//!
//! `analyze` samples tables with such reads to give the planner its statistics. `change_feed` reads
//! a table's committed changes instead of its rows, for clients, asynchronous indexes and
//! resharding.

pub(super) mod analyze;
pub(super) mod change_feed;
pub(super) mod explain;
pub(super) mod plan_cache;
pub(super) mod read;
pub(super) mod recursion;
