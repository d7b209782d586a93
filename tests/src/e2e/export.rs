//! Browser tests of exporting a scenario, and of exporting the stage as an image.

use super::{RING_SCENARIO, TestContext, ensure, lab};

pub(super) const CAPTURE_DOWNLOADS: &str = "window.downloads = [];
    const createUrl = URL.createObjectURL.bind(URL);
    URL.createObjectURL = blob => { window.lastBlob = blob; return createUrl(blob); };
    HTMLAnchorElement.prototype.click = function () {
        if (!this.download) return;
        const inline = /^data:([^;,]+)/.exec(this.href);
        window.downloads.push({
            name: this.download,
            type: inline ? inline[1] : window.lastBlob.type,
            size: inline ? this.href.length : window.lastBlob.size,
        });
    };";

/// Takes a menu entry, a file name and a minimum size. Returns the download's MIME type, followed
/// by `large-enough` if it exceeds that size.
const CLICK_EXPORT: &str = "const menu = document.querySelector(\"button[aria-label='Menu']\");
    if (menu.ariaExpanded !== 'true') menu.click();
    const waitFor = async (probe) => {
        for (let tries = 0; tries < 600; tries++) {
            const found = probe();
            if (found) return found;
            await new Promise(resolve => setTimeout(resolve, 100));
        }
    };
    const entry = await waitFor(() =>
        [...document.querySelectorAll('button')].find(button => button.textContent.trim() === arguments[0]));
    if (!entry) return 'no entry ' + arguments[0];
    entry.click();
    const last = await waitFor(() => window.downloads.findLast(download => download.name === arguments[1]));
    if (last) return last.type + ' ' + (last.size > arguments[2] ? 'large-enough' : 'too-small');
    return 'no matching download: ' + JSON.stringify(window.downloads);";

pub(super) fn exports_scenario_and_images(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING_SCENARIO)?;
    lab.pause()?;
    lab.ctx.window.run(CAPTURE_DOWNLOADS, &[])?;
    for (entry, name, min_bytes, mime_type) in [
        ("Scenario as text", "scenario.lab", 100, "text/plain"),
        ("Image as SVG", "shardlab.svg", 2_000, "image/svg+xml"),
        ("Image as PNG", "shardlab.png", 5_000, "image/png"),
    ] {
        let args = [entry.into(), name.into(), min_bytes.into()];
        let result = lab.ctx.window.run_async(CLICK_EXPORT, &args)?;
        let result = result.as_str().unwrap_or_default().to_owned();
        ensure(result == format!("{mime_type} large-enough"), format!("{entry}: {result}"))?;
    }
    Ok(())
}

pub(super) fn exports_logs(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, super::raft::RAFT_SCENARIO)?;
    // Seek by clicking the middle of the timeline.
    lab.ctx.window.click_center(".lanes")?;
    lab.wait_for("the seek to finish", |lab| Ok(lab.time_micros()? > 0))?;
    lab.ctx.window.run(CAPTURE_DOWNLOADS, &[])?;
    let min_bytes = 2_000;
    let args = ["Image as SVG".into(), "shardlab.svg".into(), min_bytes.into()];
    lab.ctx.window.run_async(CLICK_EXPORT, &args)?;
    // The SVG must parse and contain every log cell, the machines' names, the scenario's title
    // ("Five agree") and the legend that explains the cells.
    // A parsed document inherits the page's Content-Security-Policy, which would report its styles.
    let script =
        "const markup = (await window.lastBlob.text()).replaceAll(' style=', ' data-style=')
            .replace(/<style.*?<.style>/s, '');
        const picture = new DOMParser().parseFromString(markup, 'image/svg+xml');
        const cellCount = root => root.querySelectorAll('.board-cells > [role=button]').length;
        const text = picture.documentElement.textContent;
        return [picture.querySelector('parsererror') === null,
            cellCount(picture) === cellCount(document) && cellCount(picture) > 4,
            ['n1', 'n5'].every(name => text.includes(name)),
            text.includes('Five agree'),
            ['term ', 'committed'].every(label => text.includes(label))]";
    let drawn = lab.ctx.window.run_async(script, &[])?;
    ensure(
        drawn == serde_json::json!([true, true, true, true, true]),
        format!("logs, title or labels are not drawn: {drawn}"),
    )
}
