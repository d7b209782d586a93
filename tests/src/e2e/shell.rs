//! Page startup and the static loading page.

use std::time::Duration;

use serde_json::Value;

use super::{Visit, ensure};

pub(super) fn starts(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open("")?;
    let text = visit.window.run("return document.body.innerText", &[])?;
    let text = text.as_str().unwrap_or_default();
    ensure(text.contains("Shardlab"), format!("the page does not say its name but {text:?}"))?;
    // The gallery is rendered one frame after start-up.
    visit.window.wait_until("document.querySelector('.cards')")?;
    let styled = "getComputedStyle(document.querySelector('.cards')).display === 'grid'";
    visit.window.wait_until(styled)?;
    // Test the hang detector in both directions.
    ensure(visit.window.draws(Duration::from_secs(5)), "no frame is drawn")?;
    visit.window.run("window.requestAnimationFrame = () => 0", &[])?;
    ensure(!visit.window.draws(Duration::from_millis(300)), "a frame was drawn that was not")
}

/// Returns the texts, links and positions that the static and the mounted start page share.
const LANDMARKS: &str = "
    const all = selector => [...document.querySelectorAll(selector)]
        .filter(element => element.getBoundingClientRect().width > 0);
    const content = all('.header a, h1, .hero-claim, .hero-asked a, .hero .node-name')
        .map(element => [element.textContent.trim(), element.getAttribute('href')]);
    const fixed = all('.header a, h1, .hero-claim, .hero-stage');
    const positions = fixed.map(element => element.getBoundingClientRect()).flatMap(box => [box.x, box.y]);
    return { content, positions }";

pub(super) fn static_page_matches_the_mounted_one(visit: &mut Visit<'_>) -> Result<(), String> {
    const MAX_SHIFT_PX: f64 = 3.0;
    for width in [390, 1440] {
        visit.window.resize(width, 900)?;
        visit.open_bad("gone", "wasm", "")?;
        let before = visit.window.run(LANDMARKS, &[])?;
        visit.open("")?;
        visit.window.find(".hero [data-role=storage]")?;
        let after = visit.window.run(LANDMARKS, &[])?;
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

pub(super) fn links_work_while_loading(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open_bad("stalled", "wasm", "")?;
    visit.window.click("#shell .header-tools a")?;
    visit.is_said("No data received")?;
    visit.window.find(".choose").map(drop)
}

pub(super) fn tells_when_its_engine_stays_away(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open_bad("gone", "wasm", "")?;
    visit.is_said("could not be loaded")?;
    let button = visit.window.find(".shell-load button")?;
    let words = visit.window.text(&button)?;
    ensure(words == "Try again", format!("the way on is {words:?}"))
}

pub(super) fn start_page_runs_without_the_labs_file(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open_bad("gone", "_labs.wasm", "")?;
    if visit.window.run("return !document.querySelector('link[data-labs]')", &[])? == true {
        visit.remarks.push("skipped: this build is not split".to_owned());
        return Ok(());
    }
    visit.window.click("[data-role=hero-add]")?;
    visit
        .window
        .wait_until("document.querySelectorAll('.hero [data-role=storage]').length === 5")?;
    visit.window.click(".hero-asked a[href^='#gallery']")?;
    visit.is_said("could not be loaded")?;
    visit.window.find(".shell-load button").map(drop)
}
