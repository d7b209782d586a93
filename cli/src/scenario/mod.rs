//! Subcommands that load, run and share a single scenario. The crate's documentation defines terms.
//!
//! [`load`] opens a scenario and [`report`] runs it; `shardlab sweep` and the tests use both as
//! well.

pub mod compare;
pub mod diagnostic;
pub mod interleavings;
pub mod keywords;
pub mod link;
pub mod load;
pub mod report;
pub mod run;
pub mod vary;

use crate::fs;
use crate::terminal::ControlCharacterError;

/// A scenario could not be run.
#[derive(Debug, thiserror::Error)]
pub enum ScenarioError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("{}", diagnostics.trim_end())]
    Invalid { diagnostics: String },
    #[error("{file}: nothing to run: expected a cluster, such as `ring 4 nodes`")]
    NoCluster { file: String },
    #[error("{file} is not plain text")]
    NotPlainText { file: String, source: ControlCharacterError },
    #[error("{file}: cannot load keys from {key_file}, which is outside the scenario's directory")]
    KeyFileOutsideDirectory { file: String, key_file: String },
    #[error("{file}: cannot load keys")]
    KeyFile { file: String, source: fs::FileError },
    #[error("{file}: {key_file} has no keys in column `{column}`")]
    EmptyColumn { file: String, key_file: String, column: String },
    #[error("{file}: {reason}")]
    Incomparable { file: String, reason: String },
    #[error("--trace writes the events of one scenario, but {0} files were given")]
    TraceOfSeveralFiles(usize),
    #[error("{file}: {} --max-memory raises the budget.", pause.message())]
    OutOfMemory { file: String, pause: shardlab::session::MemoryPause },
    /// There are no orders of transaction steps to explore: a step with an `at` time is fixed.
    #[error("expected a valid scenario with at least two sessions whose steps have no `at` time")]
    NoInterleavings,
    #[error("expected a `database` statement, since only its outcomes can be counted")]
    NoDatabase,
    #[error("cannot count the outcome of an unfinished interleaving. {}", truncation.message())]
    TruncatedInterleaving { truncation: shardlab::session::Truncation },
}
