//! This lab has no invariants.

pub use shardlab_runtime::lab::{NoLaw as Law, Unwatched as Laws};
