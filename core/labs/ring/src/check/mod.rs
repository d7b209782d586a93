//! The invariants and metrics, which observe a run from outside the simulated system.

pub(crate) mod availability;
pub mod invariants;
pub mod metrics;
pub(crate) mod read_attribution;
pub(crate) mod replication;
