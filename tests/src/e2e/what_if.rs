//! "What if", as a newcomer would use it: with the controls, never the script.

use super::faults::open_playground;
use super::lab::LabPage;
use super::{TestContext, accessibility, ensure};

const SENTENCE: &str = "[data-role=what-if-sentence]";
const EARLIER_LINE: &str = ".strip .earlier .strip-line[d^=M]";

fn play_for(lab: &LabPage<'_, '_>, seconds: u64) -> Result<(), String> {
    let until = lab.time_micros()? + seconds * 1_000_000;
    lab.wait_for("the run to go on", |lab| Ok(lab.time_micros()? > until))
}

/// Steps a control of the settings form to its next larger value.
fn increase(lab: &LabPage<'_, '_>, control: &str) -> Result<(), String> {
    lab.ctx.window.click(&format!(".builder [data-control='{control}'] [data-role=plus]"))
}

pub(super) fn five_replicas_survive_and_the_link_shows_it(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx, "raft")?;
    lab.crash("n1")?;
    lab.crash("n2")?;
    play_for(&lab, 2)?;
    window.click(".stage-toolbar [data-role=what-if-open]")?;
    lab.wait_for_text(SENTENCE, "With nothing changed, there is no difference.")?;
    increase(&lab, "Nodes")?;
    increase(&lab, "Nodes")?;
    lab.wait_for_text(SENTENCE, "With 5 nodes instead of 3, failed requests fall")?;
    lab.wait_for_text("[data-role=what-if-note]", "Same arrivals and faults.")?;
    window.find(EARLIER_LINE)?;
    let sentence = window.text(&window.find(SENTENCE)?)?;

    window.click("[data-role=what-if-run]")?;
    lab.wait_for_text(SENTENCE, "(medians of 10 seeds)")?;
    lab.wait_for_text(".what-if-figures td", " to ")?;
    window.click("[data-role=share]")?;
    let link = window.run("return location.hash", &[])?;
    accessibility::audit_both_themes(ctx)?;

    ctx.open_as_new_visitor(link.as_str().unwrap_or_default())?;
    let lab = LabPage { ctx };
    lab.wait_for_text(SENTENCE, &sentence)?;
    window.find(EARLIER_LINE)?;
    for (button, nodes) in [("keep", "5 nodes"), ("discard", "3 nodes")] {
        window.click(&format!("[data-role=what-if-{button}]"))?;
        window.wait_until("!document.querySelector('.what-if-bar, .strip .earlier')")?;
        let text = lab.scenario_text()?;
        ensure(
            text.contains(nodes) && text.matches("nodes").count() == 1,
            format!("{button}: {text}"),
        )?;
        window.click("[data-role=undo]")?;
        lab.wait_for_text(SENTENCE, &sentence)?;
    }
    Ok(())
}

pub(super) fn loses_an_acknowledged_write_and_prevents_it(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx, "quorum")?;
    lab.focus_and_press(
        "[data-role=quick-settings] [data-control='Write quorum (W)'] select",
        "ArrowUp",
    )?;
    window.click("[data-role=fault-partition]")?;
    window.click("[data-role=fault-target][data-target=n1]")?;
    window.click("[data-role=cut-with-clients]:enabled")?;
    play_for(&lab, 3)?;
    window.click("[data-role=fault-crash]")?;
    window.click("[data-role=fault-variant]:last-child")?;
    window.click("[data-role=fault-target][data-target=n1]")?;
    lab.wait_for_text("[data-role=checks].fault", "lost")?;

    window.click(".stage-toolbar [data-role=what-if-open]")?;
    // The first action has lowered the write quorum.
    window.click(".what-if-action input")?;
    lab.wait_for_text(SENTENCE, "now passes and lost writes fall from")
}

pub(super) fn a_rerun_opens_a_comparison_that_can_be_cancelled(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx, "sql")?;
    play_for(&lab, 3)?;
    window.click("[data-role=toggle-builder]")?;
    increase(&lab, "Machines")?;
    lab.wait_for_text("[data-role=what-if-run]", "Cancel")?;
    window.click("[data-role=what-if-run]")?;
    lab.wait_for_text(SENTENCE, "cancelled")?;
    window.click("[data-role=what-if-run]")?;
    lab.wait_for_text("[data-role=what-if-note]", "Same arrivals.")?;
    window.find(EARLIER_LINE).map(drop)
}
