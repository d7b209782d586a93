//! Browser tests of share links, damaged links and embedding.

use shardlab::session::encode_link;

use super::lab::{self, LabPage};
use super::{RING_SCENARIO, TestContext, ensure};

pub(super) fn opens_at_linked_time(ctx: &mut TestContext<'_>) -> Result<(), String> {
    // `at` is the simulated time in microseconds, and `sel` the selected node.
    ctx.open(&format!("#{}&at=1500000&sel=n2", encode_link(RING_SCENARIO)))?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    lab.wait_for("the linked time", |lab| Ok(lab.time_micros()? == 1_500_000))?;
    ensure(!lab.is_playing()?, "a link with a time should open paused")?;
    lab.wait_for("the linked scenario", |lab| {
        Ok(lab.scenario_text()?.trim() == RING_SCENARIO.trim())
    })
}

pub(super) fn shares_and_survives_a_reload(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    // `.lanes` holds the timeline's rows of events. A click there seeks to that time.
    lab.ctx.window.click_center(".lanes")?;
    lab.wait_for("the seek to finish", |lab| Ok(lab.time_micros()? > 0))?;
    lab.select_node("n3")?;
    lab.crash("n3")?;
    lab.pause()?;
    lab.wait_for_scenario_text("crash n3")?;
    lab.ctx.window.click("[data-role='share']")?;
    let notice = lab.ctx.window.find("[data-role='notice']")?;
    let content = lab.ctx.window.text(&notice)?;
    ensure(content.to_lowercase().contains("link"), format!("sharing says {content:?}"))?;
    let (text, time) = (lab.scenario_text()?, lab.time_micros()?);
    lab.ctx.window.reload()?;
    lab.wait_until_open()?;
    lab.wait_for("the same text after a reload", |lab| Ok(lab.scenario_text()? == text))?;
    lab.wait_for("the same time after a reload", |lab| Ok(lab.time_micros()? == time))
}

pub(super) fn reports_damaged_link(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let link = encode_link(RING_SCENARIO);
    let damaged: String = link.chars().take(link.len() * 2 / 3).collect();
    let cases = [
        (damaged.as_str(), "The editor shows the part that could be recovered."),
        // The number before the dot is the version of the link format.
        ("9.what-is-this", "a newer version of Shardlab. Ask the sender"),
        ("what-is-this", "not a Shardlab link. Ask the sender"),
    ];
    for (damaged_link, expected_notice) in cases {
        ctx.open(&format!("#{damaged_link}"))?;
        ctx.window.find("[data-role='notice'] p")?;
        let lab = LabPage { ctx };
        ensure(
            lab.notice_contains(expected_notice)?,
            format!("the notice for {damaged_link:?} does not contain {expected_notice:?}"),
        )?;
    }
    Ok(())
}

pub(super) fn embedded_view_hides_header_and_editor(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    ctx.open(&format!("?embed=1#{}&at=1500000", encode_link(RING_SCENARIO)))?;
    ctx.window.find(".lab.embed")?;
    let lab = LabPage { ctx };
    lab.wait_for("the linked time", |lab| Ok(lab.time_micros()? == 1_500_000))?;
    ensure(!lab.is_playing()?, "an embedded page opens paused")?;
    ensure(
        lab.ctx.window.find_all(".header, .editor")?.is_empty(),
        "an embedded page should have no header or editor",
    )?;
    // The cluster diagram must still show its storage nodes.
    lab.ctx.window.find("[data-role='machine']").map(drop)
}
