//! Browser test of a hot key: its diagnosis, the heat map and a cure.

use super::transfers::seek_to_end;
use super::{TestContext, accessibility, lab};

const SCENARIO: &str = r#"sql 4 shards
workload 200/s, "update posts set likes = likes + 1 where id = :k", k hot 80% of 20,
  setup "create table posts (id int primary key, likes int); insert into posts values (1, 0)"
end 2s
"#;

pub(super) fn leads_from_hot_cell_to_cure(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, SCENARIO)?;
    lab.ctx.window.click("[data-role=show-statements]")?;
    seek_to_end(&lab)?;
    lab.wait_for_text("[data-role=sql-diagnosis]", "ask for posts.id = 1")?;
    lab.ctx.window.click("[data-role=sql-show-load]")?;
    lab.wait_for_text("[data-role=sql-heat]", "From 0 to 2")?;
    lab.focus_and_press("[data-role=sql-heat-frame]", "ArrowRight")?;
    lab.wait_for_text("[data-role=sql-heat-keys]", "likes + 1 where id = 1")?;
    lab.ctx.window.click("[data-role=sql-cure]")?;
    lab.wait_for_scenario_text("4 shards, 1 worker")?;
    lab.wait_for_scenario_text("buffer posts")?;
    lab.ctx.window.click("[data-role=undo]")?;
    lab.wait_for_scenario_text("sql 4 shards\n")?;
    let lab::LabPage { ctx } = lab;
    accessibility::audit_both_themes(ctx)
}
