//! A newcomer overloads the SQL playground and repairs it, using only the mouse and the keyboard.

use super::lab::LabPage;
use super::{TestContext, accessibility, ensure};

const SATURATION_MARK: &str = "[data-role=saturation]:not([hidden])";
const CURE: &str = "[data-role=quick-cure]";
const SCALE_OUT_MET: &str = "[data-challenge='1'][data-met=true]";
const HOT_KEY_CURED: &str = "[data-challenge='2'][data-met=true]";
/// No slider has more stops.
const MAX_STOPS: usize = 16;

pub(super) fn saturates_the_cluster_and_adds_a_machine(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_calm_cluster(ctx)?;
    slide_to(&lab, "Load", "440 requests/s")?;
    lab.wait_for_text(SATURATION_MARK, "saturated at")?;
    play_for(&lab, /* seconds */ 5)?;
    ensure(window.find_all(SCALE_OUT_MET)?.is_empty(), "four machines served the whole load")?;

    window.click("[data-role=fault-add]")?;
    play_for(&lab, /* seconds */ 8)?;
    window.find(SCALE_OUT_MET).map(drop)
}

pub(super) fn makes_a_hot_key_hurt_and_cures_it(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_calm_cluster(ctx)?;
    lab.focus_and_press(&slider("Hot key"), "End")?;
    lab.wait_for_text(SATURATION_MARK, "saturated at")?;
    play_for(&lab, /* seconds */ 3)?;
    ensure(window.find_all(HOT_KEY_CURED)?.is_empty(), "the hot key needed no cure")?;

    window.click(CURE)?;
    window.find(HOT_KEY_CURED)?;
    lab.wait_for_text(CURE, "Remove the cache")?;
    lab.pause()?;
    window.click("[data-role=undo]")?;
    lab.wait_for_text(CURE, "Cache the reads")?;
    accessibility::audit_both_themes(lab.ctx)?;
    lab.focus_and_press(&slider("Hot key"), "Control+z")?;
    window.find(&format!("{}[aria-valuetext='none added']", slider("Hot key"))).map(drop)
}

fn open_calm_cluster<'a, 'b>(ctx: &'a mut TestContext<'b>) -> Result<LabPage<'a, 'b>, String> {
    ctx.open_as_new_visitor("#new")?;
    ctx.window.click("[data-preset=sql]")?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    if !lab.is_playing()? {
        lab.ctx.window.click("[data-role=live]")?;
    }
    play_for(&lab, /* seconds */ 2)?;
    ensure(lab.ctx.window.find_all(SATURATION_MARK)?.is_empty(), "the default load saturates")?;
    Ok(lab)
}

fn play_for(lab: &LabPage<'_, '_>, seconds: u64) -> Result<(), String> {
    let until = lab.time_micros()? + seconds * 1_000_000;
    lab.wait_for(&format!("{seconds} s to pass"), |lab| Ok(lab.time_micros()? >= until))
}

fn slider(title: &str) -> String {
    format!("[data-role=quick-settings] [data-control='{title}'] input")
}

/// Presses the right arrow key until the slider announces `value`.
pub(super) fn slide_to(lab: &LabPage<'_, '_>, title: &str, value: &str) -> Result<(), String> {
    let slider = slider(title);
    for _ in 0..MAX_STOPS {
        lab.focus_and_press(&slider, "ArrowRight")?;
        if !lab.ctx.window.find_all(&format!("{slider}[aria-valuetext='{value}']"))?.is_empty() {
            return Ok(());
        }
    }
    Err(format!("the {title} slider never reached {value}"))
}
