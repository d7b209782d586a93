//! Installs pinned versions of the programs that build and test Shardlab.
//!
//! They go into a cache in the user's home directory, which all checkouts share, so nothing needs
//! root and each tool is installed once. Every tool has a directory of its own there, and a link in
//! the cache's `bin`, which [`shell::command`] puts first on `PATH`.
//!
//! A tool counts as installed only if it runs and reports a suitable version, so an interrupted
//! installation is repeated.

use std::env::consts::{ARCH, OS};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::npm::{self, Lockfile};
use crate::shell::{self, cargo, command, root, run, stdout, tool_dir, which};

/// A native program needed to build or test Shardlab.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tool {
    /// Bundles and serves the page.
    Trunk,
    /// Runs the browser tests and builds the JavaScript package.
    WasmPack,
    /// Generates JavaScript bindings for Trunk and wasm-pack.
    WasmBindgen,
    /// Optimizes release builds.
    WasmOpt,
    /// WebDriver server for Firefox.
    Geckodriver,
    /// Checks the dependencies against `deny.toml`.
    CargoDeny,
    /// Builds and runs the fuzz targets.
    CargoFuzz,
}

impl Tool {
    /// Installs the tool unless a suitable version is in the cache or on `PATH`.
    ///
    /// Tries the project's GitHub release, then conda-forge, then a language package manager.
    pub fn ensure_installed(self) -> Result<()> {
        let (package, version) = (self.package(), self.version()?);
        let _lock = lock_cache()?;
        if self.is_installed(&version) {
            return Ok(());
        }
        eprintln!("Installing {package} {version} into {}", tool_dir().display());
        let prefix = self.prefix(&version);
        for install_method in
            [Self::install_release, Self::install_conda, Self::install_with_cargo_or_npm]
        {
            if prefix.exists() {
                fs::remove_dir_all(&prefix)?;
            }
            match install_method(self, &version, &prefix).and_then(|dir| self.link(&dir)) {
                Ok(()) if self.is_installed(&version) => return Ok(()),
                Ok(()) => eprintln!("  the installed program does not run on this machine"),
                Err(error) => eprintln!("  {error}"),
            }
        }
        bail!("cannot install {package} {version}; install it by hand and put it on PATH")
    }

    /// The name of the package on conda-forge, crates.io or npm.
    fn package(self) -> &'static str {
        match self {
            Self::Trunk => "trunk",
            Self::WasmPack => "wasm-pack",
            Self::WasmBindgen => "wasm-bindgen-cli",
            Self::WasmOpt => "binaryen",
            Self::Geckodriver => "geckodriver",
            Self::CargoDeny => "cargo-deny",
            Self::CargoFuzz => "cargo-fuzz",
        }
    }

    fn programs(self) -> &'static [&'static str] {
        match self {
            Self::Trunk => &["trunk"],
            Self::WasmPack => &["wasm-pack"],
            Self::WasmBindgen => &["wasm-bindgen", "wasm-bindgen-test-runner"],
            Self::WasmOpt => &["wasm-opt"],
            Self::Geckodriver => &["geckodriver"],
            Self::CargoDeny => &["cargo-deny"],
            Self::CargoFuzz => &["cargo-fuzz"],
        }
    }

    /// The version to install, which is the latest release.
    fn version(self) -> Result<String> {
        Ok(match self {
            Self::Trunk => "0.22.1".to_owned(),
            Self::WasmPack => "0.15.2".to_owned(),
            Self::WasmOpt => "132".to_owned(),
            Self::Geckodriver => "0.37.1".to_owned(),
            Self::CargoDeny => "0.22.3".to_owned(),
            Self::CargoFuzz => "0.13.2".to_owned(),
            Self::WasmBindgen => {
                let lockfile = shell::read(&root().join("Cargo.lock"))?;
                let version = locked_version(&lockfile, "wasm-bindgen");
                version.context("wasm-bindgen is not in Cargo.lock")?.to_owned()
            }
        })
    }

    /// An older version that works too. conda-forge can lag behind a release, and where GitHub is
    /// unreachable, its build saves minutes of compiling.
    fn oldest_version(self) -> Option<&'static str> {
        match self {
            Self::Trunk => Some("0.21.14"),
            Self::WasmPack => Some("0.14.0"),
            Self::WasmOpt => Some("121"),
            Self::CargoDeny => Some("0.19.0"),
            Self::WasmBindgen | Self::Geckodriver | Self::CargoFuzz => None,
        }
    }

    /// The tool's directory in the cache.
    fn prefix(self, version: &str) -> PathBuf {
        tool_dir().join(format!("{}-{version}", self.package()))
    }

    fn is_installed(self, version: &str) -> bool {
        // An older version is acceptable only as the outcome of trying to install this one.
        let fallback = self.oldest_version().filter(|_| self.prefix(version).exists());
        let required = fallback.unwrap_or(version);
        self.programs().iter().all(|program| {
            stdout(command(program).arg("--version"))
                .is_ok_and(|text| self.accepts(&text, required))
        })
    }

    /// Whether the output of `--version` satisfies the pinned version.
    fn accepts(self, reported: &str, pinned: &str) -> bool {
        let (reported, pinned) = (parse_version(reported), parse_version(pinned));
        // The bindings format is unstable, so the program must match the crate exactly.
        if self == Self::WasmBindgen { reported == pinned } else { reported >= pinned }
    }

    /// The archive in the project's GitHub release; `None` on an unsupported platform.
    fn release_url(self, version: &str, os: &str, arch: &str) -> Option<String> {
        let triple = match (os, arch) {
            ("linux", "x86_64") => "x86_64-unknown-linux-musl",
            ("linux", "aarch64") => "aarch64-unknown-linux-gnu",
            ("macos", "x86_64") => "x86_64-apple-darwin",
            ("macos", "aarch64") => "aarch64-apple-darwin",
            _ => return None,
        };
        let (repository, asset) = match self {
            Self::Trunk => ("trunk-rs/trunk", format!("v{version}/trunk-{triple}")),
            Self::WasmPack => {
                let triple = triple.replace("-gnu", "-musl");
                ("wasm-bindgen/wasm-pack", format!("v{version}/wasm-pack-v{version}-{triple}"))
            }
            Self::WasmBindgen => {
                ("wasm-bindgen/wasm-bindgen", format!("{version}/wasm-bindgen-{version}-{triple}"))
            }
            Self::WasmOpt => {
                let arch = if (os, arch) == ("macos", "aarch64") { "arm64" } else { arch };
                let tag = format!("version_{version}");
                ("WebAssembly/binaryen", format!("{tag}/binaryen-{tag}-{arch}-{os}"))
            }
            Self::Geckodriver => {
                let suffix = match (os, arch) {
                    (_, "aarch64") => "-aarch64",
                    ("linux", _) => "64",
                    _ => "",
                };
                ("mozilla/geckodriver", format!("v{version}/geckodriver-v{version}-{os}{suffix}"))
            }
            Self::CargoDeny => {
                let triple = triple.replace("-gnu", "-musl");
                ("EmbarkStudios/cargo-deny", format!("{version}/cargo-deny-{version}-{triple}"))
            }
            // It compiles in a minute, which is little beside the targets that it builds.
            Self::CargoFuzz => return None,
        };
        Some(format!("https://github.com/{repository}/releases/download/{asset}.tar.gz"))
    }

    /// Each `install_` method installs into `prefix`, and returns the directory of the programs.
    fn install_conda(self, version: &str, prefix: &Path) -> Result<PathBuf> {
        ensure!(!matches!(self, Self::WasmBindgen | Self::CargoFuzz), "conda-forge: not packaged");
        let mut create = command(which("micromamba").context("conda-forge: needs micromamba")?);
        create.args(["create", "--yes", "--override-channels", "--channel", "conda-forge"]);
        let oldest = self.oldest_version().unwrap_or(version);
        let versions = format!("{}>={oldest},<={version}", self.package());
        stdout(create.arg("--prefix").arg(prefix).arg(versions))?;
        Ok(prefix.join("bin"))
    }

    fn install_release(self, version: &str, prefix: &Path) -> Result<PathBuf> {
        let url = self.release_url(version, OS, ARCH).context("no release for this platform")?;
        download(&url, prefix)?;
        Ok(prefix.to_owned())
    }

    fn install_with_cargo_or_npm(self, version: &str, prefix: &Path) -> Result<PathBuf> {
        let options = match self {
            Self::WasmOpt => {
                npm_install(&format!("binaryen@{version}"), prefix)?;
                return Ok(prefix.join("node_modules/.bin"));
            }
            Self::Trunk => "--no-default-features --features rustls",
            Self::WasmPack | Self::Geckodriver | Self::CargoDeny | Self::CargoFuzz => "",
            // The default feature is TLS for remote WebDriver servers, which is slow to compile.
            Self::WasmBindgen => "--no-default-features",
        };
        eprintln!("  compiling from source; this takes a few minutes, once");
        // Since Rust 1.100, this uses the lock file that the tool was published with.
        let mut install = cargo(&format!("install {}@{version} {options}", self.package()));
        install.args(self.programs().iter().map(|program| format!("--bin={program}")));
        // Optimize only the crates that process the wasm module on every page build.
        let mut profile =
            ["opt-level=0", "lto=false", "codegen-units=16"].map(String::from).to_vec();
        if self == Self::WasmBindgen {
            let hot_crates = ["walrus", "wasm-bindgen-cli-support", "wasmparser", "wasm-encoder"];
            profile.extend(hot_crates.map(|name| format!("package.{name}.opt-level=1")));
        }
        install.args(profile.iter().map(|setting| format!("--config=profile.release.{setting}")));
        run(install.arg("--root").arg(prefix))?;
        Ok(prefix.join("bin"))
    }

    /// Links rather than moves the programs, which may load libraries by relative path.
    fn link(self, dir: &Path) -> Result<()> {
        let files = shell::files(dir)?;
        for program in self.programs() {
            let file = files.iter().find(|file| file.ends_with(program));
            let file = file.with_context(|| format!("{program} is not in {}", dir.display()))?;
            run(command("ln").arg("-sf").arg(file).arg(tool_dir().join("bin").join(program)))?;
        }
        Ok(())
    }
}

/// The script of axe-core, the accessibility checker, which is installed if necessary.
pub fn axe_script() -> Result<String> {
    let lockfile = Lockfile::read()?;
    let package = lockfile.package("axe-core")?;
    npm::ensure_installed([package])?;
    shell::read(&package.dir.join("axe.min.js"))
}

/// A tool that tests the JavaScript package, as `name@version`.
///
/// These tools need Node.js anyway, so npm installs them. If they were in the lock file, everyone
/// who builds the page would download them and their dependencies.
#[derive(Debug, Clone, Copy)]
pub struct NpmPackage(&'static str);

impl NpmPackage {
    /// Checks the JavaScript package's type declarations.
    pub const TYPESCRIPT: Self = Self("typescript@7.1.2");
    /// Bundles the JavaScript package as a user would.
    pub const VITE: Self = Self("vite@8.4.6");

    /// Installs the package if necessary and returns its `node_modules` directory.
    pub fn ensure_installed(self) -> Result<PathBuf> {
        let _lock = lock_cache()?;
        let prefix = tool_dir().join(self.0);
        // npm writes `package-lock.json` last, so it marks a complete installation.
        if !prefix.join("package-lock.json").exists() {
            eprintln!("Installing {} into {}", self.0, tool_dir().display());
            npm_install(self.0, &prefix)?;
        }
        Ok(prefix.join("node_modules"))
    }
}

fn npm_install(package: &str, prefix: &Path) -> Result<()> {
    let mut npm = command(which("npm").context("npm is not installed")?);
    shell::recreate_dir(prefix)?;
    npm.args(["install", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix"]);
    stdout(npm.arg(prefix).arg(package)).map(drop)
}

/// Adds a compilation target to the toolchain unless it is present.
pub fn install_target(target: &str) -> Result<()> {
    let libdir = stdout(command("rustc").args(["--print", "target-libdir", "--target", target]))?;
    if Path::new(&libdir).is_dir() {
        return Ok(());
    }
    run(command("rustup").args(["target", "add", target]))
}

/// Serializes installations across processes until the file is dropped.
pub(crate) fn lock_cache() -> Result<File> {
    let dir = tool_dir();
    let lock = fs::create_dir_all(dir.join("bin")).and_then(|()| File::create(dir.join("lock")));
    let lock = lock.with_context(|| format!("cannot write to {}", dir.display()))?;
    if lock.try_lock().is_err() {
        eprintln!("Waiting for the lock on {}", dir.display());
        lock.lock()?;
    }
    Ok(lock)
}

/// A download that fails on an HTTP error or a stalled connection, and follows redirects.
pub(crate) fn curl(url: &str) -> Command {
    let mut curl = command("curl");
    curl.args(["-fsSL", "--connect-timeout", "10", "--speed-time", "30", url]);
    curl
}

/// Downloads a `.tar.gz` or `.zip` archive and unpacks it into `dir`.
pub(crate) fn download(url: &str, dir: &Path) -> Result<()> {
    let archive = dir.join("archive");
    stdout(curl(url).args(["--create-dirs", "--output"]).arg(&archive))?;
    let (program, flags) = if url.ends_with(".zip") { ("unzip", "-qo") } else { ("tar", "-xzf") };
    run(command(program).arg(flags).arg(&archive).current_dir(dir))?;
    Ok(fs::remove_file(archive)?)
}

/// The components of the first dotted number in `text`.
fn parse_version(text: &str) -> Option<Vec<u32>> {
    let parse_word = |word: &str| word.split('.').map(|part| part.parse().ok()).collect();
    text.split_whitespace().find_map(parse_word)
}

/// In `Cargo.lock`, the version of a package is on the line after its name.
fn locked_version<'a>(lockfile: &'a str, package: &str) -> Option<&'a str> {
    let name = format!("name = \"{package}\"");
    let line = lockfile.lines().skip_while(|line| *line != name).nth(1)?;
    line.strip_circumfix("version = \"", '"')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_versions_from_the_lockfile() {
        let lockfile = "name = \"a\"\nversion = \"1.2.3\"\n\nname = \"ab\"\nversion = \"2.0.0\"\n";
        assert_eq!(locked_version(lockfile, "ab"), Some("2.0.0"));
        assert_eq!(locked_version(lockfile, "b"), None);
    }

    #[test]
    fn only_wasm_bindgen_needs_an_exact_version() {
        assert!(Tool::WasmOpt.accepts("wasm-opt version 123 (version_123)", "121"));
        assert!(!Tool::Trunk.accepts("trunk 0.21.9", "0.21.14"));
        assert!(!Tool::Trunk.accepts("error", "0.21.14"));
        assert!(Tool::WasmBindgen.accepts("wasm-bindgen 0.2.13", "0.2.13"));
        assert!(!Tool::WasmBindgen.accepts("wasm-bindgen 0.2.130", "0.2.13"));
    }

    #[test]
    fn release_urls_use_each_projects_platform_names() {
        for (tool, os, arch, asset) in [
            (Tool::Trunk, "macos", "aarch64", "v1/trunk-aarch64-apple-darwin"),
            (Tool::WasmPack, "linux", "aarch64", "v1/wasm-pack-v1-aarch64-unknown-linux-musl"),
            (Tool::WasmOpt, "macos", "aarch64", "version_1/binaryen-version_1-arm64-macos"),
            (Tool::WasmOpt, "linux", "aarch64", "version_1/binaryen-version_1-aarch64-linux"),
            (Tool::Geckodriver, "linux", "x86_64", "v1/geckodriver-v1-linux64"),
            (Tool::Geckodriver, "macos", "x86_64", "v1/geckodriver-v1-macos"),
            (Tool::CargoDeny, "linux", "aarch64", "1/cargo-deny-1-aarch64-unknown-linux-musl"),
        ] {
            let url = tool.release_url("1", os, arch).unwrap();
            assert!(url.ends_with(&format!("/download/{asset}.tar.gz")), "{url}");
        }
        assert_eq!(Tool::Trunk.release_url("1", "freebsd", "x86_64"), None);
    }
}
