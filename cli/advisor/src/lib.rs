//! The commands `shardlab advise` and `shardlab verify`.
//!
//! `advise` prints the advisor's report, and `verify` tries the recommended design on real database
//! servers, which `servers` starts. Both read their files and options through `inputs`. The crate
//! `shardlab_advisor` defines the terms of a design, such as *template*, *call*, *finalist* and
//! *pin*.

pub mod advise;
pub mod inputs;
pub mod servers;
mod terminal;
pub mod verify;

/// Errors are only shown to the user, so any type of error will do.
pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;
