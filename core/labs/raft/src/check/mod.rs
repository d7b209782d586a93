//! The invariants and metrics, which observe a run from outside the simulated system.

pub mod invariants;
pub(crate) mod log_series;
pub mod metrics;
pub(crate) mod overwritten;
pub(crate) mod read_cost;
pub(crate) mod recent_appends;
pub(crate) mod replication;
