//! The invariants and metrics, which observe a run from outside the simulated system.

pub(crate) mod archive;
pub mod invariants;
pub mod metrics;
