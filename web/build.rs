//! Prepares the WebAssembly build of the page and of its browser tests.

use std::path::PathBuf;

/// Where `cargo xtask quickjs` leaves the module.
const QUICKJS: &str = "../target/xtask/quickjs.wasm";

fn main() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    if !std::env::var("CARGO_CFG_TARGET_ARCH").is_ok_and(|arch| arch == "wasm32") {
        return Ok(());
    }
    // The tool that splits the wasm module into separately loaded files needs the
    // relocations to follow references between functions and data.
    if cfg!(feature = "split") {
        println!("cargo::rustc-link-arg-bins=--emit-relocs");
    }
    // A development build is stripped of its names, but wasm-bindgen still needs this section.
    println!("cargo::rustc-link-arg=--keep-section=target_features");
    copy_quickjs_for_tests()
}

/// The browser tests have no server from which to load QuickJS, so they embed it. If it has not
/// been built, they get an empty file and skip the scenarios that need it.
fn copy_quickjs_for_tests() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed={QUICKJS}");
    let out = std::env::var_os("OUT_DIR").map_or_default(PathBuf::from);
    std::fs::write(out.join("quickjs.wasm"), std::fs::read(QUICKJS).unwrap_or_default())
}
