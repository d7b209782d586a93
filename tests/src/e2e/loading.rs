//! Loading the page: slow, damaged and missing files, updates, offline mode and the CSP.
//!
//! The attribute `data-live` in the start page's hero shows that the wasm module is running.

use std::time::Duration;

use shardlab::session::encode_link;

use super::lab::LabPage;
use super::{RING_SCENARIO, TestContext, ensure};
use crate::static_server::{FAULT_PREFIX, GO_OFFLINE, GO_ONLINE, REDEPLOY};
use crate::webdriver::{Engine, Window};

const LOADER_STATUS: &str = "document.getElementById('shell-message')?.textContent ?? ''";

/// Names of gallery scenarios that together cover the labs. `paper-eight-to-nine` computes key
/// placement for a cluster that grows from eight nodes to nine.
const SCENARIO_PER_LAB: [&str; 12] = [
    "raft-election",
    "quorum-levels",
    "ids-snowflake-limit",
    "storage-engines",
    "sql-joins",
    "sql-products",
    "shards-join",
    "regions",
    "commit-two-phase",
    "txn-read-skew",
    "paper-eight-to-nine",
    "program-gossip",
];

const STARTUP_ATTEMPTS: u32 = 20;

impl TestContext<'_> {
    /// Opens the page with a fault injected into files whose names end in `file_suffix`.
    /// `url_suffix` is appended to the page's address, such as a `#fragment` with a scenario.
    pub(super) fn open_with_fault(
        &mut self,
        fault: &str,
        file_suffix: &str,
        url_suffix: &str,
    ) -> Result<(), String> {
        self.reset()?;
        self.window
            .navigate(&self.host_url(&format!("{FAULT_PREFIX}{fault}/{file_suffix}/{url_suffix}")))
    }

    pub(super) fn wait_for_status(&self, expected_status: &str) -> Result<(), String> {
        let expression = format!("({LOADER_STATUS}).includes({expected_status:?})");
        self.window.wait_until(&expression).map_err(|error| {
            let output =
                self.window.run(&format!("return {LOADER_STATUS}"), &[]).unwrap_or_default();
            format!("{error}; found {output}")
        })
    }
}

pub(super) fn shows_progress(ctx: &mut TestContext<'_>) -> Result<(), String> {
    // The main module stalls halfway.
    ctx.open_with_fault("stalled", "_bg.wasm", "")?;
    // `DOMMatrix.a` is the horizontal scale of the progress bar.
    let fraction = "new DOMMatrix(document.getElementById('shell-progress').style.transform).a";
    ctx.window.wait_until(&format!("Math.abs({fraction} - 0.5) < 0.01"))?;
    ctx.wait_for_status("No data received")?;
    ctx.window.find("#app .hero [data-live]").map(drop)
}

/// Detects intermittent hangs at startup.
pub(super) fn starts_repeatedly(ctx: &mut TestContext<'_>) -> Result<(), String> {
    for start in 1..=STARTUP_ATTEMPTS {
        ctx.open("").map_err(|error| format!("start {start} of {STARTUP_ATTEMPTS}: {error}"))?;
    }
    Ok(())
}

pub(super) fn every_lab_plays(ctx: &mut TestContext<'_>) -> Result<(), String> {
    for name in SCENARIO_PER_LAB {
        ctx.open(&format!("#gallery={name}"))?;
        let lab = LabPage { ctx };
        lab.wait_until_open()?;
        // Some scenarios autoplay.
        if !lab.is_playing()? {
            lab.ctx.window.click("[data-role='play']")?;
        }
        lab.wait_for("the clock to advance", |lab| Ok(lab.time_micros()? > 0))?;
    }
    Ok(())
}

pub(super) fn reports_load_errors(ctx: &mut TestContext<'_>) -> Result<(), String> {
    // WebKit ends the stream without an error when the connection drops.
    let dropped_status = if ctx.window.engine == Engine::WebKit {
        "incomplete or damaged"
    } else {
        "could not be loaded"
    };
    // `truncated` serves half of the file as if it were whole, `dropped` closes the connection
    // halfway, and `wrong-build` serves JavaScript bindings that do not match the wasm module.
    let cases = [
        ("missing", "wasm", "could not be loaded"),
        ("missing", "js", "could not be loaded"),
        ("truncated", "wasm", "incomplete or damaged"),
        ("wrong-build", "js", "different builds"),
        ("dropped", "wasm", dropped_status),
        ("delayed", "js", "No data received"),
    ];
    let link = encode_link(RING_SCENARIO);
    for (fault, file_suffix, expected_status) in cases {
        ctx.open_with_fault(fault, file_suffix, &format!("#{link}"))?;
        ctx.wait_for_status(expected_status)
            .map_err(|error| format!("{fault} {file_suffix}: {error}"))?;
        if fault == "delayed" {
            // A delayed download still completes.
            LabPage { ctx }.wait_until_open()?;
            continue;
        }
        // The error screen offers the linked scenario's text, so that the user does not lose it.
        // `.shell-load` is the loader's status area, and its button is "Retry".
        ctx.window.find(".shell-load button")?;
        let recovered = "return document.querySelector('.shell-load textarea')?.value";
        let recovered = ctx.window.run(recovered, &[])?;
        ensure(
            recovered == RING_SCENARIO,
            format!("{fault} {file_suffix}: wrong scenario recovered from the link: {recovered}"),
        )?;
    }
    Ok(())
}

pub(super) fn works_offline_and_updates(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    if !ctx.has_service_workers()? {
        return Ok(());
    }
    ctx.save_for_offline()?;
    let host = |path: &str| ctx.host_url(path);
    let (go_offline, go_online, redeploy) = (host(GO_OFFLINE), host(GO_ONLINE), host(REDEPLOY));
    let fetch = "await fetch(arguments[0])";
    // The build records its ID and its file names on this `<link>` element.
    let read_build_id = "return document.querySelector('link[rel=engine]').dataset.build";
    let old_build = ctx.window.run(read_build_id, &[])?;
    ctx.window.run_async(fetch, &[go_offline.into()])?;
    let link = encode_link(RING_SCENARIO);
    // The dummy query `?x` forces a page load; changing only the fragment would not.
    let offline = ctx.window.navigate(&format!("{}?x#{link}", ctx.address)).and_then(|()| {
        let lab = LabPage { ctx };
        lab.wait_until_open()?;
        lab.wait_for_scenario_text("Four nodes")?;
        // The logo leads to the gallery, whose cards must show their measurements offline too.
        lab.ctx.window.click(".wordmark")?;
        lab.ctx.window.run("document.querySelector('.card').scrollIntoView()", &[])?;
        lab.ctx.window.find(".card-measured strong").map(drop)
    });
    // Redeploying also brings the server back. The next load must use only the new build's files.
    ctx.window.run_async(fetch, &[redeploy.into()])?;
    let updated = ctx.reopen("").and_then(|()| {
        let new_build = ctx.window.run(read_build_id, &[])?;
        ensure(old_build != new_build, format!("the page still runs build {old_build}"))?;
        ctx.window.find(".hero [data-live]").map(drop)
    });
    ctx.window.run_async(fetch, &[go_online.into()])?;
    offline.and(updated)
}

pub(super) fn releases_memory(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = super::lab::open(ctx, RING_SCENARIO)?;
    let window = &lab.ctx.window;
    // Grow the heap by 3,000 wasm pages (about 200 MB), as a run of a million events would.
    // Returning to the start page must then reload the document, which clears `window.isOld`.
    let grow = "(await wasmBindings.default()).memory.grow(3000); window.isOld = true;
        setTimeout(() => { location.hash = ''; }, 200)";
    window.run_async(grow, &[])?;
    window.wait_until("!window.isOld && document.querySelector('#app .hero [data-live]')")?;
    let size = "return (await wasmBindings.default()).memory.buffer.byteLength";
    let bytes = window.run_async(size, &[])?.as_u64().unwrap_or(u64::MAX);
    // The start page's own cluster, with three replicas of 20,000 rows, takes about 70 MB.
    ensure(bytes < 96 << 20, format!("the start page holds {bytes} bytes"))
}

/// Fails if the CSP has blocked an inline style since the console was last read. A blocked style
/// raises no exception, so the runner checks this after every flow. Only Chromium exposes its
/// console; in other browsers, [`loads_without_csp_violations`] reports the missing check once.
pub(super) fn ensure_no_blocked_styles(window: &Window) -> Result<(), String> {
    if window.engine != Engine::Chromium {
        return Ok(());
    }
    let violation = window.console()?.into_iter().find(|line| line.contains("inline style"));
    violation.map_or(Ok(()), Err)
}

pub(super) fn enforces_csp(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    let violations = "const refused = [];
        document.addEventListener('securitypolicyviolation', event => refused.push(event.violatedDirective));
        const script = document.createElement('script');
        script.textContent = 'window.ran = true';
        document.body.append(script);
        await new Promise(resolve => setTimeout(resolve, 200));
        return [window.ran ?? false, refused.length]";
    let violations = ctx.window.run_async(violations, &[])?;
    ensure(
        violations == serde_json::json!([false, 1]),
        format!("the inline script was not blocked: {violations}"),
    )
}

/// Violations during page load occur before a test can listen for them, so this reads the console.
pub(super) fn loads_without_csp_violations(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if ctx.window.engine != Engine::Chromium {
        ctx.skip("only Chromium exposes the console, where blocked styles and scripts appear");
        return Ok(());
    }
    ctx.open("")?;
    ensure_no_csp_violations(ctx.window)?;
    // Negative control: a blocked style must be noticed. Reading the console also empties it.
    let plant_style = "document.body.setAttribute('style', 'color: red');
        await new Promise(resolve => setTimeout(resolve, 200))";
    ctx.window.run_async(plant_style, &[])?;
    let is_noticed =
        ensure_no_blocked_styles(ctx.window).is_err_and(|error| error.contains("Content Security"));
    ensure(is_noticed, "a blocked style went unnoticed")?;
    for text in [
        RING_SCENARIO,
        super::raft::RAFT_SCENARIO,
        super::placement::PLACEMENT_SCENARIO,
        super::history::STALE_READ_SCENARIO,
    ] {
        ctx.open(&format!("#{}", encode_link(text)))?;
        LabPage { ctx }.wait_until_open()?;
        ensure_no_csp_violations(ctx.window)?;
    }
    Ok(())
}

/// Lets the page run briefly, and fails if the CSP has blocked anything since the last reading.
fn ensure_no_csp_violations(window: &Window) -> Result<(), String> {
    std::thread::sleep(Duration::from_millis(500));
    let mut violations = window.console()?;
    violations.retain(|line| line.contains("Content Security"));
    ensure(violations.is_empty(), format!("CSP violations: {violations:?}"))
}
