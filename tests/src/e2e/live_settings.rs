//! The controls that change a cluster while it runs at the live edge.

use super::lab::LabPage;
use super::live::{NOT_LIVE, open_at};
use super::load::slide_to;
use super::{TestContext, accessibility, ensure};

/// The cache's TTL is so short that nearly every read reaches the detector behind it.
const SCENARIO: &str = "\
sql      2 shards, 1 cache
workload ycsb-c, 100 records, 20/s, 8 clients, keys uniform
cache    usertable, ttl 1ms
detect   usertable, window 1s
end      never
";

const KEY_FIELD: &str = "[data-role=hot-key]";
const HOTTEST: &str = "Hottest now";

pub(super) fn changes_a_running_workload_and_cache(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_at(ctx, SCENARIO, 0)?;
    // The inspector covers the sliders, which then cannot take the focus.
    window.click("[data-role=toggle-inspector]")?;
    window.click("[data-role=toggle-builder]")?;
    window.click("[data-role=live]")?;
    window.find("[data-role=live][aria-disabled=true]")?;
    wait_for_throughput(&lab, "rate > 10 && rate < 40")?;

    change_the_load(&lab)?;
    change_the_cache_and_mix(&lab)?;

    ensure_past_is_intact(&lab, SCENARIO)?;
    accessibility::audit_both_themes(ctx)
}

/// The clients commit about 830 transactions a second, or 145 if they all want the same row.
pub(super) fn changes_the_contention(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let text = "database repeatable-read, 400 rows, 8 clients increment, zipf 0\nend never\n";
    let (uncontended, contended) = (600.0..1_100.0, 50.0..250.0);
    let lab = open_at(ctx, text, 0)?;
    lab.ctx.window.click("[data-role=show-ring]")?;
    let rate = measure_commit_rate(&lab)?;
    ensure(uncontended.contains(&rate), format!("{rate:.0} commits a second at first"))?;
    let slide = "const slider = document.querySelector(`.contention [data-role=${arguments[0]}]`);
        slider.value = slider[arguments[1]];
        for (const type of ['input', 'change']) {
            slider.dispatchEvent(new Event(type, { bubbles: true }));
        }";
    for (slider, end, change, expected) in [
        ("rows", "min", "1 rows", &contended),
        ("rows", "max", "400 rows", &uncontended),
        ("zipf", "max", "zipf 5", &contended),
    ] {
        lab.ctx.window.run(slide, &[slider.into(), end.into()])?;
        lab.wait_for_scenario_text(&format!("change-workload {change}"))?;
        let rate = measure_commit_rate(&lab)?;
        ensure(expected.contains(&rate), format!("{rate:.0} commits a second with {change}"))?;
    }
    ensure_past_is_intact(&lab, text)
}

/// Plays for two simulated seconds, and returns the commits per second that the stage has counted.
fn measure_commit_rate(lab: &LabPage<'_, '_>) -> Result<f64, String> {
    let script = "await new Promise(resolve => setTimeout(resolve, 500));
        const verdict = document.querySelector('[data-role=database-verdict]').textContent;
        return Number(verdict.replaceAll(',', '').match(/([0-9]+) transaction/)?.[1] ?? 0);";
    let commits =
        || lab.ctx.window.run_async(script, &[]).map(|count| count.as_f64().unwrap_or(0.0));
    lab.pause()?;
    let (commits_before, start) = (commits()?, lab.time_micros()?);
    lab.ctx.window.click(NOT_LIVE)?;
    lab.wait_for("two seconds to pass", |lab| Ok(lab.time_micros()? > start + 2_000_000))?;
    lab.pause()?;
    Ok((commits()? - commits_before) * 1e6 / (lab.time_micros()? - start) as f64)
}

/// An engine has no measured read amplification until its workers begin to read.
pub(super) fn changes_the_reads_of_an_engine(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let text = "engine btree, 2000 keys, 2 workers, reads 0%, think 10ms\nend never\n";
    let read_amplification = "document
        .querySelector('[data-role=engine-costs] div:nth-child(2) dd')?.textContent";
    let window = ctx.window;
    let lab = open_at(ctx, text, 0)?;
    window.click("[data-role=show-ring]")?;
    window.click("[data-role=toggle-builder]")?;
    window.click(NOT_LIVE)?;
    lab.wait_for("the run to grow", |lab| Ok(lab.time_micros()? > 1_000_000))?;
    window.wait_until(&format!("{read_amplification} === '–'"))?;
    pick(&lab, "Reads", "90%")?;
    lab.wait_for_scenario_text("change-workload reads 90%")?;
    window.wait_until(&format!("parseFloat({read_amplification}) > 0"))?;
    ensure_past_is_intact(&lab, text)
}

fn ensure_past_is_intact(lab: &LabPage<'_, '_>, original: &str) -> Result<(), String> {
    lab.pause()?;
    let text = lab.scenario_text()?;
    let is_past_intact = original.lines().all(|line| text.lines().any(|kept| kept == line));
    ensure(is_past_intact, format!("a control rewrote the past: {text}"))
}

fn change_the_load(lab: &LabPage<'_, '_>) -> Result<(), String> {
    slide_to(lab, "Load", "200 requests/s")?;
    lab.wait_for_scenario_text("change-workload 200/s")?;
    wait_for_throughput(lab, "rate > 150")?;

    wait_for_reading(lab, HOTTEST, "text === 'none'")?;
    choose(lab, "Key popularity", "keys zipf 1.0")?;
    wait_for_reading(lab, HOTTEST, "text.startsWith('key ') && !text.startsWith('key 77 ')")?;

    for (key, error) in [("ann", "whole number"), ("101", "does not exist")] {
        enter(lab, KEY_FIELD, key)?;
        lab.wait_for_text("[data-role=builder-feedback]", error)?;
    }
    ensure(!lab.scenario_text()?.contains("hot-key"), "an invalid key entered the scenario")?;
    enter(lab, KEY_FIELD, "77")?;
    lab.wait_for_scenario_text("change-workload hot-key 77 gets 50%")?;
    wait_for_reading(lab, HOTTEST, "text.startsWith('key 77 ')")?;
    slide_to(lab, "Hot key", "90 % on one key")?;
    lab.wait_for_scenario_text("change-workload hot-key 77 gets 90%")
}

fn change_the_cache_and_mix(lab: &LabPage<'_, '_>) -> Result<(), String> {
    wait_for_reading(lab, "Hit rate", "parseFloat(text) < 40")?;
    enter(lab, "[data-section=Cache] [data-control=ttl] input", "30s")?;
    lab.wait_for_scenario_text("change-part cache usertable, ttl 30s")?;
    wait_for_reading(lab, "Hit rate", "parseFloat(text) > 80")?;
    wait_for_reading(lab, HOTTEST, "text === 'none'")?;

    // A hit can be stale only once the mix has writes.
    wait_for_reading(lab, "Stale hits", "text === '0'")?;
    choose(lab, "Workload", "ycsb-b")?;
    wait_for_reading(lab, "Stale hits", "parseFloat(text) > 0")?;

    lab.ctx.window.click("[data-section=Cache] [data-role=part-remove]")?;
    lab.wait_for_scenario_text("remove-part cache usertable")?;
    lab.ctx.window.wait_until("!document.querySelector('[data-part=Cache]')")?;
    // The key gets about nine writes a second, so only its reads can make it this hot.
    wait_for_reading(
        lab,
        HOTTEST,
        "text.startsWith('key 77 ') && parseFloat(text.split(',')[1]) > 60",
    )
}

/// Picks an entry of one of the workload's menus, and waits for the statement that it adds.
fn choose(lab: &LabPage<'_, '_>, control: &str, value: &str) -> Result<(), String> {
    pick(lab, control, value)?;
    lab.wait_for_scenario_text(&format!("change-workload {value}"))
}

pub(super) fn pick(lab: &LabPage<'_, '_>, control: &str, value: &str) -> Result<(), String> {
    let option = format!("[data-control='{control}'] option[value='{value}']");
    lab.ctx.window.find(&option)?;
    // The browser draws an open menu outside the page, where a click cannot be tracked.
    let script = "const option = document.querySelector(arguments[0]);
        option.selected = true;
        option.parentElement.dispatchEvent(new Event('change', { bubbles: true }));";
    lab.ctx.window.run(script, &[option.into()]).map(drop)
}

/// Types over the text of a field, and confirms it.
fn enter(lab: &LabPage<'_, '_>, field: &str, text: &str) -> Result<(), String> {
    lab.focus_and_press(field, "Control+a")?;
    lab.ctx.window.type_text(text)?;
    lab.ctx.window.key("Enter")
}

/// Waits until the `text` of a labelled value on the stage satisfies a JavaScript condition.
fn wait_for_throughput(lab: &LabPage<'_, '_>, condition: &str) -> Result<(), String> {
    lab.ctx.window.wait_until(&format!(
        "(rate => {condition})(parseFloat(document.querySelector('.strip-values dd')?.textContent))"
    ))
}

fn wait_for_reading(lab: &LabPage<'_, '_>, label: &str, condition: &str) -> Result<(), String> {
    lab.ctx.window.wait_until(&format!(
        "[...document.querySelectorAll('[data-part] dt')]
            .filter(term => term.textContent === '{label}')
            .map(term => term.nextElementSibling.textContent)
            .some(text => {condition})"
    ))
}
