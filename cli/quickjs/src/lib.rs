//! Runs the JavaScript engine of the program lab in native programs.
//!
//! The page runs QuickJS on the browser's WebAssembly engine. The CLI and the tests run the same
//! module on Wasmtime, so a program behaves identically in all of them.
//!
//! The module is not part of the repository. `cargo xtask quickjs` downloads and prepares it, and
//! a release's archive has it next to the binary. This crate reads it when a scenario first needs
//! it. Everything else works without it.

mod host;

use std::cell::OnceCell;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::LazyLock;
use std::{env, fs};

use shardlab_lab_program::system::sandbox::{self, Engine, EngineProvider};

/// The name under which `cargo xtask quickjs` installs the module in the tool directory.
const INSTALLED_FILE: &str = "quickjs-3.12.0.wasm";

static PROVIDER: EngineProvider = engine;

/// Lets scenarios in this process use the program lab.
pub fn install() {
    sandbox::install(&PROVIDER);
}

/// This thread's engine, or a sentence that says how to get one.
pub fn engine() -> Result<Rc<Engine>, String> {
    thread_local! {
        static ENGINE: OnceCell<Result<Rc<Engine>, String>> = const { OnceCell::new() };
    }
    /// Compiling takes a while, so the threads of a sweep share the result.
    static MODULE: LazyLock<Result<host::Module, String>> = LazyLock::new(load);
    let start = || Engine::new(Box::new(MODULE.clone()?));
    ENGINE.with(|engine| engine.get_or_init(start).clone())
}

fn load() -> Result<host::Module, String> {
    let path = module_path().ok_or(
        "programs need QuickJS, which is not installed: keep the release's `quickjs.wasm` in the \
         directory of this binary, or run `cargo xtask quickjs` in a checkout of Shardlab",
    )?;
    let in_file = |error: String| format!("cannot load QuickJS from {}: {error}", path.display());
    let bytes = fs::read(&path).map_err(|error| in_file(error.to_string()))?;
    host::Module::compile(&bytes).map_err(|error| in_file(error.to_string()))
}

/// A module that belongs to this binary comes before the one in the tool directory, which another
/// version may have built.
fn module_path() -> Option<PathBuf> {
    if let Some(path) = env::var_os("SHARDLAB_QUICKJS") {
        return Some(path.into());
    }
    let in_checkout =
        PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../target/xtask/quickjs.wasm");
    let installed = tool_dir().map(|dir| dir.join(INSTALLED_FILE));
    [next_to_binary(), Some(in_checkout), installed]
        .into_iter()
        .flatten()
        .find(|path| path.is_file())
}

/// Where a release's archive has the module. The binary is usually started through a symbolic link
/// on `PATH`, which macOS does not resolve for us.
fn next_to_binary() -> Option<PathBuf> {
    let binary = env::current_exe().and_then(fs::canonicalize).ok()?;
    Some(binary.with_file_name("quickjs.wasm"))
}

/// The directory into which the xtask installs its tools.
fn tool_dir() -> Option<PathBuf> {
    let in_home = || Some(env::home_dir()?.join(".cache"));
    let cache = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|dir| dir.is_absolute());
    Some(cache.or_else(in_home)?.join("shardlab/tools"))
}
