//! The diagram with which each lab shows its mechanism.

use super::{TestContext, accessibility, lab};

pub(super) fn draws_each_mechanism(ctx: &mut TestContext<'_>) -> Result<(), String> {
    for (scenario, role, text) in [
        ("transfers 3 shards\nat 100ms pay 30 from 1 to 2", "sequence", "vote YES"),
        (
            "quorum 3 nodes\nload 2 keys\ntraffic c: 50/s, 50% get 50% put",
            "board-banner",
            "The sets overlap",
        ),
        ("modulo 4 nodes\nload 100 keys", "key-overview", "mod 4"),
        ("engine a: btree, 1000 keys", "engine-drawing", "Root"),
    ] {
        let lab = lab::open(ctx, &format!("{scenario}\nend 1s\n"))?;
        lab.ctx.window.click("[data-role=show-ring]")?;
        lab.focus_and_press("[data-role=to-start]", "End")?;
        lab.wait_for_text(&format!("[data-role={role}]"), text)?;
        accessibility::audit(lab.ctx)?;
    }
    Ok(())
}

pub(super) fn runs_transactions_with_buttons(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, "database a: repeatable-read, x = 10\nend 5s\n")?;
    lab.focus_and_press("[data-role=txn-more]", "Enter")?;
    for (session, command) in [("t1", "begin"), ("t1", "read"), ("t2", "write"), ("t2", "commit")] {
        lab.focus_and_press(
            &format!("[data-session={session}] [data-role=txn-{command}]"),
            "Enter",
        )?;
        lab.wait_for_scenario_text(&format!("{session}: {command}"))?;
    }
    lab.wait_for_text("[data-role=version-chains]", "t2, committed")?;
    lab.wait_for_text("[data-role=version-chains] ol li:first-child", "t1 snapshot")
}
