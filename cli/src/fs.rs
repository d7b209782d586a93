//! File access.

use std::path::{Path, PathBuf};

/// Makes a folder and those above it; says which one could not be made.
pub fn make(folder: &Path) -> Result<(), String> {
    std::fs::create_dir_all(folder).map_err(|error| format!("{}: {error}", folder.display()))
}

/// Reads a text file; says which one could not be read.
pub fn read(file: &Path) -> Result<String, String> {
    std::fs::read_to_string(file).map_err(|error| match error.kind() {
        std::io::ErrorKind::InvalidData => format!("{} is no text", file.display()),
        _ => format!("{}: {error}", file.display()),
    })
}

/// Writes a file and makes its folder; says which one could not be written.
pub fn write(file: &Path, content: impl AsRef<[u8]>) -> Result<(), String> {
    if let Some(folder) = file.parent() {
        make(folder)?;
    }
    std::fs::write(file, content).map_err(|error| format!("{}: {error}", file.display()))
}

/// Every file below a folder, in the order of their paths; a missing folder has none.
#[must_use]
pub fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut open = vec![folder.to_path_buf()];
    while let Some(next) = open.pop() {
        let Ok(entries) = std::fs::read_dir(&next) else { continue };
        for path in entries.flatten().map(|entry| entry.path()) {
            if path.is_dir() {
                open.push(path);
            } else {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}
