//! Splits the web page's wasm module into parts, so that a link downloads only what it needs.
//!
//! `web/src/parts.rs` marks the parts, and Leptos's splitter moves them into files of their own. It
//! also writes a *loader*, the script that fetches and links those files on demand.
//!
//! The splitter writes a file for every set of parts that share code, and most of those are tiny.
//! They are concatenated into one *pack*, which costs a link a few kilobytes that it does not need
//! and saves it some two hundred requests.
//!
//! Splitting must happen between the linker and wasm-bindgen, where Trunk, the page's bundler, has
//! no hook. The post-build hook therefore runs this program, which starts again from the linker's
//! output and replaces the files that Trunk staged.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use clap::Parser;
use serde_json::json;
use wasm_split_cli_support::{Options, transform};
use xtask::shell::{self, command, root, run, target_dir};

/// Shared files below this size go into the pack.
const MAX_PACKED_BYTES: usize = 21_000;
/// `static/parts.js` has this name too.
const PACK: &str = "pack.wasm";

#[derive(Parser)]
struct Args {
    /// The linker's output, with relocations.
    input: PathBuf,
    /// Trunk's staging directory.
    dist: PathBuf,
}

fn main() -> Result<()> {
    let Args { input, dist } = Args::parse();
    let staged = shell::files(&dist)?;
    // The stem contains Trunk's content hash.
    let stem = staged.iter().find_map(|file| file.file_name()?.to_str()?.strip_suffix("_bg.wasm"));
    let stem = stem.context("Trunk staged no wasm module")?;
    let [bindings, loader, main, parts_dir] =
        [".js", "_loader.js", "_bg.wasm", "_parts"].map(|suffix| format!("./{stem}{suffix}"));

    // Split the linker's output.
    let work_dir = target_dir().join("xtask/split");
    shell::recreate_dir(&work_dir)?;
    let (input, main_before_bindgen) = (fs::read(input)?, work_dir.join("main.wasm"));
    let mut options = Options::new(&input);
    options.output_dir = &work_dir;
    options.main_out_path = &main_before_bindgen;
    options.main_module = &bindings;
    options.link_name = &loader;
    let part_files = transform(options).map_err(|error| anyhow!("{error:#}"))?.split_modules;

    // Repeat the steps that Trunk applied to the whole module.
    let mut bindgen = command("wasm-bindgen");
    bindgen.args([
        "--target=web",
        "--no-typescript",
        "--no-demangle",
        "--keep-lld-exports",
        "--out-name",
        stem,
    ]);
    run(bindgen.arg("--out-dir").arg(&dist).arg(&main_before_bindgen))?;
    optimize(&dist.join(&main), &dist.join(&main))?;
    let (mut sizes, mut pack_offsets, mut pack) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    for file in part_files {
        let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
        optimize(&file, &file)?;
        let module = fs::read(&file)?;
        sizes.insert(name.clone(), module.len());
        if name.starts_with("chunk_") && module.len() < MAX_PACKED_BYTES {
            pack_offsets.insert(name, pack.len());
            pack.extend(module);
        } else {
            shell::write(&dist.join(&parts_dir).join(name), module)?;
        }
    }
    sizes.insert(PACK.to_owned(), pack.len());
    shell::write(&dist.join(&parts_dir).join(PACK), pack)?;

    // `static/parts.js` goes before the loader and takes over its requests, so that the generated
    // code needs no editing.
    let constants = format!(
        "const PARTS_DIR = {};\nconst PART_SIZES = {};\nconst PACK_OFFSETS = {};\n",
        json!(parts_dir),
        json!(sizes),
        json!(pack_offsets)
    );
    let prelude = shell::read(&root().join("static/parts.js"))?;
    let script = shell::read(&work_dir.join(&loader))?;
    shell::write(&dist.join(loader), constants + &prelude + &script)
}

/// Optimizes a module for size. Sorting by name puts the instances of a generic function next to
/// each other, where gzip's small window can exploit their similarity.
fn optimize(input: &Path, output: &Path) -> Result<()> {
    let passes = ["-Oz", "--reorder-functions-by-name"];
    run(command("wasm-opt").args(passes).arg(input).arg("-o").arg(output))
}
