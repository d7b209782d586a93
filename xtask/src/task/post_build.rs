//! Completes the web page after Trunk, its bundler, has built it into `dist`.
//!
//! Trunk knows only the wasm module and its bindings. This hook bundles the style sheet and the
//! script in `static/shell`, and adds the files that the module loads later: the web worker, the
//! data files, the program editor and QuickJS. Each gets a hash of its content in its name, so that a
//! browser never combines files of two versions.
//!
//! The hook then adds everything that depends on the finished files: the download size for the
//! progress bar, the Content-Security-Policy, and the list of files that the service worker caches
//! for offline use. Sizes and URLs reach the page as `data-` attributes of its
//! `<link rel="engine">` element, which the wasm loader reads. The editor and QuickJS have a link
//! element each, such as `<link rel="editor">`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::Result;
use serde_json::json;
use xtask::shell::{self, cargo, policy_hash, replace_once, root, short_hash};
use xtask::{editor, licenses, npm, quickjs};

use super::data_files;

/// Set by release builds to the path of the linker's output, which the hook then splits into the
/// main module (`*_bg.wasm`) and the separately loaded parts (`*_parts/`).
pub(super) const SPLIT_INPUT_VARIABLE: &str = "SHARDLAB_SPLIT_INPUT";

/// The beginning of the element that Trunk writes for the wasm module (see `Trunk.toml`).
const ENGINE_LINK: &str = r#"<link rel="engine""#;

pub(crate) fn run(dist: &Path) -> Result<()> {
    if let Some(input) = std::env::var_os(SPLIT_INPUT_VARIABLE) {
        shell::run(cargo("run -p xtask --features split --bin wasm_split").arg(input).arg(dist))?;
    }
    let index = dist.join("index.html");
    // Browsers normalize line endings before hashing inline elements.
    let html = shell::read(&index)?.replace("\r\n", "\n");
    let style_url = write_hashed(dist, "shardlab", "css", bundle("style/main.css", &[])?)?;
    let style_link = format!(r#"<link rel="stylesheet" href="{style_url}" />"#);
    let html = replace_once(&html, "<!-- Style sheet -->", &style_link)?;
    // The script is inline and not a module, so that it has chosen a still before the first paint.
    let script = format!("<script>{}</script>", bundle("shell/main.js", &["--format=iife"])?);
    let html = replace_once(&html, "<!-- Shell script -->", &script)?;

    // Add the files that the wasm module loads.
    let worker = shell::read(&root().join("static/worker.js"))?;
    let worker_url = write_hashed(dist, "worker", "js", &worker)?;
    let files_url = write_data_files(dist)?;
    let html = add_exercise_files(dist, &html)?;
    shell::write(&dist.join(licenses::FILE), licenses::for_page()?)?;

    let listing = list_files(dist, &index, &html)?;
    let FileListing { main_module_bytes, build_id, .. } = &listing;
    let link = format!(
        "{ENGINE_LINK} data-bytes=\"{main_module_bytes}\" data-worker=\"{worker_url}\" \
         data-files=\"{files_url}\" data-build=\"{build_id}\""
    );
    shell::write(&index, with_policy(&replace_once(&html, ENGINE_LINK, &link)?)?)?;
    let not_found = shell::read(&root().join("static/404.html"))?.replace("\r\n", "\n");
    shell::write(&dist.join("404.html"), with_policy(&not_found)?)?;
    write_service_worker(dist, &listing)
}

/// Bundles and minifies a file in `static` with those that it imports.
fn bundle(entry: &str, options: &[&str]) -> Result<String> {
    let mut esbuild = npm::esbuild()?;
    esbuild.args([entry, "--bundle", "--minify", "--charset=utf8"]).args(options);
    shell::stdout(esbuild.current_dir(root().join("static")))
}

/// Writes the data files, and returns the URL of their directory.
fn write_data_files(dist: &Path) -> Result<String> {
    let files = data_files::collect()?;
    let url = format!("./data-{}/", short_hash(json!(files).to_string()));
    for (path, text) in files {
        shell::write(&dist.join(&url).join(path), text)?;
    }
    Ok(url)
}

/// Writes the files that the exercises need, and returns `html` with a link to each. Browsers do
/// not fetch a link whose relation they do not know, so the page can load these on first use.
fn add_exercise_files(dist: &Path, html: &str) -> Result<String> {
    let files = [
        ("quickjs", "wasm", shell::read_bytes(&quickjs::ensure_built()?)?),
        ("editor", "js", editor::bundle()?.into_bytes()),
    ];
    let mut links = String::new();
    for (name, extension, content) in files {
        let url = write_hashed(dist, name, extension, content)?;
        links += &format!(r#"<link rel="{name}" href="{url}" />"#);
    }
    replace_once(html, ENGINE_LINK, &(links + ENGINE_LINK))
}

/// The finished files of the page, other than its HTML.
struct FileListing {
    /// The size of each file, by its URL.
    sizes: BTreeMap<String, u64>,
    main_module_bytes: u64,
    /// A hash that changes whenever the HTML or one of the files does.
    build_id: String,
}

/// Lists the files in `dist` except `index`, whose contents are `html`.
fn list_files(dist: &Path, index: &Path, html: &str) -> Result<FileListing> {
    let mut sizes = BTreeMap::new();
    let mut main_module_bytes = 0;
    let mut fingerprint = html.to_owned();
    for file in shell::files(dist)?.iter().filter(|file| file.as_path() != index) {
        let url = format!("./{}", file.strip_prefix(dist)?.display());
        // The main module needs no fingerprint: the HTML already contains its hash, in a URL.
        if url.ends_with("_bg.wasm") {
            main_module_bytes = fs::metadata(file)?.len();
        } else {
            fingerprint += &short_hash(fs::read(file)?);
        }
        sizes.insert(url, fs::metadata(file)?.len());
    }
    Ok(FileListing { sizes, main_module_bytes, build_id: short_hash(fingerprint) })
}

/// Inserts the Content-Security-Policy into a finished document.
fn with_policy(html: &str) -> Result<String> {
    let policy = content_security_policy(html);
    let meta = format!(r#"<meta http-equiv="Content-Security-Policy" content="{policy}" />"#);
    replace_once(html, "<!-- Content-Security-Policy -->", &meta)
}

/// Writes the service worker, preceded by the constants that tell it what to cache.
fn write_service_worker(dist: &Path, listing: &FileListing) -> Result<()> {
    let FileListing { sizes, build_id, .. } = listing;
    let startup_urls = Vec::from_iter(sizes.keys().filter(|url| is_needed_at_startup(url)));
    let constants = format!(
        "const BUILD = \"{build_id}\";\nconst FILES = {};\nconst STARTUP_FILES = {};\n",
        json!(sizes),
        json!(startup_urls)
    );
    let service_worker = shell::read(&root().join("static/offline.js"))?;
    shell::write(&dist.join("offline.js"), constants + &service_worker)
}

/// Whether every page needs the file. Those are the icon and the files whose names begin with
/// `shardlab`: the main module, its scripts, the style sheet and the web manifest.
fn is_needed_at_startup(url: &str) -> bool {
    let is_part = url.contains("_parts/");
    (url.starts_with("./shardlab") && !is_part) || url == "./icon.svg"
}

/// Writes `<stem>-<hash>.<extension>` and returns its relative URL.
fn write_hashed(
    dist: &Path,
    stem: &str,
    extension: &str,
    content: impl AsRef<[u8]>,
) -> Result<String> {
    let url = format!("./{stem}-{}.{extension}", short_hash(&content));
    shell::write(&dist.join(&url), content)?;
    Ok(url)
}

/// Allows only same-origin files and the page's own inline scripts and styles.
fn content_security_policy(html: &str) -> String {
    // `trunk serve` rewrites its live-reload script per request, so it has no fixed hash.
    let live_reload = html.contains("__TRUNK_ADDRESS__");
    let [scripts, styles] = ["script", "style"].map(|tag| {
        if live_reload { " 'unsafe-inline'".to_owned() } else { inline_hashes(html, tag) }
    });
    format!(
        "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'{scripts}; \
         style-src 'self'{styles}; img-src 'self' data: blob:; connect-src 'self'; \
         worker-src 'self'; manifest-src 'self'; font-src 'self'; base-uri 'none'; \
         form-action 'none'"
    )
}

/// The policy's hash sources for the contents of all inline `tag` elements.
fn inline_hashes(html: &str, tag: &str) -> String {
    let (open, close) = (format!("<{tag}"), format!("</{tag}>"));
    let mut hashes = String::new();
    // Each chunk ends with the content of one element.
    for chunk in html.split_inclusive(&close).filter_map(|chunk| chunk.strip_suffix(&close)) {
        let Some((_, element)) = chunk.split_once(&open) else { continue };
        let Some((_attributes, content)) = element.split_once('>') else { continue };
        if !content.is_empty() {
            hashes += &format!(" {}", policy_hash(content));
        }
    }
    hashes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policy_lists_the_hashes_of_inline_elements() {
        let policy = content_security_policy(
            "<script>alert(1)</script><script src=a></script><style>p{}</style>",
        );
        // The hash that browsers report when they block `alert(1)`.
        let hash = "'wasm-unsafe-eval' 'sha256-bhHHL3z2vDgxUt0W3dWQOrprscmda2Y5pLsLg4GF+pI=';";
        assert!(policy.contains(hash) && !policy.contains("unsafe-inline"), "{policy}");
        assert_eq!(policy.matches("sha256-").count(), 2);
    }

    #[test]
    fn policy_allows_no_other_host() {
        let policy = content_security_policy("");
        assert!(policy.starts_with("default-src 'none';"), "{policy}");
        let local = ["'none'", "'self'", "'wasm-unsafe-eval'", "data:", "blob:"];
        for directive in policy.split(';') {
            let mut sources = directive.split_whitespace().skip(1);
            assert!(sources.all(|source| local.contains(&source)), "{directive}");
        }
    }

    #[test]
    fn policy_allows_live_reload() {
        // Browsers ignore `unsafe-inline` next to a hash.
        let policy = content_security_policy("<script>connect('{{__TRUNK_ADDRESS__}}')</script>");
        assert!(policy.contains("unsafe-inline") && !policy.contains("sha256"), "{policy}");
    }
}
