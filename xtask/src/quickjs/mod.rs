//! Builds the QuickJS module on which the program lab runs JavaScript.
//!
//! The npm package `quickjs-wasi` provides QuickJS compiled to WebAssembly. That module would let
//! an endless loop freeze the page, so `meter` rewrites it to enforce limits. The page and the CLI
//! both load the result at run time, which is why compiling them does not need it.
//!
//! The result is written to two places in which `cli/quickjs` looks: the checkout, for tests
//! and `cargo lab`, and the tool cache, for an installed CLI. Rewriting takes a fraction of a
//! second, so every build repeats it, and a change to the meter cannot leave a stale module.

pub mod meter;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::npm::{self, Lockfile, Package};
use crate::shell::{self, root, tool_dir};
use crate::tools::lock_cache;

pub(crate) const PACKAGE: &str = "quickjs-wasi";
/// Relative to the checkout even if Cargo builds elsewhere, since the CLI cannot ask Cargo.
const CHECKOUT_FILE: &str = "target/xtask/quickjs.wasm";

/// Builds the metered module, and returns its path in the checkout.
pub fn ensure_built() -> Result<PathBuf> {
    let lockfile = Lockfile::read()?;
    let package = lockfile.package(PACKAGE)?;
    npm::ensure_installed([package])?;

    let original = shell::read_bytes(&package.dir.join("quickjs.wasm"))?;
    let module = meter::add_limits(&original).context("cannot add limits to QuickJS")?;

    let _lock = lock_cache()?;
    let checkout_file = root().join(CHECKOUT_FILE);
    replace_file(&checkout_file, &module)?;
    replace_file(&tool_dir().join(installed_name(package)), &module)?;
    Ok(checkout_file)
}

/// The name of the module in the tool cache.
fn installed_name(package: &Package) -> String {
    format!("quickjs-{}.wasm", package.version)
}

/// Writes atomically, because a running CLI may read the file. An unchanged file keeps its
/// modification time, so that Cargo does not recompile a test that includes it.
fn replace_file(file: &Path, content: &[u8]) -> Result<()> {
    if fs::read(file).is_ok_and(|present| present == content) {
        return Ok(());
    }
    let partial = file.with_added_extension("partial");
    shell::write(&partial, content)?;
    fs::rename(partial, file).with_context(|| format!("cannot write {}", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This crate and the CLI cannot share constants, since neither depends on the other.
    #[test]
    fn cli_looks_where_the_module_is_written() -> Result<()> {
        let files = shell::files(&root().join("cli/quickjs/src"))?;
        let source = files.iter().map(|file| shell::read(file)).collect::<Result<String>>()?;
        for path in [CHECKOUT_FILE, &installed_name(Lockfile::read()?.package(PACKAGE)?)] {
            assert!(source.contains(path), "cli/quickjs does not look for {path}");
        }
        Ok(())
    }
}
