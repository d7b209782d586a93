//! Browser tests of the SQL lab's list of jobs, and of the jobs in its cluster picture.

use super::transfers::seek_to_end;
use super::{TestContext, accessibility, lab};

const TABLE: &str = r#"sql 2 shards, backfill 10/s
at 100ms ann: run "create table t (id int primary key, n int) shard by hash (id)"
at 300ms ann: run "insert into t select i, i from generate_series(1, 4000) i"
"#;
const INDEX: &str = "at 1500ms ann: run \"create index on t (n)\"\nend 2500ms\n";
/// The run ends before the statement times out.
const STUCK_INDEX: &str = "at 1500ms ann: run \"create index on t (n)\"\nend 2s\n";
const STATUS: &str = "[data-role=sql-job-status]";

pub(super) fn shows_a_lagging_gateway(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let reader = "at 1s bob: run \"begin; select count(*) from t\"\n";
    let lab = lab::open(ctx, &format!("{TABLE}{reader}{INDEX}"))?;
    seek_to_end(&lab)?;
    lab.wait_for_text("[data-role=sql-jobs] [aria-current=step]", "delete-only")?;
    lab.wait_for_text("[data-role=sql-job-delays]", "waits for 1 transaction (bob)")?;
    lab.wait_for_text("[data-role=sql-job-leases]", "lags with v1 (no index) and v2")?;
    lab.wait_for_text("[data-role=gateway] text.waiting", "v1+2 no index")?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit_both_themes(ctx)?;

    let lab = lab::open(ctx, &format!("{TABLE}at 1400ms partition n2 | gateway\n{STUCK_INDEX}"))?;
    seek_to_end(&lab)?;
    lab.wait_for_text("[data-role=sql-job-delays]", "waits for Shard 1, which is unreachable")
}

pub(super) fn throttles_and_cancels_a_backfill(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, &format!("{TABLE}{INDEX}"))?;
    seek_to_end(&lab)?;
    lab.wait_for_text("[data-role=gateway] text", "v3 write-only")?;
    lab.wait_for_text("[data-role=shard][data-shard=s1] text", "scan ")?;
    lab.ctx.window.click("[data-role=sql-throttle-job]")?;
    lab.wait_for_scenario_text("alter job 2 throttle 100")?;
    lab.wait_for_text("[data-job='2']", "throttled to 100 rows/s")?;
    lab.focus_and_press("[data-role=sql-cancel-job]", "Enter")?;
    lab.wait_for_scenario_text("cancel job 2")?;
    lab.wait_for_text(STATUS, "cancelled")
}

pub(super) fn merges_shards_without_a_throttle(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, &format!("{TABLE}end 1s\n"))?;
    seek_to_end(&lab)?;
    lab.focus_and_press("[data-role=shard][data-shard=s1]", "Enter")?;
    lab.ctx.window.click("[data-role=sql-merge]")?;
    lab.wait_for_scenario_text("alter cluster merge shard s1 into s0")?;
    lab.wait_for_text("[data-role=sql-jobs] [aria-current=step]", "copy")?;
    lab.ctx.window.click("[data-role=sql-job-rate] option[value=off]")?;
    lab.ctx.window.click("[data-role=sql-throttle-job]")?;
    lab.wait_for_scenario_text("alter job 2 throttle off")?;
    lab.wait_for_text(STATUS, "succeeded")
}
