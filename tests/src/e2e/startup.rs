//! Page startup.
//!
//! `open_with_fault` takes a download fault, the suffix of the files that it affects and a suffix
//! for the page's URL.

use std::time::Duration;

use super::{TestContext, ensure};

pub(super) fn starts_under_a_base_path(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    let text = ctx.window.run("return document.body.innerText", &[])?;
    let text = text.as_str().unwrap_or_default();
    ensure(text.contains("Shardlab"), format!("the page does not mention Shardlab: {text:?}"))?;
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

pub(super) fn reports_missing_wasm(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open_with_fault("missing", "wasm", "")?;
    ctx.wait_for_status("could not be loaded")?;
    let button = ctx.window.find(".shell-load button")?;
    let content = ctx.window.text(&button)?;
    ensure(content == "Retry", format!("unexpected retry button label: {content:?}"))
}
