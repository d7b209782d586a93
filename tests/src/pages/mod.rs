//! Records an HTML file for every page of a built site, as the last step of `cargo xtask build`.
//!
//! The pages depend on effects and on measurements of the window, so they cannot be rendered on a
//! server. Instead, a headless browser opens each path in the real application, and `record.js`
//! keeps what it has drawn. The recorder begins at the start page and follows the links, so every
//! recorded page can be reached from there. `html` then writes the files with the rules that
//! `styles` selects, and `search` has Pagefind index their text. `docs/design/loading.md` explains
//! how a browser uses them.
//!
//! For example, the start page links to `learn/`, which links to `learn/lessons/quorums/`. That
//! page links to each step of the lesson, whose beats all go into the step's one file.

mod html;
mod search;
mod styles;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::thread;

use serde::Deserialize;
use serde_json::json;

use crate::paths;
use crate::static_server::StaticServer;
use crate::webdriver::{Engine, Window};

/// The two sizes of window, in CSS pixels, for which a page is recorded.
pub const WIDE: [u32; 2] = [1440, 900];
pub const NARROW: [u32; 2] = [390, 664];

/// The memory of a wasm module never shrinks, so the application is restarted after this many pages.
const PAGES_PER_START: usize = 100;

/// Arguments of `harness pages`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Directory of the built site, which gets the files.
    pub dist: PathBuf,
    /// The site's URL with a trailing slash, for the sitemap and for previews in chats.
    #[arg(long)]
    pub public_url: Option<String>,
    /// Record only the start page, this path and the paths below it. Repeatable.
    #[arg(long)]
    pub only: Vec<String>,
}

/// What `record.js` returns for one page in one size of window.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Recording {
    title: String,
    description: String,
    /// The markup of each beat. A page without a story has one.
    stills: Vec<String>,
    /// The inline styles of the first still, as a style sheet.
    rules: String,
    /// The paragraphs that the first still lacks, such as those of the later beats.
    transcript: Vec<String>,
    search_text: Vec<String>,
    /// The paths of the linked pages.
    links: Vec<String>,
}

/// A page, recorded in both sizes.
struct Page {
    wide: Recording,
    narrow: Recording,
}

/// The pages by their paths, which are relative to the site's directory and end in a slash. The
/// start page's is empty.
type Site = BTreeMap<String, Page>;

/// Whether the site in `dist` has recorded pages.
pub fn is_recorded(dist: &Path) -> bool {
    paths::read(&dist.join("index.html")).is_ok_and(|html| html.contains(html::LINK_WITH_PATHS))
}

pub fn record(options: &Options) -> Result<(), String> {
    let Options { dist, public_url, only } = options;
    if is_recorded(dist) {
        return Err(format!("{} has been recorded already; build it again", dist.display()));
    }
    // The application must already link to paths while it is being recorded.
    let index = dist.join("index.html");
    let unrecorded = paths::read(&index)?;
    let read_file = |url: &str| paths::read(&dist.join(url));
    let template = html::Template::new(&unrecorded, read_file, public_url.as_deref())?;
    paths::write(&index, template.without_recording())?;
    let site = crawl(dist, only).and_then(|site| ensure_unique_titles(&site).map(|()| site));
    // A failure must leave a site that works without the pages.
    paths::write(&index, &unrecorded)?;
    let site = site?;
    search::write_index(&site, dist)?;
    template.write_site(&site, dist)?;
    println!("recorded {} pages", site.len());
    Ok(())
}

/// Follows the links breadth first. Each round is recorded in both sizes at once.
fn crawl(dist: &Path, only: &[String]) -> Result<Site, String> {
    let server = StaticServer::open(dist)?;
    let is_wanted =
        |path: &&String| only.is_empty() || only.iter().any(|prefix| path.starts_with(prefix));
    let mut site = Site::new();
    let mut unvisited: BTreeSet<String> = only.iter().cloned().chain([String::new()]).collect();
    while !unvisited.is_empty() {
        let round = Vec::from_iter(unvisited);
        let [wide, narrow] = thread::scope(|scope| {
            let (address, round) = (server.address(), &round);
            let start = |size| {
                let address = address.clone();
                scope.spawn(move || record_all(&address, size, round))
            };
            [WIDE, NARROW].map(start).map(|thread| thread.join().expect("the recorder panicked"))
        });
        let pages = wide?.into_iter().zip(narrow?).map(|(wide, narrow)| Page { wide, narrow });
        site.extend(round.into_iter().zip(pages));
        let links = site.values().flat_map(|page| &page.wide.links);
        unvisited =
            links.filter(is_wanted).filter(|path| !site.contains_key(*path)).cloned().collect();
    }
    Ok(site)
}

fn record_all(address: &str, size: [u32; 2], paths: &[String]) -> Result<Vec<Recording>, String> {
    let window = Window::open(Engine::Chromium)?;
    window.set_viewport(size)?;
    let script = format!("{}\nreturn record(arguments[0]);", include_str!("record.js"));
    let (mut recordings, mut failures) = (Vec::new(), 0);
    for (start, chunk) in paths.chunks(PAGES_PER_START).enumerate() {
        // The query makes the browser load the document again. The advisor saves no progress.
        window.navigate(&format!("{address}?{start}#advisor"))?;
        window.wait_until("window.wasmBindings && document.querySelector('.advisor')")?;
        window.run_async("await shardlab.loadLabs(); await shardlab.loadQuickJs()", &[])?;
        for path in chunk {
            let recording = window.run_async(&script, &[json!(path)]);
            // A recording takes minutes, so it goes on after a failure in order to report them all.
            match recording
                .and_then(|json| serde_json::from_value(json).map_err(|error| error.to_string()))
            {
                Ok(recording) => recordings.push(recording),
                Err(error) => {
                    eprintln!("cannot record `{path}` at {size:?}: {error}");
                    failures += 1;
                }
            }
        }
        if size == WIDE {
            println!("recorded {} of {} pages of this round", recordings.len(), paths.len());
        }
    }
    if failures == 0 { Ok(recordings) } else { Err(format!("{failures} pages were not recorded")) }
}

fn ensure_unique_titles(site: &Site) -> Result<(), String> {
    let mut paths_by_title: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (path, page) in site {
        paths_by_title.entry(&page.wide.title).or_default().push(path);
    }
    paths_by_title.retain(|_, paths| paths.len() > 1);
    if paths_by_title.is_empty() {
        return Ok(());
    }
    Err(format!("every page needs a title of its own, but these share one: {paths_by_title:#?}"))
}
