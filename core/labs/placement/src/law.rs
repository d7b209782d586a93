//! The laws of keys on paper: none.

pub use shardlab_runtime::lab::{NoLaw as Law, Unwatched as Laws};
