//! Workspace paths, and file helpers whose errors include the path.

use std::path::{Path, PathBuf};

/// The repository root, independent of the working directory.
#[must_use]
pub fn root() -> PathBuf {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.parent().unwrap_or(package).to_path_buf()
}

/// Directory for logs, builds of the web page under test, and screenshots.
#[must_use]
pub fn scratch() -> PathBuf {
    target().join("lab")
}

/// The build folder that cargo uses for this workspace.
#[must_use]
pub fn target() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from)
}

pub fn create_dir(dir: &Path) -> Result<(), String> {
    std::fs::create_dir_all(dir).map_err(|error| format!("{}: {error}", dir.display()))
}

pub fn read(file: &Path) -> Result<String, String> {
    std::fs::read_to_string(file).map_err(|error| match error.kind() {
        std::io::ErrorKind::InvalidData => format!("{} is not valid UTF-8", file.display()),
        _ => format!("{}: {error}", file.display()),
    })
}

/// Writes a file, creating its parent directories.
pub fn write(file: &Path, content: impl AsRef<[u8]>) -> Result<(), String> {
    if let Some(dir) = file.parent() {
        create_dir(dir)?;
    }
    std::fs::write(file, content).map_err(|error| format!("{}: {error}", file.display()))
}

/// Lists files recursively, sorted by path. A missing directory is treated as empty.
#[must_use]
pub fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut pending = vec![dir.to_path_buf()];
    while let Some(next) = pending.pop() {
        let Ok(entries) = std::fs::read_dir(&next) else { continue };
        for path in entries.flatten().map(|entry| entry.path()) {
            if path.is_dir() {
                pending.push(path);
            } else {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}
