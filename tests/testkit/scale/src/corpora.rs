//! Locates the *corpora*: test data from other projects, which is not part of this repository.
//!
//! `SHARDLAB_CORPORA` names their directory. Cargo sets it to `target/corpora` by default, and
//! `cargo xtask corpora` downloads them into it.

use std::env;
use std::path::{Path, PathBuf};

use crate::report_skipped;

/// The location of a file or directory of the corpora, or `None` if it is missing.
pub fn find(path: &str) -> Option<PathBuf> {
    // Tests run in their package's directory, but a relative setting starts at the workspace root.
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3)?;
    let location = workspace.join(env::var_os("SHARDLAB_CORPORA")?).join(path);
    location.exists().then_some(location)
}

/// Like [`find`], but also reports that the current test is skipped if the path is missing.
pub fn find_or_skip(path: &str) -> Option<PathBuf> {
    let location = find(path);
    if location.is_none() {
        report_skipped(format!("`{path}` is not in SHARDLAB_CORPORA; see CONTRIBUTING.md"));
    }
    location
}
