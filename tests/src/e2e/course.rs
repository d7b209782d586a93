//! The course: predictions, graded tasks and stored progress.

use super::{TestContext, accessibility};
use crate::static_server::{GO_OFFLINE, GO_ONLINE};
use crate::webdriver::Window;

const LESSON: &str = "lessons/replication-or-sharding";
const COMPLETE: &str = "[data-document='lessons/replication-or-sharding'] .learn-tag.good";

pub(super) fn completes_a_lesson(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    ctx.open(&format!("#learn/{LESSON}/one-copy"))?;
    window.find("[data-role=held]")?;
    window.find("[hidden] [data-figure=lost]")?;
    window.click("button.learn-choice")?;
    window.find("[data-result=correct]")?;
    window.wait_until("parseInt(document.querySelector('[data-figure=lost]').textContent) > 0")?;

    window.click(".learn-steps a:last-child")?;
    window.find("[data-role=check]")?;
    window.wait_until("document.activeElement.id === 'learn-heading'")?;
    window.click("[data-role=check]")?;
    window.click("[data-role=show-moment]")?;
    window.wait_until("document.querySelector('[data-role=clock]').dataset.at >= 1e6")?;
    accessibility::audit_both_themes(ctx)?;

    pass_task(window)?;
    ctx.reopen("#learn")?;
    window.find(COMPLETE)?;

    ctx.reopen("#learn/tour")?;
    window.click(".learn-tour li a[href='#learn/tour/raft']")?;
    window.wait_until("document.title.startsWith('Raft')")?;

    ctx.reopen("#learn/tour&embed=1")?;
    window.find(".learn-tour li a[href='#learn/tour/raft&embed=1']").map(drop)
}

pub(super) fn survives_storage_and_network_failures(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    ctx.open("")?;
    window.run("localStorage.setItem('shardlab.course', '{\"done\":[')", &[])?;
    // Opening a step saves the progress, which must not clear the warning.
    ctx.reopen(&format!("#learn/{LESSON}/one-copy"))?;
    window.wait_until("localStorage.getItem('shardlab.course').includes('one-copy')")?;
    window.click(".learn-breadcrumb a[href='#learn']")?;
    wait_for_text(window, "storage-warning", "could not be read")?;
    import(window, "{}")?;
    wait_for_text(window, "import-status", "Nothing was changed")?;

    window.run(
        "Storage.prototype.setItem = () => { throw new DOMException('', 'QuotaExceededError') }",
        &[],
    )?;
    import(window, &format!(r#"{{"done":["{LESSON}/survive-two-failures"]}}"#))?;
    wait_for_text(window, "storage-warning", "full")?;
    window.find(COMPLETE)?;
    accessibility::audit_both_themes(ctx)?;

    if window.run("return 'serviceWorker' in navigator", &[])? == false {
        ctx.notes.push("this engine has no service workers".to_owned());
        return Ok(());
    }
    window.wait_until("navigator.serviceWorker.controller")?;
    let request =
        |path| window.run_async("await fetch(arguments[0])", &[ctx.host_url(path).into()]);
    request(GO_OFFLINE)?;
    let result = finish_lesson(ctx);
    request(GO_ONLINE)?;
    result
}

fn finish_lesson(ctx: &TestContext<'_>) -> Result<(), String> {
    // The query forces a page load.
    ctx.window.navigate(&format!("{}?x#learn/{LESSON}/survive-two-failures", ctx.address))?;
    pass_task(ctx.window)?;
    ctx.window.click("[data-role=source]")?;
    ctx.window.find(".learn-source").map(drop)
}

fn pass_task(window: &Window) -> Result<(), String> {
    window.click("[name=replicas][value='3']")?;
    window.click("[data-role=check]")?;
    wait_for_text(window, "grade", "Passed")
}

fn import(window: &Window, json: &str) -> Result<(), String> {
    window.find("[data-role=import-progress]")?;
    let script = "const input = document.querySelector('[data-role=import-progress]');
        const transfer = new DataTransfer();
        transfer.items.add(new File([arguments[0]], 'progress.json'));
        input.files = transfer.files;
        input.dispatchEvent(new Event('change', { bubbles: true }));";
    window.run(script, &[json.into()]).map(drop)
}

fn wait_for_text(window: &Window, role: &str, text: &str) -> Result<(), String> {
    window.wait_until(&format!(
        "document.querySelector('[data-role={role}]')?.textContent.includes('{text}')"
    ))
}
