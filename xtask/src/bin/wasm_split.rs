//! Splits the web page's wasm module in two, so that the start page appears sooner.
//!
//! Most of the module is the labs, the simulated systems, which the start page does not need.
//! Leptos's splitter moves them to a second module that is loaded later.
//!
//! Splitting must happen between the linker and wasm-bindgen, where Trunk, the page's bundler, has
//! no hook. The post-build hook therefore runs this program, which starts again from the linker's
//! output and replaces the files that Trunk staged.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail};
use clap::Parser;
use wasm_split_cli_support::{Options, transform};
use xtask::shell::{self, command, replace_once, run, target_dir};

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
    let [bindings, loader, main, labs] =
        [".js", "_loader.js", "_bg.wasm", "_labs.wasm"].map(|suffix| format!("./{stem}{suffix}"));

    // Split the linker's output.
    let work_dir = target_dir().join("xtask/split");
    shell::recreate_dir(&work_dir)?;
    let (input, main_before_bindgen) = (fs::read(input)?, work_dir.join("main.wasm"));
    let mut options = Options::new(&input);
    options.output_dir = &work_dir;
    options.main_out_path = &main_before_bindgen;
    options.main_module = &bindings;
    options.link_name = &loader;
    let chunks = transform(options).map_err(|error| anyhow!("{error:#}"))?.split_modules;
    let [chunk] = &chunks[..] else { bail!("expected one lazy chunk, found {chunks:?}") };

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
    optimize(chunk, &dist.join(&labs))?;

    let chunk_name = chunk.file_name().unwrap_or_default().to_string_lossy();
    let script = patch_loader(&shell::read(&work_dir.join(&loader))?, &chunk_name, &labs)?;
    shell::write(&dist.join(loader), script)
}

/// Rewrites the splitter's loader script, which fetches the second module as `chunk_name`.
///
/// The page has already downloaded that module with a progress bar (see `static/load.mjs`), so the
/// script uses those bytes. A web worker lacks them, and fetches the module from `labs_url`.
fn patch_loader(script: &str, chunk_name: &str, labs_url: &str) -> Result<String> {
    let fetch = |url: &str| format!(r#"fetch(new URL("{url}", import.meta.url))"#);
    let fetch_bytes = format!("{}.then((response) => response.arrayBuffer())", fetch(labs_url));
    let bytes = format!("Promise.resolve(globalThis.shardlabLabsBytes ?? {fetch_bytes})");
    let script = replace_once(script, &fetch(&format!("./{chunk_name}")), &bytes)?;
    // The source is now a promise of bytes, which cannot be streamed like a response.
    replace_once(&script, "instantiateStreaming(src", "instantiate(await src")
}

/// Optimizes a module for size.
fn optimize(input: &Path, output: &Path) -> Result<()> {
    run(command("wasm-opt").arg("-Oz").arg(input).arg("-o").arg(output))
}
