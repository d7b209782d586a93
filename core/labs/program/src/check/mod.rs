//! The invariants and metrics, which observe a run from outside the simulated system.

pub(crate) mod invariants;
pub(crate) mod metrics;
