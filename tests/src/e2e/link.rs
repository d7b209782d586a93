//! Share links, damaged links and embedding.

use shardlab::session::encode_link;

use super::lab::{self, LabPage};
use super::{RING, TestContext, ensure};

pub(super) fn opens_at_linked_time(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open(&format!("#{}&at=1500000&sel=n2", encode_link(RING)))?;
    let lab = LabPage(ctx);
    lab.await_open()?;
    lab.until("the moment of the link", |lab| Ok(lab.time_micros()? == 1_500_000))?;
    ensure(!lab.is_playing()?, "a link to a moment must stand still there")?;
    lab.until("the text of the link", |lab| Ok(lab.text()?.trim() == RING.trim()))
}

pub(super) fn shares_and_survives_a_reload(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, RING)?;
    lab.0.window.press(".lanes")?;
    lab.until("a later moment", |lab| Ok(lab.time_micros()? > 0))?;
    lab.select_node("n3")?;
    lab.0.window.click("[data-role='node-panel'] [data-role='crash']")?;
    lab.until_text_has("crash n3")?;
    lab.0.window.click("[data-role='share']")?;
    let notice = lab.0.window.find("[data-role='notice']")?;
    let content = lab.0.window.text(&notice)?;
    ensure(content.contains("link"), format!("sharing says {content:?}"))?;
    let (text, moment) = (lab.text()?, lab.time_micros()?);
    lab.0.window.reload()?;
    lab.await_open()?;
    lab.until("the same text after a reload", |lab| Ok(lab.text()? == text))?;
    lab.until("the same moment after a reload", |lab| Ok(lab.time_micros()? == moment))
}

pub(super) fn reports_damaged_link(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let whole = encode_link(RING);
    let damaged: String = whole.chars().take(whole.len() * 2 / 3).collect();
    let cases = [
        (damaged.as_str(), "What could be read of it stands in the script."),
        ("9.what-is-this", "a newer version of Shardlab than this one. Ask whoever sent it"),
        ("what-is-this", "not a Shardlab link. Ask whoever sent it"),
    ];
    for (broken, content) in cases {
        ctx.open(&format!("#{broken}"))?;
        ctx.window.find("[data-role='notice'] p")?;
        let lab = LabPage(ctx);
        ensure(lab.notice_contains(content)?, format!("of {broken:?} it is not said: {content}"))?;
    }
    Ok(())
}

pub(super) fn embeds(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open(&format!("?embed=1#{}&at=1500000", encode_link(RING)))?;
    ctx.window.find(".lab.embed")?;
    let lab = LabPage(ctx);
    lab.until("the moment of the link", |lab| Ok(lab.time_micros()? == 1_500_000))?;
    ensure(!lab.is_playing()?, "an embedded page opens paused")?;
    ensure(
        lab.0.window.find_all(".header, .editor")?.is_empty(),
        "an embedded page shows no frame",
    )?;
    lab.0.window.find("[data-role='storage']").map(drop)
}
