//! Operating a run that has gone on for a while: its pauses, and returning to its distant past.
//!
//! The flows that revisit the past compare the page with a native run of the same text.

use shardlab::LABS;
use shardlab::session::{Limits, Session, Time, encode_link};

use super::lab::LabPage;
use super::live::{LIVE, MINUTE_MICROS, NOT_LIVE, endless_ring, open_at};
use super::{TestContext, ensure};
use crate::paths;

/// Inserts 10 MB of rows in every simulated second.
const GROWING_TABLE: &str = "\
sql      1 shard, 1 replica
ann: run \"create table notes (n int, body text) shard by hash (n)\"
every 200ms from 2s ann: run \"insert into notes select i, repeat('0123456789', 5000) || i from generate_series(1, 40) i\"
end      never
";

/// Has millions of events in ten minutes, so that its checkpoints lie far apart.
const BUSY_RING: &str = "ring 4 nodes\nload 1000 keys\ntraffic c: 1500/s\nend never\n";

const NO_PROGRESS: &str = "!document.querySelector('[data-role=preparing]')";

/// Defines `press`, which sends a key to the timeline's slider, and `tenth`, the microseconds by
/// which Page Up moves it. Unlike WebDriver's keys, `press` lets the page render but gives it no
/// animation frame, so even the fastest machine cannot finish a pending seek in the meantime.
const SLIDER: &str = "
    const find = (role) => document.querySelector(`[data-role=${role}]`);
    const tenth = find('playhead').ariaValueMax * 100;
    const press = async (key) => {
        find('playhead').dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true }));
        for (let microtask = 0; microtask < 100; microtask += 1) await null;
    };";

/// The page is told that the device is small, and the table then really fills its 500 MB.
pub(super) fn pauses_at_the_memory_budget(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let (window, link) = (ctx.window, encode_link(GROWING_TABLE));
    ctx.open("")?;
    let open_on_small_device = "Object.defineProperty(navigator, 'deviceMemory', { value: 2 });
        location.hash = arguments[0];";
    window.run(open_on_small_device, &[format!("{link}&at={}", 10 * MINUTE_MICROS).into()])?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    lab.wait_for_text("[data-role=memory-pause]", "its budget is 500 MB")?;
    window.wait_until(NO_PROGRESS)?;

    window.click("[data-role=play]")?;
    lab.wait_for("playback to pause itself", |lab| Ok(!lab.is_playing()?))?;
    lab.wait_for_text("[data-role=memory-pause]", "load less data")?;
    let paused_at = lab.time_micros()?;
    ensure(paused_at < MINUTE_MICROS, format!("the run went on to {paused_at} µs"))?;
    ensure(lab.scenario_text()?.trim() == GROWING_TABLE.trim(), "the scenario has changed")?;
    window.wait_until(&format!("location.hash.startsWith('#{link}&at={paused_at}')"))?;

    // Following the banner's advice takes the run beyond the pause.
    lab.set_text(&GROWING_TABLE.replace("5000", "1"))?;
    window.wait_until("!document.querySelector('[data-role=memory-pause]')")?;
    window.click(NOT_LIVE)?;
    lab.wait_for("the run to go on", |lab| Ok(lab.time_micros()? > paused_at + 1_000_000))
}

/// A headless browser never hides a tab, so this flow imitates what a page sees of that: first
/// `document.hidden` is set while frames still arrive, and then the frames stop for two seconds.
pub(super) fn pauses_in_a_background_tab(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_at(ctx, &endless_ring(), 0)?;
    window.click(NOT_LIVE)?;
    lab.wait_for("the run to grow", |lab| Ok(lab.time_micros()? > 200_000))?;
    let hide_and_return = "
        const now = () => Number(document.querySelector('[data-role=clock]').dataset.at);
        const frames = async (count) => { while (count--) await new Promise(requestAnimationFrame); };
        const setHidden = (value) => {
            Object.defineProperty(document, 'hidden', { value, configurable: true });
            document.dispatchEvent(new Event('visibilitychange'));
        };
        setHidden(true);
        await frames(2);
        const hiddenAt = now();
        await frames(30);
        const whileHidden = now() - hiddenAt;
        for (const until = performance.now() + 2000; performance.now() < until;);
        setHidden(false);
        await frames(3);
        return { whileHidden, onReturn: now() - hiddenAt };";
    let advance = window.run_async(hide_and_return, &[])?;
    ensure(advance["whileHidden"] == 0, format!("the hidden run went on: {advance}"))?;
    let has_no_jump = advance["onReturn"].as_f64().is_some_and(|micros| micros < 1e6);
    ensure(has_no_jump, format!("the run made up for the hidden time: {advance}"))?;
    let returned_at = lab.time_micros()?;
    lab.wait_for("the run to resume", |lab| Ok(lab.time_micros()? > returned_at))
}

pub(super) fn explains_an_evicted_event(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let (window, edge) = (ctx.window, 5 * MINUTE_MICROS);
    let text = format!("{}at 40s join n5\nexpect always joins = 0\n", endless_ring());
    let native = run_natively(&text, edge);
    let violation = native.verdicts().into_iter().find(|verdict| verdict.holds == Some(false));
    let evidence = violation.and_then(|verdict| verdict.evidence.first().copied());
    let seq = evidence.ok_or("the scenario has no violation with evidence")?;
    ensure(native.trace().get_cached(seq).is_none(), "the evidence is still in the cache")?;
    let chain = native.causal_chain(seq);
    ensure(chain.len() > 1, "the evidence has no causes")?;
    let wait_for_chain = |lab: &LabPage<'_, '_>| {
        for event in &chain {
            lab.wait_for_text("[data-role=event-panel] .chain .event-text", &event.text)?;
        }
        window.find(&format!("[data-role=event-panel] .chain [data-event='{seq}']"))?;
        window.wait_until("!document.querySelector('[data-role=loading-events]')")
    };

    let lab = run_to(ctx, &text, edge)?;
    lab.wait_for_text("[data-verdict=fault] .link", "Why?")?;
    window.click("[data-verdict=fault] .link")?;
    wait_for_chain(&lab)?;
    ensure(lab.time_micros()? < MINUTE_MICROS, "the playhead did not go to the evidence")?;

    // That seek refilled the cache on its way. An event that is selected without a seek needs a
    // replay of its own.
    let lab = run_to(ctx, &text, edge)?;
    window.run(&format!("location.hash += '&sel=.{seq}'"), &[])?;
    wait_for_chain(&lab)?;
    ensure(lab.time_micros()? == edge, "loading the event moved the playhead")
}

pub(super) fn cancels_a_distant_seek(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let (window, edge) = (ctx.window, 10 * MINUTE_MICROS);
    let lab = run_to(ctx, BUSY_RING, edge)?;
    // A key press moves by a share of the visible axis, which is only 30 s long at first.
    window.click("[data-role=whole-run]")?;
    // A target that happens to follow a checkpoint is reached at once, so several are tried.
    let seek_and_cancel = "await press('Home');
        for (let presses = 1; presses <= 5; presses += 1) {
            await press('PageUp');
            if (!find('preparing')) continue;
            find('preparing-cancel').click();
            return presses * tenth;
        }";
    let target = window.run_async(&format!("{SLIDER}{seek_and_cancel}"), &[])?;
    let target = target.as_f64().ok_or("no seek showed its progress")? as u64;
    window.wait_until(NO_PROGRESS)?;
    let reached = lab.time_micros()?;
    ensure(reached < target, format!("the cancelled seek went on to {reached} µs"))?;

    // Key presses add up, even if the seek of the previous one is unfinished.
    let seek_repeatedly = "await press('Home');
        for (let presses = 0; presses < 6; presses += 1) await press('PageUp');
        return 6 * tenth;";
    let target = window.run_async(&format!("{SLIDER}{seek_repeatedly}"), &[])?;
    let target = target.as_f64().ok_or("the slider has no length")? as u64;
    lab.wait_for("the sum of the steps", |lab| Ok(lab.time_micros()? == target))?;
    window.find(&format!("[data-role=memory][data-frontier='{edge}']")).map(drop)
}

/// Playback at a speed that the run cannot reach must not keep pushing the target of a seek away.
pub(super) fn finishes_a_seek_during_playback(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let (window, target) = (ctx.window, MINUTE_MICROS / 3);
    let lab = open_at(ctx, &BUSY_RING.replace("1500/s", "10000/s"), target)?;
    let play_at_top_speed = "const speed = document.querySelector('[data-role=speed]');
        speed.value = speed.max;
        speed.dispatchEvent(new Event('input', { bubbles: true }));
        document.querySelector('[data-role=play]').click();";
    window.run(play_at_top_speed, &[])?;
    lab.wait_for("playback beyond the target", |lab| Ok(lab.time_micros()? > target))?;
    ensure(window.run(&format!("return {NO_PROGRESS}"), &[])? == true, "the seek goes on")
}

pub(super) fn edits_the_past_and_undoes_it(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let (window, edge) = (ctx.window, 5 * MINUTE_MICROS);
    let original = endless_ring();
    let edited = format!("{original}at 40s   crash n2\n");
    let lab = run_to(ctx, &original, edge)?;
    let wait_for_run_of = |text: &str| {
        let hash = run_natively(text, edge).trace_hash();
        window.find(&format!("[data-frontier='{edge}'][data-trace-hash='{hash:016x}']"))?;
        lab.wait_for("the playhead to return", |lab| Ok(lab.time_micros()? == edge))?;
        ensure(lab.scenario_text()?.trim() == text.trim(), "the editor shows another text")?;
        lab.wait_for("the picture of n2", |lab| {
            Ok(lab.node_state("n2")?.contains("crashed") == text.contains("crash n2"))
        })
    };
    lab.set_text(&edited)?;
    wait_for_run_of(&edited)?;
    window.click("[data-role=undo]")?;
    wait_for_run_of(&original)?;
    window.click("[data-role=redo]")?;
    wait_for_run_of(&edited)
}

pub(super) fn commits_at_the_live_edge(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let text = paths::read(&paths::root().join("web/builder/presets/transactions.lab"))?;
    let lab = run_to(ctx, &text, MINUTE_MICROS)?;
    // Each step pauses playback, so the flow goes live again before the next one.
    let run_step = |step: &str| {
        window.click(NOT_LIVE)?;
        window.find(LIVE)?;
        window.click(&format!("[data-session=t1] [data-role=txn-{step}]"))
    };
    // The Write button takes Alice off call.
    let wait_for_version = |status: &str| {
        window.wait_until(&format!(
            "[...document.querySelectorAll('.row-version')]
                .some(version => /^off call.*, {status}$/.test(version.textContent))"
        ))
    };
    run_step("read-all")?;
    run_step("write")?;
    wait_for_version("uncommitted")?;
    run_step("commit")?;
    wait_for_version("committed")?;
    ensure(lab.scenario_text()?.contains("never"), "the steps gave the run an end")
}

/// Opens a link to a moment, and waits until the clock and the views of the whole run are there.
fn run_to<'a, 'b>(
    ctx: &'a mut TestContext<'b>,
    text: &str,
    micros: u64,
) -> Result<LabPage<'a, 'b>, String> {
    let lab = open_at(ctx, text, micros)?;
    lab.wait_for("the linked time", |lab| Ok(lab.time_micros()? == micros))?;
    lab.ctx.window.find(&format!("[data-role=memory][data-frontier='{micros}']"))?;
    Ok(lab)
}

fn run_natively(text: &str, micros: u64) -> Session {
    let mut session = Session::open(LABS, text).with_limits(Limits::INTERACTIVE);
    session.seek(Time(micros));
    session
}
