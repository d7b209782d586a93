//! The subcommands of `cargo xtask`. The short ones are here, and the others have modules.
//!
//! This crate does not depend on the simulator, so that it compiles quickly. Tasks that need the
//! simulator build and run `harness`, the binary in `tests/`.

pub(crate) mod bench;
pub(crate) mod build;
mod data_files;
pub(crate) mod fuzz;
pub(crate) mod post_build;
pub(crate) mod release;
pub(crate) mod test;
mod workspace;

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use clap::ValueEnum;
use xtask::browser::Engine;
use xtask::shell::{cargo, command, run, target_dir, tool_dir};
use xtask::tools::{self, NpmPackage, Tool};
use xtask::{editor, quickjs};

const WASM_TARGET: &str = "wasm32-unknown-unknown";
/// This target has no `std`, so any dependency on it fails to compile.
const NO_STD_TARGET: &str = "x86_64-unknown-none";

/// Builds `harness`, and returns a command that runs one of its subcommands.
fn harness(subcommand: &str) -> Result<Command> {
    // With `--examples`, Cargo resolves features as `cargo test` does, including those of
    // dev-dependencies, so both share one build of the simulator.
    run(&mut cargo("build --examples --bin harness"))?;
    let mut harness = command(target_dir().join("debug/harness"));
    harness.arg(subcommand).current_dir(std::env::current_dir()?);
    Ok(harness)
}

/// The command-line spelling of an enum value.
fn value_name(value: &impl ValueEnum) -> String {
    value.to_possible_value().map_or_default(|value| value.get_name().to_owned())
}

/// Passes the arguments to `harness screenshots`, building the page first unless they name one.
pub(crate) fn screenshots(args: &[String]) -> Result<()> {
    let has = |flag| args.iter().any(|arg| arg.split('=').next() == Some(flag));
    let mut screenshots = harness("screenshots")?;
    if !has("--help") && !has("-h") {
        Engine::Chromium.find_or_install()?;
        if !has("--dist") {
            screenshots.arg("--dist").arg(build::dev_page()?);
        }
    }
    run(screenshots.args(args))
}

/// Records the pictures on the cards of the scenario gallery.
pub(crate) fn previews(all: bool) -> Result<()> {
    Engine::Chromium.find_or_install()?;
    run(harness("previews")?.arg(build::dev_page()?).args(all.then_some("--all")))
}

/// Records the animation with which the README opens.
pub(crate) fn animation(dist: Option<PathBuf>) -> Result<()> {
    // Fail now, and not after the build and the recording.
    command("ffmpeg").arg("-version").output().context("the animation needs FFmpeg on PATH")?;
    Engine::Chromium.find_or_install()?;
    let dist = dist.map_or_else(|| build::release_page(/* public_url */ None), Ok)?;
    run(harness("animation")?.arg(dist))
}

/// Installs the pinned JavaScript packages, and builds QuickJS from one of them.
fn install_javascript() -> Result<()> {
    editor::install_packages()?;
    quickjs::ensure_built().map(drop)
}

/// Builds only QuickJS, which is all that the CLI needs to run programs.
pub(crate) fn build_quickjs() -> Result<()> {
    println!("QuickJS is at {}", quickjs::ensure_built()?.display());
    Ok(())
}

/// Installs the tools. Failing to install one that only some tests need is a warning.
pub(crate) fn setup(full: bool) -> Result<()> {
    [WASM_TARGET, NO_STD_TARGET].into_iter().try_for_each(tools::install_target)?;
    for tool in [Tool::Trunk, Tool::WasmPack, Tool::WasmBindgen, Tool::WasmOpt, Tool::CargoDeny] {
        tool.ensure_installed()?;
    }
    install_javascript()?;
    Engine::Chromium.find_or_install()?;
    if full {
        let browsers =
            [Engine::Firefox, Engine::WebKit].map(|engine| engine.find_or_install().err());
        let packages =
            [NpmPackage::TYPESCRIPT, NpmPackage::VITE].map(|npm| npm.ensure_installed().err());
        for error in browsers.into_iter().chain(packages).flatten() {
            eprintln!("warning: some tests will be skipped: {error:#}");
        }
    }
    println!(
        "To run `trunk` or `wasm-pack` directly, add {} to PATH.",
        tool_dir().join("bin").display()
    );
    Ok(())
}
