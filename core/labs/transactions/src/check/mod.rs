//! The invariants and metrics, which observe a run from outside the simulated system.

pub(crate) mod classify;
pub(crate) mod exact_check;
pub mod history;
pub(crate) mod history_cut;
pub mod in_doubt;
pub mod invariants;
pub mod metrics;
pub mod online_checker;
pub(crate) mod row_catalog;
pub(crate) mod serial_order;
pub(crate) mod undone_writes;
pub mod verdict;
pub mod workload_metrics;
