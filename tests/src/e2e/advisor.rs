//! The advisor's page, from files to pins, exports and links.

use shardlab::session::decode_link;

use super::lab::LabPage;
use super::{TestContext, ensure};

const SCHEMA: &str = "CREATE TABLE notes (id int PRIMARY KEY, tenant text NOT NULL, body text);";
const QUERIES: &str = "SELECT body FROM notes WHERE tenant = 'secret-tenant';";

fn drop_file(ctx: &TestContext<'_>, name: &str, text: &str) -> Result<(), String> {
    let script = "
        const dataTransfer = new DataTransfer();
        dataTransfer.items.add(new File([arguments[1]], arguments[0]));
        document.querySelector('.advisor')
            .dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true, cancelable: true }));";
    ctx.window.run(script, &[name.into(), text.into()]).map(drop)
}

fn wait_for_text(ctx: &TestContext<'_>, selector: &str, text: &str) -> Result<(), String> {
    ctx.window.wait_until(&format!(
        "document.querySelector({selector:?})?.textContent.includes({text:?})"
    ))
}

pub(super) fn wait_until_complete(ctx: &TestContext<'_>) -> Result<(), String> {
    wait_for_text(ctx, "[data-role='advisor-status']", "complete")
}

/// Opens a folded section of the answer, unless it is open already.
pub(super) fn unfold(ctx: &TestContext<'_>, section: &str) -> Result<(), String> {
    let selector = format!("details[data-section='{section}']");
    ctx.window.find(&selector)?;
    let script = "return document.querySelector(arguments[0]).open";
    if ctx.window.run(script, &[selector.as_str().into()])? == true {
        return Ok(());
    }
    ctx.window.click(&format!("{selector} > summary"))
}

/// Sets a field as the user would, by its role.
fn set_field(ctx: &TestContext<'_>, role: &str, value: &str) -> Result<(), String> {
    let script = "
        const field = document.querySelector(`[data-role=${arguments[0]}]`);
        field.value = arguments[1];
        field.dispatchEvent(new Event('change', { bubbles: true }));";
    ctx.window.run(script, &[role.into(), value.into()]).map(drop)
}

/// Returns the encoded part of a new share link.
fn create_link(ctx: &TestContext<'_>) -> Result<String, String> {
    unfold(ctx, "share")?;
    ctx.window.click("[data-role='advisor-share']")?;
    ctx.window.wait("the link", || {
        let script = "return document.querySelector('[data-role=advisor-share-link]')?.value.split('/').pop()";
        Ok(ctx.window.run(script, &[])?.as_str().map(str::to_owned))
    })
}

pub(super) fn pins_exports_and_opens_an_example(ctx: &mut TestContext<'_>) -> Result<(), String> {
    // The advisor's former route.
    ctx.open("#choose-key")?;
    ctx.window.click("a[href$='#advisor/social']")?;
    wait_until_complete(ctx)?;
    unfold(ctx, "pins")?;
    ctx.window.click("[data-role='advisor-change']")?;
    ctx.window.click("[data-role='advisor-unsharded']")?;
    wait_for_text(ctx, ".advisor-pins td", "Unsharded")?;
    wait_until_complete(ctx)?;
    unfold(ctx, "export")?;
    ctx.window.click("[aria-label='Preview design.json']")?;
    wait_for_text(ctx, "[aria-label='Contents of design.json']", "unsharded")?;

    ctx.window.click("[data-role='advisor-playground']")?;
    LabPage { ctx }.wait_until_open()?;
    ctx.window.back()?;
    unfold(ctx, "pins")?;
    ctx.window.click("[data-role='advisor-unpin']")?;
    ctx.window
        .wait_until("!document.querySelector('.advisor-pins td').textContent.includes('Unsharded')")
}

pub(super) fn follows_the_settings_into_a_running_cluster(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    ctx.open("#advisor/helpdesk")?;
    wait_until_complete(ctx)?;
    wait_for_text(ctx, "[data-section='design']", "Sharded together by accounts")?;
    unfold(ctx, "statements")?;

    set_field(ctx, "advisor-horizon", "36")?;
    wait_for_text(ctx, "[data-section='verdict']", "In 36 months")?;
    set_field(ctx, "advisor-disk", "100000")?;
    wait_for_text(ctx, "[data-section='verdict']", "100 TB of disk")?;
    set_field(ctx, "advisor-target", "cassandra")?;
    wait_for_text(ctx, "[data-section='routes']", "How Cassandra routes")?;
    wait_until_complete(ctx)?;
    ctx.window.wait_until("!document.querySelector('[data-group=colocated]')")?;
    ctx.window.find("[data-section='statements'][open]")?;

    // The script must be closed even for a user who left it open in an earlier playground.
    ctx.window.run("localStorage.setItem('shardlab.open.script', 'yes')", &[])?;
    ctx.window.click("[data-role='advisor-playground']")?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    lab.ctx.window.run("localStorage.removeItem('shardlab.open.script')", &[])?;
    lab.ctx.window.find(".lab.is-playground.no-script")?;
    ensure(lab.is_playing()?, "the cluster is not running")
}

pub(super) fn rejects_a_wrong_file_and_shares_without_values(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    ctx.open("#advisor")?;
    ctx.window.click("[data-role='advisor-text']")?;
    ctx.window.type_text(SCHEMA)?;
    ctx.window.click("[data-role='advisor-paste']")?;
    wait_for_text(ctx, ".advisor-pins", "notes")?;

    drop_file(ctx, "truncated.sql", "CREATE TABLE tags (id int, na")?;
    wait_for_text(ctx, ".advisor [role='alert']", "truncated.sql")?;
    ctx.window.wait_until("!document.querySelector('[data-role=advisor-result]')")?;
    ctx.window.click("[aria-label='Remove truncated.sql']")?;
    drop_file(ctx, "queries.sql", QUERIES)?;
    wait_until_complete(ctx)?;

    let has_value = |link: &str| decode_link(link).map(|json| json.contains("secret-tenant"));
    let redacted = create_link(ctx)?;
    ensure(has_value(&redacted) == Ok(false), "the default link contains a literal")?;
    ctx.window.click("[data-role='advisor-include-values']")?;
    ensure(has_value(&create_link(ctx)?) == Ok(true), "opting in did not include the literal")?;
    ctx.open(&format!("#advisor/{redacted}"))?;
    wait_for_text(ctx, ".advisor-input summary", "Shared link")?;
    wait_for_text(ctx, ".advisor-pins", "notes")
}
