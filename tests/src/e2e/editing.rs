//! Scenario editing: UI actions, undo and diagnostics.
//!
//! The parent module defines *stage*.

use super::lab;
use super::{RING_SCENARIO, TestContext, ensure};

pub(super) fn node_actions_support_undo(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    // Clicking the timeline seeks to that time.
    lab.ctx.window.click_center(".lanes")?;
    lab.wait_for("the seek to finish", |lab| Ok(lab.time_micros()? > 0))?;
    let before = lab.scenario_text()?;
    lab.select_node("n2")?;
    lab.crash("n2")?;
    lab.pause()?;
    lab.wait_for_scenario_text("crash n2")?;
    ensure(
        lab.scenario_text()?.lines().count() > before.lines().count(),
        "no statement was added",
    )?;
    lab.wait_for("n2 to be crashed", |lab| Ok(lab.node_state("n2")?.contains("crashed")))?;
    lab.ctx.window.click("[data-role='node-panel'] [data-role='wipe']")?;
    lab.ctx.window.click("[data-role='node-panel'] [data-role='restart']")?;
    lab.wait_for_scenario_text("restart n2")?;
    lab.ctx.window.click("[data-role='undo']")?;
    lab.ctx.window.click("[data-role='undo']")?;
    lab.ctx.window.click("[data-role='undo']")?;
    lab.wait_for("the original scenario", |lab| Ok(lab.scenario_text()? == before))?;
    lab.wait_for("n2 to be up again", |lab| Ok(!lab.node_state("n2")?.contains("crashed")))?;
    lab.ctx.window.click("[data-role='redo']")?;
    lab.wait_for_scenario_text("crash n2")
}

pub(super) fn shows_diagnostics(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    lab.set_text(&format!("{RING_SCENARIO}at 2s crsh n2\n"))?;
    // `problems` lists the editor's diagnostics, and `did-you-mean` applies the suggested fix.
    lab.ctx.window.find("[data-role='problems'] li")?;
    lab.ctx.window.click("[data-role='did-you-mean']")?;
    lab.wait_for_scenario_text("at 2s crash n2")?;
    lab.wait_for("the diagnostics to clear", |lab| {
        Ok(lab.ctx.window.find_all("[data-role='problems'] li")?.is_empty())
    })?;
    // An oversized paste is cancelled before the editor renders it: `dispatchEvent` returns false.
    let before = lab.scenario_text()?;
    let paste = "const field = document.querySelector('.editor-field');
        const data = 'at 1s crash n1\\n'.repeat(1e5), inputType = 'insertFromPaste';
        const init = { data, inputType, bubbles: true, cancelable: true };
        return field.dispatchEvent(new InputEvent('beforeinput', init));";
    ensure(lab.ctx.window.run(paste, &[])? == false, "a 1.5 MB paste was accepted")?;
    let error = lab.ctx.window.find("[data-role='problems'] [role='alert']")?;
    let content = lab.ctx.window.text(&error)?;
    ensure(
        content.contains("limited to 256 kB"),
        format!("unexpected error for an oversized paste: {content:?}"),
    )?;
    ensure(lab.scenario_text()? == before, "a rejected paste changed the scenario")
}

/// Searches the keyword reference and inserts an example line from it.
pub(super) fn searches_reference(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    let before = lab.scenario_text()?;
    // `book` is the name of the keyword reference's section.
    lab.expand_section("book")?;
    lab.ctx.window.click("[data-role='reference-search']")?;
    // This phrase occurs only in the description of `crash`.
    lab.ctx.window.type_text("names the current leader")?;
    lab.wait_for("one search result", |lab| {
        Ok(lab.ctx.window.find_all(".reference-example")?.len() == 1)
    })?;
    lab.ctx.window.click(".reference-example")?;
    lab.wait_for_scenario_text("at 2s    crash n2")?;
    let is_scrolled_to_end = "return (({ scrollTop, clientHeight, scrollHeight }) =>
        scrollTop + clientHeight >= scrollHeight - 2)(document.querySelector('.editor-scroll'))";
    lab.wait_for("the new line to scroll into view", |lab| {
        Ok(lab.ctx.window.run(is_scrolled_to_end, &[])? == true)
    })?;
    lab.ctx.window.click("[data-role='undo']")?;
    lab.wait_for("the original scenario", |lab| Ok(lab.scenario_text()? == before))?;
    lab.ctx.window.click("[data-role='reference-search']")?;
    lab.ctx.window.type_text(" nonexistent")?;
    lab.wait_for("no search results", |lab| {
        let output =
            lab.ctx.window.run("return document.querySelector('.reference').innerText", &[])?;
        Ok(output.as_str().is_some_and(|output| output.contains("No keywords match")))
    })
}

/// Scenarios of different labs (kinds of simulated system), each with a selector that matches only
/// the stage of that scenario. `ids` declares ID generators; the last scenario has no cluster.
const LAB_SCENARIOS: [(&str, &str); 5] = [
    (
        "end 2s\nring 3 nodes, 8 vnodes\n",
        ".lab:not(.no-machines) .key-overview [data-role='machine']",
    ),
    ("end 2s\nraft 3 nodes\nc1: put x 1\n", ".lab .board-rows .board-node"),
    // The page has a different layout for `place`, which assigns keys without simulating machines.
    (
        "end 2s\nplace a: jump, 4 nodes\nload 100 keys \"k:{n}\"\n",
        ".lab.no-machines .stage-drawing > g",
    ),
    ("end 2s\nids a: snowflake, 2 nodes, 100/s each, 50 ids\n", ".lab [data-sheet='ids']"),
    ("title    Nothing yet\n", ".lab [data-role='stage-empty'] button"),
];

pub(super) fn switches_between_labs(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    let switch_to = |index: usize| -> Result<(), String> {
        let (text, selector) = LAB_SCENARIOS[index];
        lab.set_text(text)?;
        lab.ctx.window.find(selector).map(drop).map_err(|error| format!("{text:?}: {error}"))?;
        let rest = LAB_SCENARIOS.iter().enumerate().filter(|(other, _)| *other != index);
        for (_, (_, selector)) in rest {
            lab.wait_for("the previous stage to unmount", |lab| {
                Ok(lab.ctx.window.find_all(selector)?.is_empty())
            })?;
        }
        Ok(())
    };
    for first in 0..LAB_SCENARIOS.len() {
        for other in first + 1..LAB_SCENARIOS.len() {
            switch_to(first)?;
            switch_to(other)?;
            switch_to(first)?;
        }
    }
    // A scenario without a cluster offers one starter button per lab; the fourth is Raft's.
    lab.set_text(LAB_SCENARIOS[4].0)?;
    lab.ctx.window.click("[data-role='stage-empty'] button:nth-of-type(4)")?;
    lab.wait_for_scenario_text("raft 5 nodes")?;
    lab.ctx.window.find(".lab .board-rows .board-node").map(drop)
}
