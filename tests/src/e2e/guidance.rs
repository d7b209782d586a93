//! Browser tests of the gallery's search and of learning paths, which are ordered lists of gallery
//! scenarios.

use super::lab::LabPage;
use super::{TestContext, ensure};

fn text_of(ctx: &TestContext<'_>, selector: &str) -> Result<String, String> {
    let script = "return document.querySelector(arguments[0])?.textContent ?? ''";
    let content = ctx.window.run(script, &[selector.into()])?;
    Ok(content.as_str().unwrap_or_default().to_owned())
}

pub(super) fn filters_gallery_and_follows_path(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    ctx.window.click("[data-role='gallery-level'] option:last-child")?;
    ctx.window.find("[data-role='matches'] .card")?;
    let count = text_of(ctx, "[data-role='gallery-count']")?;
    ensure(count.contains(" of "), format!("the count says {count:?}"))?;
    // Choosing a topic clears the filters.
    ctx.window.click("[data-role='topics'] button")?;
    ctx.window.wait_until("document.activeElement.id === 'topic-0'")?;
    ctx.window.click(".path:nth-child(2) summary")?;
    ctx.window.click(".path li a[href*='raft-election']")?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    // Follow the link to the next scenario on the learning path.
    lab.ctx.window.click("[data-role='next-step']")?;
    lab.ctx
        .window
        .wait_until("document.querySelector('.header h1').textContent == 'The leader crashes'")?;
    lab.ctx.window.back()?;
    lab.ctx
        .window
        .wait_until("document.querySelector('.header h1').textContent == 'A first election'")
}
