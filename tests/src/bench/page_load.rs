//! Page load benchmark: what a link downloads, the time to first paint with a one-line page as the
//! baseline, and the time to interactive on a throttled network.

use std::path::Path;

use serde_json::json;
use shardlab_bench_report::{Measurement, Peer, median};

use crate::paths;
use crate::static_server::{Encoding, StaticServer};
use crate::webdriver::{Engine, Window};

/// A link whose download is measured.
struct Link {
    name: &'static str,
    path: &'static str,
    /// An element that appears once everything that the link needs has arrived.
    landmark: &'static str,
    target_megabytes: Option<f64>,
}

const LINKS: [Link; 5] = [
    Link {
        name: "Raft",
        path: "examples/raft-election/",
        landmark: "#stage",
        target_megabytes: Some(2.5),
    },
    Link {
        name: "a ring",
        path: "examples/four-to-five/",
        landmark: "#stage",
        target_megabytes: Some(2.5),
    },
    Link {
        name: "a SQL cluster",
        path: "examples/sql-joins/",
        landmark: "#stage",
        target_megabytes: Some(4.0),
    },
    Link {
        name: "a lesson on Raft",
        path: "learn/lessons/leader-election/",
        landmark: ".story",
        target_megabytes: None,
    },
    Link {
        name: "the advisor's form",
        path: "advisor/",
        landmark: ".advisor",
        target_megabytes: None,
    },
];

/// Loads per page, interleaved, each in a fresh browser.
const LOADS: usize = 9;
const MAX_FIRST_PAINT_MS: f64 = 100.0;

/// The baseline: a page without CSS, JavaScript or WebAssembly.
const BASELINE_HTML: &str =
    "<!doctype html><html lang=en><title>One line</title><p>One line.</p></html>";

/// Milliseconds from the last byte of HTML to first contentful paint.
const FIRST_PAINT_SCRIPT: &str = "
    const paint = () => performance.getEntriesByName('first-contentful-paint')[0];
    while (!paint()) await new Promise((resolve) => setTimeout(resolve, 20));
    return paint().startTime - performance.getEntriesByType('navigation')[0].responseEnd;";

/// Target for the median time from the first request until the start page is interactive.
const MAX_INTERACTIVE_MS: f64 = 2_500.0;
const THROTTLED_LOADS: usize = 5;
/// 10 Mbit/s.
const BYTES_PER_SECOND: f64 = 1.25e6;
const LATENCY_MS: u32 = 40;
/// Approximates a phone. The time at this slowdown has no target.
const CPU_SLOWDOWN: u32 = 4;

/// Records the first interactive frame and the longest task before it.
/// The start page is interactive once the application has taken over and its demo
/// cluster (`.hero`) has its buttons and is running.
const INSTRUMENTATION: &str = "
    globalThis.longest = 0;
    new PerformanceObserver((list) => {
        for (const task of list.getEntries()) if (!globalThis.interactiveAt) globalThis.longest = Math.max(globalThis.longest, task.duration);
    }).observe({ type: 'longtask', buffered: true });
    const poll = () => {
        const isRendered = document.querySelector('#app:not([inert])')
            && document.querySelector('[data-role=hero-add]')
            && document.querySelector('.hero [data-live]');
        // The next frame starts only once the main thread is free.
        if (isRendered) requestAnimationFrame(() => (globalThis.interactiveAt = performance.now()));
        else requestAnimationFrame(poll);
    };
    poll();";

/// Benchmarks the built site in `dist`.
pub(super) fn page_load(dist: &Path) -> Result<(), String> {
    report_link_downloads(dist)?;
    let baseline = paths::scratch().join("one-line");
    paths::create_dir(&baseline)?;
    std::fs::write(baseline.join("index.html"), BASELINE_HTML)
        .map_err(|error| error.to_string())?;
    let (baseline, page) = (StaticServer::open(&baseline)?, StaticServer::open(dist)?);
    let mut samples = [Vec::new(), Vec::new()];
    for _ in 0..LOADS {
        for (site, samples) in [&baseline, &page].into_iter().zip(&mut samples) {
            let window = Window::open(Engine::Chromium)?;
            window.resize(1440, 900)?;
            window.navigate(&site.address())?;
            let first_paint_ms = window.run_async(FIRST_PAINT_SCRIPT, &[])?;
            samples.push(first_paint_ms.as_f64().ok_or("the browser reported no paint timing")?);
        }
    }
    let [baseline, page] = samples.map(median);
    Measurement::new("First paint after the HTML", page, "ms")
        .against(&Peer::baseline("One line of text"), baseline)
        .at_most(MAX_FIRST_PAINT_MS)
        .report();
    report_time_to_interactive(dist, Encoding::Gzip)?;
    report_time_to_interactive(dist, Encoding::Brotli)
}

/// Reports the gzipped size and the number of all files that each link requests, the HTML included.
fn report_link_downloads(dist: &Path) -> Result<(), String> {
    const REQUESTED_URLS: &str = "return [...new Set(performance.getEntries()
        .filter(entry => entry.initiatorType).map(entry => entry.name))]";
    let site = StaticServer::compressed(dist, Encoding::Gzip)?;
    for Link { name, path, landmark, target_megabytes } in LINKS {
        let window = Window::open(Engine::Chromium)?;
        window.navigate(&format!("{}{path}", site.address()))?;
        window.find(&format!("#app:not([inert]) {landmark}"))?;
        let urls = window.run(REQUESTED_URLS, &[])?;
        let urls = urls.as_array().into_iter().flatten().filter_map(|url| url.as_str());
        // The browser reports no size for a response that has passed through the service worker.
        let sizes = Vec::from_iter(urls.filter_map(|url| site.compressed_size(dist, url)));
        let megabytes = sizes.iter().sum::<usize>() as f64 / 1e6;
        let download =
            Measurement::new(format!("Link to {name}: gzipped download"), megabytes, "MB");
        match target_megabytes {
            Some(target) => download.at_most(target).report(),
            None => download.report(),
        }
        Measurement::new(format!("Link to {name}: files"), sizes.len() as f64, "").report();
    }
    Ok(())
}

/// Reports the time to interactive from a host that compresses with `encoding`.
fn report_time_to_interactive(dist: &Path, encoding: Encoding) -> Result<(), String> {
    let site = StaticServer::compressed(dist, encoding)?;
    let no_slowdown = 1;
    let load = throttled_loads(&site, no_slowdown)?;
    let row =
        |name: &str, value, unit| Measurement::new(format!("{encoding:?}: {name}"), value, unit);
    row("time to interactive", load.interactive_ms, "ms").at_most(MAX_INTERACTIVE_MS).report();
    row("downloaded by then", load.kilobytes, "kB").report();
    row("longest task over 50 ms, if any", load.longest_task_ms, "ms").report();

    let time = throttled_loads(&site, CPU_SLOWDOWN)?.interactive_ms;
    row(&format!("time to interactive with a {CPU_SLOWDOWN}x slower CPU"), time, "ms").report();
    Ok(())
}

/// The cost of loading the start page until it is interactive.
struct LoadCost {
    interactive_ms: f64,
    /// Zero if no task exceeded 50 ms, since the browser reports no shorter ones.
    longest_task_ms: f64,
    kilobytes: f64,
}

/// Loads the page several times with a cold cache, and returns the median of each cost.
fn throttled_loads(site: &StaticServer, cpu_slowdown: u32) -> Result<LoadCost, String> {
    const RESULTS: &str = "return [interactiveAt, longest,
        performance.getEntries().reduce((sum, entry) => sum + (entry.encodedBodySize ?? 0), 0) / 1e3]";
    let network = json!({
        "offline": false,
        "latency": LATENCY_MS,
        "downloadThroughput": BYTES_PER_SECOND,
        "uploadThroughput": BYTES_PER_SECOND,
    });
    let mut samples: [Vec<f64>; 3] = Default::default();
    for _ in 0..THROTTLED_LOADS {
        let window = Window::open(Engine::Chromium)?;
        window.resize(1440, 900)?;
        window.devtools("Network.enable", &json!({}))?;
        window.devtools("Network.emulateNetworkConditions", &network)?;
        window.devtools("Emulation.setCPUThrottlingRate", &json!({ "rate": cpu_slowdown }))?;
        window.devtools(
            "Page.addScriptToEvaluateOnNewDocument",
            &json!({ "source": INSTRUMENTATION }),
        )?;
        window.navigate(&site.address())?;
        window.wait_until("globalThis.interactiveAt")?;
        let results = window.run(RESULTS, &[])?;
        for (index, samples) in samples.iter_mut().enumerate() {
            samples.push(results[index].as_f64().ok_or("the page reported no load timings")?);
        }
    }
    let [interactive_ms, longest_task_ms, kilobytes] = samples.map(median);
    Ok(LoadCost { interactive_ms, longest_task_ms, kilobytes })
}
