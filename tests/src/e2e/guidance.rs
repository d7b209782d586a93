//! Gallery search, learning paths and the shard key advisor.
//!
//! A learning path is an ordered list of gallery scenarios. The lab is the page that runs a
//! scenario, and `lab.0` is the `TestContext` that a `LabPage` wraps.

use super::lab::LabPage;
use super::{TestContext, ensure};

fn text_of(ctx: &TestContext<'_>, selector: &str) -> Result<String, String> {
    let script = "return document.querySelector(arguments[0])?.textContent ?? ''";
    let content = ctx.window.run(script, &[selector.into()])?;
    Ok(content.as_str().unwrap_or_default().to_owned())
}

pub(super) fn searches_gallery_and_follows_path(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("")?;
    ctx.window.click("[data-role='gallery-search']")?;
    ctx.window.type_text("clock lease")?;
    let visible_cards = "[...document.querySelectorAll('.card')].filter(card => card.offsetParent)";
    ctx.window.wait_until(&format!("{visible_cards}.length > 0 && {visible_cards}.length < 10"))?;
    let count = text_of(ctx, "[data-role='gallery-count']")?;
    ensure(count.contains(" of "), format!("the count says {count:?}"))?;
    ctx.window.type_text(" xyzzy")?;
    ctx.window.wait_until(&format!("{visible_cards}.length == 0"))?;
    // Choosing a topic clears the search.
    ctx.window.click("[data-role='topics'] button")?;
    ctx.window.wait_until("document.activeElement.id === 'topic-0'")?;
    ctx.window.click(".path:nth-child(2) summary")?;
    ctx.window.click(".path li a[href='#gallery=raft-election']")?;
    let lab = LabPage(ctx);
    lab.wait_until_open()?;
    // The lab replaces the gallery name in the URL with the encoded scenario, which is longer.
    lab.0.window.wait_until("!location.hash.includes('gallery=') && location.hash.length > 40")?;
    // Follow the link to the next scenario on the learning path.
    lab.0.window.click("[data-role='next-step']")?;
    lab.0
        .window
        .wait_until("document.querySelector('.header h1').textContent == 'The leader crashes'")?;
    lab.0.window.back()?;
    lab.0
        .window
        .wait_until("document.querySelector('.header h1').textContent == 'A first election'")
}

/// Simulates dropping a CSV file.
const DROP_CSV: &str = "
    const lines = ['order,tenant,region'];
    for (let row = 0; row < 4000; row++) lines.push(`${row},t${row * 7 % 311},r${row % 3}`);
    const data = new DataTransfer();
    data.items.add(new File([lines.join('\\n')], 'orders.csv'));
    document.querySelector('.advisor')
        .dispatchEvent(new DragEvent('drop', { dataTransfer: data, bubbles: true, cancelable: true }));";

pub(super) fn recommends_shard_key(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("#choose-key")?;
    ctx.window.click("[data-role='advisor-example']")?;
    let recommendation = "[data-role='advisor-result'] h2";
    ctx.window.wait("the result", || {
        Ok((text_of(ctx, recommendation)? == "Shard by shop_id.").then_some(()))
    })?;
    ctx.window.run(DROP_CSV, &[])?;
    ctx.window.wait("the uploaded table", || {
        let output = text_of(ctx, "[data-role='advisor-result'] caption")?;
        Ok(output.contains("All 4,000 rows of orders.csv").then_some(()))
    })?;
    // The uploaded table survives a round trip to the lab.
    // Each candidate key links to a simulation. `missing-file` would ask for the table again.
    ctx.window.click("[data-role='advisor-result'] tbody a")?;
    ctx.window.wait("the keys of the table", || {
        let script = "return document.querySelector('.lab') && !document.querySelector('[data-role=missing-file]')
            && document.querySelector('.notice')?.textContent.includes('4,000 keys from orders.csv')";
        Ok((ctx.window.run(script, &[])? == true).then_some(()))
    })?;
    ctx.window.back()?;
    ctx.window.wait("the table again", || {
        let output = text_of(ctx, "[data-role='advisor-result'] caption")?;
        Ok(output.contains("All 4,000 rows of orders.csv").then_some(()))
    })?;
    // The query mix determines the recommendation; unknown columns are reported.
    let field = "[data-role='advisor-queries']";
    let set_query_mix = |content: &str| {
        ctx.window.run(&format!("document.querySelector(\"{field}\").select()"), &[])?;
        ctx.window.type_text(content)
    };
    set_query_mix("tenant 90%, order 10%")?;
    ctx.window.wait("`tenant` to be recommended", || {
        Ok((text_of(ctx, recommendation)? == "Shard by tenant.").then_some(()))
    })?;
    set_query_mix("tenant 10%, order 90%")?;
    ctx.window.wait("`order` to be recommended", || {
        Ok((text_of(ctx, recommendation)? == "Shard by order.").then_some(()))
    })?;
    ctx.window.click("[aria-label='Sort by Distinct values']")?;
    // Sorting moves the recommended key's row, `.best`, away from the top.
    ctx.window.wait_until("document.querySelector('[aria-sort=ascending]') && !document.querySelector('.advisor-result tbody tr').classList.contains('best')")?;
    // Also consider two-column shard keys.
    ctx.window.click("[data-role='advisor-pairs']")?;
    ctx.window.wait_until(
        "document.querySelector('.advisor-result tbody').textContent.includes('order + tenant')",
    )?;
    set_query_mix("shop 10%")?;
    ctx.window.wait("the error message", || {
        Ok(text_of(ctx, ".advisor [role='alert']")?.contains("Unknown column `shop`").then_some(()))
    })?;
    ensure(
        text_of(ctx, recommendation)? == "Shard by order.",
        "invalid input cleared the recommendation",
    )?;
    // With only a schema, the advisor must say that its inputs are synthetic.
    ctx.window.click(".advisor-columns summary")?;
    ctx.window.click("textarea[data-role='advisor-columns']")?;
    ctx.window
        .type_text("CREATE TABLE t (id int PRIMARY KEY, tenant text, price numeric(9, 2))")?;
    ctx.window.click("[data-role='advisor-generate']")?;
    ctx.window.wait("a recommendation for synthetic rows", || {
        let output = text_of(ctx, recommendation)?;
        Ok(output.starts_with("Assuming the guessed query mix: shard by").then_some(()))
    })
}
