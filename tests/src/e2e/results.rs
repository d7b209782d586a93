//! The results view: summary, charts and parameter sweeps.
//!
//! The stage shows either the nodes or the results. Share links have a URL fragment that starts with `#1.`.
//!
//! The last argument of `open_with_params` holds extra URL parameters. Without any, a scenario that
//! compares clusters or sweeps a parameter opens on its results. In a scenario,
//! `node message 200us` sets the time that a node takes to process one message.
//!
//! The parent module defines *stage* and *verdict*.

use super::{TestContext, accessibility, ensure, lab};

/// Two clusters under the same workload; `far` has one slow link.
const TWO_CLUSTERS_SCENARIO: &str = "\
seed     3
end      4s
network  latency 1ms..2ms
ring     near: 3 nodes
ring     far: 3 nodes
link     far.n1 -> far.n2 latency 5ms
load     50 keys \"k:{n}\"
traffic  c: 60/s, 70% get 30% put
";
/// A parameter sweep (`vary`) over the number of closed-loop clients.
const CLIENT_SWEEP_SCENARIO: &str = "\
seed     3
end      2s
network  latency 1ms
node     message 200us
ring     3 nodes
load     50 keys \"k:{n}\"
traffic  c: closed, 100% get, 2 clients
vary     clients 1 2 4
";

/// One expectation holds and one invariant is violated on purpose.
const VERDICTS_SCENARIO: &str = "\
end      4s
node     message 100us
ring     3 nodes
load     50 keys \"k:{n}\"
at 500ms c1: put x 1
at 1s    caption \"A disk is wiped.\"
at 2s    wipe n1
expect   failed = 0
expect   not durable
";
/// Stores the text of an exported file in `window.downloaded`, and throws to stop the download.
const CAPTURE_DOWNLOAD: &str = "URL.createObjectURL = blob => { blob.text().then(it => (window.downloaded = it)); throw blob; }";

fn eval_string(lab: &lab::LabPage<'_, '_>, script: &str) -> Result<String, String> {
    let content = lab.ctx.window.run(&format!("return {script} ?? ''"), &[])?;
    Ok(content.as_str().unwrap_or_default().to_owned())
}

pub(super) fn shows_summary_and_charts(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open_with_params(ctx, TWO_CLUSTERS_SCENARIO, "")?;
    lab.wait_for("the result", |lab| {
        let content =
            eval_string(lab, "document.querySelector('[data-role=results-summary]')?.textContent")?;
        Ok(content.contains("p99"))
    })?;
    // Arrow keys move the chart's cursor, which announces the value of each cluster.
    let chart_js = "document.querySelector('.chart-hit-area')";
    lab.ctx.window.run(&format!("{chart_js}.focus()"), &[])?;
    for _ in 0..3 {
        lab.ctx.window.key("ArrowRight")?;
    }
    let value_text = eval_string(&lab, &format!("{chart_js}.getAttribute('aria-valuetext')"))?;
    ensure(
        value_text.contains("near ") && value_text.contains("far "),
        format!("a chart reads {value_text:?}"),
    )?;
    // `r` toggles between results and nodes. A `.small` stage is a thumbnail.
    lab.ctx.window.run(&format!("{chart_js}.blur()"), &[])?;
    lab.ctx.window.key("r")?;
    lab.ctx.window.find(".stage:not(.small) [data-role='machine']")?;
    lab.ctx.window.key("r")?;
    // The results compare the clusters with one bar per metric and cluster.
    lab.ctx.window.find("[data-role='bars'] [data-metric] [data-cluster='near']")?;
    // Each export must contain the given fragment of the comparison table, and the share link.
    lab.ctx.window.run(CAPTURE_DOWNLOAD, &[])?;
    for (kind, expected) in [
        ("csv", "\n\"p99\",\"near\",\"0."),
        ("csv", ",\"Cluster comparison ("),
        ("svg", ">near</text>"),
    ] {
        // Open the export menu and choose the format.
        lab.ctx.window.click(".results [data-role='tables-head'] button")?;
        lab.ctx
            .window
            .click(&format!(".results [data-role='tables-head'] [data-role='chart-{kind}']"))?;
        lab.wait_for(kind, |lab| {
            Ok(eval_string(lab, "window.downloaded")
                .is_ok_and(|file| file.contains(expected) && file.contains("#1.")))
        })?;
    }
    Ok(())
}

pub(super) fn marks_best_after_more_seeds(ctx: &mut TestContext<'_>) -> Result<(), String> {
    // Two clusters run bank transfers. `near` is faster, because `far` replicates its writes.
    let text = "end 300ms\ntransfers near: 2 clients, shard-coordinated\ntransfers far: 2 clients, 3 replicas\n";
    let lab = lab::open_with_params(ctx, text, "&view=results")?;
    let window = lab.ctx.window;
    window.find("[data-role='bars'] [data-metric='p50'] [data-cluster='near']")?;
    let marked = window.run("return document.querySelectorAll('.bar.best').length", &[])?;
    ensure(marked == 0, format!("{marked} bars were marked best after only one seed"))?;
    // Rerun with more seeds.
    window.click("[data-role='seed-variance']")?;
    window.find("[data-metric='p50'] .bar.best[data-cluster='near']").map(drop)
}

pub(super) fn exports_a_chart(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open_with_params(
        ctx,
        &format!("{TWO_CLUSTERS_SCENARIO}expect   p99(near) < 20ms\n"),
        "",
    )?;
    // The band shades the expected range.
    lab.ctx.window.find(".chart .series-band")?;
    // An exported line chart includes its title, its legend, the band's description ("expected
    // over the whole run") and the share link.
    lab.ctx.window.run(CAPTURE_DOWNLOAD, &[])?;
    lab.ctx.window.click("figure.chart .chart-head button")?;
    lab.ctx.window.click("figure.chart [data-role='chart-svg']")?;
    lab.ctx.window.wait_until(
        "['Latency, p99', '>near<', 'expected over the', '#1.'].every(it => window.downloaded?.includes(it))",
    )?;
    lab.ctx.window.key("Escape")?;
    accessibility::audit_both_themes(lab.ctx)
}

pub(super) fn hides_verdicts_until_run_ends(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, VERDICTS_SCENARIO)?;
    // Wait for the "Show verdicts now" button and a machine's CPU load.
    lab.ctx.window.find("[data-role='reveal']")?;
    lab.wait_for_text("[data-role=machine]", "CPU")?;
    ensure(
        lab.ctx.window.find_all("[data-verdict]")?.is_empty(),
        "verdicts were shown before the end of the run",
    )?;
    // Sharing shows a notice, which must not move the stage.
    let top = "String(document.querySelector('.stage-side').getBoundingClientRect().top)";
    let before = eval_string(&lab, top)?;
    lab.ctx.window.click("[data-role='share']")?;
    lab.ctx.window.find(".notice")?;
    ensure(eval_string(&lab, top)? == before, "the notice shifted the layout")?;
    // The End key seeks to the end of the run; the rewind button only serves to hold the focus.
    lab.focus_and_press("[data-role=to-start]", "End")?;
    // `good` marks an expectation that holds, and `caught` an expected violation.
    lab.ctx.window.find("[data-verdict='good']")?;
    lab.wait_for_text("[data-verdict='caught']", "violated, as expected")
}

pub(super) fn answers_in_sentences(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, VERDICTS_SCENARIO)?;
    lab.wait_for_text("[data-role=answer]", "The run is in progress.")?;
    lab.ctx.window.click("[data-role=answer-reveal]")?;
    lab.wait_for_text("[data-role=answer]", "Acknowledged writes were not all stored safely")?;
    lab.ctx.window.click("[data-role=answer-details]")?;
    lab.ctx.window.click("[data-verdict=caught] summary")?;
    lab.wait_for_text("[data-role=assertion][open]", "expect not durable")
}

pub(super) fn plots_parameter_sweep(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open_with_params(ctx, CLIENT_SWEEP_SCENARIO, "")?;
    // `curves` shows the sweep's results; a row's `data-value` is its number of clients.
    lab.wait_for("a table row for each value", |lab| {
        Ok(lab.ctx.window.find_all("[data-role='curves'] tr[data-value]")?.len() == 3)
    })?;
    lab.wait_for("the scalability law fit", |lab| {
        let content =
            eval_string(lab, "document.querySelector('[data-role=curves-summary]')?.textContent")?;
        Ok(content.contains("Scalability Law fit"))
    })
}
