//! The engine as a JavaScript package with types, for pages and programs of other people.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use super::{optimize, origin, prune, split};
use crate::tool::{Need, Toolbox};
use crate::{place, say};

/// Where the package's own files are: entries, types, what its readers are told.
const FILES: &str = "web/package/js";
/// The licences, as they stand at the root of the repository.
const LICENCES: [&str; 2] = ["LICENSE-MIT", "LICENSE-APACHE"];
/// What `wasm-bindgen` makes, and what the entries call it.
const MADE: [(&str, &str); 2] = [("glue_bg.wasm", "engine.wasm"), ("glue.js", "glue.js")];

/// The package, once this process has made it.
static PACKED: OnceLock<PathBuf> = OnceLock::new();

/// Packs the engine into `dist-package/` and returns that folder.
pub fn package() -> Result<PathBuf, String> {
    if let Some(folder) = PACKED.get() {
        return Ok(folder.clone());
    }
    let toolbox = Toolbox::with(&[Need::WasmTarget, Need::WasmBindgen])?;
    let folder = place::root().join("dist-package");
    let made = bound(&toolbox)?;
    // Nothing of an earlier package stays.
    if folder.exists() {
        std::fs::remove_dir_all(&folder)
            .map_err(|error| format!("{}: {error}", folder.display()))?;
    }
    place::make(&folder)?;
    for (from, to) in MADE {
        copy(&made.join(from), &folder.join(to))?;
    }
    for file in place::files(&place::root().join(FILES)) {
        copy(&file, &folder.join(file.file_name().unwrap_or_default()))?;
    }
    for name in LICENCES {
        copy(&place::root().join(name), &folder.join(name))?;
    }
    number(&folder.join("package.json"))?;
    // Also where there is no optimizer: the page's flags leave megabytes for a linker in it.
    prune::prune(&folder.join(MADE[0].1))?;
    if let Some(program) = toolbox.wasm_opt() {
        optimize::optimize(&toolbox, &program, &folder)?;
    }
    origin::check(&folder)?;
    say::step("The package is in dist-package/");
    Ok(PACKED.get_or_init(|| folder).clone())
}

/// Compiles the engine for JavaScript and returns the folder with what came of it.
fn bound(toolbox: &Toolbox) -> Result<PathBuf, String> {
    const WASM: &str = "wasm32-unknown-unknown";
    let label = "Compiling the engine for JavaScript";
    let mut command = toolbox.command("cargo");
    command.args(["build", "--package", "shardlab-js", "--release", "--target", WASM]);
    // With the flags of the page, the engine is compiled once for both.
    origin::hide(&mut command, &split::FLAGS);
    say::watch(label, &mut command)?.expect(label)?;
    let folder = place::scratch().join("package");
    let label = "Joining it with its JavaScript";
    let mut command = toolbox.command("wasm-bindgen");
    // The entries say where the engine is, and the types are written by hand: those that would be made here
    // speak of the document.
    command.args(["--target", "web", "--no-typescript", "--omit-default-module-path"]);
    command.args(["--remove-name-section", "--out-name", "glue", "--out-dir"]).arg(&folder);
    command.arg(place::target().join(WASM).join("release/shardlab_js.wasm"));
    say::watch(label, &mut command)?.expect(label)?;
    Ok(folder)
}

/// Writes the version of the engine into the manifest.
fn number(manifest: &Path) -> Result<(), String> {
    // As text: the order of the entries says which one a program gets.
    let text = place::read(manifest)?;
    let (none, own) = ("\"version\": \"0.0.0\"", env!("CARGO_PKG_VERSION"));
    if !text.contains(none) {
        return Err(format!("{} has no place for the version", manifest.display()));
    }
    place::write(manifest, text.replacen(none, &format!("\"version\": \"{own}\""), 1))
}

fn copy(from: &Path, to: &Path) -> Result<(), String> {
    std::fs::copy(from, to).map_err(|error| format!("{}: {error}", from.display()))?;
    Ok(())
}
