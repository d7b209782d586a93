//! Checks test vectors and histories against the wasm build in a browser.

mod engine;

use std::path::PathBuf;

pub use engine::Asked;

/// Arguments of the `vectors` command.
#[derive(Debug, Clone, clap::Args)]
pub struct Vectors {
    /// Vector files, or directories of them.
    #[arg(required = true)]
    paths: Vec<PathBuf>,
    /// The browser: chromium, firefox or webkit.
    #[arg(long, default_value = "chromium")]
    engine: String,
}

/// Returns whether every vector matches.
pub fn vectors(args: &Vectors) -> Result<bool, String> {
    let files = shardlab_cli::vectors::files(&args.paths).map_err(|error| error.to_string())?;
    let mut browser = Asked::open(Some(&args.engine))?;
    let failures = browser.check_vectors(&files)?;
    failures.iter().for_each(|failure| eprintln!("{failure}"));
    println!("{} files, {} vectors failed {}", files.len(), failures.len(), browser.place());
    Ok(failures.is_empty())
}
