//! Loading the page: slow, damaged and missing files, updates, offline mode and the CSP.

use std::time::Duration;

use shardlab::session::link_of;

use super::lab::Lab;
use super::{RING, Visit, ensure};
use crate::site::{BAD, OFF, ON, RENEW};
use crate::webdriver::Engine;

const SAID: &str = "document.getElementById('shell-said')?.textContent ?? ''";

const OF_EACH_LAB: [&str; 11] = [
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
];

const STARTS: u32 = 20;

impl Visit<'_> {
    /// Opens the page with a fault injected into files whose names end in `files`.
    pub(super) fn open_bad(&mut self, fault: &str, files: &str, state: &str) -> Result<(), String> {
        self.leave()?;
        self.window.visit(&self.host(&format!("{BAD}{fault}/{files}/{state}")))
    }

    pub(super) fn is_said(&self, words: &str) -> Result<(), String> {
        let expression = format!("({SAID}).includes({words:?})");
        self.window.wait_until(&expression).map_err(|error| {
            let said = self.window.run(&format!("return {SAID}"), &[]).unwrap_or_default();
            format!("{error}; it says {said}")
        })
    }
}

pub(super) fn shows_progress(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open_bad("stalled", "wasm", "")?;
    let fraction = "new DOMMatrix(document.getElementById('shell-done').style.transform).a";
    visit.window.wait_until(&format!("Math.abs({fraction} - 0.5) < 0.01"))?;
    visit.is_said("No data received")?;
    visit.window.find(".hero [data-role=storage]").map(drop)
}

/// Detects intermittent hangs at startup.
pub(super) fn starts_each_time(visit: &mut Visit<'_>) -> Result<(), String> {
    for start in 1..=STARTS {
        visit.open("").map_err(|error| format!("start {start} of {STARTS}: {error}"))?;
    }
    Ok(())
}

pub(super) fn every_lab_plays(visit: &mut Visit<'_>) -> Result<(), String> {
    for name in OF_EACH_LAB {
        visit.open(&format!("#gallery={name}"))?;
        let lab = Lab(visit);
        lab.await_open()?;
        // Some play by themselves.
        if !lab.plays()? {
            lab.0.window.click("[data-role='play']")?;
        }
        lab.until("time to pass", |lab| Ok(lab.moment()? > 0))?;
    }
    Ok(())
}

pub(super) fn tells_what_is_wrong(visit: &mut Visit<'_>) -> Result<(), String> {
    // WebKit ends the stream without an error when the connection drops.
    let dropped = if visit.window.engine == Engine::WebKit {
        "incomplete or damaged"
    } else {
        "could not be loaded"
    };
    let cases = [
        ("gone", "wasm", "could not be loaded"),
        ("gone", "js", "could not be loaded"),
        ("cut", "wasm", "incomplete or damaged"),
        ("other", "js", "different builds"),
        ("dropped", "wasm", dropped),
        ("late", "js", "No data received"),
    ];
    let link = link_of(RING);
    for (fault, files, words) in cases {
        visit.open_bad(fault, files, &format!("#{link}"))?;
        visit.is_said(words).map_err(|error| format!("{fault} {files}: {error}"))?;
        if fault == "late" {
            // It was only slow.
            Lab(visit).await_open()?;
            continue;
        }
        visit.window.find(".shell-load button")?;
        let kept = "return document.querySelector('.shell-load textarea')?.value";
        let kept = visit.window.run(kept, &[])?;
        ensure(kept == RING, format!("{fault} {files}: of the link there is {kept}"))?;
    }
    Ok(())
}

pub(super) fn starts_without_a_connection(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open("")?;
    let helped = "return 'serviceWorker' in navigator";
    if visit.window.run(helped, &[])? == false {
        visit.remarks.push("this engine has no service workers".to_owned());
        return Ok(());
    }
    visit.window.wait_until("navigator.serviceWorker.controller")?;
    let host = |path: &str| visit.host(path);
    let (off, on, renew) = (host(OFF), host(ON), host(RENEW));
    let ask = "await fetch(arguments[0])";
    let build = "return document.querySelector('link[rel=engine]').dataset.build";
    let first = visit.window.run(build, &[])?;
    visit.window.run_async(ask, &[off.into()])?;
    let link = link_of(RING);
    let offline = visit.window.visit(&format!("{}?x#{link}", visit.address)).and_then(|()| {
        let lab = Lab(visit);
        lab.await_open()?;
        lab.until_text_has("Four nodes")?;
        lab.0.window.click(".wordmark")?;
        lab.0.window.find(".card-measured strong").map(drop)
    });
    // The next load must switch to the new build atomically.
    visit.window.run_async(ask, &[renew.into()])?;
    let renewed = visit.come_back("").and_then(|()| {
        let second = visit.window.run(build, &[])?;
        ensure(first != second, format!("the page is still of the build {first}"))?;
        visit.window.find(".hero [data-role=storage]").map(drop)
    });
    visit.window.run_async(ask, &[on.into()])?;
    offline.and(renewed)
}

pub(super) fn gives_memory_back(visit: &mut Visit<'_>) -> Result<(), String> {
    let lab = super::lab::open(visit, RING)?;
    let window = &lab.0.window;
    // As much as a run of a million events takes.
    let grow = "(await wasmBindings.default()).memory.grow(3000); window.isOld = true;
        setTimeout(() => { location.hash = ''; }, 200)";
    window.run_async(grow, &[])?;
    window.wait_until("!window.isOld && document.querySelector('.hero [data-role=storage]')")?;
    let size = "return (await wasmBindings.default()).memory.buffer.byteLength";
    let bytes = window.run_async(size, &[])?.as_u64().unwrap_or(u64::MAX);
    ensure(bytes < 64 << 20, format!("the start page holds {bytes} bytes"))
}

pub(super) fn obeys_its_policy(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open("")?;
    let refused = "const refused = [];
        document.addEventListener('securitypolicyviolation', it => refused.push(it.violatedDirective));
        const script = document.createElement('script');
        script.textContent = 'window.ran = true';
        document.body.append(script);
        await new Promise(go => setTimeout(go, 200));
        return [window.ran ?? false, refused.length]";
    let refused = visit.window.run_async(refused, &[])?;
    ensure(refused == serde_json::json!([false, 1]), format!("a strange script: {refused}"))?;
    if visit.window.engine != Engine::Chromium {
        return Ok(());
    }
    // Only Chromium exposes violations that precede the listener.
    drop(visit.window.console());
    for text in [RING, super::group::GROUP, super::place::PAPER, super::history::STALE] {
        visit.open(&format!("#{}", link_of(text)))?;
        Lab(visit).await_open()?;
        std::thread::sleep(Duration::from_millis(500));
        let told = visit.window.console();
        let told: Vec<_> = told.iter().filter(|line| line.contains("Content Security")).collect();
        ensure(told.is_empty(), format!("the page breaks its own policy: {told:?}"))?;
    }
    Ok(())
}
