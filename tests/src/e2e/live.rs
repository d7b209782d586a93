//! Endless runs: following the live edge, acting there, and links to a distant moment.

use shardlab::session::Time;

use super::lab::LabPage;
use super::{RING_SCENARIO, TestContext, accessibility, ensure};

pub(super) const MINUTE_MICROS: u64 = 60_000_000;
pub(super) const LIVE: &str = "[data-role=live][aria-disabled=true]";
pub(super) const NOT_LIVE: &str = "[data-role=live][aria-disabled=false]";

pub(super) fn follows_and_acts_at_the_live_edge(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_at(ctx, &endless_ring(), 0)?;
    window.click(NOT_LIVE)?;
    window.find(LIVE)?;
    lab.wait_for("the run to grow", |lab| Ok(lab.time_micros()? > 500_000))?;
    lab.pause()?;
    window.find(NOT_LIVE)?;
    window.find("[data-verdict=so-far]")?;

    let edge = lab.time_micros()?;
    // These shortcuts select the first node and crash it.
    window.key("1")?;
    window.key("c")?;
    window.find(".lab [data-node].down")?;
    // A fault resumes playback, so its time is read from the scenario and not from the clock.
    lab.wait_for_scenario_text("crash n1")?;
    let text = lab.scenario_text()?.split_whitespace().collect::<Vec<_>>().join(" ");
    let crashes_at = |micros: u64| text.contains(&format!("at {} crash n1", Time(micros)));
    ensure(crashes_at(edge) || crashes_at(edge + 1), format!("no crash at {edge} µs: {text}"))?;
    ensure(text.contains("never"), "the crash gave the run an end")?;

    lab.rewind()?;
    window.key("End")?;
    window.find(LIVE)?;
    ensure(lab.time_micros()? >= edge, "End did not return to the live edge")?;
    let memory = "document.querySelector('[data-role=memory]').dataset";
    window.wait_until(&format!(
        "{memory}.heapBytes > 0 && {memory}.wasmBytes - {memory}.heapBytes > 0"
    ))
}

pub(super) fn cancels_a_link_to_a_distant_moment(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let target = 20 * 60 * MINUTE_MICROS;
    let lab = open_at(ctx, &endless_ring(), target)?;
    lab.wait_for("the picture to move along", |lab| Ok(lab.time_micros()? > MINUTE_MICROS))?;
    window.click("[data-role=preparing-cancel]")?;
    window.wait_until("!document.querySelector('[data-role=preparing]')")?;
    let reached = lab.time_micros()?;
    ensure((MINUTE_MICROS..target).contains(&reached), format!("cancelled at {reached} µs"))?;
    window.wait_until(&format!("location.hash.includes('&at={reached}')"))?;
    window.wait_until("document.querySelector('.timeline .tick').textContent !== '0'")?;
    window.click("[data-role=whole-run]")?;
    window.wait_until("document.querySelector('.timeline .tick').textContent === '0'")?;
    accessibility::audit_both_themes(ctx)
}

pub(super) fn extends_a_finished_run_for_a_transaction(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let lab = open_at(ctx, "database like postgres, x = 10, y = 20\nend 1s\n", 1_000_000)?;
    lab.wait_for("the end", |lab| Ok(lab.time_micros()? == 1_000_000))?;
    for step in ["read-all", "write", "commit"] {
        lab.ctx.window.click(&format!("[data-session=t1] [data-role=txn-{step}]"))?;
    }
    lab.wait_for("each step to get its time", |lab| Ok(lab.time_micros()? >= 1_300_000))?;
    lab.wait_for_text("[data-role=version-chains]", "t1, committed")
}

pub(super) fn endless_ring() -> String {
    RING_SCENARIO.replace("end      5s", "end      never")
}

/// Opens a link to a moment of a scenario, without waiting for the run to get there.
pub(super) fn open_at<'a, 'b>(
    ctx: &'a mut TestContext<'b>,
    text: &str,
    micros: u64,
) -> Result<LabPage<'a, 'b>, String> {
    ctx.open(&format!("#{}&at={micros}", shardlab::session::encode_link(text)))?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    Ok(lab)
}
