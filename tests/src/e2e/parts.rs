//! The parts of the page that load on demand: what a link downloads, and what it shows meanwhile.
//!
//! Only a *split* build, which is a release build, has these parts as files. The splitter names a
//! part's own file `split_<part>.wasm`, and the files that several parts share `chunk_<n>.wasm`.

use shardlab::session::encode_link;

use super::lab::{self, LabPage};
use super::{IS_LIVE, RING_SCENARIO, TestContext, ensure};
use crate::static_server::{GO_OFFLINE, GO_ONLINE};

const DOWNLOAD: &str = "[data-role=download]";
const RETRY: &str = "[data-role=retry-download]";
const RAFT_EXAMPLE: &str = "#gallery=raft-election";
const RAFT_PICTURE: &str = "#stage [data-role=board-banner]";

/// The names of the parts whose own files the page has requested, sorted.
const LOADED_PARTS: &str = r"return performance.getEntriesByType('resource')
    .flatMap(entry => entry.name.match(/split_(\w+)\.wasm$/)?.[1] ?? []).sort()";

/// Whether the page under test is split. If not, this records a skip.
fn is_split(ctx: &mut TestContext<'_>) -> Result<bool, String> {
    lab::open(ctx, RING_SCENARIO)?;
    let lists_parts = "return (await (await fetch(document.querySelector('link[rel=engine]').dataset.root + 'offline.js')).text()).includes('/split_')";
    let is_split = ctx.window.run_async(lists_parts, &[])? == true;
    if !is_split {
        ctx.skip("this build is not split");
    }
    Ok(is_split)
}

pub(super) fn link_loads_only_its_lab(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if !is_split(ctx)? {
        return Ok(());
    }
    let ring_link = format!("#{}", encode_link(RING_SCENARIO));
    let cases: [(&str, &str, &[&str]); 8] = [
        (RAFT_EXAMPLE, RAFT_PICTURE, &["raft"]),
        (&ring_link, "#stage [data-node]", &["ring"]),
        ("#gallery=sql-joins", "#stage .statements", &["sql"]),
        ("#new", ".preset", &[]),
        ("#advisor", ".advisor", &["advisor_page"]),
        ("#learn", "#learn-heading", &["course"]),
        ("#learn/lessons/leader-election", ".story", &["course", "raft"]),
        ("#learn/lessons/what-is-a-shard", ".story", &["course", "sql", "sql_pictures"]),
    ];
    for (link, landmark, expected) in cases {
        ctx.open(link)?;
        ctx.window.find(landmark)?;
        let loaded = ctx.window.run(LOADED_PARTS, &[])?;
        ensure(loaded == serde_json::json!(expected), format!("{link} has loaded {loaded}"))?;
    }
    Ok(())
}

/// A link in the running application shows its page's recording while the page's lab downloads.
pub(super) fn reader_does_not_wait_for_a_lab(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if !is_split(ctx)? {
        return Ok(());
    }
    ctx.open_with_fault("stalled", "split_raft.wasm", "learn/")?;
    ctx.window.wait_until(IS_LIVE)?;
    ctx.window.click("[data-document='lessons/leader-election'] > a")?;
    ctx.window.click("#shell [data-role=continue]")?;
    ctx.window.find("#shell .story[data-beat='2']")?;
    ctx.window.find("#app:not([inert]) .story[data-beat='2']").map(drop)
}

pub(super) fn start_page_shows_without_the_sql_engine(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    if !is_split(ctx)? {
        return Ok(());
    }
    ctx.open_with_fault("missing", "split_sql.wasm", "")?;
    // The recording stays, and offers to try again.
    ctx.window.find("#shell .hero .picture-node")?;
    ctx.wait_for_status("The SQL engine could not be loaded")?;
    ctx.window.find(".shell-load button")?;
    // The other labs do not depend on the missing one.
    ctx.window.click("#shell .hero-questions a[href*='reads-lease-drift']")?;
    ctx.window.wait_until(IS_LIVE)?;
    LabPage { ctx }.wait_until_open()
}

pub(super) fn failed_download_is_retried(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if !is_split(ctx)? {
        return Ok(());
    }
    for (fault, expected) in
        [("truncated", "incomplete or damaged"), ("missing", "reload the page")]
    {
        ctx.open_with_fault(fault, "split_raft.wasm", RAFT_EXAMPLE)?;
        ctx.wait_for_status(expected)?;
    }
    // The connection fails once the page has started, and is back before the user presses Retry.
    lab::open(ctx, RING_SCENARIO)?;
    set_connection(ctx, GO_OFFLINE)?;
    let raft_link = encode_link(super::raft::RAFT_SCENARIO);
    ctx.window
        .run("window.isSameDocument = true; location.hash = arguments[0]", &[raft_link.into()])?;
    let failed = LabPage { ctx }.wait_for_text(DOWNLOAD, "The Raft lab could not be loaded");
    set_connection(ctx, GO_ONLINE)?;
    failed?;
    ctx.window.click(RETRY)?;
    ctx.window.find(RAFT_PICTURE)?;
    ctx.window.wait_until("window.isSameDocument")
}

pub(super) fn link_opens_offline_afterwards(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open(RAFT_EXAMPLE)?;
    if !ctx.has_service_workers()? {
        return Ok(());
    }
    ctx.window.wait_until("document.documentElement.dataset.offline === 'used'")?;
    let saved = "const files = [];
        for (const name of await caches.keys()) files.push(...await (await caches.open(name)).keys());
        return files.map(request => request.url).filter(url => /split_sql|quickjs/.test(url))";
    let unneeded = ctx.window.run_async(saved, &[])?;
    ensure(unneeded == serde_json::json!([]), format!("a link to Raft has saved {unneeded}"))?;
    set_connection(ctx, GO_OFFLINE)?;
    let reopened = ctx.reopen(RAFT_EXAMPLE).and_then(|()| ctx.window.find(RAFT_PICTURE));
    set_connection(ctx, GO_ONLINE)?;
    reopened.map(drop)
}

/// A lab that arrives after the page has been built must still get its drawing and its panels.
pub(super) fn edit_brings_in_another_lab(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    let cases = [
        ("raft 3 nodes\nend 2s", RAFT_PICTURE),
        ("table users: id 8B, name 40B, 1000 rows", "#stage .sheet"),
        ("quorum 5 nodes, 3 replicas\nend 2s", "#stage [data-node=n5]"),
    ];
    for (text, landmark) in cases {
        lab.set_text(text)?;
        lab.ctx.window.find(landmark).map_err(|error| format!("{text}: {error}"))?;
        lab.ctx.window.wait_until("!document.querySelector('.editor-problem, .stage-download')")?;
    }
    Ok(())
}

/// `control` is the server's path that cuts or restores the connection.
fn set_connection(ctx: &TestContext<'_>, control: &str) -> Result<(), String> {
    ctx.window.run_async("await fetch(arguments[0])", &[ctx.host_url(control).into()]).map(drop)
}
