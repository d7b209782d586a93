//! The Playground page, the settings form and saved work. No flow here uses the script editor.

use super::lab::LabPage;
use super::live_settings::pick;
use super::{TestContext, accessibility, ensure};

pub(super) fn builds_breaks_and_shares_a_sql_cluster(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_preset(ctx, "sql")?;
    increase(&lab, "Shards", "6")?;
    increase(&lab, "Machines", "5")?;
    increase(&lab, "Clients", "128")?;
    window.click("[data-role=play]")?;
    window.find("[data-role=cluster-picture][data-shards='6'][data-down='0']")?;
    super::sql::wait_for_more_commits(&lab, 5)?;

    window.click("[data-role=add-shard]")?;
    window.find("[data-role=cluster-picture][data-shards='7']")?;
    lab.crash_leader()?;
    let broken_cluster = "[data-role=cluster-picture][data-shards='7'][data-down='1']";
    window.find(broken_cluster)?;

    lab.pause()?;
    window.click("[data-role=share]")?;
    let address = window.address()?;
    let (_, fragment) = address.split_once('#').ok_or("the link has no fragment")?;
    // Opening clears the storage, so the link alone must reproduce the cluster.
    ctx.open_as_new_visitor(&format!("#{fragment}"))?;
    window.find(broken_cluster).map(drop)
}

pub(super) fn explains_conflicts_and_saves_work(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_preset(ctx, "quorum")?;
    pick(&lab, "Read quorum (R)", "3")?;
    wait_for_value(&lab, "Read quorum (R)", "3")?;
    // The declared quorums of two do not fit into one replica.
    pick(&lab, "Replicas (N)", "1")?;
    lab.wait_for_text("[data-role=builder-feedback]", "Not changed")?;
    window.click("[data-role=undo]")?;
    wait_for_value(&lab, "Read quorum (R)", "2")?;
    window.click("[data-role=fault-add]")?;
    wait_for_value(&lab, "Nodes", "6")?;
    accessibility::audit_both_themes(ctx)?;

    window.run("localStorage.setItem('shardlab.work.1', 'corrupt')", &[])?;
    ctx.reopen("#new")?;
    window.find("[data-role=saved]")?;
    ensure(window.find_all("[data-role=saved]")?.len() == 1, "expected one saved scenario")?;
    accessibility::audit_both_themes(ctx)?;
    window.click("[data-role=saved-open]")?;
    let lab = LabPage { ctx };
    window.click("[data-role=toggle-builder]")?;
    wait_for_value(&lab, "Nodes", "6")?;
    window.run("Storage.prototype.setItem = () => { throw new Error('full'); }", &[])?;
    increase(&lab, "Nodes", "7")?;
    lab.wait_for_text("[data-role=save-status]", "Not saved")
}

pub(super) fn adds_and_configures_a_part(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_preset(ctx, "sql")?;
    pick(&lab, "Cache nodes", "")?;
    wait_for_value(&lab, "Cache nodes", "")?;
    window.click("[data-role=part-add]")?;
    wait_for_value(&lab, "Cache nodes", "1")?;
    window.click("[data-section=Cache] [data-control=leases] input")?;
    window.find("[data-control=leases] input:checked")?;
    window.click("[data-role=undo]")?;
    window.find("[data-control=leases] input:not(:checked)")?;
    window.click("[data-role=play]")?;
    lab.wait_for_text("[data-part=Cache] h4", "accounts")?;
    // The note that explains an idle part disappears with the first read.
    window.find("[data-part=Cache]:not(:has(.part-note))")?;
    lab.pause()?;
    accessibility::audit_both_themes(ctx)
}

fn open_preset<'a, 'b>(ctx: &'a mut TestContext<'b>, id: &str) -> Result<LabPage<'a, 'b>, String> {
    ctx.open_as_new_visitor("#new")?;
    ctx.window.click(&format!("[data-preset={id}]"))?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    lab.rewind()?;
    lab.ctx.window.click("[data-role=toggle-builder]")?;
    Ok(lab)
}

fn increase(lab: &LabPage<'_, '_>, control: &str, expected: &str) -> Result<(), String> {
    lab.ctx.window.click(&format!("[data-control='{control}'] [data-role=plus]"))?;
    wait_for_value(lab, control, expected)
}

fn wait_for_value(lab: &LabPage<'_, '_>, control: &str, value: &str) -> Result<(), String> {
    let select = format!("document.querySelector(`[data-control='{control}'] select`)");
    lab.ctx.window.wait_until(&format!("{select}?.value === '{value}'"))
}
