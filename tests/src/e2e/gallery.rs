//! The start page, the gallery, and agreement of wasm and native traces.
//!
//! The empty route `""` opens the start page, with the gallery.
//!
//! The parent module defines *hero*.

use super::lab::LabPage;
use super::{TestContext, ensure};
use crate::scenario::trace_hashes::{self, TracedScenario};

pub(super) fn hero_controls_work(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    ctx.window.find(".hero [data-live]")?;
    let lab = LabPage { ctx };
    let window = &lab.ctx.window;
    window.click("[data-role='hero-crash']")?;
    window.find(".hero .picture-node.down")?;
    lab.wait_for_text("[data-role=hero-report]", "no leader")?;
    window.click("[data-role='hero-add']")?;
    window.find(".hero .picture-node[data-node=n5]")?;
    window.click("[data-role='hero-open']")?;
    lab.wait_until_open()?;
    lab.wait_for_scenario_text("crash")?;
    lab.wait_for_scenario_text("join n5")?;
    ensure(lab.is_playing()?, "the playground does not continue the run")
}

pub(super) fn hero_recovers_from_repeated_kills(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    ctx.window.find(".hero [data-live]")?;
    let machines_down = "document.querySelectorAll('.hero .picture-node.down').length";
    for kills in 1..=3 {
        ctx.window.click("[data-role='hero-crash']")?;
        ctx.window.wait_until(&format!("{machines_down} === {kills}"))?;
    }
    let throughput = "parseFloat(document.querySelector('.hero-metric dd').textContent)";
    ctx.window.wait_until(&format!("{throughput} === 0"))?;
    ctx.window.wait_until(&format!("{machines_down} === 0"))?;
    ctx.window.wait_until(&format!("{throughput} > 30"))
}

pub(super) fn card_opens_its_scenario(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    ctx.window.find(".card")?;
    ctx.window.run("document.querySelector('.card').scrollIntoView({ block: 'center' })", &[])?;
    // Wait for the card's preview to load: this is the value measured for an `expect` line.
    ctx.window.find(".card .card-measured strong")?;
    // A ring's arcs get their color from inline styles, which must survive the Content-Security-Policy.
    ctx.window.wait_until(
        "getComputedStyle(document.querySelector('.card .key-diagram [data-kind=area]') ?? document.body).getPropertyValue('--hue') !== ''",
    )?;
    ctx.window.click(".card-link")?;
    LabPage { ctx }.wait_until_open()?;
    ctx.window.back()?;
    ctx.window.find(".card").map(drop)
}

pub(super) fn cards_work_without_previews(ctx: &mut TestContext<'_>) -> Result<(), String> {
    // Make requests for JSON files, which hold the previews, fail.
    ctx.open_with_fault("missing", "json", "")?;
    ctx.window.wait_until(super::IS_LIVE)?;
    ctx.window.run("document.querySelector('.card').scrollIntoView()", &[])?;
    ctx.window.find(".card-stage[data-failed]")?;
    ctx.window.click(".card-link")?;
    LabPage { ctx }.wait_until_open()
}

pub(super) fn expands_a_topic_and_opens_a_variant(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("#advisor")?;
    ctx.window.find("[data-role='advisor-link'][aria-current='page']")?;
    ctx.window.click("[data-role='examples-link']")?;
    ctx.window.find(".example-index a[href*='one-order']")?;
    let card = ".card[data-scenario='one-order']";
    ensure(ctx.window.find_all(card)?.is_empty(), "the topic starts expanded")?;
    ctx.window.click("[data-role='show-more']")?;
    ctx.window.click(&format!("{card} summary"))?;
    ctx.window.click(&format!("{card} a[href*='stale-beside-cut']"))?;
    LabPage { ctx }.wait_until_open()?;
    // The topic is still expanded on return.
    ctx.window.back()?;
    ctx.window.find(card).map(drop)
}

pub(super) fn navigates_by_topic(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    ctx.window.run("document.querySelector('.skip').focus()", &[])?;
    ctx.window.key("Enter")?;
    ctx.window.wait_until("document.activeElement.id === 'gallery'")?;
    ctx.window.click("[data-role='topics'] button:nth-child(5)")?;
    ctx.window.wait_until(
        "document.activeElement.matches('h2') && document.activeElement.textContent === 'Consensus'
            && Math.abs(document.activeElement.getBoundingClientRect().top) < innerHeight / 2",
    )?;
    // Open the form for importing a history file.
    ctx.window.click("[data-role='own-history']")?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    lab.ctx.window.find("[data-role='history-import'][open]")?;
    let history_results =
        lab.ctx.window.find_all("[data-role='history-verdict'], [data-role='history-empty']")?;
    ensure(history_results.is_empty(), "a history is shown above the import form")?;
    // Collapsing the import form reveals the verdict on the scenario's own history.
    lab.ctx.window.click("[data-role='history-import'] summary")?;
    lab.ctx.window.find("[data-role='history-verdict']")?;
    // The active view is stored in the URL.
    lab.ctx.window.wait_until("location.hash.includes('view=history')")?;
    lab.ctx.window.click("[data-role='show-messages']")?;
    lab.ctx.window.wait_until("location.hash.includes('view=messages')")?;
    lab.ctx.window.reload()?;
    // The reload must restore the messages view, a space-time diagram.
    lab.ctx.window.find(".lab .spacetime svg")?;
    lab.ctx.window.click("[data-role='show-history']")?;
    lab.ctx.window.find("[data-role='history-import']").map(drop)
}

/// Every gallery scenario has the same trace hash in wasm as natively.
pub(super) fn trace_hashes_match_native(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    ctx.window.run_async("await shardlab.loadLabs(); await shardlab.loadQuickJs()", &[])?;
    let mut different = Vec::new();
    for TracedScenario { name, text, hash } in trace_hashes::gallery()? {
        let script = "return window.wasmBindings.run(arguments[0]).hash";
        let actual = ctx.window.run_async(script, &[text.as_str().into()]);
        let actual = actual.map_err(|error| format!("{name}: {error}"))?;
        if actual != *hash {
            different.push(format!("{name}: {actual} here, {hash} natively"));
        }
    }
    ensure(different.is_empty(), different.join("\n"))
}
