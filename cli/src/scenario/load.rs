//! Loads a scenario and its key files: the data files from which `load file` reads database keys.
//!
//! The engine cannot read files. A scenario is therefore opened once to learn which files it names,
//! and then again with their contents.

use std::path::Path;
use std::rc::Rc;

use shardlab::LABS;
use shardlab::session::Session;
use shardlab::session::key_source::Files;

use super::ScenarioError;

/// Opens a simulation session, resolving key files relative to `scenario_path`.
pub fn open(scenario_path: &str, text: &str) -> Result<Session, ScenarioError> {
    let session = Session::open(LABS, text);
    let missing = session.missing_files();
    if missing.is_empty() {
        return Ok(session);
    }
    let mut files = Files::new();
    for name in missing {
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
