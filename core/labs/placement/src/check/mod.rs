//! The invariants and metrics, which observe a run from outside the simulated system.

pub mod invariants;
pub mod metrics;
