//! File access with errors that name the path.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

/// A file or directory could not be used.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error("cannot read {path}")]
    Read { path: PathBuf, source: io::Error },
    #[error("cannot write {path}")]
    Write { path: PathBuf, source: io::Error },
    #[error("{path}: refusing to overwrite an input file")]
    OutputIsInput { path: PathBuf },
    #[error("no .{} files in {path}", extensions.join(" or ."))]
    NoMatch { path: PathBuf, extensions: &'static [&'static str] },
}

/// For `map_err`: adds the path to an error that occurred while reading it.
pub fn read_error(path: &Path) -> impl FnOnce(io::Error) -> FileError {
    move |source| FileError::Read { path: path.into(), source }
}

/// For `map_err`: adds the path to an error that occurred while writing it.
pub fn write_error(path: &Path) -> impl FnOnce(io::Error) -> FileError {
    move |source| FileError::Write { path: path.into(), source }
}

/// Opens a file, or standard input if the path is `-`.
pub fn open(path: &Path) -> Result<Box<dyn Read>, FileError> {
    if path == Path::new("-") {
        return Ok(Box::new(io::stdin()));
    }
    Ok(Box::new(std::fs::File::open(path).map_err(read_error(path))?))
}

/// Reads UTF-8 text from a path that [`open`] accepts.
pub fn read(path: &Path) -> Result<String, FileError> {
    io::read_to_string(open(path)?).map_err(read_error(path))
}

/// Reads bytes from a path that [`open`] accepts.
pub fn read_bytes(path: &Path) -> Result<Vec<u8>, FileError> {
    let mut bytes = Vec::new();
    open(path)?.read_to_end(&mut bytes).map_err(read_error(path))?;
    Ok(bytes)
}

/// Fails if writing `output` would destroy one of the `inputs`, even through a link.
pub fn protect_inputs(
    output: &Path,
    inputs: impl IntoIterator<Item = impl AsRef<Path>>,
) -> Result<(), FileError> {
    // The comparison opens both files, which would block on a named pipe.
    let is_output =
        |input: &Path| input.is_file() && same_file::is_same_file(input, output).unwrap_or(false);
    if output.is_file() && inputs.into_iter().any(|input| is_output(input.as_ref())) {
        return Err(FileError::OutputIsInput { path: output.into() });
    }
    Ok(())
}

/// Creates an empty file and its parent directories.
pub fn create(path: &Path) -> Result<std::fs::File, FileError> {
    path.parent()
        .map_or(Ok(()), std::fs::create_dir_all)
        .and_then(|()| std::fs::File::create(path))
        .map_err(write_error(path))
}

/// Writes a file, creating its parent directories.
pub fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<(), FileError> {
    create(path)?.write_all(content.as_ref()).map_err(write_error(path))
}

/// Replaces each directory by the files below it that have one of the extensions, sorted by path.
pub fn expand_dirs(
    paths: &[impl AsRef<Path>],
    extensions: &'static [&'static str],
) -> Result<Vec<PathBuf>, FileError> {
    let mut expanded = Vec::new();
    for path in paths.iter().map(AsRef::as_ref) {
        if !path.is_dir() {
            expanded.push(path.into());
            continue;
        }
        let previous_len = expanded.len();
        for entry in walkdir::WalkDir::new(path).follow_links(true).sort_by_file_name() {
            let file = entry.map_err(io::Error::from).map_err(read_error(path))?.into_path();
            let has_extension = |wanted: &&str| file.extension() == Some(wanted.as_ref());
            if file.is_file() && extensions.iter().any(has_extension) {
                expanded.push(file);
            }
        }
        if expanded.len() == previous_len {
            return Err(FileError::NoMatch { path: path.into(), extensions });
        }
    }
    Ok(expanded)
}
