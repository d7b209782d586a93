//! The map of regions, and the builder's latency and price tables.

use super::{TestContext, accessibility, lab};

const SCENARIO: &str = "sql 2 shards, placement pinned
region us: n1 gateway controller1
region eu: n2
link us | eu latency 40ms
end 2s
";

pub(super) fn edits_a_latency_and_redraws_the_map(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = lab::open(ctx, SCENARIO)?;
    lab.wait_for_text("[data-role=region-map]", "pinned: Shard 1")?;
    window.click("[data-role=toggle-builder]")?;
    let field = "[aria-label='Latency from eu to us']";
    window.click(field)?;
    window.run(&format!("document.querySelector(`{field}`).select()"), &[])?;
    window.type_text("70ms")?;
    window.key("Tab")?;
    lab.wait_for_text("[data-role=region-map]", "140")?;
    accessibility::audit_both_themes(ctx)
}
