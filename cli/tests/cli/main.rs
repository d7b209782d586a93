//! Integration tests of the command line, linked as one binary.

mod advise;
mod compare;
mod deploy;
mod errors;
mod exercise;
mod histories;
mod installation;
mod isolation;
mod long_runs;
mod maelstrom;
mod plan;
mod raft_tests;
mod record;
mod reference;
mod security;
mod vectors;

use std::path::Path;

/// The result of running the `shardlab` binary.
struct CliRun {
    /// The exit status; `None` if a signal ended the process.
    code: Option<i32>,
    printed: String,
}

/// The root of the repository.
fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
}

/// A directory for files that tests create.
fn scratch() -> &'static Path {
    Path::new(env!("CARGO_TARGET_TMPDIR"))
}
