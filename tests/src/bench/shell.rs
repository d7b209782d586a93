//! How soon the first words of the page are painted, beside a page that is nothing but one line; and how soon it
//! is live for who is far away and has a slow machine.

use std::path::Path;

use serde_json::json;

use super::line;
use crate::place;
use crate::site::Site;
use crate::webdriver::{Engine, Window};

/// Starts of each page, in turns, every one in a browser of its own.
const STARTS: usize = 9;
/// Longest time between the last byte of the page's HTML and its first words.
const MOST: f64 = 100.0;

/// A page without style, script or engine.
const ONE_LINE: &str =
    "<!doctype html><html lang=en><title>One line</title><p>One line.</p></html>";

/// Milliseconds from the last byte of the HTML to the first words.
const PAINTED: &str = "
    const paint = () => performance.getEntriesByName('first-contentful-paint')[0];
    while (!paint()) await new Promise((go) => setTimeout(go, 20));
    return paint().startTime - performance.getEntriesByType('navigation')[0].responseEnd;";

/// Longest time from the first request until the start page answers a hand, on that line and machine.
const LIVE: f64 = 1_500.0;
/// Starts on that line, of which the median counts.
const FAR_STARTS: usize = 5;
/// Bytes a second of a line of 10 Mbit/s, its latency in milliseconds, and how many times slower the machine is.
const LINE: f64 = 1.25e6;
const LATENCY: u32 = 40;
const SLOWER: u32 = 4;

/// Notes the first frame in which the start page has its nodes and its buttons, and the longest task until then.
const WATCH: &str = "
    globalThis.longest = 0;
    new PerformanceObserver((list) => {
        for (const task of list.getEntries()) if (!globalThis.live) globalThis.longest = Math.max(globalThis.longest, task.duration);
    }).observe({ type: 'longtask', buffered: true });
    const look = () => {
        const there = document.querySelector('[data-role=hero-add]')
            && document.querySelectorAll('.hero [data-role=storage]').length === 4;
        // A second frame can only begin when nothing holds the page any more.
        if (there) requestAnimationFrame(() => (globalThis.live = performance.now()));
        else requestAnimationFrame(look);
    };
    look();";

/// Starts the release page again and again and asks the browser when it painted first.
pub(super) fn shell(dist: &Path) -> Result<bool, String> {
    let plain = place::scratch().join("one-line");
    place::make(&plain)?;
    std::fs::write(plain.join("index.html"), ONE_LINE).map_err(|error| error.to_string())?;
    let (plain, page) = (Site::open(&plain)?, Site::open(dist)?);
    let mut taken = [Vec::new(), Vec::new()];
    for _ in 0..STARTS {
        for (site, taken) in [&plain, &page].into_iter().zip(&mut taken) {
            let window = Window::open(Engine::Chromium)?;
            window.resize(1440, 900)?;
            window.visit(&site.address())?;
            let span = window.run_async(PAINTED, &[])?;
            taken.push(span.as_f64().ok_or("the browser does not tell when it painted")?);
        }
    }
    let [plain, page] = taken.map(Spans::of);
    println!("shell: {STARTS} starts in a new Chromium, with everything on this machine");
    let quiet = format!("{:.0} ms", plain.median);
    println!("  {:<42} {quiet:>16}   {plain}", "one line of text, first paint after HTML");
    let figure = format!("{:.0} ms", page.median);
    let wanted = format!("under {MOST:.0} ms; {page}");
    let painted = line("  the page, first paint after HTML", &figure, &wanted, page.median < MOST);
    Ok(painted & live(dist)?)
}

/// Starts the release page on a slow line and machine, as Chromium imitates them, and asks when it was live.
fn live(dist: &Path) -> Result<bool, String> {
    let site = Site::packed(dist)?;
    let (mut taken, mut longest) = (Vec::new(), Vec::new());
    for _ in 0..FAR_STARTS {
        let window = Window::open(Engine::Chromium)?;
        window.resize(1440, 900)?;
        window.devtools("Network.enable", &json!({}))?;
        let line = json!({
            "offline": false, "latency": LATENCY, "downloadThroughput": LINE, "uploadThroughput": LINE,
        });
        window.devtools("Network.emulateNetworkConditions", &line)?;
        window.devtools("Emulation.setCPUThrottlingRate", &json!({ "rate": SLOWER }))?;
        window.devtools("Page.addScriptToEvaluateOnNewDocument", &json!({ "source": WATCH }))?;
        window.visit(&site.address())?;
        window.wait_until("globalThis.live")?;
        let found = window.run("return [live, longest]", &[])?;
        taken.push(found[0].as_f64().ok_or("the page does not tell when it was live")?);
        longest.push(found[1].as_f64().unwrap_or(f64::NAN));
    }
    let (live, longest) = (Spans::of(taken), Spans::of(longest));
    let figure = format!("{:.0} ms", live.median);
    let wanted = format!("{LIVE:.0} ms at most; {live}; longest task {:.0} ms", longest.median);
    println!("  on 10 Mbit/s and {LATENCY} ms, with the processor slowed {SLOWER} times:");
    Ok(line("  the start page is live", &figure, &wanted, live.median <= LIVE))
}

/// The times of all starts, in short.
struct Spans {
    least: f64,
    median: f64,
    most: f64,
}

impl Spans {
    fn of(mut all: Vec<f64>) -> Self {
        all.sort_by(f64::total_cmp);
        let at = |index: usize| all.get(index).copied().unwrap_or(f64::NAN);
        Self { least: at(0), median: at(all.len() / 2), most: at(all.len().saturating_sub(1)) }
    }
}

impl std::fmt::Display for Spans {
    fn fmt(&self, words: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(words, "of all starts {:.0} to {:.0} ms", self.least, self.most)
    }
}
