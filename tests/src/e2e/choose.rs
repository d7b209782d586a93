//! Gallery search, learning paths and the shard key advisor.

use super::lab::Lab;
use super::{Visit, ensure};

fn said(visit: &Visit<'_>, selector: &str) -> Result<String, String> {
    let script = "return document.querySelector(arguments[0])?.textContent ?? ''";
    let words = visit.window.run(script, &[selector.into()])?;
    Ok(words.as_str().unwrap_or_default().to_owned())
}

pub(super) fn is_led(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open("")?;
    visit.window.click("[data-role='gallery-find']")?;
    visit.window.type_text("clock lease")?;
    let shown = "[...document.querySelectorAll('.card')].filter(card => card.offsetParent)";
    visit.window.wait_until(&format!("{shown}.length > 0 && {shown}.length < 10"))?;
    let count = said(visit, "[data-role='gallery-count']")?;
    ensure(count.contains(" of "), format!("the count says {count:?}"))?;
    visit.window.type_text(" nothing at all")?;
    visit.window.wait_until(&format!("{shown}.length == 0"))?;
    visit.window.click(".path li a[href='#gallery=raft-election']")?;
    let lab = Lab(visit);
    lab.await_open()?;
    lab.0.window.wait_until("!location.hash.includes('gallery=') && location.hash.length > 40")?;
    lab.0.window.click("[data-role='next-step']")?;
    lab.0
        .window
        .wait_until("document.querySelector('.header h1').textContent == 'The leader falls'")?;
    lab.0.window.back()?;
    lab.0
        .window
        .wait_until("document.querySelector('.header h1').textContent == 'A first election'")
}

/// Simulates dropping a CSV file.
const DROP: &str = "
    const lines = ['order,tenant,region'];
    for (let row = 0; row < 4000; row++) lines.push(`${row},t${row * 7 % 311},r${row % 3}`);
    const data = new DataTransfer();
    data.items.add(new File([lines.join('\\n')], 'orders.csv'));
    document.querySelector('.choose')
        .dispatchEvent(new DragEvent('drop', { dataTransfer: data, bubbles: true, cancelable: true }));";

pub(super) fn chooses_a_key(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open("#choose-key")?;
    visit.window.click("[data-role='choose-example']")?;
    let answer = "[data-role='choose-answer'] h2";
    visit
        .window
        .wait("the answer", || Ok((said(visit, answer)? == "Shard by shop_id.").then_some(())))?;
    visit.window.run(DROP, &[])?;
    visit.window.wait("a line for each column", || {
        let told = said(visit, "[data-role='choose-answer'] caption")?;
        Ok(told.contains("All 4,000 rows of orders.csv").then_some(()))
    })?;
    // The uploaded table survives a round trip to the lab.
    visit.window.click("[data-role='choose-answer'] tbody a")?;
    visit.window.wait("the keys of the table", || {
        let script = "return document.querySelector('.lab') && !document.querySelector('[data-role=missing-file]')
            && document.querySelector('.notice')?.textContent.includes('4,000 keys of orders.csv')";
        Ok((visit.window.run(script, &[])? == true).then_some(()))
    })?;
    visit.window.back()?;
    visit.window.wait("the table again", || {
        let told = said(visit, "[data-role='choose-answer'] caption")?;
        Ok(told.contains("All 4,000 rows of orders.csv").then_some(()))
    })?;
    // The query mix determines the recommendation; unknown columns are reported.
    let field = "[data-role='choose-queries']";
    let write = |words: &str| {
        visit.window.run(&format!("document.querySelector(\"{field}\").select()"), &[])?;
        visit.window.type_text(words)
    };
    write("tenant 90%, order 10%")?;
    visit
        .window
        .wait("the tenant", || Ok((said(visit, answer)? == "Shard by tenant.").then_some(())))?;
    write("tenant 10%, order 90%")?;
    visit
        .window
        .wait("the order", || Ok((said(visit, answer)? == "Shard by order.").then_some(())))?;
    visit.window.click("[aria-label='Sort by Values']")?;
    visit.window.wait_until("document.querySelector('[aria-sort=ascending]') && !document.querySelector('.chosen tbody tr').classList.contains('best')")?;
    visit.window.click("[data-role='choose-pairs']")?;
    visit.window.wait_until(
        "document.querySelector('.chosen tbody').textContent.includes('order + tenant')",
    )?;
    write("shop 10%")?;
    visit.window.wait("what is wrong", || {
        Ok(said(visit, ".choose [role='alert']")?.contains("no column “shop”").then_some(()))
    })?;
    ensure(said(visit, answer)? == "Shard by order.", "a mistake took the answer away")?;
    // With only a schema, the advisor must say that its inputs are synthetic.
    visit.window.click(".choose-columns summary")?;
    visit.window.click("textarea[data-role='choose-columns']")?;
    visit
        .window
        .type_text("CREATE TABLE t (id int PRIMARY KEY, tenant text, price numeric(9, 2))")?;
    visit.window.click("[data-role='choose-invent']")?;
    visit.window.wait("an answer for invented rows", || {
        let told = said(visit, answer)?;
        Ok(told.starts_with("If the queries are as guessed: shard by").then_some(()))
    })
}
