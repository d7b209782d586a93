//! The Raft lab: elections, logs, client requests and narration.
//!
//! `window.run` executes JavaScript. UI actions add statements, such as `crash n1`, to the scenario
//! text. *Narration* is the text that the page announces to screen readers.

use super::lab::{self, LabPage};
use super::{TestContext, ensure};

/// Five replicas under traffic. Each of the three captions is a step of the page's walkthrough;
/// the keys `>` and `<` seek to the next and the previous step.
pub(super) const RAFT_SCENARIO: &str = "\
title    Five agree
summary  Five nodes keep one log.
seed     7
end      6s
raft     5 nodes, election 150ms..300ms
load     20 keys \"user:{n}\"
traffic  c: 20/s, 50% get 50% put, keys uniform, 2 clients
at 1s    caption \"A majority is enough.\"
at 2s    caption \"So two may crash.\"
at 4s    caption \"And come back.\"
expect   elections < 9
";

fn leader(lab: &LabPage<'_, '_>) -> Result<String, String> {
    let script = "return document.querySelector('.lab .board-rows .board-node[data-state=leader]')?.dataset.node";
    let name = lab.ctx.window.run(script, &[])?;
    Ok(name.as_str().unwrap_or_default().to_owned())
}

fn select_replica(lab: &LabPage<'_, '_>, node: &str) -> Result<(), String> {
    let card = format!(".lab .board-rows .board-node[data-node='{node}']");
    lab.ctx.window.click_center(&card)?;
    lab.ctx.window.find(&format!("[data-role='node-panel'][data-node='{node}']")).map(drop)
}

/// Plays until an event's description contains the given text.
fn run_until(lab: &LabPage<'_, '_>, event_text: &str) -> Result<(), String> {
    let before = lab.time_micros()?;
    let script = "const field = document.querySelector('[data-role=until]');
        field.value = arguments[0];
        field.dispatchEvent(new Event('input', { bubbles: true }));
        await new Promise(resolve => setTimeout(resolve, 100));
        field.form.requestSubmit();";
    lab.ctx.window.run_async(script, &[event_text.into()])?;
    lab.wait_for("the run to stop", |lab| Ok(lab.time_micros()? > before && !lab.is_playing()?))
}

pub(super) fn reelects_after_leader_crash(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RAFT_SCENARIO)?;
    ensure(leader(&lab)?.is_empty(), "there is a leader at time zero")?;
    run_until(&lab, "leader")?;
    let first = leader(&lab)?;
    ensure(!first.is_empty(), "no leader after the election")?;
    let before = lab.scenario_text()?;
    lab.crash(&first)?;
    lab.wait_for_scenario_text(&format!("crash {first}"))?;
    lab.wait_for("the leader to be down", |lab| Ok(lab.node_state(&first)? == "crashed"))?;
    lab.wait_for("another leader", |lab| Ok(!leader(lab)?.is_empty()))?;
    lab.pause()?;
    let second = leader(&lab)?;
    ensure(!second.is_empty() && second != first, format!("{second:?} leads after {first}"))?;
    // The timeline marks the Raft terms.
    lab.ctx.window.find("[data-mark='term']")?;
    lab.ctx.window.click("[data-role='undo']")?;
    lab.wait_for("the original scenario", |lab| Ok(lab.scenario_text()? == before))?;
    lab.wait_for("the original leader", |lab| Ok(leader(lab)? == first))?;
    select_replica(&lab, &first)?;
    lab.ctx.window.click("[data-role='node-panel'] [data-role='snapshot']")?;
    lab.wait_for_scenario_text(&format!("snapshot {first}"))
}

pub(super) fn supports_keyboard(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RAFT_SCENARIO)?;
    lab.ctx.window.run("document.activeElement.blur()", &[])?;
    // The run is simulated incrementally, so the last step may appear late.
    lab.wait_for("three steps", |lab| {
        let position = "return document.querySelector('[data-role=steps-position]')?.textContent";
        Ok(lab.ctx.window.run(position, &[])? == "3 steps")
    })?;
    lab.ctx.window.key(">")?;
    lab.wait_for("the first step", |lab| Ok(lab.time_micros()? == 1_000_000))?;
    lab.ctx.window.key(">")?;
    lab.wait_for("the second step", |lab| Ok(lab.time_micros()? == 2_000_000))?;
    let caption = lab.ctx.window.find("[data-role='caption']")?;
    ensure(
        lab.ctx.window.text(&caption)?.contains("two may crash"),
        "wrong caption at the second step",
    )?;
    lab.ctx.window.key("<")?;
    lab.wait_for("the first step again", |lab| Ok(lab.time_micros()? == 1_000_000))?;
    // A digit selects the node with that number.
    lab.ctx.window.key("2")?;
    lab.ctx.window.find("[data-role='node-panel'][data-node='n2']")?;
    // The logs have a row per node and a column per index. The arrow keys lead there from a node.
    lab.ctx.window.run("document.querySelector('.board-rows .board-node').focus()", &[])?;
    for key in ["ArrowRight", "ArrowRight", "ArrowDown", "ArrowLeft"] {
        lab.ctx.window.key(key)?;
    }
    let script = "const cell = document.activeElement;
        return `${cell.closest('[data-card]').dataset.card}, ${cell.matches(':first-child') ? 'first' : 'later'} cell: ${cell.title}`";
    let focused = lab.ctx.window.run(script, &[])?;
    let focused = focused.as_str().unwrap_or_default();
    ensure(
        focused.starts_with("n2, first cell: Entry ") && focused.contains("term"),
        format!("the arrows lead to {focused}"),
    )?;
    lab.ctx.window.key("Enter")?;
    lab.ctx.window.find("[data-role='entry-panel']")?;
    lab.wait_for("the entry's commit history", |lab| {
        Ok(lab.ctx.window.find_all("[data-role='entry-causes'] .events li")?.len() > 5)
    })?;
    let before = lab.time_micros()?;
    lab.ctx.window.click("[data-role='entry-causes'] .events li button")?;
    lab.wait_for("the seek to the proposal", |lab| Ok(lab.time_micros()? < before))?;
    // A click also selects a cell.
    lab.ctx.window.key("2")?;
    lab.ctx.window.find("[data-role='node-panel'][data-node='n2']")?;
    lab.ctx.window.click_center(".board-cells > [role=button]")?;
    lab.ctx.window.find("[data-role='entry-panel']").map(drop)
}

pub(super) fn sends_requests(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RAFT_SCENARIO)?;
    // Clicking the timeline seeks. The `ask` section holds the form for client requests.
    lab.ctx.window.click_center(".lanes")?;
    lab.wait_for("the seek to finish", |lab| Ok(lab.time_micros()? > 0))?;
    lab.expand_section("ask")?;
    let pick = "const verb = document.querySelector('[data-role=request-operation]');
        verb.value = 'cas'; verb.dispatchEvent(new Event('change', { bubbles: true }));";
    lab.ctx.window.run(pick, &[])?;
    // The "Expected value" field appears only for compare-and-set.
    lab.ctx.window.find("[data-role='request-expected']")?;
    lab.ctx.window.click("[data-role='request-send']")?;
    // The form's defaults: client `c1` sets key `x` to 1 if it is absent.
    lab.wait_for_scenario_text("c1: cas x null 1")?;
    // The request stays pending while playback is paused.
    let responses_text = |lab: &LabPage<'_, '_>| {
        let script =
            "return document.querySelector('[data-role=request-responses]')?.innerText ?? ''";
        let output = lab.ctx.window.run(script, &[])?;
        Ok::<_, String>(output.as_str().unwrap_or_default().to_owned())
    };
    lab.ctx.window.find("[data-role='request-pending']")?;
    lab.wait_for("the request", |lab| Ok(responses_text(lab)?.contains("cas x null 1")))?;
    let before = responses_text(&lab)?;
    lab.ctx.window.click("[data-role='play']")?;
    lab.wait_for("the response", |lab| Ok(responses_text(lab)? != before))?;
    lab.pause()?;
    // Add a node to the Raft group.
    lab.ctx.window.click("[data-role='fault-add']")?;
    lab.pause()?;
    lab.wait_for_scenario_text("join n6")?;
    lab.ctx.window.find(".board-rows .board-node[data-node='n6']")?;
    // Seek to before the last caption.
    lab.ctx.window.click_center(".lanes")?;
    lab.wait_for("the middle of the run", |lab| {
        Ok((2_000_000..4_000_000).contains(&lab.time_micros()?))
    })?;
    // "Edit from here" removes the statements after the playhead; undo restores them.
    lab.ctx.window.click("[data-role='edit-from-here']")?;
    lab.wait_for("future statements to be removed", |lab| {
        Ok(!lab.scenario_text()?.contains("And come back"))
    })?;
    ensure(lab.scenario_text()?.contains("So two may crash"), "a past caption was removed")?;
    lab.ctx.window.click("[data-role='undo']")?;
    lab.wait_for_scenario_text("And come back")
}

/// Two clusters with the same workload: ReadIndex and local reads.
const READ_MODES_SCENARIO: &str = "\
title    Two ways to read
seed     7
end      4s
network  latency 2ms..6ms
raft     index: 3 nodes, reads index
raft     local: 3 nodes, reads local
traffic  c: 60/s, 80% get 20% put, keys uniform of 5, 3 clients
expect   messages per read(index) > 3
";

fn ranking_cell(lab: &LabPage<'_, '_>, cluster: &str, metric: &str) -> Result<String, String> {
    let script = "return document.querySelector(`[data-role=metrics-ranking]
        tr[data-cluster=${arguments[0]}] td[data-metric=${arguments[1]}]`)?.textContent ?? ''";
    let output = lab.ctx.window.run(script, &[cluster.into(), metric.into()])?;
    Ok(output.as_str().unwrap_or_default().to_owned())
}

pub(super) fn ranks_clusters_by_metric(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, READ_MODES_SCENARIO)?;
    let initial = ranking_cell(&lab, "local", "throughput")?;
    run_until(&lab, "leader")?;
    // Show whole-run metrics. Click by script, because the button is deep in a scrolling panel.
    lab.ctx.window.run("document.querySelector('[data-role=metrics-whole-run]').click()", &[])?;
    lab.ctx.window.find("[data-role='metrics-seed-variance']")?;
    let marked = lab.ctx.window.find_all("[data-role='metrics-ranking'] :is(.best, .worst)")?.len();
    ensure(marked == 0, format!("{marked} cells were ranked after only one seed"))?;
    // Rerun with more seeds. Cells are ranked only where all seeds agree.
    lab.ctx
        .window
        .run("document.querySelector('[data-role=metrics-seed-variance]').click()", &[])?;
    lab.wait_for("the best to be marked", |lab| {
        Ok(ranking_cell(lab, "local", "messages-per-read")?.contains("(best)"))
    })?;
    let worst = ranking_cell(&lab, "index", "messages-per-read")?;
    ensure(
        worst.starts_with('▼') && worst.ends_with("(worst)"),
        format!("ReadIndex should rank worst, found {worst}"),
    )?;
    ensure(
        ranking_cell(&lab, "local", "throughput")? != initial,
        "whole-run throughput equals the initial value",
    )
}

/// Records every announcement of the ARIA live region.
const RECORD_ANNOUNCEMENTS: &str = "window.announcements = [];
    const region = document.querySelector('[data-role=narration]');
    new MutationObserver(() => window.announcements.push(region.textContent))
        .observe(region, { childList: true, characterData: true, subtree: true });";

/// Has no captions, so trace events are announced instead. `agreement` (Raft's safety invariants)
/// holds, and the last expectation fails on purpose.
const UNCAPTIONED_SCENARIO: &str = "\
title    Three agree
seed     7
end      2s
raft     3 nodes, election 150ms..300ms
at 1s    crash n1
expect   agreement
expect   elections = 0
";

pub(super) fn announces_events(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, UNCAPTIONED_SCENARIO)?;
    lab.ctx.window.run(RECORD_ANNOUNCEMENTS, &[])?;
    lab.ctx.window.click("[data-role='play']")?;
    let announced = |content: &'static str| {
        move |lab: &LabPage<'_, '_>| {
            let script = "return window.announcements.some(text => text.includes(arguments[0]))";
            Ok(lab.ctx.window.run(script, &[content.into()])? == true)
        }
    };
    lab.wait_for("the leader announcement", announced(" becomes leader in term 1"))?;
    lab.wait_for("the crash announcement", announced("1 s: n1 crashes"))?;
    lab.ctx.window.key("End")?;
    lab.wait_for("the verdict announcement", announced("1 of 2 expectations hold"))?;
    // After its timestamp, each announcement must name a node or report on the expectations.
    let without_subject =
        "return window.announcements.filter(text => text && !/: (n|.*expect)/.test(text))";
    let without_subject = lab.ctx.window.run(without_subject, &[])?;
    ensure(
        without_subject == serde_json::json!([]),
        format!("announcements without a subject: {without_subject}"),
    )?;

    // With captions, the "next" button visits each of the three and then the end of the run.
    let lab = lab::open(lab.ctx, RAFT_SCENARIO)?;
    lab.wait_for("three steps", |lab| {
        let position = "return document.querySelector('[data-role=steps-position]')?.textContent";
        Ok(lab.ctx.window.run(position, &[])? == "3 steps")
    })?;
    for time_micros in [1_000_000, 2_000_000, 4_000_000, 6_000_000] {
        lab.ctx.window.click("[data-role='step-next']")?;
        lab.wait_for("the next step", |lab| Ok(lab.time_micros()? == time_micros))?;
    }
    let position = lab.ctx.window.find("[data-role='steps-position']")?;
    ensure(lab.ctx.window.text(&position)? == "The end", "wrong step label at the end")
}
