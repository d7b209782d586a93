//! Examples whose last frame looks healthy end on the moment that proves their answer.

use super::lab::LabPage;
use super::{TestContext, accessibility, ensure, export};
use crate::paths;

const STAGE_TOP: &str = "return document.querySelector('.stage-side').getBoundingClientRect().top";

/// Opens a gallery example, such as `raft/raft-election`, and presses End.
fn open_at_end<'a, 'b>(
    ctx: &'a mut TestContext<'b>,
    example: &str,
) -> Result<LabPage<'a, 'b>, String> {
    let text = paths::read(&paths::root().join(format!("static/scenarios/{example}.lab")))?;
    ctx.open_as_new_visitor(&format!("#{}&at=0", shardlab::session::encode_link(&text)))?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    let top = lab.ctx.window.run(STAGE_TOP, &[])?;
    lab.focus_and_press("[data-role=to-start]", "End")?;
    lab.ctx.window.find("[data-role=answer-details]")?;
    ensure(lab.ctx.window.run(STAGE_TOP, &[])? == top, "the results moved the stage")?;
    lab.ctx.window.find(".lab.no-inspector")?;
    Ok(lab)
}

pub(super) fn examples_end_on_their_evidence(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = open_at_end(ctx, "commit/commit-saga")?;
    lab.wait_for_text("[data-role=sequence]", "COMPENSATE")?;

    let lab = open_at_end(ctx, "raft/raft-bug-stale-append")?;
    lab.wait_for_text(".claims", "n3 truncates its log")?;
    lab.ctx.window.find("[data-card=n3][data-evidence]")?;
    lab.ctx.window.find("[data-card=n3] .board-cells [data-evidence]")?;

    lab.wait_for_text("[data-role=key-events]", "n1 becomes leader in term 2")?;
    lab.ctx.window.click("[data-role=key-events] button")?;
    lab.wait_for("the quoted election", |lab| Ok(lab.time_micros()? / 1_000 == 921))?;

    // The second cluster continues below the stage, which must say so.
    let lab = open_at_end(ctx, "sql/sql-throttling")?;
    lab.ctx.window.wait_until(
        "!CSS.supports('timeline-scope: --a') || \
         getComputedStyle(document.querySelector('.stage-view'), '::after').visibility === 'visible'",
    )?;

    // Only the variant with four vnodes is this uneven.
    let lab = open_at_end(ctx, "ring/vnodes-curve")?;
    lab.wait_for_text(".claims", "0.41")?;

    let lab = open_at_end(ctx, "shards/shards-join")?;
    lab.wait_for_text(".claims", "17 ms")?;
    lab.ctx.window.find("[data-role=caption][data-time^=Earlier]")?;
    lab.wait_for("the three shards that moved to the new group", |lab| {
        Ok(lab.ctx.window.find_all("[data-group=g4][data-evidence]")?.len() == 3)
    })?;

    let lab = open_at_end(ctx, "sql/sql-geo-oracle")?;
    lab.wait_for_text(".claims", "5.25 ms")?;
    lab.wait_for_text(".claim-earlier", "104 ms")?;
    lab.wait_for_text("[data-role=what-if-sentence]", "“Median statement” falls")?;
    lab.ctx.window.find(".strip .earlier")?;

    // The claim is about the median, so the first chart does not show the usual p99.
    let lab = open_at_end(ctx, "transactions/txn-replicas-price")?;
    lab.wait_for_text(".results figure.chart h3", "Latency, p50")?;
    lab.ctx.window.click("[data-role=all-charts]")?;
    lab.ctx.window.find(".results [data-role=bars]")?;
    accessibility::audit_both_themes(lab.ctx)
}

pub(super) fn holds_shares_and_leaves_a_moment(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = open_at_end(ctx, "raft/raft-log-repair")?;
    ensure(lab.time_micros()? == 2_500_000, "the page does not hold the partition")?;
    lab.ctx.window.find("[data-card=n1]:has([data-look~=differs]) [data-evidence]")?;

    lab.ctx.window.run(export::CAPTURE_DOWNLOADS, &[])?;
    lab.ctx.window.click("[data-role=share]")?;
    lab.ctx.window.click("[data-role=share-image]")?;
    // The image takes about 1 MB, and a blank one compresses far better.
    lab.ctx.window.wait_until("window.downloads.some(image => image.size > 300000)")?;

    lab.focus_and_press("[data-role=to-start]", "End")?;
    lab.wait_for("the real end, without highlights", |lab| {
        Ok(lab.time_micros()? == 6_000_000
            && lab.ctx.window.find_all("[data-evidence]")?.is_empty())
    })
}
