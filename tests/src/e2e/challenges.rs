//! The playgrounds' challenges, solved as a newcomer would: with the controls, never the script.

use super::faults::open_playground;
use super::lab::LabPage;
use super::{TestContext, accessibility, ensure};

pub(super) fn causes_and_stops_stale_reads(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = open_playground(ctx, "quorum")?;
    let step_quorums = |key: &str| {
        ["Read quorum (R)", "Write quorum (W)"].into_iter().try_for_each(|control| {
            lab.focus_and_press(
                &format!("[data-role=quick-settings] [data-control='{control}'] select"),
                key,
            )
        })
    };
    lab.wait_for_text("[data-role=board-banner]", "Last 100 reads: 0 stale")?;
    wait_for_ticks(&lab, [false, false, false])?;

    step_quorums("ArrowUp")?;
    lab.wait_for_text("[data-role=board-banner]", "1 + 1 ≤ 3")?;
    lab.wait_for_text("[data-role=board-banner]", "A stale read")?;
    lab.ctx.window.find("[data-mark=violation]")?;
    wait_for_ticks(&lab, [true, false, false])?;

    lab.ctx.window.click("#challenge-1")?;
    lab.wait_for_text("[data-challenge='1'] [data-role=awaits]", "3 s with R + W > N")?;

    // The first tick stays, because the cure does not rewrite the past.
    step_quorums("ArrowDown")?;
    wait_for_ticks(&lab, [true, true, false])?;
    lab.wait_for_text("[data-role=board-banner]", "Last 100 reads: 0 stale")?;
    lab.pause()?;
    accessibility::audit_both_themes(ctx)
}

pub(super) fn causes_and_prevents_write_skew(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx, "transactions")?;
    for step in ["read-all", "write", "commit"] {
        for session in ["t1", "t2"] {
            window.click(&format!("[data-session={session}] [data-role=txn-{step}]"))?;
        }
    }
    lab.wait_for_text("[data-role=round-outcome]", "Write skew. Nobody is on call.")?;
    lab.wait_for_text("[data-role=what-happened] [data-action='6']", "Each saw the other on call")?;
    window.wait_until("document.querySelectorAll('.schedule-arrow').length === 2")?;
    lab.wait_for_text(".schedule li.good:last-child", "committed")?;
    wait_for_ticks(&lab, [true, false, false])?;

    window.click("[data-role=txn-repeat]")?;
    lab.wait_for_text("[data-role=round-outcome]", "The database aborted t2")?;
    lab.wait_for_text("[data-role=checks].past", "In an earlier try")?;
    wait_for_ticks(&lab, [true, true, false])?;
    lab.pause()?;
    accessibility::audit_both_themes(ctx)
}

pub(super) fn demonstrates_shares_and_undoes(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx, "raft")?;
    let untouched = lab.scenario_text()?;
    window.click("[data-challenge='0'] [data-role=show-me]")?;
    wait_for_ticks(&lab, [true, false, false])?;
    lab.pause()?;
    window.click("[data-role=share]")?;
    let address = window.address()?;

    window.click("[data-role=undo]")?;
    wait_for_ticks(&lab, [false, false, false])?;
    ensure(lab.scenario_text()? == untouched, "one Undo left a part of the demonstration")?;

    let (_, fragment) = address.split_once('#').ok_or("the link has no fragment")?;
    ctx.open_as_new_visitor(&format!("#{fragment}"))?;
    wait_for_ticks(&LabPage { ctx }, [true, false, false])
}

fn wait_for_ticks(lab: &LabPage<'_, '_>, ticks: [bool; 3]) -> Result<(), String> {
    for (index, is_met) in ticks.into_iter().enumerate() {
        lab.ctx.window.find(&format!("[data-challenge='{index}'][data-met={is_met}]"))?;
    }
    Ok(())
}
