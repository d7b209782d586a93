//! Scans the playgrounds for unrounded quantities, internal names, and "region" for a key range.

use shardlab::session::{Session, encode_link};
use shardlab_builder::presets::{PRODUCTS, Preset, SYSTEMS};

use super::lab::LabPage;
use super::{TestContext, ensure};

/// A moment at which a demonstration is under way, and which is not a round number.
pub(super) const SCAN_MICROS: u64 = 10_758_303;

/// Selects a node and opens every section of its inspector.
const REVEAL_DETAILS: &str = "
    const settle = () => new Promise(resolve => setTimeout(resolve, 200));
    document.querySelector('.stage [data-node=n1]')?.dispatchEvent(new MouseEvent('click', { bubbles: true }));
    await settle();
    for (const head of document.querySelectorAll('.collapsible-head [aria-expanded=false]')) head.click();
    await settle();";

fn offenses(ctx: &TestContext<'_>) -> Result<Vec<String>, String> {
    let script = format!("{}\nreturn findOffenses();", include_str!("wording.js"));
    serde_json::from_value(ctx.window.run(&script, &[])?).map_err(|error| error.to_string())
}

/// A link to the preset with its first challenge demonstrated, so that there is something to report.
pub(super) fn eventful_link(preset: &Preset) -> String {
    let mut session = Session::open(shardlab::LABS, &preset.scenario());
    if let Some(challenge) = preset.challenges.first() {
        let statements = challenge.statements(&session);
        session.insert_statements(&statements);
    }
    encode_link(session.text())
}

pub(super) fn playgrounds_use_plain_words(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let mut found = Vec::new();
    for preset in SYSTEMS.iter().chain(PRODUCTS) {
        ctx.open(&format!("#{}&at={SCAN_MICROS}", eventful_link(preset)))?;
        let lab = LabPage { ctx };
        lab.wait_until_open()?;
        lab.wait_for("the seek to finish", |lab| Ok(lab.time_micros()? == SCAN_MICROS))?;
        let at_first = offenses(ctx)?;
        ctx.window.run_async(REVEAL_DETAILS, &[])?;
        let all = at_first.into_iter().chain(offenses(ctx)?);
        found.extend(all.map(|offense| format!("{}: {offense}", preset.id)));
    }
    ensure(found.is_empty(), found.join("\n"))
}

pub(super) fn scan_finds_each_kind_of_offense(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.open("#new")?;
    ctx.window.find(".preset")?;
    let plant = "document.querySelector('h1').append(': g1 held 3 regions for 2.758303s')";
    ctx.window.run(plant, &[])?;
    let found = offenses(ctx)?;
    ensure(found.len() == 3, format!("expected only the three planted offenses: {found:?}"))
}
