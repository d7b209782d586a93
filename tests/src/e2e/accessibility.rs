//! Accessibility: keyboard use, small screens, zoom and axe-core audits.
//!
//! The lab page runs a scenario and draws its nodes on the *stage*. Tests that load the app in an
//! iframe set `page_started` themselves, which distinguishes their failures from a page that never
//! loaded.
//!
//! Below the stage is the timeline, `.lanes`; clicking it seeks to that time.

use serde_json::Value;
use shardlab_builder::presets::{Preset, SYSTEMS};

use super::lab::{self, LabPage};
use super::wording::{SCAN_MICROS, eventful_link};
use super::{ANIMATIONS_SETTLED, RING_SCENARIO, TestContext, ensure};
use crate::webdriver::Engine;

pub(super) fn supports_keyboard(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    lab.ctx.window.run("document.activeElement.blur()", &[])?;
    lab.ctx.window.key("Space")?;
    lab.wait_for("the clock to advance", |lab| Ok(lab.time_micros()? > 100_000))?;
    lab.ctx.window.key("Space")?;
    lab.wait_for("playback to pause", |lab| Ok(!lab.is_playing()?))?;
    // The shortcut `2` selects the second node, and `c` crashes the selected node.
    lab.ctx.window.key("2")?;
    lab.ctx.window.find("[data-role='node-panel'][data-node='n2']")?;
    lab.ctx.window.key("c")?;
    lab.wait_for_scenario_text("crash n2")?;
    lab.ctx.window.key("Control+z")?;
    lab.wait_for("the crash to be undone", |lab| Ok(!lab.scenario_text()?.contains("crash n2")))?;
    lab.ctx.window.key("?")?;
    lab.ctx.window.find("[data-role='shortcuts']")?;
    lab.ctx.window.key("Escape")?;
    lab.wait_for("the shortcut list to close", |lab| {
        Ok(lab.ctx.window.find_all("[data-role='shortcuts']")?.is_empty())
    })?;
    // From the top of the page, Tab reaches a node, and Enter opens it.
    let mut tab_presses = 0;
    loop {
        lab.ctx.window.key("Tab")?;
        // Storage nodes on the stage have the role `machine`.
        let role = lab.ctx.window.run("return document.activeElement.dataset.role ?? ''", &[])?;
        if role == "machine" {
            break;
        }
        tab_presses += 1;
        ensure(tab_presses < 80, "80 tabs do not reach a node on the stage")?;
    }
    lab.ctx.window.key("Enter")?;
    lab.ctx.window.find("[data-role='node-panel']").map(drop)
}

pub(super) fn fits_a_narrow_screen(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.window.resize(360, 740)?;
    // Toolbars take a different share of the window in each browser. These window heights give
    // every browser both a short and a tall phone viewport.
    let result = check_narrow_layout(ctx).and_then(|()| {
        [660, 820, 900].into_iter().try_for_each(|height| check_panel_heights(ctx, height))
    });
    // Restore the desktop size for later tests, even after a failure.
    ctx.window.resize(1400, 900)?;
    result
}

fn check_panel_heights(ctx: &mut TestContext<'_>, height: u32) -> Result<(), String> {
    ctx.window.resize(360, height)?;
    let LabPage { ctx } = lab::open(ctx, RING_SCENARIO)?;
    // `.side` matches the two side panels: the script, and the inspector with the results.
    let visible_height = "return Math.max(...[...document.querySelectorAll('.lab .side')]
        .map(element => element.getBoundingClientRect()).map(box => Math.min(box.bottom, innerHeight) - box.top))";
    for tab in ["inspect", "script"] {
        ctx.window.run("scrollTo(0, 0)", &[])?;
        ctx.window.click(&format!("#tab-{tab}"))?;
        let visible_px =
            ctx.window.run_async(&format!("await {ANIMATIONS_SETTLED}; {visible_height}"), &[])?;
        let message = format!(
            "only {visible_px} px of the {tab} tab are visible at a window height of {height} px"
        );
        ensure(visible_px.as_f64() >= Some(200.0), message)?;
    }
    Ok(())
}

/// An iframe emulates 1280x1024 at 400% zoom. There must be no horizontal scrolling and no obscured
/// control among those sampled.
pub(super) fn works_zoomed(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.reset()?;
    let open = "const frame = document.body.appendChild(document.createElement('iframe'));
        Object.assign(frame, { width: 320, height: 256, src: arguments[0] + '#gallery=raft-election&at=1000000' });";
    ctx.window.run(open, &[ctx.address.clone().into()])?;
    ctx.window.wait_until("['.editor-field', '.board-rows .board-node', '.board-cells'].every(it => frames[0].document.querySelector(it))")?;
    ctx.page_started = true;
    ctx.window.run("frames[0].document.querySelector('#tab-script').click()", &[])?;
    let script = "const page = frames[0].document;
        const roles = ['share', 'play'].map(role => `[data-role=${role}]`);
        const covered = [...roles, '.board-rows .board-node', '.stage-views .menu > button', '#tab-inspect', '.editor-field'].filter(selector => {
            const control = page.querySelector(selector);
            control.scrollIntoView({ block: 'center', inline: 'center', behavior: 'instant' });
            const box = control.getBoundingClientRect();
            return !control.contains(page.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2));
        });
        return [...covered, ...(page.documentElement.scrollWidth > 320 ? ['it scrolls horizontally'] : [])].join(', ');";
    let unreachable = ctx.window.run_async(
        &format!("await new Promise(resolve => setTimeout(resolve, 500)); {script}"),
        &[],
    )?;
    ensure(unreachable == "", format!("unreachable controls: {unreachable}"))
}

/// Gallery scenario and the simulated time to open it at, in ms. The empty name is the start page.
const TOUCH_TARGET_PAGES: [(&str, u64); 11] = [
    ("", 0),
    ("rendezvous-joins", 1_200),
    ("paper-eight-to-nine", 1_000),
    ("raft-election", 1_000),
    ("ids-clock-back", 2_000),
    ("quorum-siblings", 2_000),
    ("txn-queue", 3_000),
    ("storage-bug-ack", 1_000),
    ("sql-wrong-key", 4_000),
    ("shards-join", 3_000),
    ("commit-by-hand", 2_000),
];

pub(super) fn touch_targets_are_large_enough(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.reset()?;
    let mut undersized = Vec::new();
    for (name, millis) in TOUCH_TARGET_PAGES {
        let args = [ctx.address.clone().into(), name.into(), (millis * 1_000).into()];
        // `touch.js` opens the page in an iframe and returns the controls that are too small.
        let found = ctx.window.run_async(include_str!("touch.js"), &args)?;
        ctx.page_started = true;
        undersized.extend(found.as_array().into_iter().flatten().map(ToString::to_string));
    }
    ensure(undersized.is_empty(), format!("under 24 pixels:\n{}", undersized.join("\n")))
}

/// States must stay distinguishable when forced colours remove backgrounds.
pub(super) fn supports_forced_colors(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, super::raft::RAFT_SCENARIO)?;
    let window = &lab.ctx.window;
    if window.engine != Engine::Chromium {
        lab.ctx.skip("only Chromium emulates forced colours");
        return Ok(());
    }
    // Seek to the middle of the timeline, where the log has committed entries.
    window.click_center(".lanes")?;
    window.find(".board-cells > [data-look~=filled]")?;
    // An entry stays uncommitted only for milliseconds, so a copy of a cell stands in for one.
    let add_uncommitted =
        "const cell = document.querySelector('.board-cells > [data-look~=filled]');
        cell.parentElement.appendChild(cell.cloneNode(true)).dataset.look = 'value outline';";
    window.run(add_uncommitted, &[])?;
    let force = |value: &str| {
        let features =
            serde_json::json!({ "features": [{ "name": "forced-colors", "value": value }] });
        window.devtools("Emulation.setEmulatedMedia", &features)
    };
    force("active")?;
    // Compare pressed with unpressed view buttons, and committed with uncommitted log entries.
    let script = "if (!matchMedia('(forced-colors: active)').matches) return 'nothing is forced';
        const appearance = (selector) => {
            const style = getComputedStyle(document.querySelector(selector));
            return [style.backgroundColor, style.borderBottomWidth, style.borderBottomStyle, style.outlineStyle].join();
        };
        const pairs = [['.switch [aria-pressed=true]', '.switch [aria-pressed=false]'],
            ['.board-cells > [data-look~=filled]', '.board-cells > [data-look~=outline]']];
        const playhead = getComputedStyle(document.querySelector('.playhead'), '::before').backgroundColor;
        const isInvisible = playhead === getComputedStyle(document.body).backgroundColor;
        return [...pairs.filter(([one, other]) => appearance(one) === appearance(other)), ...(isInvisible ? ['the playhead'] : [])].join('; ');";
    let indistinguishable = window.run_async(&format!("await {ANIMATIONS_SETTLED}; {script}"), &[]);
    force("")?;
    let indistinguishable = indistinguishable?;
    ensure(indistinguishable == "", format!("indistinguishable states: {indistinguishable}"))
}

fn check_narrow_layout(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let measure_widths = "return [innerWidth, document.documentElement.scrollWidth]";
    ctx.open("")?;
    let sizes = ctx.window.run(measure_widths, &[])?;
    ensure(
        sizes[1].as_u64() <= sizes[0].as_u64(),
        format!("the start page scrolls horizontally: {sizes}"),
    )?;
    let lab = lab::open(ctx, RING_SCENARIO)?;
    let sizes = lab.ctx.window.run(measure_widths, &[])?;
    ensure(
        sizes[1].as_u64() <= sizes[0].as_u64(),
        format!("the lab scrolls horizontally: {sizes}"),
    )?;
    lab.ctx.window.click("#tab-inspect")?;
    // Each verdict is the result of one `expect` line. The tab must show them.
    lab.ctx.window.find("[data-role='verdicts'] li")?;
    lab.ctx
        .window
        .wait_until("document.querySelector('[data-role=verdicts] li').checkVisibility()")?;
    lab.ctx.window.click("[data-role='play']")?;
    lab.wait_for("the clock to advance", |lab| Ok(lab.time_micros()? > 0))?;
    lab.rewind()?;
    let values_fit = "const values = [...document.querySelectorAll('.strip-values > div')];
        return values.length === 3 && values.every(row => row.scrollWidth <= row.clientWidth)";
    ensure(lab.ctx.window.run(values_fit, &[])? == true, "the strip's values overlap its chart")?;
    lab.expand_section("log")?;
    lab.ctx.window.find("[data-role='section-log'] .collapsible-body")?;
    // Use the event log's "run until" field to play up to the next "delivered" event.
    lab.ctx.window.click("[data-role='until-log']")?;
    lab.ctx.window.type_text("delivered")?;
    lab.ctx.window.key("Enter")?;
    lab.wait_for("the run to stop at an event", |lab| {
        Ok(lab.time_micros()? > 0 && !lab.is_playing()?)
    })?;
    // This scenario compares six placement strategies, and each must get a diagram.
    lab.ctx.open("#gallery=paper-eight-to-nine&view=nodes")?;
    lab.ctx.window.wait_until(
        "document.querySelectorAll('.stages [data-role=key-overview]:has(rect, circle)').length === 6",
    )?;
    check_caption_overlap(lab.ctx)
}

/// On a phone, the caption (narration shown above the stage) must not cover any node's box
/// (`.picture-box`). The buttons that step through captions (`.steps`) must not overlap
/// those that switch the stage's view (`.stage-views`).
fn check_caption_overlap(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let content = "n3 is off. A quarter of all keys cannot be read: there is no other copy. Wait.";
    let lab = lab::open(ctx, &format!("{RING_SCENARIO}at 0s caption {content:?}\n"))?;
    lab.ctx.window.find("[data-role='caption']")?;
    let script = "const caption = document.querySelector('[data-role=caption]').getBoundingClientRect();
        const marks = [...document.querySelectorAll('.lab [data-node] .picture-box')];
        if (!marks.length) return ['no marks'];
        if (caption.left < 0 || caption.right > innerWidth) return ['the caption is cut off'];
        const [steps, viewSwitch] = ['.steps', '.stage-views'].map(selector => document.querySelector(selector).getBoundingClientRect());
        if (steps.bottom > viewSwitch.top) return ['the step controls overlap the view switch'];
        return marks.map(mark => [mark.closest('[data-node]').dataset.node, mark.getBoundingClientRect()])
            .filter(([, box]) => box.top < caption.bottom)
            .map(([name]) => name);";
    let covered = lab.ctx.window.run(script, &[])?;
    ensure(covered == serde_json::json!([]), format!("the caption covers {covered}"))
}

pub(super) fn start_page_passes_axe_audit(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    // Wait for the gallery's scenario cards.
    ctx.window.find("[data-scenario]")?;
    audit(ctx)?;
    // Negative control: axe-core must flag an image without alt text.
    ctx.window.run("document.querySelector('main').append(new Image())", &[])?;
    // `audit` records a skip and succeeds if axe-core cannot be installed.
    let was_audit_skipped = !ctx.skip_reasons.is_empty();
    let detected = was_audit_skipped || audit(ctx).is_err();
    ensure(detected, "axe-core did not flag an image without alt text")
}

pub(super) fn lab_passes_axe_audit(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    // Include the scenario language reference (this collapsible section) in the audit.
    lab.expand_section("book")?;
    let LabPage { ctx } = lab;
    audit_both_themes(ctx)
}

pub(super) fn history_passes_axe_audit(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, super::history::STALE_READ_SCENARIO)?;
    lab.ctx.window.click("[data-role='show-history']")?;
    // Wait for the "Show all" button, which appears once there is a counterexample.
    lab.ctx.window.find("[data-role='history-all']")?;
    lab.ctx.window.run("document.querySelector('[data-role=history-import]').open = true", &[])?;
    lab.ctx.window.run("document.querySelector('[data-role=operation]').focus()", &[])?;
    lab.ctx.window.find(".history-detail h2")?;
    let LabPage { ctx } = lab;
    audit_both_themes(ctx)
}

pub(super) fn placement_passes_axe_audit(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, super::placement::PLACEMENT_SCENARIO)?;
    // Expand the placement lab's tool panels, including key lookup (`where`) and
    // the strategy comparison. Use those two, so that their output is audited too.
    for name in ["where", "keys", "compare"] {
        lab.expand_section(name)?;
    }
    lab.ctx.window.click("[data-role='lookup-key']")?;
    lab.ctx.window.type_text("k")?;
    // Wait for the key's marker in the diagram.
    lab.ctx.window.find(".key-owner")?;
    lab.ctx.window.click("[data-role='compare-start']")?;
    // The "Export CSV" button appears with the comparison's results.
    lab.ctx.window.find("[data-role='compare-csv']")?;
    let LabPage { ctx } = lab;
    audit_both_themes(ctx)
}

pub(super) fn raft_passes_axe_audit(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, super::raft::RAFT_SCENARIO)?;
    lab.ctx.window.click_center(".lanes")?;
    lab.wait_for("the seek to finish", |lab| Ok(lab.time_micros()? > 0))?;
    lab.ctx.window.click_center(".board-rows .board-node[data-node='n2']")?;
    lab.ctx.window.find("[data-role='node-panel'][data-node='n2']")?;
    let LabPage { ctx } = lab;
    audit_both_themes(ctx)
}

/// Audits the chooser and each playground, and reports all their violations together.
pub(super) fn playgrounds_pass_axe_audit(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open_as_new_visitor("#new")?;
    ctx.window.find(".preset .card-stage svg")?;
    let mut found = Vec::new();
    found.extend(audit_both_themes(ctx).err().map(|error| format!("chooser: {error}")));
    let mut has_audited_a_crash = false;
    for preset in SYSTEMS {
        let result = open_after_fault(ctx, preset).and_then(|has_crashed| {
            has_audited_a_crash |= has_crashed;
            audit_both_themes(ctx)
        });
        found.extend(result.err().map(|error| format!("{}: {error}", preset.id)));
    }
    ensure(found.is_empty(), found.join("\n"))?;
    ensure(has_audited_a_crash, "no playground offers to crash a machine")
}

/// Opens a playground during its first challenge, crashes a machine if it has any, and pauses.
/// Returns whether a machine was crashed.
fn open_after_fault(ctx: &mut TestContext<'_>, preset: &Preset) -> Result<bool, String> {
    const CRASH: &str = "[data-role=fault-crash]:enabled";
    const AFTERMATH_MICROS: u64 = 500_000;
    let window = ctx.window;
    ctx.open_as_new_visitor(&format!("#{}&at={SCAN_MICROS}", eventful_link(preset)))?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    lab.wait_for("the seek to finish", |lab| Ok(lab.time_micros()? == SCAN_MICROS))?;
    if window.find_all(CRASH)?.is_empty() {
        return Ok(false);
    }
    window.click(CRASH)?;
    window.click("[data-role=fault-target]:enabled")?;
    lab.wait_for("the crash to take effect", |lab| {
        Ok(lab.time_micros()? > SCAN_MICROS + AFTERMATH_MICROS)
    })?;
    lab.pause()?;
    Ok(true)
}

pub(super) fn audit_both_themes(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let mut found = Vec::new();
    for theme in ["light", "dark"] {
        ctx.window.run("document.documentElement.dataset.theme = arguments[0]", &[theme.into()])?;
        found.extend(audit(ctx).err().map(|error| format!("in the {theme} theme, {error}")));
    }
    ensure(found.is_empty(), found.join("\n"))
}

/// Fails on any axe-core violation.
pub(super) fn audit(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let axe = match xtask::tools::axe_script() {
        Ok(axe) => axe,
        Err(error) => {
            ctx.skip(format!("the audit needs axe-core: {error:#}"));
            return Ok(());
        }
    };
    ctx.window.run(&axe, &[])?;
    // Contrast is meaningless during a theme transition.
    ctx.window.run_async(&format!("await {ANIMATIONS_SETTLED}"), &[])?;
    let found = ctx.window.run_async(
        "const found = await axe.run(document, { resultTypes: ['violations'] });
         return found.violations.map(one =>
           `${one.id} (${one.impact}): ${one.help}: ${one.nodes.slice(0, 4).map(node =>
             `${node.target} ${node.any[0]?.message ?? ''}`).join(' | ')}`);",
        &[],
    )?;
    let found: Vec<&str> =
        found.as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    ensure(
        found.is_empty(),
        format!("axe-core finds {}:\n    {}", found.len(), found.join("\n    ")),
    )
}

pub(super) fn advisor_passes_axe_audit(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("#advisor")?;
    ctx.window.find(".advisor")?;
    audit(ctx)?;
    ctx.window.click("a[href$='#advisor/social']")?;
    super::advisor::wait_until_complete(ctx)?;
    for section in ["statements", "alternatives", "pins"] {
        super::advisor::unfold(ctx, section)?;
    }
    ctx.window.click("[data-role='advisor-change']")?;
    audit_both_themes(ctx)
}
