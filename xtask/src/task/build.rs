//! Builds the web page with Trunk, and the JavaScript package with wasm-pack.
//!
//! A development build of the page is one unoptimized wasm module. A release build is optimized, split
//! into parts by the post-build hook (see `post_build`), and then gets a recorded HTML file for each
//! of its pages. Each function first installs the tools that it needs.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use xtask::browser::Engine;
use xtask::licenses;
use xtask::shell::{self, cargo, command, replace_once, root, run, target_dir};
use xtask::tools::{self, Tool};

use super::post_build::SPLIT_INPUT_VARIABLE;
use super::{WASM_TARGET, harness, install_javascript};

const DEFAULT_PORT: u16 = 8080;

fn install_wasm_tools() -> Result<()> {
    tools::install_target(WASM_TARGET)?;
    Tool::WasmBindgen.ensure_installed()
}

/// A Trunk command that writes the page to `dist`.
fn trunk(subcommand: &str, dist: &Path) -> Result<Command> {
    install_wasm_tools()?;
    Tool::Trunk.ensure_installed()?;
    // The post-build hook would install these too, but report a failure only after compiling.
    install_javascript()?;
    fs::create_dir_all(dist)?;
    let mut trunk = command("trunk");
    trunk.args([subcommand, "--skip-version-check", "--dist"]).arg(dist);
    // Trunk parses NO_COLOR as a boolean and rejects the conventional `1`.
    if env::var_os("NO_COLOR").is_some() {
        trunk.env("NO_COLOR", "true");
    }
    Ok(trunk)
}

/// A wasm-pack command; `args` is split at whitespace.
pub(super) fn wasm_pack(args: &str) -> Result<Command> {
    install_wasm_tools()?;
    Tool::WasmPack.ensure_installed()?;
    let mut wasm_pack = command("wasm-pack");
    wasm_pack.args(args.split_whitespace());
    Ok(wasm_pack)
}

/// Serves the page until interrupted, and rebuilds it on every change.
pub(crate) fn serve(port: Option<u16>) -> Result<()> {
    // Probe the port first: Trunk would report a conflict only after the build.
    let probe = |port| TcpListener::bind(("127.0.0.1", port))?.local_addr();
    let address = match port {
        Some(port) => probe(port).with_context(|| format!("cannot listen on port {port}"))?,
        // Port 0 makes the operating system choose a free one.
        None => probe(DEFAULT_PORT).or_else(|_| probe(0))?,
    };
    let mut trunk = trunk("serve", &target_dir().join("xtask/serve"))?;
    eprintln!("Shardlab will be at http://{address}/. The first build takes a few minutes.");
    run(trunk.arg(format!("--port={}", address.port())))
}

/// Builds the page with the dev profile and returns its directory.
pub(super) fn dev_page() -> Result<PathBuf> {
    let dist = target_dir().join("xtask/page");
    run(&mut trunk("build", &dist)?)?;
    Ok(dist)
}

/// Builds the optimized site with its recorded pages, and returns its directory.
pub(crate) fn release_page(public_url: Option<&str>) -> Result<PathBuf> {
    // Fail now, and not after the build.
    Engine::Chromium.find_or_install()?;
    let dist = unrecorded_release_page()?;
    let mut recorder = harness("pages")?;
    run(recorder.arg(&dist).args(public_url.map(|url| format!("--public-url={url}"))))?;
    Ok(dist)
}

/// Builds the optimized site as one HTML file, and returns its directory.
pub(crate) fn unrecorded_release_page() -> Result<PathBuf> {
    Tool::WasmOpt.ensure_installed()?;
    let dist = root().join("dist");
    let mut trunk = trunk("build", &dist)?;
    // `--release` would make Trunk run wasm-opt. The post-build hook must first split the module
    // into separately loaded parts, so select the profile directly and let the hook optimize.
    trunk.args(["--cargo-profile=wasm-release", "--features=split"]);
    let module = target_dir().join(WASM_TARGET).join("wasm-release/shardlab-web.wasm");
    // The environment variable tells the hook which module to split.
    run(remap_paths(trunk.env(SPLIT_INPUT_VARIABLE, module)))?;
    inspect_artifacts(&dist)?;
    Ok(dist)
}

/// Builds the JavaScript package and returns its directory.
pub(crate) fn package() -> Result<PathBuf> {
    Tool::WasmOpt.ensure_installed()?;
    let dist = root().join("dist-package");
    shell::recreate_dir(&dist)?;
    let mut build = wasm_pack("build web/package --target web --profile wasm-release")?;
    // web/package/js has the manifest, precise types, and entry points for Node and browsers.
    build.args(["--no-pack", "--no-typescript", "--out-name", "glue", "--out-dir"]).arg(&dist);
    run(remap_paths(&mut build))?;
    fs::rename(dist.join("glue_bg.wasm"), dist.join("engine.wasm"))?;
    // wasm-pack's .gitignore would make `npm pack` omit every file.
    fs::remove_file(dist.join(".gitignore"))?;

    let own_licenses = ["LICENSE-MIT", "LICENSE-APACHE"].map(|name| root().join(name));
    for file in shell::files(&root().join("web/package/js"))?.iter().chain(&own_licenses) {
        shell::copy(file, &dist.join(file.file_name().unwrap_or_default()))?;
    }
    shell::write(&dist.join(licenses::FILE), licenses::for_package()?)?;
    // Fill in the version as text: reserializing could reorder `exports`, whose order matters.
    let (manifest, version) = (dist.join("package.json"), env!("CARGO_PKG_VERSION"));
    shell::write(&manifest, replace_once(&shell::read(&manifest)?, "0.0.0", version)?)?;
    inspect_artifacts(&dist)?;
    Ok(dist)
}

/// Builds the `oracle` module of `shardlab-conformance` as wasm, which checks test vectors and
/// histories in a browser. Returns the directory of `oracle.js` and the wasm file.
pub(super) fn oracle_wasm() -> Result<PathBuf> {
    install_wasm_tools()?;
    // Selecting the page too makes Cargo resolve the same features and reuse its build.
    run(cargo("build -p shardlab-web -p shardlab-conformance --lib --target").arg(WASM_TARGET))?;
    let dist = target_dir().join("xtask/oracle");
    shell::recreate_dir(&dist)?;
    let mut bind = command("wasm-bindgen");
    bind.arg(target_dir().join(WASM_TARGET).join("debug/shardlab_conformance.wasm"));
    bind.args(["--out-name", "oracle"]);
    run(bind.args(["--target", "web", "--no-typescript", "--out-dir"]).arg(&dist))?;
    Ok(dist)
}

/// Cargo's directory of dependency sources. `None` if the path contains a space or `=`, which are
/// separators in RUSTFLAGS and `--remap-path-prefix`.
fn registry_dir() -> Option<String> {
    let home = env::var_os("CARGO_HOME").map(PathBuf::from);
    let dir = home.or_else(|| Some(env::home_dir()?.join(".cargo")))?.join("registry/src");
    dir.to_str().filter(|dir| !dir.contains([' ', '='])).map(str::to_owned)
}

/// Keeps the builder's home directory out of the panic messages in published files.
fn remap_paths(build: &mut Command) -> &mut Command {
    let flag = registry_dir().map(|dir| format!("--remap-path-prefix={dir}=crates"));
    build.envs(flag.map(|flag| ("CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_RUSTFLAGS", flag)))
}

/// Prints file sizes and verifies that [`remap_paths`] took effect.
fn inspect_artifacts(dist: &Path) -> Result<()> {
    for file in shell::files(dist)? {
        let (content, name) = (fs::read(&file)?, file.strip_prefix(root())?.display());
        // The subdirectories hold hundreds of small files.
        if file.parent() == Some(dist) {
            println!("{:>9.1} kB  {name}", content.len() as f64 / 1e3);
        }
        if let Some(dir) = registry_dir() {
            let leaked = String::from_utf8_lossy(&content).contains(&dir);
            ensure!(!leaked, "{name} contains the local path {dir}; is RUSTFLAGS set?");
        }
    }
    Ok(())
}

/// Validates the URL of a directory and adds the trailing slash.
pub(crate) fn parse_public_url(url: &str) -> Result<String> {
    let absolute = url.starts_with("https://") || url.starts_with("http://");
    // The URL is inserted into HTML attributes without escaping, and file names are appended.
    let has_unsafe_char =
        url.contains(|symbol: char| symbol.is_whitespace() || "\"'<>&#?".contains(symbol));
    ensure!(absolute && !has_unsafe_char, "expected a URL such as https://example.org/lab/");
    Ok(format!("{}/", url.trim_end_matches('/')))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The page's crates along these kinds of dependencies, each with its enabled features.
    fn crates_with_features(edges: &str) -> Result<BTreeSet<String>> {
        let mut tree = cargo("tree --locked -p shardlab-web --prefix none --target");
        tree.args([WASM_TARGET, "--edges", edges, "--format", "{p} {f}"]);
        // Cargo marks a crate that it has listed before with `(*)`.
        let crate_of = |line: &str| line.trim_end_matches("(*)").trim().to_owned();
        Ok(shell::stdout(&mut tree)?.lines().map(crate_of).collect())
    }

    /// If a dev-dependency enables a feature of a shared crate, `wasm-pack test` compiles
    /// everything above that crate a second time. The remedy is to enable the feature in
    /// `web/Cargo.toml`.
    #[test]
    fn page_and_browser_tests_share_one_build() -> Result<()> {
        let in_page = crates_with_features("normal,build")?;
        let in_tests = crates_with_features("normal,build,dev")?;
        assert_eq!(Vec::from_iter(in_page.difference(&in_tests)), Vec::<&String>::new());
        Ok(())
    }

    #[test]
    fn public_url_ends_in_a_slash() -> Result<()> {
        assert_eq!(parse_public_url("https://example.org/lab")?, "https://example.org/lab/");
        Ok(())
    }

    #[test]
    fn rejects_invalid_public_urls() {
        for url in ["example.org", "./lab", "https://a b", "https://a/\"><b>", "https://a/#x"] {
            assert!(parse_public_url(url).is_err(), "{url}");
        }
    }
}
