//! Browser tests of the SQL console.
//!
//! Most tests first click the center of the timeline, which seeks past the statements that create
//! and fill the table. `ann` and `bob` are scripted clients; the console runs statements as `you`.
//! `.lanes` is the timeline, and `sql-lanes` the per-shard latency bars.
//! `window.run` takes a JavaScript function body and its arguments.

use super::{TestContext, accessibility, ensure, lab};

const SQL_SCENARIO: &str = "\
seed     1
sql      3 shards
at 100ms ann: run \"create table t (id int, n int) shard by hash (id)\"
at 200ms ann: run \"insert into t select i, i from generate_series(1, 90) as i\"
end      3s
expect   correct-results
";

pub(super) fn runs_queries(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, SQL_SCENARIO)?;
    lab.ctx.window.click_center(".lanes")?;
    // `sql-tables` has one figure per table.
    lab.wait_for("the rows", |lab| {
        Ok(lab.ctx.window.find_all("[data-role='sql-tables'] figure")?.len() == 1)
    })?;
    let field = "document.querySelector('[data-role=sql-text]')";
    lab.ctx.window.run(&format!("{field}.focus()"), &[])?;
    lab.ctx.window.type_text("slect 1")?;
    lab.ctx.window.key("Control+Enter")?;
    lab.wait_for("the syntax error", |lab| {
        let output =
            lab.ctx.window.run("return document.querySelector('.sql-error')?.textContent", &[])?;
        Ok(output.as_str().is_some_and(|output| output.contains("did you mean \"SELECT\"")))
    })?;
    ensure(!lab.scenario_text()?.contains("slect"), "invalid SQL was added to the scenario")?;
    lab.ctx.window.run(&format!("{field}.value = ''"), &[])?;
    lab.ctx.window.type_text("select count(*) from t where id > 30")?;
    lab.ctx.window.key("Control+Enter")?;
    lab.wait_for_scenario_text("you: run \"select count(*) from t where id > 30\"")?;
    lab.wait_for("the result", |lab| {
        let script = "return document.querySelector('[data-role=sql-result] td')?.textContent";
        Ok(lab.ctx.window.run(script, &[])? == "60")
    })?;
    // The size of table `t`, summed over all shards.
    lab.wait_for_text("[data-role=sql-bytes]", "1.44 kB total")?;
    let lanes = lab.ctx.window.find_all("[data-role='sql-lanes'] li")?.len();
    ensure(lanes == 3, format!("{lanes} lanes for three shards"))?;
    // A rejected statement takes no simulated time but must still appear last.
    type_and_press(&lab, "select m from t", "Control+Enter")?;
    lab.wait_for_text("[data-role=sql-statement]", "column \"m\" does not exist")?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit_both_themes(ctx)
}

fn type_and_press(lab: &lab::LabPage<'_, '_>, text: &str, key: &str) -> Result<(), String> {
    lab.ctx.window.run(
        "const it = document.querySelector('[data-role=sql-text]'); it.value = ''; it.focus()",
        &[],
    )?;
    lab.ctx.window.type_text(text)?;
    lab.ctx.window.key(key)
}

pub(super) fn compares_shard_keys_and_plans(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, SQL_SCENARIO)?;
    let window = &lab.ctx.window;
    window.click_center(".lanes")?;
    lab.wait_for_text("[data-role=sql-tables]", "90 rows")?;
    // Tab completes the keyword `select`.
    type_and_press(&lab, "sel", "Tab")?;
    window.type_text(" id from t where n = 7")?;
    window.key("Control+Enter")?;
    // `sql-list` is the history of executed statements.
    lab.wait_for_text("[data-role=sql-list]", "select id from t where n = 7")?;
    // Open the "Change shard key" menu, which has one button per column, and choose `n`. This
    // reruns the query, which now reads one shard instead of three.
    window.click("[data-role=sql-rekey] summary")?;
    window.click("[data-role=sql-rekey] button:nth-child(2)")?;
    // `sql-compared` shows the costs before and after; `mark` highlights the changed plan steps.
    lab.wait_for_text("[data-role=sql-compared] td", "3 → 1")?;
    lab.wait_for_text("[data-role=sql-plan] mark", "(1 of 3)")?;
    type_and_press(&lab, "select count(*) from t a join t b on a.id = b.n", "Control+Enter")?;
    // This button reruns the query with a join strategy that the planner rejected.
    window.click("[data-role=sql-force]")?;
    lab.wait_for_text("[data-role=sql-plan] mark", "join_strategy forces")?;
    // Focus should fall back to the SQL panel, which has `data-sheet="sql"`.
    let focus = window.run("return document.activeElement.dataset.sheet", &[])?;
    ensure(focus == "sql", "focus was lost when the button disappeared")?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit(ctx)
}

pub(super) fn pages_large_result_and_imports_schema(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let lab = lab::open(ctx, SQL_SCENARIO)?;
    lab.ctx.window.click_center(".lanes")?;
    type_and_press(&lab, "select i from generate_series(1, 1000000) as i", "Control+Enter")?;
    lab.wait_for_text("[data-role=sql-row-range]", "Rows 1 to 8 of 1,000,000")?;
    lab.ctx.window.click("[data-page=Last]")?;
    lab.wait_for_text("[data-role=sql-result] td", "1000000")?;
    type_and_press(
        &lab,
        "create table shop (id int, owner int); select create_distributed_table('shop', 'owner')",
        "Control+Enter",
    )?;
    lab.wait_for_text("[data-role=sql-tables]", "owner, using citus")?;
    // Change the shard key to the first column, `id`. This keeps Citus's hash function, so the
    // table can stay colocated with others.
    lab.ctx.window.click("[data-role=sql-rekey] summary")?;
    lab.ctx.window.click("[data-role=sql-rekey] button")?;
    lab.wait_for_text("[data-role=sql-tables]", "of id, using citus")
}

pub(super) fn fills_tables_and_follows_a_write(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, SQL_SCENARIO)?;
    let window = &lab.ctx.window;
    window.click_center(".lanes")?;
    lab.wait_for_text("[data-role=sql-tables]", "90 rows")?;
    for rows in ["190 rows", "290 rows"] {
        window.click("[data-role=fill-tables]")?;
        lab.wait_for_text("[data-role=sql-tables]", rows)?;
        lab.wait_for_text("[data-role=fill-tables]", "Fill tables")?;
    }
    // Seeking into the INSERT takes its rows back, but keeps its trace on screen.
    window.click("[data-span=fsync]")?;
    window.find("[data-span=fsync][aria-current]")?;
    lab.wait_for_text("[data-role=sql-tables]", "190 rows")?;
    lab.wait_for_text("[data-role=sql-statement]", "generate_series(191, 290)")?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit_both_themes(ctx)
}

pub(super) fn cancels_long_statement(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, SQL_SCENARIO)?;
    let window = &lab.ctx.window;
    window.click_center(".lanes")?;
    lab.wait_for_text("[data-role=sql-tables]", "90 rows")?;
    // A script of several statements is imported all or nothing. This one fails as `t` exists.
    type_and_press(&lab, "create table u (id int); create table t (id int)", "Control+Enter")?;
    lab.wait_for_text(".sql-error", "No statements were run")?;
    // The planner cannot tell that this query exceeds the limit of 200 million processed rows, so
    // it starts running and shows its progress toward that limit.
    let endless = "select count(*) from generate_series(1, 1000000) a where exists \
        (select 1 from generate_series(a, a + 1000000) b where b < 0)";
    type_and_press(&lab, endless, "Control+Enter")?;
    lab.wait_for_text("[data-role=sql-rows-processed]", "The limit is 200")?;
    window.key("Escape")?;
    lab.wait_for("the cancellation", |lab| {
        Ok(lab.ctx.window.find_all("[data-role=sql-long-running]")?.is_empty())
    })?;
    ensure(
        !lab.scenario_text()?.contains("exists"),
        "the cancelled statement was added to the scenario",
    )?;
    // An oversized cross join is rejected up front.
    let cross_join =
        "select count(*) from generate_series(1, 1000000) a, generate_series(1, 1000000) b";
    type_and_press(&lab, cross_join, "Control+Enter")?;
    lab.wait_for_text("[data-role=sql-statement]", "work limit of 200000000 rows")
}

/// A scenario opened from a link halts before a slow statement. A dry run in a background worker
/// then finds out how long the statement takes, and the user may run it on the page anyway.
pub(super) fn defers_long_statement_in_link(ctx: &mut TestContext<'_>) -> Result<(), String> {
    // These statements would take hours to run.
    let endless = "every 10ms from 1s until 2900ms bob: run \"select count(*) from generate_series(1, 1000000) a \
        where exists (select 1 from generate_series(a, a + 1000000) b where b < 0)\"\n";
    let lab = lab::open(ctx, &format!("{SQL_SCENARIO}{endless}"))?;
    // The statement takes a few milliseconds to reach the gateway and obtain a snapshot.
    lab.wait_for_text("[data-role=halted]", "halted before a slow statement at 1.00")?;
    lab.wait_for_text("[data-role=halted] [data-role=sql-rows-processed]", "The limit is 200")?;
    lab.ctx.window.click("[data-role=halted] [data-role=sql-cancel]")?;
    // With the dry run cancelled, the notice can only warn that the statement blocks the page.
    lab.wait_for_text("[data-role=halted]", "until it finishes")?;
    // The run up to the slow statement can still be inspected.
    lab.ctx.window.click_center(".lanes")?;
    lab.wait_for_text("[data-role=sql-tables]", "90 rows")?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit_both_themes(ctx)?;
    let long =
        "at 1s bob: run \"select count(*) from generate_series(1, 40000000) i where i % 8 = 0\"\n";
    // At the default cost per row, the gateway would compute for longer than the run lasts.
    let scenario = SQL_SCENARIO.replace("3s", "2s").replace("3 shards", "3 shards, row 0us");
    let lab = lab::open(ctx, &format!("{scenario}{long}"))?;
    // After the dry run, the notice quotes the slow statement, followed by its result.
    lab.wait_for_text("[data-role=halted]", "”: 5000000")?;
    // The count includes an invariant that is checked without an `expect`.
    lab.wait_for_text("[data-role=halted]", "2 of 2 expectations passed")?;
    lab.ctx.window.click("[data-role=halted] [data-role=sql-run-anyway]")?;
    lab.wait_for("the statement to finish", |lab| {
        Ok(lab.ctx.window.find_all("[data-role=halted]")?.is_empty())
    })?;
    lab.wait_for_text("[data-role=sql-result] td", "5000000")
}

pub(super) fn workload_survives_join_and_leader_crash(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let lab = lab::open(ctx, "sql 2 shards, 3 replicas\nend 20s\n")?;
    let window = &lab.ctx.window;
    super::live_settings::pick(&lab, "Workload", "bank")?;
    lab.wait_for_scenario_text("workload bank")?;
    wait_for_more_commits(&lab, 20)?;
    // The new machine founds a group, for which the cluster splits off a third shard.
    window.click("[data-role=fault-add]")?;
    lab.wait_for_scenario_text("join n7")?;
    lab.wait_for_text("[data-group=g3][data-shard=s2]", "rows")?;
    lab.pause()?;
    // The election can end before a test reacts, so the page itself pauses after the click.
    let pause_after_next_click = "addEventListener('click', () => \
        document.querySelector('[data-role=play]').click(), { once: true })";
    window.click("[data-role=fault-crash]")?;
    window.run(pause_after_next_click, &[])?;
    window.click("[data-role=fault-target][data-leader]")?;
    lab.wait_for_scenario_text("crash n")?;
    lab.wait_for_text("[data-group=g1]", "no leader")?;
    window.click("[data-role=play]")?;
    window.find(".leader[data-replica=s0]")?;
    wait_for_more_commits(&lab, 200)?;
    lab.wait_for_text("[data-role=machine]", "down")?;
    window.click("[data-role=sql-workload-stop]")?;
    lab.wait_for_text("[data-role=sql-workload]", "stopped")?;
    lab.pause()?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit_both_themes(ctx)
}

fn wait_for_more_commits(lab: &lab::LabPage<'_, '_>, count: u64) -> Result<(), String> {
    let script = "return Number(document.querySelector('[data-commits]')?.dataset.commits ?? 0)";
    let commits = || lab.ctx.window.run(script, &[]).map(|value| value.as_u64().unwrap_or(0));
    let goal = commits()? + count;
    lab.wait_for(&format!("{goal} commits"), |_| Ok(commits()? >= goal))
}
