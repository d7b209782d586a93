//! A newcomer's tasks with the fault bar. The flows use only the mouse and the keyboard.

use super::lab::LabPage;
use super::{TestContext, accessibility, ensure};

const LEADER: &str = ".board-rows .board-node[data-state=leader]";
const BANNER: &str = "[data-role=board-banner]";

/// Opens a playground from the chooser, and lets it run until its leaders are elected.
pub(super) fn open_playground<'a, 'b>(
    ctx: &'a mut TestContext<'b>,
    preset: &str,
) -> Result<LabPage<'a, 'b>, String> {
    ctx.open_as_new_visitor("#new")?;
    ctx.window.click(&format!("[data-preset={preset}]"))?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    lab.wait_for("three seconds of the run", |lab| Ok(lab.time_micros()? > 3_000_000))?;
    Ok(lab)
}

pub(super) fn kills_a_sql_leader_and_reads_the_outage(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx, "sql")?;
    window.click("[data-role=fault-crash]")?;
    window.click_center(".picture-replica.leader")?;
    window.find("[data-role=cluster-picture][data-down='1']")?;
    let report = "[data-role=what-happened] [data-action='1'][data-measuring=false]";
    lab.wait_for_text(report, "no leader for ")?;
    let sentence = window.text(&window.find(report)?)?;
    let has_number = sentence.split("no leader for ").skip(1).any(|rest| {
        rest.trim_start_matches("up to ").starts_with(|first: char| first.is_ascii_digit())
    });
    ensure(has_number, format!("{sentence:?} does not measure the outage"))?;
    window.find("[data-role=outage]").map(drop)
}

pub(super) fn shows_why_an_isolated_leader_cannot_commit(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx, "raft")?;
    window.click("[data-role=fault-partition]")?;
    window.click_center(LEADER)?;
    window.click("[data-role=cut-with-clients]:enabled")?;
    window.find(".board-partition")?;
    lab.wait_for_text(BANNER, "is on 1 of 3 machines; it needs 2")?;
    lab.wait_for_text(".board-clients", "retries")?;
    lab.wait_for_text(".board-clients", "timed out")?;
    window.find(".board-cells > [data-look~=differs]")?;
    window.click("[data-role=fault-heal]:enabled")?;
    window.wait_until("!document.querySelector('.board-cells > [data-look~=differs]')")?;
    lab.pause()?;
    window.click("[data-role=fault-partition]")?;
    accessibility::audit_both_themes(ctx)
}

pub(super) fn leaves_a_transaction_in_doubt(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx, "commit")?;
    window.click("[data-role=fault-crash]")?;
    window.click_center("[data-role=lifelines] [data-node=coordinator]")?;
    window.find("[data-role=sequence] .in-doubt.lock-span")?;
    lab.wait_for_text("[data-role=transfers-state]", "in doubt")
}

pub(super) fn heals_by_keyboard_and_undoes_in_one_step(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx, "raft")?;
    // The first tool is cancelled, the second crashes n1, and the third slows n2 down.
    for [tool, answer] in [["x", "Escape"], ["c", "1"], ["d", "2"]] {
        window.key(tool)?;
        window.find("[data-role=fault-picker]")?;
        window.key(answer)?;
        window.wait_until("!document.querySelector('[data-role=fault-picker]')")?;
    }
    let wait_for_both_faults = || {
        window.find(".board-rows .board-node[data-node=n1][data-state=crashed]")?;
        lab.wait_for_text(".board-rows .board-node[data-node=n2]", "slow 20×")
    };
    wait_for_both_faults()?;
    ensure(window.find_all(".board-partition")?.is_empty(), "a cancelled tool has acted")?;
    window.key("h")?;
    window.find("[data-role=fault-heal]:disabled")?;
    window.find(".board-rows .board-node[data-node=n1]:not([data-state=crashed])")?;
    window.click("[data-role=undo]")?;
    wait_for_both_faults()
}
