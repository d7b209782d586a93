//! Browser test of the cluster picture's controls.

use super::{TestContext, accessibility, lab};

pub(super) fn adds_shard_and_injects_faults(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(
        ctx,
        "sql 2 shards, 3 replicas\nregion eu: n1 n2 n3\nregion us: n4 n5 n6\nend 20s\n",
    )?;
    let window = &lab.ctx.window;
    lab.wait_for_text("[data-role=cluster-picture]", "region eu")?;
    window.click("[data-role=add-shard]")?;
    window.find("[data-role=cluster-picture][data-shards='3']")?;
    lab.pause()?;
    for (button, effect) in [
        ("fault-partition", "[data-role=fault-picker]"),
        ("fault-target", "[data-picked]"),
        ("cut-alone", ".picture-fence"),
        ("fault-heal", ".picture-partitions[hidden]"),
        ("fault-crash", "[data-role=fault-picker]"),
        ("fault-target", "[data-down='1']"),
        ("fault-heal", "[data-down='0']"),
    ] {
        lab.focus_and_press(&format!("[data-role={button}]:enabled"), "Enter")?;
        lab.wait_for(effect, |_| Ok(!window.find_all(effect)?.is_empty()))?;
    }
    let lab::LabPage { ctx } = lab;
    accessibility::audit_both_themes(ctx)
}
