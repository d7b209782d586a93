//! The placement lab: its tools, strategy comparison and key files.
//!
//! A `place` statement declares a key placement that is analyzed without simulating a cluster. The
//! page draws one diagram for each on the stage.
//!
//! `a.n4` is node `n4` of placement `a`.
//! `window.run` executes JavaScript. UI actions add statements, such as `join n5`, to the scenario.
//!
//! The parent module defines *stage*.

use super::lab;
use super::{TestContext, ensure};
use crate::webdriver::{Engine, ViewportPoint};

pub(super) const PLACEMENT_SCENARIO: &str = "\
title    Four strategies
seed     7
place    a: ring, 4 nodes, 20 vnodes
place    b: slots, 4 nodes
place    c: range, 4 nodes
place    d: jump, 4 nodes
load     2000 keys \"user:{n}\"
";

const KEY_FILE_SCENARIO: &str = "\
title    From a file
seed     7
place    a: jump, 4 nodes
load     file \"users.csv\" column \"user id\"
";

/// Sets a node's weight every 100 ms. The repeated rebalancing takes seconds to compute.
const SLOW_SCENARIO: &str = "\
title    Slow rebalancing
seed     7
end      9s
place    a: rendezvous, 300 nodes
load     60000 keys \"user:{n}\"
every    100ms from 1s until 5s weight n1 2
";

pub(super) fn tools_add_and_remove_nodes(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, PLACEMENT_SCENARIO)?;
    lab.ctx.window.find("[data-role=machine][data-node='a.n4']")?;
    let drawn = lab.ctx.window.find_all("[data-role=key-overview]")?.len();
    ensure(drawn == 4, format!("expected 4 placement diagrams, found {drawn}"))?;
    lab.ctx.window.click("[data-role='fault-add']")?;
    lab.wait_for_scenario_text("join n5\n")?;
    lab.wait_for("n5 everywhere", |lab| {
        Ok(lab.ctx.window.find_all("[data-role=machine][data-node$='.n5']")?.len() == 4)
    })?;
    // Pointing at a node of one placement removes it from all.
    lab.ctx.window.click("[data-role='fault-remove']")?;
    lab.ctx.window.click_center("[data-role='machine'][data-node='d.n2'] .picture-box")?;
    lab.wait_for_scenario_text("leave n2")?;
    lab.wait_for("n2 to have no keys", |lab| {
        let script =
            "return [...document.querySelectorAll(`[data-role=machine][data-node$='.n2']`)]
            .every(machine => machine.querySelector('title').textContent.includes(', 0 keys'))";
        Ok(lab.ctx.window.run(script, &[])? == true)
    })
}

pub(super) fn cards_show_a_join_and_take_a_weight(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, "place ring, 4 nodes, 16 vnodes\nload 1000 keys\nend never\n")?;
    let window = lab.ctx.window;
    let card_says = |name: &str, words: &str| {
        let card = format!("document.querySelector('[data-role=machine][data-node={name}]')");
        window.wait_until(&format!("{card}?.textContent.includes('{words}')"))
    };
    card_says("n1", "keys")?;
    window.click("[data-role='fault-add']")?;
    card_says("n5", "joined")?;
    card_says("n1", "sent ")?;
    window.click("[data-role='fault-weight']")?;
    window.click_center("[data-role=machine][data-node='n2'] .picture-box")?;
    card_says("n2", "weight 2")
}

pub(super) fn skewed_clock_puts_ids_out_of_order(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let scenario =
        "ids snowflake, 3 nodes, 50/s each, unlimited ids\nat 1s skew n1 500ms\nend never\n";
    ctx.open(&format!("#{}&at=3000000", shardlab::session::encode_link(scenario)))?;
    let lab = lab::LabPage { ctx };
    for (selector, pattern) in [
        (".id-headline", "n1.s clock is 500.ms ahead"),
        (".id-picture [data-node=n1]", "[+]500"),
        (".strip-values [data-measure=disorder] dd", "^[1-9]"),
        (".strip-values [data-measure=latency] dd", "^[0-9]"),
    ] {
        lab.ctx.window.wait_until(&format!(
            "/{pattern}/.test(document.querySelector('{selector}')?.textContent)"
        ))?;
    }
    lab.ctx.window.find(".strip-offered[d^='M']").map(drop)
}

/// Returns an element's centre and width.
const MEASURE_ELEMENT: &str =
    "const box = document.querySelector(arguments[0]).getBoundingClientRect();
    return [box.left + box.width / 2, box.top + box.height / 2, box.width];";

pub(super) fn supports_touch(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if ctx.window.engine != Engine::Chromium {
        ctx.skip("only Chromium's driver emulates touch input");
        return Ok(());
    }
    let lab = lab::open(ctx, "seed 7\nplace a: ring, 6 nodes, 20 vnodes\nload 500 keys\n")?;
    let ring = "[data-role='ring']";
    lab.ctx.window.find(ring)?;
    let measure = |selector: &str| -> Result<[f64; 3], String> {
        let found = lab.ctx.window.run(MEASURE_ELEMENT, &[selector.into()])?;
        let number =
            |at: usize| found[at].as_f64().ok_or_else(|| format!("invalid bounds: {found}"));
        Ok([number(0)?, number(1)?, number(2)?])
    };
    let [x, y, width] = measure(ring)?;
    let drag_path = |from: (f64, f64), to: (f64, f64)| -> Vec<ViewportPoint> {
        let at = |step: f64| ViewportPoint {
            x: from.0 + (to.0 - from.0) * step,
            y: from.1 + (to.1 - from.1) * step,
        };
        (0..=8).map(|step| at(f64::from(step) / 8.0)).collect()
    };
    let listen = "window.touched = 0; window.cancelled = 0;
        addEventListener('pointerdown', (event) => (touched += event.pointerType === 'touch'), true);
        addEventListener('pointercancel', () => (cancelled += 1), true);";
    lab.ctx.window.run(listen, &[])?;
    // Pinch vertically, where the browser would otherwise scroll.
    let (near, far) = (width * 0.1, width * 0.45);
    let pinch_out =
        [drag_path((x, y - near), (x, y - far)), drag_path((x, y + near), (x, y + far))];
    lab.ctx.window.touch(&pinch_out)?;
    ensure(lab.ctx.window.run("return touched", &[])? != 0, "no touch reached the page")?;
    let zoom = |lab: &lab::LabPage<'_, '_>| -> Result<f64, String> {
        let script = "return parseFloat(document.querySelector('[data-role=zoom]').textContent)";
        Ok(lab.ctx.window.run(script, &[])?.as_f64().unwrap_or(1.0))
    };
    lab.wait_for("the ring to zoom in", |lab| Ok(zoom(lab)? >= 3.0))?;
    let pinch_in = [drag_path((x - far, y), (x - near, y)), drag_path((x + far, y), (x + near, y))];
    for _ in 0..3 {
        lab.ctx.window.touch(&pinch_in)?;
    }
    lab.wait_for("the ring to zoom out", |lab| Ok(zoom(lab)? < 1.5))?;
    lab.ctx.window.click("[data-role='fault-remove']")?;
    let [node_x, node_y, _] = measure("[data-node='a.n2'] .picture-box")?;
    lab.ctx.window.touch(&[vec![ViewportPoint { x: node_x, y: node_y }]])?;
    lab.wait_for_scenario_text("leave n2")?;
    let cancelled = lab.ctx.window.run("return cancelled", &[])?;
    ensure(cancelled == 0, format!("the browser cancelled {cancelled} touch pointers"))
}

pub(super) fn rewind_cancels_pending_seek(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, SLOW_SCENARIO)?;
    // `preparing` is the progress indicator shown while a placement is being computed.
    let is_preparing = |lab: &lab::LabPage<'_, '_>| {
        Ok(!lab.ctx.window.find_all("[data-role='preparing']")?.is_empty())
    };
    lab.wait_for("the initial placement to finish", |lab| {
        is_preparing(lab).map(|is_preparing| !is_preparing)
    })?;
    // Seeking to the end is slow; rewinding must not wait for it.
    lab.ctx.window.run("document.querySelector('[data-role=playhead]').focus()", &[])?;
    lab.ctx.window.key("End")?;
    lab.wait_for("the progress indicator", is_preparing)?;
    lab.ctx.window.click("[data-role='to-start']")?;
    lab.wait_for("the progress indicator to disappear", |lab| {
        is_preparing(lab).map(|is_preparing| !is_preparing)
    })
}

pub(super) fn compares_strategies(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, PLACEMENT_SCENARIO)?;
    lab.ctx.window.click("[data-role='compare-start']")?;
    lab.wait_for("a row for each strategy", |lab| {
        Ok(lab.ctx.window.find_all(".compare-table tbody tr")?.len() == 4)
    })?;
    let filled = "return [...document.querySelectorAll('.compare-table td')].every((cell) => cell.textContent)";
    ensure(lab.ctx.window.run(filled, &[])? == true, "a cell is empty")?;
    let first_row_name = "document.querySelector('.compare-table tbody tr').dataset.placement";
    // Column 6 is memory use, where `d` wins because jump hashing needs no lookup table.
    lab.ctx.window.run("document.querySelectorAll('[data-role=compare-sort]')[6].click()", &[])?;
    lab.wait_for("the rows to sort by memory", |lab| {
        Ok(lab.ctx.window.run(&format!("return {first_row_name}"), &[])? == "d")
    })?;
    let export_markdown = "
        const create = URL.createObjectURL;
        URL.createObjectURL = (blob) => { blob.text().then((text) => (window.exported = text)); return create.call(URL, blob); };
        document.querySelector('[data-role=compare-markdown]').click();";
    lab.ctx.window.run(export_markdown, &[])?;
    lab.ctx.window.wait_until("(window.exported || '').startsWith('| name | strategy |')")?;
    // `compare-all` adds `place` statements for the other strategies.
    lab.ctx.window.click("[data-role='compare-all']")?;
    lab.wait_for_scenario_text("place    maglev: maglev")
}

pub(super) fn looks_up_key_owner(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, PLACEMENT_SCENARIO)?;
    // The `where` section holds the key lookup form.
    lab.expand_section("where")?;
    lab.ctx.window.click("[data-role='lookup-key']")?;
    lab.ctx.window.type_text("user:42")?;
    // One result per placement, plus five for the routing rules of real systems such as Cassandra.
    lab.wait_for("the key's owners", |lab| {
        Ok(lab.ctx.window.find_all("[data-role='lookup-result']")?.len() == 9)
    })?;
    // Cluster 0 is placement `a`.
    let owners_match = "const owner = document.querySelector(`[data-role=lookup-result][data-strategy=a]`).dataset.owner;
        return !!owner && document.querySelector('[data-cluster=\"0\"][data-owner]')?.dataset.owner === owner";
    lab.wait_for("the same owner on the stage", |lab| {
        Ok(lab.ctx.window.run(owners_match, &[])? == true)
    })
}

const UPLOAD_FILE: &str = "
    const field = document.querySelector('[data-role=missing-file] [data-role=file]');
    const files = new DataTransfer();
    files.items.add(new File([arguments[0]], 'users.csv'));
    field.files = files.files;
    field.dispatchEvent(new Event('change', { bubbles: true }));";

pub(super) fn imports_and_caches_key_file(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, KEY_FILE_SCENARIO)?;
    lab.ctx.window.run("caches.delete('shardlab-files')", &[])?;
    lab.ctx.window.find("[data-role='missing-file']")?;
    lab.ctx.window.run(UPLOAD_FILE, &["".into()])?;
    lab.wait_for("the empty-file notice", |lab| notice_contains(lab, "is empty"))?;
    lab.ctx
        .window
        .run(UPLOAD_FILE, &["id,user id\n1,ann\n2,\"bob, \"\"the\n2nd\"\"\"\n3,carol\n".into()])?;
    lab.wait_for("the import notice", |lab| notice_contains(lab, "3 keys"))?;
    lab.wait_for("the missing-file prompt to close", |lab| {
        Ok(lab.ctx.window.find_all("[data-role='missing-file']")?.is_empty())
    })?;
    lab.ctx.window.reload()?;
    lab.wait_until_open()?;
    let is_cached = lab.ctx.window.run_async(HAS_CACHED_FILE, &[])? == true;
    ensure(is_cached, "the imported file is not in Cache Storage after a reload")?;
    let shows_keys =
        "return document.querySelector('[data-role=key-overview]')?.textContent.includes('3 keys')";
    lab.wait_for("the cached file", |lab| Ok(lab.ctx.window.run(shows_keys, &[])? == true))
}

pub(super) fn switches_key_column(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open_with_params(
        ctx,
        "place jump, 4 nodes\nat 1s join n5\nvary nodes 2 3\n",
        "&view=results",
    )?;
    let window = lab.ctx.window;
    lab.expand_section("keys")?;
    window.find("[data-role='keys'] [data-role='file']")?;
    let rows: Vec<String> = (0..99).map(|row| format!("{row},t\n")).collect();
    window.run(
        &UPLOAD_FILE.replace("missing-file", "keys"),
        &[format!("id,tenant\n{}", rows.concat()).into()],
    )?;
    // Each case is a button's position, the CSV column that it makes the key, and the expected
    // start of the displayed peak-to-mean load. `vary` runs the scenario with two and with three
    // initial nodes, and `curves` shows the results. `cell` is the result for three, which become
    // four after the join. All rows share one tenant, so that key puts 4 times the mean on a node.
    for (position, column, load_prefix) in [(2, "tenant", "4"), (1, "id", "1.")] {
        let button = format!("[data-role='columns'] button:nth-of-type({position})");
        window.find(&button)?;
        window.run("document.querySelector(arguments[0]).click()", &[button.as_str().into()])?;
        lab.wait_for_scenario_text(&format!("column \"{column}\""))?;
        window.find(&format!("{button}[aria-pressed='true']"))?;
        let cell = "document.querySelector('[data-role=curves] [data-value=\"3\"] td')";
        window.wait_until(&format!("{cell}?.textContent.startsWith('{load_prefix}')"))?;
    }
    // Key movements are shown regardless of the playhead.
    lab.rewind()?;
    window.find(".results [data-role='moves']").map(drop)
}

/// The ID generator lab's card, which lists the latest generated IDs, fits its container on narrow
/// screens. The markup calls such a card a *sheet*.
pub(super) fn id_card_is_not_clipped(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let overflow =
        "const bottom = css => document.querySelector(css).getBoundingClientRect().bottom;
        return bottom('[data-sheet=ids]') - bottom('.sheets')";
    // Firefox clamps its window to 500 pixels, which is wide enough for two narrow cards.
    for width in [390, 500] {
        ctx.window.resize(width, 800)?;
        // The totals grow as nodes generate IDs, so open the example paused at 3 s.
        ctx.open("#gallery=ids-shard-inside&at=3000000")?;
        // Wait until the first card lists eight machines.
        ctx.window.find("[data-sheet='ids']:first-child [data-node$='n8']")?;
        let clipped_px = ctx.window.run(overflow, &[])?.as_f64().unwrap_or(f64::NAN);
        ensure(
            clipped_px <= 0.0,
            format!("at width {width}, {clipped_px} pixels of the card are cut off"),
        )?;
    }
    ctx.window.resize(1400, 900)
}

const HAS_CACHED_FILE: &str =
    "const hasFile = async () => (await (await caches.open('shardlab-files')).keys()).length > 0;
    return await Promise.race([hasFile(), new Promise(resolve => setTimeout(resolve, 10000, false))]);";

fn notice_contains(lab: &lab::LabPage<'_, '_>, content: &str) -> Result<bool, String> {
    let script =
        "return document.querySelector('[data-role=notice]').textContent.includes(arguments[0])";
    Ok(lab.ctx.window.run(script, &[content.into()])? == true)
}

pub(super) fn supports_keyboard(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, PLACEMENT_SCENARIO)?;
    lab.ctx.window.run("document.querySelector('[data-role=fault-add]').focus()", &[])?;
    lab.ctx.window.key("Enter")?;
    lab.wait_for_scenario_text("join n5\n")?;
    let node = "document.querySelector(\"[data-role=machine][data-node='a.n3']\").focus()";
    lab.ctx.window.run(node, &[])?;
    lab.ctx.window.key("Enter")?;
    lab.ctx.window.find("[data-role='placement-node-panel'][data-node='a.n3']")?;
    lab.ctx.window.run("document.querySelector('[data-role=weight]').focus()", &[])?;
    lab.ctx.window.key("ArrowRight")?;
    lab.wait_for_scenario_text("weight n3 1.25")?;
    // This control steps through the keys; its ARIA value describes the current one.
    lab.ctx.window.run("document.querySelector('[data-role=key-navigation]').focus()", &[])?;
    let script = "return document.querySelector('[data-role=key-navigation]').getAttribute('aria-valuetext')";
    let value_text = |lab: &lab::LabPage<'_, '_>| {
        lab.ctx.window.run(script, &[]).map(|content| content.to_string())
    };
    lab.wait_for("a key's owner and replicas", |lab| {
        let content = value_text(lab)?;
        Ok(content.contains(" of the ring, on n") && content.contains("replicas on n"))
    })?;
    let first = value_text(&lab)?;
    lab.ctx.window.key("ArrowRight")?;
    lab.wait_for("the next key", |lab| Ok(value_text(lab)? != first))?;
    // The current key is also marked in the first placement's diagram.
    lab.ctx.window.find("[data-cluster='0'] .key-owner").map(drop)
}

pub(super) fn decodes_id(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, "ids a: snowflake, 3 nodes, 1000/s each, 100 ids")?;
    lab.expand_section("ids")?;
    lab.ctx.window.click("[data-role='id']")?;
    // A Twitter Snowflake ID, whose high bits hold its creation time.
    lab.ctx.window.type_text("1541815603606036480")?;
    let shows_date = "return document.querySelector('[data-role=id-decoded]')?.textContent.includes('2022-06-28')";
    lab.wait_for("the decoded timestamp", |lab| Ok(lab.ctx.window.run(shows_date, &[])? == true))?;
    super::accessibility::audit_both_themes(ctx)
}
