//! Scenario files of the repository.

use std::fs;
use std::path::{Path, PathBuf};

/// A `.lab` file.
#[derive(Debug, Clone)]
pub struct ScenarioFile {
    /// The file name without its extension.
    pub name: String,
    /// The file's contents.
    pub text: String,
}

/// The root of the repository.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The scenarios directly inside `directory`, sorted by name.
pub fn scenarios(directory: &Path) -> Vec<ScenarioFile> {
    let entries =
        fs::read_dir(directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
    let mut files: Vec<_> = entries
        .map(|entry| entry.expect("the directory is readable").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "lab"))
        .map(|path| ScenarioFile {
            name: path.file_stem().unwrap_or_default().to_string_lossy().into_owned(),
            text: fs::read_to_string(&path).expect("the scenario is readable"),
        })
        .collect();
    files.sort_by(|left, right| left.name.cmp(&right.name));
    files
}

/// The gallery scenarios of one lab.
pub fn gallery(lab: &str) -> Vec<ScenarioFile> {
    scenarios(&root().join("static/scenarios").join(lab))
}
