//! Installs the JavaScript packages that `web/editor/package-lock.json` pins, without npm.
//!
//! Building the page must not require Node.js. Little of npm is needed, because the lock file has
//! already resolved every version, and the programs among the packages, esbuild and Pagefind, are
//! native executables. This module therefore downloads each package's archive, compares its SHA-512 with the lock
//! file's, and unpacks it where npm would. No install script runs.
//!
//! For example, the entry `node_modules/@lezer/lr` with version 1.4.2 is downloaded from
//! `REGISTRY/@lezer/lr/-/lr-1.4.2.tgz` into `npm-HASH/node_modules/@lezer/lr` in the tool cache,
//! where `HASH` is the hash of the lock file.
//!
//! Invariant: a package's directory exists only if its archive was verified and fully unpacked.

use std::env::consts::{ARCH, OS};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value;
use sha2::{Digest, Sha512};

use crate::shell::{self, command, root, short_hash, stdout, tool_dir};
use crate::tools::{curl, lock_cache};

const LOCKFILE: &str = "web/editor/package-lock.json";
const DEFAULT_REGISTRY: &str = "https://registry.npmjs.org";

/// A package as the lock file pins it.
#[derive(Debug)]
pub(crate) struct Package {
    pub(crate) name: String,
    pub(crate) version: String,
    /// Where the package is, once it has been installed.
    pub(crate) dir: PathBuf,
    /// Whether the package only builds or tests the page, so that none of its code is published.
    pub(crate) is_build_tool: bool,
    /// The checksum of the archive: `sha512-` and the digest in Base64.
    integrity: String,
}

/// The locked packages that apply to this platform.
#[derive(Debug)]
pub(crate) struct Lockfile {
    /// The directory that contains `node_modules`.
    pub(crate) prefix: PathBuf,
    /// Sorted by directory, so that a package precedes those nested in it.
    pub(crate) packages: Vec<Package>,
}

impl Lockfile {
    pub(crate) fn read() -> Result<Self> {
        let text = shell::read(&root().join(LOCKFILE))?;
        let prefix = tool_dir().join(format!("npm-{}", short_hash(&text)));
        Self::parse(&text, prefix).with_context(|| format!("{LOCKFILE} is invalid"))
    }

    fn parse(text: &str, prefix: PathBuf) -> Result<Self> {
        let json: Value = text.parse()?;
        let mut packages = Vec::new();
        for (path, entry) in json["packages"].as_object().context("expected `packages`")? {
            // The entry with the empty path describes our own `package.json`.
            let Some((_, name)) = path.rsplit_once("node_modules/") else { continue };
            if !supports_this_platform(entry) {
                continue;
            }
            let field = |key| entry[key].as_str().with_context(|| format!("{name} has no `{key}`"));
            packages.push(Package {
                name: name.to_owned(),
                version: field("version")?.to_owned(),
                dir: prefix.join(path),
                is_build_tool: entry["dev"] == true,
                integrity: field("integrity")?.to_owned(),
            });
        }
        packages.sort_by(|left, right| left.dir.cmp(&right.dir));
        Ok(Self { prefix, packages })
    }

    pub(crate) fn package(&self, name: &str) -> Result<&Package> {
        let package = self.packages.iter().find(|package| package.name == name);
        package.with_context(|| format!("{LOCKFILE} does not list {name}"))
    }

    /// Installs the packages that are missing.
    pub(crate) fn ensure_installed(&self) -> Result<()> {
        ensure_installed(&self.packages)
    }
}

/// Installs those of `packages` that are missing.
pub(crate) fn ensure_installed<'a>(packages: impl IntoIterator<Item = &'a Package>) -> Result<()> {
    let _lock = lock_cache()?;
    let missing: Vec<_> = packages.into_iter().filter(|package| !package.dir.exists()).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let registry = registry();
    for package in missing {
        let Package { name, version, .. } = package;
        eprintln!("Installing {name} {version} into {}", tool_dir().display());
        let installed = package.install(&registry);
        installed.with_context(|| format!("cannot install {name} {version}"))?;
    }
    Ok(())
}

/// A command that runs esbuild, the bundler for scripts and style sheets.
pub fn esbuild() -> Result<Command> {
    executable("@esbuild", "bin/esbuild")
}

/// A command that runs Pagefind, which builds the search index.
pub fn pagefind() -> Result<Command> {
    executable("@pagefind", "bin/pagefind_extended")
}

/// A program has one package for each platform, all in one `scope`.
fn executable(scope: &str, path: &str) -> Result<Command> {
    let (lockfile, Platform { os, cpu }) = (Lockfile::read()?, Platform::current());
    let package = lockfile.package(&format!("{scope}/{os}-{cpu}"))?;
    ensure_installed([package])?;
    Ok(command(package.dir.join(path)))
}

impl Package {
    fn archive_url(&self, registry: &str) -> String {
        let Self { name, version, .. } = self;
        let unscoped_name = name.rsplit('/').next().unwrap_or(name);
        format!("{}/{name}/-/{unscoped_name}-{version}.tgz", registry.trim_end_matches('/'))
    }

    fn install(&self, registry: &str) -> Result<()> {
        let partial = self.dir.with_added_extension("partial");
        shell::recreate_dir(&partial)?;
        let archive = partial.join("archive.tgz");
        stdout(curl(&self.archive_url(registry)).arg("--output").arg(&archive))?;
        self.verify(&archive)?;
        // An archive has all its files in one directory, usually `package`.
        let mut unpack = command("tar");
        stdout(unpack.args(["--strip-components=1", "-xzf"]).arg(&archive).current_dir(&partial))?;
        fs::remove_file(archive)?;
        Ok(fs::rename(partial, &self.dir)?)
    }

    fn verify(&self, archive: &Path) -> Result<()> {
        let (expected, found) = (&self.integrity, integrity(&fs::read(archive)?));
        ensure!(
            *expected == found,
            "checksum mismatch: {LOCKFILE} expects {expected}, but the download has {found}; \
             it was damaged, or the registry serves a different archive"
        );
        Ok(())
    }
}

fn integrity(archive: &[u8]) -> String {
    format!("sha512-{}", BASE64_STANDARD.encode(Sha512::digest(archive)))
}

/// The registry that npm would use, which may be a mirror.
fn registry() -> String {
    let from_environment = ["npm_config_registry", "NPM_CONFIG_REGISTRY"].map(env::var);
    let from_npm = || stdout(command("npm").args(["config", "get", "registry"])).ok();
    let configured = from_environment.into_iter().flatten().next().or_else(from_npm);
    configured.unwrap_or_else(|| DEFAULT_REGISTRY.to_owned())
}

/// This machine's operating system and processor, by their names in npm.
struct Platform {
    os: &'static str,
    cpu: &'static str,
}

impl Platform {
    fn current() -> Self {
        let os = if OS == "macos" { "darwin" } else { OS };
        let cpu = match ARCH {
            "x86_64" => "x64",
            "aarch64" => "arm64",
            other => other,
        };
        Self { os, cpu }
    }
}

/// A package with native code lists its platforms. All others run anywhere.
fn supports_this_platform(entry: &Value) -> bool {
    let allows = |key, ours| entry[key].as_array().is_none_or(|names| names.contains(&ours));
    let Platform { os, cpu } = Platform::current();
    allows("os", os.into()) && allows("cpu", cpu.into())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn committed(file: &str) -> Result<Value> {
        Ok(shell::read(&root().join(file))?.parse()?)
    }

    #[test]
    fn lockfile_agrees_with_the_manifest() -> Result<()> {
        let (manifest, lockfile) = (committed("web/editor/package.json")?, Lockfile::read()?);
        for section in ["dependencies", "devDependencies"] {
            for (name, version) in manifest[section].as_object().context(section)? {
                assert_eq!(*version, lockfile.package(name)?.version, "{name}");
            }
        }
        Ok(())
    }

    /// An address would tie the lock file to the mirror of whoever last updated it.
    #[test]
    fn lockfile_has_checksums_and_no_addresses() -> Result<()> {
        let lockfile = committed(LOCKFILE)?;
        let entries = lockfile["packages"].as_object().context("no packages")?;
        for (path, entry) in entries.iter().filter(|(path, _)| !path.is_empty()) {
            let integrity = entry["integrity"].as_str().unwrap_or_default();
            assert!(integrity.starts_with("sha512-"), "{path}");
            assert!(entry["resolved"].is_null(), "{path}");
        }
        Ok(())
    }

    #[test]
    fn selects_one_esbuild_executable() -> Result<()> {
        let packages = Lockfile::read()?.packages;
        let executables = packages.iter().filter(|package| package.name.starts_with("@esbuild/"));
        assert_eq!(executables.count(), 1);
        Ok(())
    }

    /// A local directory stands in for the registry.
    #[test]
    fn installs_an_archive_only_if_its_checksum_matches() -> Result<()> {
        let scratch = env::temp_dir().join(format!("shardlab-npm-{}", std::process::id()));
        shell::recreate_dir(&scratch)?;
        let registry = format!("file://{}/", scratch.display());
        let archive = scratch.join("@scope/name/-/name-1.0.0.tgz");
        shell::write(&archive, "")?;
        let publish = |source: &str| {
            shell::write(&scratch.join("package/index.js"), source)?;
            stdout(command("tar").arg("-czf").arg(&archive).arg("package").current_dir(&scratch))
        };
        publish("original")?;
        let original = fs::read(&archive)?;
        let entry = json!({ "version": "1.0.0", "integrity": integrity(&original) });
        let text = json!({ "packages": { "": {}, "node_modules/@scope/name": entry } }).to_string();
        let lockfile = Lockfile::parse(&text, scratch.join("prefix"))?;
        let package = lockfile.package("@scope/name")?;

        publish("tampered")?;
        let error = package.install(&registry).unwrap_err().to_string();
        assert!(error.starts_with("checksum mismatch"), "{error}");
        assert!(error.contains(&package.integrity), "{error}");
        assert!(!package.dir.exists());

        shell::write(&archive, original)?;
        package.install(&registry)?;
        assert_eq!(shell::files(&lockfile.prefix)?, [package.dir.join("index.js")]);
        assert_eq!(shell::read(&package.dir.join("index.js"))?, "original");
        Ok(fs::remove_dir_all(scratch)?)
    }
}
