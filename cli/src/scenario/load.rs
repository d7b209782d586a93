//! Loads a scenario and its key files: the data files from which `load file` reads database keys.
//!
//! The engine cannot read files. A scenario is therefore opened once to learn which files it names,
//! and then again with their contents.
//!
//! A scenario may come from a stranger's link, and its keys appear in traces and reports. It can
//! therefore name only files in or below its own directory.

use std::path::{Component, Path};
use std::rc::Rc;

use shardlab::LABS;
use shardlab::session::Session;
use shardlab::session::key_source::Files;

use super::ScenarioError;
use crate::terminal;

/// Opens a simulation session, resolving key files relative to `scenario_path`.
pub fn open(scenario_path: &str, text: &str) -> Result<Session, ScenarioError> {
    ensure_plain_text(scenario_path, text)?;
    let session = Session::open(LABS, text);
    let missing = session.missing_files();
    if missing.is_empty() {
        return Ok(session);
    }
    let mut files = Files::new();
    for name in missing {
        let bytes = read_key_file(scenario_path, &name)?;
        files.insert(name, bytes.into());
    }
    let session = Session::open_with_files(LABS, text, Rc::new(files));
    match session.missing_columns().first() {
        Some(missing) => Err(ScenarioError::EmptyColumn {
            file: scenario_path.into(),
            key_file: missing.file.clone(),
            column: missing.column.clone(),
        }),
        None => Ok(session),
    }
}

/// Refuses control characters, because diagnostics and reports quote the scenario on a terminal.
pub(super) fn ensure_plain_text(file: &str, text: &str) -> Result<(), ScenarioError> {
    terminal::ensure_printable(text)
        .map_err(|source| ScenarioError::NotPlainText { file: file.into(), source })
}

/// Reads the key file `name`, which must lie in or below the scenario's directory.
fn read_key_file(scenario_path: &str, name: &str) -> Result<Vec<u8>, ScenarioError> {
    let outside = || ScenarioError::KeyFileOutsideDirectory {
        file: scenario_path.into(),
        key_file: name.into(),
    };
    // Checking the name first keeps the error from revealing whether an outside file exists.
    let is_descent = |part| matches!(part, Component::Normal(_) | Component::CurDir);
    if !Path::new(name).components().all(is_descent) {
        return Err(outside());
    }
    let folder = Path::new(scenario_path).parent().unwrap_or_else(|| Path::new(""));
    let path = folder.join(name);
    let unreadable = |error| ScenarioError::KeyFile {
        file: scenario_path.into(),
        source: crate::fs::read_error(&path)(error),
    };
    // An archive or a repository can contain a symbolic link that leads out of the directory.
    let resolved_folder = folder.join(".").canonicalize().map_err(unreadable)?;
    let resolved_path = path.canonicalize().map_err(unreadable)?;
    if !resolved_path.starts_with(resolved_folder) {
        return Err(outside());
    }
    std::fs::read(resolved_path).map_err(unreadable)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::format_chain;

    #[test]
    fn missing_column_is_an_error() {
        // `Cargo.toml` stands in for a CSV file: it has a column number 1, but none named `nope`.
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/a.lab");
        let text = |column: &str| {
            format!("place jump, 4 nodes\nload file \"Cargo.toml\" column \"{column}\"\n")
        };
        assert!(open(path, &text("1")).is_ok());
        let message = format_chain(
            &open(path, &text("nope")).map(drop).expect_err("the column does not exist"),
        );
        assert!(message.contains("no keys in column `nope`"), "{message}");
    }
}
