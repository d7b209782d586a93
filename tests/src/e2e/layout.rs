//! The frame of a playground: its arrangement on a phone, and its menus.

use shardlab::session::encode_link;
use shardlab_builder::presets::START_PAGE;

use super::lab::LabPage;
use super::{TestContext, accessibility, ensure};

/// Returns the areas that overlap the one before them, or end below the window.
const MISPLACED_AREAS: &str = "
    const areas = ['.header', '.picture', '.fault-bar', '.timeline', '.latest-action', '.tabs'];
    const boxes = areas.map(area => document.querySelector(area).getBoundingClientRect());
    return areas.filter((_, index) => boxes[index].height === 0 || boxes[index].bottom > innerHeight
        || boxes[index].top < (boxes[index - 1]?.bottom ?? 0) - 1).join()";

fn open_playground<'a, 'b>(ctx: &'a mut TestContext<'b>) -> Result<LabPage<'a, 'b>, String> {
    ctx.open_as_new_visitor(&format!("#{}&at=3000000", encode_link(&START_PAGE.scenario())))?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    lab.wait_for("the linked time", |lab| Ok(lab.time_micros()? >= 3_000_000))?;
    Ok(lab)
}

pub(super) fn a_phone_shows_action_and_effect_together(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    ctx.window.resize(390, 960)?;
    let result = crash_a_leader_on_a_phone(ctx);
    // Restore the desktop size for later tests, even after a failure.
    ctx.window.resize(1400, 900)?;
    result
}

fn crash_a_leader_on_a_phone(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx)?;
    lab.crash_leader()?;
    lab.wait_for_text("[data-role=latest-action]", "no leader")?;
    window.find(".picture-takeover")?;
    lab.pause()?;
    window.click(".strip-values [data-measure=failures] button")?;
    window
        .wait_until("document.querySelector('.strip [data-measure=failures]').offsetHeight > 0")?;
    for tab in ["effects", "build", "try"] {
        window.click(&format!("#tab-{tab}"))?;
        let misplaced = window.run(MISPLACED_AREAS, &[])?;
        ensure(misplaced == "", format!("misplaced beside the tab {tab}: {misplaced}"))?;
    }
    accessibility::audit_both_themes(ctx)
}

pub(super) fn menus_work_by_keyboard(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx)?;
    lab.focus_and_press("[aria-label=Menu]", "Enter")?;
    window.find(".header-tools .menu.open")?;
    lab.focus_and_press("[data-role=toggle-inspector]", "Enter")?;
    window.find(".lab:not(.no-inspector)")?;
    window.wait_until("document.activeElement.ariaLabel === 'Menu'")?;
    lab.focus_and_press("[data-role=close-inspector]", "Enter")?;
    window.find(".lab.no-inspector")?;
    lab.focus_and_press("[aria-label='Switch playground']", "Enter")?;
    lab.focus_and_press(".header-title .menu-list a:nth-of-type(2)", "Enter")?;
    lab.wait_for_text("h1", "Sharded key-value store")
}
