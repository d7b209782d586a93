//! Helpers that the subcommands of `shardlab` share.
//!
//! They form a crate of their own because both `shardlab-cli` and `shardlab-conformance` need them,
//! and the former depends on the latter.

pub mod error;
pub mod fs;
pub mod sql;
pub mod terminal;

// This dependency only selects the features of others.
use shardlab_workspace_hack as _;
