//! The invariants and metrics, which observe a run from outside the simulated system.

pub(crate) mod atomicity_checker;
pub(crate) mod audit_checker;
pub(crate) mod audit_coverage;
pub mod imbalance;
pub mod invariants;
pub(crate) mod ledger;
pub mod metrics;
pub(crate) mod monitor;
pub(crate) mod request_metrics;
pub(crate) mod serializability;
pub(crate) mod waits_for;
