//! Browser tests of the sweep panel. A sweep runs a scenario under many seeds and shows a grid with
//! one cell per seed. Shrinking minimizes a failing scenario, and a nemesis injects random faults.
//!
//! `window.run` takes JavaScript and its arguments. A `role` is an element's `data-role` attribute.

use super::lab;
use super::{TestContext, ensure};

/// Fails under every seed: either fault alone makes some keys unavailable (`unavailable-now`).
const FAILING_SCENARIO: &str = "\
title    A key out of reach
seed     7
end      6s
ring     4 nodes
load     100 keys \"k:{n}\"
at 1s    pause n2
at 2s    crash n1
at 3s    resume n2
at 4s    restart n1
expect   always unavailable-now = 0
";

fn eval_string(lab: &lab::LabPage<'_, '_>, script: &str) -> Result<String, String> {
    let content = lab.ctx.window.run(&format!("return {script} ?? ''"), &[])?;
    Ok(content.as_str().unwrap_or_default().to_owned())
}

fn text_of(lab: &lab::LabPage<'_, '_>, role: &str) -> Result<String, String> {
    eval_string(lab, &format!("document.querySelector('[data-role={role}]')?.textContent"))
}

pub(super) fn sweeps_seeds_and_shrinks_failures(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, FAILING_SCENARIO)?;
    lab.expand_section("sweep")?;
    let start_sweep =
        "const field = document.querySelector('[data-role=sweep] input[type=number]');
        field.value = '12'; field.dispatchEvent(new Event('input', { bubbles: true }));
        document.querySelector('[data-role=sweep-start]').click();";
    lab.ctx.window.find("[data-role='sweep-start']")?;
    let enter_invalid_count = "const field = document.querySelector('[data-role=sweep] input[type=number]');
        field.value = '-5';
        for (const kind of ['input', 'change']) field.dispatchEvent(new Event(kind, { bubbles: true }));
        return field.value;";
    ensure(
        lab.ctx.window.run(enter_invalid_count, &[])? == "100",
        "an invalid seed count was not reset to the previous value, 100",
    )?;
    lab.ctx.window.run(start_sweep, &[])?;
    lab.wait_for("all seeds", |lab| {
        Ok(text_of(lab, "sweep-summary")?.starts_with("12 of 12 seeds, 12 failed"))
    })?;
    let tally = text_of(&lab, "sweep-tally")?;
    ensure(
        tally == "always unavailable-now = 0 failing seeds: 12",
        format!("unexpected failure tally: {tally}"),
    )?;
    ensure(
        lab.ctx.window.find_all("[data-role='seeds'] [data-seed]")?.len() == 12,
        "a cell is missing",
    )?;
    ensure(
        lab.ctx.window.find_all("[data-role='seeds'] [tabindex='0']")?.len() == 1,
        "more than one cell is reached by Tab",
    )?;
    // The first failure is shrunk automatically.
    // `shrink` is the section that reports on this, and `shrunk` the resulting scenario text.
    lab.wait_for("the shrunk scenario", |lab| Ok(!text_of(lab, "shrunk")?.is_empty()))?;
    let text = text_of(&lab, "shrunk")?;
    ensure(is_minimal(&text), format!("the shrunk scenario is not minimal: {text}"))?;
    ensure(
        text_of(&lab, "shrink-progress")?.contains(" tried, "),
        "the number of shrink attempts is not shown",
    )?;
    let shrink_third = "document.querySelectorAll('[data-role=shrink-start]')[2].click()";
    lab.ctx.window.run(shrink_third, &[])?;
    lab.wait_for("the third seed", |lab| {
        Ok(text_of(lab, "shrink")?.starts_with("Minimal failing scenario for seed 3")
            && !text_of(lab, "shrunk")?.is_empty())
    })?;
    // Arrow keys move between cells, and Enter opens the focused seed.
    lab.ctx.window.run("document.querySelector('[data-seed=\"1\"]').focus()", &[])?;
    lab.ctx.window.key("ArrowRight")?;
    lab.ctx.window.key("ArrowRight")?;
    let focused_seed = eval_string(&lab, "document.activeElement.dataset.seed")?;
    ensure(focused_seed == "3", format!("two steps lead to seed {focused_seed}"))?;
    lab.ctx.window.key("Enter")?;
    lab.wait_for_scenario_text("seed     3")?;
    ensure(
        lab.ctx.window.find_all("[data-role='seeds'] [data-seed]")?.len() == 12,
        "opening a seed cleared the seed grid",
    )?;
    lab.ctx.window.run("document.querySelector('[data-role=shrink-open]').click()", &[])?;
    lab.wait_for("the shrunk scenario in the editor", |lab| Ok(is_minimal(&lab.scenario_text()?)))
}

/// Whether exactly one fault and its recovery remain.
fn is_minimal(text: &str) -> bool {
    let timed: Vec<&str> = text.lines().filter(|line| line.starts_with("at ")).collect();
    let faults =
        [["at 1s    pause n2", "at 3s    resume n2"], ["at 2s    crash n1", "at 4s    restart n1"]];
    faults.iter().any(|fault| timed == fault)
}

/// Selects a nemesis preset by index, or no nemesis for an empty string.
const SELECT_PRESET: &str = "const field = document.querySelector('[data-role=nemesis]');
    field.value = arguments[0]; field.dispatchEvent(new Event('change', { bubbles: true }));";

pub(super) fn selects_nemesis(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, FAILING_SCENARIO)?;
    lab.expand_section("sweep")?;
    lab.ctx.window.find("[data-role='nemesis']")?;
    lab.ctx.window.run(SELECT_PRESET, &["0".into()])?;
    lab.wait_for_scenario_text("nemesis  crash pause, every")?;
    lab.wait_for("the preset description", |lab| {
        Ok(text_of(lab, "nemesis-description")?.starts_with("Nodes crash"))
    })?;
    lab.ctx.window.run(SELECT_PRESET, &["1".into()])?;
    lab.wait_for_scenario_text("nemesis  partition one-way, every")?;
    ensure(
        lab.scenario_text()?.matches("nemesis").count() == 1,
        "the first preset was not replaced",
    )?;
    lab.ctx.window.run(SELECT_PRESET, &["".into()])?;
    lab.wait_for("no nemesis", |lab| Ok(!lab.scenario_text()?.contains("nemesis")))?;
    lab.ctx.window.click("[data-role='undo']")?;
    lab.wait_for_scenario_text("nemesis  partition one-way, every")?;
    let disabled_presets = eval_string(
        &lab,
        "[...document.querySelectorAll('[data-role=nemesis] option')]
            .filter(option => option.disabled).map(option => option.textContent).join()",
    )?;
    ensure(
        disabled_presets == "Membership and leadership",
        format!("only membership faults should be disabled for a ring, found {disabled_presets}"),
    )?;
    // `place` only computes where keys would go, so it has no running nodes to inject faults into.
    lab.set_text("title    Placement\nend      1s\nplace    a: ring, 4 nodes, 10 vnodes\n")?;
    lab.wait_for("the reason why no nemesis is available", |lab| {
        Ok(text_of(lab, "nemesis-description")?.contains("no simulated nodes"))
    })?;
    let disabled =
        eval_string(&lab, "String(document.querySelector('[data-role=nemesis]').disabled)")?;
    ensure(disabled == "true", "the nemesis selector should be disabled for a placement cluster")
}

pub(super) fn passes_axe_audit(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, FAILING_SCENARIO)?;
    lab.expand_section("sweep")?;
    lab.ctx.window.click("[data-role='sweep-start']")?;
    lab.wait_for("the shrunk scenario", |lab| Ok(!text_of(lab, "shrunk")?.is_empty()))?;
    lab.wait_for("the sweep to finish", |lab| {
        // The selector matches the cells of seeds that are still pending.
        Ok(lab.ctx.window.find_all(".seeds .upcoming")?.is_empty())
    })?;
    let lab::LabPage { ctx } = lab;
    super::accessibility::audit(ctx)?;
    ctx.window.run("document.documentElement.dataset.theme = 'dark'", &[])?;
    super::accessibility::audit(ctx)
}
