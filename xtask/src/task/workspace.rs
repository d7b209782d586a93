//! Asks Cargo about the workspace's crates and test binaries.
//!
//! A crate is compiled either for the host or only for the page. The `default-members` of the root
//! manifest are the first kind, so that plain `cargo test` never compiles Leptos natively.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use serde::Deserialize;
use xtask::shell::{self, cargo, command, root};

/// A member of the workspace, as `cargo metadata` describes it.
#[derive(Deserialize)]
pub(super) struct Crate {
    id: String,
    name: String,
    targets: Vec<Target>,
}

/// A library, a program or an integration test of a crate.
#[derive(Deserialize)]
struct Target {
    src_path: PathBuf,
    /// Whether `cargo test` looks for tests in this target.
    test: bool,
}

impl Crate {
    /// The argument that selects this crate in a Cargo command.
    pub(super) fn selector(&self) -> String {
        format!("--package={}", self.name)
    }

    pub(super) fn has_tests(&self) -> bool {
        self.targets.iter().any(|target| target.test)
    }
}

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Crate>,
    workspace_default_members: Vec<String>,
}

fn metadata() -> Result<Metadata> {
    let json = shell::stdout(&mut cargo("metadata --no-deps --format-version 1"))?;
    Ok(serde_json::from_str(&json)?)
}

/// The crates that are compiled only as WebAssembly.
pub(super) fn page_crates() -> Result<Vec<Crate>> {
    let Metadata { mut packages, workspace_default_members } = metadata()?;
    packages.retain(|package| !workspace_default_members.contains(&package.id));
    Ok(packages)
}

/// A compiled test program, as Cargo's `compiler-artifact` message describes it.
#[derive(Deserialize)]
pub(super) struct TestBinary {
    executable: PathBuf,
    manifest_path: PathBuf,
    target: Target,
    profile: Profile,
}

#[derive(Deserialize)]
struct Profile {
    /// False for a program that Cargo has built only because a test starts it.
    test: bool,
}

impl TestBinary {
    /// The path of the root module, such as `core/raft/tests/it/main.rs`.
    pub(super) fn name(&self) -> String {
        self.target.src_path.trim_prefix(root()).display().to_string()
    }

    /// A command that runs the tests in their crate's directory, as Cargo would.
    pub(super) fn command(&self) -> Command {
        let directory = self.manifest_path.parent().unwrap_or(Path::new("."));
        let mut test = command(&self.executable);
        test.current_dir(directory).env("CARGO_MANIFEST_DIR", directory);
        test
    }
}

/// Lets a `cargo test` command build its test programs without running them, and returns them.
pub(super) fn test_binaries(cargo_test: &mut Command) -> Result<Vec<TestBinary>> {
    cargo_test.args(["--no-run", "--message-format=json-render-diagnostics"]);
    let messages = shell::stdout(cargo_test.stderr(Stdio::inherit()))?;
    // Only the messages about executables have all the fields.
    let programs =
        messages.lines().filter_map(|line| serde_json::from_str::<TestBinary>(line).ok());
    let mut binaries = Vec::from_iter(programs.filter(|program| program.profile.test));
    ensure!(!binaries.is_empty(), "Cargo reported no test binaries");
    binaries.sort_by_key(TestBinary::name);
    Ok(binaries)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Both mistakes are silent. On WebAssembly, a function with the ordinary test attribute is
    /// compiled but never called, and a crate with `test = false` is not searched for tests.
    #[test]
    fn every_test_is_run() -> Result<()> {
        let Metadata { packages, workspace_default_members } = metadata()?;
        for package in packages {
            let is_native = workspace_default_members.contains(&package.id);
            let crate_roots = package.targets.iter().map(|target| &target.src_path);
            let directories = crate_roots.filter(|path| !path.ends_with("build.rs"));
            for directory in directories.filter_map(|path| path.parent()) {
                let is_tested =
                    |target: &Target| target.test && target.src_path.parent() == Some(directory);
                check_tests(directory, is_native, package.targets.iter().any(is_tested))?;
            }
        }
        Ok(())
    }

    fn check_tests(directory: &Path, is_native: bool, is_searched: bool) -> Result<()> {
        for file in shell::files(directory)? {
            let source = String::from_utf8_lossy_owned(shell::read_bytes(&file)?);
            let has = |attribute| source.lines().any(|line| line.trim() == attribute);
            let (native_test, wasm_test) = (has("#[test]"), has("#[wasm_bindgen_test]"));
            let has_wrong_kind = if is_native { wasm_test } else { native_test };
            assert!(!has_wrong_kind, "{} has a test for the other target", file.display());
            assert!(
                is_searched || !(native_test || wasm_test),
                "{} has a test, but its crate has `test = false`",
                file.display()
            );
        }
        Ok(())
    }
}
