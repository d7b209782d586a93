//! Playback: play, pause, step and seek.
//!
//! `RING_SCENARIO` lasts five seconds.

use super::lab::{self, LabPage};
use super::{RING_SCENARIO, TestContext, ensure};

pub(super) fn plays_and_pauses(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    lab.ctx.window.click("[data-role='play']")?;
    lab.wait_for("the clock to advance", |lab| Ok(lab.time_micros()? > 0))?;
    lab.pause()?;
    let paused_at = lab.time_micros()?;
    std::thread::sleep(std::time::Duration::from_millis(300));
    ensure(lab.time_micros()? == paused_at, "the clock advanced while paused")
}

pub(super) fn steps_by_event_and_message(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    for _ in 0..5 {
        lab.ctx.window.click("[data-role='step-message']")?;
    }
    lab.wait_for("the fifth message", |lab| Ok(lab.time_micros()? > 0))?;
    let at = lab.time_micros()?;
    lab.ctx.window.click("[data-role='step-event']")?;
    lab.wait_for("the next event", |lab| Ok(lab.time_micros()? >= at))?;
    for _ in 0..6 {
        lab.ctx.window.click("[data-role='step-back']")?;
    }
    lab.wait_for("earlier events", |lab| Ok(lab.time_micros()? <= at))
}

pub(super) fn seeks_by_mouse_and_keyboard(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    // Click the middle of the timeline.
    lab.ctx.window.click_center(".lanes")?;
    lab.wait_for("the middle of the run", |lab| is_playhead_near(lab, 2_500_000))?;
    // Move the playhead with the keyboard.
    let focus = "document.querySelector('[data-role=playhead]').focus()";
    lab.ctx.window.run(focus, &[])?;
    lab.ctx.window.key("End")?;
    lab.wait_for("the end", |lab| Ok(lab.time_micros()? == 5_000_000))?;
    lab.ctx.window.key("Home")?;
    lab.wait_for("the start", |lab| Ok(lab.time_micros()? == 0))?;
    lab.ctx.window.key("PageUp")?;
    lab.wait_for("a tenth of the run", |lab| Ok(lab.time_micros()? == 500_000))
}

pub(super) fn runs_until_matching_event(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let crash = format!("{RING_SCENARIO}at 400ms crash n3\n");
    let lab = lab::open(ctx, &crash)?;
    lab.rewind()?;
    // `until` is the field that plays the run until an event matches its text.
    let script = "const field = document.querySelector('[data-role=until]');
        field.value = 'crash';
        field.dispatchEvent(new Event('input', { bubbles: true }));
        await new Promise(resolve => setTimeout(resolve, 100));
        field.form.requestSubmit();";
    lab.ctx.window.run_async(script, &[])?;
    lab.wait_for("the crash", |lab| Ok(lab.time_micros()? == 400_000 && !lab.is_playing()?))?;
    // A search without a match reports so at the end of the run.
    let speed = "const speed = document.querySelector('[data-role=speed]');
        speed.value = speed.max;
        speed.dispatchEvent(new Event('input', { bubbles: true }));";
    lab.ctx.window.run(speed, &[])?;
    lab.ctx.window.run_async(&script.replace("crash", "zzz"), &[])?;
    lab.wait_for("the no-match notice", |lab| lab.notice_contains("No later event matches “zzz”"))?;
    ensure(lab.time_micros()? == 5_000_000, "the run did not go to its end")
}

pub(super) fn explains_verdicts(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let text = format!("{RING_SCENARIO}at 1s join n5\nexpect joins = 1\n");
    let lab = lab::open(ctx, &text)?;
    // A verdict is the result of an `expect` line. There are two, since `RING_SCENARIO` has one of
    // its own. Both are hidden until the run ends or the user reveals them.
    lab.ctx.window.find("[data-role='reveal']")?;
    // `good` is a listed verdict that holds; `data-mark` is a verdict's marker on the timeline.
    let early = lab.ctx.window.find_all("[data-verdict='good'], [data-mark='verdict']")?;
    ensure(early.is_empty(), "a verdict was shown before it was decided")?;
    lab.ctx.window.click("[data-role='reveal']")?;
    lab.wait_for("both verdicts", |lab| {
        Ok(lab.ctx.window.find_all("[data-role='verdicts'] [data-verdict='good'] .link")?.len()
            == 2)
    })?;
    // The links read "Decided at …" and, for the verdict that an event supports, "Why? …".
    let first_words_script = "return [...document.querySelectorAll('[data-role=verdicts] .link')]
        .map(one => one.textContent.split(' ')[0]).join(' ')";
    let output = lab.ctx.window.run(first_words_script, &[])?;
    ensure(output == "Decided Why?", format!("unexpected verdict links: {output}"))?;
    lab.ctx.window.click("[data-verdict]:last-child .link")?;
    // The link selects the supporting event, whose panel lists the chain of its causes.
    let chain = lab.ctx.window.find("[data-role='event-panel'] .chain .event:last-child")?;
    let last = lab.ctx.window.text(&chain)?;
    ensure(last.contains("n5 has joined"), format!("the causes end with {last:?}"))
}

fn is_playhead_near(lab: &LabPage<'_, '_>, target_micros: u64) -> Result<bool, String> {
    Ok(lab.time_micros()?.abs_diff(target_micros) < 300_000)
}

/// Under load, ribbons replace single messages. These become selectable again on pause.
pub(super) fn draws_ribbons_under_load(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let text = "end 60s\nnetwork latency 10ms..20ms\nring 4 nodes\ntraffic c: 1500/s\n";
    // The link opens the run at 6 s with event 50,000 selected.
    ctx.open(&format!("#{}&at=6000000&sel=.50000", shardlab::session::encode_link(text)))?;
    let lab = lab::LabPage { ctx };
    lab.wait_until_open()?;
    lab.wait_for("the linked time", |lab| Ok(lab.time_micros()? == 6_000_000))?;
    let window = lab.ctx.window;
    // Wait for the inspector to show the selected event.
    window.find("[data-role='event-panel'] > .events li")?;
    // `data-message` marks the selectable element of an in-flight message.
    window.find(".lab [data-message]")?;
    // Messages stay visible for as long as an event is selected.
    window.key("Escape")?;
    window.click("[data-role='play']")?;
    window.wait_until("document.querySelector('.lab .picture-ribbon') && !document.querySelector('[data-message]')")?;
    window.click("[data-role='play']")?;
    window.find(".lab [data-message]").map(drop)
}

pub(super) fn stage_comes_first(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open_as_new_visitor("#gallery=four-to-five&at=0")?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    let script = "const area = selector => {
            const { width, height } = document.querySelector(selector).getBoundingClientRect();
            return width * height;
        };
        return (area('.stage-side') + area('.lab-footer')) / innerWidth / innerHeight";
    let share = lab.ctx.window.run(script, &[])?;
    ensure(
        share.as_f64() >= Some(0.65),
        format!("the stage and strip have {share} of the window"),
    )?;
    lab.select_node("ring.n1")?;
    lab.ctx.window.find(".lab:not(.no-inspector)")?;
    lab.ctx.window.key("Escape")?;
    lab.ctx.window.find(".lab.no-inspector").map(drop)
}

pub(super) fn waits_at_captions(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let captions = "at 200ms caption \"This caption lasts one simulated millisecond.\"\nat 201ms caption \"Next.\"";
    let lab = lab::open(ctx, &format!("{RING_SCENARIO}{captions}"))?;
    lab.wait_for_text("[data-role='steps-position']", "2 steps")?;
    let started = std::time::Instant::now();
    lab.ctx.window.click("[data-role='play']")?;
    lab.wait_for_text("[data-role='caption']", "This caption")?;
    lab.wait_for_text("[data-role='caption']", "Next.")?;
    ensure(started.elapsed().as_millis() > 2_500, "the caption was too brief to read")
}
