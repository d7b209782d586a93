//! Browser tests of scripted statements in the statements view.
//!
//! Most tests first click the center of the timeline, which seeks past the statements that create
//! and fill the table. `ann` and `bob` are scripted clients; the editor runs statements as `you`.
//! `.lanes` is the timeline.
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

const EDITOR: &str =
    "document.querySelector('[data-role=sql-editor] .code-editor-host')?.shadowRoot";

fn open<'a, 'b>(ctx: &'a mut TestContext<'b>, text: &str) -> Result<lab::LabPage<'a, 'b>, String> {
    lab::open_with_params(ctx, text, "&view=statements")
}

/// Replaces the text of the open editor, as pasting would.
pub(super) fn write(lab: &lab::LabPage<'_, '_>, text: &str) -> Result<(), String> {
    let window = lab.ctx.window;
    window.find("[data-role=sql-editor] [data-role=code-editor][data-ready]")?;
    window.run(&format!("{EDITOR}.querySelector('.cm-content').focus()"), &[])?;
    window.key("Control+a")?;
    window.key("Backspace")?;
    // Each typed key would wait for a frame of the running simulation.
    window.run("document.execCommand('insertText', false, arguments[0])", &[text.into()]).map(drop)
}

/// Opens the editor, and runs `text` in it.
pub(super) fn write_statement(lab: &lab::LabPage<'_, '_>, text: &str) -> Result<(), String> {
    lab.ctx.window.click("[data-role=sql-write]")?;
    write(lab, text)?;
    lab.ctx.window.key("Control+Enter")
}

fn wait_in_editor(lab: &lab::LabPage<'_, '_>, selector: &str, text: &str) -> Result<(), String> {
    lab.ctx.window.wait_until(&format!(
        "{EDITOR}?.querySelector('{selector}')?.textContent.includes('{text}')"
    ))
}

pub(super) fn runs_queries(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = open(ctx, SQL_SCENARIO)?;
    lab.ctx.window.click_center(".lanes")?;
    lab.wait_for_text("[data-role=sql-tables]", "90 rows")?;
    for (mistake, error) in
        [("slect 1", "did you mean \"SELECT\""), ("select m from t", "\"m\" does not exist")]
    {
        write_statement(&lab, mistake)?;
        wait_in_editor(&lab, ".cm-runError-message", error)?;
        ensure(!lab.scenario_text()?.contains(mistake), "invalid SQL was added to the scenario")?;
    }
    write_statement(&lab, "select count(*) from t where id > 30")?;
    lab.wait_for_scenario_text("you: run \"select count(*) from t where id > 30\"")?;
    lab.wait_for("the result", |lab| {
        let script = "return document.querySelector('[data-role=sql-result] td')?.textContent";
        Ok(lab.ctx.window.run(script, &[])? == "60")
    })?;
    let asked = lab.ctx.window.find_all("[data-role=sql-pane] .rows-asked")?.len();
    ensure(asked == 3, format!("{asked} of three shards are drawn as asked"))?;
    // An error that depends on the rows is a result.
    write_statement(&lab, "select 1 / (n - 7) from t")?;
    lab.wait_for_text("[data-role=sql-statement]", "division by zero")?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit_both_themes(ctx)
}

pub(super) fn compares_shard_keys_and_plans(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = open(ctx, SQL_SCENARIO)?;
    let window = &lab.ctx.window;
    window.click_center(".lanes")?;
    lab.wait_for_text("[data-role=sql-tables]", "90 rows")?;
    // Tab completes the keyword `select`.
    window.click("[data-role=sql-write]")?;
    write(&lab, "sel")?;
    wait_in_editor(&lab, ".cm-completionLabel", "select")?;
    // CodeMirror ignores a key that follows its suggestions too closely to be an answer to them.
    window.run_async("await new Promise(resolve => setTimeout(resolve, 200))", &[])?;
    window.key("Tab")?;
    window.type_text(" id from t where n = 7")?;
    window.key("Control+Enter")?;
    // `sql-list` is the history of executed statements.
    lab.wait_for_text("[data-role=sql-list]", "select id from t where n = 7")?;
    lab.focus_and_press("[data-table=t]", "ArrowDown")?;
    lab.wait_for_text("[data-role=sql-pane]:first-child dl", "shards asked3")?;
    lab.wait_for_text("[data-role=sql-pane]:last-child dl", "shard asked1")?;
    window.click("[data-role=what-if-keep]")?;
    window.click("[data-role=sql-show-plan]")?;
    lab.wait_for_text("[data-role=sql-plan]", "(1 of 3)")?;
    write_statement(&lab, "select count(*) from t a join t b on a.id = b.n")?;
    // This button reruns the query with a join strategy that the planner rejected.
    window.click("[data-role=sql-force]")?;
    lab.wait_for_text("[data-role=sql-plan]", "join_strategy forces")?;
    let focus = window.run("return document.activeElement.id", &[])?;
    ensure(focus == "selected-statement", "focus was lost when the button disappeared")?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit(ctx)
}

pub(super) fn pages_large_result_and_imports_schema(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let lab = open(ctx, SQL_SCENARIO)?;
    lab.ctx.window.click_center(".lanes")?;
    write_statement(&lab, "select i from generate_series(1, 1000000) as i")?;
    lab.wait_for_text("[data-role=sql-row-range]", "Rows 1 to 8 of 1,000,000")?;
    lab.ctx.window.click("[data-page=Last]")?;
    lab.wait_for_text("[data-role=sql-result] td", "1000000")?;
    write(
        &lab,
        "create table shop (id int, owner int); select create_distributed_table('shop', 'owner')",
    )?;
    lab.ctx.window.click("[data-role=sql-use-tables]")?;
    lab.wait_for_text("[data-role=sql-tables]", "owner, using citus")?;
    // Another shard key keeps Citus's hash function, so the table can stay colocated with others.
    lab.focus_and_press("[data-table=shop]", "Home")?;
    lab.wait_for_text("[data-role=sql-tables]", "of id, using citus")
}

pub(super) fn follows_a_write(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = open(ctx, SQL_SCENARIO)?;
    let window = &lab.ctx.window;
    window.click_center(".lanes")?;
    lab.wait_for_text("[data-role=sql-tables]", "90 rows")?;
    write_statement(&lab, "insert into t select i, i from generate_series(91, 190) i")?;
    lab.wait_for_text("[data-role=sql-tables]", "190 rows")?;
    window.click("[data-role=sql-close]")?;
    // Seeking into the INSERT takes its rows back, but keeps its timeline on screen.
    window.click("[data-role=sql-show-trace]")?;
    window.click("[data-span=fsync]")?;
    window.find("[data-span=fsync][aria-current]")?;
    lab.wait_for_text("[data-role=sql-tables] summary", "t90 rows")?;
    lab.wait_for_text("[data-role=sql-source]", "generate_series(91, 190)")?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit_both_themes(ctx)
}

pub(super) fn cancels_long_statement(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = open(ctx, SQL_SCENARIO)?;
    let window = &lab.ctx.window;
    window.click_center(".lanes")?;
    lab.wait_for_text("[data-role=sql-tables]", "90 rows")?;
    // The planner cannot tell that this query exceeds the limit of 200 million processed rows, so
    // it starts running and shows its progress toward that limit.
    let endless = "select count(*) from generate_series(1, 1000000) a where exists \
        (select 1 from generate_series(a, a + 1000000) b where b < 0)";
    write_statement(&lab, endless)?;
    lab.wait_for_text("[data-role=sql-rows-processed]", "The limit is 200")?;
    window.click("[data-role=sql-cancel]")?;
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
    write_statement(&lab, cross_join)?;
    lab.wait_for_text("[data-role=sql-statement]", "work limit of 200000000 rows")
}

/// A scenario opened from a link halts before a slow statement. A dry run in a background worker
/// then finds out how long the statement takes, and the user may run it on the page anyway.
pub(super) fn defers_long_statement_in_link(ctx: &mut TestContext<'_>) -> Result<(), String> {
    // These statements would take hours to run.
    let endless = "every 10ms from 1s until 2900ms bob: run \"select count(*) from generate_series(1, 1000000) a \
        where exists (select 1 from generate_series(a, a + 1000000) b where b < 0)\"\n";
    let lab = open(ctx, &format!("{SQL_SCENARIO}{endless}"))?;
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
    let lab = open(ctx, &format!("{scenario}{long}"))?;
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
    lab.pause()?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit_both_themes(ctx)
}

/// The statements view counts the commits. Returns to the cluster afterwards.
pub(super) fn wait_for_more_commits(lab: &lab::LabPage<'_, '_>, count: u64) -> Result<(), String> {
    let window = lab.ctx.window;
    window.click("[data-role=show-statements]")?;
    window.find("[data-commits]")?;
    let script = "return Number(document.querySelector('[data-commits]').dataset.commits)";
    let commits = || window.run(script, &[]).map(|value| value.as_u64().unwrap_or(0));
    let goal = commits()? + count;
    lab.wait_for(&format!("{goal} commits"), |_| Ok(commits()? >= goal))?;
    window.click("[data-role=show-cluster]")
}
