//! Printing, panic recovery, reduced motion and the scripting API.
//!
//! `RING_SCENARIO` is titled "Four nodes" and ends after 5 s of simulated time.

use std::io::Read;

use flate2::read::ZlibDecoder;
use serde_json::Value;

use super::{ANIMATIONS_SETTLED, RING_SCENARIO, TestContext, ensure, lab};

/// Applies print styles on screen and returns those selectors in `arguments[0]` that are visible.
/// The caller replaces `SETTLED` with a promise that resolves when animations have finished.
const VISIBLE_IN_PRINT: &str = "const rules = [];
    const gather = (list) => { for (const rule of list) {
        if (rule instanceof CSSMediaRule && rule.conditionText === 'print')
            for (const inner of rule.cssRules) rules.push(inner.cssText);
        else if (rule.styleSheet) gather(rule.styleSheet.cssRules);
    } };
    for (const sheet of document.styleSheets) gather(sheet.cssRules);
    const style = new CSSStyleSheet();
    style.replaceSync(rules.join('\\n'));
    document.adoptedStyleSheets = [style];
    await SETTLED;
    const isVisible = (query) => [...document.querySelectorAll(query)].some(element => element.checkVisibility({ visibilityProperty: true }));
    const parts = arguments[0].filter(isVisible);
    document.adoptedStyleSheets = [];
    return parts;";

pub(super) fn prints_on_one_page(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    // The End key seeks to the end of the run.
    lab.ctx.window.key("End")?;
    lab.wait_for("the end", |lab| Ok(lab.time_micros()? == 5_000_000))?;
    // Wait for the verdicts, the results of the scenario's `expect` lines.
    lab.ctx.window.find("[data-role='verdicts'] li")?;
    // A narrow screen shows one tab at a time. Select another to check that print ignores tabs.
    lab.ctx.window.run("document.querySelector('.lab').dataset.tab = 'script'", &[])?;
    let printed = [".stage-drawing", ".verdict-text", ".header-title h1"];
    let hidden = [
        ".playback",
        ".timeline",
        ".editor-field",
        ".header-tools button",
        "#panel-log button",
        ".tabs button",
        ".switch button",
    ];
    let parts: Vec<Value> = printed.iter().chain(&hidden).map(|part| (*part).into()).collect();
    let visible = lab
        .ctx
        .window
        .run_async(&VISIBLE_IN_PRINT.replace("SETTLED", ANIMATIONS_SETTLED), &[parts.into()])?;
    let visible: Vec<&str> =
        visible.as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    ensure(visible == printed, format!("expected {printed:?} in print, found {visible:?}"))?;
    match lab.ctx.window.print() {
        Ok(pdf) => {
            let pages = count_pdf_pages(&pdf);
            ensure(pages == 1, format!("expected 1 printed page, found {pages}"))
        }
        Err(error) if error.starts_with("unknown command") => {
            lab.ctx.skip("the pages were not counted, because this driver has no print command");
            Ok(())
        }
        Err(error) => Err(error),
    }
}

/// Counts PDF pages, including those in compressed object streams.
fn count_pdf_pages(pdf: &[u8]) -> usize {
    let mut text = String::from_utf8_lossy(pdf).into_owned();
    let mut at = 0;
    while let Some(found) = find(&pdf[at..], b"stream") {
        at += found + b"stream".len();
        let compressed = pdf[at..].strip_prefix(b"\r").unwrap_or(&pdf[at..]);
        let mut content = String::new();
        let compressed = compressed.trim_prefix(b"\n");
        if ZlibDecoder::new(compressed).read_to_string(&mut content).is_ok() {
            text.push_str(&content);
        }
    }
    // A following `s` makes it `/Pages`, an inner node of the page tree.
    let count_matches = |needle: &str| {
        text.match_indices(needle)
            .filter(|(at, _)| !text[at + needle.len()..].starts_with('s'))
            .count()
    };
    count_matches("/Type /Page") + count_matches("/Type/Page")
}

fn find(bytes: &[u8], needle: &[u8]) -> Option<usize> {
    bytes.windows(needle.len()).position(|window| window == needle)
}

pub(super) fn panic_preserves_scenario(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    let text = RING_SCENARIO.replace("end      5s", "end      4s");
    lab.set_text(&text)?;
    lab.wait_for("a shorter run", |lab| {
        let end = "return document.querySelector('[data-role=playhead]').ariaValueMax";
        Ok(lab.ctx.window.run(end, &[])?.as_str().is_some_and(|end| end.starts_with('4')))
    })?;
    let script = "try { window.wasmBindings.trigger_panic('deliberate test panic'); } catch {}
        const box = document.getElementById('crash-screen');
        if (!box) return ['no crash dialog'];
        const area = box.querySelector('textarea');
        area.focus(); area.select();
        return [box.getAttribute('role'), box.querySelector('pre').textContent,
                area.value.slice(area.selectionStart, area.selectionEnd),
                box.checkVisibility() && area.checkVisibility() && !area.disabled ? 'visible' : 'hidden'];";
    let output = lab.ctx.window.run(script, &[])?;
    let (role, message, selected_text, visibility) =
        (&output[0], &output[1], &output[2], &output[3]);
    ensure(*role == "alert", format!("the crash dialog is not an alert: {output}"))?;
    let content = message.as_str().unwrap_or_default();
    ensure(
        content.contains("deliberate test panic"),
        format!("unexpected panic message: {content:?}"),
    )?;
    let recovered = selected_text.as_str().unwrap_or_default();
    ensure(recovered.trim() == text.trim(), format!("the text to copy is {recovered:?}"))?;
    ensure(*visibility == "visible", "the recovered scenario is hidden")?;
    lab.ctx.window.click("#crash-screen button")?;
    lab.wait_until_open()
}

/// Watches playback for 2.6 s and returns the number of clock updates and of animation frames.
const COUNT_CLOCK_UPDATES: &str =
    "const clock = () => document.querySelector('[data-role=clock]').dataset.at;
    let updates = 0, frames = 0, before = clock();
    const end = performance.now() + 2600;
    while (performance.now() < end) {
        await new Promise(resolve => requestAnimationFrame(resolve));
        frames += 1;
        const now = clock();
        if (now !== before) { updates += 1; before = now; }
    }
    return [updates, frames];";

pub(super) fn respects_reduced_motion(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let long = RING_SCENARIO.replace("end      5s", "end      60s");
    let lab = lab::open(ctx, &long)?;
    lab.ctx.window.click("[data-role='play']")?;
    let count_updates = || -> Result<(u64, u64), String> {
        let counts = lab.ctx.window.run_async(COUNT_CLOCK_UPDATES, &[])?;
        Ok((counts[0].as_u64().unwrap_or_default(), counts[1].as_u64().unwrap_or_default()))
    };
    // Reduced motion updates the clock every 0.5 s, so at most 7 times per measurement. Smooth
    // playback must exceed that, and update on most frames; a busy machine renders few frames.
    let (smooth_updates, frames) = count_updates()?;
    ensure(
        smooth_updates > 7 && smooth_updates * 2 > frames,
        format!(
            "expected smooth playback, found {smooth_updates} clock updates in {frames} frames"
        ),
    )?;
    // Emulate `prefers-reduced-motion`, then open a retitled copy of the scenario at time zero.
    let script = "const real = window.matchMedia.bind(window);
        window.matchMedia = (query) =>
            query.includes('prefers-reduced-motion') ? { matches: query.includes('reduce') } : real(query);
        location.hash = arguments[0];";
    let other = long.replace("Four nodes", "Reduced motion");
    let link = format!("{}&at=0", shardlab::session::encode_link(&other));
    lab.ctx.window.run(script, &[link.into()])?;
    lab.wait_for_scenario_text("Reduced motion")?;
    lab.pause()?;
    lab.ctx.window.click("[data-role='play']")?;
    let (reduced_updates, _) = count_updates()?;
    ensure(
        (2..=7).contains(&reduced_updates),
        format!("expected a clock update every 0.5 s, found {reduced_updates} in 2.6 s"),
    )
}

pub(super) fn exposes_script_api(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    let script = "await window.shardlab.loadLabs();
        const report = window.shardlab.run(arguments[0]);
        return [report.ok, report.events > 100, window.shardlab.parse(arguments[0]).title,
                window.shardlab.sweep(arguments[0], 1, 3).length, window.shardlab.version()];";
    let output = ctx.window.run_async(script, &[RING_SCENARIO.into()])?;
    // The sweep covers seeds 1 and 2 (the end is exclusive), so it has two reports.
    let expected = serde_json::json!([true, true, "Four nodes", 2, env!("CARGO_PKG_VERSION")]);
    ensure(output == expected, format!("window.shardlab answers {output}"))?;
    // A non-string scenario, a reversed seed range and a typo for `ring` must not crash the page.
    let script = "const name = (call) => { try { call(); } catch (error) { return error.name; } };
        return [name(() => shardlab.run(5)), name(() => shardlab.sweep('', 5, 1)),
                shardlab.run('rng 4').ok, !!document.getElementById('crash-screen')];";
    let output = ctx.window.run(script, &[])?;
    let expected = serde_json::json!(["TypeError", "RangeError", false, false]);
    ensure(output == expected, format!("unexpected results for invalid input: {output}"))
}
