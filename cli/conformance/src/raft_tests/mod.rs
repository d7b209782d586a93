//! `shardlab conformance raft-tests`: runs etcd's tests of Raft quorums and membership changes.
//!
//! etcd keeps these tests as text files, so they can test another implementation. A file is a list
//! of *entries*, each a command with its input and expected output (see `parser`). We evaluate each
//! command with our Raft, print the result exactly as etcd would, and compare the two texts.

mod membership;
mod parser;
mod quorum;

use std::path::PathBuf;

use shardlab_cli_support::fs;

pub use parser::{ParseError, TestFile};

/// A test file could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum RaftTestError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("cannot parse {path}")]
    Parse { path: PathBuf, source: ParseError },
}

/// An entry is malformed, or exposes an inconsistency in the quorum functions.
#[derive(Debug, thiserror::Error)]
enum EntryError {
    #[error("expected {expected}, found `{found}`")]
    Unexpected { expected: &'static str, found: String },
    #[error("expected {voters} values, one per voter, found {values}")]
    ValueCount { voters: usize, values: usize },
    #[error("leave-joint takes no input")]
    LeaveWithInput,
    #[error("swapping the halves of the joint quorum changes the result")]
    Asymmetric,
    #[error("an empty outgoing configuration changes the vote result")]
    EmptyOutgoingChangesVote,
    #[error("expected joint commit index {expected}, found {found}")]
    JointIndex { expected: u64, found: u64 },
}

fn unexpected(expected: &'static str, found: &str) -> EntryError {
    EntryError::Unexpected { expected, found: found.into() }
}

/// Arguments of `shardlab conformance raft-tests`.
#[derive(Debug, Clone, clap::Args)]
pub struct RaftTestArgs {
    /// Test files, or directories of `.txt` files.
    #[arg(required = true)]
    pub paths: Vec<PathBuf>,
}

/// An entry whose output differs from the expected one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// One-based line number of the entry's command.
    pub line: usize,
    /// The command with its arguments and input, on one line.
    pub command: String,
    pub expected: String,
    pub actual: String,
}

/// Returns whether all entries pass.
pub fn run(args: &RaftTestArgs) -> Result<bool, RaftTestError> {
    let files = files(&args.paths)?;
    let (mut entries, mut failed) = (0, 0);
    for path in &files {
        let test_file = TestFile::parse(&fs::read(path)?)
            .map_err(|source| RaftTestError::Parse { path: path.clone(), source })?;
        let failures = check(&test_file);
        println!(
            "{:<56} {:>4} entries, {} failed",
            path.display(),
            test_file.len(),
            failures.len()
        );
        for Failure { line, command, expected, actual } in &failures {
            eprintln!(
                "{}:{line}: {command}\n  expected:\n{expected}\n  found:\n{actual}",
                path.display()
            );
        }
        entries += test_file.len();
        failed += failures.len();
    }
    println!("{entries} entries in {} files, {failed} failed", files.len());
    Ok(failed == 0)
}

/// Runs the entries in order; membership state carries over between them.
#[must_use]
pub fn check(test_file: &TestFile) -> Vec<Failure> {
    let mut harness = membership::MembershipHarness::default();
    let mut failures = Vec::new();
    for entry in test_file.entries() {
        let actual = match entry.command.as_str() {
            "committed" | "vote" => quorum::evaluate(entry),
            "simple" | "enter-joint" | "leave-joint" => harness.evaluate(entry),
            other => Err(unexpected("a quorum or membership command", other)),
        };
        let actual = actual.unwrap_or_else(|error| format!("error: {error}"));
        if actual.trim_end() != entry.expected.trim_end() {
            let (line, command) = (entry.line, entry.display_summary());
            failures.push(Failure { line, command, expected: entry.expected.clone(), actual });
        }
    }
    failures
}

/// Expands directories to their `.txt` files.
pub fn files(paths: &[PathBuf]) -> Result<Vec<PathBuf>, fs::FileError> {
    fs::expand_dirs(paths, &["txt"])
}
