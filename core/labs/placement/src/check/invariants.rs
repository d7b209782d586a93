//! The placement lab only computes where keys go, so it has no invariants to check. These empty
//! types stand in for the invariant and checker types that every lab must provide.

pub use shardlab_runtime::lab::{NoInvariant, NoMonitor};
