//! The finished page on hosts and links as they are: files that come late, damaged or not at all, a build that is
//! renewed, no connection, a policy that refuses whatever is not in the page. The files begin with `engine-`, `lab-`
//! (the part that comes later) and `shardlab-` (the script).

use std::time::Duration;

use shardlab::session::link_of;

use super::lab::Lab;
use super::{RING, Visit, ensure};
use crate::site::{BAD, OFF, ON, RENEW};
use crate::webdriver::Engine;

/// What the page says while there is no engine.
const SAID: &str = "document.getElementById('shell-said')?.textContent ?? ''";
/// Whether the part for the labs has come.
const WHOLE: &str = "'whole' in document.querySelector('link[rel=engine]').dataset";

/// A scenario of each kind.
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

/// So often the page is started anew.
const STARTS: u32 = 20;

impl Visit<'_> {
    /// Visits the page where files that begin so have a fault.
    pub(super) fn open_bad(&mut self, fault: &str, files: &str, state: &str) -> Result<(), String> {
        self.leave()?;
        self.window.visit(&self.host(&format!("{BAD}{fault}/{files}/{state}")))
    }

    /// Waits until the page says something that holds these words.
    pub(super) fn is_said(&self, words: &str) -> Result<(), String> {
        let expression = format!("({SAID}).includes({words:?})");
        self.window.wait_until(&expression).map_err(|error| {
            let said = self.window.run(&format!("return {SAID}"), &[]).unwrap_or_default();
            format!("{error}; it says {said}")
        })
    }
}

/// The page unpacks all parts by itself then.
pub(super) fn starts_without_its_worker(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open_bad("gone", "worker", "")?;
    visit.window.find(".hero [data-role=storage]")?;
    visit.window.wait_until(WHOLE)
}

pub(super) fn starts_without_the_lab(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open_bad("gone", "lab-", "")?;
    visit.window.wait_until("window.wasmBindings")?;
    let nodes = "document.querySelectorAll('.hero [data-role=storage]').length";
    visit.window.wait_until(&format!("{nodes} === 4"))?;
    visit.window.click("[data-role='hero-add']")?;
    visit.window.wait_until(&format!("{nodes} === 5"))?;
    visit.window.click("[data-role='hero-crash']")?;
    visit.window.find(".hero [data-role='storage'][data-state='crashed']")?;
    visit.window.click("[data-role='hero-crash']")?;
    let clock = "return document.querySelector('.hero-clock .mono').textContent";
    let before = visit.window.run(clock, &[])?;
    std::thread::sleep(Duration::from_secs(3));
    let after = visit.window.run(clock, &[])?;
    ensure(before != after, format!("the run stands still at {before}"))?;
    let fallen = "return !!document.getElementById('fallen')";
    ensure(visit.window.run(fallen, &[])? == false, "the start page needs what has not come")?;
    ensure(visit.window.run(&format!("return {WHOLE}"), &[])? == false, "the lab has come")?;
    // Who wants the lab is told, and has the text of the run.
    visit.window.click("[data-role='hero-open']")?;
    visit.is_said("404")?;
    let kept = "return document.querySelector('.shell-load textarea')?.value ?? ''";
    let kept = visit.window.run(kept, &[])?;
    let kept = kept.as_str().unwrap_or_default();
    ensure(kept.contains("join n5") && kept.contains("crash"), format!("it keeps {kept:?}"))
}

/// A start that hangs now and then is no less of a fault than one that always does.
pub(super) fn starts_each_time(visit: &mut Visit<'_>) -> Result<(), String> {
    for start in 1..=STARTS {
        visit.open("").map_err(|error| format!("start {start} of {STARTS}: {error}"))?;
    }
    Ok(())
}

pub(super) fn opens_a_lab_that_comes_late(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open_bad("late", "lab-", "")?;
    visit.window.wait_until("window.wasmBindings")?;
    visit.window.click("[data-role='hero-open']")?;
    visit.is_said("Nothing has come for")?;
    let lab = Lab(visit);
    lab.await_open()?;
    lab.until_text_has("ring")
}

/// Who types the line of another lab has a page that answers while that comes, and keeps the text if it does not.
pub(super) fn waits_for_the_lab_of_a_typed_text(visit: &mut Visit<'_>) -> Result<(), String> {
    const TYPED: &str = "shards 3 machines, 2 groups, 4 shards\n";
    for fault in ["late", "gone"] {
        visit.open_bad(fault, "shards-", &format!("#{}", link_of(RING)))?;
        let lab = Lab(visit);
        lab.await_open()?;
        lab.write(TYPED)?;
        if fault == "late" {
            lab.0.window.find("[data-role=shard-group]")?;
        } else {
            lab.0.window.find("#lacking button")?;
            let kept = lab.text()?;
            ensure(kept == TYPED, format!("of what was typed there is {kept}"))?;
        }
        let held = "return performance.getEntriesByType('resource').some(it => it.initiatorType === 'xmlhttprequest')";
        ensure(
            lab.0.window.run(held, &[])? == false,
            format!("{fault}: the page has stood still for it"),
        )?;
    }
    Ok(())
}

/// The engine of a lab comes before its text is opened. What is missing then is fetched while the page stands still, and
/// not at all without a connection.
pub(super) fn needs_no_other_lab(visit: &mut Visit<'_>) -> Result<(), String> {
    for name in OF_EACH_LAB {
        visit.open(&format!("#gallery={name}"))?;
        let lab = Lab(visit);
        lab.await_open()?;
        // Some play by themselves.
        if !lab.plays()? {
            lab.0.window.click("[data-role='play']")?;
        }
        lab.until("time to pass", |lab| Ok(lab.moment()? > 0))?;
        let late = "return performance.getEntriesByType('resource')
            .filter(it => it.initiatorType === 'xmlhttprequest').map(it => it.name.split('/').pop())";
        let late = lab.0.window.run(late, &[])?;
        ensure(late == serde_json::json!([]), format!("{name} waits for {late}"))?;
    }
    Ok(())
}

pub(super) fn tells_what_is_wrong(visit: &mut Visit<'_>) -> Result<(), String> {
    let cases = [
        ("gone", "engine-", "could not be loaded"),
        ("gone", "shardlab-", "could not be loaded"),
        ("cut", "engine-", "incomplete or damaged"),
        ("other", "shardlab-", "of two builds"),
        ("stalled", "engine-", "Nothing has come for"),
        ("late", "shardlab-", "Nothing has come for"),
    ];
    let link = link_of(RING);
    for (fault, files, words) in cases {
        visit.open_bad(fault, files, &format!("#{link}"))?;
        visit.is_said(words).map_err(|error| format!("{fault} {files}: {error}"))?;
        if matches!(fault, "stalled" | "late") {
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
        lab.until_text_has("Four nodes")
    });
    // Another build comes with the next visit, whole.
    visit.window.run_async(ask, &[renew.into()])?;
    let renewed = visit.come_back("").and_then(|()| {
        let second = visit.window.run(build, &[])?;
        ensure(first != second, format!("the page is still of the build {first}"))?;
        visit.window.wait_until(WHOLE)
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
    // Only Chromium tells what it has refused before anybody listened.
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
