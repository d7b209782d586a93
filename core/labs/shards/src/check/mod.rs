//! The invariants and metrics, which observe a run from outside the simulated system.

pub(crate) mod availability;
pub mod invariants;
pub mod metrics;
pub mod monitor;
pub mod outage;
pub(crate) mod preload;
pub(crate) mod read_attribution;
pub(crate) mod replication;
