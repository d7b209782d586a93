//! Bundles the program editor, `web/editor`, with CodeMirror into one JavaScript module.
//!
//! The bundle is not cached, because esbuild needs only a fraction of a second for it.

use anyhow::Result;

use crate::licenses;
use crate::npm::{self, Lockfile};
use crate::shell::{self, root, stdout};
use crate::tools::lock_cache;

/// Installs CodeMirror, esbuild and the other pinned packages, unless they are in the tool cache.
pub fn install_packages() -> Result<()> {
    Lockfile::read()?.ensure_installed()
}

/// Returns the editor as a minified ES module.
pub fn bundle() -> Result<String> {
    let lockfile = Lockfile::read()?;
    lockfile.ensure_installed()?;
    let mut esbuild = npm::esbuild()?;
    // esbuild takes packages from the nearest `node_modules`. Bundling a copy of the sources next
    // to the verified packages keeps a contributor's own `npm install` out of the page.
    let _lock = lock_cache()?;
    let (sources, copy) = (root().join("web/editor"), lockfile.prefix.join("editor"));
    shell::recreate_dir(&copy)?;
    for entry in sources.read_dir()? {
        let file = entry?.path();
        if file.extension().is_some_and(|extension| extension == "js") {
            shell::copy(&file, &copy.join(file.strip_prefix(&sources)?))?;
        }
    }
    esbuild.args(["editor.js", "--bundle", "--minify", "--format=esm", "--target=es2022"]);
    esbuild.arg(format!("--banner:js=/*! Contains CodeMirror. See {}. */", licenses::FILE));
    stdout(esbuild.current_dir(copy))
}
