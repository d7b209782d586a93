//! `shardlab conformance vectors`: checks our algorithms against published test vectors.
//!
//! A lesson that shows where Redis or Cassandra puts a key is only right if our hash is theirs, bit
//! for bit. This module reads files of known inputs and outputs, and [`crate::oracle`] recomputes
//! them.

mod file;

use std::path::PathBuf;

use shardlab_cli_support::fs;

pub use file::{VectorFile, VectorReport};

/// A vector file could not be checked.
#[derive(Debug, thiserror::Error)]
pub enum VectorError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("cannot parse {path}")]
    Json { path: PathBuf, source: serde_json::Error },
    #[error("{0}: expected `vectors` to be a non-empty array of objects")]
    NoVectors(PathBuf),
    /// The checker knows none of the file's vectors, or did not answer each of them.
    /// `first_response` is its one-line answer to the first vector.
    #[error("{path}: no vector was recognized ({first_response})")]
    Unrecognized { path: PathBuf, first_response: String },
}

/// Arguments of `shardlab conformance vectors`.
#[derive(Debug, Clone, clap::Args)]
pub struct VectorsArgs {
    /// Vector files, or directories of `.json` files.
    #[arg(required = true)]
    pub paths: Vec<PathBuf>,

    /// Print one line of JSON per file.
    #[arg(long)]
    pub json: bool,
}

/// Returns whether every vector matches.
pub fn vectors(args: &VectorsArgs) -> Result<bool, VectorError> {
    let files = expand_vector_paths(&args.paths)?;
    let files: Vec<VectorFile> =
        files.iter().map(|path| VectorFile::read(path)).collect::<Result<_, _>>()?;

    let (mut total, mut failed) = (0, 0);
    for file in &files {
        let report = file.check()?;
        total += report.vector_count;
        failed += report.failures.len();
        if args.json {
            println!("{}", report.json(file));
        } else {
            println!("{}", report.summary_line(file));
        }
        for failure in &report.failures {
            eprintln!("  {failure}");
        }
    }
    if !args.json {
        println!("{total} vectors in {} files, {failed} failed", files.len());
    }
    Ok(failed == 0)
}

/// Expands directories to their `.json` files.
pub fn expand_vector_paths(paths: &[PathBuf]) -> Result<Vec<PathBuf>, fs::FileError> {
    fs::expand_dirs(paths, &["json"])
}
