//! The subcommands of the `shardlab` binary.
//!
//! Each subcommand has a `clap` argument struct and a function that returns whether its checks
//! passed (exit status 0 or 1), or an error if it could not run (exit status 2).
//!
//! `router` is a minimal version of Maelstrom, Jepsen's test harness. The subcommands of `shardlab
//! conformance` are in the crate `shardlab-conformance`.

pub mod check;
pub mod course;
pub mod maelstrom;
pub mod placement;
pub mod plan;
pub mod scenario;
pub mod sql;
pub mod sweep;

pub use shardlab_cli_support::{error, fs, terminal};
