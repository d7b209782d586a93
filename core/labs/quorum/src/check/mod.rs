//! The invariants and metrics, which observe a run from outside the simulated system.

pub mod availability;
pub mod invariants;
pub mod metrics;
pub(crate) mod read_attribution;
