//! The page as a whole: it starts, wherever it is put.

use std::time::Duration;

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
    // How it is told that an engine has stopped to draw: it draws now, and it is told once it does not.
    ensure(visit.window.draws(Duration::from_secs(5)), "no frame is drawn")?;
    visit.window.run("window.requestAnimationFrame = () => 0", &[])?;
    ensure(!visit.window.draws(Duration::from_millis(300)), "a frame was drawn that was not")
}

pub(super) fn tells_when_its_engine_stays_away(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open_bad("gone", "wasm", "")?;
    visit.is_said("could not be loaded")?;
    let button = visit.window.find(".shell-load button")?;
    let words = visit.window.text(&button)?;
    ensure(words == "Try again", format!("the way on is {words:?}"))
}
