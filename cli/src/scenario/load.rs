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
        if !stays_in_directory(Path::new(&name)) {
            let file = scenario_path.into();
            return Err(ScenarioError::KeyFileOutsideDirectory { file, key_file: name });
        }
        let folder = Path::new(scenario_path).parent().unwrap_or_else(|| Path::new(""));
        let path = folder.join(&name);
        let bytes = std::fs::read(&path)
            .map_err(crate::fs::read_error(&path))
            .map_err(|source| ScenarioError::KeyFile { file: scenario_path.into(), source })?;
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

/// Whether `path` is relative and has no `..`. A symbolic link can still lead elsewhere, but a
/// scenario cannot create one.
fn stays_in_directory(path: &Path) -> bool {
    path.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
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
