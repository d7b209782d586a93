//! Reads the files of the exercises, and finds an exercise by its ID or number.
//!
//! Only the exercise that was asked for is parsed, so one that is still being written does not
//! stand in the way of the others.

use std::path::{Path, PathBuf};

use include_dir::{Dir, DirEntry};
use shardlab::base::text::nearest;
use shardlab_exercises::{API_FILE, Catalog, Exercise, Files, Folder, LIBRARY_FOLDER, TRACKS_FILE};

use super::ExerciseError;
use crate::fs;

/// The files of a catalog of exercises.
pub(super) struct Library {
    pub(super) files: Files,
    /// The argument of `--dir`.
    dir: Option<PathBuf>,
}

impl Library {
    /// A teacher's `dir` inherits the tracks, the API and the shared test clients that it lacks.
    pub(super) fn open(dir: Option<&Path>, built_in: &Dir<'_>) -> Result<Self, ExerciseError> {
        let mut files = built_in_files(built_in)?;
        if let Some(dir) = dir {
            let is_shared = |path: &str| {
                [TRACKS_FILE, API_FILE].contains(&path)
                    || Path::new(path).starts_with(LIBRARY_FOLDER)
            };
            files.retain(|path, _| is_shared(path));
            files.extend(read_dir(dir)?);
            if Folder::list(&files).is_ok_and(|folders| folders.is_empty()) {
                return Err(ExerciseError::NoExercises(dir.into()));
            }
        }
        Ok(Self { files, dir: dir.map(PathBuf::from) })
    }

    pub(super) fn catalog(&self) -> Result<Catalog, ExerciseError> {
        Catalog::parse(&self.files).map_err(ExerciseError::Invalid)
    }

    pub(super) fn folders(&self) -> Result<Vec<Folder<'_>>, ExerciseError> {
        Folder::list(&self.files).map_err(ExerciseError::Invalid)
    }

    /// `name` is an ID, a number or the name of a folder.
    pub(super) fn folder(&self, name: &str) -> Result<Folder<'_>, ExerciseError> {
        let folders = self.folders()?;
        let is_named = |folder: &&Folder<'_>| {
            folder.id == name || folder.name == name || name.parse() == Ok(folder.number)
        };
        let mut suggestions: Vec<&str> = match Vec::from_iter(folders.iter().filter(is_named))[..] {
            [folder] => return Ok(*folder),
            [] => similar_ids(name, &folders),
            ref several => several.iter().map(|folder| folder.id).collect(),
        };
        let advice = match suggestions.pop() {
            None => format!("`{}` lists them", self.command("list")),
            Some(only) if suggestions.is_empty() => format!("did you mean `{only}`?"),
            Some(last) => format!("did you mean `{}` or `{last}`?", suggestions.join("`, `")),
        };
        Err(ExerciseError::Unknown { name: name.into(), advice })
    }

    pub(super) fn exercise(&self, name: &str) -> Result<Exercise, ExerciseError> {
        Exercise::parse(self.folder(name)?.name, &self.files).map_err(ExerciseError::Invalid)
    }

    /// A command line to suggest to the user, which reads the same exercises.
    pub(super) fn command(&self, arguments: &str) -> String {
        let dir = self.dir.as_ref().map(|dir| format!(" --dir {}", dir.display()));
        format!("shardlab exercise {arguments}{}", dir.unwrap_or_default())
    }
}

/// The IDs that contain `name`, or else the one that it misspells.
fn similar_ids<'f>(name: &str, folders: &[Folder<'f>]) -> Vec<&'f str> {
    let (name, ids) = (name.to_lowercase(), folders.iter().map(|folder| folder.id));
    let containing: Vec<&str> = ids.clone().filter(|id| id.contains(&name)).collect();
    if containing.is_empty() { Vec::from_iter(nearest(&name, ids)) } else { containing }
}

/// Cargo rebuilds the binary when an embedded file changes, but does not notice a new one. A debug
/// build therefore prefers the checkout in which it was built, for as long as that exists.
fn built_in_files(embedded: &Dir<'_>) -> Result<Files, ExerciseError> {
    #[cfg(debug_assertions)]
    {
        let checkout = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../static/exercises"));
        if checkout.is_dir() {
            return read_dir(checkout);
        }
    }
    Ok(embedded_files(embedded))
}

fn embedded_files(dir: &Dir<'_>) -> Files {
    let mut files = Files::new();
    for entry in dir.entries() {
        match entry {
            DirEntry::Dir(dir) => files.extend(embedded_files(dir)),
            DirEntry::File(file) => {
                files.extend(file.contents_utf8().map(|text| (key(file.path()), text.into())));
            }
        }
    }
    files
}

/// Reads the Markdown and JavaScript files of a folder of exercises, and ignores all others.
pub fn read_dir(dir: &Path) -> Result<Files, ExerciseError> {
    // `expand_dirs` would take anything else for a file to read.
    std::fs::read_dir(dir).map_err(fs::read_error(dir))?;
    let mut files = Files::new();
    for path in fs::expand_dirs(&[dir], &["md", "js"])? {
        files.insert(key(path.trim_prefix(dir)), fs::read(&path)?);
    }
    Ok(files)
}

/// A relative path with forward slashes on every platform.
fn key(path: &Path) -> String {
    Vec::from_iter(path.iter().map(|part| part.to_string_lossy())).join("/")
}

#[cfg(test)]
mod tests {
    use include_dir::File;

    use super::*;

    #[test]
    fn embedded_files_are_keyed_by_their_relative_paths() {
        const NESTED: [DirEntry<'_>; 1] = [DirEntry::File(File::new("lib/a.js", b"a"))];
        const TOP: [DirEntry<'_>; 2] =
            [DirEntry::Dir(Dir::new("lib", &NESTED)), DirEntry::File(File::new("api.md", b"b"))];
        let expected = [("api.md", "b"), ("lib/a.js", "a")];
        let expected = Files::from(expected.map(|(path, text)| (path.into(), text.into())));
        assert_eq!(embedded_files(&Dir::new("", &TOP)), expected);
    }
}
