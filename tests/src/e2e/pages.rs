//! The recorded pages: reading before the engine arrives, the takeover, paths and the search.
//!
//! `static/shell/recording.js` defines the terms. A development build has no recorded pages, so
//! these flows then record a sample of them in a copy of it.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};

use super::{ANIMATIONS_SETTLED, IS_LIVE, TestContext, accessibility, ensure};
use crate::pages::{self, NARROW, WIDE};
use crate::paths;
use crate::static_server::{Encoding, GO_OFFLINE, GO_ONLINE, StaticServer};
use crate::webdriver::Engine;

const LESSON: &str = "learn/lessons/leader-election/";
const STORY: &str = "learn/lessons/leader-election/the-leader-crashes/";
const EXAMPLE: &str = "examples/raft-election/";
const EXERCISE: &str = "learn/build/hash-ring/";

const CONTINUE: &str = "#shell [data-role=continue]";
/// WebKit's Back button skips a history entry that was left without a gesture, as by a test's script.
const BACK_AFTER_SCRIPT: &str = "history.back()";
const MAX_CONTENT_BYTES: usize = 115_000;
const MAX_MEGABYTES_AFTER_LIVE: f64 = 1.0;

/// The megabytes that optimizing the engine for speed adds to a page, without and with SQL. See
/// "Size or speed" in `docs/benchmarks.md`.
const FAST_CORE: f64 = 0.32;
const FAST_SQL: f64 = 1.76;

/// The most that a page may download until it is live: its path, megabytes and requests.
const LIVE_LIMITS: [(&str, f64, usize); 6] = [
    ("", 5.3 + FAST_SQL, 25),
    ("learn/lessons/what-is-a-shard/", 6.2 + FAST_SQL, 32),
    (LESSON, 3.3 + FAST_CORE, 25),
    (EXERCISE, 3.1 + FAST_CORE, 25),
    (EXAMPLE, 2.4 + FAST_CORE, 18),
    ("examples/sql-joins/", 5.3 + FAST_SQL, 25),
];

/// Directs the context to a site with recorded pages, which is served until the result is dropped.
fn serve(ctx: &mut TestContext<'_>) -> Result<StaticServer, String> {
    static SAMPLE: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let dist = if pages::is_recorded(ctx.dist) {
        ctx.dist.to_owned()
    } else {
        SAMPLE.get_or_init(|| record_sample(ctx.dist)).clone()?
    };
    let server = StaticServer::open(&dist)?;
    ctx.address = server.address();
    Ok(server)
}

fn record_sample(build: &Path) -> Result<PathBuf, String> {
    let dist = paths::scratch().join("recorded-sample");
    let failed = |error| format!("cannot copy the build: {error:#}");
    xtask::shell::recreate_dir(&dist).map_err(failed)?;
    for file in paths::files(build) {
        let copy = dist.join(file.strip_prefix(build).unwrap_or(&file));
        xtask::shell::copy(&file, &copy).map_err(failed)?;
    }
    let only = [LESSON, EXAMPLE, EXERCISE].map(String::from).into();
    pages::record(&pages::Options { dist: dist.clone(), public_url: None, only }).map(|()| dist)
}

/// Whether the build has all pages. If not, this records a skip.
fn has_all_pages(ctx: &mut TestContext<'_>) -> bool {
    let is_recorded = pages::is_recorded(ctx.dist);
    if !is_recorded {
        ctx.skip("this build has no recorded pages");
    }
    is_recorded
}

fn wait_for_address(ctx: &TestContext<'_>, ending: &str) -> Result<(), String> {
    ctx.window.wait_until(&format!("location.href.endsWith({ending:?})"))
}

fn text_of(ctx: &TestContext<'_>, selector: &str) -> Result<Value, String> {
    ctx.window.run("return document.querySelector(arguments[0]).textContent", &[selector.into()])
}

pub(super) fn lesson_is_readable_without_the_engine(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let _server = serve(ctx)?;
    ctx.open_with_fault("missing", "wasm", LESSON)?;
    ctx.wait_for_status("could not be loaded")?;
    ctx.window.find(".shell-load button")?;
    // The first two steps are stories, and a task follows them.
    let mut sentences = Vec::new();
    while ctx.window.find_all("#shell [data-role=check]")?.is_empty() {
        let sentence = text_of(ctx, "#shell .story-beat")?;
        ensure(!sentences.contains(&sentence), format!("{sentence} is shown twice"))?;
        ctx.window.find("#shell .story-picture .board")?;
        ctx.window.click(CONTINUE)?;
        let shown = "document.querySelector('#shell .story-beat')?.textContent";
        ctx.window.wait_until(&format!("{shown} !== {sentence}"))?;
        sentences.push(sentence);
    }
    ensure(sentences.len() > 5, format!("the stories have only these beats: {sentences:?}"))?;
    ctx.window.find("#shell [data-role=check][data-waits][title*=loading]")?;
    ctx.window.click("#shell [data-role=back]")?;
    ctx.window.find("#shell .story")?;
    ensure(Some(&text_of(ctx, "#shell .story-beat")?) == sentences.last(), "Back skips a beat")?;
    // The lesson's own path stands for its first step, with any of its beats.
    ctx.open_with_fault("missing", "wasm", &format!("{LESSON}#2"))?;
    ctx.window.find("#shell .story[data-beat='2']").map(drop)
}

pub(super) fn takeover_keeps_the_readers_place(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let _server = serve(ctx)?;
    // The window is too low for the story, so that the page scrolls.
    ctx.window.resize(1000, 480)?;
    // The first Continue leaves the lesson's own path for that of its first step.
    ctx.open_with_fault("stalled", "_bg.wasm", LESSON)?;
    ctx.window.click(CONTINUE)?;
    ctx.window.find("#shell .story[data-beat='2']")?;
    ctx.window.key("ArrowRight")?;
    ctx.window.find("#shell .story[data-beat='3']")?;
    let place = "return [scrollY, document.activeElement.dataset.role,
        document.querySelector('#shell .story-beat, #app:not([inert]) .story-beat').textContent]";
    ctx.window.run("scrollTo(0, 30)", &[])?;
    let before = ctx.window.run(place, &[])?;
    ctx.window.wait_until(IS_LIVE)?;
    let after = ctx.window.run(place, &[])?;
    ctx.window.resize(1400, 900)?;
    ensure(before[0] == 30 && before[1] == "continue", format!("the test has no place: {before}"))?;
    ensure(before == after, format!("the reader was at {before}, and is now at {after}"))?;
    ctx.window.key("Enter")?;
    wait_for_address(ctx, "/#4")
}

pub(super) fn reader_keeps_the_text_and_the_place_without_a_connection(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let _server = serve(ctx)?;
    let window = ctx.window;
    ctx.open_with_fault("missing", "wasm", "")?;
    let follow_link = "scrollTo(0, 200); document.querySelector(arguments[0]).click()";
    window.run(follow_link, &[format!("#shell a[href$='{EXAMPLE}']").into()])?;
    window.wait_until("document.querySelector('#shell .lab') && scrollY === 0")?;
    window.run(BACK_AFTER_SCRIPT, &[])?;
    window.wait_until("document.querySelector('#shell .hero') && scrollY === 200")?;

    window.run_async("await fetch(arguments[0])", &[ctx.host_url(GO_OFFLINE).into()])?;
    let has_noticed = window
        .click("#shell .site-nav a[href$='advisor/']")
        .and_then(|()| ctx.wait_for_status("still the previous one"))
        // Retry must not replace the text with the browser's error page.
        .and_then(|()| window.click(".shell-load button"))
        .and_then(|()| window.click(".shell-load button + button"))
        .and_then(|()| window.wait_until("document.querySelector('#shell .hero')"));
    window.run_async("await fetch(arguments[0])", &[ctx.host_url(GO_ONLINE).into()])?;
    has_noticed.and_then(|()| window.find("#shell .hero")).map(drop)
}

pub(super) fn remembers_a_click_while_loading(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let _server = serve(ctx)?;
    ctx.open_with_fault("stalled", "_bg.wasm", "")?;
    ctx.window.click("#shell [data-role=hero-crash]")?;
    ctx.wait_for_status("No data received")?;
    ctx.window.find("#app .hero [data-live] .picture-node.down").map(drop)
}

pub(super) fn paths_survive_back_forward_and_reload(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let _server = serve(ctx)?;
    let window = ctx.window;
    // A link of version 1.0 moves to its path.
    ctx.open("#learn/lessons/leader-election/the-leader-crashes/2")?;
    wait_for_address(ctx, &format!("{STORY}#2"))?;
    window.run("window.isSameDocument = true", &[])?;
    window.click(".learn-steps a:last-child")?;
    wait_for_address(ctx, &format!("{LESSON}recap/"))?;
    window.find("#app .recap")?;
    window.back()?;
    window.find("#app .story[data-beat='2']")?;
    window.run("history.forward()", &[])?;
    window.find("#app .recap")?;
    window.wait_until("window.isSameDocument && document.title.startsWith('Recap')")?;
    window.reload()?;
    window.find("#app:not([inert]) .recap")?;

    // An example keeps its path until it is edited, and the edit has a history entry.
    ctx.open("#gallery=raft-election")?;
    window.wait_until(&format!("location.href.includes('{EXAMPLE}#at=')"))?;
    super::lab::LabPage { ctx }.set_text("title A first election\nraft 5 nodes")?;
    window.wait_until(&format!("location.href.startsWith('{}#1.')", ctx.address))?;
    window.run(BACK_AFTER_SCRIPT, &[])?;
    window.wait_until(&format!("location.pathname.endsWith('{EXAMPLE}')"))?;
    super::lab::LabPage { ctx }.wait_for_scenario_text("summary")
}

pub(super) fn search_works_by_keyboard_without_the_engine(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let _server = serve(ctx)?;
    ctx.open_with_fault("missing", "wasm", EXAMPLE)?;
    ctx.window.key("/")?;
    ctx.window.type_text("xqzzyv")?;
    ctx.window.wait_until("document.querySelector('#search p').textContent.includes('Nothing')")?;
    ctx.window.key("Escape")?;
    ctx.window.click("#shell [data-role=search]")?;
    ctx.window.type_text("split vote")?;
    ctx.window.find("#search a[href*='leader-election']")?;
    accessibility::audit_both_themes(ctx)?;
    ctx.window.key("ArrowDown")?;
    let chosen = ctx.window.run("return document.activeElement.href", &[])?;
    ctx.window.key("Enter")?;
    ctx.window.wait_until(&format!("location.href === {chosen} && !search.open"))?;
    ctx.window.wait_until("/split vote/i.test(document.querySelector('#shell').textContent)")
}

pub(super) fn search_finds_lessons_and_every_kind_of_page(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    if !has_all_pages(ctx) {
        return Ok(());
    }
    ctx.open("advisor/")?;
    ctx.window.key("Control+k")?;
    let search = "const field = document.querySelector('#search input');
        field.value = arguments[0];
        await field.oninput();
        return [...document.querySelectorAll('#search a')].slice(0, 3).map(link => link.href)";
    for (query, expected) in [
        // A lesson on clock skew has both words too.
        ("write skew", "lessons/isolation-levels/"),
        ("virtual nodes", "lessons/virtual-nodes/"),
        ("split brain", "lessons/asynchronous-replication/"),
        ("2PC", "lessons/two-phase-commit/"),
        ("hash ring", "build/hash-ring/"),
        ("rack-aware placement", "examples/racks/"),
        ("What is a good shard key?", "interview/shard-keys/"),
        ("paxos", "glossary/paxos/"),
        ("tour of the planner", "tour/planner/"),
    ] {
        let found = ctx.window.run_async(search, &[query.into()])?;
        ensure(found.to_string().contains(expected), format!("“{query}” finds {found}"))?;
    }
    Ok(())
}

pub(super) fn unknown_address_leads_back_to_the_site(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    ctx.window.navigate(&format!("{}no/such/page/", ctx.address))?;
    ctx.window.wait_until(&format!("document.links[0].href === '{}'", ctx.address))?;
    accessibility::audit(ctx)?;
    ctx.window.navigate(&format!("{}learn/lessons/no-such-lesson/", ctx.address))?;
    ctx.window.find("#app [data-role=learn-error]").map(drop)
}

pub(super) fn path_opens_offline(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let _server = serve(ctx)?;
    // The list of lessons has all of their texts, but a reload of one lesson asks for other files.
    ctx.open("learn/")?;
    if !ctx.has_service_workers()? {
        return Ok(());
    }
    ctx.window.wait_until("document.documentElement.dataset.offline")?;
    ctx.window.click(&format!("#app a[href*='{LESSON}']"))?;
    ctx.window.find("#app:not([inert]) .story[data-beat]")?;
    ctx.window.run_async("await fetch(arguments[0])", &[ctx.host_url(GO_OFFLINE).into()])?;
    let reopened = ctx.reopen(&format!("{STORY}#2"));
    ctx.window.run_async("await fetch(arguments[0])", &[ctx.host_url(GO_ONLINE).into()])?;
    reopened.and_then(|()| ctx.window.find("#app .story[data-beat='2']")).map(drop)
}

/// Runs before the page's own scripts. At the takeover, it lists the visible elements of the still
/// whose counterparts in the application have another place, size or color.
const COMPARE_AT_TAKEOVER: &str = "
    const describe = parent => [...parent.querySelectorAll('h1, p, a, button, svg, td, li')]
        .filter(element => element.checkVisibility() && !element.closest('.skip, .visually-hidden'))
        .map(element => ({ box: element.getBoundingClientRect(), color: getComputedStyle(element).color, text: element.textContent.slice(0, 30) }))
        .filter(({ box }) => box.width > 0 && box.top < innerHeight);
    let still = [];
    const watch = () => {
        if (document.querySelector('#shell > *')) still = describe(document.getElementById('shell'));
        if (!globalThis.differences) requestAnimationFrame(watch);
    };
    watch();
    addEventListener('shardlab-cover', () => {
        const live = describe(document.getElementById('app'));
        const agree = (old, now) => old.color === now.color
            && ['x', 'y', 'width', 'height'].every(side => Math.abs(old.box[side] - now.box[side]) < 2);
        globalThis.differences = still.length < 10 ? 'there was no still' : still.filter(old => !live.some(now => agree(old, now)));
    });";

pub(super) fn takeover_moves_nothing_and_passes_axe_audit(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    if ctx.window.engine != Engine::Chromium {
        ctx.skip("the pages are recorded with the fonts and the layout of Chromium");
        return Ok(());
    }
    let _server = serve(ctx)?;
    let mut paths = vec!["", LESSON, EXAMPLE, EXERCISE];
    if pages::is_recorded(ctx.dist) {
        paths.extend(["learn/", "playground/", "advisor/", "planner/", "examples/"]);
        paths.extend(["learn/lessons/what-is-a-shard/", "learn/tour/raft/", "examples/sql-joins/"]);
    }
    let window = ctx.window;
    let source = json!({ "source": COMPARE_AT_TAKEOVER });
    let script = window.devtools("Page.addScriptToEvaluateOnNewDocument", &source)?;
    let mut problems = Vec::new();
    let cases = [WIDE, NARROW].iter().flat_map(|size| paths.iter().map(move |path| (size, path)));
    for (size, path) in cases {
        window.set_viewport(*size)?;
        ctx.open_with_fault("missing", "wasm", path)?;
        window.run_async(&format!("await {ANIMATIONS_SETTLED}"), &[])?;
        let audit = accessibility::audit_both_themes(ctx);
        problems.extend(audit.err().map(|error| format!("`{path}` at {size:?}: {error}")));
        for theme in ["light", "dark"] {
            let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": theme }] });
            window.devtools("Emulation.setEmulatedMedia", &media)?;
            ctx.open_as_new_visitor(path)?;
            let differences = window.run("return differences", &[])?;
            if differences != json!([]) {
                problems.push(format!("`{path}`, {size:?}, {theme} changes: {differences}"));
            }
        }
        window.devtools("Emulation.setEmulatedMedia", &json!({}))?;
    }
    window.devtools("Page.removeScriptToEvaluateOnNewDocument", &script)?;
    window.devtools("Emulation.clearDeviceMetricsOverride", &json!({}))?;
    ensure(problems.is_empty(), problems.join("\n"))
}

fn gzipped_size(file: &Path) -> Result<usize, String> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    let compressed =
        encoder.write_all(paths::read(file)?.as_bytes()).and_then(|()| encoder.finish());
    compressed.map(|bytes| bytes.len()).map_err(|error| error.to_string())
}

pub(super) fn downloads_stay_within_their_limits(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if !has_all_pages(ctx) {
        return Ok(());
    }
    // A page shows its content once its HTML has arrived.
    let mut problems = Vec::new();
    for page in paths::files(ctx.dist).iter().filter(|file| file.ends_with("index.html")) {
        let bytes = gzipped_size(page)?;
        if bytes > MAX_CONTENT_BYTES {
            problems.push(format!("{} needs {bytes} bytes", page.display()));
        }
    }
    let server = StaticServer::compressed(ctx.dist, Encoding::Gzip)?;
    ctx.address = server.address();
    let requested = "const [takeover] = performance.getEntriesByName('takeover');
        const isEarlier = entry => entry.initiatorType && entry.startTime < takeover.startTime;
        return performance.getEntries().filter(isEarlier).map(entry => entry.name)";
    let saved = "const saved = await Promise.all((await caches.keys()).map(async name => (await caches.open(name)).keys()));
        return saved.flat().map(request => request.url)";
    let dist = ctx.dist;
    let sizes_of = |urls: Value| {
        let urls = urls.as_array().into_iter().flatten().filter_map(Value::as_str);
        Vec::from_iter(urls.filter_map(|url| server.compressed_size(dist, url)))
    };
    let megabytes_of = |sizes: &[usize]| sizes.iter().sum::<usize>() as f64 / 1e6;
    for (path, max_megabytes, max_requests) in LIVE_LIMITS {
        ctx.open_as_new_visitor(path)?;
        let sizes = sizes_of(ctx.window.run(requested, &[])?);
        let (megabytes, requests) = (megabytes_of(&sizes), sizes.len());
        if !(1.0..=max_megabytes).contains(&megabytes) || requests > max_requests {
            problems.push(format!("`{path}` is live after {megabytes} MB in {requests} requests"));
        }
        if ctx.has_service_workers()? {
            ctx.window.wait_until("document.documentElement.dataset.offline")?;
            let total = megabytes_of(&sizes_of(ctx.window.run_async(saved, &[])?));
            if total > megabytes + MAX_MEGABYTES_AFTER_LIVE {
                problems.push(format!("`{path}` saves {total} MB, but uses {megabytes} MB"));
            }
        }
    }
    ensure(problems.is_empty(), problems.join("\n"))
}
