//! Page startup and the static loading page.
//!
//! `index.html` shows a static copy of the start page (the *shell*) until the wasm app mounts.
//! `open_with_fault` takes a download fault, the suffix of the files that it affects and a suffix
//! for the page's URL.

use std::time::Duration;

use serde_json::Value;

use super::{TestContext, ensure};

pub(super) fn starts_under_a_base_path(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    let text = ctx.window.run("return document.body.innerText", &[])?;
    let text = text.as_str().unwrap_or_default();
    ensure(text.contains("Shardlab"), format!("the page does not mention Shardlab: {text:?}"))?;
    // The gallery is rendered one frame after start-up.
    ctx.window.wait_until("document.querySelector('.cards')")?;
    let styled = "getComputedStyle(document.querySelector('.cards')).display === 'grid'";
    ctx.window.wait_until(styled)?;
    // The harness's hang detector must pass a live page and flag one that draws no frames.
    ensure(ctx.window.is_rendering(Duration::from_secs(5)), "no frame is drawn")?;
    ctx.window.run("window.requestAnimationFrame = () => 0", &[])?;
    ensure(
        !ctx.window.is_rendering(Duration::from_millis(300)),
        "the simulated rendering hang was not detected",
    )
}

/// Returns the texts, links and positions that the static and the mounted start page share.
const LANDMARKS: &str = "
    const all = selector => [...document.querySelectorAll(selector)]
        .filter(element => element.getBoundingClientRect().width > 0);
    const content = all('.header a, h1, .hero-actions a, .hero-tagline, .hero-questions a, .hero-buttons button:not(.icon), .hero dt')
        .map(element => [element.textContent.trim(), element.getAttribute('href')]);
    const fixed = all('.header a, h1, .hero-actions a, .hero-tagline, .hero-stage, .hero-questions, .hero-metric');
    // In a narrow window, whose exact width depends on the browser, the still is scaled to fit.
    if (innerWidth > 1300) fixed.push(...all('.hero .picture-box'));
    const positions = fixed.map(element => element.getBoundingClientRect()).flatMap(box => [box.x, box.y]);
    return { content, positions }";

pub(super) fn static_page_matches_the_mounted_one(ctx: &mut TestContext<'_>) -> Result<(), String> {
    const MAX_SHIFT_PX: f64 = 3.0;
    for width in [390, 1440] {
        ctx.window.resize(width, 900)?;
        ctx.open_with_fault("missing", "wasm", "")?;
        let before = ctx.window.run(LANDMARKS, &[])?;
        ctx.open("")?;
        // The demo is live once it has replaced its still.
        ctx.window.find(".hero [data-live]")?;
        let after = ctx.window.run(LANDMARKS, &[])?;
        let [old, new] = [&before, &after].map(|page| {
            page["positions"].as_array().into_iter().flatten().filter_map(Value::as_f64)
        });
        let in_place = old.zip(new).all(|(old, new)| (old - new).abs() <= MAX_SHIFT_PX);
        ensure(
            in_place && before["content"] == after["content"],
            format!("at width {width}, index.html shows\n{before}\nbut the app shows\n{after}"),
        )?;
    }
    Ok(())
}

pub(super) fn links_work_while_loading(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open_with_fault("stalled", "_bg.wasm", "")?;
    // Follow the link to the advisor. The loader reports the stall, and once the app has
    // loaded, it must open the advisor.
    ctx.window.click("#shell .site-nav a[href='#advisor']")?;
    ctx.wait_for_status("No data received")?;
    ctx.window.find(".advisor").map(drop)
}

pub(super) fn remembers_a_click_while_loading(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open_with_fault("stalled", "_bg.wasm", "")?;
    ctx.window.click("#shell [data-role=hero-crash]")?;
    ctx.wait_for_status("No data received")?;
    ctx.window.find(".hero [data-live] .picture-node.down").map(drop)
}

pub(super) fn reports_missing_wasm(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open_with_fault("missing", "wasm", "")?;
    ctx.wait_for_status("could not be loaded")?;
    let button = ctx.window.find(".shell-load button")?;
    let content = ctx.window.text(&button)?;
    ensure(content == "Retry", format!("unexpected retry button label: {content:?}"))
}
