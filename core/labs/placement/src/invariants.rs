//! This lab has no invariants.

pub use shardlab_runtime::lab::{NoInvariant, NoMonitor};
