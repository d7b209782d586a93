//! Completes the web page after Trunk, its bundler, has built it into `dist`.
//!
//! Trunk knows only the files that the HTML loads directly. This hook adds those that the wasm
//! module loads later: the web worker, the course, the gallery previews, the exercises, the program
//! editor and QuickJS. Each gets a hash of its content in its name, so that a browser never
//! combines files of two versions.
//!
//! The hook then adds everything that depends on the finished files: the download size for the
//! progress bar, the Content-Security-Policy, and the list of files that the service worker caches
//! for offline use. Sizes and URLs reach the page as `data-` attributes of its
//! `<link rel="engine">` element, which the wasm loader reads. The three files of the exercises
//! have a link element each, such as `<link rel="editor">`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::json;
use sha2::{Digest, Sha256};
use xtask::shell::{self, cargo, replace_once, root, short_hash};
use xtask::{editor, licenses, quickjs};

use super::course::{self, Bundle};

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
    let html = merge_styles(&shell::read(&index)?.replace("\r\n", "\n"));

    // Add the files that the wasm module loads.
    let worker = shell::read(&root().join("static/worker.js"))?;
    let worker_url = write_hashed(dist, "worker", "js", &worker)?;
    let previews = preview_records()?;
    let previews_url = write_hashed(dist, "previews", "json", format!("[{}]", previews.join(",")))?;
    let mut course_attributes = String::new();
    for Bundle { name, json } in course::bundles()? {
        let url = write_hashed(dist, name, "json", &json)?;
        course_attributes += &format!(r#"data-{name}="{url}" "#);
    }
    let html = add_exercise_files(dist, &html)?;
    shell::write(&dist.join(licenses::FILE), licenses::for_page()?)?;

    let listing = list_files(dist, &index, &html)?;
    // Link previews are not listed for offline use, because a cached page loads at once.
    let link_previews_url = write_link_previews(dist, &previews)?;
    let FileListing { main_module_bytes, build_id, .. } = &listing;
    let attributes = format!(
        "{course_attributes}data-bytes=\"{main_module_bytes}\" data-worker=\"{worker_url}\" \
         data-previews=\"{previews_url}\" data-link-previews=\"{link_previews_url}\" \
         data-build=\"{build_id}\""
    );
    shell::write(&index, complete_html(&html, &attributes)?)?;
    write_service_worker(dist, &listing)
}

/// Writes the files that the exercises need, and returns `html` with a link to each. Browsers do
/// not fetch a link whose relation they do not know, so the page can load these on first use.
fn add_exercise_files(dist: &Path, html: &str) -> Result<String> {
    let files = [
        ("quickjs", "wasm", shell::read_bytes(&quickjs::ensure_built()?)?),
        ("editor", "js", editor::bundle()?.into_bytes()),
        ("exercises", "json", course::exercises()?.into_bytes()),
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
    urls: Vec<String>,
    main_module_bytes: u64,
    /// A hash that changes whenever the HTML or one of the files does.
    build_id: String,
}

/// Lists the files in `dist` except `index`, whose contents are `html`.
fn list_files(dist: &Path, index: &Path, html: &str) -> Result<FileListing> {
    let mut urls = Vec::new();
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
        urls.push(url);
    }
    Ok(FileListing { urls, main_module_bytes, build_id: short_hash(fingerprint) })
}

/// Adds `attributes` to the engine's link element, and inserts the Content-Security-Policy.
fn complete_html(html: &str, attributes: &str) -> Result<String> {
    let html = replace_once(html, ENGINE_LINK, &format!("{ENGINE_LINK} {attributes}"))?;
    let policy = content_security_policy(&html);
    let meta = format!(r#"<meta http-equiv="Content-Security-Policy" content="{policy}" />"#);
    replace_once(&html, "<!-- Content-Security-Policy -->", &meta)
}

/// Writes the service worker, preceded by the constants that tell it what to cache.
fn write_service_worker(dist: &Path, listing: &FileListing) -> Result<()> {
    let FileListing { urls, build_id, .. } = listing;
    let startup_urls = Vec::from_iter(urls.iter().filter(|url| is_needed_at_startup(url)));
    let constants = format!(
        "const BUILD = \"{build_id}\";\nconst FILES = {};\nconst STARTUP_FILES = {};\n",
        json!(urls),
        json!(startup_urls)
    );
    let service_worker = shell::read(&root().join("static/offline.js"))?;
    shell::write(&dist.join("offline.js"), constants + &service_worker)
}

/// Whether every page needs the file. Those are the icon and the files whose names begin with
/// `shardlab`: the main module, its scripts and the web manifest.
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

/// The lines of the previews' JSON Lines files.
fn preview_records() -> Result<Vec<String>> {
    let mut records = Vec::new();
    for file in shell::files(&root().join("static/previews"))? {
        if file.extension().is_some_and(|extension| extension == "jsonl") {
            records.extend(shell::read(&file)?.lines().map(str::to_owned));
        }
    }
    Ok(records)
}

/// Writes one small file for each gallery scenario, with the title and the picture that a link to
/// it shows while the engine arrives. Returns the URL of their directory.
fn write_link_previews(dist: &Path, records: &[String]) -> Result<String> {
    let scenarios = shell::files(&root().join("static/scenarios"))?;
    let mut previews = BTreeMap::new();
    for record in records {
        let record: serde_json::Value = record.parse()?;
        let name = record["name"].as_str().context("a preview has no name")?;
        // The playground's presets have previews too, but no gallery link.
        let file = scenarios.iter().find(|file| file.file_stem().is_some_and(|stem| stem == name));
        let Some(file) = file else { continue };
        let scenario = shell::read(file)?;
        let title = scenario.lines().find_map(|line| line.strip_prefix("title ")).unwrap_or(name);
        let preview = json!({ "title": title.trim(), "picture": record["picture"] });
        previews.insert(name.to_owned(), preview.to_string());
    }
    let url = format!("./link-previews-{}/", short_hash(json!(previews).to_string()));
    for (name, preview) in previews {
        shell::write(&dist.join(format!("{url}{name}.json")), preview)?;
    }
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
    for chunk in html.split(&close) {
        let Some((_, element)) = chunk.split_once(&open) else { continue };
        let Some((_attributes, content)) = element.split_once('>') else { continue };
        if !content.is_empty() {
            hashes += &format!(" 'sha256-{}'", BASE64_STANDARD.encode(Sha256::digest(content)));
        }
    }
    hashes
}

/// Joins adjacent style elements, so that the policy needs one hash for all of them.
fn merge_styles(html: &str) -> String {
    let mut chunks = html.split("</style>");
    let first = chunks.next().unwrap_or_default().to_owned();
    chunks.fold(first, |merged, chunk| {
        match chunk.trim_start().strip_prefix("<style").and_then(|rest| rest.split_once('>')) {
            Some((_, css)) => merged + css,
            None => merged + "</style>" + chunk,
        }
    })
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

    #[test]
    fn merges_only_adjacent_styles() {
        let html = "<style>a{}</style>\n <style>b>c{}</style><p><style>d{}</style>";
        assert_eq!(merge_styles(html), "<style>a{}b>c{}</style><p><style>d{}</style>");
    }
}
