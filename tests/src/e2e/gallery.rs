//! The start page, the gallery, and agreement of wasm and native traces.

use super::lab::Lab;
use super::{Visit, ensure};
use crate::scenario::traced::{self, Traced};

pub(super) fn hero_works(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open("")?;
    let nodes = "return document.querySelectorAll('.hero [data-role=storage]').length";
    let count = |visit: &Visit<'_>| Ok::<_, String>(visit.window.run(nodes, &[])?.as_u64());
    visit.window.find(".hero [data-role='storage']")?;
    let before = count(visit)?;
    visit.window.click("[data-role='hero-add']")?;
    visit.window.wait("one node more", || Ok((count(visit)? > before).then_some(())))?;
    visit.window.click("[data-role='hero-crash']")?;
    visit.window.find(".hero [data-role='storage'][data-state='crashed']")?;
    visit.window.click("[data-role='hero-open']")?;
    let lab = Lab(visit);
    lab.await_open()?;
    lab.until_text_has("crash")
}

pub(super) fn card_opens(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open("")?;
    visit.window.find(".card")?;
    visit.window.run("document.querySelector('.card').scrollIntoView({ block: 'center' })", &[])?;
    visit.window.find(".card .card-measured strong")?;
    // Nodes are positioned by inline styles, which must survive the Content-Security-Policy.
    visit.window.wait_until(
        "getComputedStyle(document.querySelector('.card .node')).transform !== 'none'",
    )?;
    visit.window.click(".card-link")?;
    Lab(visit).await_open()?;
    visit.window.back()?;
    visit.window.find(".card").map(drop)
}

pub(super) fn cards_work_without_previews(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open_bad("gone", "json", "")?;
    visit.window.find(".previews-failed")?;
    visit.window.click(".card-link")?;
    Lab(visit).await_open()
}

pub(super) fn themes_lead_on(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open("")?;
    let go = "const theme = [...document.querySelectorAll('[data-role=themes] button')]
            .find(it => it.textContent.startsWith(arguments[0]));
        theme.click();
        const head = document.activeElement;
        return [head.textContent, Math.abs(head.getBoundingClientRect().top) < innerHeight / 2,
            head.closest('.theme').querySelector('.card').dataset.scenario]";
    // The skip link must work before and after the cards load.
    for there in [".skip", ".theme:last-child .card"] {
        visit.window.find(there)?;
        visit.window.run("document.querySelector('.skip').focus()", &[])?;
        visit.window.key("Enter")?;
        visit.window.wait_until("document.activeElement.id === 'gallery'")?;
    }
    let raft = visit.window.run(go, &["Raft".into()])?;
    ensure(
        raft == serde_json::json!(["Raft", true, "raft-election"]),
        format!("it leads to {raft}"),
    )?;
    visit.window.run(go, &["What clients saw".into()])?;
    visit.window.click("[data-role='own-history']")?;
    let lab = Lab(visit);
    lab.await_open()?;
    lab.0.window.find("[data-role='history-intake'][open]")?;
    let others = lab.0.window.all("[data-role='history-verdict'], [data-role='history-empty']")?;
    ensure(others.is_empty(), "another history stands before the form")?;
    lab.0.window.click("[data-role='history-intake'] summary")?;
    lab.0.window.find("[data-role='history-verdict']")?;
    // The active view is stored in the URL.
    lab.0.window.wait_until("location.hash.includes('view=history')")?;
    lab.0.window.click("[data-role='show-messages']")?;
    lab.0.window.wait_until("location.hash.includes('view=messages')")?;
    lab.0.window.reload()?;
    lab.0.window.find(".lab .spacetime svg")?;
    lab.0.window.click("[data-role='show-history']")?;
    lab.0.window.find("[data-role='history-intake']").map(drop)
}

/// The trace of every scenario of the gallery has the same hash here as natively.
pub(super) fn hashes_are_native(visit: &mut Visit<'_>) -> Result<(), String> {
    visit.open("")?;
    let mut different = Vec::new();
    for Traced { name, text, hash } in traced::gallery()? {
        let script = "return window.wasmBindings.run(arguments[0]).hash";
        let here = visit.window.run_async(script, &[text.as_str().into()]);
        let here = here.map_err(|error| format!("{name}: {error}"))?;
        if here != *hash {
            different.push(format!("{name}: {here} here, {hash} natively"));
        }
    }
    ensure(different.is_empty(), different.join("\n"))
}
