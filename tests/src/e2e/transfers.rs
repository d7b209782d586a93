//! Browser tests of the commit and sharding labs: coordinator crashes, migrations and alerts.
//!
//! A button acts by adding a statement to the scenario text. Names such as `n1`, `g1` and `s0`
//! denote nodes, Raft groups and shards; `a.n7` is a node of cluster `a`. `.lanes` is the playback
//! timeline, and `spacetime` the message diagram. `BANK` crashes the two-phase commit coordinator
//! after a prepare.

use super::{TestContext, accessibility, ensure, lab};

const BANK: &str = "\
seed     1
network  latency 2ms
transfers 3 shards, 6 accounts = 100, two-phase
at 100ms pay 30 from 1 to 2
when n2 prepared crash coordinator
end      3s
expect   bank-total
";

/// Focuses the timeline and seeks to the end of the run.
pub(super) fn seek_to_end(page: &lab::LabPage<'_, '_>) -> Result<(), String> {
    page.ctx.window.click_center(".lanes")?;
    page.ctx.window.key("End")?;
    Ok(())
}

pub(super) fn shows_in_doubt_participants(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, BANK)?;
    seek_to_end(&lab)?;
    lab.ctx.window.click("[data-role=toggle-console]")?;
    lab.wait_for("the accounts in doubt", |lab| {
        Ok(lab.ctx.window.find_all("[data-sheet='transfers'] .picture-replica.fault")?.len() == 2)
    })?;
    // The details of a bank transfer have one lane per participating shard.
    let lanes = lab.ctx.window.find_all("[data-role='transfer-lanes'] li")?.len();
    ensure(lanes == 2, format!("{lanes} lanes for two shards"))?;
    accessibility::audit_both_themes(lab.ctx)?;
    // The button forces a heuristic commit on the in-doubt shard `n1`.
    lab.focus_and_press("[data-role=lifelines] [data-node=n1]", "Enter")?;
    lab.wait_for_text("[data-role=resolve]", "Force commit on n1")?;
    lab.focus_and_press("[data-role=resolve]", "Enter")?;
    lab.wait_for_scenario_text("resolve n1 commit")
}

/// Starts, pauses and reverses shard moves and drains a machine, using the keyboard.
pub(super) fn moves_shards_and_drains_machines(ctx: &mut TestContext<'_>) -> Result<(), String> {
    // `moves catch-up` copies a shard while it is being served, and the slow network keeps `s0` in
    // that phase when the run ends. Draining a machine requires `balance group-per-shard`.
    let text = "network latency 1ms, bandwidth 1MB/s\nshards 6 machines, 2 groups, 2 shards, moves catch-up, balance group-per-shard\n\
                load 400 keys, values 2kB\nat 1s move s0 to g2\nend 1200ms\n";
    let lab = lab::open(ctx, text)?;
    seek_to_end(&lab)?;
    lab.wait_for_text("[data-role=shard]", "copying")?;
    lab.focus_and_press("[aria-label='Pause migration of Shard 0']", "Enter")?;
    lab.wait_for_scenario_text("pause-move s0")?;
    lab.focus_and_press("[data-node=n3]", "Enter")?;
    lab.focus_and_press("[data-role=drain]", "Enter")?;
    lab.wait_for_scenario_text("drain n3")?;
    let lab =
        lab::open(lab.ctx, "shards 3 machines, 2 groups, 4 shards\nat 1s move s0 to g2\nend 2s\n")?;
    seek_to_end(&lab)?;
    lab.focus_and_press("[aria-label='Revert migration of Shard 0']", "Enter")?;
    lab.wait_for_scenario_text("move s0 to g1")?;
    lab.pause()?;
    // Selecting a shard reveals `move-shard`, whose destination defaults to the other group.
    lab.focus_and_press("[data-shard=s3]", "Enter")?;
    lab.focus_and_press("[data-role=move-shard]", "Enter")?;
    lab.wait_for_scenario_text("move s3 to g1")?;
    let lab = lab::open(
        lab.ctx,
        "shards a: 3 machines, 2 groups, 6 shards\nshards b: 3 machines\nend 4s\n",
    )?;
    seek_to_end(&lab)?;
    lab.wait_for_text("[data-role=shard]", "Shard 0")?;
    // The groups of the selected machine can be removed.
    lab.focus_and_press("[data-node='a.n1']", "Enter")?;
    for (button, statement) in [
        ("[data-role=fault-add]", "join n7"),
        ("[data-role=throttle]", "a: throttle-moves 100kB/s"),
        ("[data-role=group-leave]", "leave a.g1"),
    ] {
        lab.pause()?;
        lab.focus_and_press(button, "Enter")?;
        lab.wait_for_scenario_text(statement)?;
    }
    seek_to_end(&lab)?;
    // The added machines form the new group `g3`, which must receive some shard.
    lab.wait_for_text("[data-group=g3][data-role=shard]", "Shard ")?;
    lab.wait_for_text("[data-role=throttle]", "Remove migration limit")
}

/// Crashes a participant just after it receives the prepare request, so later messages are lost.
pub(super) fn crashes_node_at_message(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, &BANK.replace("when n2 prepared crash coordinator\n", ""))?;
    seek_to_end(&lab)?;
    lab.ctx.window.click("[data-role=show-messages]")?;
    // Each `.arrow` is one message in the diagram.
    let prepare_message =
        "[...document.querySelectorAll('.arrow')].find(it => /prepare /.test(it.textContent))";
    lab.wait_for("the messages", |lab| {
        Ok(lab.ctx.window.run(&format!("return !!{prepare_message}"), &[])? == true)
    })?;
    lab.ctx.window.run(
        &format!("{prepare_message}.dispatchEvent(new MouseEvent('click', {{ bubbles: true }}))"),
        &[],
    )?;
    lab.wait_for_text("[data-role=event-panel]", "Crash coordinator before sending")?;
    // Step to the next message, a vote, and then back to the prepare request. The coordinator
    // receives the vote instead of sending it, so the crash button's label changes.
    lab.focus_and_press("[data-role=spacetime]", "ArrowDown")?;
    lab.wait_for_text("[data-role=event-panel]", "Crash coordinator before this")?;
    let is_selected = format!("return {prepare_message}.classList.contains('selected')");
    lab.wait_for("the next message", |lab| Ok(lab.ctx.window.run(&is_selected, &[])? == false))?;
    lab.ctx.window.key("ArrowUp")?;
    lab.wait_for("the prepare request", |lab| Ok(lab.ctx.window.run(&is_selected, &[])? == true))?;
    // This button crashes the receiver just after the selected delivery.
    lab.ctx.window.click("[data-role=kill-after]")?;
    // The prepare request arrives at 104 ms, after two 2 ms hops; the crash follows 1 µs later.
    lab.wait_for_scenario_text("at 104.001ms crash n")?;
    lab.wait_for("a lost message", |lab| Ok(!lab.ctx.window.find_all(".arrow.lost")?.is_empty()))
}

/// An alert appears when the scatter ratio, the share of requests that fan out, is too high.
pub(super) fn shows_scatter_alert_and_heat_map(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(
        ctx,
        "shards 3 machines, 2 groups, 4 shards\nload 80 keys\ntraffic c: 20/s, 100% scan\nend 3s\n",
    )?;
    seek_to_end(&lab)?;
    lab.wait_for_text("[data-role=alerts]", "alert: scatter ratio 100 %, above 5 %")?;
    // The monitoring table also marks the gauge that exceeds its threshold.
    lab.wait_for_text(".gauges .fault", "scatter ratio")?;
    // Selecting heat map cells lists their operations, and Enter zooms in.
    lab.focus_and_press("[data-role=heat-frame]", "ArrowRight")?;
    for key in
        ["ArrowDown", "Shift+ArrowDown", "Shift+ArrowRight", "Shift+ArrowRight", "Shift+ArrowRight"]
    {
        lab.ctx.window.key(key)?;
    }
    // The selection's label gives its shards and then its time interval, which starts at 0. Each
    // listed operation reads "<request>: <outcome> after <latency>".
    lab.wait_for_text("[data-role=heat-selection]", "Shards 1 to 2, 0")?;
    lab.wait_for_text("[data-role=heat-operations] li", " after ")?;
    lab.ctx.window.key("Enter")?;
    lab.wait_for("two rows", |lab| Ok(lab.ctx.window.find_all("[data-role=heat] li")?.len() == 2))?;
    lab.ctx.window.click_center("[data-role=heat-frame]")?;
    // A click selects a cell, whose summary counts the operations in flight.
    lab.wait_for_text("[data-role=heat-selection]", " in flight")?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit(ctx)
}
