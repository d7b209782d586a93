//! Workspace paths, file operations and subprocesses, with errors that name the file or command.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use sha2::{Digest, Sha256};

/// The workspace root.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("xtask is inside the workspace")
}

/// Cargo's build directory.
pub fn target_dir() -> PathBuf {
    let metadata = stdout(&mut cargo("metadata --no-deps --format-version 1")).unwrap_or_default();
    let metadata: serde_json::Value = serde_json::from_str(&metadata).unwrap_or_default();
    root().join(metadata["target_directory"].as_str().unwrap_or("target"))
}

/// The per-user tool cache, shared between checkouts.
pub fn tool_dir() -> PathBuf {
    let cache = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|dir| dir.is_absolute());
    let cache = cache.or_else(|| Some(env::home_dir()?.join(".cache")));
    cache.unwrap_or_else(|| root().join("target")).join("shardlab/tools")
}

fn search_path() -> Vec<PathBuf> {
    let system = env::var_os("PATH").unwrap_or_default();
    [tool_dir().join("bin")].into_iter().chain(env::split_paths(&system)).collect()
}

/// Finds a program in the tool cache or on `PATH`. Also accepts an absolute path.
pub fn which(program: impl AsRef<Path>) -> Option<PathBuf> {
    search_path().iter().map(|dir| dir.join(&program)).find(|file| file.is_file())
}

/// A command that runs in the workspace root with the tool cache first on `PATH`.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.current_dir(root());
    // `cargo run` describes this package in the environment. The build script of `ring` watches those
    // variables, so a build that inherited them would not be shared with one started from a shell.
    for (name, _) in env::vars_os() {
        let name = name.to_string_lossy();
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&*name);
        }
    }
    if let Ok(path) = env::join_paths(search_path()) {
        command.env("PATH", path);
    }
    command
}

/// A Cargo command; `args` is split at whitespace.
pub fn cargo(args: &str) -> Command {
    let mut cargo = command("cargo");
    cargo.args(args.split_whitespace());
    cargo
}

/// The command line, for error messages.
pub fn describe(command: &Command) -> String {
    let words = [command.get_program()].into_iter().chain(command.get_args());
    words.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ")
}

/// Runs a command with inherited output and fails unless it succeeds.
pub fn run(command: &mut Command) -> Result<()> {
    let status = command.status().with_context(|| format!("cannot run `{}`", describe(command)))?;
    ensure!(status.success(), "`{}` failed ({status})", describe(command));
    Ok(())
}

/// Runs a command silently and returns its trimmed standard output.
pub fn stdout(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("cannot run `{}`", describe(command)))?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`{}` failed: {}", describe(command), stderr.trim());
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Whether the effective user is root.
pub fn is_root() -> bool {
    stdout(command("id").arg("-u")).is_ok_and(|id| id == "0")
}

/// Reads a UTF-8 file.
pub fn read(file: &Path) -> Result<String> {
    fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))
}

/// Reads a binary file.
pub fn read_bytes(file: &Path) -> Result<Vec<u8>> {
    fs::read(file).with_context(|| format!("cannot read {}", file.display()))
}

/// Writes a file, creating its parent directories.
pub fn write(file: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    let parent = file.parent().map_or(Ok(()), fs::create_dir_all);
    let written = parent.and_then(|()| fs::write(file, content));
    written.with_context(|| format!("cannot write {}", file.display()))
}

/// Copies a file, creating the parent directories of the copy.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    write(to, read_bytes(from)?)
}

/// Replaces `dir` with an empty directory.
pub fn recreate_dir(dir: &Path) -> Result<()> {
    if dir.exists() {
        fs::remove_dir_all(dir).with_context(|| format!("cannot remove {}", dir.display()))?;
    }
    fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))
}

/// All files below `dir`, sorted.
pub fn files(dir: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).with_context(|| format!("cannot list {}", dir.display()))? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files(&path)?);
        } else {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

/// The first 64 bits of SHA-256, in hexadecimal.
pub fn short_hash(content: impl AsRef<[u8]>) -> String {
    Sha256::digest(content).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

/// The source with which a Content-Security-Policy allows an inline element with this content.
pub fn policy_hash(content: &str) -> String {
    format!("'sha256-{}'", BASE64_STANDARD.encode(Sha256::digest(content)))
}

/// Replaces the first `from` in a generated file, and fails if there is none.
pub fn replace_once(text: &str, from: &str, to: &str) -> Result<String> {
    ensure!(text.contains(from), "expected `{from}` in the built file");
    Ok(text.replacen(from, to, 1))
}
